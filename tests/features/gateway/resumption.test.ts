import Anthropic, { betaAutoResumeMiddleware } from "@anthropic-ai/sdk";
import { expect, test } from "vitest";
import type { Model } from "../../../lib/rules/gateway/model.ts";
import { planRequest } from "../../../lib/rules/gateway/request.ts";
import { GREETING_MESSAGES, jsonScript, openGateway, streamScript, type UpstreamScript } from "./harness.ts";

const WORDS = "word ".repeat(10);
const PAUSE = {
  stop_reason: "max_tokens",
  stop_details: { type: "max_tokens", resumption: { type: "available", token: "token" } },
};
const END = { stop_reason: "end_turn", stop_details: null };
const USAGES = [
  { input_tokens: 50, output_tokens: 16_000 },
  { input_tokens: 16_050, output_tokens: 200 },
] as const;
const RESUMPTION = { type: "enabled", token: "token" };

const deltas = (count: number, replayed?: true): object[] =>
  Array.from({ length: count }, () => ({
    type: "content_block_delta",
    index: 0,
    delta: { type: "text_delta", text: WORDS },
    replayed,
  }));
const opening = (usage: object): object[] => [
  { type: "message_start", message: { content: [], usage: { ...usage, output_tokens: 1 } } },
  { type: "content_block_start", index: 0, content_block: { type: "text", text: "" } },
];
const streamed = (usage: object, events: object[], delta: object): UpstreamScript =>
  streamScript([
    ...opening(usage),
    ...events,
    { type: "content_block_stop", index: 0, incomplete: delta === PAUSE },
    { type: "message_delta", delta, usage },
    { type: "message_stop" },
  ]);
const block = (count: number): object[] => [{ type: "text", text: WORDS.repeat(count) }];

async function open(limit: number, fields: object = { weights: { input: 3, output: 15 } }) {
  const gateway = await openGateway({ limit });
  await gateway.putModel("claude", { protocol: "anthropic", maxOutputTokens: 16_000, ...fields });
  const ask = (body: object) =>
    gateway.post("/messages", { model: "claude", max_tokens: 16_000, messages: GREETING_MESSAGES, ...body });
  return { ...gateway, ask };
}

test.each([true, false])("a resumed turn bills what is reported, with stream: %s", async (stream) => {
  const { url, key, upstream, acme, billed } = await open(1_000_000);
  const scripts = stream
    ? [
        streamed(USAGES[0], deltas(1_600), PAUSE),
        streamed(USAGES[1], [...deltas(1_600, true), ...deltas(20)], END),
      ]
    : [
        jsonScript({ ...PAUSE, content: [], incomplete_content: block(1_600), usage: USAGES[0] }),
        jsonScript({ ...END, content: block(1_620), usage: USAGES[1] }),
      ];
  upstream.script = (response) => scripts.shift()?.(response);
  const middleware = [betaAutoResumeMiddleware({ maxResumes: 1 })];
  const { messages } = new Anthropic({ baseURL: url, apiKey: key, authToken: null, middleware }).beta;
  const request = { model: "claude", max_tokens: 16_000, messages: GREETING_MESSAGES };
  const message = await (stream ? messages.stream(request).finalMessage() : messages.create(request));
  expect(message.content).toMatchObject(block(1_620));
  await billed();
  expect((await acme("GET /usage")).usedUnits).toBe(291_300);
});

test.each([
  [
    "a broken stream counts only the new output",
    streamScript([...opening(USAGES[1]), ...deltas(1_600, true), ...deltas(20)], "cut"),
    250,
  ],
  [
    "a paused response without usage counts its incomplete block",
    jsonScript({ ...PAUSE, content: [], incomplete_content: block(100) }),
    1_250,
  ],
])("the estimate of %s", async (_name, script, output) => {
  const { ask, upstream, billed } = await open(1_000_000);
  upstream.script = script;
  await (await ask({ resumption: RESUMPTION })).text();
  expect(await billed()).toMatchObject({ estimated: true, model: { tokens: { output } } });
});

test.each([
  [{ type: "enabled" }, 12_000, 200],
  [RESUMPTION, 12_000, 200],
  [{ type: "enabled" }, 8_000, 402],
  [RESUMPTION, 8_000, 402],
])(
  "with %j and %i left, the thinking budget is kept, and the status is %i",
  async (resumption, left, status) => {
    const { ask, upstream } = await open(left, {});
    const thinking = { type: "enabled", budget_tokens: 8_000 };
    expect((await ask({ resumption, thinking })).status).toBe(status);
    const sent = upstream.requests.map(({ text }) => JSON.parse(text));
    expect(sent.map((body) => [body.thinking, body.max_tokens > 8_000, body.max_tokens < left])).toEqual(
      status === 200 ? [[thinking, true, true]] : [],
    );
  },
);

test.each([
  [1_000_000, [3]],
  [50_000, []],
])("with %i left, a resumable call keeps all its searches or is refused", async (left, sent) => {
  const { ask, upstream } = await open(left, { weights: { webSearch: 1 }, providerTools: { webSearch: {} } });
  await ask({ resumption: RESUMPTION, tools: [{ type: "web_search_20250305", name: "web_search" }] });
  expect(upstream.requests.map(({ text }) => JSON.parse(text).tools[0].max_uses)).toEqual(sent);
});

test("a budget above the model's maximum is the same in every request of a turn", () => {
  const budgets = [40_000, 64_000].map((max_tokens) => {
    const body = { max_tokens, resumption: RESUMPTION, thinking: { budget_tokens: 32_000 } };
    const plan = planRequest("messages", body, { maxOutputTokens: 16_000 } as Model);
    return [plan.smallestTokens, plan.wantedTokens].map((tokens) => plan.changesWithin(tokens, 0).thinking);
  });
  expect(budgets.flat()).toEqual(Array.from({ length: 4 }, () => ({ budget_tokens: 8_000 })));
});
