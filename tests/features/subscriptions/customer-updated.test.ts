import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import type { StoredRow } from "../../helpers/backend.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { customerEvent, deliverToInbox, PRO } from "../../helpers/inbox.ts";
import { openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";
import { openSubscriber, type Subscriber } from "./subscriber.ts";

/** Nothing listens at this URL. The tests read the queued webhooks instead. */
const url = "http://127.0.0.1:9/hook";

async function listen(shop: Subscriber, events?: string[]) {
  const { endpoint } = await shop.operator("POST /webhook-endpoints", { url, events });
  return async () => {
    await shop.backend.engine.settled();
    const { deliveries } = await shop.operator(`GET /webhook-endpoints/${endpoint.id}/deliveries?limit=100`);
    return deliveries
      .toReversed()
      .map(({ payload }: { payload: string }) => JSON.parse(payload))
      .flatMap(({ type, data }: { type: string; data: object }) => (type === "customer.updated" ? data : []));
  };
}

async function stateOf({ service }: Subscriber) {
  const { status: _, ...state } = await service("GET /customers/acme/state");
  return state;
}

const grant = ({ service, backend }: Subscriber, fields = {}) =>
  service("PUT /customers/acme/grants/gift", {
    units: 50,
    expiresAtMs: backend.nowMs() + HOUR_MS,
    ...fields,
  });
const fail = (shop: Subscriber) => Promise.resolve(shop.decline()).then(shop.renew);
const fewerSeats = ({ acme }: Subscriber) => acme.change({ plan: "team", seats: 1 });
const nothing = async () => {};
type Act = (shop: Subscriber, arranged: unknown) => unknown;

test.for<[string, Act, Act, object]>([
  ["an upgrade", nothing, ({ acme }) => acme.change({ plan: "max" }), { plan: "max", seats: 1 }],
  ["more seats", nothing, ({ acme }) => acme.change({ plan: "team", seats: 3 }), { seats: 3 }],
  ["a scheduled change", nothing, fewerSeats, { seats: 2, nextPlan: { plan: "team", seats: 1 } }],
  [
    "a scheduled change that takes effect",
    fewerSeats,
    ({ tick }) => tick(30 * DAY_MS),
    { seats: 1, nextPlan: null },
  ],
  ["a scheduled cancellation", nothing, ({ acme }) => acme.cancel(), { nextPlan: { plan: "free" } }],
  [
    "a cancellation in Stripe",
    nothing,
    ({ stripe, subscription }) => stripe.cancel(subscription),
    { plan: "free", collector: "seller", subscription: null },
  ],
  [
    "a failed renewal",
    nothing,
    fail,
    { subscription: { status: "past_due" }, debt: { invoices: [{ amountRemaining: "20.00" }] } },
  ],
  ["a second failed renewal", fail, fail, { debt: { invoices: [{}, {}] } }],
  ["a paid debt", fail, ({ stripe, subscription }) => stripe.recover(subscription), { debt: null }],
  [
    "a settled debt",
    fail,
    ({ operator, acme }) => operator(`POST /accounts/${acme.accountId}/overdue/settle`, { note: "Paid" }),
    { debt: null },
  ],
  ["a pack", nothing, ({ acme }) => acme.buy(), { grants: [{ feature: "tokens", units: 500 }] }],
  [
    "a refunded pack",
    ({ acme }) => acme.buy(),
    ({ stripe }, id) => stripe.refund(id as string, 400),
    { grants: [{ units: 300 }] },
  ],
  ["a grant", nothing, (shop) => grant(shop), { grants: [{ key: "gift" }] }],
  [
    "a revoked grant",
    (shop) => grant(shop),
    ({ service }) => service("DELETE /customers/acme/grants/gift"),
    { grants: [] },
  ],
  ["an expired grant", (shop) => grant(shop), ({ tick }) => tick(HOUR_MS), { grants: [] }],
])("%s sends customer.updated, with the state that a read returns", async ([, arrange, act, expected]) => {
  const shop = await openSubscriber("team", { seats: 2 });
  const sent = await listen(shop, ["customer.updated"]);
  const arranged = await arrange(shop, undefined);
  await shop.deliver();
  const before = await stateOf(shop);
  await act(shop, arranged);
  await shop.deliver();
  // Collect the events first, because reading the state can also publish a change.
  const events = await sent();
  const revisions = events.map(({ revision }: { revision: number }) => revision);
  expect(events.at(-1)).toMatchObject({ customer: "acme", ...expected });
  expect(events.at(-1)).toEqual(await stateOf(shop));
  expect(revisions.at(-1)).toBeGreaterThan(before.revision);
  expect(revisions).toEqual([...new Set<number>(revisions)].toSorted((a, b) => a - b));
});

test("usage, a spent grant, a paid renewal, a new name and a dry run send nothing", async () => {
  const shop = await openSubscriber();
  const sent = await listen(shop, ["customer.updated"]);
  const { refresh } = dashboardHelpers(shop.backend);
  await shop.use(10);
  await refresh();
  expect(await sent()).toEqual([]);
  await grant(shop, { expiresAtMs: null });
  const before = await sent();
  await shop.use(5_000);
  await shop.acme.put({ name: "Acme Inc" });
  await shop.acme.put({ stripeCustomerId: null, dryRun: true });
  await shop.renew();
  await refresh();
  expect((await shop.service("GET /customers/acme/grants/gift")).grant.status).toBe("used_up");
  expect([before, await sent()]).toEqual([[await stateOf(shop)], before]);
});

test.for([true, false])(
  "the rollup sends the expiry of a grant from before the endpoint (state read earlier: %s)",
  async (wasRead) => {
    const shop = await openSubscriber();
    const { refresh } = dashboardHelpers(shop.backend);
    await grant(shop);
    await refresh();
    if (wasRead) await stateOf(shop);
    const sent = await listen(shop, ["customer.updated"]);
    await shop.tick(HOUR_MS + SECOND_MS);
    await refresh();
    expect(await sent()).toMatchObject([{ grants: [] }]);
  },
);

test("an endpoint that does not name the type gets none, and a read still has a rising revision", async () => {
  const shop = await openSubscriber();
  const sent = await listen(shop);
  await grant(shop);
  expect([await sent(), await shop.backend.readAll("customerStates")]).toEqual([[], []]);
  const [first, second] = [await stateOf(shop), await stateOf(shop)];
  await shop.service("DELETE /customers/acme/grants/gift");
  expect([second, (await stateOf(shop)).revision, await sent()]).toEqual([first, first.revision + 1, []]);
});

test("a customer that is created again has a higher revision, and its deletion sends nothing", async () => {
  const shop = await openSubscriber();
  const sent = await listen(shop, ["customer.updated"]);
  for (const method of ["PUT", "DELETE", "PUT"]) {
    await shop.service(`${method} /customers/birch`, method === "PUT" ? {} : undefined);
    await shop.tick(SECOND_MS);
  }
  const events = await sent();
  expect(events).toMatchObject([{ customer: "birch" }, { customer: "birch" }]);
  expect(events[1].revision).toBeGreaterThan(events[0].revision);
});

test.each([
  ["was sent", "event"],
  ["was sent", "read"],
  ["was never sent", "event"],
])("after a restore, a state that %s before the backup comes back in the next %s", async (when, via) => {
  const shop = await openSubscriber();
  await shop.service("PUT /customers/birch", { plan: "free" });
  await listen(shop, ["customer.updated"]);
  const read = async ({ service }: StripeShop) => await service("GET /customers/birch/state");
  if (when === "was sent") await read(shop);
  await shop.tick(5 * MINUTE_MS);
  await shop.backend.mutation("rollups:wake");
  await shop.tick(SECOND_MS);
  const backup = await shop.backUp();
  await shop.service("PUT /customers/birch", { plan: "max" });
  const lost = await read(shop);
  await shop.tick(SECOND_MS);
  const env = { HOLDFAST_RESTORED_AT: new Date(shop.backend.nowMs()).toISOString() };
  const restored = await openStripeShop(env, await shop.stopFor(backup));
  const sent = async () => {
    await restored.backend.mutation("rollups:wake");
    await restored.tick(SECOND_MS);
    const rows = await restored.backend.readAll<StoredRow & { detail: string }>("alerts");
    const states = rows.map(({ detail }) => JSON.parse(detail).data);
    return states.filter(({ customer, revision }) => customer === "birch" && revision > lost.revision);
  };
  const states = via === "read" ? [await read(restored)] : await sent();
  expect([lost.plan, states]).toMatchObject(["max", [{ plan: "free" }]]);
  expect(states[0].revision).toBeGreaterThan(lost.revision);
  expect(await sent()).toHaveLength(1);
});

test("after a restore, a statement's next correction has a higher revision than the lost ones", async () => {
  const shop = await openSubscriber();
  await shop.days(32);
  const backup = await shop.backUp();
  const correct = async ({ operator, backend, tick }: StripeShop, key: string) => {
    const adjustment = { cycle: "2026-10", amount: "-1", currency: "USD", reason: "Goodwill" };
    await shop.ok(operator(`PUT /accounts/${shop.acme.accountId}/adjustments/${key}`, adjustment));
    await tick(5 * MINUTE_MS);
    return (await backend.readAll<StoredRow & { revision: number }>("closedStatements"))[0]!.revision;
  };
  expect([await correct(shop, "a"), await correct(shop, "b")]).toEqual([2, 3]);
  const env = { HOLDFAST_RESTORED_AT: new Date(shop.backend.nowMs()).toISOString() };
  const restored = await openStripeShop(env, await shop.stopFor(backup));
  const revision = await correct(restored, "c");
  expect(revision).toBeGreaterThan(3);
  expect(await correct(restored, "d")).toBe(revision + 1);
});

test("an old grant with units left stays in the state behind 100 newer ones", async () => {
  const shop = await openSubscriber();
  await grant(shop);
  for (let index = 0; index < 100; index++) {
    await shop.service(`PUT /customers/acme/grants/g${index}`, { units: 1 });
    await shop.service(`DELETE /customers/acme/grants/g${index}`);
  }
  expect((await stateOf(shop)).grants).toMatchObject([{ key: "gift" }]);
});

test("Kinde's events send a customer's plan and debt", async () => {
  const shop = await openSubscriber();
  const sent = await listen(shop, ["customer.updated"]);
  const events = { plan_assigned: { plan: { key: PRO } }, invoice_overdue: {} };
  for (const [type, data] of Object.entries(events)) {
    await deliverToInbox(
      shop.backend,
      customerEvent(type, `event_${type}`, new Date(shop.backend.nowMs()).toISOString(), data),
    );
    await shop.tick(2 * SECOND_MS);
  }
  expect(await sent()).toMatchObject([
    { customer: null, collector: "kinde", plan: PRO, debt: null },
    { plan: PRO, debt: { invoices: [] } },
  ]);
});
