// `npm run test:model -- --model FILE.gguf`: sends parallel streams to a real llama.cpp server, through the SDK and
// through the gateway. The customer's limit allows about half of them. It then compares the bill with the usage that
// the server reported. Needs llama-server on the PATH.
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Holdfast } from "../../lib/sdk/index.ts";
import { freePort } from "../stack/ports.ts";
import { createApiClient, callOrThrow } from "../support/api-client.ts";
import { CliError, helpText, parseOptions, runMain, usageError } from "../support/cli.ts";
import { withFolderCleanup, cleanUpOnSignal } from "../support/interrupts.ts";
import { startTempStack, type TempStack } from "../support/temp/stack.ts";
import { CLIENTS } from "./test-model/clients.ts";

const OPTIONS = { model: { type: "string", help: "path of a GGUF model file" } } as const;
/** The customer's limit in tokens, which is enough for ten full holds and a partial one. */
const LIMIT = 3_000;
const LOAD_SECONDS_MAX = 300;

await runMain("test:model", async (argv) => {
  const { help, model } = parseOptions(OPTIONS, argv);
  if (help) {
    console.log(helpText("npm run test:model -- --model <file>: checks billing against llama.cpp", OPTIONS));
    return 0;
  }
  if (model === undefined) throw usageError("--model is required: the path of a GGUF file");
  const python = spawnSync("python3", ["-c", "import openai"]).status === 0 ? "python3" : undefined;
  return await withLlama(model, (modelUrl) => {
    const folder = mkdtempSync(join(tmpdir(), "holdfast-model-"));
    return withFolderCleanup(folder, async () => {
      const stack = await startTempStack(join(folder, "data"), { more: ["--api-only"] });
      try {
        return await compare(stack, modelUrl, python);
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
  const unregister = cleanUpOnSignal(async () => server.kill());
  try {
    for (let second = 0; second < LOAD_SECONDS_MAX && server.exitCode === null; second++) {
      await sleep(1_000);
      const health = await fetch(`http://127.0.0.1:${port}/health`).catch(() => null);
      if (health?.ok) return await use(`http://127.0.0.1:${port}/v1`);
    }
    throw new CliError(`llama-server did not start:\n${logTail}`);
  } finally {
    server.kill();
    unregister();
  }
}

async function compare(stack: TempStack, modelUrl: string, python: string | undefined): Promise<number> {
  const { url, operatorKey: token } = stack;
  const operator = createApiClient({ url, connections: 1, timeoutMs: 30_000 });
  const { secret } = await callOrThrow(operator, {
    method: "POST",
    path: "/service-keys",
    token,
    body: { name: "test" },
  });
  for (const protocol of ["openai", "anthropic"]) {
    const body = { protocol, baseUrl: modelUrl, maxOutputTokens: 1_000 };
    await callOrThrow(operator, { method: "PUT", path: `/models/${protocol}`, token, body });
  }
  operator.close();
  const client = new Holdfast({ baseUrl: url, apiKey: secret });

  let hasPassed = true;
  for (const [customer, run] of Object.entries(CLIENTS)) {
    if (customer.endsWith("Python") && python === undefined) {
      console.log(`${customer}: skipped, because no python3 with the openai package was found`);
      continue;
    }
    await client.customers.upsert(customer, { limits: { tokens: LIMIT } });
    const { secret: apiKey } = await client.call("createCustomerKey", { externalId: customer });
    const results = await run({
      client,
      customer,
      apiKey,
      modelUrl,
      gatewayUrl: `${url}/api/gateway`,
      python: python ?? "",
    });
    await client.flush();
    const ran = results.filter((tokens) => tokens !== null);
    const refused = results.length - ran.length;
    const reported = ran.reduce((sum, tokens) => sum + tokens, 0);
    const { usedUnits, heldUnits } = await client.usage.get({ customer });
    console.log(
      `${customer}: ${ran.length} ran, ${refused} refused; ` +
        `limit ${LIMIT}, reported by the server ${reported}, billed ${usedUnits}, still held ${heldUnits}`,
    );
    hasPassed &&=
      refused > 0 && ran.length > 0 && reported <= LIMIT && usedUnits === reported && heldUnits === 0;
  }
  console.log(hasPassed ? "passed" : "FAILED");
  return hasPassed ? 0 : 1;
}
