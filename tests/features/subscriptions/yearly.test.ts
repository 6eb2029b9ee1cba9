import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { termStartOf } from "../../../convex/model/catalog/termStart.ts";
import { updateSubscription } from "../../../lib/emulators/stripe/subscriptions.ts";
import type { Period } from "../../../lib/rules/pricing/timeline.ts";
import { yearlyFeeLines } from "../../../lib/rules/pricing/fee-lines.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openPreparedShop, openStripeShop, PLANS } from "../../helpers/stripe-shop.ts";

const yearly = (plan: keyof typeof PLANS, amount: string, perSeat?: true) => ({
  ...PLANS[plan],
  name: `${PLANS[plan].name} yearly`,
  fee: { amount, perSeat, per: "year" },
});
const YEARLY = {
  "pro-yearly": yearly("pro", "200"),
  "max-yearly": yearly("max", "930"),
  "team-yearly": yearly("team", "120", true),
};

/** Opens a shop with one subscriber, which by default subscribes on 2026-10-10 at noon. */
async function open(plan: string, fields = {}, at?: string) {
  const shop = await openPreparedShop(
    ["yearly", plan, fields, at],
    async ({ ok, operator, backend, ...setUp }) => {
      for (const [key, terms] of Object.entries(YEARLY)) {
        await ok(operator(`PUT /plans/${key}`, terms));
        await ok(operator(`POST /plans/${key}/stripe-sync`));
      }
      if (at !== undefined) await setUp.tick(Date.parse(at) - backend.nowMs());
      await (await setUp.signUp()).subscribe(plan, fields);
      await setUp.deliver();
      await setUp.days(1);
    },
  );
  const { stripe, backend } = shop;
  const until = (time: string) => shop.days((Date.parse(time) - backend.nowMs()) / DAY_MS);
  const acme = await shop.signUp();
  const subscription = stripe.subscriptions[0]!;
  return {
    ...shop,
    acme,
    subscription,
    until,
    use: async (units: number) => {
      await acme.use(units);
      await shop.report();
    },
    /** Moves to two hours after the cycle's end, and returns its statement. */
    async renew(this: void) {
      const { name, endMs } = (await acme.statement()).cycle;
      await until(new Date(endMs).toISOString());
      await shop.days(1 / 12);
      return await acme.statement(name);
    },
    /** Returns the invoice totals in dollars, oldest first. */
    invoiced: () => stripe.invoicesOf(subscription.customer).map(({ total }) => total / 100),
    offer: async (key: string) => (await shop.service(`GET /offers?externalId=acme&plans=${key}`)).plans[0],
  };
}
const charged = (amounts: number[]) => amounts.filter((amount) => amount !== 0);

test("a year is charged once, and overage each month", { timeout: 120_000 }, async () => {
  const { acme, use, renew, invoiced, reviews, stripe, operator } = await open("pro-yearly");
  expect([...stripe.sessionParams.values()]).toMatchObject([
    { line_items: [{}], custom_text: { submit: { message: expect.stringContaining("$0.01") } } },
  ]);
  expect(await acme.get()).toMatchObject({ plan: "pro-yearly", termEndMs: Date.parse("2027-10-10T12:00Z") });
  for (const [units, amount] of [
    [3500, "25.00"],
    [1500, "5.00"],
  ] as const) {
    await use(units);
    expect(await renew()).toMatchObject({
      invoicing: { status: "matches", invoicedAmount: amount },
      fees: [{ amount: "16.67", interval: "year" }],
    });
  }
  expect(invoiced()).toEqual([200, 25, 5]);
  expect((await acme.own("GET /usage/statement?format=csv")).text).toContain(
    ",fee,,16.67,A twelfth of a yearly fee,\r\n",
  );
  for (let month = 2; month < 13; month += 1) await renew();
  expect(charged(invoiced())).toEqual([200, 25, 5, 200]);
  expect(await reviews()).toEqual([]);
  expect(await operator("POST /plans/pro-yearly/stripe-sync")).toMatchObject({
    prices: [{ action: "none" }, { action: "none" }],
  });
});

test("usage from before the monthly item exists is invoiced", { tags: ["slow"] }, async () => {
  const { ok, operator, signUp, stripe, deliver, report, days } = await openStripeShop();
  await ok(operator("PUT /plans/pro-yearly", YEARLY["pro-yearly"]));
  await ok(operator("POST /plans/pro-yearly/stripe-sync"));
  const acme = await signUp();
  const subscription = await acme.subscribe("pro-yearly");
  stripe.fault = (_customer, method, path) =>
    method === "POST" && path.endsWith(subscription.id) ? "bare_503" : null;
  await deliver();
  expect(subscription.items.data).toHaveLength(1);
  expect(await acme.statement()).toMatchObject({ fees: [{ amount: "16.67" }] });
  await acme.use(3500);
  await report();
  stripe.fault = () => null;
  for (const step of [0.1, 0.1, 1]) await days(step);
  await report();
  for (const step of [30, 1]) await days(step);
  expect(stripe.invoicesOf(subscription.customer).map(({ total }) => total)).toEqual([20_000, 2500]);
});

test.each([
  ["a third seat", "team-yearly", 2, { plan: "team-yearly", seats: 3 }, "360", [240, 60]],
  ["a higher yearly fee", "pro-yearly", 1, { plan: "max-yearly" }, "930", [200, 365]],
])(
  "%s is prorated over the year",
  { tags: ["slow"] },
  async (_title, plan, seats, change, yearlyAmount, amounts) => {
    const { acme, until, invoiced, deliver } = await open(plan, { seats });
    await until("2027-04-11T00:00Z");
    expect(await acme.change(change)).toMatchObject({
      quote: { estimatedCharge: `${amounts[1]}.00`, yearlyAmount, startsAt: null },
      customer: change,
    });
    await deliver();
    expect(charged(invoiced())).toEqual(amounts);
  },
);

test.each([
  ["a lower yearly fee", "max-yearly", { plan: "pro-yearly" }, [930, 200]],
  ["fewer seats", "team-yearly", { plan: "team-yearly", seats: 1 }, [240, 120]],
  ["a monthly plan with a higher fee", "pro-yearly", { plan: "max" }, [200, 80, 80]],
  ["the free plan", "pro-yearly", { plan: "free" }, [200]],
])("%s waits for the end of the year", { tags: ["slow"] }, async (_title, plan, change, amounts) => {
  const shop = await open(plan, plan === "team-yearly" ? { seats: 2 } : {});
  const { acme, renew, subscription } = shop;
  const at = "2027-10-10T12:00:00.000Z";
  expect(await shop.offer(change.plan)).toMatchObject({ wouldStartAt: change.plan === plan ? null : at });
  expect(await acme.attach(change)).toMatchObject({ outcome: "scheduled", customer: { nextPlan: { at } } });
  for (let month = 0; month < 11; month += 1) await renew();
  expect(await acme.get()).toMatchObject({ plan });
  for (let month = 0; month < 2; month += 1) await renew();
  expect(await acme.get()).toMatchObject({ ...change, nextPlan: null });
  expect(charged(shop.invoiced())).toEqual(amounts);
  // The schedule must be released, because Stripe's portal cannot cancel a subscription that has one.
  expect(subscription.schedule).toBeNull();
  expect(await shop.reviews()).toEqual([]);
});

test.each([
  ["2026-10-10T12:00Z", "2026-11-10T12:00:00.000Z", "2026-12-10T12:00Z"],
  ["2027-01-31T12:00Z", "2027-02-28T12:00:00.000Z", "2027-03-28T12:00Z"],
])(
  "a monthly subscriber from %s gets a whole year at its renewal, and one allowance",
  { tags: ["slow"] },
  async (from, at, end) => {
    const { acme, use, renew, invoiced, offer, reviews, stripe, tick, backend, deliver } = await open(
      "pro",
      {},
      from,
    );
    expect(await offer("pro-yearly")).toMatchObject({
      price: "$200.00 a year",
      yearlyAmount: "200",
      wouldStartAt: at,
      unavailable: null,
    });
    expect(await acme.change({ plan: "pro-yearly" })).toMatchObject({
      quote: { estimatedCharge: "0.00", startsAt: at, previousMonthlyAmount: "20", yearlyAmount: "200" },
    });
    await use(1500);
    // The new cycle has usage before Stripe's event arrives.
    await tick(Date.parse(at) - backend.nowMs() + 5000);
    await use(1000);
    stripe.catchUp();
    await deliver();
    await use(300);
    expect(await renew()).toMatchObject({
      cycle: { name: at.slice(0, 7), startMs: Date.parse(at), endMs: Date.parse(end) },
      fees: [{ amount: "16.67" }],
      invoicing: { status: "matches", invoicedAmount: "3.00" },
    });
    for (let month = 1; month < 12; month += 1) await renew();
    expect(charged(invoiced())).toEqual([20, 205, 3, 200]);
    expect(await reviews()).toEqual([]);
  },
);

test("the emulator charges no year to a phase that keeps the anchor", { tags: ["slow"] }, async () => {
  const { acme, subscription, renew, invoiced } = await open("pro");
  await acme.change({ plan: "pro-yearly" });
  delete subscription.schedule!.phases[1]!.billing_cycle_anchor;
  await renew();
  expect(invoiced()).toEqual([20, 0]);
});

test(
  "attach cancels while a change is scheduled, and the current plan undoes one",
  { tags: ["slow"] },
  async () => {
    const { acme, renew, invoiced } = await open("pro");
    await acme.attach({ plan: "pro-yearly" });
    expect(await acme.attach({ plan: "pro" })).toMatchObject({ customer: { nextPlan: null } });
    await acme.attach({ plan: "pro-yearly" });
    expect(await acme.attach({ plan: "free" })).toMatchObject({ customer: { nextPlan: { plan: "free" } } });
    await renew();
    expect(charged(invoiced())).toEqual([20]);
  },
);

test("a year that starts on the last day of February ends its schedule at its own renewal", async () => {
  const { acme, subscription } = await open("pro", {}, "2027-01-31T12:00Z");
  await acme.change({ plan: "pro-yearly" });
  expect(subscription.schedule?.phases.at(-1)).toMatchObject({
    start_date: Date.parse("2027-02-28T12:00Z") / 1000,
    end_date: Date.parse("2028-02-28T12:00Z") / 1000,
  });
});

test(
  "a trial of a yearly plan ends with the year's fee, and cannot become monthly for free",
  { tags: ["slow"] },
  async () => {
    const { acme, days, invoiced, offer } = await open("pro-yearly", { trialDays: 7 });
    expect(await offer("pro")).toMatchObject({ unavailable: { code: "on_trial" } });
    expect(await acme.change({ plan: "pro" })).toMatchObject({
      status: 409,
      detail: expect.stringMatching(/trial/),
    });
    for (const step of [6, 1]) await days(step);
    expect(charged(invoiced())).toEqual([200]);
    expect(await acme.get()).toMatchObject({ termEndMs: Date.parse("2027-10-17T12:00Z") });
  },
);

test.each([
  ["pro", "pro-yearly", 200, "2027-10-11", "16.67", [200, 25]],
  ["pro-yearly", "pro", 20, undefined, "20.00", [20, 45]],
])(
  "a trial of %s that ends with %s pays that plan's whole fee now",
  async (from, plan, fee, termEnd, share, totals) => {
    const { acme, service, deliver, use, renew, invoiced, reviews } = await open(from, { trialDays: 14 });
    await acme.use(1000);
    const estimatedCharge = `${fee}.00`;
    expect((await service(`GET /offers?externalId=acme&plans=${plan}&endTrial=true`)).plans).toMatchObject([
      { unavailable: null, wouldStartAt: null, estimatedCharge },
    ]);
    const { quote } = await acme.edit({ plan, endTrial: true, dryRun: true });
    expect(quote).toMatchObject({ estimatedCharge, startsAt: null });
    for (const outcome of ["changed", "unchanged"])
      expect(await acme.attach({ plan, endTrial: true })).toMatchObject({ outcome });
    await deliver();
    const { termEndMs, nextPlan } = await acme.get();
    expect([termEndMs && new Date(termEndMs).toISOString().slice(0, 10), nextPlan]).toEqual([termEnd, null]);
    await use(3500);
    expect(await renew()).toMatchObject({ fees: [{ amount: share }], invoicing: { status: "matches" } });
    expect([charged(invoiced()), await reviews()]).toEqual([totals, []]);
  },
);

test("the hosted page ends a monthly trial with a year, once a declined payment is made", async () => {
  const shop = await open("pro", { trialDays: 14 });
  const { acme, backend, client, service, stripe, subscription, days, invoiced, reviews } = shop;
  await dashboardHelpers(backend).sell({ plans: ["pro-yearly"] });
  const { url } = await service("POST /customers/acme/portal-sessions", { allowPurchases: true });
  const page = client(new URL(url).hash.slice(1));
  const [{ id, wouldStartAt, ...offer }] = (await page("GET /portal/offers")).plans;
  expect([offer, wouldStartAt]).toMatchObject([{ endsTrial: true, estimatedCharge: "200.00" }, undefined]);
  stripe.declining.add(subscription.customer);
  expect((await page("POST /portal/purchases", { offerId: id, key: "a" })).outcome).toBe("payment_required");
  expect(await acme.get()).toMatchObject({ plan: "pro", subscription: { status: "trialing" } });
  await days(0.5);
  stripe.recover(subscription);
  await days(1);
  expect(await acme.get()).toMatchObject({ plan: "pro-yearly", subscription: { status: "active" } });
  expect([charged(invoiced()), await reviews()]).toEqual([[200], []]);
});

test.each([
  ["keeps its price", false, 200, 1000],
  ["is moved to the new price", true, 150, 400],
])(
  "after a deferred edit, a trial that %s pays for that version's units",
  { tags: ["slow"] },
  async (_, isMoved, fee, units) => {
    const { acme, ok, operator, days, deliver, invoiced } = await open("pro-yearly", { trialDays: 7 });
    const edit = { fee: { amount: "150" }, included: { tokens: 400 }, effective: "next_cycle" };
    await ok(operator("PATCH /plans/pro-yearly", edit));
    await ok(operator("POST /plans/pro-yearly/stripe-sync"));
    if (isMoved) await ok(acme.change({ plan: "pro-yearly", prices: "current" }));
    await deliver();
    const unitsAfter = async (...steps: number[]) => {
      for (const step of steps) await days(step);
      return (await acme.own("GET /usage")).included.units;
    };
    expect([await unitsAfter(6, 1), charged(invoiced())]).toEqual([units, [fee]]);
    expect([await unitsAfter(363), await unitsAfter(2)]).toEqual([units, units]);
  },
);

test(
  "an immediate edit warns about a deferred one until the year after a trial has ended",
  { tags: ["slow"] },
  async () => {
    const { ok, operator, days } = await open("pro-yearly", { trialDays: 30 });
    await ok(operator("PATCH /plans/pro-yearly", { included: { tokens: 400 }, effective: "next_cycle" }));
    const isWarnedAfter = async (...steps: number[]) => {
      for (const step of steps) await days(step);
      const { effects } = await operator("PATCH /plans/pro-yearly", {
        included: { tokens: 500 },
        effective: "now",
        dryRun: true,
      });
      return effects.some(({ code }: { code: string }) => code === "takes_away");
    };
    expect([await isWarnedAfter(29, 1, 350), await isWarnedAfter(16)]).toEqual([true, false]);
  },
);

test("a yearly trial that is canceled has no unused year", async () => {
  const { acme, days, reviews } = await open("pro-yearly", { trialDays: 7 });
  await acme.cancel();
  for (const step of [6, 1]) await days(step);
  expect([(await acme.get()).plan, await reviews()]).toEqual(["free", []]);
});

test("classic mode cannot change its interval", async () => {
  const { acme, subscription } = await open("pro");
  subscription.billing_mode = { type: "classic" };
  expect(await acme.change({ plan: "pro-yearly" })).toMatchObject({
    status: 409,
    detail: expect.stringMatching(/classic/),
  });
});

test("taking back an upgrade restores the term's version of the plan", { tags: ["slow"] }, async () => {
  const { acme, ok, operator, deliver, days } = await open("pro-yearly");
  await ok(operator("PATCH /plans/pro-yearly", { included: { tokens: 400 }, effective: "next_cycle" }));
  for (const change of [{ plan: "max-yearly" }, { plan: "pro-yearly", correctFee: true }]) {
    await days(1);
    await ok(acme.change(change));
    await deliver();
  }
  await days(35);
  expect(await acme.own("GET /usage")).toMatchObject({ included: { units: 1000 } });
});

test("correctFee credits mistaken seats, but changes no interval", { tags: ["slow"] }, async () => {
  const { acme, until, deliver, stripe, subscription } = await open("team-yearly", { seats: 2 });
  await until("2027-04-11T00:00Z");
  await acme.change({ plan: "team-yearly", seats: 30 });
  await deliver();
  expect(await acme.change({ plan: "team", seats: 1, correctFee: true })).toMatchObject({ status: 400 });
  expect(await acme.change({ plan: "team-yearly", seats: 3, correctFee: true })).toMatchObject({
    quote: { estimatedCredit: "1620.00" },
    customer: { seats: 3 },
  });
  expect(stripe.balances.get(subscription.customer)).toBe(-162_000);
});

test("new prices reach a yearly subscriber at its renewal", { tags: ["slow"] }, async () => {
  const { ok, operator, renew, invoiced } = await open("pro-yearly");
  await ok(operator("PATCH /plans/pro-yearly", { fee: { amount: "220" } }));
  await ok(operator("POST /plans/pro-yearly/stripe-sync"));
  expect(await operator("POST /plans/pro-yearly/move-subscribers", {})).toMatchObject({
    subscribers: [{ status: "scheduled" }],
  });
  for (let month = 0; month < 12; month += 1) await renew();
  expect(charged(invoiced())).toEqual([200, 220]);
});

test.each([
  [
    "usage",
    "2027-04-10T13:00Z",
    [{ kind: "stripe_year_unused", detail: expect.stringContaining("$100.00") }],
  ],
  ["the next year", "2027-10-10T13:00Z", []],
])(
  "a subscription that ends over an unpaid invoice for %s",
  { tags: ["slow"] },
  async (_title, declinedAt, expected) => {
    const { stripe, subscription, until, use, reviews, deliver, backend } = await open("pro-yearly");
    await until(new Date(Date.parse(declinedAt) - 5 * DAY_MS).toISOString());
    await use(1300);
    stripe.declining.add(subscription.customer);
    await until(declinedAt);
    await until(new Date(backend.nowMs() + (11 / 24) * DAY_MS).toISOString());
    stripe.cancel(subscription);
    await deliver();
    expect(
      (await reviews()).filter(({ kind }: { kind: string }) => kind === "stripe_year_unused"),
    ).toMatchObject(expected);
  },
);

test("a year on statements is not sold again in Checkout", async () => {
  const { signUp } = await open("pro");
  const other = await signUp("other");
  await other.put({ plan: "pro-yearly" });
  expect(await other.checkout({ plan: "pro" })).toMatchObject({
    status: 409,
    detail: expect.stringMatching(/term_end/),
  });
});

/** Opens a shop with a monthly subscriber whose price at Stripe belongs to no plan. */
async function openWithUnknownPrice() {
  const shop = await openStripeShop();
  const { signUp, stripe, ok, operator, deliver } = shop;
  await ok(operator("PUT /plans/big-yearly", yearly("pro", "1200")));
  const acme = await signUp();
  const subscription = await acme.subscribe("pro");
  await deliver();
  const known = subscription.items.data;
  const price = stripe.addPrice({ currency: "usd", unit_amount: 1, recurring: { interval: "month" } });
  await deliver([
    stripe.update(subscription, { items: { data: [{ ...subscription.items.data[0]!, price }] } }),
  ]);
  return { ...shop, acme, subscription, known };
}

test.each(["ends", "is unlinked", "has a trial"])(
  "a year on statements is billed once if a subscription with an unknown price %s",
  async (event) => {
    const { acme, stripe, subscription, deliver, days, ok } = await openWithUnknownPrice();
    await ok(acme.put({ plan: "big-yearly" }));
    await days(0.01);
    if (event === "is unlinked") await ok(acme.put({ stripeCustomerId: null }));
    else if (event === "ends") {
      stripe.cancel(subscription);
      await deliver();
    } else
      for (const status of ["trialing", "active"] as const)
        await deliver([stripe.update(subscription, { status })]);
    expect(await acme.get()).toMatchObject({ plan: "big-yearly" });
    await ok(acme.put({ plan: "big-yearly" }));
    expect((await acme.statement()).total).toBe("1220.00");
  },
);

test.each([
  ["is canceled", {}, null, "free"],
  ["is canceled", { nextPlan: { plan: "pro", at: "term_end" } }, null, "pro"],
  ["is unlinked", {}, { stripeCustomerId: null }, "free"],
  ["is unlinked", {}, { stripeCustomerId: null, plan: "big-yearly" }, "big-yearly"],
])(
  "after its term, a year on statements that %s with %j and %j becomes %s",
  async (_, fields, unlink, plan) => {
    const { acme, stripe, subscription, deliver, days, ok } = await openWithUnknownPrice();
    await ok(acme.put({ plan: "big-yearly", ...fields }));
    if (unlink !== null) await ok(acme.put(unlink));
    else {
      stripe.cancel(subscription);
      await deliver();
    }
    await days(364);
    expect(await acme.get()).toMatchObject({ plan: "big-yearly" });
    await days(2);
    expect(await acme.get()).toMatchObject({ plan });
  },
);

test.each([
  [0.01, "big-yearly", 1200],
  [40, "big-yearly", 1200],
  [73, "huge-yearly", 1200 + 800],
])(
  "a year on statements stays paid if the price is known for %d days, and %s is then set",
  async (knownDays, plan, total) => {
    const { acme, stripe, subscription, deliver, days, ok, operator, known } = await openWithUnknownPrice();
    await ok(operator("PUT /plans/huge-yearly", yearly("pro", "2200")));
    const unknown = subscription.items.data;
    await ok(acme.put({ plan: "big-yearly" }));
    await days(0.01);
    await deliver([stripe.update(subscription, { items: { data: known } })]);
    expect(await acme.get()).toMatchObject({ plan: "pro" });
    await days(knownDays);
    await deliver([stripe.update(subscription, { items: { data: unknown } })]);
    const { accountId } = (await ok(acme.put({ plan }))).customer;
    let billed = 0;
    for (const cycle of ["2026-10", "2026-11", "2026-12"])
      for (const { per, amount } of (await operator(`GET /accounts/${accountId}/statement?cycle=${cycle}`))
        .fees)
        if (per === "year") billed += Number(amount);
    expect(billed).toBeCloseTo(total, 0);
  },
);

test("a year that Stripe collected and then replaced does not pay for one on statements", async () => {
  const { acme, stripe, subscription, deliver, ok, signUp } = await open("max-yearly");
  const { items } = await (await signUp("other")).subscribe("pro-yearly");
  await deliver([stripe.update(subscription, { items })]);
  expect(await acme.get()).toMatchObject({ plan: "pro-yearly" });
  const price = stripe.addPrice({ currency: "usd", unit_amount: 1, recurring: { interval: "year" } });
  await deliver([
    stripe.update(subscription, { items: { data: [{ ...subscription.items.data[0]!, price }] } }),
  ]);
  await ok(acme.put({ plan: "max-yearly" }));
  expect((await acme.statement()).fees).toContainEqual(
    expect.objectContaining({ per: "year", amount: "728.00" }),
  );
});

test("unlinking does not release a customer from a year on statements", async () => {
  const { acme, ok } = await openWithUnknownPrice();
  await ok(acme.put({ plan: "big-yearly" }));
  expect(await acme.put({ stripeCustomerId: null, plan: "free" })).toMatchObject({ status: 409 });
});

test("a year that Stripe collected ends with its subscription, even if its price is unknown", async () => {
  const { acme, stripe, subscription, deliver } = await open("pro-yearly");
  const price = stripe.addPrice({ currency: "usd", unit_amount: 1, recurring: { interval: "year" } });
  await deliver([
    stripe.update(subscription, { items: { data: [{ ...subscription.items.data[0]!, price }] } }),
  ]);
  stripe.cancel(subscription);
  await deliver();
  expect(await acme.get()).toMatchObject({ plan: "free" });
});

test("a subscriber whose price is unknown is bound by a yearly fee that the backend sets", async () => {
  const { acme, days } = await openWithUnknownPrice();
  const statuses = [];
  for (const plan of ["big-yearly", "pro", "big-yearly"]) {
    statuses.push((await acme.put({ plan })).status);
    await days(0.01);
  }
  expect({ statuses, total: (await acme.statement()).total }).toEqual({
    statuses: [200, 409, 200],
    total: "1220.00",
  });
});

test.each([
  ["an unknown price", { name: "Acme" }, 200],
  ["an unknown price", { stripeCustomerId: null }, 200],
  ["an unknown price", { plan: "free" }, 409],
  ["no webhook secret", { name: "Acme" }, 200],
  ["no webhook secret", { plan: "free" }, 200],
])(
  "a yearly subscriber with a scheduled cancellation and %s gets %j: %i",
  async (situation, fields, status) => {
    const { acme, stripe, subscription, deliver, backend } = await open("pro-yearly");
    await deliver([
      stripe.update(subscription, { cancel_at: Math.floor((backend.nowMs() + 50 * DAY_MS) / 1000) }),
    ]);
    if (situation === "an unknown price") {
      const price = stripe.addPrice({ currency: "usd", unit_amount: 1, recurring: { interval: "year" } });
      await deliver([
        stripe.update(subscription, { items: { data: [{ ...subscription.items.data[0]!, price }] } }),
      ]);
    } else Object.assign(backend.engine.runtime.env, { HOLDFAST_STRIPE_WEBHOOK_SECRET: "" });
    expect(await acme.put(fields)).toMatchObject({ status });
  },
);

test("a subscriber that is unlinked and keeps its plan owes no second year", async () => {
  const { acme, days } = await open("pro-yearly");
  await days(40);
  await acme.put({ stripeCustomerId: null, plan: "pro-yearly" });
  expect((await acme.statement()).fees).toMatchObject([{ amount: "16.67" }]);
});

test("an unlinked subscriber renews when the year that it changed to ends", async () => {
  const { acme, renew } = await open("pro");
  await acme.change({ plan: "pro-yearly" });
  await renew();
  expect(await acme.put({ stripeCustomerId: null, plan: "pro-yearly" })).toMatchObject({
    customer: { termEndMs: Date.parse("2027-11-10T12:00Z") },
  });
  expect(await acme.statement()).toMatchObject({ cycle: { name: "2026-11" }, fees: [{ amount: "16.67" }] });
});

test.each([
  ["restarts its cycle", {}],
  ["has its cycle", { cycleAnchor: "2026-10-10T12:00Z" }],
])(
  "a customer that is created with the plan of a subscription that %s owes no year",
  async (_title, fields) => {
    const { acme, subscription, service, client, secret, days } = await open("pro-yearly");
    await acme.put({ stripeCustomerId: null });
    await service("PUT /customers/new", {
      plan: "pro-yearly",
      stripeCustomerId: subscription.customer,
      ...fields,
    });
    for (const step of [0.01, 1]) await days(step);
    const own = client(secret, "new");
    expect((await own("GET /usage/statement")).fees).toMatchObject([{ interval: "year" }]);
    expect((await own("GET /usage/statement?cycle=2026-10")).fees).not.toContainEqual(
      expect.objectContaining({ per: "year" }),
    );
  },
);

test(
  "an adjustment waits for the next invoice of a plan without usage prices, even for months",
  { tags: ["slow"] },
  async () => {
    const { ok, operator, signUp, deliver, days, stripe, reviews } = await openStripeShop();
    await ok(operator("PUT /plans/flat", { ...YEARLY["pro-yearly"], prices: {}, included: {} }));
    await ok(operator("POST /plans/flat/stripe-sync"));
    const acme = await signUp();
    const { customer } = await acme.subscribe("flat");
    await deliver();
    const adjustment = { amount: "5", currency: "USD", reason: "Setup" };
    await ok(operator(`PUT /accounts/${acme.accountId}/adjustments/setup`, adjustment));
    for (const step of [1, 180, 185]) await days(step);
    expect(stripe.invoicesOf(customer).map(({ total }) => total)).toEqual([20_000, 20_500]);
    expect(await reviews()).toEqual([]);
  },
);

test("a year without monthly items is cancelled with cancel_at_period_end", async () => {
  const { acme, subscription } = await open("pro-yearly");
  subscription.items.data.length = 1;
  await acme.cancel();
  expect(subscription).toMatchObject({ cancel_at_period_end: true });
});

test(
  "a year that is cancelled before it has its monthly items lasts until its end",
  { tags: ["slow"] },
  async () => {
    const { signUp, stripe, deliver, days } = await open("pro");
    const other = await signUp("other");
    const subscription = await other.subscribe("pro-yearly");
    stripe.fault = (_customer, _method, path) => (path.includes("/prices") ? "bare_503" : null);
    await deliver();
    await other.cancel();
    expect(subscription).toMatchObject({ items: { data: [{}] }, cancel_at_period_end: false });
    stripe.fault = () => null;
    for (const step of [0.1, 1, 40]) await days(step);
    expect(subscription).toMatchObject({ status: "active", items: { data: [{}, {}] } });
  },
);

test(
  "a long last phase that was scheduled by hand for a monthly plan is not released",
  { tags: ["slow"] },
  async () => {
    const { acme, subscription, renew } = await open("max");
    await acme.change({ plan: "pro" });
    subscription.schedule!.phases[1]!.end_date += (180 * DAY_MS) / 1000;
    await renew();
    expect(await acme.get()).toMatchObject({ plan: "pro" });
    expect(subscription.schedule).not.toBeNull();
  },
);

test("a change of interval withdraws an unpaid upgrade", async () => {
  const { acme, stripe, subscription, renew, invoiced } = await open("pro");
  stripe.declining.add(subscription.customer);
  expect(await acme.change({ plan: "max" })).toMatchObject({ paymentUrl: expect.any(String) });
  stripe.declining.clear();
  await acme.change({ plan: "max-yearly" });
  expect(subscription.pending_update).toBeNull();
  await renew();
  expect(invoiced().at(-1)).toBe(930);
});

test("a paused subscriber cannot schedule a year that costs less per month", async () => {
  const { acme, offer } = await open("pro");
  await acme.put({ jobsPerMinute: 0 });
  expect(await offer("pro-yearly")).toMatchObject({ unavailable: { code: "paused" } });
});

test("a subscriber's term starts with the year that it changed to, and earlier cycles keep theirs", async () => {
  const { acme, renew, backend } = await open("pro");
  await acme.change({ plan: "pro-yearly" });
  await renew();
  const accounts = await backend.readAll<Doc<"accounts">>("accounts");
  const account = accounts.find(({ localPlanKey }) => localPlanKey === "pro-yearly")!;
  const starts = ["2026-10-10", "2027-10-10"].map((date) =>
    termStartOf(account, Date.parse(`${date}T12:00Z`)),
  );
  expect(starts).toEqual(["2026-10-10T12:00Z", "2026-11-10T12:00Z"].map(Date.parse));
  // The subscription's anchor decides, even if the customer's cycles have not followed it.
  const anchorMs = Date.parse("2027-01-10T12:00Z");
  const moved = { ...account, stripeSubscription: { ...account.stripeSubscription!, anchorMs } };
  expect(termStartOf(moved, Date.parse("2027-10-10T12:00Z"))).toBe(anchorMs);
});

test.each([
  ["another plan", ["pro"], 3, ["1200.00"]],
  ["another plan, in an earlier release", ["pro"], 2, ["1200.00", "1200.00"]],
  ["that year and then another plan", ["year", "pro"], 3, ["1200.00", "1200.00"]],
])("a year on statements is set again after a subscription to %s", (_, subscribed, ruleset, amounts) => {
  const period = (planKey: string, subscribedMeters?: string[]): Period => {
    const fee = planKey === "year" ? ({ amount: "1200", per: "year" } as const) : undefined;
    const billed = { planKey, seats: 1, subscribedMeters, terms: { limits: {}, currency: "USD", fee } };
    return {
      ...billed,
      billed,
      fromMs: 0,
      cause: { ...billed, kind: "customer", fromMs: 0, order: 0, ruleset },
    };
  };
  const periods = [period("year"), ...subscribed.map((plan) => period(plan, [])), period("year")];
  expect(yearlyFeeLines(periods, { startMs: 0, endMs: 1 }).map(({ amount }) => amount)).toEqual(amounts);
});

test.each([
  { isPaid: false, failsAfterDays: 4, plan: "free" },
  { isPaid: false, failsAfterDays: 33, plan: "free" },
  { isPaid: true, failsAfterDays: 4, plan: "pro-yearly" },
])(
  "a year's first bank debit decides the plan in later months too: %j",
  async ({ isPaid, failsAfterDays, plan }) => {
    const { signUp, stripe, deliver, days, ok } = await open("pro");
    const other = await signUp("other");
    const { id } = await ok(other.checkout({ plan: "pro-yearly" }));
    const subscription = stripe.complete(id, "debit");
    await deliver();
    const plans = [(await other.get()).plan];
    await days(failsAfterDays);
    stripe.settleDebit(id, isPaid);
    for (const step of [0, 32]) {
      await days(step);
      plans.push((await other.get()).plan);
    }
    expect([subscription.status, plans]).toEqual([
      isPaid ? "active" : "canceled",
      ["pro-yearly", plan, plan],
    ]);
  },
);

test.each([
  { plan: "pro-yearly", isDown: false },
  { plan: "pro-yearly", isDown: true },
  { plan: "pro", isDown: false },
])(
  "a failed first debit ends the subscription, and only its usage is billed: %j",
  { tags: ["slow"] },
  async ({ plan, isDown }) => {
    const { signUp, stripe, deliver, days, ok, reviews } = await open("pro");
    const other = await signUp("other");
    const { id } = await ok(other.checkout({ plan }));
    const { customer } = stripe.complete(id, "debit");
    await deliver();
    await days(4);
    await other.use(1250);
    stripe.fault = (_customer, method) => (isDown && method === "DELETE" ? "503" : null);
    stripe.settleDebit(id, false);
    await deliver();
    stripe.fault = () => null;
    await days(0.1);
    await ok(other.checkout({ plan }));
    for (const step of [31, 1, 366]) await days(step);
    expect(stripe.invoicesOf(customer).map(({ amount_paid: paid }) => paid)).toEqual([0, 250]);
    expect([(await other.get()).plan, await reviews()]).toEqual(["free", []]);
  },
);

test("a first invoice that the seller voided before any payment does not end the subscription", async () => {
  const { stripe, subscription, deliver } = await open("pro-yearly");
  const first = stripe.invoicesOf(subscription.customer)[0]!;
  await deliver([stripe.emit("invoice.voided", Object.assign(first, { status: "void", attempt_count: 0 }))]);
  expect(subscription.status).toBe("active");
});

test.each([
  { payment: "declining", where: "Holdfast", at: "2027-10-11", plan: "free" },
  { payment: "declining", where: "the portal", at: "2027-11-20", plan: "free" },
  { payment: "debiting", where: "Holdfast", at: "2027-10-11", plan: "pro-yearly" },
] as const)(
  "a canceled year lasts only if its fee is paid: %j",
  { tags: ["slow"] },
  async ({ payment, where, at, plan }) => {
    const { acme, stripe, subscription, until, deliver, days, ok, reviews } = await open("pro-yearly");
    await until("2027-10-09");
    stripe[payment].add(subscription.customer);
    await until(at);
    const plans = [(await acme.get()).plan];
    if (where === "Holdfast") await ok(acme.cancel());
    else updateSubscription(stripe, subscription, { cancel_at: "max_period_end" });
    for (const step of [0, 32]) {
      await days(step);
      plans.push((await acme.get()).plan);
    }
    expect(plans).toEqual(["pro-yearly", plan, plan]);
    expect(await reviews()).not.toContainEqual(expect.objectContaining({ kind: "stripe_year_unused" }));

    stripe.pay(stripe.invoices.find(({ status }) => status === "open")!);
    await deliver();
    expect(await acme.get()).toMatchObject({ plan: "pro-yearly", nextPlan: { plan: "free" } });
  },
);

test.each([
  { steps: ["cancel", "void"], plan: "free", hasEnded: true },
  { steps: ["cancel", "write off"], plan: "free", hasEnded: false },
  // The seller has waived the fee, or collects it in another way.
  { steps: ["void", "cancel"], plan: "pro-yearly", hasEnded: false },
  { steps: ["end after the next year"], plan: "pro-yearly", hasEnded: false },
] as const)(
  "a year whose fee was declined has the plan $plan after $steps",
  { tags: ["slow"] },
  async ({ steps, plan, hasEnded }) => {
    const { acme, stripe, subscription, until, days, ok } = await open("pro-yearly");
    await until("2027-10-09");
    stripe.declining.add(subscription.customer);
    await until("2027-10-11");
    const fee = stripe.invoices.find(({ status }) => status === "open")!;
    const actions = {
      cancel: () => ok(acme.cancel()),
      void: () => stripe.voidInvoice(fee),
      "write off": () => stripe.markUncollectible(fee),
      "end after the next year": () =>
        updateSubscription(stripe, subscription, { cancel_at: Date.parse("2029-10-10T12:00Z") / 1000 }),
    };
    for (const step of steps) {
      await actions[step]();
      await days(1);
    }
    await days(32);
    expect([(await acme.get()).plan, subscription.status === "canceled"]).toEqual([plan, hasEnded]);
  },
);

test.each([
  { rises: true, change: null, presses: ["POST"], fees: [360] },
  { rises: true, change: null, presses: ["POST", "DELETE"], fees: [360, 450] },
  { rises: true, change: { plan: "team-yearly", seats: 2 }, presses: ["POST"], fees: [360] },
  { rises: true, change: { plan: "team-yearly", seats: 2 }, presses: ["POST", "DELETE"], fees: [360, 300] },
  { rises: true, change: { plan: "team-yearly", seats: 2 }, presses: ["DELETE"], fees: [360, 300] },
  { rises: false, change: { plan: "pro" }, presses: ["POST"], fees: [360] },
  { rises: false, change: { plan: "pro" }, presses: ["POST", "DELETE"], fees: [360, 20] },
])(
  "the hosted page cancels a year whatever is scheduled, and avoids no price rise: %j",
  { tags: ["slow"] },
  async ({ rises, change, presses, fees }) => {
    const { acme, ok, operator, service, client, until, days, invoiced } = await open("team-yearly", {
      seats: 3,
    });
    if (rises) {
      await ok(operator("PATCH /plans/team-yearly", { fee: { amount: "150" } }));
      await ok(operator("POST /plans/team-yearly/stripe-sync"));
      await ok(operator("POST /plans/team-yearly/move-subscribers", {}));
    }
    if (change !== null) await ok(acme.change(change));
    await until("2027-03-01");
    const { url } = await service("POST /customers/acme/portal-sessions", { allowBilling: true });
    for (const method of presses)
      expect(await client(new URL(url).hash.slice(1))(`${method} /portal/cancellation`)).toMatchObject({
        status: 200,
        cancelAtMs: method === "POST" ? Date.parse("2027-10-10T12:00Z") : null,
      });
    await until("2027-10-09");
    expect((await acme.get()).plan).toBe("team-yearly");
    await days(3);
    expect(charged(invoiced())).toEqual(fees);
  },
);

test(
  "a year that support ends now bills its usage, and a review keeps the unused fee in view",
  { tags: ["slow"] },
  async () => {
    const { acme, service, subscription, until, days, invoiced, reviews } = await open("pro-yearly");
    await until("2027-04-11");
    await acme.use(1500);
    const { quote } = await service("POST /customers/acme/subscription/end", {
      subscriptionId: subscription.id,
    });
    expect(quote).toMatchObject({ unbilledUsage: "5.00", unusedFee: "100.00" });
    await days(1);
    expect([charged(invoiced()), await reviews()]).toMatchObject([
      [200, 5],
      [{ kind: "stripe_year_unused", detail: expect.stringContaining("$100.00") }],
    ]);
  },
);

test.each([
  { isAccepted: false, refunds: [20_000], kinds: [] },
  { isAccepted: true, refunds: [20_000], kinds: [] },
  { isAccepted: false, refunds: [20_000, -20_000], kinds: ["stripe_year_unused"] },
])(
  "a year that ends after a refund has no unused fee to return: %j",
  async ({ isAccepted, refunds, kinds }) => {
    const { stripe, service, operator, subscription, deliver, days, ok, reviews } = await open("pro-yearly");
    for (const cents of refunds) {
      stripe.refund(stripe.invoices[0]!.id, cents);
      await deliver();
    }
    const decision = { decision: "accept", note: "Done" };
    if (isAccepted) await ok(operator(`POST /ops/reviews/${(await reviews())[0].id}/decide`, decision));
    await ok(service("POST /customers/acme/subscription/end", { subscriptionId: subscription.id }));
    await days(1);
    expect(await reviews()).toMatchObject(kinds.map((kind) => ({ kind })));
  },
);
