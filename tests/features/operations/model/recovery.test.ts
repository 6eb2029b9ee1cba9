import { join } from "node:path";
import { expect, test } from "vitest";
import { NEVER_RETRIED_FUNCTIONS, WORKER_OF_STEP } from "../../../../convex/model/operations/retryRules.ts";
import { scanCalls } from "../../../../convex/model/operations/scheduleScan.ts";
import { hasLabRunFailed } from "../../../../lib/rules/labs/bounds.ts";
import { displayPath } from "../../../../lib/local-convex/modules.ts";
import { insertJob, readJob, setJobState } from "../../../../lib/local-convex/scheduled-jobs.ts";
import type { JsonObject } from "../../../../lib/local-convex/values/json.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { msUntilDailyRun, PERIODIC_WORKERS } from "../../../../lib/shared/periodic-workers.ts";
import { unfinishedWork } from "../../../../scripts/backup/snapshot.ts";
import type { StoredRow } from "../../../helpers/backend.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";
import { openProduct } from "../../../helpers/product.ts";
import { tempFolder } from "../../../helpers/running-stack.ts";

type Row = StoredRow & { name: string; state: { kind: string }; status: string; revokedAtMs: number | null };

const PLAN_CHANGE = "model/customers/planChanges:applyNextPlan";
const PRIVATE = "a private word";

/**
 * Opens a product with injected timeouts. `timeouts` maps a function's path to the number of its next calls that time
 * out.
 */
async function open(timeouts: Record<string, number> = {}, inject: object = {}) {
  const timesOut = (path: string) => (timeouts[path] ?? 0) > 0 && timeouts[path]!-- > 0;
  const shop = await openPricedProduct(
    { limits: { tokens: 1_000 } },
    {},
    { inject: { timesOut, ...inject } },
  );
  const { backend, operator, service } = shop;
  await operator("PUT /plans/free", { name: "Free", limits: { tokens: 1 } });
  const { executor, catalog, storage } = backend.engine.runtime;
  return {
    ...shop,
    unfinished: () => unfinishedWork(storage),
    reviews: () => backend.readAll<Row>("reviews"),
    statesOf: async (path: string) =>
      (await backend.readAll<Row>("_scheduled_functions"))
        .filter(({ name }) => displayPath(name) === path)
        .map(({ state }) => state.kind),
    changePlanIn: (ms: number) =>
      service("PUT /customers/acme", {
        nextPlan: { plan: "free", at: new Date(backend.nowMs() + ms).toISOString() },
      }),
    /** Inserts finished scheduled calls, as the scheduler would have left them. */
    addCalls: (path: string, args: JsonObject, kind: "failed" | "success", count = 1) =>
      executor.mutation(async (tx) => {
        for (let made = 0; made < count; made++) {
          const id = insertJob(tx, catalog, path.replace(":", ".js:"), args, tx.nowMs);
          const state = kind === "failed" ? { kind, error: "Server Error" } : { kind };
          setJobState(tx, catalog, readJob(tx, catalog, id)!, state, tx.nowMs);
        }
      }),
  };
}

test.each([
  "tombstone:revokeKeys",
  "tombstone:disableLinks",
  "tombstone:eraseReminders",
  "tombstone:eraseEarlierTerms",
  "tombstone:eraseQuantities",
  "tombstone:eraseSummaryLabels",
  "reminders:cancelAll",
])("a deletion finishes after %s times out", async (path) => {
  const { backend, operator, service, acme, ownKey, statesOf, unfinished } = await open({ [path]: 1 });
  const { accountId } = acme;
  await ownKey(acme);
  await operator("PUT /features/projects", { name: "Projects", kind: "quantity" });
  await acme("POST /links", { target: "https://x.test/", title: PRIVATE });
  const dueAtMs = backend.nowMs() + DAY_MS;
  const reminder = { accountId, key: "r", text: PRIVATE, dueAtMs, status: "waiting", deliveryId: null };
  const summary = { accountId, feature: "tokens", cycle: "2026-08", dimension: "metadata.user" };
  const rows = {
    reminders: {
      ...reminder,
      period: "2026-10",
      createdAtMs: 1,
      deliveredAtMs: null,
      cancelledAtMs: null,
      readAtMs: null,
    },
    usageSummaries: {
      ...summary,
      untilCreationTime: 1,
      totalUnits: 0,
      otherUnits: 0,
      groups: [{ key: PRIVATE, units: 0, count: 1 }],
    },
  };
  for (const [table, row] of Object.entries(rows))
    await backend.mutation("testRows:insert", { table, row, times: 1 });
  await backend.advanceMs(MINUTE_MS);
  await service("PUT /customers/acme", { limits: { tokens: 5, projects: 5 } });
  await service("PUT /customers/acme/quantities/projects/first");
  const left = async () => {
    const own = async (table: string) =>
      (await backend.readAll<Row>(table)).filter((row) => JSON.stringify(row).includes(accountId));
    return [
      ...(await own("apiKeys")).filter(({ revokedAtMs }) => revokedAtMs === null),
      ...(await own("reminders")).filter(({ status }) => status === "waiting"),
      ...(await own("earlierTerms")),
      ...(await backend.readAll("quantityItems")),
      ...[...(await own("links")), ...(await own("reminders")), ...(await own("usageSummaries"))].filter(
        (row) => JSON.stringify(row).includes(PRIVATE),
      ),
    ];
  };

  expect(await service("DELETE /customers/acme")).toMatchObject({ status: 200 });
  await backend.advanceMs(0);
  expect(await left()).not.toEqual([]);
  await backend.advanceMs(2 * MINUTE_MS);
  expect(await left()).toEqual([]);
  expect(await statesOf(path)).toEqual(["failed", "success"]);
  expect(unfinished()).toEqual([]);
});

test.each([
  ["soon", 1_000, {}],
  ["long after it was scheduled", HOUR_MS + 1_000, {}],
  ["while recovery and its wake-up time out too", 1_000, { "recovery:run": 2, "wake:run": 6 }],
])(
  "a plan change that times out %s is announced within minutes, once",
  { tags: ["slow"] },
  async (_, inMs, others) => {
    const timeouts: Record<string, number> = { [PLAN_CHANGE]: 1 };
    const { backend, listen, changePlanIn, statesOf, reviews, unfinished } = await open(timeouts);
    const delivered = await listen("plan.changed");
    await changePlanIn(inMs);
    await backend.advanceMs(inMs);
    Object.assign(timeouts, others);
    expect(await delivered()).toEqual([]);
    expect(unfinished()).toEqual([PLAN_CHANGE]);
    await backend.advanceMs(5 * MINUTE_MS);
    expect(await delivered()).toMatchObject([{ plan: "free", previousPlan: "pro" }]);
    await backend.advanceMs(HOUR_MS);
    expect(await delivered()).toHaveLength(1);
    expect(await statesOf(PLAN_CHANGE)).toEqual(["failed", "success"]);
    expect([await reviews(), await backend.readAll("watchedCalls"), unfinished()]).toEqual([[], [], []]);
  },
);

test("the retry of a plan change that was replaced meanwhile changes nothing", async () => {
  const { backend, acme, service, changePlanIn, addCalls, statesOf } = await open();
  await changePlanIn(DAY_MS);
  await addCalls(PLAN_CHANGE, { accountId: acme.accountId }, "failed");
  await backend.advanceMs(3 * MINUTE_MS);
  expect(await statesOf(PLAN_CHANGE)).toEqual(["pending", "failed", "success"]);
  expect(await service("GET /customers/acme")).toMatchObject({ customer: { plan: "pro" } });
});

test.each(["startPlain", "stepPlain", "startHeld", "stepHeld"])(
  "a run of the Lab finishes after %s times out, and counts each step once",
  async (step) => {
    const { backend, statesOf } = await open({ [`labSteps:${step}`]: 1 });
    const { keys, query } = dashboardHelpers(backend);
    const five = { jobs: 5, units: 40_000, limitUnits: 100_000, steps: 4, stepMs: 200 };
    const run = await backend.mutation<object>("lab:start", { ...keys, ...five });
    await backend.advanceMs(3 * MINUTE_MS);
    const { status, plain, held } = await query("lab:get", run);
    expect(await statesOf(`labSteps:${step}`)).toContain("failed");
    expect([status, plain.spentUnits]).toEqual(["finished", plain.started * 40_000]);
    expect(held.started).toBe(2);
    expect(held.spentUnits).toBeLessThanOrEqual(80_000);
  },
);

test("a run of the Lab counts as failed once its step has opened a review", async () => {
  const { backend, reviews } = await open({ "labSteps:stepPlain": Infinity });
  const { keys, query } = dashboardHelpers(backend);
  const one = { jobs: 1, units: 40_000, limitUnits: 100_000, steps: 4, stepMs: 200 };
  const id = await backend.mutation<object>("lab:start", { ...keys, ...one });
  await backend.advanceMs(5 * MINUTE_MS);
  expect(hasLabRunFailed(await query("lab:get", id), backend.nowMs())).toBe(false);
  await backend.advanceMs(10 * MINUTE_MS + 800);
  expect(hasLabRunFailed(await query("lab:get", id), backend.nowMs())).toBe(true);
  expect(await reviews()).toMatchObject([{ subject: "labSteps:stepPlain" }]);
});

test("the Lab's result does not depend on the order of jobs that are due together", async () => {
  const { backend } = await open({}, { shuffle: (due: unknown[]) => due.toReversed() });
  const { keys, query } = dashboardHelpers(backend);
  const five = { jobs: 5, units: 40_000, limitUnits: 100_000, steps: 4, stepMs: 200 };
  const run = await backend.mutation<object>("lab:start", { ...keys, ...five });
  await backend.advanceMs(5_000);
  expect((await query("lab:record", run))[0]).toMatchObject({ side: "held", lane: 4 });
  expect(await query("lab:get", run)).toMatchObject({
    plain: { started: 5, spentUnits: 200_000 },
    held: { started: 2, refused: 3, spentUnits: 80_000 },
  });
});

test.each([
  [false, { status: "completed", usedUnits: 20 }],
  [true, { status: "running", usedUnits: 0 }],
])("a step of the runner is retried, unless its job was killed (%s)", async (isKilled, expected) => {
  const { backend, acme, hold } = await open({ "runner:step": 1 });
  await backend.advanceMs(30_000);
  const { job } = await hold(20, { runner: { steps: 2, stepUnits: 10, stepMs: 1_000 } });
  await backend.advanceMs(1_000);
  if (isKilled) await acme(`POST /jobs/${job.id}/kill`);
  await backend.advanceMs(100_000);
  expect(await backend.readAll("jobs")).toMatchObject([expected]);
});

test(
  "work that keeps failing opens one review, which its success withdraws",
  { tags: ["slow"] },
  async () => {
    const timeouts = { [PLAN_CHANGE]: Infinity };
    const { backend, acme, listen, changePlanIn, reviews, unfinished } = await open(timeouts);
    const delivered = await listen("plan.changed");
    await changePlanIn(1_000);
    await backend.advanceMs(5 * MINUTE_MS);
    expect(await reviews()).toEqual([]);
    await backend.advanceMs(HOUR_MS);
    const detail = expect.stringMatching(/plan change is unfinished.*applyNextPlan.*timed out/);
    expect(await reviews()).toMatchObject([
      { kind: "scheduled_function_failed", status: "open", accountId: acme.accountId, detail },
    ]);
    expect(unfinished()).toEqual([PLAN_CHANGE]);

    // Jump eight days ahead, by which time Convex has deleted its record of the failed call.
    timeouts[PLAN_CHANGE] = 0;
    backend.clock.setMs(backend.nowMs() + 8 * DAY_MS);
    await backend.advanceMs(5 * MINUTE_MS);
    expect(await reviews()).toMatchObject([{ status: "withdrawn" }]);
    expect(await delivered()).toHaveLength(1);
  },
);

test("a review that calls share stays open until the last one succeeds", async () => {
  const timeouts = { "labPurge:removeSurplus": Infinity };
  const { backend, addCalls, reviews } = await open(timeouts);
  await addCalls("labPurge:removeSurplus", {}, "failed");
  await addCalls("labPurge:removeSurplus", { unknown: true }, "failed");
  await backend.advanceMs(30 * MINUTE_MS);
  timeouts["labPurge:removeSurplus"] = 0;
  await backend.advanceMs(30 * MINUTE_MS);
  expect(await backend.readAll("watchedCalls")).toHaveLength(1);
  expect(await reviews()).toMatchObject([{ status: "open", accountId: null }]);
});

test(
  "a function that no longer exists opens a review, and accepting it stops the retries",
  { tags: ["slow"] },
  async () => {
    const { backend, operator, addCalls, reviews, unfinished } = await open();
    await addCalls("gone:run", {}, "failed");
    await backend.advanceMs(15 * MINUTE_MS);
    const [review] = await reviews();
    expect(review).toMatchObject({ status: "open", subject: "gone:run" });
    await operator(`POST /ops/reviews/${review!._id}/decide`, { decision: "accept", note: "obsolete" });
    await backend.advanceMs(HOUR_MS);
    expect(await reviews()).toMatchObject([{ status: "decided" }]);
    expect([await backend.readAll("watchedCalls"), unfinished()]).toEqual([[], []]);
  },
);

test("a retry that fails just before its review is accepted is the last one", async () => {
  const { backend, operator, changePlanIn, reviews, statesOf } = await open({ [PLAN_CHANGE]: Infinity });
  await changePlanIn(1_000);
  for (let minute = 0; minute < 60 && (await statesOf(PLAN_CHANGE)).length < 5; minute++)
    await backend.advanceMs(MINUTE_MS);
  const [review] = await reviews();
  await operator(`POST /ops/reviews/${review!._id}/decide`, { decision: "accept", note: "obsolete" });
  await backend.advanceMs(30 * MINUTE_MS);
  expect(await statesOf(PLAN_CHANGE)).toHaveLength(5);
});

test.each(["tombstone:disableLinks", "reminders:cancelAll"])(
  "accepting the review of %s does not abandon a deletion",
  { tags: ["slow"] },
  async (path) => {
    const timeouts = { [path]: Infinity };
    const { backend, operator, service, reviews, statesOf } = await open(timeouts);
    await service("DELETE /customers/acme");
    await backend.advanceMs(15 * MINUTE_MS);
    const [review] = await reviews();
    await operator(`POST /ops/reviews/${review!._id}/decide`, { decision: "accept", note: "seen" });
    await backend.advanceMs(20 * MINUTE_MS);
    expect(await reviews()).toMatchObject([{ status: "decided" }, { status: "open" }]);
    timeouts[path] = 0;
    await backend.advanceMs(20 * MINUTE_MS);
    expect((await statesOf(path)).at(-1)).toBe("success");
    expect(await reviews()).toMatchObject([{ status: "decided" }, { status: "withdrawn" }]);
  },
);

test("identical calls that keep failing share their retries", async () => {
  const path = "billing/invoiceReader:run";
  const timeouts = { [path]: Infinity };
  const { backend, addCalls, reviews, statesOf } = await open(timeouts);
  await addCalls(path, {}, "failed", 30);
  await backend.advanceMs(15 * MINUTE_MS);
  const before = (await statesOf(path)).length;
  await backend.advanceMs(20 * MINUTE_MS);
  expect(await statesOf(path)).toHaveLength(before + 1);
  timeouts[path] = 0;
  await backend.advanceMs(20 * MINUTE_MS);
  expect(await reviews()).toMatchObject([{ status: "withdrawn" }]);
});

test.each(
  PERIODIC_WORKERS.filter(({ dailyAt }) => dailyAt).flatMap((worker) =>
    [0, 1, 2].map((failures) => ({ ...worker, failures })),
  ),
)("the daily $name runs within minutes, once, after $failures timeouts", async (worker) => {
  const { backend, statesOf } = await open({ [worker.path]: worker.failures });
  const dueAtMs = backend.nowMs() + msUntilDailyRun(worker, backend.nowMs());
  // Jump to 40 minutes before this worker is due. That is before the day's first daily worker, so the jump starts none
  // of them.
  backend.clock.setMs(dueAtMs - 40 * MINUTE_MS);
  await backend.advanceMs(HOUR_MS);
  const run = (await backend.readAll<Row & { lastGoodAtMs: number }>("runs")).find(
    ({ name }) => name === worker.name,
  );
  expect(run?.lastGoodAtMs).toBeGreaterThanOrEqual(dueAtMs);
  // A call that a cron makes has no row in the table of scheduled functions.
  expect(await statesOf(worker.path)).toEqual([[], ["success"], ["failed", "success"]][worker.failures]);
});

test(
  "a daily run is not added in a new deployment, or while its cron can still start it",
  { tags: ["slow"] },
  async () => {
    const timeouts: Record<string, number> = {};
    const { backend, statesOf } = await open(timeouts);
    await backend.advanceMs(HOUR_MS);
    expect(await statesOf("reconciler:run")).toEqual([]);
    // After downtime, two things are due at once: the daily cron, and the check that starts missed runs.
    timeouts["reconciler:run"] = 1;
    backend.clock.setMs(backend.nowMs() + 2 * DAY_MS);
    await backend.advanceMs(0);
    expect(await statesOf("reconciler:run")).toEqual([]);
    await backend.advanceMs(HOUR_MS);
    expect(await statesOf("reconciler:run")).toEqual(["success"]);
  },
);

// The embedded engine's creation times are unique, so this test uses a stub of Convex's table of scheduled functions.
test("the scan does not stop between calls that have the same creation time", async () => {
  const positions: unknown[] = [];
  const db = {
    query: () => ({ first: async () => null }),
    insert: async (_: string, row: unknown) => positions.push(row),
    system: { query: () => ({ withIndex: () => [1, 2, 2].map((_creationTime) => ({ _creationTime })) }) },
  };
  expect(await scanCalls({ db } as never, HOUR_MS, 2)).toEqual({
    calls: [{ _creationTime: 1 }],
    hasMore: true,
  });
  expect(positions).toEqual([{ untilCreationTime: 1 }]);
});

test(
  "failures among more calls than one transaction reads are each retried once",
  { tags: ["slow"] },
  async () => {
    const { backend, addCalls, statesOf } = await open();
    await addCalls("alerts:sendAll", { alertIds: [] }, "success", 900);
    await addCalls("labPurge:removeSurplus", {}, "failed", 250);
    await backend.advanceMs(2 * MINUTE_MS);
    expect(await statesOf("labPurge:removeSurplus")).toHaveLength(500);
    await backend.advanceMs(10 * MINUTE_MS);
    expect(await statesOf("labPurge:removeSurplus")).toHaveLength(500);
    expect(await backend.readAll("watchedCalls")).toEqual([]);
  },
);

test("a failure is found after the clock was set back", async () => {
  const { backend, addCalls } = await open();
  await addCalls("labPurge:removeSurplus", {}, "failed");
  const dataFile = join(tempFolder(), "copy.sqlite");
  await backend.engine.backUp(dataFile);
  const { backend: earlier } = await openProduct({ dataFile, startMs: backend.nowMs() - DAY_MS });
  await earlier.advanceMs(5 * MINUTE_MS);
  const calls = await earlier.readAll<Row>("_scheduled_functions");
  expect(
    calls.filter(({ name }) => name === "labPurge.js:removeSurplus").map(({ state }) => state.kind),
  ).toEqual(["failed", "success"]);
});

test("successful calls trigger no recovery run", async () => {
  const { backend, addCalls, statesOf } = await open();
  await backend.advanceMs(5 * MINUTE_MS);
  const before = await statesOf("recovery:run");
  await addCalls("labPurge:removeSurplus", {}, "success", 50);
  await backend.advanceMs(HOUR_MS);
  expect(await statesOf("recovery:run")).toEqual(before);
});

test.each(["engineRoomSteps:drive", "ops:runStep"])(
  "%s, which can have had effects, is not repeated",
  async (path) => {
    const { backend, addCalls, statesOf, reviews } = await open();
    await addCalls(path, {}, "failed");
    await backend.advanceMs(30 * MINUTE_MS);
    expect([await statesOf(path), await reviews()]).toEqual([["failed"], []]);
  },
);

test.each([
  ["running", ["failed", "success"]],
  ["failed", ["failed"]],
])("a worker's step is retried only if its run is left %s", async (status, states) => {
  const path = "billing/stripeEvents:compareLinks";
  const { backend, addCalls, statesOf } = await open();
  await backend.mutation("lib/runs:begin", { name: "stripeSearch" });
  await addCalls(path, { cursor: null }, "failed");
  if (status === "failed")
    await backend.mutation("lib/runs:finish", { name: "stripeSearch", status, counts: {} });
  await backend.advanceMs(5 * MINUTE_MS);
  expect(await statesOf(path)).toEqual(states);
});

/** Before you add an action here, make sure that a repeat cannot charge, send or report anything twice. */
const SAFE_TO_REPEAT = [
  // These actions take a lease, and read Stripe before they write to it.
  "billing/autoTopUpRuns:run",
  "billing/invoiceReader:run",
  "billing/stripeSync:afterEdit",
  // These actions copy the current state, so a repeat is harmless.
  "billing/stripeEvents:copyEmail",
  "drift:checkOne",
  "limits:readForRunningJobs",
  "limits:readInBackground",
  "model/providers/syncAgreements:run",
];

/**
 * Actions that are started only by a cron, or by a caller that waits for the result. They are never scheduled, so
 * recovery never retries them.
 */
const NEVER_SCHEDULED = [
  "audit:run",
  "billing/stripeEvents:apply",
  "drift:run",
  "model/customers/customerLink:put",
  "model/subscriptions/hosted/billingPortal:openPortal",
  "model/subscriptions/hosted/cancellation:set",
  "model/subscriptions/hosted/purchase:buy",
  "model/subscriptions/operatorActions:cancelSubscription",
  "model/subscriptions/operatorActions:changeSubscription",
  "model/subscriptions/operatorActions:checkCustomer",
  "model/subscriptions/operatorActions:createCheckoutLink",
  "model/subscriptions/operatorActions:endSubscription",
  "stripe:read",
  "stripe:send",
];

test("every internal action has a rule for its retries, and every rule names a function", async () => {
  const { functions } = (await open()).backend.engine.runtime.modules;
  const ruled = [
    ...NEVER_RETRIED_FUNCTIONS,
    ...Object.keys(WORKER_OF_STEP),
    ...SAFE_TO_REPEAT,
    ...NEVER_SCHEDULED,
  ];
  const actions = [...functions].flatMap(([path, { kind, isPublic }]) =>
    kind === "action" && !isPublic ? displayPath(path) : [],
  );
  expect(actions).toContain("drift:checkOne");
  expect(actions.filter((path) => !ruled.includes(path))).toEqual([]);
  expect([...functions.keys()].map(displayPath)).toEqual(expect.arrayContaining(ruled));
});
