import { expect, test } from "vitest";
import { RUNNING_CHILDREN_MAX } from "../../../lib/rules/gate/runs.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

const PRICED = { currency: "USD", prices: { tokens: "0.01" } };
const TOKENS = { input: 1, cacheRead: 0, cacheWrite: 0, output: 1, reasoning: 0 };
type Started = { job: { id: string } };

async function openRun(plan: object = {}, units = 12_000, fields: object = {}) {
  const product = await openPricedProduct({ limits: { tokens: 20_000 }, ...plan }, { jobsPerMinute: 10_000 });
  const { acme, hold } = product;
  const run = await hold(units, fields);
  expect(run.status).toBe(201);
  const read = async ({ job }: Started = run) => (await acme(`GET /jobs/${job.id}`)).job;
  return {
    ...product,
    run,
    read,
    child: (childUnits: number, more: object = {}) => hold(childUnits, { parentJobId: run.job.id, ...more }),
    charge: ({ job }: Started, step: number, stepUnits: number) =>
      acme(`POST /jobs/${job.id}/charge`, { step, units: stepUnits, fence: 1 }),
    keep: (body: object = {}) => acme(`POST /jobs/${run.job.id}/keys`, body),
    refund: ({ job }: Started = run) => acme("POST /usage/refunds", { jobId: job.id }),
    /** The units that the run can still lend, and the customer's free units. */
    async free(this: void) {
      const { status, heldUnits, usedUnits, children } = await read();
      const lendable = heldUnits - usedUnits - (children?.heldUnits ?? 0) - (children?.usedUnits ?? 0);
      return [status === "running" ? lendable : 0, (await product.usage()).freeUnits];
    },
  };
}

test("children take their holds from the run, return what they do not use, and are refunded with it", async () => {
  const { run, child, settle, free, refund, read, backend } = await openRun();
  expect(await free()).toEqual([12_000, 8_000]);
  const [a, b] = [await child(7_000), await child(3_000)];
  expect(a.job).toMatchObject({ parentJobId: run.job.id, heldUnits: 7_000 });
  expect(await free()).toEqual([2_000, 8_000]);
  const numbers = { parentJobId: run.job.id, limitUnits: 12_000 };
  expect(await child(4_000)).toMatchObject({
    code: "held_by_running_jobs",
    freeUnits: 2_000,
    heldUnits: 10_000,
    ...numbers,
  });
  await settle(a, 1_500);
  expect(await free()).toEqual([7_500, 8_000]);
  expect(await child(11_000)).toMatchObject({ code: "limit_reached", usedUnits: 1_500, ...numbers });
  expect(await refund()).toMatchObject({ code: "job_running" });
  await settle(run, 0);
  expect(await free()).toEqual([0, 15_500]);
  expect(await child(1, { allowEmptyHold: true })).toMatchObject({
    code: "limit_reached",
    detail: expect.stringContaining("ended"),
  });
  expect(await refund()).toMatchObject({ code: "job_running" });
  await settle(b, 2_000);
  expect(await free()).toEqual([0, 16_500]);
  expect(await read()).toMatchObject({
    heldUnits: 12_000,
    usedUnits: 0,
    returnedUnits: 8_500,
    children: { count: 2, runningCount: 0, heldUnits: 0, usedUnits: 3_500 },
  });
  expect(await refund()).toMatchObject({ refund: { refundedUnits: 3_500 }, replayed: false });
  expect(await refund()).toMatchObject({ refund: { refundedUnits: 3_500 }, replayed: true });
  expect(await free()).toEqual([0, 20_000]);
  // A stored refusal would send the limit's webhook and start an automatic top-up.
  expect(await backend.readAll("refusals")).toEqual([]);
});

test("a parent that cannot have this child is refused, and nothing is held", async () => {
  const { run, child, hold, acme, customer, ownKey, usage } = await openRun();
  const own = await ownKey(acme);
  const other = await customer("other", { plan: "pro" });
  const under = ({ job }: Started) => ({ parentJobId: job.id });
  const first = await child(10, { key: "first" });
  const labels = Object.fromEntries(Array.from({ length: 10 }, (_, index) => [`label${index}`, "x"]));
  const parents = {
    own: await own("POST /jobs", { key: "own", units: 10 }),
    second: await hold(10),
    labelled: await hold(10, { metadata: labels }),
    runner: await hold(10, { runner: { steps: 1, stepUnits: 1, stepMs: 10_000 } }),
  };
  const before = (await usage()).heldUnits;
  const results = {
    customerKey: await own("POST /jobs", { key: "k", units: 1, ...under(run) }),
    otherCustomer: await other("POST /jobs", { key: "k", units: 1, ...under(run) }),
    unknown: await hold(1, { parentJobId: "nothing" }),
    grandchild: await hold(1, under(first)),
    startedByCustomer: await hold(1, under(parents.own)),
    otherFeature: await child(1, { feature: "images" }),
    tooManyLabels: await hold(1, { ...under(parents.labelled), metadata: { model: "m" } }),
    runner: await hold(1, under(parents.runner)),
    otherParent: await hold(10, { key: "first", ...under(parents.second) }),
    noParent: await hold(10, { key: "first" }),
    preview: await acme("POST /jobs/preview", { units: 1, ...under(run) }),
    list: await other(`GET /jobs?parentJobId=${run.job.id}`),
    replay: await child(10, { key: "first" }),
  };
  expect(Object.fromEntries(Object.entries(results).map(([name, { status }]) => [name, status]))).toEqual({
    customerKey: 403,
    otherCustomer: 404,
    unknown: 404,
    grandchild: 400,
    startedByCustomer: 400,
    otherFeature: 400,
    tooManyLabels: 400,
    runner: 400,
    otherParent: 409,
    noParent: 409,
    preview: 400,
    list: 404,
    replay: 200,
  });
  expect((await usage()).heldUnits).toBe(before);
});

test("a child has its parent's feature and labels, apart from the model", async () => {
  const { child } = await openRun({ limits: { images: 9 } }, 9, {
    feature: "images",
    metadata: { member: "ann", model: "a" },
  });
  expect((await child(1, { metadata: { member: "bob", model: "b", step: "1" } })).job).toMatchObject({
    feature: "images",
    metadata: { member: "ann", model: "b", step: "1" },
  });
  expect((await child(1)).job.metadata).toEqual({ member: "ann" });
});

test("only a service key sees the cost of a run, which includes a cost that is reported late", async () => {
  const { run, child, acme, ownKey, read, backend, keep } = await openRun();
  await keep();
  const settleWithCost = ({ job }: Started, cost: string) =>
    acme(`POST /jobs/${job.id}/settle`, {
      outcome: "completed",
      usedUnits: 5,
      model: { name: "m", tokens: TOKENS, cost },
    });
  const [a, late] = [await child(10), await child(10)];
  await settleWithCost(a, "0.1");
  await backend.advanceMs(3 * MINUTE_MS);
  await settleWithCost(late, "0.2");
  expect((await read()).children).toMatchObject({ cost: "0.3", usedUnits: 5 });
  expect((await (await ownKey(acme))(`GET /jobs/${run.job.id}`)).job.children).not.toHaveProperty("cost");
  const listed = async (query: string) =>
    (await acme(`GET /jobs?parentJobId=${run.job.id}${query}`)).jobs.map(({ id }: { id: string }) => id);
  expect([await listed(""), await listed("&status=expired")]).toEqual([
    [late.job.id, a.job.id],
    [late.job.id],
  ]);
});

test("a child extends from its parent only, and a parent extends from the customer", async () => {
  const { run, child, extend, acme, free } = await openRun();
  const a = await child(11_000);
  expect((await extend(a, 1_000)).job.heldUnits).toBe(12_000);
  expect(await extend(a, 1)).toMatchObject({ code: "limit_reached", parentJobId: run.job.id });
  const grow = () => acme(`POST /jobs/${run.job.id}/extend`, { units: 500, heldUnits: 12_000, fence: 1 });
  expect([(await grow()).job.heldUnits, (await grow()).job.heldUnits]).toEqual([12_500, 12_500]);
  expect(await free()).toEqual([500, 7_500]);
  expect(await extend(run, 7_501)).toMatchObject({ code: "limit_reached" });
});

test("a parent's charge waits for its children, and is capped only by what they have used", async () => {
  const { run, child, charge, settle, usage } = await openRun({}, 100);
  await charge(run, 1, 10);
  expect(await child(91)).toMatchObject({ code: "limit_reached" });
  const a = await child(90);
  for (const units of [50, 500])
    expect(await charge(run, 2, units)).toMatchObject({ code: "held_by_running_jobs", freeUnits: 0 });
  await settle(a, 30);
  expect(await charge(run, 2, 50)).toMatchObject({ chargedUnits: 50, capped: false });
  expect(await charge(run, 3, 50)).toMatchObject({ chargedUnits: 10, capped: true });
  expect(await usage()).toMatchObject({ usedUnits: 100, heldUnits: 0 });
});

test.each([
  ["a sibling", ({ child }) => child(100), { status: 201 }],
  ["the parent's charge", ({ run, charge }) => charge(run, 1, 100), { chargedUnits: 100 }],
  ["the parent's settlement", ({ run, settle }) => settle(run, 100), { job: { usedUnits: 100 } }],
] satisfies [string, (run: Awaited<ReturnType<typeof openRun>>) => unknown, object][])(
  "an expired child's hold goes to %s, and does not show as free",
  async (_name, act, result) => {
    const opened = await openRun({}, 100);
    await opened.child(100, { leaseMs: 10_000 });
    opened.backend.clock.setMs(opened.backend.nowMs() + 10_000);
    expect((await opened.usage()).freeUnits).toBe(19_900);
    expect(await act(opened)).toMatchObject(result);
  },
);

test("a child and its parent that expire in one sweep release the whole hold", async () => {
  const { child, charge, backend, usage, read } = await openRun({}, 12_000, { leaseMs: 11_000 });
  await charge(await child(7_000, { leaseMs: 10_000 }), 1, 40);
  backend.clock.setMs(backend.nowMs() + 12_000);
  await backend.advanceMs(MINUTE_MS);
  expect(await read()).toMatchObject({ status: "expired", returnedUnits: 11_960 });
  expect(await usage()).toMatchObject({ usedUnits: 40, heldUnits: 0 });
});

test("a key keeps its job through heartbeats and sweeps, and ends with the job", async () => {
  const { run, keep, acme, backend, read, client, child, ownKey } = await openRun();
  const keptUntilMs = backend.nowMs() + HOUR_MS;
  const { secret, job } = await keep();
  expect(job).toMatchObject({ keptUntilMs, leaseExpiresAtMs: keptUntilMs });
  await keep({ keepForMs: 0 });
  await acme(`POST /jobs/${run.job.id}/heartbeat`, { fence: 1 });
  await backend.advanceMs(10 * MINUTE_MS);
  expect(await read()).toMatchObject({ status: "running", leaseExpiresAtMs: keptUntilMs });
  const refused = [
    await client(secret)("GET /usage"),
    await client(secret)("GET /customers"),
    await (await ownKey(acme))(`POST /jobs/${run.job.id}/keys`, {}),
    await keep({ keepForMs: DAY_MS + 1 }),
    await acme(`POST /jobs/${(await child(1)).job.id}/keys`, {}),
  ];
  expect(refused.map(({ status }) => status)).toEqual([403, 403, 403, 400, 400]);
  backend.clock.setMs(keptUntilMs);
  expect(await keep()).toMatchObject({ code: "not_running", job: { status: "expired" } });
  expect(await backend.readAll("jobKeys")).toEqual([]);
});

test("after the clock is set back, a kept job lasts at most another day", async () => {
  const { run, keep, backend, read } = await openRun();
  await keep();
  const aheadMs = backend.nowMs() + 20 * DAY_MS;
  await backend.patchRow(run.job.id, { keptUntilMs: aheadMs, leaseExpiresAtMs: aheadMs });
  await backend.advanceMs(MINUTE_MS);
  expect((await read()).leaseExpiresAtMs).toBeLessThanOrEqual(backend.nowMs() + DAY_MS);
});

test("a run keeps its price and budget after a move to a free plan with a lower limit", async () => {
  const { child, settle, operator, service, line, backend } = await openRun(PRICED);
  await operator("PUT /plans/free", { name: "Free", limits: { tokens: 10 } });
  await backend.advanceMs(1_000);
  await service("PUT /customers/acme", { plan: "free" });
  await backend.advanceMs(1_000);
  await settle(await child(5_000), 5_000);
  expect(await line()).toMatchObject({ units: 5_000, amount: "50" });
});

test("a run goes on in its own cycle's budget after the cycle has ended", async () => {
  const { hold, settle, jumpTo, usage, acme, extend } = await openPricedProduct({ limits: { tokens: 100 } });
  await jumpTo("2026-11-10T11:59Z");
  const run = await hold(100);
  await acme(`POST /jobs/${run.job.id}/keys`, {});
  await jumpTo("2026-11-10T12:30Z");
  const child = await hold(50, { parentJobId: run.job.id });
  expect((await extend(child, 50)).job).toMatchObject({ cycle: "2026-10", heldUnits: 100 });
  await settle(child, 100);
  expect(await usage()).toMatchObject({ cycle: { name: "2026-11" }, freeUnits: 100 });
});

test("a run spends a grant that it holds, even after the grant is revoked", async () => {
  const { hold, settle, grant, service, grantOf } = await openPricedProduct({ limits: { tokens: 100 } });
  await grant("pack", 200);
  const run = await hold(300);
  await service("DELETE /customers/acme/grants/pack");
  for (const units of [60, 90, 150]) {
    const { job } = await settle(await hold(150, { parentJobId: run.job.id }), units);
    expect(job).toMatchObject({ usedUnits: units, overCapUnits: 0 });
  }
  expect(await grantOf("pack")).toMatchObject({ usedUnits: 200, heldUnits: 0 });
});

test("a cap by model counts each child under its model, and can refuse it", async () => {
  const caps = [{ key: "model", units: 1_000, per: "day", by: "model", overrides: { large: 100 } }];
  const { run, child, settle, usage, hold } = await openRun({ caps }, 1_000);
  const large = { metadata: { model: "large" } };
  const a = await child(80, large);
  expect(await child(30, large)).toMatchObject({ code: "held_by_running_jobs", cap: { value: "large" } });
  // The run's window stays held, because the child may return these units.
  expect(await hold(80)).toMatchObject({ code: "held_by_running_jobs", cap: { value: null } });
  await settle(a, 75);
  expect(await child(30, large)).toMatchObject({ code: "limit_reached", cap: { value: "large" } });
  const b = await child(200, { metadata: { model: "small" } });
  await settle(run, 5);
  await settle(b, 20);
  expect((await usage()).caps).toMatchObject([
    { value: null, usedUnits: 5, heldUnits: 0 },
    { value: "large", usedUnits: 75, heldUnits: 0 },
    { value: "small", usedUnits: 20, heldUnits: 0 },
  ]);
});

test("a child whose model has used up its cap on the plan's units still gets the run's prepaid units", async () => {
  const caps = [
    { key: "model", units: 100, per: "day", by: "model", counts: "plan", overrides: { large: 10 } },
  ];
  const { hold, settle, grant, line } = await openPricedProduct({ limits: { tokens: 100 }, caps });
  await grant("pack", 50);
  const run = await hold(150);
  const child = await hold(150, { acceptUnits: 1, parentJobId: run.job.id, metadata: { model: "large" } });
  expect(child.job.heldUnits).toBe(60);
  await settle(child, 60);
  expect(await line()).toMatchObject({ units: 10, prepaidUnits: 50 });
});

test("children count toward the job rate, and only the parent toward maxRunningJobs", async () => {
  const { run, child, hold, service, backend, read } = await openRun({ maxRunningJobs: 2 });
  const statuses = [await child(1), await child(1), await hold(1), await hold(1), await child(1)];
  expect(statuses.map(({ status }) => status)).toEqual([201, 201, 201, 429, 201]);
  const children = { ...(await read()).children, lentUnits: 3 };
  await backend.patchRow(run.job.id, { children: { ...children, runningCount: RUNNING_CHILDREN_MAX } });
  expect(await child(1)).toMatchObject({ code: "too_many_running_jobs" });
  await service("PUT /customers/acme", { jobsPerMinute: 0 });
  expect(await child(1)).toMatchObject({ code: "rate_limited" });
});

test("an automatic hold for a run includes its children's usage", async () => {
  const { run, child, settle, acme } = await openRun();
  for (const units of [300, 400]) await settle(await child(500), units);
  await settle(run, 0);
  expect((await acme("POST /jobs", { key: "next", units: "auto", fallbackUnits: 5 })).job.heldUnits).toBe(
    700,
  );
});

test("the refund of a run spans transactions, and includes a child that was already refunded", async () => {
  const { run, child, settle, refund, usage, free } = await openRun();
  const children = await Promise.all(Array.from({ length: 101 }, () => child(10)));
  await Promise.all(children.map((each) => settle(each, 10)));
  await refund(children[0]);
  expect(await free()).toEqual([10_990, 8_010]);
  await settle(run, 7);
  expect(await refund()).toMatchObject({ refund: { refundedUnits: 1_017, units: 1_017 }, replayed: false });
  expect(await refund()).toMatchObject({ refund: { refundedUnits: 1_017 }, replayed: true });
  expect((await usage()).usedUnits).toBe(0);
});

test("a run whose lease has ended lends nothing, even before the sweep", async () => {
  const { run, child, read, backend } = await openRun({}, 12_000, { leaseMs: 10_000 });
  backend.clock.setMs(run.job.leaseExpiresAtMs);
  expect((await read()).status).toBe("running");
  expect(await child(1)).toMatchObject({ code: "limit_reached", freeUnits: 0 });
});

test("the child of an ended run is not told to wait for the job rate", async () => {
  const { run, child, settle, service } = await openRun();
  await service("PUT /customers/acme", { jobsPerMinute: 1 });
  expect(await child(1)).toMatchObject({ code: "rate_limited" });
  await settle(run, 0);
  expect(await child(1)).toMatchObject({ code: "limit_reached" });
});

test("a run totals its children's unbilled usage once, also after it has ended", async () => {
  const { run, child, settle, read, backend } = await openRun();
  const [over, late, later] = [await child(10), await child(10, { leaseMs: 10_000 }), await child(10)];
  await settle(over, 13);
  backend.clock.setMs(late.job.leaseExpiresAtMs);
  for (let count = 0; count < 2; count++) await settle(late, 7);
  await settle(run, 0);
  await backend.advanceMs(3 * MINUTE_MS);
  await settle(later, 4);
  expect((await read()).children).toMatchObject({
    heldUnits: 0,
    usedUnits: 10,
    overCapUnits: 3,
    lateUnits: 11,
  });
});
