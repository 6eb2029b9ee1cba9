import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openReceiver } from "../../helpers/product.ts";
import { openPreparedShop, PLANS } from "../../helpers/stripe-shop.ts";

/** Pro and Max have a trial of 14 days, and the hosted page sells them. */
async function openShop() {
  const shop = await openPreparedShop(["plan trials"], async ({ ok, operator, backend }) => {
    for (const key of ["pro", "max"]) await ok(operator(`PATCH /plans/${key}`, { trialDays: 14 }));
    await dashboardHelpers(backend).sell({ plans: ["pro", "max"] });
  });
  const { service, stripe, client } = shop;
  const acme = await shop.signUp();
  const page = async (line: string, body?: object) => {
    const { url } = await service("POST /customers/acme/portal-sessions", { allowPurchases: true });
    return await client(new URL(url).hash.slice(1))(line, body);
  };
  return {
    ...shop,
    acme,
    offer: async (query = "") => (await service(`GET /offers?externalId=acme&plans=pro${query}`)).plans[0],
    hostedOffer: async () => (await page("GET /portal/offers")).plans[0],
    buy: ({ id }: { id: string }, key: string) => page("POST /portal/purchases", { offerId: id, key }),
    /** The days of the trial in the newest Checkout Session. */
    soldDays: () => [...stripe.sessionParams.values()].at(-1)?.subscription_data?.trial_period_days ?? null,
  };
}

test("offers, the hosted page, attach and Checkout give a plan's trial once", async () => {
  const { acme, ok, stripe, service, offer, hostedOffer, buy, soldDays, deliver, days } = await openShop();
  const sell = async (key: string) => {
    const hosted = await hostedOffer();
    const said = [(await offer()).trialDays, hosted.trialDays ?? null];
    said.push((await ok(acme.attach({ plan: "pro" }))).trialDays, soldDays());
    await ok(acme.checkout({ plan: "pro" }));
    said.push(soldDays());
    await ok(buy(hosted, key));
    const { status } = stripe.complete(stripe.sessions.at(-1)!.id);
    await deliver();
    return [status, ...new Set([...said, soldDays()])];
  };
  expect((await service("GET /offers")).plans).toMatchObject(
    [null, 14, 14].map((trialDays) => ({ trialDays })),
  );
  expect(await sell("first")).toEqual(["trialing", 14]);
  // The other plan's own trial does not make a running trial larger.
  for (const trialDays of [undefined, 0])
    expect((await acme.attach({ plan: "max", trialDays })).detail).toContain("on_trial");
  await ok(acme.cancel());
  await days(15);
  expect(await sell("second")).toEqual(["active", null]);
});

test("a request overrides a plan's trial, and a pack has none", async () => {
  const { acme, offer, soldDays } = await openShop();
  for (const [trialDays, given] of [
    [30, 30],
    [0, null],
  ]) {
    expect(await offer(`&trialDays=${trialDays}`)).toMatchObject({ trialDays: given });
    expect(await acme.attach({ plan: "pro", trialDays })).toMatchObject({ trialDays: given });
    expect(soldDays()).toBe(given);
  }
  expect(await acme.attach({ pack: "small", trialDays: 0 })).toMatchObject({
    outcome: "checkout",
    trialDays: null,
  });
});

test("a plan with a trial is sold with add-ons, and is then charged at once", async () => {
  const { acme, ok, operator, soldDays } = await openShop();
  await ok(operator("PUT /plans/sso", { name: "SSO", isAddOn: true, currency: "USD", fee: { amount: "5" } }));
  await ok(operator("POST /plans/sso/stripe-sync"));
  for (const trialDays of [undefined, 0]) {
    const sale = { plan: "pro", addOns: { sso: 1 }, trialDays };
    expect([await acme.attach(sale), soldDays()]).toMatchObject([
      { outcome: "checkout", trialDays: null },
      null,
    ]);
  }
});

test("after an edit of the trial, neither the last payment page nor an earlier hosted offer is used", async () => {
  const { acme, ok, operator, hostedOffer, buy, soldDays } = await openShop();
  const [shown, { url }] = [await hostedOffer(), await acme.attach({ plan: "pro" })];
  expect(await acme.attach({ plan: "pro" })).toMatchObject({ url, trialDays: 14 });
  await ok(operator("PATCH /plans/pro", { trialDays: 0 }));
  expect([await acme.attach({ plan: "pro" }), soldDays()]).toMatchObject([{ trialDays: null }, null]);
  expect(await buy(shown, "late")).toMatchObject({ status: 409 });
});

test("an edit of the trial applies at once, and changes no version, terms or running trial", async () => {
  const { acme, ok, operator, backend, deliver } = await openShop();
  await acme.subscribe("pro");
  await deliver();
  const history = async () => [
    await operator("GET /plans/pro/versions").then(({ versions }) => versions),
    await backend.readAll("priceTerms"),
    await backend.readAll("earlierTerms"),
    await acme.get(),
  ];
  const before = await history();
  const saved = await ok(operator("PATCH /plans/pro", { trialDays: 7 }));
  expect([saved.plan.trialDays, saved.effective, saved.effects]).toEqual([7, undefined, []]);
  for (const body of [saved.plan, PLANS.pro])
    expect((await operator("PUT /plans/pro", body)).plan).toEqual(saved.plan);

  const push = async (fields: object) =>
    (await ok(operator("PUT /price-list", { plans: { pro: { ...PLANS.pro, ...fields } } }))).changes[0]
      .fields;
  expect(await push({ trialDays: 7 })).toEqual([]);
  expect(await push({})).toEqual([{ path: ["trialDays"], before: 7, reprices: false }]);
  expect(await push({ trialDays: 0 })).toEqual([]);
  expect(await history()).toEqual(before);
  expect(await operator("PATCH /plans/free", { trialDays: 14 })).toMatchObject({ status: 400 });
});

test("a trial at 80% sends both threshold events with the same usage, so that an app can send one email", async () => {
  const { acme, ok, operator, backend, deliver } = await openShop();
  const events = ["usage.threshold_reached", "included.threshold_reached"];
  await ok(operator("POST /webhook-endpoints", { url: (await openReceiver()).url, events }));
  await acme.subscribe("pro");
  await deliver();
  await acme.use(800);
  expect(
    (await backend.readAll<Doc<"alerts">>("alerts")).map(({ detail }) => JSON.parse(detail)),
  ).toMatchObject(events.map((type) => ({ type, data: { threshold: 80, usedUnits: 800 } })));
});

test("a plan warns if its trial cannot use a priced feature", async () => {
  const { operator } = await openShop();
  const tiers = {
    mode: "graduated",
    tiers: [
      { upTo: 100, price: "0" },
      { upTo: null, price: "0.01" },
    ],
  };
  const rows = [
    [{}, true],
    [{ trialDays: 0 }, false],
    [{ included: { tokens: 100 } }, false],
    [{ includedPerDay: { tokens: 10 } }, false],
    [{ prices: { tokens: tiers } }, false],
  ] as const;
  for (const [index, [fields, warns]] of rows.entries()) {
    const plan = { name: "Metered", currency: "USD", prices: { tokens: "0.01" }, trialDays: 14, ...fields };
    expect((await operator(`PUT /plans/metered${index}`, plan)).warnings).toMatchObject(
      warns ? [{ code: "trial_without_units" }] : [],
    );
  }
});
