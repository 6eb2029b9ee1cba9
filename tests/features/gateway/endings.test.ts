import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import {
  collect,
  type Gateway,
  GREETING_MESSAGES,
  jsonScript,
  openGateway,
  type UpstreamScript,
  formatServerSentEvent,
  streamScript,
  UPSTREAM_KEY,
} from "./harness.ts";

const CHAT_USAGE = {
  prompt_tokens: 60,
  completion_tokens: 7,
  total_tokens: 67,
  prompt_tokens_details: { cached_tokens: 59 },
};
const CHAT = { choices: [{ message: { content: "Hello" }, finish_reason: "stop" }], usage: CHAT_USAGE };
/** A reply of forty characters, which the gateway estimates as ten tokens. It estimates the prompt as five. */
const TEXT = "word ".repeat(8);
const CHUNK = { choices: [{ delta: { content: TEXT } }] };
const STOP = { choices: [{ delta: {}, finish_reason: "stop" }] };
const USAGE_CHUNK = { choices: [], usage: CHAT_USAGE };
const RESPONSE = { output: [], usage: { input_tokens: 30, output_tokens: 12, total_tokens: 42 } };
const DELTA = { type: "response.output_text.delta", delta: TEXT };
const START = { type: "message_start", message: { usage: { input_tokens: 25, output_tokens: 1 } } };
const BLOCK = { type: "content_block_delta", index: 0, delta: { type: "text_delta", text: TEXT } };
const messageEnd = (usage: object) => [{ type: "message_delta", delta: {}, usage }, { type: "message_stop" }];
const CACHED = {
  input_tokens: 1,
  cache_read_input_tokens: 59,
  cache_creation_input_tokens: 10,
  output_tokens: 5,
};

const CALLS = {
  chat: ({ openai }: Gateway) =>
    openai.chat.completions.create({ model: "gpt", messages: GREETING_MESSAGES }),
  chatStream: ({ openai }: Gateway) =>
    collect(openai.chat.completions.create({ model: "gpt", messages: GREETING_MESSAGES, stream: true })),
  chatStreamWithUsage: ({ openai }: Gateway) =>
    collect(
      openai.chat.completions.create({
        model: "gpt",
        messages: GREETING_MESSAGES,
        stream: true,
        stream_options: { include_usage: true },
      }),
    ),
  responses: ({ openai }: Gateway) => openai.responses.create({ model: "gpt", input: GREETING_MESSAGES }),
  responsesStream: ({ openai }: Gateway) =>
    collect(openai.responses.create({ model: "gpt", input: GREETING_MESSAGES, stream: true })),
  embeddings: ({ openai }: Gateway) =>
    openai.embeddings.create({ model: "gpt", input: [[1, 2, 3]], encoding_format: "float" }),
  messages: ({ anthropic }: Gateway) =>
    anthropic.messages.create({ model: "claude", messages: GREETING_MESSAGES, max_tokens: 100 }),
  messagesStream: ({ anthropic }: Gateway) =>
    collect(
      anthropic.messages.create({
        model: "claude",
        messages: GREETING_MESSAGES,
        max_tokens: 100,
        stream: true,
      }),
    ),
};
type CallName = keyof typeof CALLS;

const encoded =
  (encoding: string, encode: (text: string) => Buffer | string): UpstreamScript =>
  (response) =>
    response
      .writeHead(200, { "content-type": "application/json", "content-encoding": encoding })
      .end(encode(JSON.stringify(CHAT)));
const ZEROS = { prompt_tokens: 0, total_tokens: 0 };
const VECTORS = { data: [{ embedding: [0.5] }], usage: { prompt_tokens: 3, total_tokens: 3 } };
const COMPACTED = {
  input_tokens: 10,
  output_tokens: 5,
  iterations: [
    { input_tokens: 900, output_tokens: 50 },
    { input_tokens: 10, output_tokens: 5 },
  ],
};

test.each<[CallName, string, UpstreamScript, received: unknown, units: number, estimated?: true]>([
  ["chat", "cached tokens inside the input", jsonScript(CHAT), CHAT, 67],
  ["chat", "a response in gzip", encoded("gzip", gzipSync), CHAT, 67],
  ["chat", "a response in Brotli", encoded("br", brotliCompressSync), CHAT, 67],
  ["chat", "an unknown Content-Encoding", encoded("UTF-8", String), CHAT, 67],
  ["chat", "no usage", jsonScript({ choices: [{ message: { content: TEXT } }] }), {}, 15, true],
  [
    "chatStream",
    "the usage chunk removed",
    streamScript([CHUNK, STOP, USAGE_CHUNK, "[DONE]"]),
    [CHUNK, STOP],
    67,
  ],
  [
    "chatStream",
    "usage beside a choice",
    streamScript([CHUNK, { ...STOP, usage: CHAT_USAGE }]),
    [CHUNK, STOP],
    67,
  ],
  ["chatStream", "no usage", streamScript([CHUNK, STOP, "[DONE]"]), [CHUNK, STOP], 15, true],
  [
    "chatStreamWithUsage",
    "the usage chunk kept",
    streamScript([CHUNK, USAGE_CHUNK, "[DONE]"]),
    [CHUNK, USAGE_CHUNK],
    67,
  ],
  ["responses", "usage", jsonScript(RESPONSE), RESPONSE, 42],
  [
    "responsesStream",
    "usage",
    streamScript([DELTA, { type: "response.completed", response: RESPONSE }]),
    [DELTA, {}],
    42,
  ],
  [
    "responsesStream",
    "the cap reached",
    streamScript([DELTA, { type: "response.incomplete", response: RESPONSE }]),
    [DELTA, {}],
    42,
  ],
  ["embeddings", "input only", jsonScript(VECTORS), VECTORS, 3],
  ["embeddings", "token ids and no usage", jsonScript({ data: [] }), { data: [] }, 3, true],
  ["embeddings", "a usage of zeros", jsonScript({ ...VECTORS, usage: ZEROS }), { usage: ZEROS }, 3, true],
  ["messages", "cache counts on top of the input", jsonScript({ usage: CACHED }), { usage: CACHED }, 75],
  ["messages", "compaction", jsonScript({ usage: COMPACTED }), { usage: COMPACTED }, 965],
  [
    "messagesStream",
    "a replaced output count",
    streamScript([START, BLOCK, ...messageEnd({ input_tokens: null, output_tokens: 15 })]),
    [START, BLOCK, {}, {}],
    40,
  ],
  [
    "messagesStream",
    "input above the hold",
    streamScript([START, BLOCK, ...messageEnd({ input_tokens: 10_682, output_tokens: 15 })]),
    [START, BLOCK, {}, {}],
    10_697,
  ],
])("%s completes with %s", async (call, _name, script, received, usedUnits, estimated) => {
  const gateway = await openGateway();
  gateway.upstream.script = script;
  expect(await CALLS[call](gateway)).toMatchObject(received as object);
  // No need to wait for the settlement, because it happens before the response's last byte is sent.
  const { jobs } = await gateway.acme("GET /jobs");
  expect(jobs).toMatchObject([{ status: "completed", usedUnits, kind: "model" }]);
  expect(jobs[0].estimated || undefined).toBe(estimated);
});

const OVERLOADED = { type: "error", error: { type: "overloaded_error", message: "Overloaded" } };
/** Gzip members concatenate, so this expands to 129 MB. */
const oversized = (): Buffer => Buffer.concat(Array(129).fill(gzipSync(Buffer.alloc(1024 * 1024, " "))));
const drop: UpstreamScript = (response) => response.destroy();

test.each<[CallName, string, UpstreamScript, shown: RegExp, units: number]>([
  [
    "chat",
    "a rejection",
    jsonScript({ error: { message: "prompt is too long" } }, 400),
    /^400 prompt is too long/,
    0,
  ],
  [
    "chat",
    "a rejection that quotes the key",
    jsonScript({ error: { message: `No ${UPSTREAM_KEY}` } }, 403),
    /^403 No \[upstream key\]/,
    0,
  ],
  [
    "chat",
    "a wrong upstream key",
    jsonScript({ error: { message: UPSTREAM_KEY } }, 401),
    /^502 .*Your API key is valid/,
    0,
  ],
  ["chat", "a redirect", jsonScript({}, 307, { location: "/v1/elsewhere" }), /^502 .*redirect/, 0],
  ["chat", "invalid Brotli", encoded("br", String), /^502 /, 0],
  ["chat", "a response that is too long once decompressed", encoded("gzip", oversized), /^502 .*longer/, 5],
  ["chat", "a dropped connection", drop, /^502 .*ECONNRESET/, 0],
  ["chatStream", "a cut connection", streamScript([CHUNK], "cut"), /incomplete/, 15],
  ["chatStream", "an early end", streamScript([CHUNK]), /ended early/, 15],
  [
    "chatStream",
    "an error chunk",
    streamScript([CHUNK, { error: { message: "Overloaded" } }]),
    /Overloaded/,
    15,
  ],
  ["responsesStream", "an early end", streamScript([DELTA]), /ended early/, 15],
  ["messages", "a rejection", jsonScript(OVERLOADED, 529), /^529 .*Overloaded/, 0],
  ["messagesStream", "an error event", streamScript([START, BLOCK, OVERLOADED]), /Overloaded/, 35],
  ["messagesStream", "a cut connection", streamScript([START, BLOCK], "cut"), /incomplete/, 35],
])("%s fails with %s", async (call, _name, script, shown, usedUnits) => {
  const gateway = await openGateway();
  gateway.upstream.script = script;
  await expect(CALLS[call](gateway)).rejects.toThrow(shown);
  expect(await gateway.billed()).toMatchObject({ status: "failed", usedUnits });
  expect(gateway.upstream.requests).toHaveLength(1);
  expect(JSON.stringify(gateway.logged)).not.toMatch(/word|secret/);
});

const BALANCE = "You have $0.12 left";
const NO_QUOTA = { code: "insufficient_quota", message: BALANCE };

test.each<[CallName, string, UpstreamScript]>([
  ["chat", "a 402", jsonScript({ error: { message: BALANCE } }, 402)],
  ["chat", "OpenAI's 429", jsonScript({ error: NO_QUOTA }, 429)],
  [
    "messages",
    "Anthropic's 400",
    jsonScript({ error: { message: `Your credit balance is too low. ${BALANCE}` } }, 400),
  ],
  ["chat", "an error in a 200", jsonScript({ error: { code: 402, message: BALANCE } })],
  ["chatStream", "an error chunk", streamScript([{ error: { code: 402, message: BALANCE } }])],
  [
    "responsesStream",
    "a failed response",
    streamScript([{ type: "response.failed", response: { error: NO_QUOTA } }]),
  ],
])("%s hides and logs the operator's empty balance, sent as %s", async (call, _name, script) => {
  const gateway = await openGateway();
  gateway.upstream.script = script;
  const error = await CALLS[call](gateway).catch((cause) => cause);
  expect(JSON.stringify(error.error)).toContain("upstream_account_refused");
  expect(JSON.stringify(error.error)).not.toContain(BALANCE);
  // A stream has already sent its HTTP status when the error occurs, so a streamed error has no status of its own.
  const response = call.endsWith("Stream") ? [undefined, null] : [502, "false"];
  expect([error.status, error.headers.get("x-should-retry")]).toEqual(response);
  expect(gateway.logged).toMatchObject([
    { event: "gateway_upstream_failed", code: "upstream_account_refused" },
  ]);
  expect(await gateway.billed()).toMatchObject({ status: "failed" });
});

test("a server that is not listening or does not speak TLS is reported as unreachable, at no cost", async () => {
  const gateway = await openGateway();
  const closed = createServer().listen(0, "127.0.0.1");
  await once(closed, "listening");
  const { port } = closed.address() as AddressInfo;
  await once(closed.close(), "close");
  for (const origin of [`http://127.0.0.1:${port}`, gateway.upstreamUrl.replace("http", "https")]) {
    await gateway.putModel("gpt", { baseUrl: `${origin}/v1` });
    await expect(CALLS.chat(gateway)).rejects.toThrow(/^502 .*cannot connect/);
    expect(await gateway.billed()).toMatchObject({ status: "failed", usedUnits: 0 });
  }
});

test("a call is retried on a new connection if the server closes the kept-alive one", async () => {
  const gateway = await openGateway();
  gateway.upstream.script = jsonScript(CHAT);
  await CALLS.chat(gateway);
  const { socket } = gateway.upstream.requests[0]!.response.req;
  socket.prependOnceListener("data", () => socket.destroy());
  expect(await CALLS.chat(gateway)).toEqual(CHAT);
  expect(socket.destroyed).toBe(true);
  expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 67 });
});

const FORBIDDEN = { detail: [{ type: "extra_forbidden", loc: ["body", "stream_options"] }] };

test.each<[CallName, rejection: object, status: number, sent: unknown[], bill: object]>([
  [
    "chatStream",
    FORBIDDEN,
    422,
    [{ include_usage: true }, undefined],
    { status: "completed", usedUnits: 67 },
  ],
  [
    "chatStream",
    FORBIDDEN,
    400,
    [{ include_usage: true }, undefined],
    { status: "completed", usedUnits: 67 },
  ],
  ["chatStream", { error: { message: "Too long" } }, 400, [{ include_usage: true }], { usedUnits: 0 }],
  ["chatStreamWithUsage", FORBIDDEN, 422, [{ include_usage: true }], { usedUnits: 0 }],
])("%s rejected with %j and %i sends the stream_options %j", async (call, rejection, status, sent, bill) => {
  const gateway = await openGateway();
  const { upstream } = gateway;
  const answer = streamScript([CHUNK, { ...STOP, usage: CHAT_USAGE }, "[DONE]"]);
  upstream.script = (response) =>
    (upstream.lastBody().stream_options ? jsonScript(rejection, status) : answer)(response);
  const received = await CALLS[call](gateway).catch((error) => error.status);
  expect({ received }).toMatchObject({ received: sent.length === 2 ? [CHUNK, STOP] : status });
  expect(upstream.requests.map(({ text }) => JSON.parse(text).stream_options)).toEqual(sent);
  expect(await gateway.billed()).toMatchObject(bill);
  expect((await gateway.acme("GET /jobs")).jobs).toHaveLength(1);
});

test("a server that counts the cap toward its context works once maxOutputTokens leaves room for the prompt", async () => {
  const gateway = await openGateway();
  const { upstream } = gateway;
  const tooLong = jsonScript({ error: { message: "maximum context length is 4000 tokens" } }, 400);
  upstream.script = (response) =>
    (upstream.lastBody().max_tokens + 60 > 4_000 ? tooLong : jsonScript(CHAT))(response);
  await expect(CALLS.chat(gateway)).rejects.toThrow(/^400 maximum context length/);
  await gateway.putModel("gpt", { maxOutputTokens: 1_000 });
  expect(await CALLS.chat(gateway)).toEqual(CHAT);
});

test("a failed response is billed by the usage that follows its error event", async () => {
  const gateway = await openGateway();
  gateway.upstream.script = streamScript([
    DELTA,
    { type: "error", message: "x" },
    { type: "response.failed", response: RESPONSE },
  ]);
  await (await gateway.post("/responses", { model: "gpt", input: "Hi", stream: true })).text();
  expect(await gateway.billed()).toMatchObject({ status: "failed", usedUnits: 42 });
});

test.each<[CallName, UpstreamScript, number]>([
  ["chat", () => undefined, 0],
  ["chatStream", streamScript([CHUNK], "hang"), 15],
])("%s times out when the model is silent", async (call, script, usedUnits) => {
  const gateway = await openGateway({ silenceMs: 1_000 });
  gateway.upstream.script = script;
  await expect(CALLS[call](gateway)).rejects.toMatchObject({ code: "upstream_timeout" });
  expect(await gateway.billed()).toMatchObject({ status: "failed", usedUnits });
});

test("a call outlasts the server's idle timeout", async () => {
  const gateway = await openGateway({ idleMsMax: 1_000 });
  gateway.upstream.script = (response) => setTimeout(() => jsonScript(CHAT)(response), 1_500);
  expect(await CALLS.chat(gateway)).toEqual(CHAT);
});

test.each<[CallName, string, UpstreamScript, object]>([
  ["chat", "before its response", () => undefined, { usedUnits: 0 }],
  ["chat", "during its response", (response) => response.write("{"), { usedUnits: 0 }],
  ["chatStream", "before its response", () => undefined, { usedUnits: 0 }],
  ["chatStream", "during its response", streamScript([CHUNK], "hang"), { usedUnits: 15, estimated: true }],
])("%s that outlasts the drain is cut %s with an error", async (call, _when, script, bill) => {
  const gateway = await openGateway();
  gateway.upstream.script = script;
  const failure = CALLS[call](gateway).catch((error: unknown) => error);
  await expect.poll(() => gateway.upstream.requests.length).toBe(1);
  expect(await gateway.drain.run(200)).toBe(1);
  expect(await failure).toMatchObject({ code: "unavailable" });
  expect(await gateway.billed()).toMatchObject({ status: "failed", ...bill });
});

test("a stream is charged while it runs, and its customer cannot settle it", async () => {
  const gateway = await openGateway({ chargeEveryMs: 20 });
  gateway.upstream.script = streamScript([CHUNK, CHUNK, CHUNK], "hang");
  const reading = CALLS.chatStream(gateway);
  await expect.poll(async () => (await gateway.acme("GET /jobs")).jobs[0]?.usedUnits).toBe(3);
  const [job] = (await gateway.acme("GET /jobs")).jobs;
  const own = await gateway.ownKey(gateway.acme);
  expect(await own(`POST /jobs/${job.id}/settle`, { outcome: "completed" })).toMatchObject({ status: 403 });
  gateway.upstream.requests[0]!.response.end(
    formatServerSentEvent(USAGE_CHUNK) + formatServerSentEvent("[DONE]"),
  );
  await reading;
  expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 67 });
});

test("usage that misses its lease is recorded as an event, less what was charged", async () => {
  const gateway = await openGateway({ chargeEveryMs: 20 });
  gateway.upstream.script = streamScript([CHUNK, CHUNK, CHUNK], "hang");
  const reading = CALLS.chatStream(gateway);
  await expect.poll(async () => (await gateway.acme("GET /jobs")).jobs[0]?.usedUnits).toBe(3);
  await gateway.backend.advanceMs(121_000);
  gateway.upstream.requests[0]!.response.end(
    formatServerSentEvent(USAGE_CHUNK) + formatServerSentEvent("[DONE]"),
  );
  expect(await reading).toHaveLength(3);
  const job = await gateway.billed();
  expect(job).toMatchObject({ status: "expired", usedUnits: 3 });
  expect(job.lateUnits ?? 0).toBe(0);
  expect(await gateway.acme("GET /usage")).toMatchObject({ usedUnits: 67 });
  const events = [{ key: `job:${job.id}`, units: 64, metadata: { model: "gpt" } }];
  expect(await gateway.acme("POST /usage/events", { events })).toMatchObject({
    results: [{ status: "duplicate" }],
  });
});

test(
  "an answer is delivered while the database is down, and billed when it returns",
  { tags: ["slow"] },
  async () => {
    const gateway = await openGateway();
    gateway.upstream.script = (response) => {
      gateway.database.isDown = true;
      jsonScript(CHAT)(response);
    };
    expect(await CALLS.chat(gateway)).toEqual(CHAT);
    await expect(CALLS.chat(gateway)).rejects.toMatchObject({ status: 503, code: "unavailable" });
    gateway.database.isDown = false;
    expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 67 });
  },
);

test("events are relayed byte for byte, however they are split", async () => {
  const { post, upstream, billed } = await openGateway();
  const text = `: ping\r\n\r\ndata:{"choices":[{"delta":{"content":"灯台"}}]}\r\n\r\n${formatServerSentEvent(USAGE_CHUNK)}${formatServerSentEvent("[DONE]")}`;
  upstream.script = async (response) => {
    response.writeHead(200, { "content-type": "text/event-stream" });
    for (const byte of Buffer.from(text))
      await new Promise((resolve) => response.write(Buffer.of(byte), resolve));
    response.end();
  };
  const response = await post("/chat/completions", {
    model: "gpt",
    messages: GREETING_MESSAGES,
    stream: true,
  });
  expect(await response.text()).toBe(text.replace(formatServerSentEvent(USAGE_CHUNK), ""));
  expect(await billed()).toMatchObject({ usedUnits: 67 });
});

test("a client that does not read stops the model's stream instead of filling memory", async () => {
  const { post, upstream, billed } = await openGateway({ silenceMs: 1_000 });
  const comment = `: ${"x".repeat(65_536)}\n\n`;
  let written = 0;
  upstream.script = async (response) => {
    response.writeHead(200, { "content-type": "text/event-stream" });
    for (; written < 2_000; written++) if (!response.write(comment)) await once(response, "drain");
    response.end();
  };
  const response = await post("/chat/completions", {
    model: "gpt",
    messages: GREETING_MESSAGES,
    stream: true,
  });
  expect(await billed()).toMatchObject({ status: "failed" });
  expect(written).toBeLessThan(1_000);
  await response.body?.cancel();
});
