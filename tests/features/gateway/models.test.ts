import { expect, test } from "vitest";
import { defaultCapField } from "../../../lib/rules/gateway/model.ts";
import { openGateway } from "./harness.ts";

test.each([
  [{}, { maxInputTokens: 200_000, onDisconnect: "auto" }],
  [{ onDisconnect: "auto" }, { onDisconnect: "auto" }],
  [{ onDisconnect: "cancel" }, { onDisconnect: "cancel" }],
  [
    { maxInputTokens: 8_000, onDisconnect: "finish" },
    { maxInputTokens: 8_000, onDisconnect: "finish" },
  ],
])("a model saved with %j has %j", async (fields, expected) => {
  const { putModel, operator } = await openGateway();
  expect((await putModel("gpt", fields)).model).toMatchObject(expected);
  expect((await operator("GET /models")).models[1]).toMatchObject(expected);
});

test.each([
  ["https://api.openai.com/v1", "max_completion_tokens"],
  ["https://acme.openai.azure.com/openai/v1", "max_completion_tokens"],
  ["https://acme.services.ai.azure.com/openai/v1", "max_completion_tokens"],
  ["https://acme.cognitiveservices.azure.com/openai/v1", "max_completion_tokens"],
  ["https://acme.services.ai.azure.com/models", "max_tokens"],
  ["https://api.groq.com/openai/v1", "max_tokens"],
])("the default cap field at %s is %s", (baseUrl, field) => {
  expect(defaultCapField(baseUrl)).toBe(field);
});

test("both clients retrieve a model whose name has a slash", async () => {
  const { putModel, openai, anthropic } = await openGateway();
  await putModel("meta/llama:8b");
  for (const { models } of [openai, anthropic])
    expect(await models.retrieve("meta/llama:8b")).toMatchObject({ id: "meta/llama:8b", type: "model" });
});

test.each([
  ["meta/llama:8b", 200],
  ["meta%2Fllama%3A8b", 200],
  ["meta", 404],
  ["%E0%A4%A", 404],
])("GET /models/%s returns %i", async (name, status) => {
  const { putModel, url, key } = await openGateway();
  await putModel("meta/llama:8b");
  expect((await fetch(`${url}/v1/models/${name}`, { headers: { "x-api-key": key } })).status).toBe(status);
});

test.each([
  ["openai", "/chat/completions", "/chat/completions"],
  ["anthropic", "/messages", "/v1/messages"],
])("a base URL without a path works for %s", async (protocol, path, called) => {
  const { putModel, post, upstream, upstreamUrl } = await openGateway();
  await putModel("m", { protocol, baseUrl: `${upstreamUrl}/` });
  await post(path, { model: "m" });
  expect(upstream.requests[0]?.url).toBe(called);
});
