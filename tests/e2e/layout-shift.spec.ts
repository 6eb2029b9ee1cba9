import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "@playwright/test";
import { expect, locateLiveJobCards, openMenuPage, signUp, startJob, test } from "./stack.ts";

/** The largest cumulative layout shift that Web Vitals rates as good. */
const SHIFT_MAX = 0.1;

const SIZES = [
  { width: 1280, height: 900 },
  { width: 390, height: 844 },
] as const;

const CUSTOMER_PATHS = [
  "/app",
  "/app/jobs",
  "/app/links",
  "/app/entries",
  "/app/reminders",
  "/app/plan",
  "/app/events",
  "/app/keys",
  "/app/account",
] as const;

interface Shift {
  readonly value: number;
  readonly hadRecentInput: boolean;
  readonly sources: readonly { readonly node: Node | null }[];
}

/** Loads a URL, and returns its cumulative layout shift and the elements that moved. */
async function loadShift(page: Page, url: string): Promise<{ sum: number; moved: string[] }> {
  await page.goto(url, { waitUntil: "networkidle" });
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.getByText(/^Loading/)).toHaveCount(0);
  // Charts render after their library has loaded.
  await expect(page.locator("figure:not(:has(canvas))")).toHaveCount(0);
  return page.evaluate(
    () =>
      new Promise((resolve) => {
        const observer = new PerformanceObserver((list) => tell(list.getEntries() as unknown as Shift[]));
        const tell = (shifts: readonly Shift[]): void => {
          const own = shifts.filter(({ hadRecentInput }) => !hadRecentInput);
          const moved = own.flatMap(({ value, sources }) =>
            sources.map(({ node }) => {
              const element = node instanceof Element ? node : node?.parentElement;
              return `${value.toFixed(3)} ${element?.outerHTML.slice(0, 120) ?? "gone"}`;
            }),
          );
          observer.disconnect();
          resolve({ sum: own.reduce((sum, { value }) => sum + value, 0), moved });
        };
        observer.observe({ type: "layout-shift", buffered: true });
        // The observer never fires if nothing shifted. After two frames, any buffered entries have been delivered.
        requestAnimationFrame(() =>
          requestAnimationFrame(() => tell(observer.takeRecords() as unknown as Shift[])),
        );
      }),
  );
}

async function expectStableLayout(page: Page, siteUrl: string, paths: readonly string[]): Promise<void> {
  for (const size of SIZES) {
    await page.setViewportSize(size);
    for (const path of paths) {
      const { sum, moved } = await loadShift(page, `${siteUrl}${path}`);
      console.log(`${path} at ${size.width}: ${sum.toFixed(3)}`);
      expect.soft(sum, `${path} at ${size.width}: ${moved.join("\n")}`).toBeLessThan(SHIFT_MAX);
    }
  }
}

test("the layout is stable while a new customer's screens load", async ({ page, stack }) => {
  await signUp(page, stack);
  await expectStableLayout(page, stack.siteUrl, CUSTOMER_PATHS);
});

test("the layout is stable while screens with data load", async ({ page, stack }) => {
  test.slow();
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  // Over 80% of the limit, so that the usage screen has a notice as well.
  await startJob(page, { units: 9_000, stepUnits: 8_500, steps: 1 });
  await expect(locateLiveJobCards(page).getByText("Completed. 8,500 used")).toBeVisible();
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByRole("button", { name: "Create short link" }).click();
  const linkPath = await page
    .getByRole("link", { name: /^Details of/ })
    .first()
    .getAttribute("href");
  await openMenuPage(page, "Reminders");
  await page.getByLabel("Message", { exact: true }).fill("A reminder");
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  await expect(page.getByRole("table", { name: "Reminders" })).toBeVisible();
  await openMenuPage(page, "Billing events");
  const eventPath = await page
    .getByRole("link", { name: /^Details of/ })
    .first()
    .getAttribute("href");
  await expectStableLayout(page, stack.siteUrl, [...CUSTOMER_PATHS, linkPath ?? "", eventPath ?? ""]);
  // On a slow network, a script that is loaded on demand arrives after the data has been shown.
  await page.route("**/_next/static/chunks/*.js", async (route) => {
    await sleep(500);
    await route.continue();
  });
  await expectStableLayout(page, stack.siteUrl, ["/app", "/app/jobs"]);
});

test("the layout is stable while the landing page and the operator's overview load", async ({
  page,
  stack,
}) => {
  await expectStableLayout(page, stack.siteUrl, ["/"]);
  await signUp(page, stack, { isOperator: true, target: "/ops" });
  await expectStableLayout(page, stack.siteUrl, ["/ops", "/ops/health"]);
});
