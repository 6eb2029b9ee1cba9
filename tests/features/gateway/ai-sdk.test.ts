import * as ai from "ai";
import { createOpenAI } from "@ai-sdk/openai";
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { jsonScript, openGateway } from "./harness.ts";

const message = (id: string, text: string) => ({
  type: "message",
  id,
  role: "assistant",
  content: [{ type: "output_text", text, annotations: [] }],
});
const OUTPUTS = [
  [
    { type: "reasoning", id: "rs_1", summary: [], encrypted_content: "sealed" },
    { type: "function_call", id: "fc_1", call_id: "call_1", name: "weather", arguments: '{"city":"Oslo"}' },
  ],
  [message("msg_1", "It is 4 degrees.")],
  [message("msg_2", "Yes, take a coat.")],
];

describe("the AI SDK's OpenAI provider", () => {
  async function chat(settings: object) {
    const gateway = await openGateway();
    const { url, key, upstream, putModel } = gateway;
    await putModel("gpt-5");
    upstream.script = (response) => {
      const output = OUTPUTS[upstream.requests.length - 1];
      const usage = { input_tokens: 100, output_tokens: 10 };
      jsonScript({ id: "resp", created_at: 1, model: "gpt-5", output, usage })(response);
    };
    const weather = ai.tool({ inputSchema: z.object({ city: z.string() }), execute: () => ({ degrees: 4 }) });
    const model = createOpenAI({ baseURL: `${url}/v1`, apiKey: key })("gpt-5");
    const messages: ai.ModelMessage[] = [];
    const say = async (content: string) => {
      messages.push({ role: "user", content });
      const result = await ai.generateText({
        model,
        messages,
        tools: { weather },
        stopWhen: ai.stepCountIs(3),
        ...settings,
      });
      messages.push(...result.responseMessages);
      return result.text;
    };
    return { ...gateway, say };
  }

  test("holds a two-turn chat with tools, configured as documented", async () => {
    const { say, upstream, billed, acme } = await chat({ providerOptions: { openai: { store: false } } });
    expect([await say("How warm is Oslo?"), await say("Is that cold?")]).toEqual([
      "It is 4 degrees.",
      "Yes, take a coat.",
    ]);
    expect(upstream.lastBody().input).toMatchObject([
      { role: "user" },
      { type: "reasoning", encrypted_content: "sealed" },
      { type: "function_call", call_id: "call_1" },
      { type: "function_call_output", output: '{"degrees":4}' },
      { role: "assistant" },
      { role: "user" },
    ]);
    await billed();
    expect(await acme("GET /usage")).toMatchObject({ usedUnits: 330 });
  });

  test("with its defaults, fails with an error that names the setting", async () => {
    const { say } = await chat({});
    await expect(say("How warm is Oslo?")).rejects.toThrow("store: false");
  });
});
