import { expect, test } from "vitest";
import { routes } from "../../../lib/server/api/router.ts";
import { createKeyOwnerLookup } from "../../../lib/server/auth/key-owners.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripeShop, PLANS } from "../../helpers/stripe-shop.ts";

type Listed = { id: string; plan?: { key: string }; pack?: { key: string } };

async function open(plan?: string) {
  const shop = await openStripeShop();
  const { sell } = dashboardHelpers(shop.backend);
  await sell({ plans: ["free", "pro", "max"], packs: ["small"] });
  const acme = await shop.signUp();
  const subscription = plan === undefined ? undefined : await acme.subscribe(plan);
  await shop.deliver();
  const link = (body: object) => shop.service("POST /customers/acme/portal-sessions", body);
  const token = new URL((await link({ allowPurchases: true })).url).hash.slice(1);
  const page = shop.client(token);
  const offers = async (): Promise<Record<string, string>> => {
    const { plans, packs } = await page("GET /portal/offers");
    return Object.fromEntries(
      [...plans, ...packs].map((each: Listed) => [(each.plan ?? each.pack)!.key, each.id]),
    );
  };
  const buy = (offerId: string | undefined, key = "k") => page("POST /portal/purchases", { offerId, key });
  const upgrades = () =>
    shop.stripe.emitted.filter(
      ({ data }) => "billing_reason" in data.object && data.object.billing_reason === "subscription_update",
    ).length;
  return {
    ...shop,
    sell,
    acme,
    subscription: subscription!,
    link,
    token,
    page,
    offers,
    buy,
    upgrades,
    ids: await offers(),
  };
}

test("a customer buys a pack and a plan through Checkout, and Stripe never sees the token", async () => {
  const { ids, buy, stripe, deliver, acme, offers, page } = await open();
  expect(Object.keys(ids)).toEqual(["pro", "max", "small"]);
  for (const key of ["small", "pro"]) {
    const first = await buy(ids[key], key);
    expect(first).toMatchObject({ outcome: "checkout" });
    expect(await buy(ids[key], key)).toEqual(first);
    stripe.complete(first.url.split("/").at(-1));
  }
  expect(await buy(ids["max"], "pro")).toMatchObject({ code: "key_conflict" });
  // Try a second purchase before Stripe's event has arrived.
  expect(await buy(ids["max"], "second tab")).toMatchObject({ code: "customer_conflict" });
  await deliver();
  expect([stripe.sessions.length, await acme.grants(), (await acme.get()).plan]).toEqual([2, [500], "pro"]);
  expect(JSON.stringify([...stripe.sessionParams.values()])).not.toContain("hf_");
  expect(Object.keys(await offers())).toEqual(["max", "small"]);
  expect((await page("GET /portal/offers")).plans).toMatchObject([
    { monthlyAmount: "80", estimatedCharge: "60.00" },
  ]);
});

test("only a link that was signed for purchases can list or buy", async () => {
  const { ids, link, client, stripe, secret, token, service, buy, deps } = await open();
  const readOnly = new URL((await link({})).url).hash.slice(1);
  const statusesOf = async (key: string) => [
    (await client(key)("GET /portal/offers")).status,
    (await client(key)("POST /portal/purchases", { offerId: ids["small"], key: "k" })).status,
  ];
  expect(routes.filter(({ auth, method }) => auth === "portal" && method !== "GET")).toHaveLength(5);
  expect(await client(readOnly)("GET /portal/usage")).toMatchObject({ allowPurchases: false });
  expect(await statusesOf(readOnly)).toEqual([403, 403]);
  for (const key of [readOnly.replace(/_\d{13}/, "$&_buy"), secret])
    expect(await statusesOf(key)).toEqual([401, 401]);

  const ownerOf = (path: string) =>
    createKeyOwnerLookup(() => deps)("0".repeat(64), {
      url: `http://localhost/api/v1${path}`,
      headers: new Headers({ authorization: `Bearer ${token}` }),
    });
  expect(await ownerOf("/portal/purchases")).toBeTypeOf("string");
  await expect(ownerOf("/jobs?/api/v1/portal/purchases")).rejects.toMatchObject({
    refusedCode: "unauthorized",
  });

  await service("DELETE /customers/acme");
  expect(await buy(ids["small"])).toMatchObject({ status: 403 });
  expect(stripe.sessions).toEqual([]);
});

test("concurrent and repeated upgrades charge a subscriber once", async () => {
  const { ids, buy, upgrades, acme } = await open("pro");
  const results = await Promise.all(["a", "a", "b"].map((key) => buy(ids["max"], key)));
  expect(results.map(({ outcome }) => outcome)).toContain("changed");
  expect(await buy(ids["max"], "c")).toMatchObject({ code: "customer_conflict" });
  expect([upgrades(), (await acme.get()).plan]).toEqual([1, "max"]);
});

test("no purchase starts while another waits for Stripe", async () => {
  const { ids, buy, upgrades, stripe } = await open("pro");
  let meanwhile: unknown[] = [];
  stripe.delay = async () => {
    stripe.delay = () => undefined;
    meanwhile = [await buy(ids["max"], "a"), await buy(ids["max"], "b"), await buy(ids["small"], "c")];
  };
  expect(await buy(ids["max"], "a")).toMatchObject({ outcome: "changed" });
  expect(meanwhile).toMatchObject([{ status: 429 }, { status: 429 }, { status: 429 }]);
  expect(upgrades()).toBe(1);
  expect(await buy(ids["small"], "c")).toMatchObject({ outcome: "checkout" });
});

test("a declined upgrade returns its invoice, once, and leaves the plan", async () => {
  const { ids, buy, upgrades, acme, stripe, subscription } = await open("pro");
  stripe.declining.add(subscription.customer);
  const first = await buy(ids["max"]);
  expect(first).toMatchObject({ outcome: "payment_required", url: expect.stringContaining("invoice") });
  expect([await buy(ids["max"]), upgrades(), (await acme.get()).plan]).toEqual([first, 1, "pro"]);
});

test("an upgrade that was shown before a renewal is not charged for the new period", async () => {
  const { upgrades, days, tick, service, client } = await open("pro");
  await days(30.5);
  const { url } = await service("POST /customers/acme/portal-sessions", {
    allowPurchases: true,
    expiresInSeconds: 86_400,
  });
  const page = client(new URL(url).hash.slice(1));
  const [shown] = (await page("GET /portal/offers")).plans;
  // Stripe renews the subscription, but the renewal event has not reached Holdfast yet.
  await tick(0.75 * DAY_MS);
  expect(await page("POST /portal/purchases", { offerId: shown.id, key: "a" })).toMatchObject({
    status: 409,
  });
  const [renewed] = (await page("GET /portal/offers")).plans;
  expect([shown.estimatedCharge, renewed.estimatedCharge, upgrades()]).toEqual(["0.97", "59.50", 0]);
  expect(await page("POST /portal/purchases", { offerId: renewed.id, key: "b" })).toMatchObject({
    outcome: "changed",
  });
});

test.each(["before", "after"])("a retry %s Stripe's event reports an unconfirmed upgrade", async (when) => {
  const { ids, buy, upgrades, stripe, deliver } = await open("pro");
  stripe.delay = () => (upgrades() > 0 ? Promise.reject(new Error("connection reset")) : undefined);
  expect(await buy(ids["max"])).toMatchObject({ status: 503 });
  stripe.delay = () => undefined;
  if (when === "after") await deliver();
  expect([await buy(ids["max"]), upgrades()]).toMatchObject([{ outcome: "changed" }, 1]);
});

test("the estimate holds after an edit of the fee, and with outstanding usage", async () => {
  const { acme, buy, operator, page, subscription, report } = await open("pro");
  await acme.use(51_000);
  await report();
  expect(await operator("PATCH /plans/pro", { fee: { amount: "70" } })).toMatchObject({ status: 200 });
  const [shown] = (await page("GET /portal/offers")).plans;
  expect([shown.estimatedCharge, await buy(shown.id), subscription.latest_invoice!.total]).toMatchObject([
    "60.00",
    { outcome: "changed" },
    6000,
  ]);
});

test("an upgrade is refused if the subscription's fee was lowered after its estimate", async () => {
  const { buy, upgrades, operator, page, stripe, subscription, priceIds } = await open("pro");
  const [shown] = (await page("GET /portal/offers")).plans;
  await operator("PATCH /plans/pro", { fee: { amount: "5" } });
  await operator("POST /plans/pro/stripe-sync");
  const ids = await priceIds("pro");
  stripe.swapPrice(subscription, ids[0]!, ids.at(-1)!);
  expect([await buy(shown.id), upgrades()]).toMatchObject([{ status: 409 }, 0]);
});

test(
  "no upgrade is estimated from a cycle that is not the subscription's period",
  { tags: ["slow"] },
  async () => {
    const { offers, tick, deliver, stripe, subscription, backend } = await open("pro");
    const offered = [];
    // A month can have only a limited number of billing cycles. The last few changes of the billing date therefore start
    // no new cycle.
    for (let count = 0; count < 9; count += 1) {
      await tick(MINUTE_MS);
      await deliver([stripe.update(subscription, { billing_cycle_anchor: backend.nowMs() / 1000 })]);
      offered.push(Object.keys(await offers()));
    }
    expect([offered[0], offered[8]]).toEqual([["max", "small"], ["small"]]);
  },
);

test("deleting a customer erases the address of its last payment", async () => {
  const { ids, buy, service, backend } = await open();
  await buy(ids["small"]);
  await service("DELETE /customers/acme");
  expect(await backend.readAll("hostedPurchases")).toEqual([]);
});

test("a cancellation that only Stripe knows of is not undone by an upgrade", async () => {
  const { ids, buy, upgrades, stripe, subscription } = await open("pro");
  stripe.update(subscription, {
    cancel_at_period_end: true,
    cancel_at: subscription.items.data[0]!.current_period_end,
  });
  expect(await buy(ids["max"])).toMatchObject({ code: "customer_conflict" });
  expect([upgrades(), subscription.cancel_at_period_end]).toEqual([0, true]);
});

test("an offer cannot be bought after its price changed, it was withdrawn, or the customer was paused", async () => {
  const { ids, buy, operator, sell, acme, stripe, offers, link } = await open();
  await operator("PUT /packs/small", { units: 500, amount: "11", currency: "USD" });
  await operator("DELETE /plans/max");
  await operator("PUT /plans/max", { ...PLANS.max, stripePriceIds: ["price_private"] });
  expect(Object.keys(await offers())).toEqual(["pro", "small"]);
  const refused = [await buy(ids["small"]), await buy(ids["max"])];
  await acme.put({ jobsPerMinute: 0 });
  refused.push(await buy(ids["pro"]));
  await acme.put({ jobsPerMinute: null });
  await sell({});
  refused.push(await buy(ids["pro"]));
  expect(refused.map(({ status }) => status)).toEqual([409, 409, 409, 409]);
  expect(stripe.customers).toEqual([]);
  expect(await link({ allowPurchases: true })).toMatchObject({ warnings: [{ code: "no_offers" }] });
});

test.for([undefined, "pro"])(
  "an edited plan is offered again once it is synced (current plan: %s)",
  async (plan) => {
    const { offers, operator, buy } = await open(plan);
    await operator("PATCH /plans/max", { fee: { amount: "90" } });
    expect(await offers()).not.toHaveProperty("max");
    await operator("POST /plans/max/stripe-sync");
    expect(await buy((await offers())["max"])).toMatchObject({ status: 200 });
  },
);

test("a customer's links share five attempts a minute, and Stripe's errors stay in the log", async () => {
  const { ids, buy, stripe, tick, offers, operator, logged } = await open();
  await operator("PATCH /plans/pro", { stripePriceIds: ["price_missing"] });
  const failed = await buy((await offers())["pro"]);
  expect(failed).toMatchObject({ status: 503, detail: expect.not.stringContaining("stripe-sync") });
  expect(logged.join()).toContain("stripe-sync");
  const statuses = [];
  for (const key of "abcde") statuses.push((await buy(ids["small"], key)).status);
  expect([statuses, stripe.sessions.length]).toEqual([[200, 200, 200, 200, 429], 4]);
  await tick(MINUTE_MS);
  expect(await buy(ids["small"], "e")).toMatchObject({ status: 200 });
});

test("the page names the seller, and says when an overdue customer is blocked", async () => {
  const { sell, page, stripe, subscription, deliver, operator, offers, backend } = await open("pro");
  const seller = {
    name: "<b>Shop</b>",
    logo: "data:image/png;base64,iVBORw0KGgoAAAANSUhEUg==",
    returnUrl: "https://shop.test/a",
  };
  await sell({ ...seller, packs: ["small"] });
  for (const wrong of [
    { returnUrl: "javascript:alert(1)" },
    { returnUrl: "//shop.test" },
    { returnUrl: "https://user:secret@shop.test" },
    { logo: "https://shop.test/logo.png" },
    { logo: "data:image/svg+xml;base64,PHN2Zy8+" },
    { logo: "data:image/png;base64,PHN2Zy8+" },
    { logo: seller.logo.replace("==", "A".repeat(200_000)) },
    { name: " " },
    { plans: ["gone"] },
  ])
    await expect(sell(wrong)).rejects.toMatchObject({ data: { code: "invalid" } });
  await operator("PUT /ops/settings", { overdueBlockDays: 3 });
  stripe.update(subscription, { status: "past_due" });
  await deliver();
  const usage = await page("GET /portal/usage");
  expect(usage.seller).toEqual(seller);
  expect(usage.overdue).toMatchObject({
    isBlocked: false,
    blocksAtMs: expect.closeTo(backend.nowMs() + 3 * 86_400_000, -4),
  });
  expect(await offers()).toEqual({});
});

test("the dashboard knows when a cycle follows a subscription", async () => {
  const { acme, backend, days, deliver } = await open();
  const details = () =>
    dashboardHelpers(backend).query("dashboard/customer:details", { accountId: acme.accountId });
  expect(await details()).toMatchObject({ isCycleOfStripe: false });
  await days(3);
  await acme.subscribe("pro");
  await deliver();
  expect(await details()).toMatchObject({ isCycleOfStripe: true });
});

test("an upgrade gives the prorated included units that its offer states", async () => {
  const { operator, days, link, client, acme } = await open("pro");
  await operator("PATCH /plans/max", { rollover: { tokens: 2 } });
  // After 23.25 days, a quarter of the 31-day cycle is left. Max includes 4,000 more tokens than Pro's 1,000, so the
  // upgrade gives 1,000 + 4,000 / 4.
  await days(23.25);
  const page = client(new URL((await link({ allowPurchases: true })).url).hash.slice(1));
  const [offer] = (await page("GET /portal/offers")).plans;
  expect(offer).toMatchObject({ proratedIncluded: { tokens: 2000 }, plan: { rollover: { tokens: 2 } } });
  await page("POST /portal/purchases", { offerId: offer.id, key: "k" });
  expect(await acme.own("GET /usage")).toMatchObject({ included: { units: 2000 } });
});

test("a monthly subscriber schedules a year, undoes that, and schedules it again", async () => {
  const { ok, operator, sell, page, buy, offers, acme, days, link, client } = await open("pro");
  for (const [key, amount] of [
    ["pro", "200"],
    ["max", "800"],
  ] as const) {
    await ok(operator(`PUT /plans/${key}-yearly`, { ...PLANS[key], fee: { amount, per: "year" } }));
    await ok(operator(`POST /plans/${key}-yearly/stripe-sync`));
  }
  await sell({ plans: ["pro", "max", "pro-yearly", "max-yearly"], packs: [] });
  const wouldStartAt = "2026-11-10T12:00:00.000Z";
  expect((await page("GET /portal/offers")).plans[0]).toMatchObject({
    yearlyAmount: "200",
    estimatedCharge: "0.00",
    wouldStartAt,
  });
  const yearly = (await offers())["pro-yearly"];
  for (const key of ["a", "a"]) expect(await buy(yearly, key)).toMatchObject({ outcome: "scheduled" });
  expect((await page("GET /portal/usage")).subscription.change).toEqual({
    planName: "Pro",
    atMs: Date.parse(wouldStartAt),
  });
  expect(Object.keys(await offers())).toEqual(["pro"]);
  expect(await buy((await offers())["pro"], "b")).toMatchObject({ outcome: "changed" });
  expect(await acme.get()).toMatchObject({ plan: "pro", nextPlan: null });

  await buy(yearly, "c");
  await days(32);
  const later = client(new URL((await link({ allowPurchases: true })).url).hash.slice(1));
  expect((await later("GET /portal/offers")).plans).toMatchObject([
    { plan: { key: "pro" }, estimatedCharge: "0.00" },
    { plan: { key: "max-yearly" }, estimatedCharge: "598.36" },
    { plan: { key: "max" }, estimatedCharge: "0.00", wouldStartAt: "2027-11-10T12:00:00.000Z" },
  ]);
});

test("a link cannot undo a change of interval that the page does not sell", async () => {
  const { ok, operator, acme, offers } = await open("pro");
  await ok(operator("PUT /plans/contract", { ...PLANS.max, fee: { amount: "800", per: "year" } }));
  await ok(operator("POST /plans/contract/stripe-sync"));
  await ok(acme.change({ plan: "contract" }));
  expect(Object.keys(await offers())).toEqual(["small"]);
});
