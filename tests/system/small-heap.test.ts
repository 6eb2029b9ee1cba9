import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../lib/sdk/index.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";

const [PROMPTS, CUSTOMERS] = [400, 100];
/** The dash is beyond Latin-1, so the text takes two bytes a character. */
const PROMPT = `— ${"word ".repeat(80_000)}`;
const ANSWER = JSON.stringify({ choices: [], usage: { prompt_tokens: 30, completion_tokens: 12 } });

/** Starts a model server that leaves its responses to the test. */
async function startSlowModel(): Promise<{ baseUrl: string; waiting: ServerResponse[] }> {
  const waiting: ServerResponse[] = [];
  const model = createServer((request, response) => request.resume().on("end", () => waiting.push(response)));
  await once(model.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => model.close().closeAllConnections());
  return { baseUrl: `http://127.0.0.1:${(model.address() as AddressInfo).port}/v1`, waiting };
}

test(
  "a heap of 256 MB serves the waiting prompts that it can hold, and refuses the rest and an import that cannot fit",
  { timeout: 300_000 },
  async () => {
    const stack = await runStack(tempFolder(), ["--api-only"], { NODE_OPTIONS: "--max-old-space-size=256" });
    const { baseUrl, waiting } = await startSlowModel();
    const operator = new Holdfast({ baseUrl: stack.url, apiKey: stack.operatorKey });
    await operator.call("putModel", { name: "m", protocol: "openai", baseUrl, maxOutputTokens: 100 });
    const keys: string[] = [];
    while (keys.length < CUSTOMERS) {
      const { account } = (await stack.operator("/accounts", { name: "test", limitUnits: null })).json;
      keys.push(
        (await stack.operator(`/accounts/${account.id}/keys`, { scopes: ["models:use"] })).json.secret,
      );
    }
    const chat = async (index: number, body: string): Promise<number> => {
      const headers = { authorization: `Bearer ${keys[index % CUSTOMERS]}` };
      const response = await fetch(`${stack.url}/api/gateway/v1/chat/completions`, {
        method: "POST",
        headers,
        body,
      });
      await response.text();
      return response.status;
    };
    /** Sends prompts, answers them once all are waiting or refused, and counts their statuses. */
    const sendAll = async (count: number, content: string): Promise<{ served: number; refused: number }> => {
      const body = JSON.stringify({ model: "m", messages: [{ role: "user", content }] });
      const statuses: number[] = [];
      const calls: Promise<number>[] = [];
      // Send them in small groups, so that the bodies that count are whole.
      while (calls.length < count) {
        for (let index = 0; index < 10; index++)
          calls.push(chat(calls.length, body).then((status) => statuses.push(status)));
        await expect.poll(() => waiting.length + statuses.length, { interval: 5 }).toBe(calls.length);
      }
      for (const response of waiting.splice(0))
        response.setHeader("content-type", "application/json").end(ANSWER);
      await Promise.all(calls);
      const countOf = (status: number): number => statuses.filter((each) => each === status).length;
      return { served: countOf(200), refused: countOf(503) };
    };
    // Open connections to the model first. A call on a reused one keeps its body, to send it again after a reset.
    expect(await sendAll(200, "Hello")).toEqual({ served: 200, refused: 0 });
    const { served, refused } = await sendAll(PROMPTS, PROMPT);
    expect(served + refused).toBe(PROMPTS);
    // 64 MiB hold 167 of them, less the overhead of their chunks.
    expect(served).toBeGreaterThan(150);
    expect(served).toBeLessThan(168);

    // This file is within the limits of bytes and rows, but its million short links do not fit.
    const rows = Array.from({ length: 99_999 }, (_, row) => {
      const codes = Array.from({ length: 10 }, (__, index) => `/c${row}-${index}`);
      return `https://example.com/,${codes.join(" ")}`;
    });
    const { account } = (await stack.operator("/accounts", { name: "links", limitUnits: null })).json;
    const { secret } = (await stack.operator(`/accounts/${account.id}/keys`, { scopes: ["links:write"] }))
      .json;
    const imported = await fetch(`${stack.url}/api/v1/links/import`, {
      method: "POST",
      headers: { authorization: `Bearer ${secret}`, "content-type": "text/csv" },
      body: ["Long URL,Custom links", ...rows].join("\n"),
    });
    expect(await imported.json()).toMatchObject({
      status: 413,
      detail: expect.stringContaining("more than 131072 short links"),
    });

    // Bodies of many values wait for the lookup of their payer, because the engine is paused.
    const metadata = Object.fromEntries(
      Array.from({ length: 150_000 }, (_, index) => [index.toString(36), {}]),
    );
    const dense = JSON.stringify({ model: "unknown", messages: [], metadata });
    const engine = stack.pids("local-convex")[0]!;
    const statuses: number[] = [];
    process.kill(engine, "SIGSTOP");
    const calls = keys.slice(0, 60).map(async (_, index) => statuses.push(await chat(index, dense)));
    try {
      await Promise.race(calls);
    } finally {
      process.kill(engine, "SIGCONT");
    }
    await Promise.all(calls);
    expect(new Set(statuses)).toEqual(new Set([404, 503]));
  },
);
