import { getFunctionName } from "convex/server";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { BackendError, type ConvexGateway } from "../../../lib/server/backend/convex.ts";
import type { LogEvent } from "../../../lib/server/deps.ts";
import { SettlementRetryQueue } from "../../../lib/server/gateway/settlements.ts";
import { toResponse } from "../../../lib/server/http/messages.ts";
import { handleModelJob } from "../../../lib/server/model-jobs/handler.ts";
import { modelProblems, modelSettingsOf } from "../../../lib/server/model-jobs/settings.ts";
import { processDeps } from "../../../lib/server/process-deps.ts";
import { createCustomer, openSecurityTestBackend } from "../../security/world.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { openReceiver } from "../../helpers/product.ts";
import { type Reply, startModel } from "../sdk/model-server.ts";

const world = await openSecurityTestBackend();
afterAll(() => world.close());
const owner = await createCustomer(world);
const deps = processDeps({ NODE_ENV: "test", CONVEX_URL: world.url, HOLDFAST_SERVER_SECRET: SERVER_SECRET });

async function post(given: {
  reply?: Reply;
  headers?: object;
  body?: object;
  apiKey?: string;
  url?: string;
  convex?: ConvexGateway;
}) {
  const model = await startModel(given.reply ?? {});
  onTestFinished(() => model.close());
  const logged: LogEvent[] = [];
  const pending: Promise<unknown>[] = [];
  const request = new Request("http://localhost/api/model-jobs", {
    method: "POST",
    headers: { "content-type": "application/json", cookie: owner.cookie, ...given.headers },
    body: JSON.stringify({ prompt: "Tell me a story", maxOutputTokens: 100, ...given.body }),
  });
  const answer = await handleModelJob(
    request,
    { ...deps, convex: given.convex ?? deps.convex, log: (event) => logged.push(event) },
    {
      settings: { url: given.url ?? model.url, model: "tiny", apiKey: given.apiKey },
      settlements: new SettlementRetryQueue(null),
      signal: request.signal,
      waitUntil: (promise) => pending.push(promise),
    },
  );
  return { response: toResponse(answer), model, logged, settled: () => Promise.all(pending) };
}

test("the customer cannot settle a prompt for less, with a session or a key", async () => {
  const { response, model, settled } = await post({ reply: { pause: true } });
  const first = await response.body?.getReader().read();
  const { jobId } = JSON.parse(new TextDecoder().decode(first?.value));
  const settle = { jobId, outcome: "cancelled", usedUnits: 0 };
  await world.call("mutation", "gate:settle", { ...settle, sessionId: owner.sessionId }, owner.token);
  await world.call("mutation", "gate:settle", { ...settle, ...owner.keys });
  await expect.poll(() => model.requests).toHaveLength(1);
  model.release();
  await settled();
  expect(await world.inside.query("gate:getJob", { ...owner.keys, jobId })).toMatchObject({
    status: "completed",
    usedUnits: 50,
  });
});

test("a prompt is billed late if its settlement fails", async () => {
  const mutation: ConvexGateway["mutation"] = (...call) =>
    getFunctionName(call[0]) === "gate:settle"
      ? Promise.reject(new BackendError("refused", "refused", { refusedCode: "forbidden" }))
      : deps.convex.mutation(...call);
  const { response, settled } = await post({ convex: { ...deps.convex, mutation } });
  const { jobId } = JSON.parse((await response.text()).split("\n")[0]!);
  await settled();
  expect(await world.inside.query("gate:getJob", { ...owner.keys, jobId })).toMatchObject({
    status: "completed",
    usedUnits: 50,
  });
});

test.each([
  ["no session", { headers: { cookie: "" } }, 401],
  ["an invalid session", { headers: { cookie: "access_token=a.b.c" } }, 401],
  ["another site", { headers: { "sec-fetch-site": "cross-site" } }, 403],
  ["a blank prompt", { body: { prompt: " " } }, 400],
  ["a model chosen by the caller", { body: { model: "large" } }, 400],
  ["an oversized body", { body: { prompt: "x".repeat(2_000_000) } }, 413],
])("rejects %s without calling the model", async (_name, given, status) => {
  const { response, model } = await post(given);
  expect([response.status, model.requests.length]).toEqual([status, 0]);
});

test.each([302, 307])("a prompt follows no %i, and does not keep its connection", async (status) => {
  const [{ url, state, requests }, elsewhere] = await Promise.all([openReceiver(), openReceiver()]);
  Object.assign(state, { status, headers: { location: elsewhere.url } });
  const { response, settled } = await post({ url });
  const { jobId } = JSON.parse((await response.text()).split("\n")[0]!);
  await settled();
  expect(await world.inside.query("gate:getJob", { ...owner.keys, jobId })).toMatchObject({
    status: "failed",
  });
  expect([requests, elsewhere.requests]).toMatchObject([[{ headers: { connection: "close" } }], []]);
});

test("a provider error that quotes the key exposes it neither to the browser nor in the log", async () => {
  const { response, logged } = await post({ reply: { status: 401 }, apiKey: "Scripted" });
  const text = await response.text();
  expect(text).toContain('"type":"error"');
  expect(text).not.toContain("Scripted");
  expect(logged).toEqual([{ event: "model_failed", message: "[key] failure" }]);
});

test.each(["", "/", "/v1", "/v1/", "/v1/chat/completions"])("accepts a model URL that ends in %j", (path) => {
  const env = { HOLDFAST_MODEL_URL: `http://localhost:11434${path}`, HOLDFAST_MODEL: "tiny" };
  expect(modelSettingsOf(env)?.url).toBe("http://localhost:11434/v1");
});

test.each([
  [{}, []],
  [{ HOLDFAST_MODEL_URL: "http://localhost" }, ["HOLDFAST_MODEL"]],
  [{ HOLDFAST_MODEL_URL: "localhost:11434", HOLDFAST_MODEL: "tiny" }, ["HOLDFAST_MODEL_URL"]],
])("names the variables to fix in %j", (env, variables) => {
  expect(Object.entries(modelProblems(env)).flatMap(([name, problem]) => (problem ? [name] : []))).toEqual(
    variables,
  );
});
