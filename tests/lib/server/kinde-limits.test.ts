import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { ServerDeps } from "../../../lib/server/deps.ts";
import { createApiKey } from "../../../lib/server/auth/api-keys.ts";
import { handleApi } from "../../../lib/server/api/router.ts";
import { createConvexGateway } from "../../../lib/server/backend/convex.ts";
import { batchGateCalls } from "../../../lib/server/backend/gate-batches.ts";
import { toResponse } from "../../../lib/server/http/messages.ts";
import { readSessionToken } from "../../../lib/server/auth/session-token.ts";
import { startServer, type RunningServer } from "../../../lib/local-convex/server.ts";
import { BACKEND_ENV, OPERATOR_KEY_HASH, SERVER_SECRET, type StoredRow } from "../../helpers/backend.ts";
import { combinedFunctionsDir } from "../../helpers/functions-folder.ts";
import { localBackend, type LocalBackend } from "../../helpers/local-backend.ts";
import { createVirtualClock } from "./helpers/waiting-clock.ts";
import { EMULATOR_ENV } from "../emulators/kinde/emulator-server.ts";
import { useEmulator } from "../providers/kinde/client/emulator-fixture.ts";
import { signedIn } from "../../helpers/signed-in.ts";

/*
 * End-to-end tests of limits. The API handlers, the Convex functions on the engine and the Kinde emulator communicate
 * over real sockets. Only the clocks are fake.
 */

const ENTITLEMENTS = "/api/v1/billing/entitlements";

const kinde = useEmulator();
let backend: LocalBackend;
let server: RunningServer;
let deps: ServerDeps;
let secret: string;
let failingTable: string | null;

beforeEach(async () => {
  failingTable = null;
  backend = await localBackend({
    functionsDir: combinedFunctionsDir(),
    startMs: kinde.emulator.nowMs(),
    env: {
      ...BACKEND_ENV,
      KINDE_ISSUER_URL: kinde.emulator.url,
      KINDE_M2M_CLIENT_ID: EMULATOR_ENV["KINDE_M2M_CLIENT_ID"]!,
      KINDE_M2M_CLIENT_SECRET: EMULATOR_ENV["KINDE_M2M_CLIENT_SECRET"]!,
    },
    inject: {
      beforeWrite: (table) => {
        if (table === failingTable) throw new Error("the disk says no");
      },
    },
  });
  server = await startServer(backend.engine, { host: "127.0.0.1", port: 0 });
  deps = {
    convex: batchGateCalls(
      createConvexGateway({ url: `http://127.0.0.1:${server.port}`, serverSecret: SERVER_SECRET }),
      Date.now,
    ),
    nowMs: Date.now,
    sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    random: Math.random,
    elapsedMs: () => 0,
    onResponse: () => undefined,
    newId: () => "error-id",
    serverSecret: SERVER_SECRET,
    readSessionToken,
    log: () => undefined,
  };
  const { userId: kindeUserId } = kinde.customer;
  const link = { kindeUserId, customerId: null, email: null };
  const accountId = await backend.mutation<string>("signIn:link", link);
  const key = createApiKey();
  secret = key.secret;
  await backend.mutation("apiKeys:create", {
    serverSecret: SERVER_SECRET,
    keyHash: OPERATOR_KEY_HASH,
    accountId,
    keyHashNew: key.keyHash,
    prefix: key.prefix,
    name: "test",
    scopes: ["jobs:read", "jobs:write", "usage:read"],
  });
});
afterEach(async () => {
  await server.close();
  await backend.close();
});

async function call(method: string, path: string, body?: object) {
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  const request = new Request(`http://localhost:3000/api/v1${path}`, {
    method,
    headers,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const response = toResponse(await handleApi(request, deps));
  return { status: response.status, json: (await response.json()) as Record<string, unknown> };
}

const admit = (key: string, units: number) => call("POST", "/jobs", { key, units });
const reads = () => kinde.requests("GET", ENTITLEMENTS);

async function advance(ms: number): Promise<void> {
  kinde.emulator.advance(ms);
  await backend.advanceMs(ms);
}

test("the plan's limit is read over HTTP, shown with its age, and not read again within a minute", async () => {
  expect(await admit("a", 10_000)).toMatchObject({
    status: 201,
    json: { limit: { limitUnits: 10_000, provider: "kinde", stale: false } },
  });
  expect(await admit("b", 1)).toMatchObject({ status: 402, json: { code: "held_by_running_jobs" } });
  await advance(30_000);
  expect(await call("GET", "/usage")).toMatchObject({
    status: 200,
    json: { limitState: "known", limit: { limitUnits: 10_000, stale: false }, limitAgeMs: 30_000 },
  });
  expect(await reads()).toBe(1);
});

test("50 simultaneous first admissions cause one provider read, and every caller gets a decision", async () => {
  const answers = await Promise.all(Array.from({ length: 50 }, (_, index) => admit(`k${index}`, 400)));
  const statuses = answers.map(({ status }) => status);
  expect(statuses.filter((status) => status === 201)).toHaveLength(25);
  expect(statuses.filter((status) => status === 402)).toHaveLength(25);
  expect(await reads()).toBe(1);
});

describe("a slow provider", () => {
  /**
   * The delay of a slow provider. It is shorter than the Kinde client's timeout, but much longer than any admission
   * waits.
   */
  const SLOW_MS = 4_500;
  let waiting: ReturnType<typeof createVirtualClock>;
  beforeEach(async () => {
    waiting = createVirtualClock();
    deps = { ...deps, ...waiting.clock };
  });
  const slowDown = (delayMs = SLOW_MS) => kinde.fault(ENTITLEMENTS, "slow", { delayMs, count: 1 });
  const limits = () => backend.readAll<StoredRow & { readAtMs: number | null }>("limits");

  test("each of 50 first callers gets a decision within 2 s, and the limit is stored when it arrives", async () => {
    // Use a delay below `SLOW_MS`. The provider request first queues behind 50 callers, and that wait also counts
    // toward the Kinde client's timeout.
    await slowDown(3_000);
    const callers = Array.from({ length: 50 }, (_, index) => () => admit(`k${index}`, 400));
    for (const { answer, elapsedMs } of await waiting.runAll(callers)) {
      expect(answer).toMatchObject({ status: 503, json: { code: "limit_unknown", retryAfterMs: 1_000 } });
      expect(elapsedMs).toBeLessThan(2_000);
    }
    expect(await limits()).toMatchObject([{ readAtMs: null }]);
    await expect.poll(limits, { timeout: 20_000 }).toMatchObject([{ limitUnits: 10_000 }]);
    expect((await admit("next", 400)).status).toBe(201);
    expect(await reads()).toBe(1);
  });

  test("the refreshing caller is decided with the previous limit, for a job, an extension and a preview", async () => {
    const { job } = (await admit("a", 100)).json as { job: { id: string; fence: number } };
    const extend = () => call("POST", `/jobs/${job.id}/extend`, { units: 5, fence: job.fence });
    for (const [ask, status] of [
      [() => admit("b", 1), 201],
      [extend, 200],
      [() => call("POST", "/jobs/preview", { units: 1 }), 200],
    ] as const) {
      await advance(61_000);
      await call("POST", `/jobs/${job.id}/heartbeat`, { fence: job.fence });
      await slowDown();
      const before = await limits();
      const [asked] = await waiting.runAll([ask]);
      expect(asked!.answer.status).toBe(status);
      expect(asked!.elapsedMs).toBeLessThan(2_000);
      expect(await limits()).toMatchObject(before.map(({ readAtMs }) => ({ readAtMs })));
      await kinde.clearFaults();
    }
  });
});

test("with the provider unreachable, the last limit is used for 10 minutes, marked stale, then limit_unknown is returned", async () => {
  await admit("a", 1);
  await kinde.fault("*", "status_503");
  await advance(9 * 60_000 + 59_000);
  expect(await admit("b", 1)).toMatchObject({ status: 201, json: { limit: { stale: true } } });
  await advance(2_000);
  expect(await admit("c", 1)).toMatchObject({ status: 503, json: { code: "limit_unknown" } });
  expect(await call("GET", "/usage")).toMatchObject({
    json: { limitState: "unknown", limit: null, limitAgeMs: null, freeUnits: null },
  });

  await kinde.clearFaults();
  await advance(5_000);
  expect(await admit("d", 1)).toMatchObject({ status: 201, json: { limit: { stale: false } } });
});

test.each(["rate_limited", "status_500", "unauthorized", "forbidden", "malformed_json", "timeout"])(
  "fails closed when the first read hits %s, and shows the reason only to operators",
  async (fault) => {
    await kinde.fault(ENTITLEMENTS, fault, fault === "rate_limited" ? { resetSeconds: 60 } : {});
    const answer = await admit("a", 1);
    expect(answer).toMatchObject({ status: 503, json: { code: "limit_unknown" } });
    // Callers do not wait for a provider that fails slowly, so the failure may be stored after the response.
    const failures = async () =>
      (await backend.readAll<StoredRow & { refreshFailure: string | null }>("limits")).map(
        ({ refreshFailure }) => refreshFailure,
      );
    await expect.poll(failures, { timeout: 20_000 }).toEqual([expect.stringMatching(/entitlements/)]);
    expect(JSON.stringify(answer.json)).not.toContain("entitlements");
    expect(await backend.readAll("jobs")).toEqual([]);
  },
  60_000,
);

test.each([
  ["unlimited_null", 201],
  ["unlimited_missing", 201],
  ["unlimited_max_int", 201],
])(
  "the token limit is enforced however the provider encodes unlimited clicks (%s)",
  async (fault, status) => {
    await kinde.fault(ENTITLEMENTS, fault);
    expect((await admit("a", 10_000)).status).toBe(status);
    expect((await admit("b", 1)).status).toBe(402);
  },
);

test("a customer without the entitlement has a limit of 0", async () => {
  await kinde.fault(ENTITLEMENTS, "empty_entitlements");
  expect(await admit("a", 1)).toMatchObject({ status: 402, json: { code: "limit_reached", limitUnits: 0 } });
});

test("if writing the hold throws after a successful limit read, the response is 503 and no job or hold exists", async () => {
  await admit("warm", 1);
  failingTable = "jobs";
  expect(await admit("a", 100)).toMatchObject({ status: 503, json: { code: "unavailable" } });
  failingTable = null;
  expect(await call("GET", "/usage")).toMatchObject({ json: { heldUnits: 1 } });
  expect(await backend.readAll("jobs")).toHaveLength(1);
  expect((await admit("a", 100)).status).toBe(201);
});

describe("provider requests that a signed-in customer can trigger", () => {
  const USER = "/api/v1/user";
  const many = Array.from({ length: 40 }, (_, index) => index);

  test("manual limit refreshes, sequential or concurrent, are capped per minute", async () => {
    const { action } = signedIn(backend, { subject: kinde.customer.userId });
    for (const _ of many) await action("limits:refreshNow", {});
    await Promise.all(many.map(() => action("limits:refreshNow", {})));
    expect(await reads()).toBe(10);
    expect(await action("limits:refreshNow", {})).toEqual({ kind: "too_soon" });
    await advance(60_000);
    expect(await action("limits:refreshNow", {})).toEqual({ kind: "refreshed" });
  });

  test("sign-ins of a user whom the provider does not know are capped too", async () => {
    const { action } = signedIn(backend, { subject: "kp_without_customer" });
    await Promise.allSettled(many.map(() => action("signIn:enter", {})));
    const before = await kinde.requests("GET", USER);
    for (const _ of many) await action("signIn:enter", {});
    expect(await kinde.requests("GET", USER)).toBe(before);
    expect(before).toBeLessThanOrEqual(20);
  });
});

test("after a plan change the next admission uses the new limit, and a running hold stays", async () => {
  await admit("a", 10_000);
  await kinde.changePlan("customer_pro_plan");
  const user = signedIn(backend, { subject: kinde.customer.userId });
  expect(await user.action("limits:refreshNow", {})).toEqual({ kind: "refreshed" });
  expect(await admit("b", 90_000)).toMatchObject({ status: 201, json: { limit: { limitUnits: 100_000 } } });
  await kinde.changePlan("customer_free_plan");
  await user.action("limits:refreshNow", {});
  expect(await admit("c", 1)).toMatchObject({ status: 402, json: { limitUnits: 10_000, freeUnits: 0 } });
  expect(await call("GET", "/usage")).toMatchObject({ json: { heldUnits: 100_000 } });
});
