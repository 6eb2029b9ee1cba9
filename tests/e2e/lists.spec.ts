import type { Page, WebSocketRoute } from "@playwright/test";
import { expect, fillJobForm, openMenuPage, locateTableRows, signUp, test } from "./stack.ts";

test("the next page is unavailable while the results of a new filter load", async ({ page, stack }) => {
  // Messages from the server are queued here while `isHeld` is true.
  const waiting: (() => void)[] = [];
  let isHeld = false;
  await page.routeWebSocket(/\/api\/.*sync$/, (socket: WebSocketRoute) => {
    const server = socket.connectToServer();
    server.onMessage((message) => {
      if (isHeld) waiting.push(() => socket.send(message));
      else socket.send(message);
    });
  });
  await signUp(page, stack);
  const { pages, older } = await twoPagesOfJobs(page);

  isHeld = true;
  await page.getByLabel("Status", { exact: true }).selectOption("completed");
  await expect(older).toHaveAttribute("aria-disabled", "true");
  await older.click({ force: true });
  isHeld = false;
  for (const send of waiting.splice(0)) send();
  await expect(older).toHaveAttribute("aria-disabled", "false");
  await expect(pages.getByText("Page 1")).toBeVisible();

  isHeld = true;
  await older.click();
  await older.click({ force: true });
  isHeld = false;
  for (const send of waiting.splice(0)) send();
  await expect(pages.getByText("Page 2")).toBeVisible();
  await expect(older).toBeDisabled();
  await expect(locateTableRows(page, "Jobs")).toHaveCount(5);
});

test("going back to a list restores the page that was open", async ({ page, stack }) => {
  await signUp(page, stack);
  const { pages, older } = await twoPagesOfJobs(page);
  await older.click();
  await expect(pages.getByText("Page 2")).toBeVisible();

  await openMenuPage(page, "Usage");
  await page.goBack();
  await expect(pages.getByText("Page 2")).toBeVisible();
  await expect(locateTableRows(page, "Jobs")).toHaveCount(5);

  await openMenuPage(page, "Usage");
  await openMenuPage(page, "Jobs");
  await expect(pages.getByText("Page 1")).toBeVisible();
});

test("on a phone the next page scrolls to its top, and the focus stays on the button", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  const { pages, older } = await twoPagesOfJobs(page);
  await page.setViewportSize({ width: 375, height: 700 });
  await older.click();
  await expect(pages.getByText("Page 2")).toBeVisible();
  await expect(page.getByRole("heading", { name: "All jobs" })).toBeInViewport();
  await expect(older).toBeFocused();

  await pages.getByRole("button", { name: "Newer" }).press("Enter");
  await expect(pages.getByText("Page 1")).toBeVisible();
  await expect(page.getByRole("heading", { name: "All jobs" })).toBeInViewport();
  await expect(pages.getByRole("button", { name: "Newer" })).toBeFocused();
});

test("a list clears its filters when its section is opened again from the menu", async ({ page, stack }) => {
  await signUp(page, stack, { isOperator: true, target: "/ops/inbox?status=dead&text=nobody" });
  const status = page.getByLabel("Status", { exact: true });
  const search = page.getByRole("searchbox", { name: "Search" });
  await expect(status).toHaveValue("dead");
  await expect(search).toHaveValue("nobody");
  await openMenuPage(page, "Inbox");
  await expect(status).toHaveValue("");
  await expect(search).toHaveValue("");

  // Filters set on the screen change the URL without notifying the router.
  await status.selectOption("applied");
  await search.fill("somebody");
  await page.waitForURL(/text=somebody&status=applied|status=applied&text=somebody/);
  await openMenuPage(page, "Inbox");
  await expect(status).toHaveValue("");
  await expect(search).toHaveValue("");
  await expect(page).toHaveURL(/inbox$/);
});

test("an untouched search field does not restore its text after a navigation", async ({ page, stack }) => {
  await signUp(page, stack, { isOperator: true, target: "/ops/inbox?text=nobody" });
  // Make the search field's 250 ms debounce timer fire at the worst moment: after the URL changes and before the next
  // render.
  await page.addInitScript(() => {
    const schedule = window.setTimeout.bind(window);
    const held: (() => void)[] = [];
    Object.assign(window, {
      setTimeout: (run: () => void, ms: number) => (ms === 250 ? -held.push(run) : schedule(run, ms)),
    });
    window.navigation.addEventListener("currententrychange", () => {
      if (window.location.search === "") for (const run of held.splice(0)) queueMicrotask(run);
    });
  });
  await page.reload();
  const search = page.getByRole("searchbox", { name: "Search" });
  await expect(search).toHaveValue("nobody");
  await openMenuPage(page, "Inbox");
  await expect(search).toHaveValue("");
  await expect(page).toHaveURL(/inbox$/);
});

/** Runs 25 jobs to completion, which fills two pages of up to 20 rows. */
async function twoPagesOfJobs(page: Page) {
  await openMenuPage(page, "Jobs");
  await fillJobForm(page, { units: 10, stepUnits: 1, steps: 1, pace: "every 0.5 s" });
  const pages = page.getByRole("navigation", { name: "Pages of jobs" });
  const older = pages.getByRole("button", { name: "Older" });
  for (let started = 0; started < 25; started += 5) {
    await page.getByRole("button", { name: "Start five at once" }).click();
    await expect(page.getByText("5 of 5 started")).toBeVisible();
  }
  // Only the quota proves that the last five jobs have run. "5 of 5 started" may be left over from the previous five,
  // and exactly 20 rows already enable the button.
  await expect(page.getByRole("region", { name: "Quota" })).toContainText("25 used this period0 held");
  await expect(older).toBeEnabled();
  await expect(page.getByRole("table", { name: "Jobs" }).getByText("running")).toHaveCount(0);
  return { pages, older };
}
