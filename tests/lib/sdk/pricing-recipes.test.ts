import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { compileFunction } from "node:vm";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import {
  createUIMessageStreamResponse,
  generateText,
  streamText,
  toUIMessageStream,
  wrapLanguageModel,
} from "ai";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { holdfastMiddleware } from "../../../lib/sdk/ai/index.ts";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { startHoldfast } from "../../../lib/testing/start-holdfast.ts";
import { type Reply, startModel } from "./model-server.ts";

const holdfast = await startHoldfast();
const folder = mkdtempSync(join(tmpdir(), "recipes-"));
mkdirSync(join(folder, ".holdfast"));
writeFileSync(join(folder, ".holdfast/operator-key"), holdfast.operatorKey);
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await holdfast.close();
});

/** The shell examples of a guide, with the heading above each. */
function examplesOf(guide: string) {
  const sections = readFileSync(join(import.meta.dirname, `../../../docs/${guide}.md`), "utf8").split(
    "\n## ",
  );
  return sections.flatMap((section) => {
    const script = /```sh\n(.*?)\n```/s.exec(section)?.[1];
    return script === undefined ? [] : [{ title: section.split("\n")[0], script, section }];
  });
}

const LINK_RECIPES = ["Sell short links", "Stop at 1,000 free clicks"];
const [setup, ...recipes] = [
  ...examplesOf("pricing"),
  ...examplesOf("links").filter(({ title }) => LINK_RECIPES.includes(title!)),
];
const functions = `${examplesOf("usage-and-customers")[0]!.script}\n${setup!.script}`;

async function run(script: string) {
  const commands = script.split("\n");
  const { stdout } = await promisify(execFile)("bash", ["-c", `${functions}\n${commands.join("\necho\n")}`], {
    cwd: folder,
    env: {
      ...process.env,
      no_proxy: "127.0.0.1",
      HOLDFAST_URL: holdfast.baseUrl,
      HOLDFAST_API_KEY: holdfast.apiKey,
    },
  });
  return { commands, responses: stdout.split("\n").map((line) => JSON.parse(line)) };
}

test.each(recipes)("the recipe $title gives the responses that it shows", async ({ script }) => {
  const { commands, responses } = await run(script);
  expect(responses.filter((response) => "detail" in response)).toEqual([]);
  expect(responses).toMatchObject(commands.map((command) => JSON.parse(command.split(" # ")[1] ?? "{}")));
});

test("selling per message counts a retried message once, refunds a failed message and keeps the model's cost", async () => {
  const { script, section } = recipes.find(({ title }) => title === "Sell per message")!;
  await run(script);
  const server = await startModel({ status: 500 }, {}, { status: 400 });
  onTestFinished(() => server.close());
  const client = new Holdfast(holdfast);
  const customer = "writer";
  await client.events.enforce({ customer, key: "earlier", feature: "messages", units: 98 });
  const scope = {
    client,
    customer,
    generateText,
    wrapLanguageModel,
    holdfastMiddleware,
    prompt: "Hi",
    model: createOpenAICompatible({ name: "test", baseURL: server.url })("tiny"),
    providerCost: () => "0.002",
  };
  const code = /```js\n(.*?)\n```/s.exec(section)![1];
  const send = compileFunction(`return (async () => {${code}})()`, Object.keys(scope));
  const endings = [];
  for (let message = 0; message < 4; message++) {
    const ending = await send(...Object.values(scope)).then(
      () => "answered",
      (error: Error) => error.name,
    );
    endings.push([ending, (await client.usage.get({ customer, feature: "messages" })).usedUnits]);
  }
  expect(endings).toEqual([
    ["answered", 99],
    ["AI_APICallError", 99],
    ["answered", 100],
    ["HoldfastRefusalError", 100],
  ]);
  expect(server.requests).toHaveLength(4);
  const { jobs } = await client.jobs.list({ customer });
  expect(jobs.flatMap(({ model }) => model?.cost ?? [])).toEqual(["0.002", "0.002"]);
  expect(await client.usage.statement({ customer })).toMatchObject({ total: "10.00" });
});

test.each<[string, Reply, refunds: boolean]>([
  ["an answer", {}, false],
  ["Stop", { pause: true }, false],
  ["a rejected request", { status: 400 }, true],
  ["an error event", { ending: "error" }, true],
  ["a dropped connection", { pause: true, ending: "cut" }, true],
])("selling a streamed message refunds only a failure: %s", async (name, reply, refunds) => {
  const { script, section } = recipes.find(({ title }) => title === "Sell per message")!;
  await run(script);
  const server = await startModel(reply);
  onTestFinished(() => server.close());
  const client = new Holdfast(holdfast);
  const [customer, key] = [name, "message"];
  await client.customers.upsert(customer, { plan: "chat" });
  await client.events.enforce({ customer, key, feature: "messages", units: 1 });
  const refund = vi.spyOn(client.usage, "refund");
  const stop = new AbortController();
  const scope = {
    client,
    customer,
    key,
    streamText,
    createUIMessageStreamResponse,
    toUIMessageStream,
    wrapLanguageModel,
    middleware: holdfastMiddleware({ client, customer }),
    prompt: "Hi",
    model: createOpenAICompatible({ name: "test", baseURL: server.url })("tiny"),
    abortSignal: stop.signal,
    console: { error: () => {} },
  };
  const code = [...section.matchAll(/```js\n(.*?)\n```/gs)][1]![1]!;
  const response: Response = compileFunction(code, Object.keys(scope))(...Object.values(scope));
  const write = (chunk: string) => {
    if (!chunk.includes("text-delta")) return;
    if (name === "Stop") stop.abort();
    server.release();
  };
  const read = response.body!.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write }));
  await Promise.allSettled([read]);
  await client.flush();
  await Promise.all(refund.mock.results.map(({ value }) => value));
  expect((await client.usage.get({ customer, feature: "messages" })).usedUnits).toBe(refunds ? 0 : 1);
});
