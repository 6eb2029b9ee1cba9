import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { openTab } from "./stack.ts";

test("a buyer cancels a year and takes that back, and support ends it now", async ({ page }) => {
  test.slow();
  const { stripe, env, deliver, close } = await serveStripe();
  const folder = mkdtempSync(join(tmpdir(), "cancellation-"));
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone"] });
  try {
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    const customer = async () => (await service("/customers/acme")).json.customer;
    const fee = { amount: "200", per: "year" };
    await operator("/plans/pro", { name: "Pro", limits: { tokens: 1000 }, currency: "USD", fee }, "PUT");
    await operator("/plans/pro/stripe-sync", {});
    const { accountId } = (await service("/customers/acme", { name: "Acme" }, "PUT")).json.customer;
    const checkout = { plan: "pro", successUrl: "https://shop.test/" };
    const subscription = stripe.complete(
      (await service("/customers/acme/checkout-sessions", checkout)).json.id,
    );
    await deliver(stack.url);
    await expect.poll(async () => (await customer()).plan, { timeout: 30_000 }).toBe("pro");
    await operator("/plans/pro", { fee: { amount: "220" } }, "PATCH");
    await operator("/plans/pro/stripe-sync", {});
    await operator("/plans/pro/move-subscribers", {});
    expect(subscription.schedule).not.toBeNull();

    const dialog = page.getByRole("dialog");
    const submit = (name: string) => dialog.getByRole("button", { name, exact: true }).click();
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto((await service("/customers/acme/portal-sessions", { allowBilling: true })).json.url);
    await openTab(page, "Billing");
    const panel = page.getByRole("region", { name: "Pro plan" });
    for (const [name, status, isEnding] of [
      ["Cancel subscription", "Canceled", true],
      ["Keep subscription", "renews", false],
    ] as const) {
      await panel.getByRole("button", { name }).click();
      await submit(name);
      await expect(dialog).toHaveCount(0);
      await expect(panel).toContainText(status);
      expect([subscription.cancel_at !== null, subscription.schedule === null]).toEqual([isEnding, isEnding]);
    }
    await expectAccessible(page, "the hosted page of a subscriber");
    expect(await scrollWidth(page)).toBeLessThanOrEqual(390);

    await page.setViewportSize({ width: 1280, height: 900 });
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
    await page.getByLabel("Operator key").fill(stack.operatorKey);
    await page.getByRole("button", { name: "Sign in", exact: true }).click();
    await expect(page.getByRole("link", { name: "Refund or add a coupon" })).toHaveAttribute(
      "href",
      `https://dashboard.stripe.com/test/customers/${subscription.customer}`,
    );
    await page.getByRole("button", { name: "End subscription" }).click();
    await expect(dialog).toContainText("no plan");
    await dialog.getByLabel("When").selectOption("Now");
    await submit("Preview");
    await expect(page.getByRole("dialog", { name: "End the subscription now?" })).toContainText(
      /unused fee, about \$200\.00.*no plan/,
    );
    expect(subscription.status).toBe("active");
    await submit("End now");
    await expect(page.getByText("Subscription ended", { exact: true })).toBeVisible();
    expect([subscription.status, (await customer()).plan]).toEqual(["canceled", null]);
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});
