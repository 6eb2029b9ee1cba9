import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as server from "convex/server";
import * as values from "convex/values";
import { convexTest } from "convex-test";
import { transformSync } from "esbuild";
import { expect, onTestFinished, test, vi } from "vitest";
import { DEFAULT_ORGANIZATION } from "../../../lib/emulators/kinde/claims.ts";
import * as sdk from "../../../lib/sdk/index.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { startHoldfast } from "../../../lib/testing/start-holdfast.ts";
import { openReceiver } from "../../helpers/product.ts";
import { addCustomer, controlCaller, machineCaller } from "../emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator, type TestEmulator } from "../emulators/kinde/emulator-server.ts";

const IMPORTS: Record<string, object> = {
  "@holdfast/sdk": sdk,
  "convex/server": server,
  "convex/values": values,
  "./_generated/api": { internal: server.anyApi },
  "./_generated/server": {
    query: server.queryGeneric,
    action: server.actionGeneric,
    httpAction: server.httpActionGeneric,
    internalAction: server.internalActionGeneric,
    internalMutation: server.internalMutationGeneric,
  },
};

const SITE_URL = "https://app.example.com";
const { makeFunctionReference: reference } = server;
const mine = reference<"query">("billing:mine");
const signIn = reference<"action">("holdfast:signIn");

/**
 * Returns the guide's code blocks, keyed by the file path in each block's first line. With Kinde, the blocks of its
 * guide replace the earlier ones.
 */
function filesOfGuide(hasKinde: boolean) {
  const imports = { ...IMPORTS };
  const text = (hasKinde ? ["convex-app", "kinde-app"] : ["convex-app"])
    .map((name) => readFileSync(join(import.meta.dirname, `../../../docs/${name}.md`), "utf8"))
    .join("");
  const blocks = [...text.matchAll(/```ts\n\/\/ convex\/(\S+)\.ts\n(.*?)```/gs)];
  const files = [...new Map(blocks.map(([, name, source]) => [name, source]))].map(([name, source]) => {
    const loaded = { exports: {} };
    const { code } = transformSync(source!, { loader: "ts", format: "cjs" });
    // oxlint-disable-next-line no-new-func, typescript/no-implied-eval -- the guide's code is the subject of the test
    new Function("module", "require", code)(loaded, (path: string) => imports[path]);
    imports[`./${name}`] = loaded.exports;
    return [`convex/${name}.ts`, async () => loaded.exports];
  });
  return Object.fromEntries([...files, ["convex/_generated/api.ts", async () => ({})]]);
}

/** Starts Holdfast and the guide's app. Events wait in `receiver` until a test delivers them. */
async function openApp(kinde?: TestEmulator) {
  const options = kinde && { startMs: kinde.nowMs(), env: { ...EMULATOR_ENV, KINDE_ISSUER_URL: kinde.url } };
  const [holdfast, receiver] = await Promise.all([startHoldfast(options), openReceiver()]);
  onTestFinished(() => holdfast.close());
  const client = new sdk.Holdfast(holdfast);
  const operator = new sdk.Holdfast({ ...holdfast, apiKey: holdfast.operatorKey });
  const plan = (name: string, units: number) => ({
    name,
    limits: { tokens: units * 10 },
    caps: [{ key: "daily", units, per: "day", counts: "plan" } as const],
  });
  if (kinde === undefined)
    await operator.call("pushPriceList", { plans: { free: plan("Free", 1000), pro: plan("Pro", 5000) } });
  const { secret } = await operator.call("createWebhookEndpoint", {
    url: receiver.url,
    events: ["customer.updated", "job.expired"],
  });
  vi.stubEnv("CONVEX_SITE_URL", SITE_URL);
  vi.stubEnv("HOLDFAST_URL", holdfast.baseUrl);
  vi.stubEnv("HOLDFAST_API_KEY", holdfast.apiKey);
  vi.stubEnv("HOLDFAST_WEBHOOK_SECRET", secret);
  onTestFinished(() => void vi.unstubAllEnvs());
  const files = filesOfGuide(kinde !== undefined);
  const app = convexTest((await files["convex/schema.ts"]()).default, files);
  const ann = app.withIdentity({ subject: "ann" });
  const deliver = async (request: RequestInit | undefined) =>
    (await app.fetch("/holdfast", { ...request, method: "POST" })).status;
  return { holdfast, receiver, client, app, ann, deliver };
}

test("the guide's Convex app follows a customer through events that repeat and arrive out of order", async () => {
  const { receiver, client, app, ann, deliver } = await openApp();
  await ann.action(signIn, {});
  expect(await ann.query(mine, {})).toMatchObject({ plan: "free", grants: [] });
  await client.customers.upsert("ann", { plan: "pro" });
  await expect.poll(() => receiver.requests).toHaveLength(2);
  await client.grants.create("ann", { key: "welcome", units: 500 });
  await expect.poll(() => receiver.requests).toHaveLength(3);

  const [first, second, third] = receiver.requests;
  for (const request of [third, first, third, second]) expect(await deliver(request)).toBe(200);
  const shown = await ann.query(mine, {});
  expect(shown).toMatchObject({ plan: "pro", grants: [{ key: "welcome", units: 500 }] });
  expect(shown).toEqual({ ...(await client.customers.state("ann")), balance: 5500 });
  expect(await app.withIdentity({ subject: "bob" }).query(mine, {})).toBeNull();
  expect(await app.query(mine, {})).toBeNull();

  await client.customers.delete("ann");
  expect(await deliver(third)).toBe(200);
  expect(await ann.query(mine, {})).toBeNull();
});

test.each([
  ["two sessions of Convex Auth are one customer", SITE_URL, ["ann|s1", "ann|s2"], ["ann"]],
  [
    "two users of Auth0 are two customers",
    "https://auth.example.com",
    ["auth0|1", "auth0|2"],
    ["auth0|1", "auth0|2"],
  ],
])("%s", async (_title, issuer, subjects, expected) => {
  const { client, app } = await openApp();
  for (const subject of subjects) await app.withIdentity({ issuer, subject }).action(signIn, {});
  expect((await client.customers.list()).customers.map(({ externalId }) => externalId)).toEqual(expected);
  const shown = await app.withIdentity({ issuer, subject: subjects[0] }).query(mine, {});
  expect(shown).toMatchObject({ customer: expected[0] });
});

test("the balance follows work, ignores a slower earlier read, and returns at its reset", async () => {
  const { holdfast, client, app, ann } = await openApp();
  const balance = async () => (await ann.query(mine, {})).balance;
  await ann.action(signIn, {});
  await client.grants.create("ann", { key: "welcome", units: 500 });
  await client.events.enforce({ key: "earlier", customer: "ann", units: 1300 });
  await ann.action(reference<"action">("holdfast:work"), {});
  await expect.poll(balance).toBe(100);
  const { job } = await client.jobs.hold({ key: "rest", customer: "ann", units: 100 });
  const refused = ann.action(reference<"action">("holdfast:work"), {});
  await expect(refused).rejects.toMatchObject({ data: { code: "held_by_running_jobs" } });
  await client.jobs.settle(job.id, { customer: "ann", outcome: "cancelled", usedUnits: 0 });

  const row = await app.run((ctx) => ctx.db.query("billing").unique());
  const { customer, copy, readAtMs, resetsAtMs } = row!;
  const slower = { customer, copy: { ...copy, balance: 200 }, readAtMs: readAtMs - 1, resetsAtMs };
  await app.mutation(reference<"mutation">("billing:store"), slower);
  expect(await balance()).toBe(100);

  const scheduled = await app.run((ctx) => ctx.db.system.query("_scheduled_functions").collect());
  const timers = scheduled.filter(({ scheduledTime }) => Math.round(scheduledTime) === resetsAtMs + 5000);
  expect(timers).toHaveLength(1);
  const { name, args, scheduledTime } = timers[0]!;
  expect(scheduledTime - holdfast.nowMs()).toBeLessThan(DAY_MS + MINUTE_MS);
  await holdfast.advanceMs(Math.round(scheduledTime) - holdfast.nowMs());
  await app.action(reference<"action">(name), args[0]);
  expect(await balance()).toBe(1100);
});

test("a delivery that fails verification gets a 400, and a missing secret is still an error", async () => {
  const { receiver, client, ann, deliver } = await openApp();
  await client.customers.getOrCreate("ann", { plan: "free" });
  await expect.poll(() => receiver.requests).toHaveLength(1);
  const [request] = receiver.requests;
  for (const change of [{ body: "{}" }, { headers: {} }])
    expect(await deliver({ ...request, ...change })).toBe(400);
  expect(await ann.query(mine, {})).toBeNull();
  vi.stubEnv("HOLDFAST_WEBHOOK_SECRET", undefined);
  await expect(deliver(request)).rejects.toThrow("signing secret");
});

test.each([
  ["a user of an organization is billed alone if teams are not billed", "", "own", "user"],
  ["a member of the default organization is billed alone", DEFAULT_ORGANIZATION.code, "default", "user"],
  ["the members of a team share its plan", DEFAULT_ORGANIZATION.code, "own", "team"],
])("with Kinde, %s", { tags: ["slow"] }, async (_title, defaultOrg, org, payer) => {
  const kinde = await openEmulator();
  onTestFinished(() => kinde.close());
  const control = controlCaller(kinde.url);
  const user = await addCustomer(kinde.url, "ann@example.com");
  const { organization, agreement } = (await control("/control/organizations", { name: "Acme" })).json;
  const [path, agreementId] =
    payer === "team"
      ? [`organizations/${organization.code}`, agreement.id]
      : [`users/${user.userId}`, user.agreementId];
  const { holdfast, receiver, app } = await openApp(kinde);
  vi.stubEnv("KINDE_DEFAULT_ORG_CODE", defaultOrg);
  const org_code = org === "own" ? organization.code : DEFAULT_ORGANIZATION.code;
  const ann = app.withIdentity({ subject: user.userId, org_code });
  const advance = async (ms: number): Promise<void> => {
    kinde.advance(ms);
    await holdfast.advanceMs(ms);
  };

  await ann.action(signIn, {});
  expect(await ann.query(mine, {})).toMatchObject({ plan: "customer_free_plan", balance: 10_000 });
  await ann.action(reference<"action">("holdfast:work"), {});
  await expect.poll(async () => (await ann.query(mine, {})).balance).toBe(9900);
  const colleague = await app.withIdentity({ subject: "kp_bob", org_code }).query(mine, {});
  expect(colleague?.balance).toBe(payer === "team" ? 9900 : undefined);

  await advance(3 * MINUTE_MS);
  const meter = `/api/v1/billing/meter_usage?customer_agreement_id=${agreementId}&feature_code=tokens`;
  expect((await (await machineCaller(kinde.url))(meter)).json.current_usage).toBe(100);
  await control(`/control/${path}/plan`, { planKey: "customer_pro_plan" });
  await advance(MINUTE_MS);
  await ann.action(signIn, {});
  expect(await ann.query(mine, {})).toMatchObject({ balance: 99_900 });
  await advance(3 * MINUTE_MS);
  expect(receiver.requests.at(-1)?.body).toContain("customer_pro_plan");
});
