import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

/** Pro is $20 with 1,000 tokens, and then $0.01 each. Team is $10 with 100 tokens per seat. */
async function openShop(startAt?: string) {
  const shop = await openStripeShop();
  if (startAt) await shop.tick(Date.parse(startAt) - shop.backend.nowMs());
  const acme = await shop.signUp();
  await shop.tick(HOUR_MS);
  return {
    ...shop,
    acme,
    async subscribe(this: void, plan: string, fields: object = {}) {
      const subscription = await acme.subscribe(plan, fields);
      await shop.deliver();
      return subscription;
    },
    async moveEnd(this: void, days: number) {
      const [subscription] = shop.stripe.subscriptions;
      const endMs = subscription!.items.data[0]!.current_period_end * SECOND_MS + days * DAY_MS;
      shop.stripe.setTrialEnd(subscription!, endMs / SECOND_MS);
      await shop.deliver();
    },
    /** Uses everything that costs nothing, once a day, and returns the total. */
    async useFreeUnits(this: void, days: number) {
      let total = 0;
      for (let day = 0; day < days; day += 1) {
        if (day > 0) await shop.days(1);
        const { included } = await acme.own("GET /usage");
        const units = included.units - included.usedUnits;
        if (units > 0 && (await acme.use(units, { enforce: true })) === "recorded") total += units;
      }
      return total;
    },
    paid: () => shop.stripe.invoices.filter(({ status }) => status === "paid").map(({ total }) => total),
  };
}

test.each([
  ["2027-02-10", 30, 0],
  ["2027-01-31", 30, 0],
  ["2026-11-05", 95, 0],
  ["2026-11-05", 14, 7],
  ["2026-11-05", 14, 45],
  ["2026-11-05", 45, -5],
])("a trial from %s of %i days, moved by %i, is one allowance", async (startAt, trialDays, movedDays) => {
  const shop = await openShop(startAt);
  const { acme, subscribe, useFreeUnits, moveEnd, days, paid, reviews } = shop;
  await subscribe("pro", { trialDays });
  const first = await useFreeUnits(5);
  if (movedDays !== 0) await moveEnd(movedDays);
  expect(first + (await useFreeUnits(trialDays + movedDays - 4))).toBe(1000);
  expect(await acme.statement()).toMatchObject({ fees: [] });
  await shop.tick((await acme.statement()).cycle.endMs + 5 * SECOND_MS - shop.backend.nowMs());
  for (const each of [0, 0.1]) await days(each);
  expect(await useFreeUnits(1)).toBe(1000);
  expect(await acme.statement()).toMatchObject({ total: "20.00" });
  expect([paid().filter(Boolean), await reviews()]).toEqual([[2000], []]);
});

test("the month that a trial spans is not among the customer's cycles", async () => {
  const { acme, backend, subscribe, days } = await openShop("2027-01-31");
  await subscribe("pro", { trialDays: 30 });
  await acme.use(1);
  await days(62);
  const page = await dashboardHelpers(backend).query("dashboard/customerUsage:get", {
    accountId: acme.accountId,
  });
  expect(page).toMatchObject({
    cycle: { name: "2027-04" },
    earlierCycles: ["2027-03", "2027-01.2", "2027-01"],
  });
});

test("an extended trial keeps what is left of its units, and of a usage cap per cycle", async () => {
  const { acme, ok, operator, subscribe, moveEnd, days } = await openShop();
  const caps = [{ key: "each", feature: "tokens", units: 500, per: "cycle", by: "member" }];
  await ok(operator("PATCH /plans/pro", { caps, effective: "now" }));
  await subscribe("pro", { trialDays: 14 });
  const use = (member: string, units: number) => acme.use(units, { enforce: true, metadata: { member } });
  await use("ann", 400);
  await moveEnd(7);
  await days(16);
  expect([await use("ann", 101), await use("ann", 100), await use("bob", 500), await use("eve", 1)]).toEqual([
    "refused",
    "recorded",
    "recorded",
    "refused",
  ]);
});

// The paid period runs from 10 October to 10 November.
test.each([
  [7, 1000],
  [26, 1000],
  [30, 2000],
  [40, 2000],
  [61, 3000],
  [-10, 1000],
])("a renewal that is put off by %i days gives %i units for one fee", async (delayDays, units) => {
  const { acme, subscribe, useFreeUnits, moveEnd, days, paid, reviews } = await openShop();
  await subscribe("pro");
  const first = await useFreeUnits(5);
  await moveEnd(delayDays);
  expect(first + (await useFreeUnits(27 + delayDays))).toBe(units);
  expect(await acme.use(1, { enforce: true })).toBe("refused");
  await days(1.1);
  expect(await acme.use(1001, { enforce: true })).toBe("recorded");
  await days(0.1);
  expect([paid().filter(Boolean), await reviews()]).toEqual([[2000, 2000], []]);
});

test("overage from before a renewal was put off is invoiced once", async () => {
  const { acme, subscribe, moveEnd, days, report, paid, reviews } = await openShop();
  await subscribe("pro");
  await days(5);
  await acme.use(1500);
  await report();
  await moveEnd(7);
  const { name } = (await acme.statement()).cycle;
  for (const each of [33, 0.1, 5]) await days(each);
  expect(await acme.statement(name)).toMatchObject({ total: "25.00", invoicing: { status: "matches" } });
  expect([paid(), await reviews()]).toEqual([[2000, 500, 2000], []]);
});

test.each([
  ["paid", {}, 25],
  ["on its first trial", { trialDays: 14 }, 10],
])(
  "a team of 25 seats that is %s, and gets a free month, has the members and units of its paid or trial seats",
  async (_, trial, seats) => {
    const { acme, ok, operator, subscribe, moveEnd, days } = await openShop();
    await ok(operator("PUT /features/members", { kind: "quantity" }));
    await ok(
      operator("PATCH /plans/team", { includedPerSeat: { tokens: 1000, members: 1 }, effective: "now" }),
    );
    await subscribe("team", { seats: 25, ...trial });
    const allowed = async () => [
      (await acme.own("GET /entitlements")).quantities.members.limit,
      (await acme.own("GET /usage")).included.units,
    ];
    await days(3);
    await moveEnd(30);
    expect(await allowed()).toEqual([seats, seats * 1000]);
    await days(30);
    await ok(acme.edit({ seats: 500 }));
    expect(await allowed()).toEqual([seats, seats * 1000]);
  },
);

test.each([
  ["attach", "max", { plan: "pro" }, 5000, [8000, 2000]],
  ["edit", "max", { plan: "pro" }, 5000, [8000, 2000]],
  ["attach", "pro", { plan: "max", endTrial: true }, 1000, [2000, 8000]],
  ["edit", "pro", { plan: "max" }, 1000, [2000, 8000]],
  ["edit", "team", { seats: 50 }, 100, [1000, 50_000]],
] as const)(
  "during free time, %s from %s to %j waits for the renewal",
  async (method, plan, change, units, fees) => {
    const { acme, ok, subscribe, moveEnd, days, paid } = await openShop();
    await subscribe(plan);
    await moveEnd(7);
    await ok(acme[method](change));
    await days(37);
    expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: units });
    await days(1.1);
    expect(paid().filter(Boolean)).toEqual(fees);
  },
);

test("seats that are added in Stripe during free time bring no units", async () => {
  const { acme, stripe, subscribe, moveEnd, days } = await openShop();
  const subscription = await subscribe("team", { seats: 3 });
  await moveEnd(61);
  stripe.setQuantity(subscription, subscription.items.data[0]!.price.id, 50);
  for (const each of [0, 35]) await days(each);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 300 });
});

test.each([
  ["pro", {}, { plan: "max" }],
  ["team", { seats: 5 }, { seats: 25 }],
])(
  "a renewal that is put off changes nothing about an earlier increase of %s",
  async (plan, sale, increase) => {
    const { acme, ok, subscribe, moveEnd, days } = await openShop();
    await subscribe(plan, sale);
    await days(15);
    await ok(acme.edit(increase));
    const amounts = async () => [
      (await acme.statement()).total,
      (await acme.own("GET /usage")).included.units,
    ];
    const before = await amounts();
    await moveEnd(20);
    expect(await amounts()).toEqual(before);
  },
);

test("usage that is refunded during free time is credited on the renewal", async () => {
  const { acme, ok, subscribe, moveEnd, days, tick, report, backend, stripe, reviews } = await openShop();
  await subscribe("pro");
  await ok(acme.own("POST /usage/events", { events: [{ key: "all", units: 2000 }] }));
  await report();
  await days(1);
  await moveEnd(7);
  await ok(acme.own("POST /usage/refunds", { eventKey: "all" }));
  await tick((await acme.statement()).cycle.endMs - backend.nowMs());
  for (let count = 0; count < 10; count += 1) await days(0.006).then(report);
  expect([stripe.invoices.map(({ total }) => total), await reviews()]).toEqual([[2000, 1000, 1000], []]);
});

test.each(["ended", "unlinked"])("monthly cycles resume when a long trial is %s", async (how) => {
  const { acme, stripe, subscribe, days } = await openShop();
  const subscription = await subscribe("pro", { trialDays: 90 });
  await days(2);
  if (how === "ended") stripe.cancel(subscription);
  else await acme.put({ stripeCustomerId: null });
  await days(0);
  await acme.use(100);
  await days(30);
  expect(await acme.own("GET /usage")).toMatchObject({ cycle: { name: "2026-11" }, freeUnits: 100 });
});

test("a free month keeps the units that have rolled over", async () => {
  const { acme, ok, operator, subscribe, moveEnd, days } = await openShop();
  await ok(operator("PATCH /plans/pro", { rollover: { tokens: 1 }, effective: "now" }));
  await subscribe("pro");
  await acme.use(400);
  await moveEnd(30);
  await days(33);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 1600 });
});

test.each([
  ["acme", {}, "active"],
  ["acme", { firstTrialOnly: false }, "trialing"],
  ["other", {}, "trialing"],
])("after a trial of acme and its deletion, %s with %j is %s", async (id, fields, status) => {
  const { acme, ok, service, signUp, subscribe, days, backend } = await openShop();
  await subscribe("pro", { trialDays: 7 });
  await ok(acme.cancel());
  await days(8);
  await ok(service("DELETE /customers/acme"));
  expect(JSON.stringify(await backend.readAll("pastTrials"))).not.toContain("acme");
  expect(await (await signUp(id)).subscribe("pro", { trialDays: 7, ...fields })).toMatchObject({ status });
});

test("overage waits for the first payment after a trial", async () => {
  const { acme, subscribe, days } = await openShop();
  await subscribe("pro", { trialDays: 7 });
  await days(7.01);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 1000 });
  await days(0.05);
  expect(await acme.use(1_000_000, { enforce: true })).toBe("recorded");
});

test.each<[string, "attach" | "edit", object, string, number, number]>([
  ["the same plan", "attach", { plan: "pro" }, "pro", 2000, 1000],
  ["the same plan", "edit", {}, "pro", 2000, 1000],
  ["a larger plan", "attach", { plan: "max", trialDays: 14 }, "max", 8000, 5000],
  ["a lower fee", "attach", { plan: "team" }, "team", 1000, 100],
  ["seats", "edit", { plan: "team", seats: 25 }, "team", 25_000, 2500],
])("a spent trial starts paying for %s with %s, once", async (_, method, choice, plan, cents, units) => {
  const { acme, ok, subscribe, deliver, days, report, paid, reviews } = await openShop();
  await subscribe("pro", { trialDays: 14 });
  await acme.use(1000);
  const { quote } = await acme.edit({ ...choice, trialDays: undefined, endTrial: true, dryRun: true });
  expect(Number(quote.estimatedCharge) * 100).toBe(cents);
  for (let count = 0; count < 2; count += 1) await ok(acme[method]({ ...choice, endTrial: true }));
  await deliver();
  expect(await acme.get()).toMatchObject({ plan, subscription: { status: "active" } });
  expect(await acme.own("GET /usage")).toMatchObject({ included: { units, usedUnits: 0 } });
  expect(await acme.statement()).toMatchObject({ total: quote.estimatedCharge });
  await acme.use(units + 200);
  await report();
  await days(20);
  expect(paid()).toEqual([0, cents]);
  await days(11.1);
  expect([paid(), await reviews()]).toEqual([[0, cents, cents + (plan === "max" ? 100 : 200)], []]);
});

test.each([
  ["is paid later", true, { plan: "max", subscription: { status: "active" } }, 5000],
  ["expires", false, { plan: "pro", subscription: { status: "trialing" } }, 600],
])("a declined end of a trial changes nothing, and then %s", async (_, isPaid, customer, units) => {
  const { acme, stripe, subscribe, deliver, days } = await openShop();
  const subscription = await subscribe("pro", { trialDays: 14 });
  await acme.use(400);
  const before = await acme.get();
  stripe.declining.add(subscription.customer);
  expect(await acme.attach({ plan: "max", endTrial: true })).toMatchObject({ outcome: "payment_required" });
  await deliver();
  expect(await acme.get()).toEqual(before);
  await days(0.5);
  if (isPaid) stripe.recover(subscription);
  await days(1);
  expect(await acme.get()).toMatchObject(customer);
  expect(await acme.use(units, { enforce: true })).toBe("recorded");
  expect(await acme.own("GET /usage")).toMatchObject({ included: { usedUnits: isPaid ? 5000 : 1000 } });
});

test("a trial's offers and refusals name the way to a larger plan", async () => {
  const { acme, service, subscribe } = await openShop();
  await subscribe("pro", { trialDays: 14 });
  expect(await acme.attach({ plan: "max" })).toMatchObject({
    status: 409,
    detail: expect.stringMatching(/endTrial.*trialDays/),
  });
  expect((await service("GET /offers?externalId=acme&plans=pro,max&endTrial=true")).plans).toMatchObject([
    { key: "pro", relation: "current", unavailable: null, estimatedCharge: "20.00" },
    { key: "max", relation: "upgrade", unavailable: null, estimatedCharge: "80.00" },
  ]);
  await acme.cancel();
  for (const refused of [acme.attach, acme.edit])
    expect(await refused({ plan: "pro", endTrial: true })).toMatchObject({ status: 409 });
});

test("endTrial does not charge a paying subscriber again for time that the seller gave it", async () => {
  const { acme, subscribe, moveEnd, paid } = await openShop();
  await subscribe("pro");
  await moveEnd(30);
  expect(await acme.attach({ plan: "pro", endTrial: true })).toMatchObject({ outcome: "unchanged" });
  expect(paid().filter(Boolean)).toEqual([2000]);
});

test.each([
  ["pro", undefined, "20.00"],
  ["max", undefined, "80.00"],
  ["team", 25, "250.00"],
])("the hosted page ends a trial with %s, also after a decline", async (key, seats, estimatedCharge) => {
  const { acme, backend, stripe, service, client, subscribe, days, paid } = await openShop();
  await dashboardHelpers(backend).sell({ plans: ["pro", "max", "team"] });
  const { customer } = await subscribe("pro", { trialDays: 14 });
  const { url } = await service("POST /customers/acme/portal-sessions", { allowPurchases: true });
  const page = client(new URL(url).hash.slice(1));
  const { plans } = await page(`GET /portal/offers${seats ? `?seats=${seats}` : ""}`);
  const offer = plans.find(({ plan }: { plan: { key: string } }) => plan.key === key);
  expect(offer).toMatchObject({ endsTrial: true, estimatedCharge });
  const buy = async (attempt: string) =>
    (await page("POST /portal/purchases", { offerId: offer.id, seats, key: attempt })).outcome;
  stripe.declining.add(customer);
  expect(await buy("first")).toBe("payment_required");
  stripe.declining.clear();
  // The first attempt fails before Stripe hears of it.
  stripe.fault = (_, method) => (method === "POST" ? "403" : null);
  expect(await buy("second")).toBeUndefined();
  stripe.fault = () => null;
  expect([await buy("second"), await buy("second")]).toEqual(["changed", "changed"]);
  await days(2);
  expect(await acme.get()).toMatchObject({ plan: key, subscription: { status: "active" } });
  expect(paid()).toEqual([0, Number(estimatedCharge) * 100]);
});
