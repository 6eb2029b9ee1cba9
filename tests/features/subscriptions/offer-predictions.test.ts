import { expect, test } from "vitest";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

async function open(plan = "pro", fields: object = {}) {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  const subscription = await acme.subscribe(plan, fields);
  await shop.deliver();
  const offer = async (query: string) => (await shop.ok(shop.service(`GET /offers?${query}`))).plans[0];
  return { ...shop, acme, subscription, offer };
}

test.for<[object, boolean]>([
  [{ fee: { amount: "90" } }, true],
  [{ prices: { tokens: { price: "2.50", perUnits: 1000 } } }, true],
  [
    {
      prices: {
        tokens: {
          tiers: [
            { upTo: 5, price: "0" },
            { upTo: null, price: "0.10" },
          ],
        },
      },
    },
    true,
  ],
  [{ limits: { images: null }, prices: { images: "0.005" } }, true],
  [{ fee: { amount: "80.00" }, included: { tokens: 9 } }, false],
])("after the edit %j, a plan is unavailable until it is synced: %s", async ([edit, needsSync]) => {
  const { acme, offer, operator, ok } = await open();
  await ok(operator("PATCH /plans/max", edit));
  for (const query of ["plans=max", "plans=max&externalId=acme"])
    expect((await offer(query)).unavailable?.code).toBe(needsSync ? "not_for_sale" : undefined);
  expect((await acme.attach({ plan: "max" })).outcome).toBe(needsSync ? undefined : "changed");
  await ok(operator("POST /plans/max/stripe-sync"));
  expect((await offer("plans=max")).unavailable).toBeNull();
});

test("a subscriber can add seats at its own fee while an edit is not synced", async () => {
  const { acme, offer, operator, ok } = await open("team");
  await ok(operator("PATCH /plans/team", { fee: { amount: "15", perSeat: true } }));
  expect((await offer("plans=team&externalId=acme&seats=2")).unavailable).toBeNull();
  expect((await acme.attach({ plan: "team", seats: 2 })).outcome).toBe("changed");
});

test("Holdfast-Customer names the customer, and must agree with externalId", async () => {
  const { acme } = await open();
  for (const query of ["", "&externalId=acme"])
    expect((await acme.own(`GET /offers?plans=pro${query}`)).plans).toMatchObject([{ relation: "current" }]);
  expect(await acme.own("GET /offers?externalId=other")).toMatchObject({ status: 400 });
});

test("with trialDays, an upgrade during a trial is available and free", async () => {
  const { acme, offer, stripe, service } = await open("pro", { trialDays: 7 });
  expect(await offer("plans=max&externalId=acme&trialDays=7")).toMatchObject({
    unavailable: null,
    estimatedCharge: "0.00",
  });
  expect((await acme.attach({ plan: "max", trialDays: 7 })).outcome).toBe("changed");
  expect(stripe.invoices.filter(({ total }) => total !== 0)).toEqual([]);
  expect(await service("GET /offers?trialDays=-1")).toMatchObject({ status: 400 });
});

test(
  "an upgrade is estimated by the subscription's period when the cycle differs",
  { tags: ["slow"] },
  async () => {
    const { acme, offer, stripe, subscription, backend, tick, deliver, days, reviews } = await open();
    // The month reaches its maximum number of billing cycles, so the last change of the billing date starts no new cycle.
    for (let count = 0; count < 9; count += 1) {
      await (count < 8 ? tick(MINUTE_MS) : days(5));
      const start = backend.nowMs() / 1000;
      for (const item of subscription.items.data)
        Object.assign(item, {
          current_period_start: start,
          current_period_end: start + (31 * DAY_MS) / 1000,
        });
      await deliver([stripe.update(subscription, { billing_cycle_anchor: start })]);
    }
    await days(10);
    expect(await reviews()).toMatchObject([{ kind: "cycle_differs" }]);
    const { estimatedCharge } = await offer("plans=max&externalId=acme");
    await acme.attach({ plan: "max" });
    expect(Number(estimatedCharge)).toBeCloseTo(stripe.invoices.at(-1)!.total / 100, 1);
    // The upgrade costs $60 more a month, prorated for the remaining 21 of 31 days.
    expect(Number(estimatedCharge)).toBeCloseTo((60 * 21) / 31, 1);
  },
);

test("an offer lists the flags of its plan or add-on, and not the customer's own", async () => {
  const { acme, operator, service, ok } = await open();
  await ok(operator("PATCH /plans/max", { flags: { export: true, beta: false } }));
  const sso = { name: "SSO", isAddOn: true, currency: "USD", fee: { amount: "5" }, flags: { sso: true } };
  await ok(operator("PUT /plans/sso", sso));
  await ok(acme.put({ flags: { staff: true } }));
  const { plans, addOns } = await service("GET /offers?externalId=acme&plans=pro,max");
  expect([...plans, ...addOns].map(({ flags }) => flags)).toEqual([
    {},
    { export: true, beta: false },
    { sso: true },
  ]);
});
