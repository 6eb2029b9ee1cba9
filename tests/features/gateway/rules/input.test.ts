import { createHash } from "node:crypto";
import { countTokens as cl100k } from "gpt-tokenizer/encoding/cl100k_base";
import { countTokens as o200k } from "gpt-tokenizer/encoding/o200k_base";
import { expect, test } from "vitest";
import { estimateRequest } from "../../../../lib/rules/gateway/input.ts";
import type { Model } from "../../../../lib/rules/gateway/model.ts";
import { type Api, planRequest } from "../../../../lib/rules/gateway/request.ts";

const estimate = (content: unknown, maxInputTokens?: number) =>
  estimateRequest("chat", { messages: [{ role: "user", content }] }, maxInputTokens);
const lines = (line: (index: number, hash: Buffer) => string) =>
  Array.from({ length: 300 }, (_, index) =>
    line(index, createHash("sha256").update(`${index}`).digest()),
  ).join("\n");
const ENGLISH = "The keeper climbs the tower every evening, lights the lamp and watches the ships return. ";

test.each([
  ["English", lines(() => ENGLISH)],
  ["Thai", lines(() => "ทุกเย็นผู้ดูแลประภาคารจะขึ้นไปจุดไฟและเฝ้าดูเรือประมงกลับเข้าฝั่ง")],
  ["Amharic", lines(() => "ጠባቂው በየምሽቱ ወደ ማማው ወጥቶ መብራቱን ያበራል፤ መርከቦቹ ሲመለሱም ይመለከታል።")],
  ["Hindi", lines(() => "रखवाला हर शाम मीनार पर चढ़कर दीपक जलाता है और जहाज़ों को लौटते देखता है।")],
  ["Russian", lines(() => "Каждый вечер смотритель поднимается на башню и зажигает лампу.")],
  ["Chinese", lines(() => "看守人每天傍晚爬上灯塔，点亮灯，看着渔船回到港口。")],
  ["emoji", lines((index) => String.fromCodePoint(0x1f400 + index).repeat(5))],
  [
    "CSV",
    lines((index, hash) => `${index},2026-03-${(index % 18) + 10},${hash.readUInt16BE() / 100},EUR,paid`),
  ],
  ["CSV of single digits", lines((_, hash) => [...hash].map((byte) => byte % 10).join(","))],
  ["a table with spaces", lines((_, hash) => [...hash].map((byte) => byte % 10).join(" "))],
  ["JSON", lines((index, hash) => JSON.stringify({ id: index, at: [hash[0], hash[1]], ok: true }))],
  ["hashes", lines((_, hash) => hash.toString("hex"))],
  ["base64", lines((_, hash) => hash.toString("base64"))],
])("the hold covers %s, and is less than twice the larger of two tokenizers' counts", (_name, text) => {
  const tokens = Math.max(o200k(text), cl100k(text));
  expect(estimate(text).high).toBeGreaterThanOrEqual(tokens);
  expect(estimate(text).high).toBeLessThan(2 * tokens);
});

test("an estimated bill counts four characters per token in any alphabet", () => {
  expect([estimate("ก".repeat(399)).likely, estimate("a".repeat(399)).likely]).toEqual([104, 104]);
});

const BASE64 = "A".repeat(16_000);
const PDF = `data:application/pdf;base64,${BASE64}`;
const URL = "https://example.com/a";

test.each<[string, part: object, tokens: number | "image" | "pdf" | "link"]>([
  ["Chat's file", { type: "file", file: { file_data: PDF } }, "pdf"],
  ["Chat's file by URL", { type: "file", file: { file_data: URL } }, "link"],
  ["Responses' file", { type: "input_file", file_data: BASE64 }, "pdf"],
  ["Responses' file by URL", { type: "input_file", file_data: "", file_url: URL }, "link"],
  ["a CSV file", { type: "input_file", file_data: `data:text/csv;base64,${BASE64}` }, 12_000],
  ["Anthropic's document", { type: "document", source: { type: "base64", data: BASE64 } }, "pdf"],
  ["Anthropic's document by URL", { type: "document", source: { type: "url", url: URL } }, "link"],
  ["Mistral's document", { type: "document_url", document_url: URL }, "link"],
  ["a PDF sent as an image", { type: "image_url", image_url: { url: PDF } }, "pdf"],
  [
    "an image sent as a file",
    { type: "file", file: { file_data: `data:image/png;base64,${BASE64}` } },
    "image",
  ],
  ["an image", { type: "image", source: { type: "base64", media_type: "image/png", data: BASE64 } }, "image"],
  ["an image by URL", { type: "input_image", image_url: URL }, "image"],
  ["audio", { type: "input_audio", input_audio: { data: BASE64, format: "wav" } }, 0],
  [
    "long audio sent as an image",
    { type: "image_url", image_url: { url: `data:audio/mpeg;base64,${BASE64.repeat(64)}` } },
    11_000,
  ],
  ["audio by URL, sent as an image", { type: "image_url", image_url: { url: `${URL}.MP3?a=1` } }, "link"],
  [
    "uncompressed audio",
    { type: "input_audio", input_audio: { data: BASE64.repeat(50), format: "wav" } },
    1_400,
  ],
  ["Responses' audio", { type: "input_audio", audio_url: `data:audio/mpeg;base64,${BASE64}` }, 0],
  [
    "Responses' long audio",
    { type: "input_audio", audio_url: `data:audio/mpeg;base64,${BASE64.repeat(200)}` },
    36_500,
  ],
  ["raw audio", { type: "input_audio", audio_url: `data:audio/pcm;base64,${BASE64.repeat(50)}` }, 1_400],
  ["a data URL in a new field", { type: "input_file", next: { inner: PDF } }, "pdf"],
  ["base64 in a new field", { type: "input_video", next: BASE64.repeat(64) }, 11_000],
  ["a video by URL", { type: "video_url", video_url: { url: URL } }, "link"],
])("the hold of %s", (_name, part, tokens) => {
  const held =
    typeof tokens === "number"
      ? { high: 1_064 + tokens }
      : {
          image: { high: 1_064, ceiling: 5_064 },
          pdf: {
            high: 1_184,
            ceiling: 200_000,
            hasDocuments: true,
            hidden: { visibleTokens: 64, isFixed: true },
          },
          link: {
            high: 1_064,
            ceiling: 200_000,
            hasDocuments: true,
            hidden: { visibleTokens: 64, isFixed: false },
          },
        }[tokens];
  for (const content of [[part], [{ type: "tool_result", content: [part] }]])
    expect(estimate(content)).toEqual({ hasRecording: expect.any(Boolean), low: 0, likely: 1_004, ...held });
});

test("the frames and audio of a video read are held as files, not as text", () => {
  const frame = { timestamp_seconds: 1, image_url: `data:image/png;base64,${BASE64}` };
  const audio = { start_seconds: 0, audio_url: `data:audio/mp4;base64,${BASE64.repeat(64)}` };
  const input = [{ type: "video_read_call_output", call_id: "c", output: { frames: [frame, frame], audio } }];
  expect(estimateRequest("responses", { input })).toMatchObject({
    high: 14_032,
    ceiling: 22_032,
    hasRecording: true,
  });
});

test("a data URL in a tool's input or result is held as text", () => {
  const text = `data:image/png;base64,${BASE64}`;
  const { likely } = estimate([
    { type: "tool_use", input: { image_url: text } },
    { type: "function_call_output", output: { image_url: text } },
  ]);
  expect(likely).toBeGreaterThan(8_000);
});

test("maxInputTokens bounds all documents together, but not the text", () => {
  const file = { type: "input_file", file_data: PDF };
  expect(estimate([file, file], 5_000).ceiling).toBe(5_000);
  const text = ENGLISH.repeat(1_000);
  expect(estimate([file, text], 5_000).high).toBe(estimate(text).high);
});

const LONG = ENGLISH.repeat(1_000);
const FILE = { type: "file", file: { file_data: PDF } };

test.each<[string, message: object, decoy: object, part?: object]>([
  ["a message with a file's type", { content: LONG }, { type: "image" }],
  ["a message with a text source", { content: LONG }, { source: { type: "text" } }],
  ["tool calls with a file's type", { tool_calls: [{ function: { arguments: LONG } }] }, { type: "image" }],
  ["text with a text source", {}, { source: { type: "text" } }, { type: "text", text: LONG }],
  ["a file with a text source", {}, { source: { type: "text" } }, FILE],
  ["a file with a small source", {}, { source: { data: "AAAA" } }, FILE],
  ["a file with an image's URL", {}, { file: { url: "data:image/png,", file_data: PDF } }, FILE],
])("a field that the server ignores does not lower the estimate of %s", (_name, message, decoy, part) => {
  const estimateWith = (fields: object) =>
    estimateRequest("chat", {
      messages: [{ role: "user", ...message, ...(part ? { content: [{ ...part, ...fields }] } : fields) }],
    });
  expect(estimateWith(decoy).high).toBeGreaterThanOrEqual(estimateWith({}).high);
  expect(estimateWith(decoy).likely).toBeGreaterThanOrEqual(estimateWith({}).likely);
});

test.each(["base64", "text"])("the title and context of a %s document count as text", (type) => {
  const { likely } = estimate([
    { type: "document", source: { type, data: "AAAA" }, title: LONG, context: LONG },
  ]);
  expect(likely).toBeGreaterThanOrEqual(estimate(LONG + LONG).likely);
});

test("a field that only some servers put in the prompt is held, but not estimated for the bill", () => {
  const plain = { messages: [{ role: "user", content: "Hi" }] };
  const { likely, high } = estimateRequest("chat", {
    ...plain,
    documents: [{ text: "word ".repeat(8_000) }],
  });
  expect(likely).toBe(estimateRequest("chat", plain).likely);
  expect(high).toBeGreaterThan(8_000);
});

test("thinking is refused on a model whose cap is below the smallest budget", () => {
  const body = { max_tokens: 8_000, thinking: { type: "enabled", budget_tokens: 4_000 } };
  expect(() => planRequest("messages", body, { maxOutputTokens: 1_000 } as Model)).toThrow("allows 1000");
});

test.each<[string, object, used: number]>([
  ["a small tool", { tools: [{ name: "f", input_schema: {} }] }, 660],
  ["a response format", { response_format: { type: "json_schema" } }, 660],
  ["a built-in tool", { tools: [{ type: "memory_20250818", name: "memory" }] }, 1_600],
  [
    "a built-in tool in the conversation",
    { input: [{ type: "additional_tools", tools: [{ type: "shell" }] }] },
    1_600,
  ],
  ["encrypted content", { input: [{ type: "compaction", encrypted_content: BASE64 }] }, 1_600],
  ["hidden thinking", { messages: [{ content: [{ type: "thinking", signature: BASE64 }] }] }, 1_600],
])("what a provider adds for %s is held, but not estimated for the bill", (_name, fields, used) => {
  const { high, likely } = estimateRequest("messages", { system: "Hi", ...fields });
  expect(high).toBeGreaterThanOrEqual(used);
  expect(likely).toBeLessThan(50);
});

const DEFERRED = { type: "function", name: "f", description: LONG, defer_loading: true };

test.each<[string, Api, body: object, isDeferred: boolean]>([
  ["in Messages", "messages", { tools: [DEFERRED] }, true],
  ["in a namespace", "responses", { tools: [{ type: "namespace", tools: [DEFERRED] }] }, true],
  [
    "that a search has loaded",
    "responses",
    { input: [{ type: "tool_search_output", tools: [DEFERRED] }] },
    false,
  ],
  ["in Chat, which has no such field", "chat", { tools: [DEFERRED] }, false],
])(
  "a deferred tool %s counts toward the largest hold, but toward the required hold only if it is in the prompt",
  (_name, api, body, isDeferred) => {
    const { likely, high, ceiling = high } = estimateRequest(api, { ...body });
    expect(ceiling).toBeGreaterThan(o200k(LONG));
    expect([likely < 100, high < 3_000]).toEqual([isDeferred, isDeferred]);
  },
);
