import { afterAll, beforeAll, expect, test } from "vitest";
import { handleApi, routes } from "../../lib/server/api/router.ts";
import { signPortalToken } from "../../lib/server/auth/portal-token.ts";
import { readSessionToken } from "../../lib/server/auth/session-token.ts";
import { createConvexGateway } from "../../lib/server/backend/convex.ts";
import type { ServerDeps } from "../../lib/server/deps.ts";
import { toResponse } from "../../lib/server/http/messages.ts";
import { SERVER_SECRET } from "../helpers/backend.ts";
import { argumentsFor, listFunctions } from "./function-list.ts";
import {
  createCustomer,
  createServiceCredentials,
  openSecurityTestBackend,
  OPERATOR_KEYS,
  type SecurityTestBackend,
} from "./world.ts";

/**
 * Calls every route and public function for a customer whose model calls have a cost. Only a service key may see the
 * cost.
 */

const { publicFunctions } = await listFunctions();
const MODEL = {
  name: "large",
  tokens: { input: 1, cacheRead: 0, cacheWrite: 0, output: 1, reasoning: 0 },
  cost: "0.7431",
};
const LEAK = /"(?:cost|modelCost|markup)"|,cost\r|0\.7431|1\.4862/;

let world: SecurityTestBackend;
let service: Awaited<ReturnType<typeof createServiceCredentials>>;
let deps: ServerDeps;
beforeAll(async () => {
  world = await openSecurityTestBackend();
  service = await createServiceCredentials(world);
  await world.inside.mutation("gateway:putModel", {
    ...OPERATOR_KEYS,
    name: "large",
    protocol: "openai",
    baseUrl: "http://127.0.0.1/v1",
    maxOutputTokens: 1,
    upstreamModel: "large",
    capField: "max_tokens",
    feature: "tokens",
    weights: { input: "1", output: "1", cacheRead: "1", cacheWrite: "1" },
    cost: { input: "0.7431", output: "0.7431" },
    markup: "2",
  });
  deps = {
    convex: createConvexGateway({ url: world.url, serverSecret: SERVER_SECRET }),
    serverSecret: SERVER_SECRET,
    readSessionToken,
    nowMs: () => world.inside.nowMs(),
    sleep: () => Promise.resolve(),
    random: () => 0.5,
    elapsedMs: () => 0,
    onResponse: () => undefined,
    newId: () => "id",
    log: () => undefined,
  };
});
afterAll(() => world.close());

/**
 * Creates a customer whose model calls have a cost. The customer owns the job, so the job could leak the cost when the
 * customer's key replays it or when an error includes it.
 */
async function customerWithCosts() {
  const { inside } = world;
  const customer = await createCustomer(world);
  await world.backend.patchRow(customer.accountId, { externalId: customer.mark });
  const asService = { ...service.keys, onBehalfOf: customer.mark };
  const { job } = await inside.mutation<{ job: { id: string } }>("gate:admit", {
    ...customer.keys,
    key: "k",
    units: 1,
  });
  await inside.mutation("gate:settle", {
    ...asService,
    jobId: job.id,
    outcome: "completed",
    usedUnits: 1,
    model: MODEL,
  });
  await inside.mutation("usage:record", {
    ...asService,
    events: [{ key: "k", feature: "tokens", units: 1, model: MODEL }],
  });
  const list = { ...asService, feature: "tokens", cursor: null, limit: 1 };
  const { entries } = await inside.query<{ entries: { id: string }[] }>("entries:list", list);
  const ids: Record<string, string> = { ...customer.ids, jobId: job.id, entryId: entries[0]!.id };
  return { ...customer, asService, ids };
}

const BODIES: Record<string, object> = {
  startJob: { key: "k", units: 1 },
  previewJob: { key: "k", units: 1 },
  chargeStep: { step: 1, units: 1, fence: 1 },
  renewLease: { fence: 1 },
  extendHold: { units: 1, fence: 1 },
  settleJob: { outcome: "completed" },
  recordUsageEvents: { events: [{ key: "k", units: 2 }] },
  refundUsage: { eventKey: "k" },
};
const QUERIES: Record<string, string[]> = {
  listEntries: ["", "?format=csv", "?format=ndjson"],
  getUsageSummary: ["", "?groupBy=model"],
};

test(
  "no route shows a cost to a customer's key, a session or a hosted link",
  { timeout: 120_000 },
  async () => {
    const { secret, cookie, accountId, mark, ids } = await customerWithCosts();
    const link = signPortalToken(SERVER_SECRET, { accountId, expiresAtMs: world.inside.nowMs() + 60_000 });
    const callers = {
      key: { authorization: `Bearer ${secret}` },
      session: { cookie },
      link: { authorization: `Bearer ${link}` },
      service: { authorization: `Bearer ${service.secret}`, "holdfast-customer": mark },
    };
    const shown: string[] = [];
    const reached = new Set<string>();
    for (const [caller, headers] of Object.entries(callers))
      for (const { method, path, operationId, body } of routes)
        for (const query of QUERIES[operationId] ?? [""]) {
          const url = `http://localhost/api/v1${path.replaceAll(/\{(\w+)\}/g, (_, name: string) => ids[name] ?? "x")}${query}`;
          const request = new Request(url, {
            method,
            headers: { ...headers, "content-type": "application/json" },
            body: body && JSON.stringify(BODIES[operationId] ?? {}),
          });
          const text = await toResponse(await handleApi(request, deps)).text();
          if (operationId !== "getOpenApi" && LEAK.test(text)) shown.push(`${caller} ${operationId}${query}`);
          if (text.includes('"cacheRead":0')) reached.add(`${caller} ${operationId}`);
        }
    expect(shown.toSorted()).toEqual(
      [
        "chargeStep",
        "extendHold",
        "getAccountSummary",
        "getEntry",
        "getJob",
        "getUsageSummary",
        "getUsageSummary?groupBy=model",
        "listEntries",
        "listEntries?format=csv",
        "listEntries?format=ndjson",
        "listJobs",
        "renewLease",
        "settleJob",
      ].map((call) => `service ${call}`),
    );
    expect([...reached]).toEqual(
      expect.arrayContaining([
        "key startJob",
        "key chargeStep",
        "key settleJob",
        "session getEntry",
        "link getPortalHistory",
      ]),
    );
  },
);

const VALUES: Record<string, unknown> = {
  feature: "tokens",
  cycle: "2026-10",
  groupBy: "model",
  outcome: "completed",
  keyHashNew: "e".repeat(64),
  name: "large",
  fence: 1,
  limit: 50,
};

test(
  "only the gateway's own lookup shows a cost to a call for a customer, and never to a session",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const shared = await customerWithCosts();
    const shown: string[] = [];
    const reached: string[] = [];
    for (const fn of publicFunctions.filter(
      ({ callerKind }) => callerKind === "account" || callerKind === "signedIn",
    )) {
      const { keys, token, sessionId, accountId, ids } =
        fn.kind === "query" ? shared : await customerWithCosts();
      const args = argumentsFor(fn, (name, isOptional) =>
        name === "cursor" ? undefined : (ids[name] ?? VALUES[name] ?? (isOptional ? undefined : "k")),
      );
      const texts = [
        await world.call(fn.kind, fn.path, { ...args, ...keys }),
        await world.call(fn.kind, fn.path, { ...args, sessionId }, token),
        await world.call(fn.kind, fn.path, { ...args, serverSecret: SERVER_SECRET, asAccount: accountId }),
      ].map(({ text }) => text);
      for (const [index, caller] of ["key", "session", "server"].entries())
        if (LEAK.test(texts[index]!)) shown.push(`${caller} ${fn.path}`);
      if (texts.some((text) => text.includes('"cacheRead"'))) reached.push(fn.path);
    }
    // Only `gateway:resolve` shows the cost, and both of these callers have the server secret. The gateway uses the
    // result to price a call, and does not pass it on to the customer.
    expect(shown).toEqual(["key gateway:resolve", "server gateway:resolve"]);
    expect(reached).toEqual(
      expect.arrayContaining(["dataExport:entries", "entries:why", "gate:admit", "usage:summaryPage"]),
    );
  },
);

test("a batch does not show a cost to a customer's key", async () => {
  const { keys } = await customerWithCosts();
  const { text } = await world.call("mutation", "gateBatch:runForAccount", {
    serverSecret: SERVER_SECRET,
    callers: [{ keyHash: keys.keyHash }],
    calls: [{ caller: 0, args: { call: "admit", key: "k", units: 1 } }],
  });
  expect(text).toContain('"cacheRead"');
  expect(text).not.toMatch(LEAK);
});
