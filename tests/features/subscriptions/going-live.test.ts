import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop, PLANS, type StripeShop } from "../../helpers/stripe-shop.ts";
import { matchingInvoiceFields, openSubscriber, type Subscriber } from "./subscriber.ts";

async function sync({ ok, operator, tick }: StripeShop) {
  for (const key of Object.keys(PLANS)) await ok(operator(`POST /plans/${key}/stripe-sync`));
  await tick(0);
  await tick(MINUTE_MS);
}
/** Removes the Stripe mode (test or live) from the customer's account, because version 0.3 did not store the mode. */
const removeStripeMode = ({ backend, acme }: Subscriber) =>
  backend.patchRow(acme.accountId, { stripeMode: undefined });
const standing = async ({ acme }: Pick<Subscriber, "acme">) => {
  const { plan, stripeCustomerId } = await acme.get();
  return [plan, stripeCustomerId === undefined ? "unlinked" : "linked"];
};

test.each<[string, (s: Subscriber) => Promise<unknown>]>([
  ["a sync", sync],
  ["the daily search", async (s) => (await s.days(1), s.tick(MINUTE_MS))],
  ["a cancellation", (s) => s.acme.cancel()],
])("under a live key, %s unlinks a test subscriber", async (_title, act) => {
  const s = await openSubscriber();
  await s.use(6000);
  s.switchMode({ isSeparateSandbox: true });
  await act(s);
  expect([await standing(s), await s.kinds()]).toEqual([["free", "unlinked"], []]);
});

test(
  "a test subscriber's debt, usage and reviews do not reach live mode, where it subscribes again",
  { tags: ["slow"] },
  async () => {
    const s = await openSubscriber();
    await s.use(6000);
    const atMs = s.backend.nowMs();
    s.decline();
    await s.renew();
    await s.use(1000, { atMs });
    await s.use(3000);
    await s.acme.use(2000);
    const { cycle } = await s.acme.statement();
    expect([await s.isBlocked(), await s.kinds()]).toEqual([true, ["late_usage"]]);

    s.switchMode();
    await s.report();
    await sync(s);
    expect([await s.isBlocked(), await s.kinds()]).toEqual([false, []]);
    const { customer } = await s.acme.subscribe("pro");
    await s.deliver();
    await s.days(1);
    await s.use(1500);
    expect(await s.renew()).toMatchObject(matchingInvoiceFields("5.00"));
    for (let day = 0; day < 5; day++) await s.days(1).then(s.report);
    expect(s.stripe.total(customer)).toBe(500);
    expect(s.stripe.invoices.map(({ total }) => total)).toEqual([2000, 2500]);
    expect([await s.kinds(), (await s.acme.statement(cycle.name)).invoicing]).toEqual([[], undefined]);
    const { invoices } = await s.service("GET /customers/acme/invoices");
    expect(invoices).toHaveLength(2);
    expect((await s.events()).filter(({ status }: { status: string }) => status === "dead")).toEqual([]);
  },
);

test(
  "a test trial does not use up the live one, and a test adjustment is not sent",
  { tags: ["slow"] },
  async () => {
    const s = await openSubscriber("pro", { trialDays: 7 });
    s.stripe.fault = (_, method, path) => (method === "POST" && path.endsWith("invoiceitems") ? "503" : null);
    const adjustment = { amount: "5", currency: "USD", reason: "Setup" };
    await s.ok(s.service(`PUT /accounts/${s.acme.accountId}/adjustments/a`, adjustment));
    await s.tick(0);
    s.switchMode();
    s.stripe.fault = () => null;
    await sync(s);
    expect(await s.acme.subscribe("pro", { trialDays: 7, firstTrialOnly: true })).toMatchObject({
      status: "trialing",
    });
    await s.deliver();
    await s.days(1);
    expect([s.stripe.invoiceItems, await s.kinds()]).toEqual([[], ["stripe_adjustment_failed"]]);
  },
);

test.each([
  { isSeparateSandbox: false, wasSearched: false, expected: [["free", "unlinked"], []] },
  { isSeparateSandbox: true, wasSearched: true, expected: [["free", "unlinked"], []] },
  { isSeparateSandbox: true, wasSearched: false, expected: [["pro", "linked"], ["stripe_customer_missing"]] },
])("a link without a mode ends only if it is known to be from test mode: %j", async (row) => {
  const s = await openSubscriber();
  await removeStripeMode(s);
  if (row.wasSearched) await s.days(1);
  s.switchMode(row);
  await sync(s);
  expect([await standing(s), await s.kinds()]).toEqual(row.expected);
});

test("a test key ends no live link, and neither does the live key of another account", async () => {
  const shop = await openStripeShop();
  shop.switchMode();
  await sync(shop);
  const acme = await shop.signUp();
  await acme.subscribe("pro");
  await shop.deliver();
  for (const isSeparateSandbox of [false, true]) {
    shop.switchMode({ isSeparateSandbox });
    await acme.cancel();
    await shop.days(1);
    expect(await standing({ acme })).toEqual(["pro", "linked"]);
  }
});

test("a live customer that was linked under the test key stays linked", async () => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await shop.ok(acme.put({ stripeCustomerId: "cus_live" }));
  await shop.tick(MINUTE_MS);
  expect(await standing({ acme })).toEqual(["free", "linked"]);
  shop.switchMode();
  shop.stripe.customers.push({ id: "cus_live" });
  await sync(shop);
  expect(await standing({ acme })).toEqual(["free", "linked"]);
});

test(
  "going live revokes test packs and top-ups, but no gift and no live purchase",
  { tags: ["slow"] },
  async () => {
    const shop = await openStripeShop();
    const acme = await shop.signUp();
    const balance = async () => (await acme.own("GET /usage")).prepaidUnits;
    await acme.agree();
    await shop.deliver();
    await acme.use(550);
    await acme.buy();
    await shop.ok(shop.service("PUT /customers/acme/grants/gift", { units: 7 }));
    // Version 0.3 stored a pack without its price.
    await shop.ok(shop.service("PUT /customers/acme/grants/cs_test_old", { units: 20 }));
    await shop.deliver();
    const balances = [await balance()];
    // The second round buys in test mode again, under a new link, after a live purchase.
    for (let round = 0; round < 2; round++) {
      shop.switchMode();
      await sync(shop);
      balances.push(await balance());
      await acme.buy();
      await shop.deliver();
      await shop.ok(acme.put({ stripeCustomerId: null }));
      shop.switchMode();
      await acme.buy();
      await shop.deliver();
    }
    expect(balances).toEqual([1077, 7, 507]);
  },
);
