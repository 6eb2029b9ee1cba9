import { expect, test } from "vitest";
import { promptContent } from "../../../lib/sdk/ai/prompt.ts";
import type { CallParams } from "../../../lib/sdk/ai/types.ts";
import { estimateInput, OutputEstimate } from "../../../lib/sdk/metering/estimate.ts";
import { billableUsage } from "../../../lib/sdk/metering/usage.ts";

const OBSERVED = { isComplete: true, likelyInputTokens: 8, likelyOutputTokens: 30, leastOutputTokens: 10 };
const NO_OUTPUT = { likelyOutputTokens: 0, leastOutputTokens: 0 };

test.each([
  [
    "details inside their totals",
    [20, 40, 60],
    { reasoningTokens: 30, cacheReadTokens: 15 },
    {},
    [20, 40, false],
  ],
  ["reasoning beside the output", [20, 40, 360], { reasoningTokens: 300 }, {}, [20, 340, false]],
  ["short reasoning beside the output", [20, 40, 70], { reasoningTokens: 10 }, {}, [20, 50, false]],
  ["reasoning above the output, without a total", [20, 40], { reasoningTokens: 300 }, {}, [20, 340, false]],
  ["reasoning alone", [20, 0, 320], { reasoningTokens: 300 }, NO_OUTPUT, [20, 300, false]],
  ["cached tokens beside the input", [20, 40, 75], { cacheReadTokens: 15 }, {}, [35, 40, false]],
  [
    "both beside their totals",
    [20, 40, 85],
    { cacheReadTokens: 15, reasoningTokens: 10 },
    {},
    [35, 50, false],
  ],
  [
    "audio and reasoning beside their totals",
    [20, 40, 85],
    { audioInputTokens: 15, reasoningTokens: 10 },
    {},
    [35, 50, false],
  ],
  ["audio above the input, without a total", [20, 40], { audioInputTokens: 300 }, {}, [320, 40, false]],
  [
    "audio inside the input, and reasoning of the same size beside the output",
    [20, 40, 70],
    { audioInputTokens: 10, reasoningTokens: 10 },
    {},
    [20, 50, false],
  ],
  ["an unexplained total", [20, 40, 360], {}, {}, [20, 340, true]],
  ["a total below its parts", [20, 40, 20], {}, {}, [20, 40, false]],
  ["zeros with output", [0, 0, 0], {}, {}, [8, 30, true]],
  ["zeros without output", [0, 0, 0], {}, NO_OUTPUT, [0, 0, false]],
  ["zeros with output that cannot be counted", [0, 0, 0], { hasOutput: true }, NO_OUTPUT, [8, 0, true]],
  ["zeros after a failure", [0, 0, 0], {}, { ...NO_OUTPUT, isComplete: false }, [8, 0, true]],
  ["no input count", [0, 40, 40], {}, {}, [8, 40, true]],
  ["no output count", [20, 0, 20], {}, {}, [20, 30, true]],
  ["the output count of a stream's first event", [20, 1], {}, {}, [20, 30, true]],
  ["the input and the total", [20, 0, 45], {}, {}, [20, 25, true]],
  ["only the total", [0, 0, 100], {}, {}, [70, 30, true]],
  ["negative and fractional counts", [-1, 40.5], {}, {}, [8, 30, true]],
  ["counts that are not numbers", [Number.NaN, "many"], { cacheReadTokens: null }, {}, [8, 30, true]],
])(
  "billable usage is derived from a report with %s",
  (_name, [inputTokens, outputTokens, totalTokens], details, observed, expected) => {
    const reported = { inputTokens, outputTokens, totalTokens, ...details };
    const { counts, estimated } = billableUsage(reported, { ...OBSERVED, ...observed })!;
    expect([counts.inputTokens, counts.outputTokens, estimated]).toEqual(expected);
  },
);

/** 3,891 characters of JSON, or about 973 tokens. */
const LISTING = Array.from({ length: 100 }, (_, index) => ({ type: "file", name: `report-${index}.pdf` }));
const TOOL = { toolCallId: "1", toolName: "list" };
const IMAGE = { type: "image-data", mediaType: "image/png", data: "A".repeat(1_000_000) };

test.each([
  [
    "a JSON tool result",
    { ...TOOL, type: "tool-result", output: { type: "json", value: LISTING } },
    0,
    1_000,
  ],
  ["a tool input", { ...TOOL, type: "tool-call", input: LISTING }, 0, 993],
  ["data named providerOptions", { ...TOOL, type: "tool-call", input: { providerOptions: LISTING } }, 0, 998],
  [
    "an image from a tool",
    { ...TOOL, type: "tool-result", output: { type: "content", value: [IMAGE] } },
    1,
    1_019,
  ],
  ["an encoded file", { ...IMAGE, type: "file" }, 1, 1_004],
  ["a binary file", { ...IMAGE, type: "file", data: new Uint8Array(10) }, 1, 1_004],
])("estimates the input of %s", (_name, part, files, tokens) => {
  const content = promptContent({ prompt: [{ role: "assistant", content: [part] }] } as CallParams);
  expect([content.files, estimateInput(content).likely]).toEqual([files, tokens]);
});

const PDF = { type: "file", mediaType: "application/pdf" };
const LINK = new URL("https://example.com/report.pdf");
const result = (part: object) => ({
  ...TOOL,
  type: "tool-result",
  output: { type: "content", value: [part] },
});

test.each<[string, part: object, documents: unknown[]]>([
  ["bytes", { ...PDF, data: new Uint8Array(40_000) }, [[400, Infinity]]],
  ["base64", { ...PDF, data: "A".repeat(16_000) }, [[120, Infinity]]],
  ["a text file", { ...PDF, mediaType: "text/csv", data: new Uint8Array(500) }, [[500, 500]]],
  ["a URL", { ...PDF, data: LINK }, [[0, Infinity]]],
  ["a file id", { ...PDF, data: "file-abc" }, [[0, Infinity]]],
  ["bytes in AI SDK 7", { ...PDF, data: { type: "data", data: new Uint8Array(400) } }, [[4, Infinity]]],
  ["text in AI SDK 7", { ...PDF, data: { type: "text", text: "灯台" } }, [[6, 6]]],
  ["a URL in AI SDK 7", { ...PDF, data: { type: "url", url: LINK } }, [[0, Infinity]]],
  [
    "a reference in AI SDK 7",
    { ...PDF, data: { type: "reference", reference: { openai: "f" } } },
    [[0, Infinity]],
  ],
  ["a tool's file", result({ ...PDF, type: "file-data", data: "A".repeat(160) }), [[2, Infinity]]],
  ["a tool's link", result({ type: "file-url", url: LINK.href }), [[0, Infinity]]],
  ["a tool's image link", result({ type: "image-url", url: LINK.href }), []],
  ["an image link", { type: "file", mediaType: "image/*", data: LINK }, []],
])("estimates the tokens of a document given as %s", (_name, part, documents) => {
  const content = promptContent({ prompt: [{ role: "user", content: [part] }] } as CallParams);
  expect([content.files, content.documents.map(({ needed, wanted }) => [needed, wanted])]).toEqual([
    1,
    documents,
  ]);
});

test("deferred tools count 1/25 toward the high estimate, and in full toward the ceiling", () => {
  const estimateWith = (deferLoading: boolean) => {
    const tool = {
      type: "function",
      description: "word ".repeat(40_000),
      providerOptions: { anthropic: { deferLoading } },
    };
    return estimateInput(promptContent({ prompt: [], tools: [tool] } as unknown as CallParams));
  };
  const { high, ceiling } = estimateWith(true);
  expect(ceiling! / estimateWith(false).high).toBeCloseTo(1, 2);
  expect((high - 1_634) / (ceiling! - 634)).toBeCloseTo(1 / 25, 3);
});

test("the low output estimate stays below the word count when a proxy sends single characters", () => {
  const output = new OutputEstimate();
  for (const char of "the quick brown fox jumps over the lazy dog") output.add(char);
  expect(output.low).toBeLessThan(9);
});
