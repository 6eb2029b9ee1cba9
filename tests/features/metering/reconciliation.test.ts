import { copyFileSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { describeRunCounts } from "../../../app/ops/reconciliation/labels.ts";
import { differenceChoicesOf } from "../../../app/ops/reviews/amounts.ts";
import { flushRecordPath } from "../../../lib/local-convex/flush-record.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripe } from "../../helpers/stripe.ts";

/** Opens a shop in which 100 units of the customer `acme` have been reported to Stripe. */
async function openReported() {
  const world = await openStripe();
  const { operator } = world;
  const { accountId } = (await world.link("acme")).customer;
  await world.use("acme", 100);
  await world.report();
  return {
    ...world,
    /** Reconciles, and returns the newest evidence. */
    async reconcile(this: void) {
      await operator("POST /ops/reconcile", { accountId });
      return (await operator(`GET /ops/evidence?accountId=${accountId}`)).evidence[0];
    },
    async decide(this: void, fields: object = {}) {
      const [{ id }] = await world.reviews();
      return await operator(`POST /ops/reviews/${id}/decide`, {
        decision: "accept",
        note: "Checked",
        ...fields,
      });
    },
  };
}

test.each([1, 510])(
  "the list of meters at a provider reaches a Stripe customer behind %i local ones",
  async (count) => {
    const { backend, service, use } = await openReported();
    for (let index = 0; index < count; index++)
      await service(`PUT /customers/local${index}`, { limits: { tokens: 10 } });
    await use("local0", 5);
    const list = (cursor: string | null) =>
      dashboardHelpers(backend()).query("dashboard/reconciliation:accounts", { cursor, only: "at_provider" });
    const first = await list(null);
    const last = count === 1 ? first : await list(first.cursor);
    expect(last).toMatchObject({ accounts: [{ meters: [{ ledgerUnits: 100 }] }], cursor: null });
  },
);

test("a lagging summary causes no write, and a busy meter is compared up to a settled hour", async () => {
  const { stripe, reconcile, use, pass, report, reviews } = await openReported();
  stripe.lagMs = 30 * MINUTE_MS;
  expect(await reconcile()).toMatchObject({
    status: "waiting",
    isAtProvider: true,
    sentUnits: 100,
    meterUnits: 0,
  });
  await pass(3 * HOUR_MS);
  await use("acme", 30);
  await report();
  expect(await reconcile()).toMatchObject({ status: "proven", sentUnits: 100, meterUnits: 100 });
  await pass(2 * HOUR_MS);
  expect(await reconcile()).toMatchObject({ status: "proven", ledgerUnits: 130, meterUnits: 130 });
  expect([stripe.counts.writes, await reviews()]).toEqual([2, []]);
});

test.each([
  { decision: { billedUnits: 0 }, totalUnits: 100, status: "proven" },
  { decision: {}, totalUnits: 0, status: "needs_review" },
])("a lasting shortfall opens a review, and $decision leaves $totalUnits at Stripe", async (row) => {
  const { stripe, reconcile, decide, pass, reviews } = await openReported();
  stripe.events = [];
  await pass(2 * HOUR_MS);
  expect(await reconcile()).toMatchObject({ status: "waiting", verdict: "under_billed" });
  expect(await reviews()).toEqual([]);
  await pass(DAY_MS);
  expect(await reconcile()).toMatchObject({ status: "needs_review", ledgerUnits: 100, meterUnits: 0 });
  expect(await reviews()).toMatchObject([
    { kind: "stripe_mismatch", detail: expect.stringContaining("100 fewer") },
  ]);
  expect(stripe.counts.writes).toBe(1);

  expect(await decide({ billedUnits: 40 })).toMatchObject({ status: 409 });
  expect(await decide(row.decision)).toMatchObject({ status: 200 });
  for (let day = 0; day < 3; day += 1) await pass(DAY_MS);
  expect(await reconcile()).toMatchObject({ status: row.status });
  expect([stripe.total("cus_acme"), await reviews()]).toEqual([row.totalUnits, []]);
});

test("a run counts under-billed meters, lists them first and prices their reviews", async () => {
  const { stripe, operator, backend, link, use, report, pass, decide } = await openReported();
  for (const id of ["beta", "gamma"]) await link(id);
  await use("beta", 144);
  await report();
  stripe.events = [];
  await use("beta", 50);
  await use("gamma", 7);
  await pass(2 * MINUTE_MS);
  await pass(2 * HOUR_MS);
  const { query } = dashboardHelpers(backend());
  const differing = async () =>
    (await query("dashboard/reconciliation:differences")).accounts
      .map(({ name }: { name: string }) => name)
      .toSorted();
  const { counts } = await operator("POST /ops/reconcile", {});
  expect(describeRunCounts(counts)).toMatchObject({
    found: "2 under-billed, 1 verified",
    warning: "2 differences",
  });
  expect(await differing()).toEqual(["acme", "beta"]);

  await pass(DAY_MS);
  await operator("POST /ops/reconcile", {});
  const { reviews } = await query("dashboard/reviews:list", { status: "open", text: "beta", cursor: null });
  const [resend] = differenceChoicesOf(reviews[0].difference, (feature) => feature);
  expect(resend).toMatchObject({ name: "Resend 144 tokens ($1.44)", billedUnits: 50 });
  const resolve = () =>
    operator(`POST /ops/reviews/${reviews[0].id}/decide`, {
      decision: "accept",
      note: resend!.name,
      billedUnits: resend!.billedUnits,
    });
  await resolve();
  await pass(HOUR_MS);
  await resolve();
  await decide();
  await pass(DAY_MS);
  await operator("POST /ops/reconcile", {});
  expect([stripe.total("cus_beta"), stripe.total("cus_acme"), await differing()]).toEqual([194, 0, []]);
});

test("accepted differences do not hide a new one", { tags: ["slow"] }, async () => {
  const { stripe, operator, backend, link, use, report, pass, reviews, decide } = await openReported();
  const lose = async (ids: string[]) => {
    for (const id of ids) await link(id).then(() => use(id, 1));
    await report();
    stripe.events = [];
    await pass(2 * HOUR_MS);
    await operator("POST /ops/reconcile", {});
  };
  await lose(Array.from({ length: 25 }, (_, index) => `c${index}`));
  await pass(DAY_MS);
  await operator("POST /ops/reconcile", {});
  while ((await reviews()).length > 0) expect(await decide()).toMatchObject({ status: 200 });
  await lose(["new"]);
  const { accounts } = await dashboardHelpers(backend()).query("dashboard/reconciliation:differences");
  expect(accounts).toMatchObject([{ name: "new" }]);
});

const AT_A_LOSS = { margin: { amount: "-4" }, excluded: [] };
const NO_MARGIN = { margin: null, excluded: [{ reason: "unpriced" }] };

test.each([
  ["was sent to Stripe", "cus_acme", {}, NO_MARGIN],
  ["was sent to Stripe before an unlink", "cus_acme", { stripeCustomerId: null }, NO_MARGIN],
  ["was free before a link", null, { plan: "pro", stripeCustomerId: "cus_acme" }, AT_A_LOSS],
])("the margin of usage without a local price that %s", async (_name, stripeCustomerId, change, margin) => {
  const { operator, service, backend, link, use, pass } = await openStripe();
  await operator("PUT /plans/metered", { name: "Metered", limits: { tokens: null } });
  await link("acme", { plan: "metered", stripeCustomerId });
  await use("acme", 100, { model: { name: "gpt", tokens: { input: 60, output: 40 }, cost: "4" } });
  await pass(HOUR_MS);
  await service("PUT /customers/acme", change);
  const { query, refresh } = dashboardHelpers(backend());
  await refresh();
  expect(await query("calls/costs:ofAll")).toMatchObject({ cost: "4", ...margin });
});

test("usage that only Stripe has a price for is not reviewed as free", async () => {
  const { stripe, operator, backend, link, use, report, pass } = await openStripe();
  await operator("PUT /plans/metered", { name: "Metered", limits: { tokens: null } });
  await link("acme", { plan: "metered" });
  await use("acme", 100);
  await report();
  stripe.events = [];
  for (const ms of [2 * HOUR_MS, DAY_MS]) await pass(ms).then(() => operator("POST /ops/reconcile", {}));
  await pass(31 * DAY_MS);
  await use("acme", 30, { atMs: backend().nowMs() - 3 * DAY_MS });
  await pass(HOUR_MS);
  const { reviews } = await dashboardHelpers(backend()).query("dashboard/reviews:list", {
    status: "open",
    cursor: null,
  });
  expect(reviews).toMatchObject([
    { kind: "late_usage", difference: { units: 30, amounts: null } },
    { kind: "stripe_mismatch", difference: { units: 100, amounts: null } },
  ]);
});

test("repeated reconciliation stays within the read allowance", { tags: ["slow"] }, async () => {
  const { stripe, reconcile, pass } = await openReported();
  for (let run = 0; run < 15; run += 1) await reconcile();
  // The reads are ten usage summaries and one list of meters.
  expect(stripe.counts.reads).toBe(11);
  await pass(DAY_MS);
  await reconcile();
  expect(stripe.counts.reads).toBe(12);
});

test.each(["503", "bare_503", "lost"] as const)(
  "a summary that fails with %s is not read as 0",
  async (fault) => {
    const { stripe, reconcile } = await openReported();
    stripe.fault = () => fault;
    expect(await reconcile()).toMatchObject({ status: "unreadable", meterUnits: null });
  },
);

test.each([
  { fault: "lost", needsOperator: false },
  { fault: "unreachable", needsOperator: true },
] as const)("a delta that is $fault for a day is not repeated blindly", async ({ fault, needsOperator }) => {
  const { stripe, reconcile, decide, use, pass, report, reviews } = await openReported();
  stripe.fault = () => fault;
  await use("acme", 30);
  await report();
  stripe.fault = () => null;
  await pass(DAY_MS + HOUR_MS);
  await use("acme", 5);
  await pass(2 * HOUR_MS);
  expect(stripe.events.filter(({ units }) => units === 30)).toHaveLength(needsOperator ? 0 : 1);
  await reconcile();
  expect(await reviews()).toMatchObject(needsOperator ? [{ kind: "stripe_paused" }] : []);
  if (needsOperator) await decide();
  await report();
  expect(stripe.total("cus_acme")).toBe(135);
});

test("after a restore nothing is sent until a review sets the total, and identifiers are new", async () => {
  const world = await openReported();
  const { stripe, dataFile, link, use, pass, report, restart, reviews, reconcile, decide } = world;
  await link("idle");
  await restart({}, () => copyFileSync(dataFile, `${dataFile}.backup`));
  for (const id of ["acme", "idle"]) await use(id, 50);
  await pass(MINUTE_MS);
  const restored = { HOLDFAST_RESTORED_AT: new Date(world.backend().nowMs()).toISOString() };
  await restart(restored, () => {
    copyFileSync(`${dataFile}.backup`, dataFile);
    rmSync(flushRecordPath(dataFile));
  });

  // The developer resends the usage that the restore lost. The backup has no meter for the customer `idle`.
  await use("idle", 50);
  await report();
  await use("acme", 50);
  await use("acme", 20);
  await link("fresh");
  await use("fresh", 1);
  await pass(MINUTE_MS);
  const totals = (): number[] => ["acme", "idle", "fresh"].map((id) => stripe.total(`cus_${id}`));
  expect(totals()).toEqual([150, 50, 1]);
  expect(await reviews()).toMatchObject([{ kind: "stripe_paused" }, { kind: "stripe_paused" }]);
  await reconcile();
  expect(await decide()).toMatchObject({ status: 400 });

  await pass(HOUR_MS);
  expect(await reconcile()).toMatchObject({ status: "needs_review", meterUnits: 150 });
  expect(await decide()).toMatchObject({ status: 200 });
  expect(await decide({ billedUnits: 50 })).toMatchObject({ status: 200 });
  await pass(MINUTE_MS);
  expect([totals(), stripe.counts.duplicates, await reviews()]).toEqual([[170, 50, 1], 0, []]);
});
