// Tests the SDK of 0.11.0 against today's server, because customers' backends may not have updated. The tarball is the
// output of `npm pack ./lib/sdk` at that release.
import { spawnSync } from "node:child_process";
import { copyFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText, wrapLanguageModel } from "ai";
import { expect, onTestFinished, test } from "vitest";
import type * as AiSdk from "../../lib/sdk/ai/index.ts";
import type * as Sdk from "../../lib/sdk/index.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { openReceiver, resultStatuses } from "../helpers/product.ts";
import { tempFolder } from "../helpers/running-stack.ts";
import { startProxiedHoldfast } from "../lib/sdk/holdfast-server.ts";
import { startModel, WORD } from "../lib/sdk/model-server.ts";
import { unpack } from "./releases.ts";

const PACKED_SDK = "45faa5c5-sdk.tgz";

test("the SDK of 0.11.0 works against the current server", { tags: ["slow"] }, async () => {
  const folder = unpack(PACKED_SDK);
  const sdk = (await import(join(folder, "package/dist/index.js"))) as typeof Sdk;
  const { holdfastMiddleware } = (await import(join(folder, "package/dist/ai/index.js"))) as typeof AiSdk;
  const [server, modelServer, receiver] = await Promise.all([
    startProxiedHoldfast(),
    startModel(),
    openReceiver(),
  ]);
  onTestFinished(() => server.close());
  onTestFinished(() => modelServer.close());
  const endpoint = { url: receiver.url, events: ["usage.threshold_reached" as const], thresholds: [80] };
  const { secret } = await server.operator.call("createWebhookEndpoint", endpoint);

  const errors: unknown[] = [];
  const { baseUrl, apiKey } = server;
  const client = new sdk.Holdfast({ baseUrl, apiKey, onError: (error) => errors.push(error) });
  const customer = "team_42";
  await client.customers.upsert(customer, { name: "Team", limits: { tokens: 1000 } });
  expect(await client.customers.list()).toMatchObject({
    customers: [{ externalId: customer, name: "Team" }],
  });

  // The second charge extends the hold.
  await client.run({ customer, units: 100 }, async (job) => [await job.charge(80), await job.charge(70)]);
  const model = wrapLanguageModel({
    model: createOpenAICompatible({ name: "test", baseURL: modelServer.url, includeUsage: true })("tiny"),
    middleware: holdfastMiddleware({ client, customer }),
  });
  expect(await streamText({ model, prompt: "Hello", maxOutputTokens: 100 }).text).toBe(WORD.repeat(30));
  await client.flush();
  expect(await client.jobs.list({ customer })).toMatchObject({
    jobs: [50, 150].map((usedUnits) => ({ status: "completed", usedUnits })),
  });

  const event = { customer, key: "import", units: 700, metadata: { member: "u1" } };
  const over = { customer, key: "over", units: 101, enforce: true };
  expect(resultStatuses(await client.events.record([event, over]))).toEqual(["recorded", "refused"]);
  expect(resultStatuses(await client.events.record([event]))).toEqual(["duplicate"]);
  expect(await client.usage.get({ customer })).toMatchObject({
    usedUnits: 900,
    heldUnits: 0,
    freeUnits: 100,
  });
  expect(await client.usage.summary({ customer, groupBy: "metadata.member" })).toMatchObject({
    groups: [{ key: "u1", units: 700 }],
  });
  const refusal = await client.start({ customer, units: 101 }).catch((error: unknown) => error);
  expect(sdk.isApiError(refusal, "limit_reached")).toBe(true);
  expect(refusal).toMatchObject({ status: 402, problem: { freeUnits: 100 } });

  await expect.poll(() => receiver.requests).toHaveLength(1);
  const delivery = { ...receiver.requests[0]!, secret, nowMs: server.nowMs() };
  expect(await sdk.verifyWebhook(delivery)).toMatchObject({
    data: { customer, threshold: 80, usedUnits: 900 },
  });

  const second = await server.operator.call("createWebhookEndpoint", {
    url: receiver.url,
    events: ["customer.updated"],
  });
  await client.customers.upsert(customer, { name: "The team" });
  await expect.poll(() => receiver.requests).toHaveLength(2);
  const updated = { ...receiver.requests[1]!, secret: second.secret, nowMs: server.nowMs() };
  expect(await sdk.verifyWebhook(updated)).toMatchObject({ type: "customer.updated", data: { customer } });

  const { link } = await client.links.create({ customer, target: "https://example.com/" });
  await client.links.update(link.id, { customer, title: "Home" });
  expect(await client.links.list({ customer })).toMatchObject({ links: [{ id: link.id, title: "Home" }] });
  await client.customers.delete(customer);
  await expect(client.customers.get(customer)).rejects.toMatchObject({ code: "not_found" });
  expect(errors).toEqual([]);
});

test("the SDK of 0.11.0 shares a run's budget, and refunds the run", async () => {
  const sdk = (await import(join(unpack(PACKED_SDK), "package/dist/index.js"))) as typeof Sdk;
  const server = await startProxiedHoldfast();
  onTestFinished(() => server.close());
  const client = new sdk.Holdfast({ baseUrl: server.baseUrl, apiKey: server.apiKey });
  const customer = "team_42";
  await client.customers.upsert(customer, { limits: { tokens: 1000 } });
  const jobId = await client.run({ customer, units: 500 }, async (job) => {
    await job.run({ units: 400 }, (child) => child.charge(300));
    const refusal = await job.start({ units: 201 }).catch(sdk.refusalOf);
    expect(refusal).toMatchObject({ code: "limit_reached", parentJobId: job.id, freeUnits: 200 });
    expect((await job.createKey()).secret).toMatch(/^hf_/);
    return job.id!;
  });
  expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 300, heldUnits: 0 });
  await client.usage.refund({ customer, jobId });
  expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 0 });
});

test(
  "the SDK of 0.11.0 settles a kept hold once, and starts a run with typical holds",
  { tags: ["slow"] },
  async () => {
    const sdk = (await import(join(unpack(PACKED_SDK), "package/dist/index.js"))) as typeof Sdk;
    const server = await startProxiedHoldfast();
    onTestFinished(() => server.close());
    const client = new sdk.Holdfast({ baseUrl: server.baseUrl, apiKey: server.apiKey });
    const customer = "team_42";
    await client.customers.upsert(customer, { limits: { tokens: 1000 } });
    const { job: kept } = await client.jobs.hold({ customer, key: "video", units: 200 });
    const settle = () => client.jobs.settle(kept.id, { customer, outcome: "completed", usedUnits: 140 });
    expect([await settle(), await settle()]).toMatchObject([{ replayed: false }, { replayed: true }]);
    await client.run({ customer, units: 500, holds: "typical" }, async (run) => {
      expect(await client.jobs.get(run.id!, { customer })).toMatchObject({ job: { holds: "typical" } });
      await run.run({ units: 400 }, (child) => child.charge(300));
    });
    expect(await client.usage.get({ customer })).toMatchObject({ usedUnits: 440, heldUnits: 0 });
  },
);

test("the examples in the manual of 0.11.0 compile with the current SDK", { tags: ["slow"] }, () => {
  const folder = tempFolder();
  copyFileSync(join(import.meta.dirname, "45faa5c5-examples.txt"), join(folder, "examples.mts"));
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const paths = {
    "@holdfast/sdk": [join(ROOT, "lib/sdk/index.ts")],
    "@holdfast/sdk/ai": [join(ROOT, "lib/sdk/ai/index.ts")],
    "holdfast/testing": [join(ROOT, "lib/testing/public.d.ts")],
  };
  const config = {
    extends: join(ROOT, "lib/sdk/tsconfig.build.json"),
    compilerOptions: { noEmit: true, rootDir: "/", types: ["node"], paths },
    files: ["examples.mts"],
  };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const { status, stdout } = spawnSync("npx", ["tsc", "--project", folder], { encoding: "utf8" });
  expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
});
