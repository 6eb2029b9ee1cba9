import { expect, test } from "vitest";
import { GREETING_MESSAGES, jsonScript, openGateway } from "./harness.ts";

const PLAN = { name: "Free", limits: { tokens: 100_000 } };

async function setUp(env?: Record<string, string>) {
  const gateway = await openGateway({ env, modelsQueryCache: true });
  const { url, key, secret, upstream } = gateway;
  upstream.script = jsonScript({ usage: { input_tokens: 1, output_tokens: 1 } });
  const send = async (path: string, customer?: string, body?: object) => {
    const headers = {
      "x-api-key": customer ? secret : key,
      ...(customer && { "holdfast-customer": customer }),
    };
    const response = await fetch(`${url}/v1${path}`, {
      headers,
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
    return await response.json();
  };
  const listed = async (customer?: string) =>
    (await send("/models", customer)).data.map(({ id }: { id: string }) => id);
  return { ...gateway, send, listed };
}

test.each<[plan: string[] | null, own: string[] | null, allowed: string[]]>([
  [null, null, ["claude", "gpt"]],
  [["gpt"], null, ["gpt"]],
  [["gpt"], ["claude"], ["claude"]],
  [null, [], []],
])("a plan with %j and a customer with %j allow %j", async (plan, own, allowed) => {
  const { operator, service, send, listed, upstream, acme } = await setUp();
  await operator("PUT /plans/free", { ...PLAN, models: plan });
  await service("PUT /customers/acme", { plan: "free", models: own });
  const routes = [
    ["gpt", "/chat/completions"],
    ["gpt", "/responses"],
    ["gpt", "/embeddings"],
    ["claude", "/messages"],
    ["claude", "/messages/count_tokens"],
  ] as const;
  for (const customer of [undefined, "acme"]) {
    expect(await listed(customer)).toEqual(allowed);
    for (const [model, path] of routes) {
      const answers = [
        await send(path, customer, { model, messages: GREETING_MESSAGES }),
        await send(`/models/${model}`, customer),
      ];
      const code = allowed.includes(model) ? undefined : "model_not_allowed";
      expect(answers.map(({ error }) => error?.code)).toEqual([code, code]);
    }
  }
  expect([...upstream.requests, ...upstream.countRequests]).toHaveLength(
    2 * routes.filter(([model]) => allowed.includes(model)).length,
  );
  expect((await acme("GET /jobs")).jobs.length > 0).toBe(allowed.length > 0);
});

test("a plan change applies to the next call, and the refusal is a 403 that names the model", async () => {
  const { operator, service, openai, listed } = await setUp();
  const call = (model = "gpt") => openai.chat.completions.create({ model, messages: GREETING_MESSAGES });
  await operator("PUT /plans/free", { ...PLAN, models: ["claude"] });
  await operator("PUT /plans/pro", PLAN);
  await service("PUT /customers/acme", { plan: "free" });
  const refusal = { status: 403, type: "permission_error", message: expect.stringContaining('"gpt"') };
  await expect(call()).rejects.toMatchObject(refusal);
  await expect(call("unknown")).rejects.toMatchObject({ status: 404 });
  await service("PUT /customers/acme", { plan: "pro" });
  await call();
  await operator("PATCH /plans/pro", { models: ["claude"] });
  await expect(call()).rejects.toMatchObject(refusal);
  expect(await listed()).toEqual(["claude"]);
});

test("the model list shows a deferred edit as soon as it applies", async () => {
  const { operator, service, listed, backend } = await setUp();
  await operator("PUT /plans/free", { ...PLAN, models: ["claude"] });
  const anchor = new Date(backend.nowMs() + 2_000);
  anchor.setUTCFullYear(anchor.getUTCFullYear() - 1);
  await service("PUT /customers/acme", { plan: "free", cycleAnchor: anchor.toISOString() });
  await operator("PATCH /plans/free", { models: ["gpt"], effective: "next_cycle" });
  expect([await listed(), await listed("acme")]).toEqual([["claude"], ["claude"]]);
  await backend.advanceMs(2_000);
  expect([await listed(), await listed("acme")]).toEqual([["gpt"], ["gpt"]]);
});

test("a customer that the gateway would create has the models of the default plan", async () => {
  const { operator, service, send, listed } = await setUp({ HOLDFAST_GATEWAY_DEFAULT_PLAN: "free" });
  await operator("PUT /plans/free", { ...PLAN, models: ["claude"] });
  expect(await listed("new")).toEqual(["claude"]);
  expect(await service("GET /customers/new")).toMatchObject({ status: 404 });
  const { error } = await send("/chat/completions", "new", { model: "gpt", messages: GREETING_MESSAGES });
  expect(error).toMatchObject({ code: "model_not_allowed" });
});

test.each([
  ["PUT /plans/free", PLAN],
  ["PATCH /plans/free", {}],
  ["PUT /customers/acme", {}],
])("%s keeps omitted models, clears them with null and refuses unknown ones", async (line, fields) => {
  const { operator, service } = await setUp();
  await operator("PUT /plans/free", PLAN);
  const save = async (models?: unknown) => {
    const { plan, customer, detail } = await (line.includes("plans") ? operator : service)(line, {
      ...fields,
      models,
    });
    return detail ?? (plan ?? customer).models;
  };
  expect(await save(["gpt", "claude", "gpt"])).toEqual(["gpt", "claude"]);
  expect(await save(["gtp"])).toMatch(/Unknown model "gtp"/);
  expect(await save()).toEqual(["gpt", "claude"]);
  await operator("DELETE /models/gpt");
  expect(await save(["gpt"])).toEqual(["gpt"]);
  expect(await save(null)).toBeUndefined();
});
