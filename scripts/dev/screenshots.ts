// `npm run screenshots`: starts the demo, follows a new user's steps, and saves the README's images in
// docs/screenshots. Generating them keeps them true to the product.
import { join } from "node:path";
import { chromium, type Page } from "@playwright/test";
import config from "../../playwright.config.ts";
import { fillJobForm, openMenuPage, openTab, startJob } from "../../tests/e2e/stack.ts";
import { helpText, parseOptions, runMain } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";
import { withServers } from "../stack/servers.ts";
import { startTempStack, type TempStack } from "../support/temp/stack.ts";
import { withTempFolder } from "../support/temp/engine.ts";

const USAGE = "npm run screenshots: starts a temporary demo and regenerates the images in docs/screenshots.";

const FOLDER = "docs/screenshots";
/** The folder of the images that the site shows too, on the landing page or in a guide. */
const SERVED_FOLDER = "public/assets";
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 844 };
/** How long to wait for charts and live rows to load and stop moving. */
const SETTLE_MS = 1_500;

await runMain("screenshots", async (argv) => {
  if (parseOptions({}, argv).help) {
    console.log(helpText(USAGE, {}));
    return 0;
  }
  await withTempFolder(async (folder) => {
    // Launch the browser first, so that a missing browser fails before the stack is started.
    const browser = await chromium.launch(config.use?.launchOptions ?? {});
    try {
      await withServers(async (started) => {
        const stack = await started(startTempStack(join(folder, "data"), { more: ["--demo"] }));
        const context = await browser.newContext({
          viewport: DESKTOP,
          locale: "en-GB",
          timezoneId: "Europe/Berlin",
          reducedMotion: "reduce",
          colorScheme: "light",
        });
        await takeAll(await context.newPage(), stack);
      });
    } finally {
      await browser.close();
    }
  });
  return 0;
});

async function takeAll(page: Page, stack: TempStack): Promise<void> {
  await page.goto(`${stack.siteUrl}/ops`);
  await page.getByRole("button", { name: "Demo User" }).click();
  await dashboard(page, stack);
  await tour(page, stack);
  await page.setViewportSize(DESKTOP);
  await page.goto(`${stack.siteUrl}/app`);
  await customer(page);
  await operator(page, stack);
  await page.setViewportSize(PHONE);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.goto(`${stack.siteUrl}/app`);
  await take(page, "usage-phone-dark");
}

async function dashboard(page: Page, stack: TempStack): Promise<void> {
  const top = page.getByRole("region", { name: "Top customers" }).getByRole("link", { name: "Acme" });
  await top.waitFor();
  await page.setViewportSize({ ...DESKTOP, height: 960 });
  await take(page, "overview", SERVED_FOLDER);
  await top.click();
  await take(page, "customer", SERVED_FOLDER);
  await openMenuPage(page, "Customers");
  await take(page, "customers");
  await openMenuPage(page, "Statements");
  await take(page, "statements");
  await openMenuPage(page, "Calls");
  await take(page, "calls");
  await page.goto(`${stack.siteUrl}/ops/product/plan?key=demo_pro`);
  await take(page, "plan");
  await page.goto(stack.siteUrl);
  await take(page, "landing");
}

async function tour(page: Page, stack: TempStack): Promise<void> {
  await page.goto(`${stack.siteUrl}/ops/demo`);
  // Send four messages, because the fourth exceeds the plan's limit and is refused.
  for (let sent = 0; sent < 4; sent += 1) await page.getByRole("button", { name: "Send" }).click();
  await page.getByText("The gateway refused the call").waitFor();
  await take(page, "tour");
  await page.setViewportSize({ width: 900, height: 1040 });
  await page.goto(`${stack.siteUrl}/ops/demo?customer=nettle-news`);
  await page.getByRole("button", { name: "Open the hosted page" }).click();
  await page.getByRole("region", { name: "Balances" }).waitFor();
  await take(page, "hosted-page", SERVED_FOLDER);
  await openTab(page, "Billing");
  await page.setViewportSize({ width: 900, height: 800 });
  await take(page, "hosted-billing", SERVED_FOLDER);
  await page.goto(`${stack.siteUrl}/ops/demo?customer=yarrow-films`);
  await page.getByRole("button", { name: "Open the hosted page" }).click();
  await page.getByText(/^Images × /).waitFor();
  await page.setViewportSize({ width: 900, height: 880 });
  await take(page, "hosted-credits", SERVED_FOLDER);
}

async function customer(page: Page): Promise<void> {
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 900, stepUnits: 150, steps: 4 });
  await page.getByText("Completed. 600 used").waitFor();
  await fillJobForm(page, { units: 4_000, stepUnits: 300, steps: 8, pace: "every 5 s" });
  await page.getByRole("button", { name: "Start five at once" }).click();
  await page.getByText(/of 5 refused/).waitFor();
  await take(page, "jobs");
  await openMenuPage(page, "Usage");
  await take(page, "usage");
  await link(page);
  await openMenuPage(page, "Entries");
  await page.getByRole("button", { name: "Why?" }).first().click();
  await page.getByRole("dialog", { name: /^Why/ }).waitFor();
  await take(page, "why");
  await page.keyboard.press("Escape");
}

async function link(page: Page): Promise<void> {
  await openMenuPage(page, "Short links");
  await take(page, "links");
  await page.getByRole("link", { name: "Details of /launch" }).click();
  await page.getByRole("img", { name: /^QR code/ }).waitFor();
  await page.setViewportSize({ ...DESKTOP, height: 960 });
  await take(page, "link", SERVED_FOLDER);
  await page.setViewportSize(DESKTOP);
}

async function operator(page: Page, stack: TempStack): Promise<void> {
  await page.goto(`${stack.siteUrl}/ops/lab`);
  await page.getByRole("button", { name: "Run comparison" }).click();
  await page.getByRole("region", { name: "Result" }).waitFor();
  await page
    .getByRole("region", { name: "Plain check", exact: true })
    .evaluate((part) => part.scrollIntoView({ block: "end" }));
  await take(page, "lab");
  await page.goto(`${stack.siteUrl}/ops/engine-room`);
  await page.getByRole("button", { name: "Run scenario" }).click();
  await page.getByRole("region", { name: "Result" }).waitFor();
  await take(page, "engine-room");
  await page.goto(`${stack.siteUrl}/ops/reconciliation`);
  await page.getByRole("table", { name: "Meters" }).waitFor();
  await take(page, "reconciliation");
}

async function take(page: Page, name: string, folder = FOLDER): Promise<void> {
  await page.waitForTimeout(SETTLE_MS);
  await page.getByRole("complementary", { name: "Demo" }).evaluateAll((banners) => {
    for (const banner of banners) banner.style.display = "none";
  });
  await page.screenshot({ path: join(ROOT, folder, `${name}.png`) });
  console.log(`${folder}/${name}.png`);
}
