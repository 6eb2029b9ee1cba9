import { execFile, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { bundleProcesses } from "../../scripts/build/serve-bundle.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { Holdfast } from "../../lib/sdk/index.ts";
import { startHoldfast } from "../../lib/testing/start-holdfast.ts";
import { addChatExample, installSdk, symlinkDependency } from "../helpers/packages.ts";
import { startModel, WORD } from "../lib/sdk/model-server.ts";

const exec = promisify(execFile);
const EXAMPLE = readFileSync(join(ROOT, "examples/quickstart.mjs"), "utf8");
const BILLING_TEST = readFileSync(join(ROOT, "examples/billing.test.mjs"), "utf8");
const UPGRADE_TEST = readFileSync(join(ROOT, "examples/upgrade.test.mjs"), "utf8");
const folder = mkdtempSync(join(tmpdir(), "holdfast-sdk-"));
const installed = join(folder, "installed");
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function typeCheck(cwd: string, file: string): Promise<void> {
  const flags = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext"];
  expect((await exec(join(ROOT, "node_modules/.bin/tsc"), [...flags, file], { cwd })).stdout).toBe("");
}

beforeAll(() => installSdk(installed), 120_000);

test("the package loads without any other package", async () => {
  const script = 'import("@holdfast/sdk").then((sdk) => process.stdout.write(typeof sdk.Holdfast))';
  expect((await exec(process.execPath, ["-e", script], { cwd: installed })).stdout).toBe("function");
});

const ENFORCED_LIMIT = `
const { Holdfast } = await import("@holdfast/sdk");
const { default: assert } = await import("node:assert/strict");
async function check() {
  const options = { baseUrl: process.env.HOLDFAST_URL, apiKey: process.env.HOLDFAST_API_KEY, retryForMs: 0 };
  const job = new Holdfast(options).run({ customer: "acme", units: 11, failOpen: true }, () => {});
  await assert.rejects(job, { code: "limit_reached" });
  const closed = new Holdfast({ ...options, baseUrl: process.env.CLOSED_URL });
  await assert.rejects(closed.usage.get(), { reason: "ECONNREFUSED" });
}`;

describe("a failOpen job over its limit is refused", () => {
  const cwd = join(folder, "runtimes");
  let env: NodeJS.ProcessEnv;
  beforeAll(async () => {
    cpSync(installed, cwd, { recursive: true });
    for (const name of ["vitest", "undici-v6", "undici-v7"]) symlinkDependency(cwd, name);
    const holdfast = await startHoldfast();
    await new Holdfast(holdfast).customers.upsert("acme", { limits: { tokens: 10 } });
    env = {
      PATH: process.env.PATH,
      NODE_ENV: "test",
      HOLDFAST_URL: holdfast.baseUrl,
      HOLDFAST_API_KEY: holdfast.apiKey,
      CLOSED_URL: `http://127.0.0.1:${await freePort()}`,
    };
    return () => holdfast.close();
  });

  const inRunner = `${ENFORCED_LIMIT} test("limit", check);`;
  const beside = (undici: string) => `import "${undici}"; ${ENFORCED_LIMIT} await check();`;
  // Jest is not a dependency, because each first start would install its 300 packages.
  const hasJest = Boolean(process.env["CI"]) || spawnSync("jest", ["--version"]).status === 0;
  test.skipIf(!hasJest)("in Jest", async () => {
    writeFileSync(join(cwd, "limit.test.js"), inRunner);
    const options = { cwd, env: { ...env, NODE_OPTIONS: "--experimental-vm-modules" } };
    await expect(exec("jest", ["--transform={}", "--no-cache"], options)).resolves.toBeDefined();
  });

  test.each([
    ["in Vitest's vmThreads", inRunner, "node_modules/vitest/vitest.mjs run --globals --pool=vmThreads"],
    ["beside undici 6", beside("undici-v6"), "limit.test.js"],
    ["beside undici 7", beside("undici-v7"), "limit.test.js"],
  ])("%s", async (_name, source, args) => {
    writeFileSync(join(cwd, "limit.test.js"), source);
    await expect(exec(process.execPath, args.split(" "), { cwd, env })).resolves.toBeDefined();
  });
});

test("the package installs beside AI SDK 5", async () => {
  const cwd = join(folder, "ai-5");
  mkdirSync(join(cwd, "old"), { recursive: true });
  writeFileSync(join(cwd, "old/package.json"), '{"name":"ai","version":"5.0.0"}');
  writeFileSync(join(cwd, "package.json"), '{"dependencies":{"ai":"file:old"}}');
  const tarball = readdirSync(`${installed}-sdk`).find((name) => name.endsWith(".tgz"))!;
  await exec("npm", ["install", "--offline", "--no-audit", join(`${installed}-sdk`, tarball)], { cwd });
  expect((await exec("npm", ["ls", "--all"], { cwd })).stdout).toMatch(/@holdfast\/sdk@.*\n.*ai@5\.0\.0/);
});

test("the quickstart type-checks and runs", { timeout: 120_000 }, async ({ onTestFinished }) => {
  const cwd = join(folder, "quickstart");
  cpSync(installed, cwd, { recursive: true });
  symlinkDependency(cwd, "ai");
  symlinkDependency(cwd, "@ai-sdk/openai-compatible");
  writeFileSync(join(cwd, "quickstart.mjs"), EXAMPLE);
  writeFileSync(
    join(cwd, "typed.ts"),
    `type Output = { write(text: string): void };
    declare const process: { env: Record<string, string>; stdout: Output; stderr: Output; exitCode: number };
    ${EXAMPLE}
    import { refusalResponse } from "@holdfast/sdk/ai";
    await refusalResponse(result);
    // @ts-expect-error The types must not degrade to any.
    usage.unknownField;`,
  );
  await typeCheck(cwd, "typed.ts");

  const [holdfast, model] = await Promise.all([startHoldfast(), startModel()]);
  onTestFinished(() => holdfast.close());
  onTestFinished(() => model.close());
  const env = {
    ...process.env,
    HOLDFAST_URL: holdfast.baseUrl,
    HOLDFAST_API_KEY: holdfast.apiKey,
    MODEL_URL: model.url,
    MODEL: "tiny",
  };
  const { stdout } = await exec(process.execPath, ["quickstart.mjs"], { cwd, env });
  expect(stdout).toBe(`${WORD.repeat(30)}\n50 tokens used, 950 left\n`);

  writeFileSync(join(cwd, "no-quota.mjs"), EXAMPLE.replace("tokens: 1000", "tokens: 50"));
  await expect(exec(process.execPath, ["no-quota.mjs"], { cwd, env })).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^HoldfastApiError: .*\n$/),
  });
});

const AI_6_CALLS = `
import { Holdfast } from "@holdfast/sdk";
import { holdfastMiddleware, refusalResponse } from "@holdfast/sdk/ai";
import { generateText, simulateReadableStream, streamText, wrapLanguageModel } from "ai";
import { MockLanguageModelV3 } from "ai/test";
declare const process: { env: Record<string, string> };

const client = new Holdfast({ baseUrl: process.env.HOLDFAST_URL, apiKey: process.env.HOLDFAST_API_KEY });
await client.customers.upsert("acme", { limits: { tokens: 200 } });
const end = {
  finishReason: { unified: "stop", raw: "stop" },
  usage: {
    inputTokens: { total: 20, noCache: 20, cacheRead: 0, cacheWrite: 0 },
    outputTokens: { total: 30, text: 30, reasoning: 0 },
  },
} as const;
const chunks = [
  { type: "text-start", id: "t" } as const,
  { type: "text-delta", id: "t", delta: "Streamed" } as const,
  { type: "finish", ...end } as const,
];
const model = wrapLanguageModel({
  model: new MockLanguageModelV3({
    doGenerate: { ...end, content: [{ type: "text", text: "Whole" }], warnings: [] },
    doStream: { stream: simulateReadableStream({ chunks }) },
  }),
  middleware: holdfastMiddleware({ client, customer: "acme" }),
});
const request = { model, prompt: "Hi", maxOutputTokens: 50 };
const texts = [(await generateText(request)).text, await streamText(request).text];
const refusal = await refusalResponse(streamText({ ...request, prompt: "Hi ".repeat(500), onError() {} }));
const { usedUnits, heldUnits } = await client.usage.get({ customer: "acme" });
console.log(JSON.stringify({ texts, status: refusal?.status, usedUnits, heldUnits }));`;

test(
  "the middleware type-checks, bills and refuses with AI SDK 6",
  { timeout: 120_000 },
  async ({ onTestFinished }) => {
    const cwd = join(folder, "ai-6");
    cpSync(installed, cwd, { recursive: true });
    symlinkDependency(cwd, "ai", "ai-v6");
    writeFileSync(join(cwd, "calls.ts"), AI_6_CALLS);
    await typeCheck(cwd, "calls.ts");

    const holdfast = await startHoldfast();
    onTestFinished(() => holdfast.close());
    const env = { ...process.env, HOLDFAST_URL: holdfast.baseUrl, HOLDFAST_API_KEY: holdfast.apiKey };
    const { stdout } = await exec(process.execPath, ["calls.ts"], { cwd, env });
    expect(JSON.parse(stdout)).toEqual({
      texts: ["Whole", "Streamed"],
      status: 402,
      usedUnits: 100,
      heldUnits: 0,
    });
  },
);

test("the examples' tests type-check and pass with both tarballs", { timeout: 180_000 }, async () => {
  const cwd = join(folder, "vitest");
  const server = join(cwd, "node_modules/holdfast");
  cpSync(installed, cwd, { recursive: true });
  mkdirSync(server);
  await bundleProcesses(ROOT);
  const pack = ["pack", "--silent", "--ignore-scripts", "--pack-destination", folder];
  const { stdout: tarball } = await exec("npm", pack, { cwd: ROOT });
  await exec("tar", ["-xzf", join(folder, tarball.trim()), "--strip-components=1"], { cwd: server });
  const { dependencies } = JSON.parse(readFileSync(join(server, "package.json"), "utf8"));
  for (const name of [...Object.keys(dependencies), "vitest"]) symlinkDependency(cwd, name);

  writeFileSync(
    join(cwd, "billing.test.ts"),
    `${BILLING_TEST}
    // @ts-expect-error The types must not degrade to any.
    holdfast.unknownField;`,
  );
  writeFileSync(join(cwd, "upgrade.test.ts"), UPGRADE_TEST);
  for (const file of ["billing.test.ts", "upgrade.test.ts"]) await typeCheck(cwd, file);
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--reporter=json", "--outputFile=report.json"];
  const report = () => JSON.parse(readFileSync(join(cwd, "report.json"), "utf8"));
  const { stderr } = await exec(process.execPath, vitest, {
    cwd,
    env: { PATH: process.env.PATH, NODE_ENV: "test" },
  });
  expect(report()).toMatchObject({ numPassedTests: 2, numFailedTests: 0 });
  expect(stderr).toBe("");

  addChatExample(cwd);
  expect((await exec("node_modules/.bin/tsc", [], { cwd })).stdout).toBe("");
  await exec(process.execPath, [...vitest, "app.test.ts"], {
    cwd,
    env: { PATH: process.env.PATH, NODE_ENV: "test" },
  });
  expect(report()).toMatchObject({ numPassedTests: 4, numFailedTests: 0 });
});

test("the guides show the examples that are tested", () => {
  for (const example of [BILLING_TEST, UPGRADE_TEST])
    expect(readFileSync(join(ROOT, "docs/testing-your-app.md"), "utf8")).toContain(example);
  expect(readFileSync(join(ROOT, "docs/quickstart.md"), "utf8")).toContain(EXAMPLE);
});
