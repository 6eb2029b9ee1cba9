import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { expectNoDialog, locateCustomerDetails, locateTableRows } from "./stack.ts";

test("an operator sees who gets an edit, and moves one version", async ({ page }) => {
  test.slow();
  const { stripe, env, deliver, close } = await serveStripe();
  const folder = mkdtempSync(join(tmpdir(), "versions-"));
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone"] });
  try {
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    const terms = { currency: "USD", fee: { amount: "20" }, included: { tokens: 1000 } };
    await operator("/plans/pro", { name: "Pro", ...terms, prices: { tokens: "0.05" } }, "PUT");
    await operator("/plans/pro/stripe-sync", {});
    await service("/customers/invoiced", { plan: "pro" }, "PUT");
    const { accountId } = (await service("/customers/acme", { name: "Acme" }, "PUT")).json.customer;
    const sale = { plan: "pro", successUrl: "https://shop.test/" };
    stripe.complete((await service("/customers/acme/checkout-sessions", sale)).json.id);
    await deliver(stack.url);

    const dialog = page.getByRole("dialog");
    const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
    const openEditor = () => page.goto(`${stack.siteUrl}/ops/product/plan?key=pro`);
    const edit = async (fee: string, tokens: string, expected: string) => {
      await openEditor();
      await page.getByLabel("Monthly fee").fill(fee);
      await page.getByLabel("Tokens included", { exact: true }).fill(tokens);
      await press("Save");
      await expect(dialog).toContainText(expected);
      await expect(dialog).not.toContainText("mistake");
      await press("Confirm");
      await expectNoDialog(page);
      await operator("/plans/pro/stripe-sync", {});
    };
    await page.setViewportSize({ width: 390, height: 844 });
    await openEditor();
    await page.getByLabel("Operator key").fill(stack.operatorKey);
    await press("Sign in");
    await expect(locateTableRows(page, "Versions")).toHaveText([/Version 1.*\$20.*1,000/], {
      timeout: 30_000,
    });

    await edit("30", "3000", "1 subscriber keeps $20 and 1,000 tokens");
    await page.goto((await service("/customers/acme/portal-sessions", { allowBilling: true })).json.url);
    await expect(page.getByRole("main")).toContainText("1,000");
    await expect(page.getByRole("main")).not.toContainText("3,000");

    await openEditor();
    await expect(locateTableRows(page, "Versions")).toHaveCount(2);
    await press("Move version 1");
    await expect(dialog).toContainText("$20 → $30");
    await expect(dialog).toContainText("portal has no Cancel button");
    await expectAccessible(page, "the move of a version");
    expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
    await operator("/plans/pro", { prices: { tokens: "0.50" } }, "PATCH");
    await press("Move");
    await expect(dialog).toContainText("changed since the preview");
    await operator("/plans/pro", { prices: { tokens: "0.05" } }, "PATCH");
    await press("Move");
    await expectNoDialog(page);
    await deliver(stack.url);
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
    await expect(locateCustomerDetails(page)).toContainText(/Subscription\s*\$20\.00.*Includes 1,000 tokens/);
    await expect(locateCustomerDetails(page)).toContainText(/Next prices\s*\$30\.00 a month/);

    // The rise still waits for the customer on statements, so the old fee simply drops it.
    await operator("/plans/pro", { included: { tokens: 500 } }, "PATCH");
    await edit("20", "500", "scheduled to move to $30");
    expect((await operator("/plans")).json.plans).toContainEqual(
      expect.objectContaining({ key: "pro", fee: { amount: "20" }, included: { tokens: 500 } }),
    );
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});
