import { expect, onTestFinished, test } from "vitest";
import { defaultCatalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { addCustomer, controlCaller, machineCaller } from "../../lib/emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../../lib/emulators/kinde/emulator-server.ts";

const FREE = "customer_free_plan";
const PRICED = "priced";
const DEARER = "dearer";
const LARGER = "larger";

/**
 * Creates the local customer `acme` and a Kinde user to link it to. Kinde's free and priced plans both allow 10,000
 * tokens.
 */
async function openKinde(planKey: string = FREE) {
  const catalogue = defaultCatalogue();
  const features = [{ key: "tokens", name: "Tokens", limit: 10_000, metered: true, unitAmountCents: 1 }];
  catalogue.plans.push({ key: PRICED, name: "Priced", monthlyPriceCents: 0, features });
  const dearer = features.map((feature) => ({ ...feature, limit: 100_000, unitAmountCents: 2 }));
  catalogue.plans.push({ key: DEARER, name: "Dearer", monthlyPriceCents: 0, features: dearer });
  const larger = features.map((feature) => ({ ...feature, limit: 20_000, unitAmountCents: 0 }));
  catalogue.plans.push({ key: LARGER, name: "Larger", monthlyPriceCents: 3000, features: larger });
  const emulator = await openEmulator({ catalogue });
  onTestFinished(() => emulator.close());
  const { userId, agreementId } = await addCustomer(emulator.url, "grace@example.com", planKey);
  emulator.advance(3 * DAY_MS);
  const env = { ...EMULATOR_ENV, KINDE_ISSUER_URL: emulator.url, HOLDFAST_CURRENCY: "USD" };
  const product = await openPricedProduct(null, {}, { env, startMs: emulator.nowMs() });
  const advance = async (ms: number): Promise<void> => {
    emulator.advance(ms);
    await product.backend.advanceMs(ms);
  };
  return {
    ...product,
    advance,
    /** Moves the clocks without running the workers in between. */
    jumpTo: async (atMs: number): Promise<void> => {
      await product.backend.engine.settled();
      emulator.advance(atMs - emulator.nowMs());
      product.backend.clock.setMs(atMs);
      await product.backend.engine.settled();
    },
    atKinde: (path: string, body?: object, method?: string) =>
      controlCaller(emulator.url)(`/control/users/${userId}/${path}`, body, method),
    link: async (fields: object = {}) => {
      const saved = await product.service("PUT /customers/acme", { kindeUserId: userId, ...fields });
      expect(saved).toMatchObject({ customer: { provider: "kinde" } });
      return saved.customer;
    },
    /** Lets the reporter run, and returns the total of Kinde's meter. */
    meter: async (id: string = agreementId): Promise<number> => {
      await advance(MINUTE_MS);
      await product.operator("POST /ops/report");
      const read = await machineCaller(emulator.url);
      const { json } = await read(
        `/api/v1/billing/meter_usage?customer_agreement_id=${id}&feature_code=tokens`,
      );
      return json.current_usage;
    },
  };
}

test("a link to Kinde leaves an adjustment on the earlier account, and refuses new ones", async () => {
  const { link, service } = await openKinde(PRICED);
  const adjust = (accountId: string) =>
    service(`PUT /accounts/${accountId}/adjustments/setup`, {
      amount: "99",
      currency: "USD",
      reason: "Setup",
    });
  const { accountId } = (await service("PUT /customers/acme", {})).customer;
  await adjust(accountId);
  expect(await adjust((await link()).accountId)).toMatchObject({ code: "customer_conflict" });
  expect(await adjust(accountId)).toMatchObject({ created: false });
  expect((await service("GET /statements")).statements).toMatchObject([
    { accountId, externalId: "acme", total: "99.00" },
    { adjustments: [] },
  ]);
});

test("included and prepaid units never reach the Kinde meter", async () => {
  const { link, grant, use, event, meter, line } = await openKinde(PRICED);
  await link({ included: { tokens: 1000 } });
  await grant("pay_1", 500);
  await use(1200);
  expect(await meter()).toBe(0);
  await event(1000);
  expect(await meter()).toBe(700);
  expect(await line()).toMatchObject({ units: 700, includedUnits: 1000, prepaidUnits: 500, amount: "7" });
});

test.each([
  [PRICED, 100, 500],
  [FREE, 600, 0],
])("on the Kinde plan %s, 600 units meter %i and take %i from a grant", async (plan, units, usedUnits) => {
  const { link, grant, grantOf, use, meter } = await openKinde(plan);
  await link();
  await grant("pay_1", 500);
  await use(600);
  expect(await meter()).toBe(units);
  expect(await grantOf("pay_1")).toMatchObject({ usedUnits });
});

test.each(["tokens", "images"])(
  "a late response about an earlier, free plan does not bill before a grant (a read of %s)",
  async (feature) => {
    const { link, grant, use, line, backend } = await openKinde(PRICED);
    const { accountId } = await link();
    await grant("pay_1", 500);
    await backend.mutation("limits:storeRead", {
      accountId,
      feature,
      fence: 0,
      sentAtMs: backend.nowMs() - 1000,
      limitUnits: 10_000,
      planKey: FREE,
      subscribedAtMs: null,
      entitlements: [],
    });
    await use(400);
    expect(await line()).toMatchObject({ units: 0, prepaidUnits: 400 });
  },
);

test("a Kinde customer without a plan runs on a grant, and its cycles follow a later subscription", async () => {
  const { link, grant, use, hold, atKinde, advance, meter, backend } = await openKinde();
  await atKinde("agreement", undefined, "DELETE");
  await advance(MINUTE_MS);
  const { accountId } = await link();
  const account = async () =>
    (await backend.readAll<{ _id: string; _creationTime: number }>("accounts")).find(
      ({ _id }) => _id === accountId,
    );
  await grant("trial", 500);
  expect(await use(400)).toMatchObject({ job: { usedUnits: 400 } });
  expect(await hold(101)).toMatchObject({ code: "limit_reached" });
  await advance(2 * MINUTE_MS);
  expect(await account()).toMatchObject({ cycleAnchorFrozenAtMs: null });

  const { agreement } = (await atKinde("plan", { planKey: PRICED })).json;
  await advance(2 * MINUTE_MS);
  await use(300);
  expect(await account()).toMatchObject({ cycleAnchorSource: "subscription" });
  expect(await meter(agreement.id)).toBe(200);
});

test("linking a local customer to Kinde keeps its grants, included units and caps", async () => {
  const { link, grant, service, use, hold, line } = await openKinde(PRICED);
  const pricing = {
    included: { tokens: 100 },
    caps: [{ key: "daily", feature: "tokens", units: 700, per: "day" }],
  };
  await service("PUT /customers/acme", pricing);
  await grant("pay_1", 500);
  expect(await link()).toMatchObject(pricing);
  expect(await grant("pay_1", 500)).toMatchObject({ created: false });
  await use(650);
  expect(await line()).toMatchObject({ units: 50, includedUnits: 100, prepaidUnits: 500 });
  expect(await hold(51)).toMatchObject({ code: "limit_reached", cap: { key: "daily" } });
});

test("a refund lowers the Kinde meter by its billed part, once", async () => {
  const { link, grant, grantOf, use, acme, meter } = await openKinde(PRICED);
  await link();
  await grant("pay_1", 500);
  const { job } = await use(800);
  await use(40);
  expect(await meter()).toBe(340);
  for (const replayed of [false, true]) {
    expect(await acme("POST /usage/refunds", { jobId: job.id })).toMatchObject({ replayed });
    expect(await meter()).toBe(40);
  }
  expect(await grantOf("pay_1")).toMatchObject({ freeUnits: 500 });
});

test("a priced job that outlasts its cycle leaves a pack to the free plan's job that holds it", async () => {
  const { link, hold, settle, grant, atKinde, jumpTo, backend, acme } = await openKinde(PRICED);
  const { accountId } = await link();
  const { endMs } = (await acme("GET /usage")).cycle;
  await jumpTo(endMs - 10 * MINUTE_MS);
  const priced = await hold(5000, { keepForMs: DAY_MS });
  await jumpTo(endMs + 10 * MINUTE_MS);
  await atKinde("plan", { planKey: FREE });
  await backend.action("limits:readInBackground", { accountId });
  await jumpTo(endMs + 20 * MINUTE_MS);
  await grant("pack", 5000);
  const free = await hold(15_000);
  await settle(priced, 5000);
  await settle(free, 15_000);
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 10_000, prepaidUnits: 0 });
});

/** Each step is a plan to change to, or a number of units to extend the job by. */
test.each<[string, string, (string | number)[], number, string[]]>([
  ["a priced job is billed by its plan after a move to a free one", PRICED, [FREE], 50, ["late_usage"]],
  ["a free job stays free", FREE, [PRICED], 0, []],
  ["a free job is free after a visit to a priced plan", FREE, [PRICED, FREE], 0, []],
  ["a priced job takes the new price", PRICED, [DEARER], 100, []],
  ["only the first hold of a free job is free", FREE, [PRICED, 1000], 10, []],
  ["a return does not make a priced extension free", FREE, [PRICED, 1000, FREE], 10, ["late_usage"]],
  ["an extension on a free plan is free", PRICED, [FREE, 1000], 50, ["late_usage"]],
])("across a plan change at Kinde, %s", async (_, plan, steps, dollars, reviewKinds) => {
  const { link, hold, extend, settle, atKinde, advance, backend, service, operator } = await openKinde(plan);
  const { accountId } = await link();
  const held = await hold(5000, { keepForMs: DAY_MS });
  let units = 5000;
  for (const step of steps) {
    await advance(2 * MINUTE_MS);
    if (typeof step === "number") units = (await extend(held, step)).job.heldUnits;
    else await atKinde("plan", { planKey: step });
    await backend.action("limits:readInBackground", { accountId });
  }
  await advance(2 * MINUTE_MS);
  expect(await settle(held, units)).toMatchObject({ job: { usedUnits: units } });
  await advance(2 * MINUTE_MS);
  await operator("POST /ops/report");
  const { lines } = await service(`GET /accounts/${accountId}/statement`);
  expect(lines.reduce((sum: number, { amount }: { amount: string }) => sum + Number(amount), 0)).toBe(
    dollars,
  );
  expect((await operator("GET /ops/reviews?status=open")).reviews).toMatchObject(
    reviewKinds.map((kind) => ({ kind })),
  );
  // An ended job no longer needs the terms of its hold.
  expect(await backend.readAll("jobs")).toEqual([
    expect.not.objectContaining({ holdTerms: expect.anything() }),
  ]);
});

test.each([
  [FREE, PRICED, 500],
  [PRICED, FREE, 0],
])(
  "after a change from %s to %s whose agreement is not known yet, a recent event takes %i from a grant",
  async (plan, planKey, usedUnits) => {
    const { link, grant, grantOf, use, event, advance, backend } = await openKinde(plan);
    const { accountId } = await link();
    await use(1);
    await grant("pay_1", 500);
    await backend.mutation("limits:storeRead", {
      accountId,
      feature: "tokens",
      fence: 0,
      sentAtMs: backend.nowMs(),
      limitUnits: 10_000,
      planKey,
      subscribedAtMs: null,
      entitlements: [{ featureKey: "tokens", limitUnits: 10_000, unitCents: planKey === PRICED ? 1 : 0 }],
    });
    await advance(2000);
    await event(600, { atMs: backend.nowMs() - 1000 });
    expect(await grantOf("pay_1")).toMatchObject({ usedUnits });
  },
);

const storeLimit = ({ backend }: Awaited<ReturnType<typeof openKinde>>, accountId: string, read: object) =>
  backend.mutation("limits:storeRead", {
    accountId,
    feature: "tokens",
    fence: 0,
    sentAtMs: backend.nowMs(),
    subscribedAtMs: null,
    ...read,
  });

test.each([
  ["a free job spends no grant", 15_000, 0, 0],
  ["a job that held a grant and took another job's room still spends that grant", 20_000, 500, 500],
])("after a downgrade whose agreement is not known yet, %s", async (_, units, otherUnits, usedUnits) => {
  const kinde = await openKinde(LARGER);
  const { accountId } = await kinde.link();
  await kinde.grant("pay_1", 1000);
  const held = await kinde.hold(units);
  if (otherUnits > 0) await kinde.use(otherUnits);
  await kinde.advance(1000);
  await storeLimit(kinde, accountId, { planKey: FREE, limitUnits: 10_000 });
  await kinde.settle(held, units);
  expect(await kinde.grantOf("pay_1")).toMatchObject({ usedUnits });
});

test("a free job that was admitted without a limit spends no grant after a change to a priced plan", async () => {
  const kinde = await openKinde(LARGER);
  const { accountId } = await kinde.link();
  await kinde.use(1);
  await kinde.advance(1000);
  await storeLimit(kinde, accountId, { planKey: LARGER, limitUnits: null });
  const held = await kinde.hold(30_000);
  await kinde.grant("pay_1", 5000);
  await kinde.advance(1000);
  await kinde.atKinde("plan", { planKey: PRICED });
  await kinde.backend.action("limits:readInBackground", { accountId });
  expect(await kinde.settle(held, 30_000)).toMatchObject({ job: { usedUnits: 30_000 } });
  expect(await kinde.grantOf("pay_1")).toMatchObject({ usedUnits: 0 });
});

test("usage on a larger plan in between leaves a free job its room", async () => {
  const kinde = await openKinde();
  const { accountId } = await kinde.link();
  const held = await kinde.hold(8000);
  await kinde.advance(1000);
  await kinde.atKinde("plan", { planKey: DEARER });
  await kinde.backend.action("limits:readInBackground", { accountId });
  expect(await kinde.use(50_000)).toMatchObject({ job: { usedUnits: 50_000 } });
  await kinde.grant("pay_1", 5000);
  await kinde.advance(1000);
  await storeLimit(kinde, accountId, { planKey: FREE, limitUnits: 10_000 });
  await kinde.settle(held, 8000);
  expect(await kinde.grantOf("pay_1")).toMatchObject({ usedUnits: 0 });
});

test("a late event from the customer's second stay on a plan has that stay's limit", async () => {
  const kinde = await openKinde();
  const { accountId } = await kinde.link();
  await kinde.grant("pay_1", 1000);
  for (const planKey of [FREE, PRICED, FREE]) {
    await kinde.advance(2 * MINUTE_MS);
    await kinde.atKinde("plan", { planKey });
    await kinde.backend.action("limits:readInBackground", { accountId });
  }
  await kinde.advance(2 * MINUTE_MS);
  await storeLimit(kinde, accountId, { planKey: FREE, limitUnits: 20_000 });
  const atMs = kinde.backend.nowMs();
  await kinde.advance(1000);
  const listed = [{ agreementId: "agreement_next", planKey: DEARER, untilMs: null }];
  await kinde.backend.mutation("agreements:learn", {
    accountId,
    sentAtMs: atMs + 1000,
    listed,
    anchorMs: null,
  });
  await kinde.event(15_000, { atMs });
  expect(await kinde.grantOf("pay_1")).toMatchObject({ usedUnits: 0 });
});
