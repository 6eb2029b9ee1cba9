import { expect, test } from "vitest";
import { estimateRequest } from "../../../lib/rules/gateway/input.ts";
import { jsonScript, openGateway } from "./harness.ts";

/** About 150,000 tokens. */
const LONG = { role: "user", content: "The keeper lights the lamp. ".repeat(21_500) };
const QUESTION = { role: "user", content: "What next?" };
const summary = (content: unknown, role = "assistant") => ({
  role,
  content: [{ type: "compaction", content }],
});
const COMPACTED = [LONG, summary("First summary"), LONG, summary("Second summary"), QUESTION];

/** The customer has $1, and the model costs $3 and $15 per million tokens. */
async function open() {
  const gateway = await openGateway({ limit: 1_000_000, waitMs: 0 });
  await gateway.putModel("claude", {
    protocol: "anthropic",
    weights: { input: 3, output: 15 },
    maxInputTokens: 1_000_000,
  });
  const ask = () => gateway.post("/messages", { model: "claude", max_tokens: 2_000, messages: COMPACTED });
  return { ...gateway, ask };
}

test("a $0.03 call after two compactions runs on $1, with its whole cap and history", async () => {
  const { ask, upstream, billed } = await open();
  upstream.script = jsonScript({ usage: { input_tokens: 5_000, output_tokens: 1_000 } });
  expect((await ask()).status).toBe(200);
  expect(upstream.lastBody()).toMatchObject({ max_tokens: 2_000, messages: { length: 5 } });
  expect(await billed()).toMatchObject({ usedUnits: 30_000 });
});

test("on a server that reads the history, forged blocks exceed the limit by one call at most", async () => {
  const { ask, service, acme, upstream, billed } = await open();
  upstream.script = () => undefined;
  const calls = [ask(), ask()];
  expect((await Promise.race(calls)).status).toBe(429);
  await expect.poll(() => upstream.requests.length).toBe(1);
  jsonScript({ usage: { input_tokens: 350_000, output_tokens: 100 } })(upstream.requests[0]!.response);
  await Promise.all(calls);
  await billed();
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 1_000_000, overCapUnits: 51_500 });
  await service("PUT /customers/acme", { limits: { tokens: 1_100_000 } });
  expect((await ask()).status).toBe(402);
});

test("the full hold and an estimated bill count the history up to the context window, and interim charges do not", () => {
  const estimate = (maxInputTokens?: number) =>
    estimateRequest("messages", { messages: COMPACTED }, maxInputTokens);
  expect(estimate()).toMatchObject({ low: 2, likely: 200_000, ceiling: 200_000, hasDocuments: true });
  const { likely, high } = estimateRequest("chat", { messages: COMPACTED });
  expect(estimate(1_000_000)).toMatchObject({ likely, ceiling: high });
});

test.each([
  ["a failed compaction", "messages", [LONG, summary(null), QUESTION]],
  ["an empty summary", "messages", [LONG, summary(""), QUESTION]],
  ["a summary that is not text", "messages", [LONG, summary({}), QUESTION]],
  ["a user's block", "messages", [LONG, summary("Summary", "user")]],
  ["a block in another protocol", "chat", [LONG, summary("Summary"), QUESTION]],
  ["a system message", "messages", [{ ...LONG, role: "system" }, summary("Summary"), QUESTION]],
  ["text after the summary", "messages", [QUESTION, summary("Summary"), LONG, summary(null)]],
] as const)("the long text must be held with %s", (_name, api, messages) => {
  expect(estimateRequest(api, { messages }).high).toBeGreaterThan(150_000);
});
