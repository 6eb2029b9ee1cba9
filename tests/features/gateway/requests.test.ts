import { describe, expect, test } from "vitest";
import { estimateRequest } from "../../../lib/rules/gateway/input.ts";
import { gatewaySettingsOf } from "../../../lib/server/gateway/settings.ts";
import { GREETING_MESSAGES, jsonScript, openGateway, UPSTREAM_KEY } from "./harness.ts";

const CHAT = { model: "gpt", messages: GREETING_MESSAGES };
const MESSAGES = { model: "claude", messages: GREETING_MESSAGES };
const USED = jsonScript({ usage: { prompt_tokens: 10, completion_tokens: 5 } });
/** The number of units held for the prompt `GREETING_MESSAGES`. */
const INPUT = 67;
const thinking = (budget_tokens: number) => ({ thinking: { type: "enabled", budget_tokens } });

test.each([
  ["responses", { input: "Hi" }, { input: [{ role: "user", content: "Hi" }] }],
  ["responses", { instructions: "Hi" }, { input: [{ role: "system", content: "Hi" }] }],
  ["messages", { system: "Hi" }, { messages: [{ role: "user", content: "Hi" }] }],
] as const)("%s: %j is estimated as a message", (api, short, long) => {
  expect(estimateRequest(api, short)).toEqual(estimateRequest(api, long));
});

describe("the hold bounds the call", () => {
  test.each<[string, path: string, body: object, room: number, sent: object, header: string | null]>([
    ["no cap", "/chat/completions", CHAT, 9_000, { max_tokens: 4_000 }, null],
    [
      "a cap that fits",
      "/chat/completions",
      { ...CHAT, max_completion_tokens: 50 },
      500,
      { max_tokens: 50 },
      null,
    ],
    [
      "a cap above the model's",
      "/chat/completions",
      { ...CHAT, max_tokens: 8_000 },
      9_000,
      { max_tokens: 4_000 },
      "4000",
    ],
    ["three choices", "/chat/completions", { ...CHAT, n: 3 }, 300, { n: 3, max_tokens: 100 }, "100"],
    [
      "llama.cpp's fields",
      "/chat/completions",
      { ...CHAT, max_tokens: 5, n_predict: 900, n_cmpl: 2 },
      100,
      { max_tokens: 5, n_predict: 50, n_cmpl: 2 },
      "50",
    ],
    [
      "an endless n_predict",
      "/chat/completions",
      { ...CHAT, max_tokens: 5, n_predict: -1 },
      100,
      { max_tokens: 5, n_predict: 5 },
      null,
    ],
    [
      "Responses",
      "/responses",
      { model: "gpt", input: GREETING_MESSAGES },
      200,
      { max_output_tokens: 200, store: false },
      "200",
    ],
    [
      "thinking",
      "/messages",
      { ...MESSAGES, max_tokens: 3_500, ...thinking(3_000) },
      2_000,
      { max_tokens: 2_000, ...thinking(1_500) },
      "2000",
    ],
    [
      "the smallest thinking",
      "/messages",
      { ...MESSAGES, max_tokens: 3_500, ...thinking(3_000) },
      1_100,
      { max_tokens: 1_100, ...thinking(1_024) },
      "1100",
    ],
    ["a cap of 0", "/messages", { ...MESSAGES, max_tokens: 0 }, 0, { max_tokens: 0 }, null],
  ])("%s", async (_name, path, body, room, sent, header) => {
    const { post, upstream } = await openGateway({ limit: INPUT + room });
    const response = await post(path, body);
    const { model: _model, messages: _messages, input: _input, ...fields } = upstream.lastBody();
    expect(fields).toEqual(sent);
    expect(response.headers.get("holdfast-max-output-tokens")).toBe(header);
  });

  test("the cap goes in the model's field", async () => {
    const { post, upstream, putModel } = await openGateway();
    await putModel("gpt", { capField: "max_completion_tokens" });
    await post("/chat/completions", { ...CHAT, max_tokens: 50 });
    expect(upstream.lastBody()).toEqual({ ...CHAT, max_completion_tokens: 50 });
  });

  test("parallel calls stay within the limit, and the others are told to retry", async () => {
    const { post, upstream, acme, billed } = await openGateway({ limit: 70 * (INPUT + 100) });
    upstream.script = () => undefined;
    const calls = Array.from({ length: 70 }, () => post("/chat/completions", { ...CHAT, max_tokens: 100 }));
    // All 70 calls must reach the model server, although 70 exceeds the limit on concurrent requests for a key that has
    // not been authenticated yet.
    await expect.poll(() => upstream.requests.length).toBe(70);
    const refused = await post("/chat/completions", CHAT);
    expect([refused.status, refused.headers.get("retry-after")]).toEqual([429, "1"]);
    expect(await refused.json()).toMatchObject({ error: { code: "held_by_running_jobs" } });
    for (const { response } of upstream.requests) USED(response);
    await Promise.all(calls);
    await billed();
    expect(await acme("GET /usage")).toMatchObject({ usedUnits: 70 * 15 });
  });

  test.each([
    [{ input: "1.1", output: 0 }, 110],
    [{ input: "3", output: "15", cacheRead: "0.3", cacheWrite: "3.75" }, 90 + 105 + 18 + 38],
    [{ input: "0.00000000000001", output: "0" }, 1],
  ])("weights %j bill %i", async (weights, usedUnits) => {
    const { post, upstream, putModel, billed } = await openGateway();
    await putModel("gpt", { weights });
    const prompt_tokens_details = { cached_tokens: 60, cache_write_tokens: 10 };
    upstream.script = jsonScript({
      usage: { prompt_tokens: 100, completion_tokens: 7, prompt_tokens_details },
    });
    await post("/chat/completions", CHAT);
    expect(await billed()).toMatchObject({ usedUnits });
  });
});

test("requests that cannot be metered are refused with their cause", { tags: ["slow"] }, async () => {
  const { post, upstream, acme } = await openGateway();
  const file = [{ role: "user", content: [{ type: "input_file", file_id: "file_1" }] }];
  const cases: [path: string, body: object | string, status: number, param: string | null][] = [
    ["/chat/completions", { ...CHAT, model: "other" }, 404, "model"],
    ["/chat/completions", { messages: GREETING_MESSAGES }, 400, "model"],
    ["/chat/completions", MESSAGES, 400, "model"],
    ["/chat/completions", { ...CHAT, store: true }, 400, "store"],
    ["/chat/completions", { ...CHAT, web_search_options: {} }, 400, "web_search_options"],
    ["/chat/completions", { ...CHAT, service_tier: "priority" }, 400, "service_tier"],
    ["/chat/completions", { ...CHAT, service_tier: "fast" }, 400, "service_tier"],
    ["/chat/completions", { ...CHAT, n: 0 }, 400, "n"],
    ["/chat/completions", { ...CHAT, stream: "yes" }, 400, "stream"],
    ["/chat/completions", { ...CHAT, Max_Tokens: 9_999 }, 400, "Max_Tokens"],
    ["/chat/completions", "{", 400, null],
    ["/chat/completions", "[]", 400, null],
    ["/chat/completions", "[".repeat(100) + "]".repeat(100), 400, null],
    ["/chat/completions", " ".repeat(32 * 1024 * 1024 + 1), 413, null],
    ["/responses", { model: "gpt", previous_response_id: "resp_1" }, 400, "previous_response_id"],
    ["/responses", { model: "gpt", background: true }, 400, "background"],
    ["/responses", { model: "gpt", input: file }, 400, "file_id"],
    ["/responses", { model: "gpt", input: [{ id: "msg_1" }] }, 400, "item_reference"],
    ["/responses", { model: "gpt", tools: [{ type: "function" }, { type: "web_search" }] }, 400, "tools.1"],
    ["/messages", { ...MESSAGES, tools: [{ name: "f" }, { type: "web_search_20250305" }] }, 400, "tools.1"],
    ["/messages", { ...MESSAGES, mcp_servers: [{}] }, 400, "mcp_servers"],
    ["/responses/compact", CHAT, 404, null],
    ["/files", {}, 404, null],
  ];
  for (const [index, [path, body, status, param]] of cases.entries()) {
    const response = await post(path, body);
    const { error } = await response.json();
    expect([index, response.status, error.param]).toEqual([index, status, param]);
  }
  expect(upstream.requests).toEqual([]);
  expect((await acme("GET /jobs")).jobs).toEqual([]);
});

test("both clients show limit_reached and do not retry it", async () => {
  const { openai, anthropic, upstream } = await openGateway({ limit: 10 });
  const refusal = { status: 402, message: expect.stringContaining("exceeds the remaining quota") };
  const error = await openai.chat.completions.create(CHAT).catch((cause) => cause);
  expect(error).toMatchObject({ ...refusal, code: "limit_reached", type: "billing_error" });
  expect(error.headers.get("x-should-retry")).toBe("false");
  await expect(anthropic.messages.create({ ...MESSAGES, max_tokens: 5 })).rejects.toMatchObject(refusal);
  expect(upstream.requests).toEqual([]);
});

test.each([
  ["the limit", {}],
  ["a cap", { limits: { tokens: 100_000 }, caps: [{ key: "day", units: 10, per: "day" }] }],
])("a refusal by %s names the smallest amount that would be admitted", async (_name, terms) => {
  const { post, service } = await openGateway({ limit: 10 });
  await service("PUT /customers/acme", terms);
  const { error } = await (await post("/chat/completions", CHAT)).json();
  expect(error).toMatchObject({ code: "limit_reached", requestedUnits: INPUT + 16 });
  expect(error.message).toMatch(new RegExp(`\\b${INPUT + 16}\\b`));
  await service("PUT /customers/acme", { limits: { tokens: INPUT + 16 }, caps: [] });
  expect((await post("/chat/completions", CHAT)).status).toBe(200);
});

describe("documents", () => {
  const withFile = (file: object) => ({
    model: "gpt",
    input: [{ role: "user", content: [{ type: "input_file", ...file }] }],
  });
  const pdf = (bytes: number) =>
    withFile({ file_data: `data:application/pdf;base64,${"A".repeat((bytes * 4) / 3)}` });
  const LINK = withFile({ file_url: "https://example.com/report.pdf" });

  test.each<[string, body: object, limit: number, model: object, heldUnits: number | null]>([
    ["a 5 MB PDF on a small limit", pdf(5_100_000), 1_200, {}, null],
    ["a 5 MB PDF", pdf(5_100_000), 500_000, {}, 204_000],
    ["a 30 kB PDF", pdf(30_000), 500_000, {}, 204_000],
    ["a 30 kB PDF on a small model", pdf(30_000), 500_000, { maxInputTokens: 8_000 }, 12_000],
    ["a link", LINK, 500_000, {}, 204_000],
    ["a link on a small model", LINK, 500_000, { maxInputTokens: 8_000 }, 12_000],
    ["a link on a small limit", LINK, 10_000, {}, 10_000],
  ])("the hold of %s", async (_name, body, limit, model, heldUnits) => {
    const { post, putModel, billed, upstream } = await openGateway({ limit });
    await putModel("gpt", model);
    upstream.script = jsonScript({ output: [{ content: [{ text: "Yes" }] }] });
    const { status, headers } = await post("/responses", body);
    expect([status, headers.get("holdfast-max-output-tokens")]).toEqual([heldUnits ? 200 : 402, null]);
    // When the response reports no usage, a document of any size is estimated as 1,000 tokens.
    expect([await billed()]).toMatchObject([
      heldUnits ? { heldUnits, usedUnits: 1_005, estimated: true } : undefined,
    ]);
  });

  test("of eight parallel links on a small limit, one runs", async () => {
    const { post, upstream } = await openGateway({ limit: 10_000 });
    upstream.script = () => undefined;
    const statuses: number[] = [];
    const calls = Array.from({ length: 8 }, async () =>
      statuses.push((await post("/responses", LINK)).status),
    );
    await expect.poll(() => [statuses.length, upstream.requests.length]).toEqual([7, 1]);
    USED(upstream.requests[0]!.response);
    await Promise.all(calls);
    expect(statuses).toEqual([...Array(7).fill(429), 200]);
  });
});

test("a change inside a field keeps the text of the rest", async () => {
  const { post, upstream } = await openGateway();
  await post(
    "/chat/completions",
    `{"model":"gpt","stream":true,"stream_options": {"x":1.0,"include_usage":false}}`,
  );
  expect(upstream.requests[0]?.text).toContain(`"stream_options":{"x":1.0,"include_usage":true}`);
});

test(
  "unchanged fields keep their text, and a large image does not count as text",
  { tags: ["slow"] },
  async () => {
    const { post, upstream, billed } = await openGateway();
    upstream.script = USED;
    const image = {
      type: "image_url",
      image_url: { url: `data:image/png;base64,${"A".repeat(20_000_000)}` },
    };
    const kept = `"seed":9223372036854775807,"x":{"2":"\\"},","1":[1.0]},"messages":[{"role":"user","content":[${JSON.stringify(image)}]}]`;
    await post("/chat/completions", `{"model":"claude","model":"gpt",${kept}}`);
    expect(upstream.requests[0]?.text === `{"model":"gpt-real",${kept},"max_tokens":4000}`).toBe(true);
    expect(await billed()).toMatchObject({ heldUnits: 9_064, usedUnits: 15 });
  },
);

test("only listed headers cross the gateway, and a key goes only to its origin", async () => {
  const { post, upstream, key, putModel, upstreamUrl } = await openGateway();
  upstream.script = jsonScript({ choices: [] }, 200, {
    "request-id": "req_1",
    "x-ratelimit-limit-tokens": "1",
    "set-cookie": "a=b",
  });
  const headers = { "anthropic-beta": "b", "anthropic-version": "v", "openai-project": "p", cookie: "c=d" };
  const response = await post("/messages?beta=true", MESSAGES, headers);
  await post("/chat/completions", CHAT, headers);
  await putModel("gpt", { baseUrl: `${upstreamUrl.replace("127.0.0.1", "localhost")}/v1` });
  await post("/chat/completions", CHAT);
  const [messages, chat, elsewhere] = upstream.requests;
  expect(messages).toMatchObject({
    url: "/v1/messages?beta=true",
    headers: { "x-api-key": UPSTREAM_KEY, "anthropic-beta": "b", "anthropic-version": "v" },
  });
  expect(chat?.headers.authorization).toBe(`Bearer ${UPSTREAM_KEY}`);
  expect(elsewhere?.headers).not.toHaveProperty("authorization");
  const sent = JSON.stringify(upstream.requests.map((request) => request.headers));
  for (const text of [key, "openai-project", "cookie"]) expect(sent).not.toContain(text);
  const shown = ["request-id", "x-ratelimit-limit-tokens", "set-cookie"].map((name) =>
    response.headers.get(name),
  );
  expect(shown).toEqual(["req_1", null, null]);
});

test("both clients list the models, and counting tokens is free", async () => {
  const { openai, anthropic, upstream, acme } = await openGateway({ limit: 0 });
  for (const { data } of [await openai.models.list(), await anthropic.models.list()])
    expect(data.map(({ id }) => id)).toEqual(["claude", "gpt"]);
  upstream.countScript = jsonScript({ input_tokens: 9 });
  expect(await anthropic.messages.countTokens(MESSAGES)).toEqual({ input_tokens: 9 });
  expect((await acme("GET /jobs")).jobs).toEqual([]);
});

describe("callers", () => {
  const bearer = (key: string) => ({ authorization: `Bearer ${key}` });

  test("need the scope, or a service key and a known customer", async () => {
    const { post, operator, acme, secret } = await openGateway();
    const unscoped = (await operator(`POST /accounts/${acme.accountId}/keys`)).secret;
    const cases: [object, string][] = [
      [{ authorization: "" }, "unauthorized"],
      [bearer("hf_live_wrong"), "unauthorized"],
      [bearer(unscoped), "forbidden"],
      [{ "holdfast-customer": "other" }, "forbidden"],
      [bearer(secret), "invalid"],
      [{ ...bearer(secret), "holdfast-customer": "other" }, "not_found"],
      [{ "holdfast-metadata": "member=u1" }, "invalid"],
      [{ "holdfast-metadata": '{"member":12345678901234567890}' }, "invalid"],
    ];
    for (const [headers, code] of cases)
      expect([headers, await (await post("/chat/completions", CHAT, headers)).json()]).toMatchObject([
        headers,
        { error: { code } },
      ]);
  });

  test("cannot escape a cap by sending other metadata", async () => {
    const { post, service, billed, upstream } = await openGateway();
    upstream.script = USED;
    await service("PUT /customers/acme", {
      caps: [{ key: "seat", units: INPUT + 20, per: "cycle", by: "member" }],
    });
    const { secret } = await service("POST /customers/acme/keys", { metadata: { member: "u1" } });
    const headers = { ...bearer(secret), "holdfast-metadata": '{"member":"u2","model":"x","app":"cli"}' };
    expect((await post("/chat/completions", CHAT, headers)).headers.get("holdfast-max-output-tokens")).toBe(
      "20",
    );
    expect((await billed()).metadata).toEqual({ member: "u1", model: "gpt", app: "cli" });
    const { error } = await (await post("/chat/completions", CHAT, headers)).json();
    expect(error).toMatchObject({ code: "limit_reached", cap: { key: "seat", value: "u1" } });
  });

  test("can be named by another header and get a plan on their first call", async () => {
    const env = {
      HOLDFAST_GATEWAY_CUSTOMER_HEADER: "X-OpenWebUI-User-Id",
      HOLDFAST_GATEWAY_DEFAULT_PLAN: "free",
    };
    const { post, operator, service, secret, upstream, url } = await openGateway({ env });
    upstream.script = USED;
    await operator("PUT /plans/free", { name: "Free", limits: { tokens: 50_000 } });
    expect((await fetch(`${url}/v1/models`, { headers: bearer(secret) })).status).toBe(200);
    const user = (id: string) => ({ "x-openwebui-user-id": id });
    await Promise.all(
      ["new", "new", "acme"].map((id) => post("/chat/completions", CHAT, { ...bearer(secret), ...user(id) })),
    );
    await post("/chat/completions", CHAT, user("new"));
    const usage = (id: string) => service("GET /usage", undefined, { "holdfast-customer": id });
    expect([await usage("new"), await usage("acme")]).toMatchObject([{ usedUnits: 30 }, { usedUnits: 30 }]);
    expect((await service("GET /customers")).customers).toMatchObject([{ plan: null }, { plan: "free" }]);
  });
});

test("operators save, list and delete models", async () => {
  const { operator, putModel, post } = await openGateway();
  const { model } = await putModel("meta/llama:8b", {
    baseUrl: "https://api.openai.com/v1/",
    weights: { input: 0.15 },
  });
  expect(model).toMatchObject({
    baseUrl: "https://api.openai.com/v1",
    upstreamModel: "meta/llama:8b",
    capField: "max_completion_tokens",
    weights: { input: "0.15", output: "1", cacheRead: "0.15", cacheWrite: "0.15" },
  });
  expect((await putModel(model.name, model)).model).toEqual(model);
  const invalid = [
    { baseUrl: "localhost:11434" },
    { baseUrl: "https://user:secret@example.com/v1" },
    { baseUrl: "https://example.com/v1/chat/completions" },
    { weights: { input: "-1" } },
    { feature: "clicks" },
  ];
  for (const fields of invalid) expect(await putModel("gpt", fields)).toMatchObject({ status: 400 });
  expect(await operator("DELETE /models/gpt")).toMatchObject({ removed: true });
  expect(await operator("DELETE /models/gpt")).toMatchObject({ status: 404 });
  expect((await operator("GET /models")).models).toMatchObject([{ name: "claude" }, model]);
  expect((await post("/chat/completions", CHAT)).status).toBe(404);
});

test.each([
  ["https://api.example.com/v1", ["https://api.example.com"]],
  ["http://localhost:8080", ["http://localhost:8080"]],
  ["http://api.example.com", []],
  ["", []],
])("an upstream key with the URL %j is bound to %j", (url, origins) => {
  const { upstreamKeys, problems } = gatewaySettingsOf({
    HOLDFAST_UPSTREAM_A_URL: url,
    HOLDFAST_UPSTREAM_A_KEY: "k",
  });
  expect([...upstreamKeys.keys()]).toEqual(origins);
  expect(Object.keys(problems)).toEqual(origins.length > 0 ? [] : ["HOLDFAST_UPSTREAM_A_URL"]);
});

test.each<[status: number, body: object, headers: object, isUpstreamError: boolean]>([
  [401, {}, { authorization: "Bearer hf_live_unknown" }, false],
  [400, { store: true }, {}, false],
  [402, { messages: [{ role: "user", content: "word ".repeat(5_000) }] }, {}, false],
  [404, { model: "unknown" }, {}, false],
  [500, {}, {}, true],
])(
  "a %i has the request's id, and counts as an upstream error only if the model server sent it",
  async (status, body, headers, isUpstreamError) => {
    const { post, upstream, answered } = await openGateway({ limit: 1_000 });
    upstream.script = jsonScript({}, 500);
    const sent = { model: "gpt", messages: GREETING_MESSAGES, ...body };
    const response = await post("/chat/completions", sent, { "x-request-id": "mine", ...headers });
    expect([response.status, response.headers.get("x-request-id")]).toEqual([status, "mine"]);
    expect(answered.at(-1)).toMatchObject({ requestId: "mine", isUpstreamError });
  },
);

test("a model server's failure is logged with both request ids, the customer and the model", async () => {
  const { post, upstream, logged, acme } = await openGateway();
  upstream.script = jsonScript({}, 503, { "x-request-id": "theirs" });
  const response = await post(
    "/chat/completions",
    { model: "gpt", messages: GREETING_MESSAGES },
    { "x-request-id": "mine" },
  );
  expect(response.headers.get("x-request-id")).toBe("theirs");
  expect(logged).toMatchObject([
    {
      requestId: "mine",
      upstreamRequestId: "theirs",
      customer: "acme",
      accountId: acme.accountId,
      model: "gpt",
    },
  ]);
});
