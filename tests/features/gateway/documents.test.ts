import { expect, test } from "vitest";
import { GREETING_MESSAGES, jsonScript, openGateway, type UpstreamScript } from "./harness.ts";

const file = (media_type: string) => ({
  type: "document",
  source: { type: "base64", media_type, data: Buffer.alloc(1_000_000).toString("base64") },
});
const LINK = { type: "document", source: { type: "url", url: "https://example.com/a.pdf" } };
const asking = (part: object) => ({ messages: [{ role: "user", content: [part] }] });
const PDF = asking(file("application/pdf"));
const DEFERRED = {
  messages: GREETING_MESSAGES,
  tools: [
    { type: "tool_search_tool_bm25_20251119", name: "tool_search_tool_bm25" },
    ...Array.from({ length: 200 }, (_, index) => ({
      name: `tool_${index}`,
      description: "Looks up a record. ".repeat(50),
      input_schema: { type: "object" },
      defer_loading: true,
    })),
  ],
};

async function open(limit: number) {
  const gateway = await openGateway({ limit, waitMs: 0 });
  await gateway.putModel("claude", { protocol: "anthropic", providerTools: { toolSearch: {} } });
  const ask = (body: object) => gateway.post("/messages", { model: "claude", max_tokens: 1_000, ...body });
  return { ...gateway, ask };
}

test.each([
  ["one scanned page of 1 MB", PDF, 1_600, 1_700],
  ["a tool search over 200 deferred tools", DEFERRED, 2_420, 2_520],
])(
  "with 100,000 left, %s holds all of it, keeps its cap and bills its usage",
  async (_name, body, input_tokens, usedUnits) => {
    const { ask, upstream, billed } = await open(100_000);
    upstream.script = jsonScript({ usage: { input_tokens, output_tokens: 100 } });
    expect((await ask(body)).status).toBe(200);
    expect(upstream.lastBody().max_tokens).toBe(1_000);
    expect(await billed()).toMatchObject({ heldUnits: 100_000, usedUnits });
  },
);

test.each([
  ["a PDF", PDF, 11_081],
  ["a text file", asking(file("text/plain")), 200_016],
])("the refusal of %s of 1 MB states the units needed", async (_name, body, requestedUnits) => {
  const response = await (await open(10_000)).ask(body);
  expect((await response.json()).error).toMatchObject({ code: "limit_reached", requestedUnits });
});

test.each([
  ["a PDF", PDF],
  ["a linked document", asking(LINK)],
  ["deferred tools", DEFERRED],
])("only one call with %s can exceed a balance, however the customer divides it", async (_name, body) => {
  const { ask, acme, upstream, billed } = await open(100_000);
  upstream.script = () => undefined;
  const { job } = await acme("POST /jobs", { key: "own", units: 60_000 });
  expect((await ask(body)).status).toBe(429);
  await acme(`POST /jobs/${job.id}/settle`, { outcome: "cancelled" });

  const calls = [ask(body), ask(body)];
  expect((await Promise.race(calls)).status).toBe(429);
  await expect.poll(() => upstream.requests.length).toBe(1);
  jsonScript({ usage: { input_tokens: 190_000, output_tokens: 100 } })(upstream.requests[0]!.response);
  await Promise.all(calls);
  await billed();
  expect((await acme("GET /jobs")).jobs).toContainEqual(
    expect.objectContaining({ usedUnits: 100_000, overCapUnits: 90_100 }),
  );
  expect((await ask(body)).status).toBe(402);
});

test("after a document's excess, the refusal of the next document names that cause", async () => {
  const { ask, service, upstream, billed } = await open(100_000);
  upstream.script = jsonScript({ usage: { input_tokens: 190_000, output_tokens: 100 } });
  await ask(PDF);
  await billed();
  await service("PUT /customers/acme", { limits: { tokens: 200_000 } });
  expect((await (await ask(PDF)).json()).error).toMatchObject({
    code: "limit_reached",
    message: expect.stringContaining("an earlier call with a document"),
  });
});

test.each([
  ["ten PDFs on a limit of 160,000", 10, 60_000, { limits: { tokens: 160_000 } }, [160_000, 20_150]],
  [
    "five PDFs, each under a cap of 20,000 for its label",
    5,
    120_000,
    { caps: [{ key: "member", units: 20_000, per: "cycle", by: "member" }] },
    [20_000, 100_050],
  ],
])(
  "%s, sent at once, exceed it by one call at most",
  async (_name, count, input_tokens, terms, [used, excess]) => {
    const { post, service, acme, upstream, billed } = await openGateway({ limit: 1_000_000, waitMs: 30_000 });
    await service("PUT /customers/acme", terms);
    upstream.script = jsonScript({ usage: { input_tokens, output_tokens: 50 } });
    // Compressed text has more tokens than bytes.
    const source = {
      type: "base64",
      media_type: "application/pdf",
      data: Buffer.alloc(input_tokens / 1.2).toString("base64"),
    };
    const body = { model: "claude", max_tokens: 1_000, ...asking({ type: "document", source }) };
    const responses = await Promise.all(
      Array.from({ length: count }, (_, member) =>
        post("/messages", body, { "holdfast-metadata": JSON.stringify({ member }) }),
      ),
    );
    await billed();
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200, 402]));
    expect(await acme("GET /usage")).toMatchObject({ usedUnits: used, overCapUnits: excess });
  },
);

test("a small call waits for a PDF call that holds the whole balance, and then runs", async () => {
  const { post, upstream, admissions } = await openGateway({ waitMs: 30_000 });
  const answer = jsonScript({ usage: { input_tokens: 2_000, output_tokens: 50 } });
  upstream.script = () => undefined;
  const calls = [post("/messages", { model: "claude", max_tokens: 1_000, ...PDF })];
  await expect.poll(() => upstream.requests.length).toBe(1);
  upstream.script = answer;
  calls.push(post("/messages", { model: "claude", max_tokens: 100, messages: GREETING_MESSAGES }));
  await expect.poll(() => admissions.length).toBeGreaterThan(1);
  answer(upstream.requests[0]!.response);
  expect((await Promise.all(calls)).map(({ status }) => status)).toEqual([200, 200]);
});

test.each([
  [2_400_000, 402, undefined],
  [32_000, 200, 1_164],
])("with 3,000 left, %i bytes of audio in a Responses request get %i", async (bytes, status, heldUnits) => {
  const { post, upstream, billed } = await openGateway({ limit: 3_000 });
  upstream.script = jsonScript({ usage: { input_tokens: 500, output_tokens: 1 } });
  const audio_url = `data:audio/mpeg;base64,${Buffer.alloc(bytes).toString("base64")}`;
  const input = asking({ type: "input_audio", audio_url }).messages;
  expect((await post("/responses", { model: "gpt", max_output_tokens: 100, input })).status).toBe(status);
  expect((await billed())?.heldUnits).toBe(heldUnits);
});

/** A PDF of 3 KB, which can have any number of pages. */
const SMALL_PDF = Buffer.alloc(3_000).toString("base64");
const SMALL_MESSAGES = asking({ type: "document", source: { type: "base64", data: SMALL_PDF } });

test.each([
  ["/messages", { model: "claude", ...SMALL_MESSAGES }, { max_tokens: 1_000 }, "/count_tokens"],
  [
    "/messages",
    { model: "claude", messages: GREETING_MESSAGES, resumption: { type: "enabled", token: "token" } },
    { max_tokens: 1_000 },
    "/count_tokens",
  ],
  [
    "/responses",
    { model: "gpt", input: asking({ type: "input_file", file_data: SMALL_PDF }).messages },
    { max_output_tokens: 1_000 },
    "/input_tokens",
  ],
])(
  "hidden input at %s is counted by the server, so no call passes the limit",
  async (path, input, cap, route) => {
    const { post, upstream, acme, billed } = await openGateway({ limit: 100_000, waitMs: 30_000 });
    upstream.countScript = jsonScript({ input_tokens: 40_000 });
    upstream.script = () => undefined;
    const calls = Array.from({ length: 3 }, () => post(path, { ...input, ...cap }));
    await expect.poll(() => upstream.requests.length).toBe(2);
    const answer = jsonScript({ usage: { input_tokens: 40_000, output_tokens: 100 } });
    for (const { response } of upstream.requests) answer(response);
    expect((await Promise.all(calls)).map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([
      200, 200, 402,
    ]);
    expect(await billed()).toMatchObject({ heldUnits: 41_800 });
    expect(await acme("GET /usage")).toMatchObject({ usedUnits: 80_200, overCapUnits: 0 });
    const model = upstream.lastBody().model;
    expect(upstream.countRequests[0]).toEqual({ url: `/v1${path}${route}`, body: { ...input, model } });
  },
);

test.each<[string, object, UpstreamScript, status: number]>([
  ["the server cannot count", SMALL_MESSAGES, jsonScript({}, 404), 200],
  ["the count fails", SMALL_MESSAGES, (response) => response.destroy(), 200],
  ["the count leaves the PDF out", SMALL_MESSAGES, jsonScript({ input_tokens: 8 }), 200],
  ["a link can change after its count", asking(LINK), jsonScript({ input_tokens: 40_000 }), 200],
  ["a link's count exceeds the limit", asking(LINK), jsonScript({ input_tokens: 400_000 }), 402],
])("a document's full hold is the context window if %s", async (_name, body, countScript, status) => {
  const { ask, upstream, billed } = await open(300_000);
  upstream.countScript = countScript;
  upstream.script = jsonScript({ usage: { input_tokens: 40_000, output_tokens: 100 } });
  expect((await ask(body)).status).toBe(status);
  expect((await billed())?.heldUnits).toBe(status === 200 ? 201_000 : undefined);
});

test.each([
  [11_000, 13_240],
  [12_000, 150_000],
])(
  "a PDF in a long prompt, counted as 12,000 with it and %i without, holds %i",
  async (without, heldUnits) => {
    const { ask, upstream, billed } = await open(150_000);
    upstream.countScript = (response) => {
      const hasPdf = JSON.stringify(upstream.countRequests.at(-1)).includes(SMALL_PDF);
      jsonScript({ input_tokens: hasPdf ? 12_000 : without })(response);
    };
    upstream.script = jsonScript({ usage: { input_tokens: 12_000, output_tokens: 100 } });
    await ask({ ...SMALL_MESSAGES, system: "Answer in a few plain words. ".repeat(2_000) });
    expect(await billed()).toMatchObject({ heldUnits });
  },
);

test("neither a call without a document nor one with a revoked key is counted", async () => {
  const { ask, service, upstream } = await open(100_000);
  await ask({ messages: GREETING_MESSAGES });
  const [key] = (await service("GET /customers/acme/keys")).apiKeys;
  await service(`DELETE /customers/acme/keys/${key.id}`);
  expect((await ask(SMALL_MESSAGES)).status).toBe(401);
  expect(upstream.countRequests).toEqual([]);
});
