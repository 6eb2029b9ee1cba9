import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";

import { openApiDocument, routes, handleApi } from "../../lib/server/api/router.ts";
import type { Route } from "../../lib/server/api/route.ts";
import { createConvexGateway } from "../../lib/server/backend/convex.ts";
import type { LogEvent, ServerDeps } from "../../lib/server/deps.ts";
import { toResponse } from "../../lib/server/http/messages.ts";
import { readSessionToken } from "../../lib/server/auth/session-token.ts";
import { signPortalToken } from "../../lib/server/auth/portal-token.ts";
import { must } from "../../lib/shared/assert.ts";
import { SERVER_SECRET } from "../helpers/backend.ts";
import {
  createCustomer,
  createServiceCredentials,
  type Customer,
  openSecurityTestBackend,
  OPERATOR_KEY,
  rowsOf,
  type SecurityTestBackend,
} from "./world.ts";

/** Sends another customer's ids to every endpoint in the route table, using the real handlers and functions. */

let world: SecurityTestBackend;
let deps: ServerDeps;
let mallory: Customer;
let asService: Record<string, string>;
const logged: LogEvent[] = [];
beforeAll(async () => {
  world = await openSecurityTestBackend();
  mallory = await createCustomer(world);
  asService = { authorization: `Bearer ${(await createServiceCredentials(world)).secret}` };
  deps = {
    convex: createConvexGateway({ url: world.url, serverSecret: SERVER_SECRET }),
    serverSecret: SERVER_SECRET,
    readSessionToken,
    nowMs: () => world.inside.nowMs(),
    sleep: () => Promise.resolve(),
    random: () => 0.5,
    elapsedMs: () => 0,
    onResponse: () => undefined,
    newId: () => "error-id",
    log: (event) => void logged.push(event),
  };
});
afterAll(() => world.close());

/**
 * Test values for body fields and query parameters, by name. Any id among them refers to the data of the targeted
 * customer.
 */
const VALUES: Record<string, unknown> = {
  feature: "domains",
  itemId: "example.com",
  runId: "0".repeat(32),
  step: 1,
  units: 1,
  fence: 1,
  outcome: "completed",
  key: "k",
  text: "x",
  dueAtMs: Date.UTC(2027, 0, 1),
  target: "https://example.com/",
  name: "x",
  limitUnits: 1,
  jobsPerMinute: 1,
  decision: "accept",
  overdueBlockDays: 7,
  note: "x",
  reason: "x",
  query: "x",
  limits: {},
  protocol: "openai",
  baseUrl: "http://127.0.0.1/v1",
  maxOutputTokens: 1,
  events: [{ key: "k", units: 1 }],
  url: "http://127.0.0.1/hook",
  externalId: "x",
  role: "admin",
  plan: "x",
  amount: "1",
  currency: "USD",
  successUrl: "https://example.com/",
  returnUrl: "https://example.com/",
  endpointId: "a".repeat(32),
  refundId: "a".repeat(32),
  deliveryId: "a".repeat(32),
  fromMs: Date.UTC(2026, 9, 9),
  untilMs: Date.UTC(2026, 9, 11),
  dayMs: 0,
  sha256: "a".repeat(64),
  offset: 0,
  lines: 1,
};

/** Optional fields that a cross-field rule requires, by operation. */
const EXTRA_FIELDS: Readonly<Record<string, readonly string[]>> = {
  startJob: ["units"],
  previewJob: ["units"],
  renewLease: ["fence"],
  putFeature: ["name"],
  createCheckoutSession: ["plan"],
  attach: ["plan"],
  setSettings: ["overdueBlockDays"],
};

/**
 * Builds values for a schema's required fields. It throws for a field without a test value, so add new fields to
 * `VALUES`.
 */
function required(
  schema: z.ZodObject,
  owner: Customer,
  also: readonly string[] = [],
): Record<string, unknown> {
  const json = z.toJSONSchema(schema, { unrepresentable: "any", io: "input" });
  const fields = [...(json.required ?? []), ...also];
  return Object.fromEntries(
    fields.map((name) => [name, must(owner.ids[name] ?? VALUES[name], `no value for the field ${name}`)]),
  );
}

interface RouteRequest {
  readonly path: string;
  readonly body: Record<string, unknown> | null;
}

/** Builds a request for the route in which every parameter refers to data of `owner`. */
function requestTargeting(route: Route, owner: Customer): RouteRequest {
  const path = route.path.replace(/\{(\w+)\}/g, (_all, name: string) =>
    must(owner.ids[name] ?? (VALUES[name] as string), `no id for the path parameter ${name}`),
  );
  const query = required(route.query, owner);
  const search = new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]));
  const body = route.body === undefined ? null : required(route.body, owner, EXTRA_FIELDS[route.operationId]);
  // For this operation, `lines` is a list of lines instead of a count.
  if (body !== null && route.operationId === "deleteArchivedRows") body["lines"] = ["{}"];
  return { path: search.size === 0 ? path : `${path}?${search}`, body };
}

interface RouteResponse {
  readonly status: number;
  readonly text: string;
  readonly code: string | undefined;
}

async function send(
  route: Route,
  { path, body }: RouteRequest,
  headers: Record<string, string>,
): Promise<RouteResponse> {
  const request = new Request(`http://localhost/api/v1${path}`, {
    method: route.method,
    headers: { ...headers, ...(body === null ? {} : { "content-type": "application/json" }) },
    body: body === null ? null : JSON.stringify(body),
  });
  const response = toResponse(await handleApi(request, deps));
  const text = await response.text();
  const isProblem = response.headers.get("content-type") === "application/problem+json";
  return {
    status: response.status,
    text,
    code: isProblem ? (JSON.parse(text) as { code: string }).code : undefined,
  };
}

const withKey = ({ secret }: Customer) => ({ authorization: `Bearer ${secret}` });
const withSession = ({ cookie }: Customer) => ({ cookie });
const named = (fits: (route: Route) => boolean) =>
  routes.filter(fits).map((route) => [`${route.method} ${route.path}`, route] as const);

function expectNoLeak(owner: Customer, { path, body }: RouteRequest, { text }: RouteResponse): void {
  const given = path + JSON.stringify(body);
  const names = [owner.mark, owner.accountId, ...Object.values(owner.ids)];
  expect(names.filter((name) => !given.includes(name) && text.includes(name))).toEqual([]);
}

test("the route table has account routes, operator routes and one unauthenticated route", () => {
  expect(Object.keys(openApiDocument()["paths"] as object).length).toBeGreaterThan(25);
  expect(routes.filter(({ auth }) => auth === "none").map(({ path }) => path)).toEqual(["/openapi.json"]);
});

describe("another customer's id is not found, with an API key or a session", () => {
  const cases = named(({ auth, path }) => auth === "account" && path.includes("{"));

  test("the route table has such routes", () => expect(cases.length).toBeGreaterThan(12));

  test.each(cases)("%s", async (_name, route) => {
    const owner = await createCustomer(world);
    const asked = requestTargeting(route, owner);
    const before = await rowsOf(world, owner);
    const byKey = await send(route, asked, withKey(mallory));
    expect(byKey).toMatchObject({ status: 404, code: "not_found" });
    expectNoLeak(owner, asked, byKey);
    const bySession = await send(route, asked, withSession(mallory));
    expect(bySession.status).toBe(route.acceptsSession ? 404 : 401);
    expectNoLeak(owner, asked, bySession);
    expect(await rowsOf(world, owner)).toEqual(before);

    const own = await send(route, asked, withKey(owner));
    expect(own.status).not.toBe(404);
    expect(own.status).toBeLessThan(500);
  });
});

describe("an account's lists and reads contain nothing from another account", () => {
  test.each(named(({ auth, path }) => auth === "account" && !path.includes("{")))(
    "%s",
    async (_name, route) => {
      const owner = await createCustomer(world);
      const before = await rowsOf(world, owner);
      const asked = requestTargeting(route, owner);
      expectNoLeak(owner, asked, await send(route, asked, withKey(mallory)));
      // Idempotency keys are per account, so reusing the owner's key is not a conflict.
      const sameKey = { ...asked, body: asked.body === null ? null : { ...asked.body, key: owner.mark } };
      const answer = await send(route, "key" in (asked.body ?? {}) ? sameKey : asked, withKey(mallory));
      expect(answer.code).not.toBe("key_conflict");
      expect(await rowsOf(world, owner)).toEqual(before);
    },
  );
});

describe("an operator route rejects a customer's key, a session, a service key and an invalid operator key", () => {
  test.each(named(({ auth }) => auth === "operator"))("%s", async (_name, route) => {
    const owner = await createCustomer(world);
    const asked = requestTargeting(route, owner);
    const before = await rowsOf(world, owner);
    for (const caller of [mallory, owner]) {
      expect(await send(route, asked, withKey(caller))).toMatchObject({ status: 403, code: "forbidden" });
      expect((await send(route, asked, withSession(caller))).status).toBe(401);
    }
    expect(await send(route, asked, asService)).toMatchObject({ status: 403, code: "forbidden" });
    for (const operatorKey of ["hf_op_", `hf_op_${"A".repeat(43)}`, "hf_op_0f0f0f"]) {
      const answer = await send(route, asked, { authorization: `Bearer ${operatorKey}` });
      expect(answer).toMatchObject({ status: 403, code: "forbidden" });
    }
    expect(await rowsOf(world, owner)).toEqual(before);
  });
});

test.each(named(({ auth }) => auth === "service"))("%s accepts only a service key", async (_name, route) => {
  const asked = requestTargeting(route, mallory);
  const callers = [withKey(mallory), { authorization: `Bearer ${OPERATOR_KEY}` }, withSession(mallory), {}];
  const responses = await Promise.all(callers.map((headers) => send(route, asked, headers)));
  expect(responses.map(({ status }) => status)).toEqual([403, 403, 401, 401]);
});

test.each(named(({ auth }) => auth !== "portal" && auth !== "none"))(
  "%s refuses the token of a hosted usage page",
  async (_name, route) => {
    const token = signPortalToken(SERVER_SECRET, {
      accountId: mallory.accountId,
      expiresAtMs: deps.nowMs() + 60_000,
    });
    for (const headers of [
      { authorization: `Bearer ${token}` },
      { cookie: `access_token=${token}` },
    ] as Record<string, string>[])
      expect([401, 403]).toContain((await send(route, requestTargeting(route, mallory), headers)).status);
  },
);

describe("an operator's request that combines one account with another account's resource is not found and changes nothing", () => {
  const cases = named(({ auth, path }) => auth === "operator" && (path.match(/\{/g)?.length ?? 0) > 1);
  test("the route table has such routes", () => expect(cases.length).toBeGreaterThan(1));

  test.each(cases)("%s", async (_name, route) => {
    const owner = await createCustomer(world);
    const before = await rowsOf(world, owner);
    const mixed = { ...owner, ids: { ...owner.ids, accountId: mallory.accountId } };
    const asOperator = { authorization: `Bearer ${OPERATOR_KEY}` };
    const answer = await send(route, requestTargeting(route, mixed), asOperator);
    expect(answer).toMatchObject({ status: 404, code: "not_found" });
    expect(await rowsOf(world, owner)).toEqual(before);
    expect((await send(route, requestTargeting(route, owner), asOperator)).status).toBe(200);
  });
});

test("none of these requests caused an internal error", () => {
  expect(logged).toEqual([]);
});
