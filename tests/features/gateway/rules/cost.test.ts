import { afterEach, expect, test, vi } from "vitest";
import { priceSteps } from "../../../../lib/doctor/prices.ts";
import type { Cost } from "../../../../lib/rules/gateway/cost.ts";
import { costOf, markedUpUnits } from "../../../../lib/sdk/metering/unit-pricing.ts";
import { estimateRequest } from "../../../../lib/rules/gateway/input.ts";
import type { Model } from "../../../../lib/rules/gateway/model.ts";
import { requestedPremiumsOf } from "../../../../lib/rules/gateway/premiums.ts";
import { catalogCost } from "../../../../lib/server/gateway/price-catalog.ts";

const NOW_MS = Date.UTC(2026, 9, 20, 20);
const SONNET: Cost = {
  input: "3",
  output: "15",
  cacheRead: "0.3",
  cacheWrite: "3.75",
  cacheWrite1h: "6",
  longContext: [
    {
      aboveInputTokens: 200_000,
      input: "6",
      output: "22.5",
      cacheRead: "0.6",
      cacheWrite: "7.5",
      cacheWrite1h: "12",
    },
  ],
};
const AUDIO: Cost = { input: "2.5", output: "10", audioInput: "32", audioOutput: "64" };
const TIERS: Cost = {
  input: "1",
  output: "1",
  longContext: [
    { aboveInputTokens: 10, input: "2", output: "2" },
    { aboveInputTokens: 20, input: "3" },
  ],
};

test.each<[string, Cost, input: number, output: number, details: object, cost: string, units: number]>([
  ["plain tokens", SONNET, 1_000, 500, {}, "0.0105", 13_125],
  ["cache reads", SONNET, 5_010, 20, { cacheReadTokens: 5_000 }, "0.00183", 2_288],
  [
    "both cache lifetimes",
    SONNET,
    1_000,
    0,
    { cacheWriteTokens: 1_000, cacheWrite1hTokens: 400 },
    "0.00465",
    5_813,
  ],
  ["input at the threshold", SONNET, 200_000, 100, {}, "0.6015", 751_875],
  ["input above it, mostly cached", SONNET, 200_001, 100, { cacheReadTokens: 200_000 }, "0.122256", 152_820],
  ["a tier that inherits from the one before", TIERS, 21, 1, { cacheReadTokens: 1 }, "0.000065", 82],
  ["audio", AUDIO, 100, 50, { audioInputTokens: 60, audioOutputTokens: 40 }, "0.00468", 5_850],
  ["audio without a price of its own", SONNET, 100, 0, { audioInputTokens: 60 }, "0.0003", 375],
  ["the smallest price", { input: "0.00000001", output: "0" }, 1, 0, {}, "0.00000000000001", 1],
  ["a product that floating point rounds up", { input: "0.07", output: "0" }, 80, 0, {}, "0.0000056", 7],
  ["no tokens", SONNET, 0, 0, {}, "0", 0],
])(
  "the cost and units of %s at a markup of 1.25",
  (_name, prices, inputTokens, outputTokens, details, cost, units) => {
    const counts = {
      inputTokens,
      outputTokens,
      cacheReadTokens: 0,
      cacheWriteTokens: 0,
      reasoningTokens: 0,
      ...details,
    };
    expect([costOf(prices, counts), markedUpUnits(prices, "1.25", counts)]).toEqual([cost, units]);
  },
);

const saying = (part: object) => ({ messages: [{ role: "user", content: [part] }] });

test.each([
  [saying({ type: "text", text: 'audio with "ttl":"1h"', cache_control: { ttl: "5m" } }), {}],
  [{ tools: [{ name: "a", cache_control: { type: "ephemeral", ttl: "1h" } }] }, { longCache: true }],
  [saying({ type: "input_audio" }), { audioInput: true }],
  [saying({ type: "file", file: { file_data: "data:audio/wav;base64,AA" } }), { audioInput: true }],
  [saying({ type: "image_url", image_url: "data:audio/wav;base64,AA" }), { audioInput: true }],
  [{ modalities: ["text", "audio"], audio: { voice: "a" } }, { audioOutput: true }],
])("%j can select %j", (body, premiums) => {
  expect(requestedPremiumsOf(body, estimateRequest("chat", body))).toEqual(premiums);
});

const refused = (reason: RegExp) => ({ reason: expect.stringMatching(reason) });
afterEach(() => void vi.unstubAllGlobals());

test.each<[baseUrl: string, upstreamModel: string, object]>([
  ["https://api.anthropic.com/v1", "claude-sonnet-4-5-20250929", SONNET],
  ["https://api.openai.com/v1", "gpt-audio", AUDIO],
  ["https://api.openai.com/v1", "text-embedding-3-small", { input: "0.02", output: "0" }],
  ["https://api.openai.com/v1", "o3", { input: "2", output: "8", cacheRead: "0.5" }],
  [
    "https://api.deepseek.com/v1",
    "deepseek-chat-v3-0324",
    { input: "0.27", output: "1.1", cacheRead: "0.07" },
  ],
  ["https://api.openai.com/v1", "no-such-model", refused(/does not know/)],
  ["http://localhost:4000/v1", "gpt-4o", refused(/does not know/)],
  ["https://openrouter.ai/api/v1", "google/lyria-3-pro-preview", refused(/no prices/)],
  ["https://api.perplexity.ai/v1", "sonar", refused(/cannot apply: requests_kcount/)],
  ["https://a.openai.azure.com/openai/v1", "deepseek-r1", refused(/another seller/)],
  ["https://a.openai.azure.com/openai/v1", "gpt-5", { catalogRow: "openai/gpt-5" }],
  ["https://api.mistral.ai/v1", "mistral-large-latest", refused(/name a version/)],
  ["https://api.mistral.ai/v1", "mistral-large-2411", { catalogRow: "mistral/mistral-large" }],
  ["https://api.deepseek.com", "deepseek-r1-distill", refused(/resembles/)],
  ["https://api.openai.com.example.org/v1", "gpt-5", refused(/not an address/)],
  ["https://example.org/a.googleapis.com", "gemini-2.5-pro", refused(/does not know/)],
])("the catalog at %s for %s, without the network", async (baseUrl, upstreamModel, expected) => {
  vi.stubGlobal("fetch", () => expect.unreachable());
  expect(await catalogCost({ baseUrl, upstreamModel }, NOW_MS)).toMatchObject(
    "input" in expected ? { cost: expected } : expected,
  );
});

test.each<[string, Partial<Model>, object[]]>([
  ["equal prices", { cost: { ...SONNET, input: "3.0" } }, [{ name: "prices of m", kind: "ok" }]],
  ["typed prices", { cost: AUDIO, costSource: undefined }, []],
  [
    "a changed price",
    { cost: { ...SONNET, output: "12" } },
    [{ fault: "prices_differ", detail: "output is 12 here and 15 in the catalog" }],
  ],
  [
    "a new tier",
    { cost: { ...SONNET, longContext: [] } },
    [
      {
        fault: "prices_differ",
        detail: expect.stringContaining("input above 200000 tokens is 3 here and 6"),
      },
    ],
  ],
  ["a model that left the catalog", { cost: SONNET, upstreamModel: "gone" }, [{ fault: "prices_unknown" }]],
])("the doctor's report for %s", async (_name, fields, steps) => {
  const model = {
    name: "m",
    baseUrl: "https://api.anthropic.com/v1",
    upstreamModel: "claude-sonnet-4-5",
    costSource: "catalog",
    ...fields,
  };
  expect(await priceSteps([model as Model], NOW_MS)).toMatchObject(steps);
});
