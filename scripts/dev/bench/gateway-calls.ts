// The requests that bench:gateway sends. Each target server has a running total of the tokens that the model server
// reported for its requests.
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { runInParallel } from "../../load/jobs.ts";
import { median } from "../../support/statistics.ts";
import { rawPostRequest, type RequestBatchResult, sendManyRequests } from "./raw-http.ts";

export interface BenchTarget {
  readonly name: string;
  readonly port: number;
  /** The root of the server's process tree. */
  readonly pid: number;
  readonly requestOf: (body: object) => string;
  readonly answered: { calls: number; tokens: number };
}

export interface BenchChatRequest {
  readonly messages: readonly { readonly role: string; readonly content: string }[];
  readonly stream?: boolean;
}

export const WORD = "lamp";
const CHAT_CHUNKS = 200;
const CHAT_GAP_MS = 30;
const SILENCE_MAX_MS = 120_000;
const SENTENCE = 'The keeper wrote "wind from the west" in the log, and trimmed the wick at 21:40.\n';

const SHORT = {
  model: "bench",
  messages: [{ role: "user", content: "Describe a lighthouse." }],
  max_tokens: 100,
};
const STREAMED = { ...SHORT, max_tokens: 1_000, stream: true, stream_options: { include_usage: true } };

/** Builds a streaming request. The chunk count and gap go in the last message, because Portkey drops unknown fields. */
function streamed(
  chunks: number,
  gapMs: number,
  history: BenchChatRequest["messages"] = [],
): BenchChatRequest {
  const messages = [...history, { role: "user", content: `Say ${chunks} words, ${gapMs} ms apart.` }];
  return { ...STREAMED, messages };
}

/** Returns the token usage and the gap between chunks that the mock model server uses for this request. */
export function mockResponseFor({ messages }: BenchChatRequest) {
  const [, chunks = 10, gapMs = 0] = /^Say (\d+) words, (\d+) ms/.exec(messages.at(-1)!.content) ?? [];
  const input = Math.ceil(messages.reduce((sum, { content }) => sum + content.length, 0) / 4);
  const output = Number(chunks);
  const usage = { prompt_tokens: input, completion_tokens: output, total_tokens: input + output };
  return { usage, gapMs: Number(gapMs) };
}

/** A conversation of 20, 30, ... or 100 KB, in messages of 2 KB. */
function chatBody(index: number, gapMs: number): BenchChatRequest {
  const content = SENTENCE.repeat(25).slice(0, 2_000);
  const history = Array.from({ length: 10 + 5 * (index % 9) }, (_, at) => ({
    role: at % 2 === 0 ? "user" : "assistant",
    content,
  }));
  return streamed(CHAT_CHUNKS, gapMs, history);
}

export function createBenchTarget(
  server: Pick<BenchTarget, "name" | "port" | "pid">,
  keys: readonly string[],
  { prefix = "", headers = "" } = {},
): BenchTarget {
  const path = `${prefix}/v1/chat/completions`;
  let sent = 0;
  return {
    ...server,
    requestOf: (body) =>
      rawPostRequest(path, keys[sent++ % keys.length]!, body).replace("\r\n", `\r\n${headers}`),
    answered: { calls: 0, tokens: 0 },
  };
}

function record({ answered }: BenchTarget, body: BenchChatRequest, calls = 1): void {
  answered.calls += calls;
  answered.tokens += calls * mockResponseFor(body).usage.total_tokens;
}

export async function sendShortChats(
  target: BenchTarget,
  count: number,
  atATime: number,
): Promise<RequestBatchResult> {
  const requestOf = (): string => target.requestOf(SHORT);
  const sent = await sendManyRequests({ port: target.port, count, atATime, status: 200, requestOf });
  record(target, SHORT, count);
  return sent;
}

/** Reads one stream to its end. Returns the time from `startMs` to its first token, and throws unless it is complete. */
async function stream(
  target: BenchTarget,
  body: BenchChatRequest,
  startMs = performance.now(),
): Promise<number> {
  let firstMs = 0;
  const { socket, ended } = open(target, body, () => (firstMs = performance.now() - startMs));
  const text = await ended.finally(() => socket.destroy());
  const events = text.replaceAll(/\r\n[0-9a-f]+\r\n/gi, "");
  if (
    events.split(WORD).length - 1 !== mockResponseFor(body).usage.completion_tokens ||
    !events.includes("[DONE]")
  )
    throw new Error(`${target.name} sent an incomplete stream: ${text.slice(-400)}`);
  record(target, body);
  return firstMs;
}

function open(target: BenchTarget, body: BenchChatRequest, onFirstToken: () => void) {
  const socket = connect({ port: target.port, host: "127.0.0.1", noDelay: true, timeout: SILENCE_MAX_MS });
  socket.setEncoding("latin1").write(target.requestOf(body));
  const ended = new Promise<string>((resolve, reject) => {
    let [text, tail, hasToken] = ["", "", false];
    const fail = (cause: unknown): void =>
      reject(new Error(`a stream from ${target.name} failed: ${text.slice(0, 800)}`, { cause }));
    socket.on("error", fail).on("close", fail).on("timeout", fail);
    socket.on("data", (chunk: string) => {
      text += chunk;
      if (!hasToken && /^HTTP\/1.1 [^2]/.test(text)) return fail("refused");
      if (!hasToken && (hasToken = text.includes(WORD))) onFirstToken();
      tail = (tail + chunk).slice(-7);
      if (tail === "\r\n0\r\n\r\n") resolve(text);
    });
  });
  return { socket, ended };
}

/** Returns the median time to the first token over `count` short streams, sent one at a time. */
export async function firstTokenMs(target: BenchTarget, count: number): Promise<number> {
  const body = streamed(1, 0);
  const times: number[] = [];
  while (times.length < count) times.push(await stream(target, body));
  return median(times);
}

/**
 * Starts chats on a fixed schedule, and returns each chat's time to its first token. Times run from the scheduled
 * start, so a stall counts against every chat that it delays.
 */
export function sendChats(target: BenchTarget, perSecond: number, seconds: number): Promise<number[]> {
  const startMs = performance.now();
  const chats = Array.from({ length: perSecond * seconds }, async (_, index) => {
    const afterMs = (index * 1_000) / perSecond;
    await sleep(afterMs);
    return await stream(target, chatBody(index, CHAT_GAP_MS), startMs + afterMs);
  });
  return Promise.all(chats);
}

/** Warms up a target with `count` concurrent chats, which stream six times faster than the measured ones. */
export async function warmUpChats(target: BenchTarget, count: number): Promise<void> {
  await Promise.all(
    Array.from({ length: count }, (_, index) => stream(target, chatBody(index, CHAT_GAP_MS / 6))),
  );
}

/**
 * Runs `work` while `count` streams are open, each receiving a token per second. The streams are then cancelled, so
 * check billing before calling this.
 */
export async function withOpenStreams<T>(
  target: BenchTarget,
  count: number,
  work: () => Promise<T>,
): Promise<T> {
  const body = streamed(1_000, 1_000);
  const sockets: Socket[] = [];
  try {
    await runInParallel(count, 16, async () => {
      await new Promise<void>((resolve, reject) => {
        const { socket, ended } = open(target, body, resolve);
        sockets.push(socket);
        ended.catch(reject);
      });
    });
    return await work();
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}
