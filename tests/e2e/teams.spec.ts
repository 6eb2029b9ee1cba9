import {
  expect,
  expectUsageFigure,
  locateLiveJobCards,
  openMenuPage,
  signUp,
  startJob,
  test,
} from "./stack.ts";

test.use({ customerType: "organization" });

test("two unrelated users who sign up each get a team, and can manage its plan", async ({
  page,
  stack,
  browser,
}) => {
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 100, stepUnits: 100, steps: 1 });
  await locateLiveJobCards(page).first().waitFor();
  await page.goto(`${stack.siteUrl}/app`);
  await expectUsageFigure(page, "Used", "100");

  const stranger = await (await browser.newContext()).newPage();
  await signUp(stranger, stack);
  await expectUsageFigure(stranger, "Used", "0");
  await stranger.goto(`${stack.siteUrl}/app/plan/change`);
  await expect(stranger.getByRole("button", { name: "Choose Pro" })).toBeVisible();
  // Without org_name, the emulator names an organization "Team".
  await expect(stranger.getByRole("main")).toContainText("Team");
});
