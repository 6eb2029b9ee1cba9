import { Agent, OpenAIChatCompletionsModel, Runner, setTraceProcessors, tool } from "@openai/agents";
import OpenAI from "openai";
import { expect, test } from "vitest";
import { z } from "zod";
import { createCall } from "../../../lib/sdk/api.ts";
import { handleApi } from "../../../lib/server/api/router.ts";
import { toResponse } from "../../../lib/server/http/messages.ts";
import { AGENT_CUSTOMER, runAgent } from "../../../scripts/demo/agent.ts";
import { AGENT_PLAN, MODEL } from "../../../scripts/demo/sample-business.ts";
import { jsonScript, openGateway } from "./harness.ts";

// Importing the SDK starts an exporter whose timer repeats forever. A later file in this worker that runs all its fake
// timers would never finish.
setTraceProcessors([]);

const usage = { prompt_tokens: 100, completion_tokens: 400, total_tokens: 500 };

test(
  "three subagents of the OpenAI Agents SDK on one job key end with the limit's error, and are billed exactly",
  { tags: ["slow"] },
  async () => {
    const { acme, upstream, url, billed } = await openGateway({ waitMs: 30_000 });
    const { id } = (await acme("POST /jobs", { key: "run", units: 10_000 })).job;
    const apiKey = (await acme(`POST /jobs/${id}/keys`, {})).secret;
    // The model always asks for another search, so only the budget can stop the agents.
    upstream.script = (response) => {
      const call = {
        id: `call_${upstream.requests.length}`,
        type: "function",
        function: { name: "search", arguments: "{}" },
      };
      const message = { role: "assistant", content: null, tool_calls: [call] };
      jsonScript({ id: "chat", choices: [{ index: 0, message, finish_reason: "tool_calls" }], usage })(
        response,
      );
    };
    let searches = 0;
    const search = tool({
      name: "search",
      description: "Searches",
      parameters: z.object({}),
      execute: () => `Result ${++searches}`,
    });
    const model = new OpenAIChatCompletionsModel(new OpenAI({ baseURL: `${url}/v1`, apiKey }), "gpt");
    const runner = new Runner({ tracingDisabled: true });

    const results = await Promise.allSettled(
      ["a", "b", "c"].map((name) =>
        runner.run(new Agent({ name, model, tools: [search] }), "Research", { maxTurns: 50 }),
      ),
    );
    const refused = { status: "rejected", reason: { status: 402, code: "limit_reached" } };
    expect(results).toMatchObject([refused, refused, refused]);
    await acme(`POST /jobs/${id}/settle`, { outcome: "failed" });
    await billed();
    const { usedUnits } = await acme("GET /usage");
    expect([usedUnits, searches]).toEqual([500 * upstream.requests.length, upstream.requests.length]);
    // The last call must hold its input and the 1,024 output tokens that a call with tools needs.
    expect(usedUnits).toBeGreaterThanOrEqual(7_500);
    expect(usedUnits).toBeLessThanOrEqual(10_000);
  },
);

test(
  "the demo's agent stops at its budget, and its failed run can be refunded",
  { tags: ["slow"] },
  async () => {
    const { upstream, url, operator, putModel, secret, deps } = await openGateway({ waitMs: 30_000 });
    await operator(`PUT /plans/${AGENT_PLAN}`, { name: "Free", limits: { tokens: 5_000 } });
    await putModel(MODEL, { maxOutputTokens: 256 });
    upstream.script = jsonScript({ usage: { prompt_tokens: 60, completion_tokens: 10 } });
    const service = createCall({
      baseUrl: "http://localhost",
      apiKey: secret,
      fetch: async (to, init) => toResponse(await handleApi(new Request(to, init), deps)),
    });
    const { job, subagents } = await runAgent({ baseUrl: new URL(url).origin, service });
    expect(subagents.map(({ stoppedBy }) => stoppedBy)).toEqual(Array(3).fill("limit_reached"));
    const usedUnits = 70 * subagents.reduce((sum, { calls }) => sum + calls, 0);
    expect(job).toMatchObject({
      status: "failed",
      children: { usedUnits },
      returnedUnits: 1_500 - usedUnits,
    });
    expect(job.returnedUnits).toBeLessThan(150);
    expect(
      (await service("refundUsage", { customer: AGENT_CUSTOMER, jobId: job.id })).refund.refundedUnits,
    ).toBe(usedUnits);
  },
);
