import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { locateCustomerDetails, expectNextPayment, openTab } from "./stack.ts";

test("an operator's edit keeps what a subscriber has scheduled", async ({ page }) => {
  test.slow();
  const { stripe, env, deliver, close } = await serveStripe();
  const folder = mkdtempSync(join(tmpdir(), "renewals-"));
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone"] });
  try {
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    const sell = async (key: string, fields: object) => {
      await operator(`/plans/${key}`, { currency: "USD", limits: {}, ...fields }, "PUT");
      await operator(`/plans/${key}/stripe-sync`, {});
    };
    await sell("team", { name: "Team", fee: { amount: "10", perSeat: true } });
    await sell("sso", { name: "SSO", isAddOn: true, fee: { amount: "50" } });
    await sell("boost", { name: "Boost", isAddOn: true, fee: { amount: "5" } });
    const { accountId } = (await service("/customers/acme", { name: "Acme" }, "PUT")).json.customer;
    const sale = { plan: "team", seats: 10, addOns: { sso: 1, boost: 4 }, successUrl: "https://shop.test/" };
    const subscription = stripe.complete((await service("/customers/acme/checkout-sessions", sale)).json.id);
    await deliver(stack.url);

    const dialog = page.getByRole("dialog", { name: /^Change|^Cancel/ });
    const details = locateCustomerDetails(page);
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    const edit = async (button: string, field: string, value: string, expected: RegExp) => {
      await press(button);
      await dialog.getByLabel(field).fill(value);
      await press("Preview");
      await expect(dialog.getByRole("status")).toContainText(expected);
      await expectAccessible(page, `the preview of ${field} ${value}`);
      expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
      await press("Confirm");
      await expect(dialog).toHaveCount(0);
    };
    await page.setViewportSize({ width: 390, height: 844 });
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
    await page.getByLabel("Operator key").fill(stack.operatorKey);
    await press("Sign in");
    await expect(details).toContainText(/Collected by\s*Stripe/, { timeout: 30_000 });

    await edit("Edit add-ons", "SSO", "0", /\$120\.00 a month, starting on/);
    await edit("Edit add-ons", "Boost", "5", /starting now.*It renews on Team with 10 seats, for \$125\.00/);
    await expectNextPayment(page, "Next payment$125.00");
    await sell("team", { name: "Team", fee: { amount: "12", perSeat: true } });
    expect((await operator("/plans/team/move-subscribers", {})).json).toMatchObject({
      subscribers: [{ status: "scheduled" }],
    });
    await deliver(stack.url);
    await expect(details).toContainText(/Next prices\s*\$145\.00 a month with add-ons/);
    await expectAccessible(page, "a subscriber with next prices");

    await service("/customers/acme/subscription", undefined, "DELETE");
    await expect(details).toContainText(/Next plan\s*No plan/);
    await edit("Edit seats", "Seats", "11", /The subscription still ends/);
    expect(subscription.cancel_at).not.toBeNull();
    await press("Cancel change");
    await press("Keep current plan");
    await expectNextPayment(page, "Next payment$157.00");

    stripe.portalConfigurations = [{ id: "bpc_0", features: { subscription_cancel: { enabled: false } } }];
    await page.goto((await service("/customers/acme/portal-sessions", { allowBilling: true })).json.url);
    await openTab(page, "Billing");
    const panel = page.getByRole("region", { name: "Team plan" });
    await panel.getByRole("button", { name: "Cancel subscription" }).click();
    await dialog.getByRole("button", { name: "Cancel subscription" }).click();
    await expect(dialog).toContainText("Contact the seller");
    await press("Back");
    await expect(panel.getByRole("button")).toHaveCount(0);
    await expectAccessible(page, "the hosted page without cancellation");
    expect(subscription.cancel_at).toBeNull();
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});
