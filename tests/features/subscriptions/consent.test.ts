import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openAddOnShop } from "./add-on-subscriber.ts";
import { openSubscriber } from "./subscriber.ts";

/* Holdfast does nothing final to a seller's customer without the seller's consent. */

const [CANCEL, RESUME] = ["POST /portal/cancellation", "DELETE /portal/cancellation"];

async function openPortal(enabled: boolean) {
  const s = await openSubscriber();
  const allow = (isOn: boolean) =>
    (s.stripe.portalConfigurations = [{ id: "bpc_0", features: { subscription_cancel: { enabled: isOn } } }]);
  allow(enabled);
  const page = async (line: string) => {
    const { url } = await s.service("POST /customers/acme/portal-sessions", { allowBilling: true });
    return await s.client(new URL(url).hash.slice(1))(line);
  };
  return {
    ...s,
    allow,
    page,
    canCancel: async () => (await page("GET /portal/usage")).subscription.canCancel,
  };
}

test("a link can neither cancel nor undo the seller's cancellation if Stripe's portal forbids canceling", async () => {
  const s = await openPortal(false);
  expect([await s.page(CANCEL), await s.canCancel()]).toMatchObject([{ code: "customer_conflict" }, false]);
  expect(s.subscription.cancel_at).toBeNull();
  await s.ok(s.acme.cancel());
  expect(await s.page(RESUME)).toMatchObject({ code: "customer_conflict" });
  expect(s.subscription.cancel_at).not.toBeNull();
  s.allow(true);
  expect([await s.page(RESUME), await s.canCancel()]).toMatchObject([{ cancelAtMs: null }, true]);
});

test("the hosted page follows the portal's setting within a day, and loading it calls nothing", async () => {
  const s = await openPortal(false);
  await s.days(1);
  const { reads } = s.stripe.counts;
  expect([await s.canCancel(), s.stripe.counts.reads]).toEqual([false, reads]);
  s.allow(true);
  await s.days(1);
  expect(await s.canCancel()).toBe(true);
});

test.each<[string, (s: Awaited<ReturnType<typeof openPortal>>) => unknown, number]>([
  ["was never saved", (s) => (s.stripe.portalConfigurations = []), 200],
  [
    "is closed to the key",
    (s) => (s.stripe.fault = (_, __, path) => (path.includes("portal") ? "403" : null)),
    200,
  ],
  [
    "cannot be read now",
    (s) => (s.stripe.fault = (_, __, path) => (path.includes("portal") ? "503" : null)),
    503,
  ],
])("a cancellation if the portal's setting %s", async (_title, arrange, status) => {
  const s = await openPortal(false);
  arrange(s);
  expect([(await s.page(CANCEL)).status, s.subscription.cancel_at !== null]).toEqual([
    status,
    status === 200,
  ]);
});

/** A year's first debit fails, and Holdfast first reads the subscriber `days` later. */
async function importAfter(days: number) {
  const shop = await openAddOnShop();
  const { stripe, ok } = shop;
  const price = (await shop.priceIds("yearly")).find(
    (id) => !stripe.prices.find((each) => each.id === id)!.recurring.meter,
  )!;
  const subscription = stripe.subscribe(stripe.addCustomer(), [{ price }], { outcome: "processing" });
  stripe.decline(subscription.latest_invoice!);
  await shop.days(days);
  const acme = await shop.signUp();
  await ok(acme.put({ stripeCustomerId: subscription.customer }));
  await shop.days(1 / 24);
  const audited = async () =>
    (await shop.backend.readAll<never>("audit")).filter(
      ({ action }) => action === "subscription_end_requested",
    );
  return { ...shop, acme, subscription, audited };
}

test("a subscription whose first debit failed within seven days ends, and the audit log says why", async () => {
  const s = await importAfter(6.9);
  await s.days(2);
  expect([s.subscription.status, (await s.acme.get()).plan, await s.reviews()]).toEqual([
    "canceled",
    "free",
    [],
  ]);
  expect(await s.audited()).toMatchObject([
    {
      actor: "Holdfast",
      details: { subscriptionId: s.subscription.id, reason: expect.stringContaining("failed") },
    },
  ]);
});

test.each([7.1, 100])(
  "a first debit that failed %d days ago gets one review, and nothing ends",
  async (days) => {
    const s = await importAfter(days);
    const reviews = (await s.reviews()).filter(({ kind }: { kind: string }) => kind === "stripe_fee_unpaid");
    expect([s.subscription.status, (await s.acme.get()).plan, reviews.length]).toEqual([
      "active",
      "yearly",
      1,
    ]);
    await s.ok(
      s.operator(`POST /ops/reviews/${reviews[0].id}/decide`, { decision: "accept", note: "Paid by wire" }),
    );
    await s.days(2);
    expect([s.subscription.status, await s.audited()]).toEqual(["active", []]);
    expect(await s.reviews()).not.toContainEqual(expect.objectContaining({ kind: "stripe_fee_unpaid" }));
  },
);

test("a plan that ended with a failed debit does not return if the subscription could not be ended in time", async () => {
  const shop = await openAddOnShop();
  const acme = await shop.signUp();
  const { id } = await shop.ok(acme.checkout({ plan: "yearly" }));
  const subscription = shop.stripe.complete(id, "debit");
  await shop.deliver();
  shop.stripe.fault = (_, method) => (method === "DELETE" ? "403" : null);
  shop.stripe.settleDebit(id, false);
  await shop.deliver();
  await shop.tick(8 * DAY_MS);
  shop.stripe.fault = () => null;
  await shop.days(1);
  expect([subscription.status, (await acme.get()).plan]).toEqual(["active", "free"]);
  expect(await shop.reviews()).toContainEqual(expect.objectContaining({ kind: "stripe_fee_unpaid" }));
});
