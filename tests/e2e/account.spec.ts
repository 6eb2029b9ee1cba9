import {
  collectErrors,
  expect,
  expectUsageFigure,
  openMenuPage,
  signIn,
  signUp,
  startJob,
  test,
} from "./stack.ts";

test("a new customer signs up, sees the account live, upgrades, and the next job uses the new limit", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await expectUsageFigure(page, "Limit", "10,000");
  await expect(page.getByText("Plan Free")).toBeVisible();

  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 50_000, stepUnits: 100 });
  const outcome = page.getByRole("region", { name: "Start jobs" }).getByRole("status");
  await expect(outcome.getByText("exceeds the total limit")).toBeVisible();
  await expect(outcome.getByText("You requested 50,000; 10,000 of 10,000 are available")).toBeVisible();

  await outcome.getByRole("link", { name: "View plans" }).click();
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Pro" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);
  await expect(page.getByText("You are now on Pro")).toBeVisible();
  await expect(page.getByText("now 100,000 tokens")).toBeVisible();
  await expectUsageFigure(page, "Limit", "100,000");
  await expect(page.getByText("Plan Pro")).toBeVisible();
  await openMenuPage(page, "Plan");
  await expect(page.getByText("You are now on Pro")).toHaveCount(0);
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("link", { name: "Return to the app" }).click();
  await expect(page.getByText("You are still on Pro")).toBeVisible();
  await page.reload();
  await expect(page.getByText("Plan Pro")).toBeVisible();
  await expect(page.getByText("You are still on Pro")).toHaveCount(0);

  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 50_000, stepUnits: 100, steps: 5 });
  await expect(page.getByText("50,000 tokens held.")).toBeVisible();
  await openMenuPage(page, "Usage");
  await expectUsageFigure(page, "Held", "50,000");
  // The job charges five steps of 100, one per second, and the page updates live.
  await expectUsageFigure(page, "Used", "500");
  await expectUsageFigure(page, "Held", "0");
  expect(errors).toEqual([]);
});

test("two browsers see each other's changes", async ({ page, browser, stack }) => {
  const person = await signUp(page, stack);
  const other = await browser.newContext();
  const second = await other.newPage();
  await signIn(second, stack, person);
  await expectUsageFigure(second, "Held", "0");

  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 4_000, stepUnits: 100, steps: 30 });
  await expectUsageFigure(second, "Held", "4,000");
  await openMenuPage(second, "Jobs");
  await second.getByRole("button", { name: "Cancel", exact: true }).click();
  await second.getByRole("button", { name: "Cancel job" }).click();
  await expect(page.getByText("Cancelled.")).toBeVisible();
  await openMenuPage(page, "Usage");
  await expectUsageFigure(page, "Held", "0");
  await other.close();
});
