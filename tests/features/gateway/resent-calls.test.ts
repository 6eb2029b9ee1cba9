import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { type Gateway, GREETING_MESSAGES, jsonScript, openGateway, streamScript } from "./harness.ts";

const REQUEST = { model: "gpt", messages: GREETING_MESSAGES };
const usage = { prompt_tokens: 30, completion_tokens: 12 };
const answer = (content: string, stream: boolean = false) =>
  stream
    ? streamScript([{ choices: [{ delta: { content }, finish_reason: "stop" }], usage }, "[DONE]"])
    : jsonScript({ choices: [{ message: { content } }], usage });

/** Sends a call whose client gives up once `hasArrived`. Later calls to the model server get the answer "Second". */
async function timeOut(
  { url, key, upstream, disconnects }: Gateway,
  body: object,
  hasArrived: () => boolean = () => upstream.requests.length === 1,
): Promise<void> {
  upstream.script = () => undefined;
  const client = new AbortController();
  const response = fetch(`${url}/v1/chat/completions`, {
    method: "POST",
    headers: { authorization: `Bearer ${key}` },
    body: JSON.stringify(body),
    signal: client.signal,
  });
  await expect.poll(hasArrived).toBe(true);
  client.abort();
  await Promise.allSettled([response, ...disconnects]);
  upstream.script = answer("Second");
}

test.each([
  { stream: false, timeouts: 1, hasFinished: false },
  { stream: false, timeouts: 1, hasFinished: true },
  { stream: false, timeouts: 2, hasFinished: false },
  { stream: true, timeouts: 1, hasFinished: false },
  { stream: true, timeouts: 1, hasFinished: true },
])(
  "a call that is sent again gets the first answer, billed once: %j",
  async ({ stream, timeouts, hasFinished }) => {
    const gateway = await openGateway();
    const { post, upstream, keptOpen, billed, acme } = gateway;
    const body = { ...REQUEST, stream };
    await timeOut(gateway, body);
    if (timeouts === 2) await timeOut(gateway, body, () => keptOpen.length === 2);
    const finish = () => answer("First", stream)(upstream.requests[0]!.response);
    if (hasFinished) {
      finish();
      await billed();
    }
    const resent = post("/chat/completions", body);
    await expect.poll(() => keptOpen.length).toBe(timeouts + 1);
    if (!hasFinished) finish();
    expect(await (await resent).text()).toContain("First");
    await billed();
    expect([upstream.requests.length, (await acme("GET /usage")).usedUnits]).toEqual([1, 42]);
    expect(await (await post("/chat/completions", body)).text()).toContain("Second");
  },
);

test("a stream's headers arrive before its first event, so its client has no reason to send it again", async () => {
  const { post, upstream } = await openGateway();
  upstream.script = (response) =>
    response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const response = await post("/chat/completions", { ...REQUEST, stream: true });
  const event = { choices: [{ delta: { content: "First" }, finish_reason: "stop" }], usage };
  upstream.requests[0]!.response.end(`data: ${JSON.stringify(event)}\n\ndata: [DONE]\n\n`);
  expect(await response.text()).toContain("First");
});

test("a call that failed after its client left runs again", async () => {
  const gateway = await openGateway();
  await timeOut(gateway, REQUEST);
  jsonScript({ error: { message: "Overloaded" } }, 503)(gateway.upstream.requests[0]!.response);
  await gateway.billed();
  expect(await (await gateway.post("/chat/completions", REQUEST)).text()).toContain("Second");
});

test.each<[string, (gateway: Gateway) => Promise<Response>]>([
  ["another prompt", ({ post }) => post("/chat/completions", JSON.stringify(REQUEST).replace("Hi", "Ho"))],
  [
    "other labels",
    ({ post }) => post("/chat/completions", REQUEST, { "holdfast-metadata": '{"member":"b"}' }),
  ],
  [
    "another key",
    async ({ post, service }) => {
      const { secret } = await service("POST /customers/acme/keys", {});
      return await post("/chat/completions", REQUEST, { authorization: `Bearer ${secret}` });
    },
  ],
])("a call with %s gets its own answer", async (_name, send) => {
  const gateway = await openGateway();
  await timeOut(gateway, REQUEST);
  expect(await (await send(gateway)).text()).toContain("Second");
});

test("a call that its disconnect has cancelled runs again", async () => {
  const gateway = await openGateway();
  await gateway.putModel("gpt", { onDisconnect: "cancel" });
  await timeOut(gateway, REQUEST);
  expect(await (await gateway.post("/chat/completions", REQUEST)).text()).toContain("Second");
});

test("a revoked key does not get the kept answer", async () => {
  const gateway = await openGateway();
  await timeOut(gateway, REQUEST);
  const { apiKeys } = await gateway.service("GET /customers/acme/keys");
  await gateway.service(`DELETE /customers/acme/keys/${apiKeys[0].id}`);
  expect((await gateway.post("/chat/completions", REQUEST)).status).toBe(401);
});

test(
  "abandoned streams wait within 32 MB together, and the dropped ones are still billed exactly",
  { tags: ["slow"] },
  async () => {
    const gateway = await openGateway({ limit: 1_000_000 });
    const { post, upstream, billed, acme } = gateway;
    const bodies = ["a", "b", "c"].map((user) => ({ ...REQUEST, stream: true, user }));
    for (const [index, body] of bodies.entries())
      await timeOut(gateway, body, () => upstream.requests.length === index + 1);
    for (const { response } of upstream.requests) {
      response.writeHead(200, { "content-type": "text/event-stream" });
      for (let piece = 0; piece < 120; piece++) response.write(`: ${"x".repeat(100_000)}\n\n`);
      const event = { choices: [{ delta: { content: "First" }, finish_reason: "stop" }], usage };
      response.end(`data: ${JSON.stringify(event)}\n\ndata: [DONE]\n\n`);
    }
    await billed();
    expect((await acme("GET /usage")).usedUnits).toBe(3 * 42);
    const answers = [];
    for (const body of bodies)
      answers.push(/First|Second/.exec(await (await post("/chat/completions", body)).text())![0]);
    expect(answers.toSorted()).toEqual(["First", "First", "Second"]);
  },
);

test("a resent call whose client does not read stops the reading of its stream", async () => {
  const gateway = await openGateway();
  const body = { ...REQUEST, stream: true };
  await timeOut(gateway, body);
  const { response } = gateway.upstream.requests[0]!;
  response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const resent = await gateway.post("/chat/completions", body);
  // The sockets between the model server and the client hold far less than this.
  const piecesMax = 500;
  let pieces = 0;
  for (let isRead = true; isRead && pieces < piecesMax; pieces++) {
    const written = new Promise((resolve) =>
      response.write(`: ${"x".repeat(100_000)}\n\n`, () => resolve(true)),
    );
    isRead = (await Promise.race([written, sleep(200, false)])) === true;
  }
  expect(pieces).toBeLessThan(piecesMax);
  await resent.body!.cancel();
  response.end(
    `data: ${JSON.stringify({ choices: [{ delta: {}, finish_reason: "stop" }], usage })}\n\ndata: [DONE]\n\n`,
  );
  expect(await gateway.billed()).toMatchObject({ status: "completed", usedUnits: 42, estimated: false });
});
