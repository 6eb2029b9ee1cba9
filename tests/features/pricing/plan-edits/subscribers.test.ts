// A Stripe subscriber keeps the units that its fee bought, and usage that no invoice would bill stops.
import { expect, onTestFinished, test, vi } from "vitest";
import { ReadSet } from "../../../../lib/local-convex/read-set.ts";
import { fee, included, limit, openSeller, price, STARTER } from "./seller.ts";

const ALL = { subscribers: "all" };
const daily = (tokens: number) => ({ ...included(null), includedPerDay: { tokens } });

test.each<[string, object[], number, number]>([
  ["a higher fee, and then more units", [fee("200"), included(20_000)], 20_000, 970],
  ["a higher fee with more units", [{ ...fee("200"), ...included(20_000) }], 20_000, 970],
  ["a lower fee, and then fewer units", [fee("10"), included(400)], 1000, 20],
  ["a lower fee, and then more units", [fee("10"), included(3000)], 3000, 20],
  ["a lower price, and then more units", [price("0.04"), included(3000)], 3000, 20],
  ["more units, and then a higher fee", [included(3000), fee("200")], 3000, 20],
  ["more units for all versions", [fee("200"), { ...included(3000), ...ALL }], 3000, 20],
  ["saved units for all versions", [fee("200"), included(3000), { ...included(3000), ...ALL }], 3000, 20],
  [
    "another feature for all versions",
    [fee("200"), included(3000), { included: { images: 5 }, ...ALL }],
    3000,
    120,
  ],
  [
    "a corrected gift to all versions",
    [fee("200"), { ...included(30_000), ...ALL }, { ...included(3000), correct: true, effective: "now" }],
    3000,
    120,
  ],
  ["a lower fee, more units, and then a higher fee", [fee("10"), included(3000), fee("30")], 3000, 20],
  [
    "a gift to all versions, which a correction repeats",
    [fee("200"), { ...included(3000), ...ALL }, { ...included(3000), correct: true, ...ALL }],
    3000,
    20,
  ],
  ["a return to its fee", [fee("200"), included(3000), fee("20")], 3000, 20],
  ["fewer units at a lower price", [{ ...included(200), ...price("0.01") }], 1000, 20],
  ["a lower price, and then fewer units", [price("0.01"), included(200)], 1000, 20],
  [
    "fewer units at a higher price, and then a lower one",
    [{ ...included(200), ...price("0.10") }, price("0.01")],
    1000,
    20,
  ],
  [
    "a return to its fee, with fewer units at a lower price",
    [fee("30"), { ...fee("20"), ...included(200), ...price("0.01") }],
    1000,
    20,
  ],
  [
    "a free limit in place of its units and price",
    [{ ...included(null), ...price(null), ...limit(2000) }],
    1000,
    20,
  ],
  ["a lower fee with few daily units", [{ ...fee("10"), ...daily(33) }], 1000, 20],
])("after %s, a subscriber's usage costs the same in each cycle", async (_title, edits, units, total) => {
  const { subscriber, edit, renew } = await openSeller();
  const acme = await subscriber("starter");
  for (const each of edits) await edit("starter", each);
  await acme.spend(units);
  const first = await renew();
  await acme.spend(units);
  expect([first, await renew()]).toEqual([[total], [total]]);
});

test.each<[string, object[], number]>([
  ["a higher price", [{ ...included(200), ...price("0.10") }], 200],
  ["a lower price that is typed back", [price("0.005"), price("0.05"), included(200)], 200],
  [
    "a lower price that is corrected",
    [price("0.005"), { ...price("0.05"), correct: true }, included(200)],
    200,
  ],
  ["a lower price, for all versions", [price("0.01"), { ...included(200), ...ALL }], 200],
  ["a higher price, and then a smaller cut", [{ ...included(200), ...price("0.10") }, included(500)], 500],
])("beside %s, a cut reaches a subscriber at its next cycle", async (_title, edits, units) => {
  const { subscriber, edit, renew } = await openSeller();
  const acme = await subscriber("starter");
  for (const each of edits) await edit("starter", each);
  const first = await acme.includes();
  await renew();
  expect([first, await acme.includes()]).toEqual([1000, units]);
});

test.each<[string, object, object[], number]>([
  ["a lower price", price("0.01"), [], 28],
  ["a lower price, which the plan then lowers again", price("0.01"), [price("0.005")], 28],
  ["a lower price, after which another feature gets one", price("0.01"), [{ prices: { images: "1" } }], 28],
  ["no price", { ...price(null), ...limit(1000) }, [], 20],
])("a move to %s brings the fewer units that came with it", async (_title, change, later, total) => {
  const { subscriber, edit, move, renew } = await openSeller();
  const acme = await subscriber("starter");
  await edit("starter", { ...included(200), ...change });
  await move("starter");
  for (const each of later) await edit("starter", each);
  await renew();
  await acme.spend(1000);
  expect([await acme.includes(), await renew()]).toEqual([200, [total]]);
});

test("a Checkout that was opened before a price fell buys the old units", async () => {
  const { customer, edit, stripe } = await openSeller();
  const acme = await customer("acme", async ({ checkout }) => {
    const { id } = await checkout({ plan: "starter" });
    await edit("starter", { ...included(200), ...price("0.01") });
    stripe.complete(id);
  });
  expect(await acme.includes()).toBe(1000);
});

const images = (units: number) => ({ included: { images: units } });

test.each<[string, string, object[], string, number | null]>([
  [
    "a later feature, as it was before the next rise",
    "starter",
    [fee("30"), images(50), { ...fee("200"), ...images(20_000) }],
    "images",
    50,
  ],
  ["its limit from before a stop", "capped", [limit(0), { ...fee("200"), ...limit(20_000) }], "tokens", 1000],
  [
    "its units from before a stop",
    "flat",
    [limit(0), { ...fee("200"), ...included(null), ...limit(20_000) }],
    "tokens",
    2000,
  ],
  [
    "the units for all versions beside a rise",
    "flat",
    [{ ...fee("200"), ...included(3000), ...ALL }],
    "tokens",
    3000,
  ],
  ["daily units that cover its own", "flat", [{ ...fee("10"), ...daily(3000) }], "tokens", 3000],
  [
    "no rollover from a plan with fewer units",
    "flat",
    [{ ...fee("10"), ...included(400), rollover: { tokens: 1 } }],
    "tokens",
    2000,
  ],
  [
    "a rollover from a plan with as many units",
    "flat",
    [{ ...fee("10"), rollover: { tokens: 1 } }],
    "tokens",
    4000,
  ],
  [
    "its units beside a first price with fewer",
    "flat",
    [{ ...included(200), ...price("0.05") }],
    "tokens",
    2000,
  ],
  [
    "its free limit, and no daily units beside it",
    "capped",
    [{ ...daily(33), ...price("0.05"), ...limit(null) }],
    "tokens",
    1000,
  ],
  [
    "daily units in place of a lower free limit",
    "capped",
    [{ ...daily(3000), ...price("0.05"), ...limit(null) }],
    "tokens",
    3000,
  ],
  ["unlimited clicks", "starter", [fee("10"), { limits: { clicks: 1000 } }], "clicks", null],
  ["a later maxOverage of free usage", "gift", [fee("30"), { maxOverage: { tokens: 100 } }], "tokens", 100],
  [
    "no free usage if all versions lose their units to a price",
    "flat",
    [fee("10"), { ...included(null), ...price("0.05"), ...ALL }],
    "tokens",
    0,
  ],
  [
    "the included units that all versions get in place of a limit",
    "capped",
    [fee("30"), { ...included(5000), ...price("0.05"), ...limit(null), ...ALL }],
    "tokens",
    5000,
  ],
])("an earlier version has %s", async (_title, key, edits, feature, room) => {
  const { subscriber, edit, renew } = await openSeller();
  const acme = await subscriber(key);
  for (const each of edits) await edit(key, each);
  await renew();
  expect(await acme.room(feature)).toBe(room);
});

test("a subscription to another product does not lift the stop at a plan's included units", async () => {
  const { customer, stripe, deliver, edit } = await openSeller();
  await edit("free", { ...included(100), ...limit(null) });
  const acme = await customer("acme", (buyer) => buyer.buy());
  const support = { currency: "usd", unit_amount: 500, recurring: { interval: "month" } } as const;
  const { id } = stripe.addPrice({ ...support, product_data: { name: "Support" } });
  stripe.subscribe((await acme.get()).stripeCustomerId, [{ price: id, quantity: 1 }]);
  await deliver();
  expect((await acme.usage()).limit.limitUnits).toBe(100);
});

test.each(["unpaid", "paused"])("own units are away only while a subscription is %s", async (status) => {
  const { subscriber, stripe, deliver } = await openSeller();
  const acme = await subscriber("big");
  await acme.put({ ...included(50_000), ...limit(90_000) });
  const rooms = [];
  for (const each of [status, "active"]) {
    stripe.update(stripe.subscriptions.at(-1)!, { status: each });
    await deliver();
    rooms.push(await acme.room());
  }
  expect([...rooms, await acme.includes()]).toEqual([100, 90_000, 50_000]);
});

test("a customer's own limit of clicks ends with its plan's fee", async () => {
  const { subscriber, edit, renew } = await openSeller();
  await edit("starter", { limits: { clicks: 1000 } });
  const acme = await subscriber("starter");
  await acme.put({ limits: { clicks: 50_000 } });
  await acme.cancel();
  await renew();
  expect(await acme.room("clicks")).toBe(1000);
});

test("an own limit that bounded a bill does not become free when an edit removes the price", async () => {
  const { subscriber, onStatements, edit, move, renew } = await openSeller();
  const customers = [await subscriber("starter"), await onStatements("starter", {}, "invoiced")];
  const rooms = () => Promise.all(customers.map((each) => each.room()));
  for (const each of customers) await each.put(limit(900_000));
  await renew();
  await edit("starter", { ...price(null), ...limit(2000) });
  expect(await rooms()).toEqual([900_000, 2000]);
  await move("starter");
  await renew();
  expect(await rooms()).toEqual([2000, 2000]);
  for (const each of customers) await each.put(limit(5000));
  expect(await rooms()).toEqual([5000, 5000]);
});

test("a new subscriber gets the listed units, and a moved one gets them with the listed fee", async () => {
  const { subscriber, edit, move, renew } = await openSeller();
  const old = await subscriber("starter");
  await edit("starter", { ...fee("200"), ...included(20_000) });
  const recent = await subscriber("starter", {}, "recent");
  await move("starter");
  expect([await old.includes(), await recent.includes()]).toEqual([1000, 20_000]);
  expect(await renew()).toEqual([200, 200]);
  expect(await old.includes()).toBe(20_000);
});

test("a push gives its units to every version", async () => {
  const { subscriber, edit, operator } = await openSeller();
  const acme = await subscriber("starter");
  await edit("starter", { ...fee("200"), ...included(3000) });
  const plans = { starter: { name: "starter", ...STARTER, ...fee("200"), ...included(3000) } };
  await operator("PUT /price-list", { plans });
  expect(await acme.includes()).toBe(1000);
  await operator("PUT /price-list", { plans, ...ALL });
  expect(await acme.includes()).toBe(3000);
});

test("a Checkout that was opened before a rise buys the old units", async () => {
  const { customer, edit, stripe } = await openSeller();
  const acme = await customer("acme", async ({ checkout }) => {
    const { id } = await checkout({ plan: "starter" });
    await edit("starter", { ...fee("200"), ...included(20_000) });
    stripe.complete(id);
  });
  expect(await acme.includes()).toBe(1000);
});

test("an add-on keeps its own version", async () => {
  const { subscriber, edit, renew } = await openSeller();
  const acme = await subscriber("starter", { addOns: { extra: 1 } });
  await edit("extra", { ...fee("50"), ...included(9000) });
  expect([await renew(), await acme.includes()]).toEqual([[25], 1500]);
});

test("a yearly subscriber keeps its version when it renews", async () => {
  const { subscriber, edit, days } = await openSeller();
  const acme = await subscriber("yearly");
  await edit("yearly", { ...fee("2000"), ...included(20_000) });
  await days(370);
  expect(await acme.includes()).toBe(1000);
});

test("a subscriber with an older fee gets a new feature, a higher limit of billed usage, a new model and every stop", async () => {
  const { subscriber, edit, operator } = await openSeller();
  for (const name of ["a", "b"])
    await operator(`PUT /models/${name}`, {
      protocol: "openai",
      baseUrl: "https://m.test/v1",
      maxOutputTokens: 9,
    });
  await edit("starter", { ...limit(2000), models: ["a"] });
  const acme = await subscriber("starter");
  await edit("starter", { ...fee("200"), ...included(20_000), ...limit(30_000) });
  await edit("starter", { included: { images: 50 }, models: ["a", "b"] });
  expect([await acme.room(), await acme.room("images")]).toEqual([30_000, 50]);
  expect(await acme.own("GET /entitlements")).toMatchObject({ models: ["a", "b"] });
  const rooms = [];
  for (const stop of [{ maxOverage: { tokens: 5 } }, limit(0)]) {
    await edit("starter", stop);
    rooms.push(await acme.room());
  }
  expect(rooms).toEqual([1005, 0]);
});

test.each<[string, string, object, string, number | null, number]>([
  ["a flat plan's first price", "flat", price("0.05"), "tokens", 2000, 20 + 10_000 * 0.05],
  [
    "a new feature's price",
    "starter",
    { included: { images: 50 }, prices: { images: "0.04" } },
    "images",
    50,
    498,
  ],
  ["a price for what a limit gave", "capped", { ...price("0.05"), ...limit(null) }, "tokens", 1000, 620],
  ["a price for what a price of 0 gave", "gift", price("0.05"), "tokens", null, 620],
])("%s bills a subscriber only once it is moved", async (_title, plan, change, feature, room, total) => {
  const { subscriber, edit, move, renew } = await openSeller();
  const acme = await subscriber(plan);
  await edit(plan, change);
  expect(await acme.room(feature)).toBe(room);
  await renew();
  expect(await acme.room(feature)).toBe(room);
  await acme.spend(room ?? 12_000, feature);
  expect([await acme.total(), await renew()]).toEqual(["20.00", [20]]);
  await move(plan);
  await acme.spend(12_000, feature);
  expect([await acme.total(), await renew()]).toEqual([total.toFixed(2), [total]]);
});

test("a feature that gets a price during a trial stops, and new trials start", async () => {
  const { subscriber, edit } = await openSeller();
  const first = await subscriber("starter", { trialDays: 14 });
  await edit("starter", { prices: { images: "0.04" }, limits: { images: 100_000 } });
  const second = await subscriber("starter", { trialDays: 14 }, "second");
  for (const each of [first, second])
    expect([await each.room(), await each.room("images")]).toEqual([1000, 0]);
});

test.each([
  ["ends with a cancellation", null, 100],
  ["ends with a downgrade", "capped", 1000],
])("a subscriber's own limit %s", async (_title, plan, room) => {
  const { subscriber, renew } = await openSeller();
  const acme = await subscriber("big");
  await acme.put(limit(50_000));
  await (plan === null ? acme.cancel() : acme.change({ plan }));
  expect(await acme.room()).toBe(50_000);
  await renew();
  expect(await acme.room()).toBe(room);
});

test.each([
  ["big", "starter", 20 + 24_000 * 0.05],
  ["big", "yearly", 24_000 * 0.05],
  ["starter", "yearly", 0],
])("own included units, from %s to %s, leave a bill of %i", async (from, plan, total) => {
  const { subscriber, renew } = await openSeller();
  const acme = await subscriber(from);
  await acme.put(included(25_000));
  await acme.change({ plan });
  await renew();
  await acme.spend(25_000);
  expect((await renew()).reduce((sum, each) => sum + each, 0)).toBe(total);
});

test("an add-on's units are usable beside the customer's own limit", async () => {
  const { subscriber } = await openSeller();
  const acme = await subscriber("starter");
  await acme.put(limit(1000));
  expect(await acme.edit({ addOns: { extra: 1 } })).toMatchObject({ status: 200, warnings: [] });
  expect(await acme.room()).toBe(1500);
  await acme.put(limit(0));
  expect(await acme.room()).toBe(0);
});

test("a team's members must fit its version, and the listed one once a move is scheduled", async () => {
  const { subscriber, edit, move } = await openSeller();
  const team = await subscriber("crew", { seats: 3 });
  await edit("crew", { ...fee("25"), includedPerSeat: { members: 1 } });
  for (const id of [1, 2, 3]) await team.invite(id);
  expect(await team.members()).toBe(6);
  await move("crew");
  expect([await team.invite(4), (await team.edit({ seats: 2 })).status]).toEqual([402, 409]);
  await team.edit({ prices: "keep" });
  expect([await team.invite(4), (await team.edit({ seats: 2 })).status]).toEqual([201, 200]);
});

test("a member check counts the version of an add-on that the team has", async () => {
  const { subscriber, edit } = await openSeller();
  const team = await subscriber("crew", { seats: 2, addOns: { guest: 1 } });
  await edit("guest", { ...fee("50"), limits: { members: 10 } });
  for (const id of [1, 2, 3, 4]) await team.invite(id);
  expect([await team.members(), (await team.edit({ seats: 1 })).status]).toEqual([5, 409]);
});

test("versions are listed with their subscribers, and one can be moved alone", async () => {
  const { subscriber, edit, move, renew, operator } = await openSeller();
  await subscriber("starter");
  await edit("starter", { ...fee("2.50"), ...included(1200) });
  await subscriber("starter", {}, "lucky");
  await edit("starter", { ...fee("25"), ...included(1500), correct: true });
  expect(await operator("GET /plans/starter/versions")).toMatchObject({
    isExact: true,
    versions: [
      { version: 3, isListed: true, ...fee("25"), ...included(1500), subscribers: 0 },
      { version: 2, isListed: false, ...fee("2.50"), ...included(1200), subscribers: 1 },
      { version: 1, isListed: false, ...fee("20"), ...included(1000), subscribers: 1 },
    ],
  });
  const moved = [
    {
      externalId: "lucky",
      status: "scheduled",
      changes: "fee: $2.50 -> $25, included tokens: 1,200 -> 1,500",
    },
  ];
  expect([
    await move("starter", { version: 2, dryRun: true }),
    await move("starter", { version: 2 }),
  ]).toEqual([moved, moved]);
  expect((await renew()).toSorted((a, b) => a - b)).toEqual([20, 25]);
  expect(await operator("POST /plans/starter/move-subscribers", { version: 9 })).toMatchObject({
    status: 400,
  });
});

test("an edit writes to no subscriber, and a request on an older version reads one more row", async () => {
  const { subscriber, edit, renew, backend } = await openSeller();
  const acme = await subscriber("starter");
  const reads = vi.spyOn(ReadSet.prototype, "add");
  onTestFinished(() => reads.mockRestore());
  const countReads = async () => {
    await renew();
    await acme.spend(1);
    await backend.engine.settled();
    reads.mockClear();
    await acme.spend(1);
    return reads.mock.calls.length;
  };
  const current = await countReads();
  const accounts = await backend.readAll("accounts");
  await edit("starter", fee("200"));
  expect(await backend.readAll("accounts")).toEqual(accounts);
  expect((await countReads()) - current).toBe(1);
});
