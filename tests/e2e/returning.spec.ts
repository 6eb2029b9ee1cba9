import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { runScript } from "../scripts/run-script.ts";
import { expect, expectUsageFigure, openMenuPage, signUp, test } from "./stack.ts";

/**
 * How long to wait for a stack to start, including a possible build. The test starts its own stack because it moves the
 * clock.
 */
const START_TIMEOUT_MS = 600_000;

test("a customer who returns after ten minutes sees the limit on every screen that shows it", async ({
  page,
}) => {
  test.setTimeout(START_TIMEOUT_MS);
  const folder = mkdtempSync(join(tmpdir(), "holdfast-returning-"));
  const dataDir = join(folder, "data");
  const stack = await startTempStack(dataDir, { more: ["--test-clock"] });
  const comeBackTo = async (path: string) => {
    await page.goto("about:blank");
    const clock = ["scripts/clock.ts", "--data-dir", dataDir, "--advance", "11m"];
    expect(await runScript(clock)).toMatchObject({ status: 0 });
    await page.goto(`${stack.siteUrl}${path}`);
  };
  try {
    await signUp(page, stack);
    await expectUsageFigure(page, "Limit", "10,000");
    await comeBackTo("/app");
    await expectUsageFigure(page, "Limit", "10,000");
    await expectUsageFigure(page, "Used", "0");
    await comeBackTo("/app/plan");
    await expect(page.getByText("10,000 of 10,000 left")).toBeVisible();
    await comeBackTo("/app/jobs");
    await expect(page.getByRole("region", { name: "Quota" })).toContainText("10,000 of 10,000 left");

    // If the provider is unavailable, the limit stays unknown and is shown as unknown.
    const fault = { endpoint: "GET /api/v1/billing/entitlements", fault: "status_503" };
    const set = await fetch(`${stack.kindeUrl}/control/faults`, {
      method: "POST",
      headers: { authorization: `Bearer ${stack.kindeControlKey}`, "content-type": "application/json" },
      body: JSON.stringify(fault),
    });
    expect(set.status).toBe(201);
    // A plan chosen during the outage has an unknown limit, not the previous plan's limit.
    await openMenuPage(page, "Plan");
    await page.getByRole("link", { name: "Change plan" }).click();
    await page.getByRole("button", { name: "Choose Pro" }).click();
    const news = page.getByRole("status").filter({ hasText: "You are now on Pro" });
    await expect(news).toContainText("limit is loading");
    await comeBackTo("/app/plan");
    await expect(page.getByText("Limit not known")).toBeVisible();
  } finally {
    await stack.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
