import Anthropic from "@anthropic-ai/sdk";
import { betaTool } from "@anthropic-ai/sdk/helpers/beta/json-schema";
import { Agent, getDefaultModel, OpenAIProvider, Runner, setTraceProcessors, tool } from "@openai/agents";
import * as ai from "ai";
import { createAnthropic } from "@ai-sdk/anthropic";
import OpenAI from "openai";
import { expect, test } from "vitest";
import { z } from "zod";
import {
  type Gateway,
  GREETING_MESSAGES,
  jsonScript,
  openGateway,
  streamScript,
  type UpstreamScript,
} from "./harness.ts";

/** Each official agent loop calls a tool and then answers. It sets only the options that it cannot run without. */

// The default processor would send traces to OpenAI.
setTraceProcessors([]);

const CLAUDE = "claude-sonnet-4-5";
const ANSWER = "It is 4 degrees.";
const RESULT = "4 degrees in Oslo";
const usage = { input_tokens: 100, output_tokens: 10 };
const weather = { name: "weather", description: "Reads the weather" };

const MESSAGES = [
  { stop_reason: "tool_use", content: [{ type: "tool_use", id: "call_1", name: "weather", input: {} }] },
  { stop_reason: "end_turn", content: [{ type: "text", text: ANSWER }] },
].map((turn, index) => ({ id: `msg_${index}`, type: "message", role: "assistant", usage, ...turn }));
const MESSAGE_STREAMS = MESSAGES.map(({ stop_reason, content: [block], ...message }) => [
  { type: "message_start", message: { ...message, content: [] } },
  { type: "content_block_start", index: 0, content_block: block },
  { type: "content_block_stop", index: 0 },
  { type: "message_delta", delta: { stop_reason }, usage },
  { type: "message_stop" },
]);
const TOOL_CALL = {
  index: 0,
  id: "call_1",
  type: "function",
  function: { name: "weather", arguments: "{}" },
};
const CHATS = [
  { index: 0, finish_reason: "tool_calls", message: { role: "assistant", tool_calls: [TOOL_CALL] } },
  { index: 0, finish_reason: "stop", message: { role: "assistant", content: ANSWER } },
];
const RESPONSES = [
  [
    { type: "reasoning", id: "rs_1", summary: [], encrypted_content: "sealed" },
    { type: "function_call", id: "fc_1", call_id: "call_1", name: "weather", arguments: "{}" },
  ],
  [{ type: "message", id: "msg_1", role: "assistant", content: [{ type: "output_text", text: ANSWER }] }],
].map((output, index) => ({ id: `resp_${index}`, status: "completed", output, usage }));

async function toolRunner({ url, key }: Gateway, options: { stream?: true }): Promise<unknown> {
  const { content } = await new Anthropic({ baseURL: url, apiKey: key }).beta.messages.toolRunner({
    model: CLAUDE,
    max_tokens: 2_000,
    messages: GREETING_MESSAGES,
    tools: [betaTool({ ...weather, inputSchema: { type: "object" }, run: () => RESULT })],
    ...options,
  });
  return content.find((block) => block.type === "text")?.text;
}

function runTools({ url, key }: Gateway, options: { stream?: true }): Promise<unknown> {
  const runner = new OpenAI({ baseURL: `${url}/v1`, apiKey: key }).chat.completions.runTools({
    model: "gpt",
    messages: GREETING_MESSAGES,
    tools: [{ type: "function", function: { ...weather, parameters: {}, function: () => RESULT } }],
    ...(options as object),
  });
  return runner.finalContent();
}

async function agentsSdk({ url, key, putModel }: Gateway): Promise<unknown> {
  await putModel(getDefaultModel());
  const runner = new Runner({ modelProvider: new OpenAIProvider({ baseURL: `${url}/v1`, apiKey: key }) });
  const tools = [tool({ ...weather, parameters: z.object({}), execute: () => RESULT })];
  return (await runner.run(new Agent({ name: "Forecaster", tools }), "Hi")).finalOutput;
}

async function toolLoopAgent({ url, key }: Gateway): Promise<unknown> {
  const agent = new ai.ToolLoopAgent({
    model: createAnthropic({ baseURL: `${url}/v1`, apiKey: key })(CLAUDE),
    tools: { weather: ai.tool({ inputSchema: z.object({}), execute: () => RESULT }) },
  });
  return (await agent.generate({ prompt: "Hi" })).text;
}

const whole = (bodies: object[]): UpstreamScript[] => bodies.map((body) => jsonScript(body));

test.each<[string, (gateway: Gateway) => Promise<unknown>, UpstreamScript[]]>([
  ["Anthropic's toolRunner", (gateway) => toolRunner(gateway, {}), whole(MESSAGES)],
  [
    "Anthropic's streaming toolRunner",
    (gateway) => toolRunner(gateway, { stream: true }),
    MESSAGE_STREAMS.map((events) => streamScript(events)),
  ],
  [
    "OpenAI's runTools",
    (gateway) => runTools(gateway, {}),
    whole(CHATS.map((choice) => ({ choices: [choice], usage }))),
  ],
  [
    "OpenAI's streaming runTools",
    (gateway) => runTools(gateway, { stream: true }),
    CHATS.map(({ message: delta, ...choice }) =>
      streamScript([{ id: "chat", choices: [{ ...choice, delta }] }, { choices: [], usage }, "[DONE]"]),
    ),
  ],
  ["the OpenAI Agents SDK", agentsSdk, whole(RESPONSES)],
  ["the AI SDK's ToolLoopAgent on Claude", toolLoopAgent, whole(MESSAGES)],
])("%s finishes on its default options, and each turn is billed once", async (_name, loop, turns) => {
  const gateway = await openGateway();
  const { upstream, putModel, billed, acme } = gateway;
  await putModel(CLAUDE, { protocol: "anthropic" });
  upstream.script = (response) => turns[upstream.requests.length - 1]!(response);
  expect(await loop(gateway)).toBe(ANSWER);
  expect(upstream.requests.map(({ text }) => [text.includes('"Hi"'), text.includes(RESULT)])).toEqual([
    [true, false],
    [true, true],
  ]);
  await billed();
  expect((await acme("GET /usage")).usedUnits).toBe(220);
});

test.each([
  [{ thread: { type: "continue", previous_message_id: "msg_1" } }, "thread_unsupported_request"],
  [{ container: "container_1" }, undefined],
])("a request with %j is not relayed, and its refusal has the error_code %s", async (fields, code) => {
  const { post, upstream } = await openGateway();
  const response = await post("/messages", { model: "claude", messages: GREETING_MESSAGES, ...fields });
  const { error } = await response.json();
  expect([response.status, error.code, error.details?.error_code]).toEqual([400, "invalid", code]);
  expect(upstream.requests).toEqual([]);
});

test("the refusal of a compaction session's request names the field to use instead", async () => {
  const { openai } = await openGateway();
  await expect(openai.responses.compact({ model: "gpt", input: "Hi" })).rejects.toThrow("context_management");
});
