// `npm run test:model -- --model FILE.gguf`: sends parallel streams to a real llama.cpp server at a limit with room for
// about half of them, and compares the bill with the usage that the server reported. Needs llama-server on the PATH.
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText, wrapLanguageModel } from "ai";
import { holdfastMiddleware, refusalResponse } from "../lib/sdk/ai/index.ts";
import { Holdfast } from "../lib/sdk/index.ts";
import { freePort } from "./stack/ports.ts";
import { createApiClient, mustCall } from "./support/api-client.mjs";
import { CliError, helpText, parseOptions, runMain, usageError } from "./support/cli.mjs";
import { removedAfter, undoneAtSignal } from "./support/interrupts.ts";
import { startTempStack, type TempStack } from "./support/temp/stack.ts";

const OPTIONS = { model: { type: "string", help: "path of a GGUF model file" } } as const;
const STREAMS = 20;
const REQUEST = { prompt: "Describe a lighthouse.", maxOutputTokens: 200 };
/** Ten full holds and a partial one. */
const LIMIT = 3_000;
const LOAD_SECONDS_MAX = 300;

await runMain("test:model", async (argv) => {
  const { help, model } = parseOptions(OPTIONS, argv);
  if (help) {
    console.log(helpText("npm run test:model -- --model <file>: checks billing against llama.cpp", OPTIONS));
    return 0;
  }
  if (model === undefined) throw usageError("--model is required: the path of a GGUF file");
  return await withLlama(model, (modelUrl) => {
    const folder = mkdtempSync(join(tmpdir(), "holdfast-model-"));
    return removedAfter(folder, async () => {
      const stack = await startTempStack(join(folder, "data"));
      try {
        return await compare(stack, modelUrl);
      } finally {
        await stack.stop();
      }
    });
  });
});

async function withLlama(file: string, use: (url: string) => Promise<number>): Promise<number> {
  if (spawnSync("llama-server", ["--version"]).error) throw new CliError("llama-server is not on the PATH");
  const port = await freePort();
  const flags = `--host 127.0.0.1 --port ${port} --ctx-size 4096 --parallel 4 --threads 1 --chat-template chatml --offline`;
  const server = spawn("llama-server", ["--model", file, ...flags.split(" ")], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let logTail = "";
  server.stderr.on("data", (chunk) => (logTail = (logTail + String(chunk)).slice(-1_000)));
  const forget = undoneAtSignal(async () => server.kill());
  try {
    for (let second = 0; second < LOAD_SECONDS_MAX && server.exitCode === null; second++) {
      await sleep(1_000);
      const health = await fetch(`http://127.0.0.1:${port}/health`).catch(() => null);
      if (health?.ok) return await use(`http://127.0.0.1:${port}/v1`);
    }
    throw new CliError(`llama-server did not start:\n${logTail}`);
  } finally {
    server.kill();
    forget();
  }
}

async function compare({ url, operatorKey: token }: TempStack, baseURL: string): Promise<number> {
  const operator = createApiClient({ url, connections: 1, timeoutMs: 30_000 });
  const { secret } = await mustCall(operator, {
    method: "POST",
    path: "/service-keys",
    token,
    body: { name: "test" },
  });
  operator.close();
  const client = new Holdfast({ baseUrl: url, apiKey: secret });
  const customer = "team_42";
  await client.customers.upsert(customer, { limits: { tokens: LIMIT } });
  const model = wrapLanguageModel({
    model: createOpenAICompatible({ name: "llama", baseURL, includeUsage: true })("local"),
    middleware: holdfastMiddleware({ client, customer, chargeEveryMs: 50 }),
  });

  let refused = 0;
  let reported = 0;
  const stream = async (): Promise<void> => {
    // Refusals are expected. Any other error rejects `usage`.
    const result = streamText({ ...REQUEST, model, onError: () => undefined });
    if ((await refusalResponse(result))?.status === 402) return void refused++;
    const { raw } = await result.usage;
    reported += Number(raw?.["total_tokens"]);
  };
  await Promise.all(Array.from({ length: STREAMS }, stream));
  await client.flush();

  const { usedUnits, heldUnits } = await client.usage.get({ customer });
  console.log(`${STREAMS - refused} streams ran, ${refused} were refused`);
  console.log(
    `limit ${LIMIT}, reported by the server ${reported}, billed ${usedUnits}, still held ${heldUnits}`,
  );
  const hasPassed =
    refused > 0 && refused < STREAMS && reported <= LIMIT && usedUnits === reported && heldUnits === 0;
  console.log(hasPassed ? "passed" : "FAILED");
  return hasPassed ? 0 : 1;
}
