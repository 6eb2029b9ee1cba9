import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { locateLinkCards, signUp } from "./stack.ts";

test("a customer reaches its click limit, sees the pause, and resumes its links by an upgrade", async ({
  page,
}) => {
  test.slow();
  const folder = mkdtempSync(join(tmpdir(), "click-limits-"));
  const plans = DEFAULT_KINDE_PLANS.map((plan, index) => ({ ...plan, clicks: 10 * (index + 1) }));
  const stack = await startTempStack(join(folder, "data"), {
    env: { HOLDFAST_KINDE_PLANS: JSON.stringify(plans) },
  });
  try {
    const headers = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36" };
    const visit = async () => (await fetch(`${stack.url}/viral`, { redirect: "manual", headers })).status;
    const press = (name: string) => page.getByRole("button", { name }).first().click();
    await signUp(page, stack, { isOperator: true, target: "/ops/links" });
    await press("Turn on");
    await press("Apply to all short links");
    await expect(page.getByText("Kinde's click limits are on")).toBeVisible();

    await page.goto(`${stack.siteUrl}/app/links`);
    await expect(page.getByText("0 of 10 clicks used")).toBeVisible();
    await press("New short link");
    await page.getByLabel("Target", { exact: true }).fill("example.com/video");
    await page.getByLabel("Code", { exact: true }).fill("viral");
    await press("Create short link");
    await expect(locateLinkCards(page)).toContainText("active");
    await Promise.all(Array.from({ length: 8 }, visit));
    await expect(page.getByText("80% of the click limit is used")).toBeVisible();
    await expect.poll(visit).toBe(429);
    await expect(locateLinkCards(page)).toContainText("paused");

    await page.setViewportSize({ width: 360, height: 740 });
    await page.goto(`${stack.siteUrl}/app`);
    const pause = page.getByRole("status").filter({ hasText: "Short links are paused" });
    await expect(pause).toContainText("10 of 10 clicks used");
    await expectAccessible(page, "the pause");
    expect(await scrollWidth(page)).toBeLessThanOrEqual(360);
    await pause.getByRole("link", { name: "View plans" }).click();
    await expect(page.getByRole("listitem", { name: "Pro" })).toContainText("Up to 30 clicks");
    await page.getByRole("link", { name: "Change plan" }).click();
    await press("Choose Pro");
    await expect(page.getByText("10 of 30 clicks used")).toBeVisible();
    await expect.poll(visit).toBe(302);
    await expect(page.getByText("11 of 30 clicks used")).toBeVisible();
  } finally {
    await stack.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
