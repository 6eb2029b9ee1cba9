import { request } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { GREETING_MESSAGES, jsonScript, openGateway } from "./harness.ts";

const MIB = 1024 * 1024;
const ANSWER = jsonScript({ choices: [], usage: { prompt_tokens: 1, completion_tokens: 1 } });

/** Sends `bytes` of a body that never ends. Resolves with the status, if a response comes. */
function upload(url: string, headers: Record<string, string>, bytes: number): Promise<number | undefined> {
  const sent = request(`${url}/v1/chat/completions`, {
    method: "POST",
    headers: { ...headers, "content-length": bytes + 1 },
  });
  onTestFinished(() => void sent.destroy());
  sent.on("error", () => undefined).write(Buffer.alloc(bytes, " "));
  return new Promise((resolve) => sent.on("response", ({ statusCode }) => resolve(statusCode)));
}

test("unfinished uploads with invalid keys get 401 and use none of the body budget", async () => {
  const { url, bodyBudget } = await openGateway();
  const uploads = [1, 2, 3].map((key) => upload(url, { "x-api-key": `hf_live_${key}` }, MIB));
  expect(await Promise.all(uploads)).toEqual([401, 401, 401]);
  expect(bodyBudget.bytes).toBe(0);
});

test.each(["own keys", "Holdfast-Customer", "X-User"])(
  "a customer identified by %s has one share of the body budget, and another at its address is served",
  { tags: ["slow"] },
  async (by) => {
    const gateway = await openGateway({ env: { HOLDFAST_GATEWAY_CUSTOMER_HEADER: "X-User" } });
    const { url, bodyBudget, service, secret } = gateway;
    gateway.upstream.script = ANSWER;
    await gateway.customer("other", { limits: { tokens: 1_000_000 } });
    const as = async (id: string): Promise<Record<string, string>> =>
      by === "own keys"
        ? { authorization: `Bearer ${(await service(`POST /customers/${id}/keys`, {})).secret}` }
        : { authorization: `Bearer ${secret}`, [by]: id };

    void upload(url, await as("acme"), 30 * MIB);
    await vi.waitFor(() => expect(bodyBudget.bytes).toBeGreaterThan(30 * MIB), { timeout: 10_000 });
    expect(await upload(url, await as("acme"), 20 * MIB)).toBe(429);
    const body = JSON.stringify({ model: "gpt", messages: GREETING_MESSAGES }).padEnd(20 * MIB);
    expect((await gateway.post("/chat/completions", body, await as("other"))).status).toBe(200);
  },
);

test("a read-only operator key has one share, whichever customers it names", { tags: ["slow"] }, async () => {
  const { url, bodyBudget, operator } = await openGateway();
  const { secret } = await operator("POST /operator-keys", { name: "Prometheus", role: "read_only" });
  const as = (id: string) => ({ authorization: `Bearer ${secret}`, "holdfast-customer": id });
  void upload(url, as("first"), 30 * MIB);
  await vi.waitFor(() => expect(bodyBudget.bytes).toBeGreaterThan(30 * MIB), { timeout: 10_000 });
  expect(await upload(url, as("second"), 20 * MIB)).toBe(429);
});

test(
  "a body with too many values or fields is refused, and the largest batch of token ids is not",
  { tags: ["slow"] },
  async () => {
    const { post, upstream, billed } = await openGateway({ limit: 1_000_000 });
    upstream.script = jsonScript({ data: [Array(400_000).fill(0)], usage: { prompt_tokens: 7 } });
    const fields = Object.fromEntries(Array.from({ length: 1_000 }, (_, index) => [index, 0]));
    for (const [body, message] of [
      [`{"model":"gpt","messages":[${"{},".repeat(320_000)}`, "320000 JSON values"],
      [{ model: "gpt", ...fields }, "1000 fields"],
    ] as const)
      expect((await (await post("/chat/completions", body)).json()).error).toMatchObject({
        code: "invalid",
        message: expect.stringContaining(message),
      });
    expect((await post("/embeddings", { model: "gpt", input: Array(300_000).fill(1) })).status).toBe(200);
    expect((await billed()).usedUnits).toBe(7);
  },
);

test(
  "while large uploads fill the body budget, a small request is served and a large one is not",
  { tags: ["slow"] },
  async () => {
    const { url, bodyBudget, secret, customer, post, upstream } = await openGateway();
    upstream.script = ANSWER;
    for (const id of ["a", "b", "c"]) await customer(id, {});
    for (const id of ["a", "a", "b", "b", "c", "c"]) {
      const before = bodyBudget.bytes;
      void upload(url, { authorization: `Bearer ${secret}`, "holdfast-customer": id }, 21 * MIB);
      await vi.waitFor(() => expect(bodyBudget.bytes).toBeGreaterThan(before + 21 * MIB), {
        timeout: 10_000,
      });
    }
    const body = JSON.stringify({ model: "gpt", messages: GREETING_MESSAGES }).padEnd(1.9 * MIB);
    expect((await post("/chat/completions", body)).status).toBe(200);
    expect(
      await upload(url, { authorization: `Bearer ${secret}`, "holdfast-customer": "acme" }, 3 * MIB),
    ).toBe(503);
  },
);
