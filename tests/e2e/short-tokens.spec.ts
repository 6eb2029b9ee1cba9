import { expect, expectUsageFigure, openMenuPage, signUp, startJob, test } from "./stack.ts";

test.use({ tokenLifeSeconds: 25 });

test("the session survives many token renewals on an open page, across pages and through an upgrade", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  await expectUsageFigure(page, "Limit", "10,000");
  // Leave the page idle for two token lifetimes, so that only its automatic renewals keep it signed in.
  for (let round = 1; round <= 2; round += 1) {
    await page.waitForTimeout(26_000);
    await openMenuPage(page, "Jobs");
    await startJob(page, { units: 500, stepUnits: 20, steps: 5 });
    await expect(page.getByText("500 tokens held.")).toBeVisible();
    await openMenuPage(page, "Usage");
    await expectUsageFigure(page, "Used", String(round * 100));
  }
  await page.reload();
  await expectUsageFigure(page, "Used", "200");
  await expect(page.getByText("Your session has ended")).toHaveCount(0);

  await openMenuPage(page, "Plan");
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Pro" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);
  await expectUsageFigure(page, "Limit", "100,000");
});
