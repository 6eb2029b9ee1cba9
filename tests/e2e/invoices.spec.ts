import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { fileClock, moveClock, parseClockState } from "../../lib/shared/clock.ts";
import { HOUR_MS } from "../../lib/shared/durations.ts";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { clockFile, replaceClock } from "../../scripts/stack/test-clock.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { openMenuPage, locateTableRows, openTab } from "./stack.ts";

const PRO = {
  name: "Pro",
  currency: "USD",
  fee: { amount: "20" },
  limits: { tokens: null },
  included: { tokens: 1000 },
  prices: { tokens: "0.01" },
};

test("a customer goes from Checkout to a paid renewal, and its statement matches the invoice", async ({
  page,
}) => {
  test.slow();
  page.setDefaultTimeout(30_000);
  const folder = mkdtempSync(join(tmpdir(), "invoices-"));
  const clock = clockFile(join(folder, "data"));
  let nowMs = Date.now;
  const { stripe, env, deliver, afterPageAction, close } = await serveStripe(() => nowMs());
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone", "--test-clock"] });
  nowMs = () => fileClock(clock).nowMs();
  afterPageAction(() => deliver(stack.url));
  try {
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const { secret } = (await operator("/service-keys", {})).json;
    const service = bearerCaller(`${stack.url}/api/v1`, secret);
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    const region = (name: string) => page.getByRole("region", { name, exact: true });
    const link = async (): Promise<string> =>
      (await service("/customers/acme/portal-sessions", { allowPurchases: true, allowBilling: true })).json
        .url;
    const signIn = async () => {
      await page.context().clearCookies();
      await page.goto(`${stack.siteUrl}/ops`);
      await page.getByLabel("Operator key").fill(stack.operatorKey);
      await press("Sign in");
      await expect(page.getByRole("link", { name: "Customers" }).first()).toBeVisible();
    };
    const check = async (what: string) => {
      await expectAccessible(page, what);
      await page.setViewportSize({ width: 390, height: 844 });
      await expect.poll(() => scrollWidth(page), what).toBeLessThanOrEqual(390);
      await page.setViewportSize({ width: 1280, height: 720 });
    };
    const advanceTo = async (atMs: number) => {
      const advanceMs = Math.ceil(atMs - nowMs());
      replaceClock(clock, moveClock(parseClockState(readFileSync(clock, "utf8")), Date.now(), { advanceMs }));
      await deliver(stack.url);
    };
    await operator("/plans/pro", PRO, "PUT");
    await operator("/plans/pro/stripe-sync", {});
    await operator("/packs/small", { name: "Small", units: 500, amount: "10", currency: "USD" }, "PUT");
    await service("/customers/acme", {}, "PUT");
    await signIn();
    await openMenuPage(page, "Settings");
    for (const name of ["Pro", /^Small/, "Allow promotion codes"])
      await page.getByLabel(name, { exact: true }).check();
    await press("Save hosted page");
    await press("Save Checkout options");
    await expect(page.getByText("Checkout options saved")).toBeVisible();

    await page.goto(await link());
    for (const name of ["Upgrade to Pro", "Continue to payment", "Pay $20.00"]) await press(name);
    await openTab(page, "Billing");
    await expect(region("Invoices and purchases")).toContainText(/paid\$20\.00/, { timeout: 45_000 });
    expect([...stripe.sessionParams.values()]).toMatchObject([{ allow_promotion_codes: true }]);
    await service("/usage/events", { events: [{ key: "e", customer: "acme", units: 6000 }] });
    await operator("/ops/report", {});
    // Raise the plan's prices. The existing subscriber keeps the $20 fee and the price of $0.01 per token.
    await operator("/plans/pro", { fee: { amount: "30" }, prices: { tokens: "0.02" } }, "PATCH");

    // The card is declined at the renewal, so the customer pays the invoice from the hosted page.
    const { accountId, stripeCustomerId, subscription } = (await service("/customers/acme")).json.customer;
    stripe.declining.add(stripeCustomerId);
    await page.goto("about:blank");
    await advanceTo(subscription.periodEndMs + 3 * HOUR_MS);
    await expect
      .poll(async () => (await service("/customers/acme/invoices")).json.invoices[0].status, {
        timeout: 45_000,
      })
      .toBe("open");
    await page.goto(await link());
    await expect(page.getByRole("main")).toContainText("$70.00 is overdue");
    await check("debt");
    await press("Change payment method");
    await page.getByRole("link", { name: "Back" }).click();
    const [invoice] = await Promise.all([
      page.context().waitForEvent("page"),
      page.getByRole("link", { name: "Pay $70.00" }).click(),
    ]);
    await invoice.getByRole("button", { name: "Pay $70.00" }).click();
    await expect(invoice.getByText(", paid")).toBeVisible();
    await invoice.close();
    await openTab(page, "Billing");
    for (const name of ["Manage billing", "Use a working card", "Cancel subscription"]) await press(name);
    await page.getByRole("link", { name: "Back" }).click();
    await expect(page.getByRole("main")).toContainText(/Active.*subscription ends on/, { timeout: 45_000 });
    for (const name of ["Buy a pack", "Continue to payment", "Pay $10.00"]) await press(name);
    await expect.poll(async () => (await service("/customers/acme/grants")).json.grants).toHaveLength(1);

    await signIn();
    await expect(region("Revenue")).toContainText(/Fees \$20\.00.*Packs.*\$10\.00Total \$30\.00/);
    await expect(region("Monthly recurring revenue")).toContainText("Pro 1 customer$20.00");
    await check("overview");
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=credits`);
    await expect(locateTableRows(page, "Grants")).toContainText(
      /Pack for \$10\.00.*unused part cost \$10\.00/,
    );
    await openTab(page, "Plan and details");
    await expect(page.getByRole("tabpanel")).toContainText("$20.00 a month");
    await openTab(page, "Statement");
    await page.getByLabel("Statement cycle").selectOption({ index: 1 });
    await expect(locateTableRows(page, "Charges")).toHaveText([
      /Pro plan.*\$20\.00$/,
      /Tokens.*5,000.*\$50\.00$/,
    ]);
    await expect(region("Invoiced usage")).toContainText(/Matches.*\$50\.00.*\$50\.00/);
    await expect(region("Invoices and purchases").getByRole("listitem")).toHaveText([
      /Prepaid pack.*\$10\.00/,
      /paid\$70\.00/,
      /paid\$20\.00/,
    ]);
    await check("statement");
    expect((await operator("/ops/reviews?status=open")).json.reviews).toEqual([]);

    // The seller invoices $5 too much for the closed cycle, and then credits it.
    const metadata = { holdfast_cycle: await page.getByLabel("Statement cycle").inputValue() };
    const bill = (amount: number) =>
      stripe.addInvoiceItem(stripeCustomerId, { amount, currency: "usd", metadata, invoiceNow: true });
    bill(500);
    await press("Check again");
    await expect(region("Invoiced usage")).toContainText(/Differs.*\$55\.00/);
    await page.goto(`${stack.siteUrl}/ops/reviews`);
    await expect(page.getByRole("link", { name: "View in Stripe" })).toHaveAttribute(
      "href",
      /^https:\/\/dashboard\.stripe\.com\/test\/invoices\/in_/,
    );
    await check("review");
    await page.getByRole("button", { name: /^Resolve(?! in bulk)/ }).click();
    await expect(page.getByRole("dialog")).toContainText(
      "Stripe credits $5.00 on the customer's next invoice",
    );
    await page.getByRole("radio", { name: "Put on the next invoice" }).check();
    await check("correction");
    await press("Put on the next invoice");
    await expect(page.getByText("No open reviews")).toBeVisible();

    // Support refunds the closed cycle's usage, which the next invoice credits, and then adds a $5 credit as an
    // adjustment.
    await page.request.post(`${stack.url}/api/v1/usage/refunds`, {
      headers: { authorization: `Bearer ${secret}`, "holdfast-customer": "acme" },
      data: { eventKey: "e" },
    });
    await operator("/ops/report", {});
    await operator(`/accounts/${accountId}/invoices/check`, {});
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=statement`);
    await press("Adjust statement");
    await page.getByLabel("Amount").fill("5");
    await page.getByLabel("Reason").fill("Outage on Monday");
    await check("adjustment");
    await press("Add adjustment");
    const items = page.getByRole("list", { name: "Adjustments and corrections" }).getByRole("listitem");
    await expect(items).toHaveText([
      /Outage on MondayWaits for the next invoice-\$5\.00/,
      /Waits.*-\$50\.00/,
      /Waits.*-\$5\.00/,
    ]);
    await check("items");
    const endMs = (await service("/customers/acme")).json.customer.subscription.periodEndMs;
    await page.goto("about:blank");
    await advanceTo(endMs + 3 * HOUR_MS);
    await signIn();
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=statement`);
    await expect(items).toHaveText(
      Array.from({ length: 3 }, () => /On the invoice TEST/),
      { timeout: 45_000 },
    );
    await expect(region("Invoices and purchases")).toContainText("credit-$60.00");

    await operator("/plans/pro/stripe-sync", {});
    const sale = { plan: "pro", successUrl: stack.siteUrl };
    await service("/customers/untaxed", {}, "PUT");
    stripe.complete((await service("/customers/untaxed/checkout-sessions", sale)).json.id);
    await openMenuPage(page, "Settings");
    await page.getByLabel(/^Calculate tax automatically/).check();
    await press("Save Checkout options");
    await expect(region("Stripe Checkout")).toContainText("1 existing subscriber stays untaxed");
    await check("untaxed");
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});
