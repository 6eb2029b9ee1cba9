import {
  collectErrors,
  expect,
  expectUsageFigure,
  fillJobForm,
  locateLiveJobCards,
  openMenuPage,
  locateTableRows,
  signUp,
  startJob,
  test,
} from "./stack.ts";

test("of five concurrent jobs, those that fit start, and the others are refused because running jobs hold the quota", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await page.setViewportSize({ width: 1280, height: 800 });
  await fillJobForm(page, { units: 4_000, stepUnits: 100, steps: 20 });
  await page.getByRole("button", { name: "Start five at once" }).click();

  const outcome = page.getByRole("region", { name: "Start jobs" }).getByRole("status");
  await expect(outcome.getByText("2 of 5 started")).toBeVisible();
  await expect(outcome.getByText("8,000 tokens held.")).toBeVisible();
  await expect(outcome.getByText("3 of 5 refused: your running jobs")).toBeVisible();
  await expect(
    outcome.getByText(
      "You requested 4,000; 2,000 of 10,000 are available and 8,000 are held by running jobs.",
    ),
  ).toBeVisible();
  // An upgrade is not needed here, so none is offered.
  await expect(outcome.getByRole("link", { name: "View plans" })).toHaveCount(0);
  await expect(locateLiveJobCards(page).getByText("running")).toHaveCount(2);
  await expect(locateLiveJobCards(page).getByRole("img").last()).toBeInViewport();
  await expect(page.getByText("This job would be refused")).toBeHidden();

  // A reload clears the result message, but the refusals and their reasons are stored.
  const refused = locateTableRows(page, "Refusals");
  await page.reload();
  await expect(refused).toHaveCount(3);
  await expect(refused.last()).toContainText("Your running jobs");
  await expect(refused.last()).toContainText("4,000");

  await openMenuPage(page, "Usage");
  await expectUsageFigure(page, "Held", "8,000");
  await expect(locateTableRows(page, "Holds")).toHaveCount(2);
  expect(errors).toEqual([]);
});

test("with the form's defaults, a new customer sees jobs start and be refused, and the messages update as jobs end", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  const room = page.getByRole("region", { name: "Quota" });
  await expect(room).toContainText(/^10,000 tokens left0 used.*0 held/);
  await page.getByRole("button", { name: "Start five at once" }).click();
  const outcome = page.getByRole("region", { name: "Start jobs" }).getByRole("status");
  await expect(outcome.getByText("3 of 5 started")).toBeVisible();
  await expect(outcome.getByText("9,000 tokens held.")).toBeVisible();
  await expect(outcome.getByText("2 of 5 refused: your running jobs")).toBeVisible();
  await expect(outcome.getByText(/at most 1,000\. The earliest/)).toBeVisible();
  await expect(outcome.getByText(/The earliest lease expires in \d+ s/)).toBeVisible();
  await expect(room).toContainText("1,000 available");

  const ended = outcome.getByText("3,000 tokens used, 6,000 released.");
  await expect(ended).toBeVisible();
  await expect(outcome.getByText("Those jobs have ended. Try again.")).toBeVisible();
  await expect(room).toContainText(/^7,000 tokens left3,000 used this period0 held/);
  // Each of the last steps has its own line in the job's log, even if several steps arrived in one update.
  const log = locateLiveJobCards(page).first();
  for (const [step, units] of [
    [7, "700"],
    [8, "800"],
    [9, "900"],
    [10, "1,000"],
  ]) {
    await expect(log.getByText(`Step ${step}: charged 100, total ${units}.`)).toBeVisible();
  }
});

test("reaching the limit shows a message with the numbers and the next step", async ({ page, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 8_500, stepUnits: 8_500, steps: 1 });
  await expect(locateLiveJobCards(page).getByText("Completed. 8,500 used, 0 released.")).toBeVisible();
  await openMenuPage(page, "Usage");
  await expect(page.getByText("85% of the limit is used")).toBeVisible();

  await openMenuPage(page, "Jobs");
  const start = page.getByRole("region", { name: "Start jobs" });
  // Some quota is left, so the limit is not shown as reached. The suggested hold would be refused, so it is not
  // offered.
  await expect(start).toContainText("Suggested hold: 8,500, which exceeds the 1,500");
  await startJob(page, { units: 2_000, stepUnits: 1 });
  await expect(start.getByRole("status").getByText("Not enough quota")).toBeVisible();
  await expect(start.getByRole("status").getByText(/at most 1,500, choose/)).toBeVisible();
  await startJob(page, { units: 1_500, stepUnits: 1_500, steps: 1 });
  await expect(locateLiveJobCards(page).getByText("Completed. 1,500 used, 0 released.")).toBeVisible();
  await startJob(page, { units: 1, stepUnits: 1 });
  const outcome = page.getByRole("region", { name: "Start jobs" }).getByRole("status");
  await expect(outcome.getByText("Usage limit reached")).toBeVisible();
  await expect(outcome.getByText("0 of 10,000 are available (10,000 used, 0 held)")).toBeVisible();
  await expect(outcome.getByRole("link", { name: "View plans" })).toBeVisible();
  await openMenuPage(page, "Usage");
  await expect(page.getByText("Limit reached (100%)")).toBeVisible();
});

test("a killed worker's hold is released when its lease expires", async ({ page, stack }) => {
  await page.setViewportSize({ width: 1280, height: 800 });
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 3_000, stepUnits: 100, steps: 20 });
  await expect(locateLiveJobCards(page).getByText(/^Step 1: charged 100/)).toBeVisible();
  await expect(page.getByRole("button", { name: "Kill worker" })).toBeInViewport({ ratio: 1 });
  await page.getByRole("button", { name: "Kill worker" }).click();
  await expect(locateLiveJobCards(page).getByText("no worker")).toBeVisible();
  await openMenuPage(page, "Usage");
  await expectUsageFigure(page, "Held", "3,000");
  await openMenuPage(page, "Jobs");
  const ended = locateLiveJobCards(page).getByText(/^The lease expired/);
  await expect(ended).toBeVisible({ timeout: 40_000 });
  await openMenuPage(page, "Usage");
  await expectUsageFigure(page, "Held", "0");
});

test("heartbeats, extensions and caps are shown live", async ({ page, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 1_000, stepUnits: 600, steps: 4, pace: "every 5 s" });
  await page.getByRole("button", { name: "Heartbeat" }).click();
  await expect(locateLiveJobCards(page).getByText(/^Heartbeat:/)).toBeVisible();
  await page.getByRole("button", { name: "Extend by 500" }).click();
  await expect(locateLiveJobCards(page).getByText("Extended by 500 to 1,500.")).toBeVisible();
  await expect(
    locateLiveJobCards(page).getByText(
      "Step 3 of 4 exceeded the remaining hold by 300. 1,500 used, 0 released.",
    ),
  ).toBeVisible();
  await expect(
    page.getByRole("region", { name: "Start jobs" }).getByText("Ended early: capped"),
  ).toBeVisible();
  // The table still shows the reason after the live cards are gone.
  await expect(locateTableRows(page, "Jobs").first()).toContainText(
    "Step 3 of 4 exceeded the remaining hold by 300",
  );

  // The job's usage is now the estimate for the next job of that kind.
  await expect(page.getByRole("button", { name: "Use 1,800" })).toBeVisible();
  await page.getByRole("button", { name: "Use 1,800" }).click();
  await expect(page.getByLabel("Tokens to hold")).toHaveValue("1800");
  await expect(page.getByRole("table", { name: "Estimates by kind" })).toContainText("1,800");
  const estimates = page.getByRole("region", { name: "Estimated and actual usage" });
  await expect(estimates).toContainText(/held 1,500 .* used 1,500 \(100%\).* 1,800/);
  const canvas = estimates.getByRole("figure", { name: /^Tokens held and used/ }).locator("canvas");
  await expect(canvas).toBeVisible();
  const barMatchesTheme = () =>
    canvas.evaluate((element: HTMLCanvasElement) => {
      element.style.color = "var(--chart-1)";
      const { width, height } = element;
      const [red, green, blue] = element.getContext("2d")!.getImageData(width / 2, height * 0.6, 1, 1).data;
      return getComputedStyle(element).color === `rgb(${red}, ${green}, ${blue})`;
    });
  await expect.poll(barMatchesTheme).toBe(true);
  await page.emulateMedia({ colorScheme: "dark" });
  await expect.poll(barMatchesTheme).toBe(true);
  await estimates.getByText("View data").click();
  await expect(estimates.getByRole("columnheader", { name: "Over the hold" })).toBeVisible();
});

test("a double click sends one request, even if the response arrives between its clicks", async ({
  page,
  stack,
}) => {
  await signUp(page, stack, { target: "/app/jobs" });
  await fillJobForm(page, { units: 1_000, stepUnits: 1, steps: 50 });
  for (const [name, result] of [
    ["Start job", "1,000 tokens held."],
    ["Extend by 500", "Extended by 500 to 1,500."],
  ] as const) {
    const button = page.getByRole("button", { name });
    await button.click();
    await expect(page.getByText(result)).toBeVisible();
    await button.hover();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
  }
  // A page's mutations run in order, so a repeated request would be in the total by the time this job is.
  await startJob(page, { units: 7, stepUnits: 1, steps: 7, pace: "every 5 s" });
  await expect(page.getByRole("region", { name: "Quota" })).toContainText("1,507 held");
});

test("jobs are found by key and by status", async ({ page, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 500, stepUnits: 10, steps: 1 });
  await expect(locateLiveJobCards(page).getByText(/^Completed/)).toBeVisible();
  const found = locateTableRows(page, "Jobs");
  await expect(found).toHaveCount(1);
  const all = page.getByRole("region", { name: "All jobs" });
  await all.getByLabel("Status").selectOption("expired");
  await expect(all.getByText("No matching jobs")).toBeVisible();
  await all.getByLabel("Status").selectOption("completed");
  await expect(found).toHaveCount(1);
  await all.getByLabel("Search by key").fill("nothing-like-it");
  await expect(all.getByText("No matching jobs")).toBeVisible();
  await all.getByLabel("Search by key").fill("screen-");
  await expect(found).toHaveCount(1);
});

for (const isOperator of [false, true])
  test(`the Jobs screen names the model's settings to an operator: ${isOperator}`, async ({
    page,
    stack,
  }) => {
    await signUp(page, stack, { isOperator, target: "/app/jobs" });
    await expect(page.getByText(/This worker is simulated.*billed/)).toBeVisible();
    await expect(page.getByText("HOLDFAST_MODEL_URL")).toHaveCount(Number(isOperator));
  });
