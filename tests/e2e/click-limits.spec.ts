import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { locateLinkCards, locateTableRows, openTab, signUp } from "./stack.ts";
import { test as standalone } from "./standalone.ts";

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
    const { email } = await signUp(page, stack, { isOperator: true, target: "/app/plan" });
    const pro = page.getByRole("listitem", { name: "Pro" });
    await expect(pro).not.toContainText("Unlimited clicks");
    await page.goto(`${stack.siteUrl}/ops/links`);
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
    await page.goto(`${stack.siteUrl}/ops/links`);
    await page.getByLabel("Search short links").fill("viral");
    await expect(locateTableRows(page, "Short links")).toContainText("paused");

    await page.setViewportSize({ width: 360, height: 740 });
    await page.goto(`${stack.siteUrl}/app`);
    const pause = page.getByRole("status").filter({ hasText: "Short links are paused" });
    await expect(pause).toContainText("10 of 10 clicks used");
    await expectAccessible(page, "the pause");
    expect(await scrollWidth(page)).toBeLessThanOrEqual(360);
    await pause.getByRole("link", { name: "View plans" }).click();
    await expect(pro).toContainText("Up to 30 clicks");
    await expect(page.getByRole("region", { name: "Your plan" })).toContainText(
      /0 clicks left10 used this periodLimit 0 of 10 left.*10,000 tokens left/,
    );
    await expect(pause).toBeVisible();
    const ownLimit = page.getByText(/^An upgrade does not change/);
    await expect(ownLimit).toBeHidden();
    await expectAccessible(page, "the plans during a pause");
    await page.getByRole("link", { name: "Change plan" }).click();
    await press("Choose Pro");
    await expect(page.getByText("10 of 30 clicks used")).toBeVisible();
    await expect.poll(visit).toBe(302);
    await expect(page.getByText("11 of 30 clicks used")).toBeVisible();

    const { users } = (await bearerCaller(stack.kindeUrl, stack.kindeControlKey)("/control/state")).json;
    const kindeUserId = users.find((user: { email: string }) => user.email === email).id;
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    await service("/customers/viral", { kindeUserId, limits: { clicks: 11 } }, "PUT");
    await page.goto(`${stack.siteUrl}/app/plan`);
    await expect(ownLimit).toHaveText(/limit for Clicks$/);
    await service("/customers/viral", { limits: { clicks: 11, tokens: 500 } }, "PUT");
    await expect(ownLimit).toHaveText(/limit for Clicks and Tokens$/);
    await service("/customers/viral", { limits: {}, maxOverage: { clicks: 2000 } }, "PUT");
    await expect(ownLimit).toHaveText(/spending cap for Clicks \(2,000\)$/);
  } finally {
    await stack.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});

standalone(
  "standalone mode offers clicks once they have a limit, and opens on a used-up limit",
  async ({ page, stack, operator, service }) => {
    await operator("/plans/open", { name: "Open", limits: { tokens: 100 } }, "PUT");
    await operator("/plans/paused", { name: "Paused", limits: { tokens: 100, clicks: 0 } }, "PUT");
    await page.goto(`${stack.siteUrl}/ops`);
    await page.getByLabel("Operator key").fill(stack.operatorKey);
    await page.getByRole("button", { name: "Sign in", exact: true }).click();
    await expect(page.getByRole("heading", { level: 1, name: "Overview" })).toBeVisible();
    for (const [plan, options, chosen] of [
      ["open", ["Tokens"], "tokens"],
      ["paused", ["Clicks", "Tokens"], "clicks"],
    ] as const) {
      const { accountId } = (await service(`/customers/${plan}`, { plan }, "PUT")).json.customer;
      await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}`);
      await openTab(page, "Limits");
      await expect(page.getByLabel("Feature to limit").getByRole("option")).toHaveText(options);
      await expect(page.getByLabel("Feature to limit")).toHaveValue(chosen);
      await page.goto(`${stack.siteUrl}/ops/product/plan?key=${plan}`);
      await expect(page.getByLabel("Tokens per cycle")).toBeVisible();
      await expect(page.getByLabel("Clicks per cycle")).toHaveCount(options.length - 1);
    }
  },
);
