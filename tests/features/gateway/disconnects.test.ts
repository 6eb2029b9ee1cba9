import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { HOUR_MS } from "../../../lib/shared/durations.ts";
import {
  type Gateway,
  GREETING_MESSAGES,
  jsonScript,
  openGateway,
  type UpstreamScript,
  formatServerSentEvent,
  streamScript,
} from "./harness.ts";

/** A prompt that the gateway estimates as 100,005 tokens. */
const LONG = "word ".repeat(80_000);
const WEIGHTS = { input: "1.25", output: "10", cacheRead: "0.125" };
const text = (tokens: number) => ({ choices: [{ delta: { content: "word".repeat(tokens) } }] });
const STOP = { choices: [{ delta: {}, finish_reason: "stop" }] };
const usage = (prompt_tokens: number, completion_tokens: number, cached_tokens = 0) => ({
  choices: [],
  usage: { prompt_tokens, completion_tokens, prompt_tokens_details: { cached_tokens } },
});
const silent: UpstreamScript = () => undefined;
const write =
  (...events: (string | object)[]): UpstreamScript =>
  (response) =>
    response.write(events.map(formatServerSentEvent).join(""));

/**
 * Starts a call, and disconnects once the output of the `before` script has arrived. Returns the model server's open
 * response.
 */
async function startAndDisconnect(
  gateway: Gateway,
  body: { content: string; stream?: boolean },
  before: UpstreamScript,
) {
  const { url, key, upstream, disconnects } = gateway;
  upstream.script = before;
  const client = new AbortController();
  const messages = [{ role: "user", content: body.content }];
  const answered = fetch(`${url}/v1/chat/completions`, {
    method: "POST",
    headers: { authorization: `Bearer ${key}` },
    body: JSON.stringify({ model: "gpt", messages, stream: body.stream ?? true }),
    signal: client.signal,
  }).then((response) => response.body?.getReader().read());
  await expect.poll(() => upstream.requests.length).toBe(1);
  if (before !== silent) await answered;
  client.abort();
  await Promise.allSettled([answered, ...disconnects]);
  return upstream.requests[0]!.response;
}

test.each<
  [
    string,
    model: object,
    body: { content: string; stream?: boolean },
    before: UpstreamScript,
    after: UpstreamScript,
    number,
  ]
>([
  [
    "at finish_reason",
    { maxOutputTokens: 32_000 },
    { content: "Hi" },
    streamScript([text(5), STOP], "hang"),
    write(usage(10, 20_010), "[DONE]"),
    20_020,
  ],
  [
    "after hidden reasoning",
    { weights: WEIGHTS, maxOutputTokens: 32_000 },
    { content: "Hi" },
    streamScript([text(1)], "hang"),
    async (response) => {
      await write(text(299))(response);
      await sleep(50);
      write(STOP, usage(50, 8_300), "[DONE]")(response);
    },
    83_063,
  ],
  [
    "a long answer to a cached prompt",
    { weights: WEIGHTS, onDisconnect: "auto" },
    { content: LONG },
    streamScript([text(3)], "hang"),
    async (response) => {
      await write(text(1_997))(response);
      await sleep(50);
      write(STOP, usage(100_000, 2_000, 95_000), "[DONE]")(response);
    },
    38_125,
  ],
  [
    "a finished answer of a model that cancels",
    { onDisconnect: "cancel" },
    { content: "Hi" },
    streamScript([text(5), STOP], "hang"),
    write(usage(10, 900), "[DONE]"),
    910,
  ],
  [
    "before the last words",
    {},
    { content: "Hi" },
    streamScript([text(5)], "hang"),
    async (response) => {
      await write(text(50), STOP)(response);
      await sleep(50);
      write(usage(10, 55), "[DONE]")(response);
    },
    65,
  ],
  [
    "before the stream",
    {},
    { content: "Hi" },
    silent,
    streamScript([text(5), STOP, usage(10, 5), "[DONE]"]),
    15,
  ],
  ["before a whole response", {}, { content: "Hi", stream: false }, silent, jsonScript(usage(10, 500)), 510],
])(
  "a client that disconnects %s pays the reported usage",
  async (_name, model, body, before, after, usedUnits) => {
    const gateway = await openGateway({ limit: 1_000_000 });
    await gateway.putModel("gpt", model);
    await after(await startAndDisconnect(gateway, body, before));
    expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits, estimated: false });
  },
);

test.each<[string, stream: boolean, before: UpstreamScript, number]>([
  ["during a stream", true, streamScript([text(10)], "hang"), 107],
  ["before a stream", true, silent, 7],
  ["before a whole response", false, silent, 7],
])(
  'onDisconnect: "cancel" ends a call %s and bills an estimate',
  async (_name, isStreamed, before, usedUnits) => {
    const gateway = await openGateway();
    await gateway.putModel("gpt", { weights: WEIGHTS, onDisconnect: "cancel" });
    const response = await startAndDisconnect(gateway, { content: "Hi", stream: isStreamed }, before);
    await expect.poll(() => response.destroyed).toBe(true);
    expect(await gateway.billed()).toMatchObject({ status: "cancelled", usedUnits, estimated: true });
  },
);

test("nothing is buffered for a client that has disconnected", async () => {
  const gateway = await openGateway();
  const response = await startAndDisconnect(gateway, { content: "Hi" }, streamScript([text(5)], "hang"));
  for (let piece = 0; piece < 3; piece++) {
    response.write(`: ${"x".repeat(100_000)}\n\n${formatServerSentEvent(text(1_000))}`);
    await sleep(20);
  }
  write(STOP, usage(10, 3_005), "[DONE]")(response);
  expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 3_015, estimated: false });
  await expect.poll(() => response.destroyed).toBe(true);
});

test.each<
  [string, stream: boolean, before: UpstreamScript, after: UpstreamScript, cut: number, bill: object]
>([
  ["waits for", true, streamScript([text(5)], "hang"), write(usage(10, 5), "[DONE]"), 0, { usedUnits: 15 }],
  ["cuts", true, streamScript([text(5)], "hang"), silent, 1, { status: "failed", usedUnits: 10 }],
  ["cuts an unstreamed", false, silent, silent, 1, { status: "failed", usedUnits: 0 }],
])(
  "a shutdown %s call whose client has disconnected",
  async (_name, isStreamed, before, after, cut, bill) => {
    const gateway = await openGateway();
    const response = await startAndDisconnect(gateway, { content: "Hi", stream: isStreamed }, before);
    const drained = gateway.drain.run(cut === 0 ? 20_000 : 50);
    after(response);
    expect(await drained).toBe(cut);
    expect(await gateway.billed()).toMatchObject(bill);
  },
);

test("a call that is still running an hour after its client disconnected is aborted, and releases its hold", async () => {
  const gateway = await openGateway({ silenceMs: 2 * HOUR_MS });
  const timers = vi.spyOn(globalThis, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  const response = await startAndDisconnect(gateway, { content: "Hi" }, streamScript([text(5)], "hang"));
  for (const [expire, delayMs] of timers.mock.calls) if (delayMs === HOUR_MS) expire();
  await expect.poll(() => response.destroyed).toBe(true);
  expect(await gateway.billed()).toMatchObject({ status: "failed", usedUnits: 10, estimated: true });
});

test("ending the job stops a call whose client has disconnected", async () => {
  const gateway = await openGateway({ chargeEveryMs: 20 });
  const response = await startAndDisconnect(gateway, { content: "Hi" }, streamScript([text(5)], "hang"));
  const [{ id }] = (await gateway.acme("GET /jobs")).jobs;
  await gateway.acme(`POST /jobs/${id}/settle`, { outcome: "cancelled" });
  write(text(5), text(5))(response);
  await expect.poll(() => response.destroyed).toBe(true);
  expect(await gateway.billed()).toMatchObject({ status: "cancelled" });
});

test.each([
  { limits: { tokens: 50_000 } },
  { caps: [{ key: "day", units: 50_000, per: "day" }] },
  { maxRunningJobs: 1 },
])(
  "under %j, a new call waits while the response of an abandoned call is still being read",
  { tags: ["slow"] },
  async (terms) => {
    const gateway = await openGateway({ waitMs: 10 });
    await gateway.service("PUT /customers/acme", terms);
    await gateway.putModel("gpt", { maxOutputTokens: 32_000 });
    const thinking = await startAndDisconnect(gateway, { content: "Hi" }, silent);
    gateway.upstream.script = jsonScript(usage(10, 5));
    const again = gateway.post("/chat/completions", { model: "gpt", messages: GREETING_MESSAGES });
    await expect.poll(() => gateway.admissions.length, { timeout: 10_000 }).toBeGreaterThan(3);
    streamScript([STOP, usage(10, 500), "[DONE]"])(thinking);
    expect((await again).status).toBe(200);
  },
);
