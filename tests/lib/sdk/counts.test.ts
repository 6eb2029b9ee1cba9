import { afterAll, beforeAll, expect, test } from "vitest";
import { Holdfast, type PriceList, type RunningJob } from "../../../lib/sdk/index.ts";
import { resultStatuses } from "../../helpers/product.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const pricing = {
  kinds: {
    image: { name: "Images", feature: "tokens", units: 40 },
    speech: { name: "Speech", feature: "tokens", units: 3, per: 1000 },
  },
} satisfies PriceList;
const IMAGES = { kind: "image", count: 3 } as const;
const FAIL_OPEN = { failOpen: true, timeoutMs: 20_000 } as const;

let server: Awaited<ReturnType<typeof startProxiedHoldfast>>;
beforeAll(async () => {
  server = await startProxiedHoldfast();
  await server.operator.call("pushPriceList", pricing);
});
afterAll(() => server.close());

const ENDINGS = [
  { name: "the whole count if it returns", status: "completed", used: 120 },
  { name: "the whole count if it returns after an abort", aborts: true, status: "completed", used: 120 },
  { name: "nothing if it throws", throws: true, status: "failed", used: 0 },
  { name: "nothing if it throws after an abort", aborts: true, throws: true, status: "cancelled", used: 0 },
  { name: "a lower reported count", count: 2, status: "completed", used: 80 },
  { name: "a reported count of 0", count: 0, status: "completed", used: 0 },
  { name: "a reported count although it throws", count: 1, throws: true, status: "failed", used: 40 },
  { name: "no more than its count", count: 5, status: "completed", used: 120 },
];

async function runToEnding(
  client: Holdfast,
  options: { customer: string; failOpen?: boolean },
  { count, aborts, throws }: (typeof ENDINGS)[number],
): Promise<void> {
  const caller = new AbortController();
  const ran = client.run({ ...options, ...IMAGES, signal: caller.signal }, (job) => {
    if (count !== undefined) job.report({ count });
    if (aborts) caller.abort();
    if (throws) throw new Error("No images");
    return "images";
  });
  expect(await ran.catch(String)).toBe(throws ? "Error: No images" : "images");
}

test.each(ENDINGS)("a job with a count bills $name", async (ending) => {
  const { client, customer, jobs, balance, errors } = await server.createCustomer(1000);
  await runToEnding(client, { customer }, ending);
  const { status, used } = ending;
  expect(await jobs()).toMatchObject([{ status, count: 3, usedCount: used / 40 }]);
  expect(await balance()).toEqual({ used, held: 0 });
  expect(errors).toMatchObject((ending.count ?? 0) > 3 ? [{ code: "capped" }] : []);
});

test.each(ENDINGS)("in an outage, a fail-open job with a count bills $name", async (ending) => {
  const { client, customer, jobs, balance, errors } = await server.createCustomer(1000, { retryForMs: 0 });
  await server.whileDown(() => runToEnding(client, { customer, ...FAIL_OPEN }, ending));
  await client.flush();
  expect([await jobs(), await balance(), errors]).toEqual([[], { used: ending.used, held: 0 }, []]);
});

test("in an outage, a fail-open job in units keeps its kind", async () => {
  const { client, customer } = await server.createCustomer(1000, { retryForMs: 0 });
  const options = { customer, kind: "image", units: 500, ...FAIL_OPEN };
  await server.whileDown(() => client.run(options, (job) => job.report(500)));
  await client.flush();
  expect((await client.usage.summary({ customer, groupBy: "kind" })).groups).toMatchObject([
    { key: "image", units: 500 },
  ]);
});

test.each([
  [
    "job",
    (client: Holdfast, customer: string) =>
      client.run({ customer, key: "k", ...IMAGES, ...FAIL_OPEN }, () => 0),
  ],
  [
    "event",
    (client: Holdfast, customer: string) =>
      client.events.record([{ customer, key: "k", ...IMAGES }], FAIL_OPEN),
  ],
])("a fail-open %s under a refunded key reaches onError", async (_, send) => {
  const { client, customer, errors } = await server.createCustomer(1000, { retryForMs: 0 });
  const sendInOutage = async () => {
    await server.whileDown<unknown>(() => send(client, customer));
    await client.flush();
  };
  await sendInOutage();
  await sendInOutage();
  expect(errors).toEqual([]);
  await client.usage.refund({ customer, eventKey: "k" });
  await sendInOutage();
  expect(errors).toMatchObject([{ code: "usage_not_recorded" }]);
});

const MISUSES: [string, (job: RunningJob) => unknown, RegExp][] = [
  ["a charge", (job) => job.charge(1), /use report\(\{ count \}\)/],
  ["a report in units", (job) => job.report(40), /use report\(\{ count \}\)/],
  ["a fractional count", (job) => job.report({ count: 1.5 }), /^count /],
  ["a child", (job) => job.start({ units: 1 }), /cannot have children/],
];

test.each(MISUSES)("a job with a count refuses %s, also in an outage", async (_, work, message) => {
  const { client, customer, balance, errors } = await server.createCustomer(1000, { retryForMs: 0 });
  const run = () => client.run({ customer, ...IMAGES, ...FAIL_OPEN }, work);
  await expect(run()).rejects.toThrow(message);
  await expect(server.whileDown(run)).rejects.toThrow(message);
  await client.flush();
  expect([await balance(), errors]).toEqual([{ used: 0, held: 0 }, []]);
});

test("a job in units refuses a reported count", async () => {
  const { client, customer } = await server.createCustomer(1000);
  const ran = client.run({ customer, units: 10 }, (job) => job.report({ count: 1 }));
  await expect(ran).rejects.toThrow("totalUnits");
});

test("children with counts share the budget of a run", async () => {
  const { client, customer, balance } = await server.createCustomer(1000);
  await client.run({ customer, units: 200 }, async (run) => {
    await run.run(IMAGES, (child) => child.report({ count: 2 }));
    const child = await run.start(IMAGES);
    expect(child.heldUnits).toBe(120);
    await child.settle("completed");
    await expect(run.start({ kind: "image", count: 1 })).rejects.toMatchObject({ code: "limit_reached" });
  });
  expect(await balance()).toEqual({ used: 200, held: 0 });
});

test("a kept job is settled once, with its used count", async () => {
  const { client, customer, balance } = await server.createCustomer(1000);
  const { job } = await client.jobs.hold({ customer, key: "batch", kind: "image", count: 25 });
  expect(await balance()).toEqual({ used: 0, held: 1000 });
  const settle = (used: { usedUnits: number } | { usedCount: number }) =>
    client.jobs.settle(job.id, { customer, outcome: "completed", ...used });
  await expect(settle({ usedUnits: 0 })).rejects.toMatchObject({ code: "invalid" });
  await expect(settle({ usedCount: 0.5 })).rejects.toThrow(RangeError);
  for (const replayed of [false, true]) expect(await settle({ usedCount: 24 })).toMatchObject({ replayed });
  expect(await balance()).toEqual({ used: 960, held: 0 });
});

test("a count that is settled after its lease expired bills nothing, and throws", async () => {
  const { client, customer, balance } = await server.createCustomer(1000);
  const request = { customer, ...IMAGES, leaseMs: 60_000 };
  const { job: kept } = await client.jobs.hold({ ...request, key: "kept", keepForMs: 0 });
  const job = await client.start(request);
  await server.advanceMs(61_000);
  const lost = { code: "lease_lost", job: { status: "expired", lateUnits: 120 } };
  await expect(job.settle("completed")).rejects.toMatchObject(lost);
  const late = client.jobs.settle(kept.id, { customer, outcome: "completed", usedCount: 3 });
  await expect(late).rejects.toMatchObject(lost);
  expect(await balance()).toEqual({ used: 0, held: 0 });
});

test("events take a count, also when they are enforced or queued", async () => {
  const { client, customer, balance, errors } = await server.createCustomer(200, { retryForMs: 0 });
  const speech = { customer, kind: "speech", count: 1001 };
  expect(resultStatuses(await client.events.record([{ ...speech, key: "a" }]))).toEqual(["recorded"]);
  const queued = await server.whileDown(() => client.events.record([{ ...speech, key: "b" }], FAIL_OPEN));
  expect(queued).toEqual({ results: [{ status: "queued" }] });
  await client.flush();
  await client.events.enforce({ customer, ...IMAGES, key: "c" });
  const refused = client.events.enforce({ customer, ...IMAGES, key: "d" });
  await expect(refused).rejects.toMatchObject({ code: "usage_refused" });
  expect([await balance(), errors]).toEqual([{ used: 128, held: 0 }, []]);
});

test("a typed client lists the kinds, and an unknown kind or a second amount does not compile", async () => {
  const { customer } = await server.createCustomer(1000);
  const client = new Holdfast<typeof pricing>(server);
  expect(await client.kinds.list()).toMatchObject({ kinds: [{ key: "image", units: 40 }, { per: 1000 }] });
  expect(await client.run({ customer, kind: "image", count: 3 }, (job) => job.heldUnits)).toBe(120);

  const typo = { customer, key: "k", kind: "imgae", count: 1 } as const;
  // @ts-expect-error Not a kind.
  await expect(client.run(typo, () => 1)).rejects.toThrow("imgae");
  // @ts-expect-error Not a kind.
  await expect(client.jobs.hold(typo)).rejects.toThrow("imgae");
  // @ts-expect-error Not a kind.
  await expect(client.jobs.preview(typo)).rejects.toThrow("imgae");
  // @ts-expect-error Not a kind.
  await expect(client.events.enforce(typo)).rejects.toThrow("imgae");
  // @ts-expect-error Both units and a count.
  await expect(client.start({ customer, kind: "image", count: 1, units: 1 })).rejects.toThrow("units");
});
