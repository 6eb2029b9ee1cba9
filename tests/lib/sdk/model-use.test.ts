import * as ai from "ai";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { holdfastMiddleware, type MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";
import { gatedRequest } from "./gated-model.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { type Reply, startModel } from "./model-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

const USE = { name: "tiny", tokens: { input: 5, cacheRead: 15, cacheWrite: 0, output: 30, reasoning: 0 } };

async function setUp(
  options: Partial<MiddlewareOptions>,
  { reply, send }: { reply?: Reply; send?: typeof fetch } = {},
) {
  const server = await startModel(reply ?? { cachedTokens: 15 });
  onTestFinished(() => server.close());
  const account = await holdfast.createCustomer(10_000, { retryForMs: 0, fetch: send });
  const request = gatedRequest(server.url, { ...account, ...options });
  return {
    ...account,
    call: async () => await ai.streamText({ ...request, onError: () => undefined }).consumeStream(),
  };
}

test.each<[string, MiddlewareOptions["providerCost"], cost: string | undefined, errors: number]>([
  ["no cost", undefined, undefined, 0],
  ["an exact cost", () => "0.0105", "0.0105", 0],
  ["a floating-point cost", ({ outputTokens }) => outputTokens * 0.000_001_1, "0.000033", 0],
  ["an unknown cost", () => undefined, undefined, 0],
  ["an invalid cost", () => Number.NaN, undefined, 1],
  ["a cost function that throws", () => JSON.parse("{"), undefined, 1],
])(
  "the middleware bills a call with %s and records its tokens",
  async (_name, providerCost, cost, failures) => {
    const { call, jobs, client, errors } = await setUp({ providerCost });
    await call();
    await client.flush();
    const [job] = await jobs();
    expect([job?.usedUnits, job?.model, errors.length]).toEqual([50, { ...USE, cost }, failures]);
  },
);

test("providerCost is rejected without a customer, because an account key cannot send a cost", async () => {
  const { client } = await setUp({});
  expect(() => holdfastMiddleware({ client, providerCost: () => "1" })).toThrow(/service key/);
});

test("a fail-open call records its model when Holdfast recovers", async () => {
  const { call, client, customer } = await setUp({ failOpen: true, providerCost: () => "0.5" });
  await holdfast.whileDown(call);
  await client.flush();
  const { entries } = await client.usage.entries({ customer });
  expect(entries).toMatchObject([{ units: 50, origin: { kind: "event" }, model: { ...USE, cost: "0.5" } }]);
});

test("a capped job keeps the model that it reports", async () => {
  const { client, customer, jobs } = await setUp({});
  await client.run({ customer, units: 10, extend: false }, async (job) => {
    await job.charge(11);
    job.report(11, { model: USE });
  });
  expect(await jobs()).toMatchObject([{ status: "capped", usedUnits: 10, lateUnits: 0, model: USE }]);
});

test.each<Reply>([{ status: 400 }, { tokens: 0, ending: "error" }])(
  "a call that is rejected with %j pays no fee per call",
  async (reply) => {
    const { call, jobs, client } = await setUp({ cost: () => 7, providerCost: () => "0.01" }, { reply });
    await call();
    await client.flush();
    expect((await jobs()).map(({ status, usedUnits, model }) => [status, usedUnits, model])).toEqual([
      ["failed", 0, undefined],
    ]);
  },
);

/** Renames `model`, so that the server rejects it as an unknown field. */
const withRejectedModel: typeof fetch = (url, init) =>
  fetch(url, { ...init, body: (init?.body as string | undefined)?.replace('"model":{', '"unknown":{') });

test.each([false, true])(
  "a server that rejects the model field still bills (fail-open: %s)",
  async (failOpen) => {
    const { call, client, balance, errors } = await setUp({ failOpen }, { send: withRejectedModel });
    await (failOpen ? holdfast.whileDown(call) : call());
    await client.flush();
    expect(await balance()).toEqual({ used: 50, held: 0 });
    expect(errors).toMatchObject([{ cause: { message: expect.stringContaining("Unknown field") } }]);
  },
);

test.each([
  [5, "completed", 5],
  [11, "capped", 10],
])("a job that uses %i units and reports an invalid model ends as %s", async (units, status, usedUnits) => {
  const { client, customer, jobs, errors } = await setUp({});
  await client.run({ customer, units: 10, extend: false }, async (job) => {
    await job.charge(units);
    job.report(units, { model: { ...USE, cost: "$1" } });
  });
  await client.flush();
  expect(await jobs()).toMatchObject([{ status, usedUnits }]);
  expect(errors).toMatchObject([{ cause: { code: "invalid" } }]);
});
