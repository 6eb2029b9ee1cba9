import * as ai from "ai";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { createOpenAI } from "@ai-sdk/openai";
import { afterAll, describe, expect, test } from "vitest";
import { holdfastMiddleware, type MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";
import { refusalOf } from "../../../lib/sdk/index.ts";
import { startProxiedHoldfast } from "../../lib/sdk/holdfast-server.ts";
import {
  formatServerSentEvent,
  type Gateway,
  GREETING_MESSAGES as messages,
  jsonScript,
  openGateway,
  streamScript,
} from "./harness.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

const APIS = ["chat", "responses", "messages"] as const;
type Api = (typeof APIS)[number];
/** Only output has a price in these tests, so the lowered cap equals the limit. */
const LIMIT = 2_000;
const WEIGHTS = { input: "0", output: "1" };
const CUT = {
  code: "limit_reached",
  status: 402,
  maxOutputTokens: LIMIT,
  requestedUnits: 4_000,
  limitUnits: LIMIT,
};
const SCHEMA = { type: "object" as const, properties: {} };

/** Builds an answer that calls a tool. Its arguments are valid, so only Holdfast can keep a client from running it. */
function toolAnswer(api: Api, isCut: boolean, tokens: number) {
  const usage = { input_tokens: 10, output_tokens: tokens };
  const call = { name: "look", arguments: "{}" };
  if (api === "chat") {
    const message = {
      role: "assistant",
      tool_calls: [{ index: 0, id: "c", type: "function", function: call }],
    };
    const ending = { index: 0, finish_reason: isCut ? "length" : "tool_calls" };
    const counts = { usage: { prompt_tokens: 10, completion_tokens: tokens } };
    const events = [
      { choices: [{ index: 0, delta: message }] },
      { choices: [{ ...ending, delta: {} }] },
      { choices: [], ...counts },
      "[DONE]",
    ];
    return { body: { choices: [{ ...ending, message }], ...counts }, events };
  }
  if (api === "responses") {
    const item = { type: "function_call", id: "f", call_id: "c", status: "completed", ...call };
    const details = isCut ? { reason: "max_output_tokens" } : null;
    const body = { id: "r", created_at: 1, model: "gpt", output: [item], usage, incomplete_details: details };
    const place = { item_id: "f", output_index: 0 };
    const events = [
      { type: "response.output_item.added", ...place, item: { ...item, arguments: "" } },
      { type: "response.function_call_arguments.delta", ...place, delta: "{}" },
      { type: "response.function_call_arguments.done", ...place, ...call },
      { type: "response.output_item.done", ...place, item },
      { type: isCut ? "response.incomplete" : "response.completed", response: body },
    ];
    return { body, events };
  }
  const block = { type: "tool_use", id: "c", name: "look", input: {} };
  const ending = { stop_reason: isCut ? "max_tokens" : "tool_use" };
  const message = { type: "message", id: "m", model: "claude", role: "assistant", content: [], usage };
  const events = [
    { type: "message_start", message },
    { type: "content_block_start", index: 0, content_block: block },
    { type: "content_block_delta", index: 0, delta: { type: "input_json_delta", partial_json: "{}" } },
    { type: "content_block_stop", index: 0 },
    { type: "ping" },
    { type: "message_delta", delta: ending, usage },
    { type: "message_stop" },
  ];
  return { body: { ...message, ...ending, content: [block] }, events };
}

interface CallOptions {
  readonly stream?: boolean;
  readonly hasTools?: boolean;
  readonly cap?: number;
}

function send(
  { openai, anthropic }: Gateway,
  api: Api,
  { stream = false, hasTools = true, cap = 4_000 }: CallOptions,
): Promise<unknown> {
  const some = <Tool>(tool: Tool): Tool[] => (hasTools ? [tool] : []);
  const look = { name: "look", parameters: SCHEMA, strict: false };
  if (api === "chat")
    return openai.chat.completions.create({
      model: "gpt",
      messages,
      stream,
      max_tokens: cap,
      tools: some({ type: "function" as const, function: look }),
    });
  if (api === "responses")
    return openai.responses.create({
      model: "gpt",
      input: "Hi",
      stream,
      max_output_tokens: cap,
      tools: some({ type: "function" as const, ...look }),
    });
  return anthropic.messages.create({
    model: "claude",
    messages,
    stream,
    max_tokens: cap,
    tools: some({ name: "look", input_schema: SCHEMA }),
  });
}

async function open(limit: number = LIMIT, fields: object = {}): Promise<Gateway> {
  const gateway = await openGateway({ limit });
  await gateway.putModel("gpt", { weights: WEIGHTS, ...fields });
  await gateway.putModel("claude", { weights: WEIGHTS, protocol: "anthropic", ...fields });
  return gateway;
}

/** Calls the gateway with an official client, and returns what the client received before any error. */
async function receive(gateway: Gateway, api: Api, options: CallOptions) {
  const received: unknown[] = [];
  try {
    const result = await send(gateway, api, options);
    for await (const each of options.stream ? (result as AsyncIterable<unknown>) : [result])
      received.push(each);
    return { text: JSON.stringify(received), error: null };
  } catch (error) {
    return { text: JSON.stringify(received), error };
  }
}

const CLOSING = /tool_calls|\.done|content_block_stop/;
const KINDS = APIS.flatMap((api) => [false, true].map((stream) => ({ api, stream })));

describe.each(KINDS)("the gateway's $api, streamed: $stream", ({ api, stream }) => {
  test.each<[string, isCut: boolean, tokens: number, CallOptions, isRefused: boolean]>([
    ["is cut by a lowered cap", true, LIMIT - 1, {}, true],
    ["fills a lowered cap without saying so", false, LIMIT, {}, true],
    ["fits a lowered cap", false, 50, {}, false],
    ["is cut by its own cap", true, 1_500, { cap: 1_500 }, false],
    ["is cut but has no tools", true, LIMIT, { hasTools: false }, false],
  ])("a call that %s", async (_name, isCut, usedUnits, options, isRefused) => {
    const gateway = await open();
    const { body, events } = toolAnswer(api, isCut, usedUnits);
    gateway.upstream.script = stream ? streamScript(events) : jsonScript(body);
    const { text, error } = await receive(gateway, api, { stream, ...options });
    expect({ refusal: error && refusalOf(error) }).toMatchObject({
      refusal: isRefused ? { ...CUT, usedUnits } : null,
    });
    expect((stream ? CLOSING : /look/).test(text)).toBe(!isRefused);
    expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits });
  });
});

test.each(APIS)(
  "a %s stream that breaks off under a lowered cap does not close its tool call",
  async (api) => {
    const gateway = await open();
    gateway.upstream.script = streamScript(toolAnswer(api, false, 50).events.slice(0, -1), "cut");
    const { text, error } = await receive(gateway, api, { stream: true });
    expect(String(error)).toMatch(/incomplete/);
    expect(text).not.toMatch(CLOSING);
  },
);

test("more content releases a withheld event before the stream ends", async () => {
  const gateway = await open();
  const { events } = toolAnswer("messages", false, 50);
  gateway.upstream.script = streamScript([...events.slice(0, 4), events[1]!], "hang");
  const types: string[] = [];
  for await (const { type } of (await send(gateway, "messages", { stream: true })) as AsyncIterable<{
    type: string;
  }>)
    if (types.push(type) === 5) break;
  expect(types.slice(3)).toEqual(["content_block_stop", "content_block_start"]);
  gateway.upstream.requests[0]!.response.end();
  await gateway.billed();
});

test("a cut call in a run reports the run's totals", async () => {
  const gateway = await open(100_000);
  const { job } = await gateway.acme("POST /jobs", { key: "run", units: LIMIT });
  const { secret } = await gateway.acme(`POST /jobs/${job.id}/keys`, {});
  gateway.upstream.script = jsonScript(toolAnswer("chat", true, LIMIT).body);
  const { error } = await receive(
    { ...gateway, openai: gateway.openai.withOptions({ apiKey: secret }) },
    "chat",
    {},
  );
  expect(refusalOf(error)).toMatchObject({ ...CUT, parentJobId: job.id, usedUnits: LIMIT, freeUnits: 0 });
});

test.each<[limit: number, model: object, CallOptions, neededUnits: number | undefined]>([
  [1_023, {}, {}, 1_024],
  [1_024, {}, {}, undefined],
  [100, {}, { cap: 100 }, undefined],
  [15, {}, { hasTools: false }, 16],
  [100, { minOutputTokens: 100 }, {}, undefined],
  [100, { minOutputTokens: 101 }, { hasTools: false }, 101],
])(
  "with a limit of %i and the settings %j, the call %j is refused for %s units",
  async (limit, fields, options, neededUnits) => {
    const gateway = await open(limit, fields);
    gateway.upstream.script = jsonScript(toolAnswer("chat", false, 5).body);
    const error = neededUnits ? { error: { requestedUnits: neededUnits } } : null;
    expect(await receive(gateway, "chat", options)).toMatchObject({ error });
  },
);

type Provider = (id: string) => Parameters<typeof ai.wrapLanguageModel>[0]["model"];

const PROVIDERS = { chat: createOpenAICompatible, responses: createOpenAI, messages: createAnthropic };

describe("the middleware", () => {
  async function runAgent(api: Api, stream: boolean, isCut: boolean, options: MiddlewareOptions) {
    const { body, events } = toolAnswer(api, isCut, isCut ? LIMIT - 1 : 50);
    const headers = { "content-type": "text/event-stream" };
    const fetch = async () =>
      stream ? new Response(events.map(formatServerSentEvent).join(""), { headers }) : Response.json(body);
    const provider: Provider = PROVIDERS[api]({
      name: api,
      apiKey: "unused",
      baseURL: "http://127.0.0.1/v1",
      fetch,
    });
    const middleware = holdfastMiddleware({ cost: ({ outputTokens }) => outputTokens, ...options });
    const ending = { runs: 0, refusal: null as unknown };
    const look = ai.tool({ inputSchema: ai.jsonSchema(SCHEMA), execute: () => ++ending.runs });
    const request = {
      model: ai.wrapLanguageModel({ model: provider("m"), middleware }),
      prompt: "Hi",
      maxOutputTokens: 4_000,
      tools: { look },
    };
    const onError = (error: unknown): void => void (ending.refusal = refusalOf(error) ?? error);
    if (stream) {
      const result = ai.streamText({ ...request, onError: ({ error }) => onError(error) });
      let calls = 0;
      for await (const { type } of result.fullStream) if (type === "tool-call") calls += 1;
      // A browser runs its own tools as soon as it receives the call.
      ending.runs = Math.max(ending.runs, calls);
    } else await ai.generateText(request).catch(onError);
    return ending;
  }

  test.each(KINDS)(
    "$api, streamed: $stream, runs a tool only if the lowered cap did not cut it",
    async ({ api, stream }) => {
      const [cut, whole] = [await holdfast.createCustomer(LIMIT), await holdfast.createCustomer(LIMIT)];
      expect(await runAgent(api, stream, true, cut)).toMatchObject({ runs: 0, refusal: CUT });
      expect(await cut.balance()).toEqual({ used: LIMIT - 1, held: 0 });
      expect(await runAgent(api, stream, false, whole)).toEqual({ runs: 1, refusal: null });
    },
  );

  test.each(APIS)("refusalOf recognizes a stream of %s that the gateway cut", async (api) => {
    const { url, key: apiKey, upstream, putModel } = await openGateway({ limit: LIMIT });
    await putModel("m", { protocol: api === "messages" ? "anthropic" : "openai", weights: { input: 0 } });
    upstream.script = streamScript(toolAnswer(api, true, LIMIT - 1).events);
    const provider: Provider = PROVIDERS[api]({ name: api, apiKey, baseURL: `${url}/v1` });
    const model = provider("m");
    const tools = { look: ai.tool({ inputSchema: ai.jsonSchema(SCHEMA) }) };
    const errors: unknown[] = [];
    const onError = ({ error }: { error: unknown }): void => void errors.push(refusalOf(error) ?? error);
    await ai.streamText({ model, prompt: "Hi", maxOutputTokens: 4_000, tools, onError }).consumeStream();
    expect(errors[0]).toMatchObject({ code: "limit_reached", status: 402 });
  });

  test("a call with tools needs 1,024 output tokens by default", async () => {
    const account = await holdfast.createCustomer(1_023);
    expect(await runAgent("chat", false, false, account)).toMatchObject({
      refusal: { requestedUnits: 1_024 },
    });
    expect(await runAgent("chat", false, false, { ...account, minOutputTokens: 100 })).toMatchObject({
      runs: 1,
    });
  });

  test.each(["parent", "parentJobId"])(
    "a cut call in a run reports the run's totals, given as %s",
    async (option) => {
      const { client, customer } = await holdfast.createCustomer(100_000);
      await client.run({ customer, units: LIMIT }, async (parent) => {
        const { refusal } = await runAgent("chat", true, true, {
          client,
          ...(option === "parent" ? { parent } : { customer, parentJobId: parent.id! }),
        });
        expect(refusal).toMatchObject({ ...CUT, parentJobId: parent.id, usedUnits: LIMIT - 1 });
      });
    },
  );
});
