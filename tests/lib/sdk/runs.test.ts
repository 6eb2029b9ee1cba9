import * as ai from "ai";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import type { MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";
import { gatedRequest } from "./gated-model.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { INPUT_TOKENS, type Reply, startModel, WORD } from "./model-server.ts";
import { sdkHoldWaits } from "../../../lib/sdk/metering/hold-waits.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

async function setUp(limit: number, ...replies: Reply[]) {
  const server = await startModel(...replies);
  onTestFinished(() => server.close());
  const statuses: number[] = [];
  const waits: { typicalUnits?: number }[] = [];
  const account = await holdfast.createCustomer(limit, {
    async fetch(url, init) {
      const response = await fetch(url, init);
      if (url.endsWith("/jobs") && init.body) waits.push(JSON.parse(init.body as string).wait);
      statuses.push(response.status);
      return response;
    },
  });
  const modelWith = (options: Partial<MiddlewareOptions>) =>
    gatedRequest(server.url, {
      client: account.client,
      countInputTokens: () => INPUT_TOKENS,
      ...options,
    });
  return { ...account, server, modelWith, statuses, waits };
}

test("model calls inside a run of 300 units bill 300 at most", { tags: ["slow"] }, async () => {
  const { client, customer, modelWith, balance } = await setUp(10_000);
  const results = await client.run({ customer, units: 300 }, (parent) => {
    const request = modelWith({ parent });
    return Promise.allSettled(Array.from({ length: 10 }, () => ai.generateText(request)));
  });
  const outcomes = results.map((result): string => ("reason" in result ? result.reason.code : "done"));
  expect(outcomes.toSorted()).toEqual([...Array(6).fill("done"), ...Array(4).fill("limit_reached")]);
  expect(await balance()).toEqual({ used: 300, held: 0 });
});

test.each([
  ["waits for the other call, and is whole", undefined, 80],
  ["takes what is left once maxWaitMs has passed", 20, 30],
])("a call beside another %s", async (_name, maxWaitMs, words) => {
  const { customer, modelWith, server, statuses } = await setUp(170, { pause: true }, { tokens: 80 });
  const request = modelWith({ customer, maxWaitMs });
  const title = ai.streamText(request).text;
  await expect.poll(() => server.requests.length).toBe(1);
  const answer = ai.generateText(request);
  await expect.poll(() => statuses).toContain(402);
  if (maxWaitMs !== undefined) await answer;
  server.release();
  expect([await title, (await answer).text]).toEqual([WORD.repeat(30), WORD.repeat(words)]);
});

test("a job that the middleware has as its parent is not extended, even before the first call", async () => {
  const { client, customer, modelWith, balance } = await setUp(10_000);
  await client.run({ customer, units: 300 }, async (parent) => {
    modelWith({ parent });
    expect(await parent.charge(400)).toEqual({ chargedUnits: 300, capped: true });
  });
  expect(await balance()).toEqual({ used: 300, held: 0 });
});

test("parentJobId makes calls children of a run that another process started", async () => {
  const { client, customer, modelWith } = await setUp(10_000);
  const run = await client.start({ customer, units: 300 });
  expect(() => modelWith({ parent: run.id as never })).toThrow(/parentJobId/);
  expect(() => modelWith({ parent: run, parentJobId: run.id! })).toThrow(/either/);
  const request = modelWith({ customer, parentJobId: run.id! });
  await ai.streamText(request).consumeStream();
  await run.settle("completed");
  expect(await client.jobs.get(run.id!, { customer })).toMatchObject({
    job: { children: { usedUnits: 50 } },
  });
});

test("after a run's signal has aborted, no call or child starts", async () => {
  const { client, customer, modelWith, jobs } = await setUp(10_000);
  const abort = new AbortController();
  await client.run({ customer, units: 300, signal: abort.signal }, async (parent) => {
    const request = modelWith({ parent });
    abort.abort();
    await expect(ai.generateText(request)).rejects.toMatchObject({ name: "AbortError" });
    await expect(parent.start({ units: 1 })).rejects.toMatchObject({ name: "AbortError" });
  });
  expect(await jobs()).toHaveLength(1);
});

test("only a plain call in a run with typical holds sends typicalUnits", async () => {
  const { client, customer, modelWith, waits } = await setUp(1_000_000);
  const sent = async (options: Partial<MiddlewareOptions>, more: object = {}) => {
    const request = modelWith(options);
    await ai.generateText({ ...request, maxOutputTokens: 10_000, ...more });
    return waits.at(-1)!.typicalUnits;
  };
  expect(await sent({ customer })).toBeUndefined();
  expect(await client.run({ customer, units: 50_000 }, (parent) => sent({ parent }))).toBeUndefined();
  await client.run({ customer, units: 500_000, holds: "typical" }, async (parent) => {
    expect(await sent({ parent })).toBe(INPUT_TOKENS + 4_096);
    expect(await sent({ customer, parentJobId: parent.id! })).toBe(INPUT_TOKENS + 4_096);
    const tools = { search: { type: "provider", id: "test.search", args: {} } };
    expect(await sent({ parent }, { tools })).toBeUndefined();
    const pdf = { type: "file", mediaType: "application/pdf", data: new Uint8Array(9_000) };
    const prompt = [{ role: "user", content: [pdf] }];
    expect(await sent({ parent, countInputTokens: undefined }, { prompt })).toBeUndefined();
  });
});

test("a stream that outgrows its typical hold while a sibling holds the rest is whole, and billed", async () => {
  const { client, customer, modelWith, server, jobs, balance } = await setUp(10_000, {
    tokens: 400,
    pause: true,
  });
  await client.run({ customer, units: 1_000, holds: "typical" }, async (parent) => {
    const sibling = await parent.start({ units: 950 });
    const request = modelWith({ parent });
    const { text } = ai.streamText({ ...request, maxOutputTokens: 500 });
    await expect.poll(async () => (await jobs())[2]?.usedUnits, { timeout: 10_000 }).toBe(50);
    await sibling.settle("completed");
    server.release();
    expect(await text).toBe(WORD.repeat(400));
  });
  expect(await balance()).toEqual({ used: 420, held: 0 });
});

test("a typical run bills the whole of a stream that its reader aborted, and starts no more children", async () => {
  const { client, customer, modelWith, server, balance } = await setUp(100_000, {
    tokens: 400,
    pause: true,
  });
  const parent = await client.start({ customer, units: 1_000, holds: "typical" });
  const sibling = await parent.start({ units: 950 });
  const request = modelWith({ parent });
  const abort = new AbortController();
  const consumed = ai
    .streamText({ ...request, maxOutputTokens: 500, abortSignal: abort.signal })
    .consumeStream();
  await expect.poll(() => server.requests.length, { timeout: 10_000 }).toBe(1);
  await sibling.settle("completed");
  abort.abort();
  await consumed;
  const settled = parent.settle("completed");
  await balance();
  const late = parent.start({ units: 1 }).catch((thrown) => thrown);
  server.release();
  await Promise.all([settled, client.flush()]);
  expect(await balance()).toEqual({ used: 420, held: 0 });
  expect(await late).toMatchObject({ code: "limit_reached" });
});

test("a call whose job was ended bills nothing more", async () => {
  const { client, customer, modelWith, server, jobs, balance } = await setUp(10_000, { pause: true });
  await client.run({ customer, units: 300 }, async (parent) => {
    const request = modelWith({ parent, chargeEveryMs: 600_000 });
    const consumed = ai.streamText(request).consumeStream();
    await expect.poll(() => server.requests.length, { timeout: 10_000 }).toBe(1);
    await client.jobs.settle((await jobs())[1]!.id, { customer, outcome: "cancelled", usedUnits: 0 });
    await parent.charge(300);
    server.release();
    await consumed;
  });
  expect(await balance()).toEqual({ used: 300, held: 0 });
});

test.each([
  ["is settled", { code: "limit_reached" }],
  ["is aborted", { name: "AbortError" }],
])("a call that waits for the job rate ends when its run %s", async (ending, error) => {
  const { client, customer, modelWith, statuses } = await setUp(1_000);
  await client.customers.upsert(customer, { jobsPerMinute: 1 });
  const abort = new AbortController();
  const parent = await client.start({ customer, units: 500, signal: abort.signal });
  const request = modelWith({ parent });
  const answer = ai.generateText(request).catch((thrown) => thrown);
  await expect.poll(() => statuses).toContain(429);
  if (ending === "is aborted") abort.abort();
  else await parent.settle("completed");
  expect(await answer).toMatchObject(error);
  await parent.settle("completed");
});

test("a waiting call ends when its signal aborts", async () => {
  const { client, customer, modelWith, jobs } = await setUp(100);
  const other = await client.start({ customer, units: 100 });
  const request = modelWith({ customer });
  await expect(ai.generateText({ ...request, abortSignal: AbortSignal.timeout(50) })).rejects.toMatchObject({
    name: "TimeoutError",
  });
  await other.settle("completed");
  expect(await jobs()).toHaveLength(1);
});

test("a run with children is capped at its hold instead of extending it", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(1_000);
  await client.run({ customer, units: 100 }, async (job) => {
    await job.run({ units: 10 }, (child) => child.charge(60));
    expect(await job.charge(50)).toEqual({ chargedUnits: 40, capped: true });
  });
  expect(await balance()).toEqual({ used: 100, held: 0 });
});

test.each(["charge", "report"] as const)(
  "a parent's %s waits while a child holds the units",
  async (method) => {
    const { client, customer, balance } = await holdfast.createCustomer(1_000);
    await client.run({ customer, units: 100 }, async (job) => {
      const child = await job.start({ units: 100 });
      child.report(20);
      setTimeout(() => void child.settle("completed"), 100);
      await job[method](70);
    });
    expect(await balance()).toEqual({ used: 90, held: 0 });
  },
);

test("during an outage, the child of a held job fails, and the child of a fail-open job is reported later", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(1_000, { retryForMs: 0 });
  const held = await client.start({ customer, units: 100 });
  await holdfast.whileDown(async () => {
    const child = client.start({ customer, units: 10, parentJobId: held.id!, failOpen: true });
    await expect(child).rejects.toMatchObject({ code: "connection_failed" });
    await client.run({ customer, units: 100, failOpen: true }, async (job) => {
      await job.run({ units: 10 }, (each) => each.charge(7));
      await expect(job.createKey()).rejects.toMatchObject({ code: "connection_failed" });
    });
  });
  await Promise.all([held.settle("completed"), client.flush()]);
  expect(await balance()).toEqual({ used: 7, held: 0 });
});

test("createKey returns a secret and keeps the job", async () => {
  const { client, customer } = await holdfast.createCustomer(1_000);
  const { secret, job } = await client.run({ customer, units: 100 }, (run) =>
    run.createKey({ keepForMs: 600_000 }),
  );
  expect([secret.slice(0, 7), job.leaseExpiresAtMs - job.startedAtMs]).toEqual(["hf_job_", 600_000]);
});

test("a run goes on after its charge has waited in vain, and the settlement bills the charge", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(1_000);
  await client.run({ customer, units: 100 }, async (job) => {
    const child = await job.start({ units: 100 });
    const admit = vi
      .spyOn(sdkHoldWaits, "admit")
      .mockImplementationOnce((_owner, { attempt }) => attempt(false));
    onTestFinished(() => admit.mockRestore());
    await expect(job.charge(10)).rejects.toMatchObject({ code: "held_by_running_jobs" });
    await child.settle("completed");
    expect(job.signal.aborted).toBe(false);
  });
  expect(await balance()).toEqual({ used: 10, held: 0 });
});

test("a job is settled for its customer, even if the caller changes the options afterwards", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(1_000);
  const options = { customer, units: 10 };
  const job = await client.start(options);
  options.customer = "other";
  job.report(10);
  await job.settle("completed");
  expect(await balance()).toEqual({ used: 10, held: 0 });
});

test.each(["report", "charge"] as const)(
  "%s does not extend a run whose child was started by its id",
  async (method) => {
    const { client, customer, balance } = await holdfast.createCustomer(1_000);
    await client.run({ customer, units: 16 }, async (run) => {
      const { job } = await client.jobs.hold({ customer, key: "child", units: 12, parentJobId: run.id! });
      await client.jobs.settle(job.id, { customer, outcome: "completed", usedUnits: 12 });
      if (method === "report") run.report(100);
      else await run.charge(100);
    });
    expect(await balance()).toEqual({ used: 16, held: 0 });
  },
);

test("settling by a job's key instead of its id names jobId", async () => {
  const { client, customer } = await holdfast.createCustomer(100);
  const settled = client.jobs.settle("vid_1", { customer, outcome: "completed", usedUnits: 1 });
  await expect(settled).rejects.toMatchObject({
    code: "not_found",
    message: expect.stringContaining("jobId"),
  });
});
