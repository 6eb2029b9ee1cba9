import { expect, test } from "vitest";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

const trial = { plan: "metered", trialDays: 14 };
const daily = { key: "daily", feature: "tokens", per: "day", units: 500 };

/** Adds the plan `metered`, which costs $30 and $0.01 for each token. */
async function openShop(terms: object = {}) {
  const shop = await openStripeShop();
  const plan = { name: "Metered", currency: "USD", fee: { amount: "30" }, prices: { tokens: "0.01" } };
  await shop.ok(shop.operator("PUT /plans/metered", { ...plan, ...terms }));
  await shop.ok(shop.operator("POST /plans/metered/stripe-sync"));
  return { ...shop, acme: await shop.signUp() };
}

const FREE_TIER = {
  tiers: [
    { upTo: 300, price: "0" },
    { upTo: null, price: "0.01" },
  ],
};

test.each([
  [{ included: { tokens: 500 } }, {}, 500],
  [{ includedPerSeat: { tokens: 500 } }, {}, 500],
  [{ includedPerDay: { tokens: 500 } }, {}, 500],
  [{}, { included: { tokens: 500 } }, 500],
  [{ prices: { tokens: FREE_TIER } }, {}, 300],
  [{ prices: { tokens: "0" } }, {}, null],
  [{}, {}, 0],
  [{ limits: { tokens: 500 } }, {}, 0],
  [{ maxOverage: { tokens: 500 } }, {}, 0],
  [{ caps: [daily] }, {}, 0],
  [{}, { limits: { tokens: null } }, 0],
  [{}, { maxOverage: { tokens: 500 } }, 0],
])("a trial of a plan with %j and own terms %j has room for %j tokens", async (terms, own, units) => {
  const { acme, ok, deliver } = await openShop(terms);
  await acme.subscribe("metered", trial);
  await deliver();
  await ok(acme.put(own));
  const statusOf = async (key: string, count: number) =>
    (await acme.own("POST /jobs", { key, units: count })).status;
  expect(await statusOf("more", (units ?? 1e9) + 1)).toBe(units === null ? 201 : 402);
  expect(await statusOf("all", units || 1)).toBe(units === 0 ? 402 : 201);
});

test.each([
  [{}, 0],
  [{ limits: { clicks: 500 } }, 500],
])("a trial of a plan with priced clicks and %j has room for %i of them", async (terms, units) => {
  const { acme, deliver } = await openShop({ prices: { clicks: "0.01" }, ...terms });
  await acme.subscribe("metered", trial);
  await deliver();
  expect(await acme.own("GET /usage?feature=clicks")).toMatchObject({ freeUnits: units });
});

test("a stored plan whose priced feature has no limit, and so is refused, has a trial", async () => {
  const { acme, backend } = await openShop();
  for (const { _id } of await backend.readAll("plans")) await backend.patchRow(_id, { limits: {} });
  expect((await acme.subscribe("metered", trial)).status).toBe("trialing");
});

test("a trial that changes to a plan without included units stops until it pays", async () => {
  const { acme, ok, deliver, days } = await openShop();
  await acme.subscribe("pro", { trialDays: 14 });
  await deliver();
  await ok(acme.edit({ plan: "metered" }));
  const first = await acme.use(1, { enforce: true });
  await days(15);
  expect([first, await acme.use(1, { enforce: true })]).toEqual(["refused", "recorded"]);
});

test("a customer that has had its trial subscribes without one", async () => {
  const { acme, stripe, deliver, service } = await openShop();
  stripe.cancel(await acme.subscribe("pro", { trialDays: 14 }));
  await deliver();
  const { plans } = await service("GET /offers?plans=metered&externalId=acme&trialDays=14");
  expect(plans).toMatchObject([{ unavailable: null }]);
  expect((await acme.subscribe("metered", trial)).status).toBe("active");
});
