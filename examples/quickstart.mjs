import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { Holdfast } from "@holdfast/sdk";
import { holdfastMiddleware } from "@holdfast/sdk/ai";
import { streamText, wrapLanguageModel } from "ai";

const { HOLDFAST_URL, HOLDFAST_API_KEY, MODEL_URL, MODEL, MODEL_KEY } = process.env;
const client = new Holdfast({ baseUrl: HOLDFAST_URL, apiKey: HOLDFAST_API_KEY });

const customer = "team_42";
await client.customers.upsert(customer, { limits: { tokens: 1000 } });

const provider = createOpenAICompatible({
  name: "model",
  baseURL: MODEL_URL,
  apiKey: MODEL_KEY,
  includeUsage: true,
});
const model = wrapLanguageModel({
  model: provider(MODEL),
  middleware: holdfastMiddleware({ client, customer }),
});

const result = streamText({
  model,
  prompt: "Describe a lighthouse.",
  maxOutputTokens: 400,
  onError({ error }) {
    process.stderr.write(`${String(error)}\n`);
    process.exitCode = 1;
  },
});
for await (const text of result.textStream) process.stdout.write(text);

const usage = await client.usage.get({ customer });
process.stdout.write(`\n${usage.usedUnits} tokens used, ${usage.freeUnits} left\n`);
