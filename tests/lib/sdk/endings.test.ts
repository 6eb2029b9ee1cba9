import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import * as ai from "ai";
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import type { MiddlewareOptions, ModelUsage } from "../../../lib/sdk/ai/index.ts";
import type { Job } from "../../../lib/sdk/index.ts";
import { HOUR_MS } from "../../../lib/shared/durations.ts";
import { gatedRequest } from "./gated-model.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";
import { INPUT_TOKENS, type Reply, startModel, WORD } from "./model-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());
afterEach(() => void vi.useRealTimers());

const TEXT = WORD.repeat(30);
const REPORTED = INPUT_TOKENS + 30;
/**
 * The estimated tokens of a call without reported usage: 4 for the 16-character prompt, 4 for the chat template around
 * it and 30 for the streamed output.
 */
const ESTIMATED = 4 + 4 + 30;
/**
 * The tokens charged while the stream is running: half of the prompt's four words, plus a sixth of the 120 output
 * characters.
 */
const PROGRESS = 2 + 20;

const cost = ({ inputTokens, cacheReadTokens, outputTokens }: ModelUsage) =>
  1.25 * (inputTokens - 0.9 * cacheReadTokens) + 10 * outputTokens;

async function setUp(replies: Reply[], options?: Partial<MiddlewareOptions>) {
  const server = await startModel(...replies);
  onTestFinished(() => server.close());
  const failedUrls: string[] = [];
  const account = await holdfast.createCustomer(100_000, {
    fetch: (url, init) =>
      fetch(url, init).catch((error: unknown) => (failedUrls.push(url), Promise.reject(error))),
  });
  const request = gatedRequest(server.url, { ...account, ...options });
  const abort = new AbortController();
  const streamErrors: unknown[] = [];
  const common = { ...request, abortSignal: abort.signal };
  const tools = { look: ai.tool({ inputSchema: z.object({}), execute: () => "found" }) };
  return {
    ...account,
    server,
    abort,
    failedUrls,
    streamErrors,
    generate: (maxRetries?: number) => ai.generateText({ ...common, maxRetries }),
    stream: (more?: object) =>
      ai.streamText({ ...common, ...more, onError: ({ error }) => void streamErrors.push(error) }),
    streamWithTools: () => ai.streamText({ ...common, tools, stopWhen: ai.stepCountIs(5) }),
    progressCharged: () =>
      vi.waitUntil(async () => (await account.jobs())[0]?.usedUnits === PROGRESS, 20_000),
  };
}

interface Ending {
  readonly name: string;
  readonly replies: Reply[];
  readonly options?: Partial<MiddlewareOptions>;
  readonly act: (call: Awaited<ReturnType<typeof setUp>>) => PromiseLike<unknown>;
  /** What `act` resolves to. */
  readonly result?: unknown;
  readonly jobs: [status: Job["status"], usedUnits: number, estimated?: "estimated"][];
}

const ENDINGS: Ending[] = [
  {
    name: "normal end",
    replies: [],
    act: (call) => call.stream().text,
    result: TEXT,
    jobs: [["completed", REPORTED]],
  },
  {
    name: "abort",
    replies: [{ pause: true, tokens: 600, inputTokens: 20_000, cachedTokens: 19_000 }],
    options: { cost },
    async act(call) {
      const parts = [];
      for await (const { type } of call.stream({ maxOutputTokens: 1_000 }).fullStream) {
        parts.push(type);
        if (type === "text-delta") call.abort.abort();
      }
      call.server.release();
      return [parts.at(-1), call.streamErrors];
    },
    result: ["abort", []],
    jobs: [["completed", 9_625]],
  },
  {
    name: "abort before the provider's response",
    replies: [{ pause: true, tokens: 0 }],
    async act(call) {
      const consumed = call.stream().consumeStream();
      await vi.waitUntil(() => call.server.requests.length > 0, 20_000);
      call.abort.abort();
      await consumed;
      call.server.release();
    },
    jobs: [["completed", INPUT_TOKENS]],
  },
  {
    name: "abort, and then a cut socket",
    replies: [{ pause: true, tokens: 0, ending: "cut" }],
    async act(call) {
      const consumed = call.stream().consumeStream();
      await vi.waitUntil(() => call.server.requests.length > 0, 20_000);
      call.abort.abort();
      await consumed;
      call.server.release();
    },
    jobs: [["failed", 0]],
  },
  {
    name: "abort, and then a model that hangs for an hour",
    replies: [{ pause: true }],
    async act(call) {
      const consumed = call.stream().consumeStream();
      await call.progressCharged();
      const timers = vi.spyOn(globalThis, "setTimeout");
      onTestFinished(() => timers.mockRestore());
      call.abort.abort();
      await consumed;
      const deadlines = timers.mock.calls.filter(([, delayMs]) => delayMs === HOUR_MS);
      for (const [expire] of deadlines) expire();
      return deadlines.length;
    },
    result: 1,
    jobs: [["cancelled", ESTIMATED, "estimated"]],
  },
  ...[1_500, { stepMs: 1_500 }, { chunkMs: 500 }].map((timeout): Ending => ({
    name: `a timeout of ${JSON.stringify(timeout)}`,
    replies: [{ pause: true }],
    act: (call) => call.stream({ timeout }).consumeStream(),
    jobs: [["cancelled", ESTIMATED, "estimated"]],
  })),
  {
    name: "a provider's failure after output, whose input is priced as cached",
    replies: [{ ending: "error" }],
    options: { cost },
    act: (call) => call.stream().consumeStream(),
    jobs: [["failed", 1 + 300, "estimated"]],
  },
  {
    name: 'abort with onDisconnect: "cancel"',
    replies: [{ pause: true }],
    options: { onDisconnect: "cancel" },
    async act(call) {
      const consumed = call.stream().consumeStream();
      await call.progressCharged();
      call.abort.abort();
      await consumed;
    },
    jobs: [["cancelled", ESTIMATED, "estimated"]],
  },
  {
    name: "reader leaves",
    replies: [{ pause: true }],
    async act(call) {
      for await (const _ of call.stream().textStream) break;
      call.server.release();
    },
    jobs: [["completed", REPORTED]],
  },
  {
    name: "nobody reads",
    replies: [{ pause: true }],
    async act(call) {
      call.stream();
      await call.progressCharged();
      call.server.release();
    },
    jobs: [["completed", REPORTED]],
  },
  {
    name: "cut socket",
    replies: [{ pause: true, ending: "cut" }],
    async act(call) {
      const text = call.stream().text.then(String, () => "rejected");
      await call.progressCharged();
      call.server.release();
      return text;
    },
    result: "rejected",
    jobs: [["failed", ESTIMATED, "estimated"]],
  },
  {
    name: "error chunk",
    replies: [{ ending: "error" }],
    act: async (call) => [await call.stream().text, call.streamErrors.length],
    result: [TEXT, 1],
    jobs: [["failed", ESTIMATED, "estimated"]],
  },
  {
    name: "missing usage",
    replies: [{ ending: "no usage" }],
    act: (call) => call.stream().text,
    result: TEXT,
    jobs: [["completed", ESTIMATED, "estimated"]],
  },
  {
    name: "retries",
    replies: [{ status: 500 }, { status: 429 }],
    act: (call) => call.stream().text,
    result: TEXT,
    jobs: [
      ["failed", 0],
      ["failed", 0],
      ["completed", REPORTED],
    ],
  },
  {
    name: "three tool steps",
    replies: [
      { inputTokens: 120, ending: "tool call" },
      { inputTokens: 320, ending: "tool call" },
      { inputTokens: 520 },
    ],
    act: async (call) => (await call.streamWithTools().totalUsage).totalTokens,
    result: 1_050,
    jobs: [
      ["completed", 150],
      ["completed", 350],
      ["completed", 550],
    ],
  },
  {
    name: "silence for longer than the lease",
    replies: [{ pause: true }],
    async act(call) {
      vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
      const { text } = call.stream();
      await call.progressCharged();
      for (let beat = 0; beat < 4; beat++) {
        await holdfast.advanceMs(40_000);
        vi.advanceTimersByTime(40_000);
        const renewedUntilMs = holdfast.nowMs() + 120_000;
        await vi.waitUntil(async () => (await call.jobs())[0]?.leaseExpiresAtMs === renewedUntilMs, 20_000);
      }
      call.server.release();
      return text;
    },
    result: TEXT,
    jobs: [["completed", REPORTED]],
  },
  {
    name: "Holdfast restarts",
    replies: [{ pause: true }],
    async act(call) {
      const { text } = call.stream();
      await call.progressCharged();
      await holdfast.whileDown(async () => {
        call.server.release();
        await vi.waitUntil(() => call.failedUrls.length >= 2, 20_000);
      });
      return text;
    },
    result: TEXT,
    jobs: [["completed", REPORTED]],
  },
  {
    name: "SIGKILL of the caller",
    replies: [{ pause: true }],
    async act({ server, apiKey, customer, progressCharged }) {
      const settings = JSON.stringify({
        modelUrl: server.url,
        baseUrl: holdfast.baseUrl,
        apiKey,
        customer,
      });
      const script = join(import.meta.dirname, "caller-process.ts");
      const caller = spawn(process.execPath, [script, settings], { stdio: "inherit" });
      await progressCharged().finally(() => caller.kill("SIGKILL"));
      await once(caller, "exit");
      await holdfast.advanceMs(180_000);
    },
    jobs: [["expired", PROGRESS]],
  },
  {
    name: "generate with a retry",
    replies: [{ status: 503 }],
    act: async (call) => (await call.generate()).text,
    result: TEXT,
    jobs: [
      ["failed", 0],
      ["completed", REPORTED],
    ],
  },
  {
    name: "generate with missing usage",
    replies: [{ ending: "no usage" }],
    act: async (call) => (await call.generate()).text,
    result: TEXT,
    jobs: [["completed", ESTIMATED, "estimated"]],
  },
  {
    name: "generate with a reported usage of zero",
    replies: [{ inputTokens: 0, tokens: 0 }],
    act: async (call) => (await call.generate()).text,
    result: "",
    jobs: [["completed", 0]],
  },
  {
    name: "generate with a cut socket",
    replies: [{ ending: "cut" }],
    act: (call) => call.generate(0).then(String, () => "rejected"),
    result: "rejected",
    jobs: [["failed", 0]],
  },
  ...(["stream", "generate"] as const).flatMap((method): Ending[] => {
    const act: Ending["act"] = async (call) =>
      (method === "stream" ? call.stream() : await call.generate()).text;
    const reasoning = { completion_tokens_details: { reasoning_tokens: 300 } };
    const usages: [string, object, Ending["jobs"][number]][] = [
      [
        "text and a usage of zero",
        { prompt_tokens: 0, completion_tokens: 0, total_tokens: 0 },
        ["completed", ESTIMATED, "estimated"],
      ],
      ["only an input count", { prompt_tokens: 20 }, ["completed", 50, "estimated"]],
      ["only a total", { total_tokens: 360 }, ["completed", 360, "estimated"]],
      [
        "reasoning beside the output",
        { prompt_tokens: 20, completion_tokens: 40, total_tokens: 360, ...reasoning },
        ["completed", 360],
      ],
    ];
    return usages.map(([name, usage, job]) => ({
      name: `${method} with ${name}`,
      replies: [{ usage }],
      act,
      result: TEXT,
      jobs: [job],
    }));
  }),
  {
    name: "generate aborted",
    replies: [{ pause: true }],
    async act(call) {
      const result = call.generate().catch((error: Error) => error.name);
      await vi.waitUntil(() => call.server.requests.length > 0, 20_000);
      call.abort.abort();
      return result;
    },
    result: "AbortError",
    jobs: [["cancelled", 4 + 4, "estimated"]],
  },
];

describe("the middleware bills the right amount and leaves nothing held", () => {
  test.each(ENDINGS)("$name", async ({ replies, options, act, result, jobs }) => {
    const call = await setUp(replies, options);
    expect(await act(call)).toEqual(result);
    await call.client.flush();

    const stored = await call.jobs();
    expect(stored.map((job) => [job.status, job.usedUnits, ...(job.estimated ? ["estimated"] : [])])).toEqual(
      jobs,
    );
    expect(await call.balance()).toEqual({ used: jobs.reduce((sum, [, units]) => sum + units, 0), held: 0 });
    expect(call.errors).toEqual([]);
  });
});
