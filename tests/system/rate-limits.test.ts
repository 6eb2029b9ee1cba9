import { once } from "node:events";
import { connect } from "node:net";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";

import type * as Convex from "../../lib/server/backend/convex.ts";
import {
  FAILED_KEY_LIMIT,
  FAILED_SESSION_LIMIT,
  HEALTH_CHECK_LIMIT,
  type RateLimitRule,
  PUBLIC_PAGE_CPU_LIMIT,
  REFUSED_WEBHOOK_LIMIT,
  SIGN_IN_LIMIT,
  UNKNOWN_CODE_LIMIT,
} from "../../lib/server/rate-limit/client-limits.ts";
import { PAGE_CPU_COST_MS } from "../../lib/server/rate-limit/guarded-paths.ts";
import { createApiKey } from "../../lib/server/auth/api-keys.ts";
import { sharedRedirectService } from "../../lib/server/redirect/deps.ts";
import { customerEvent } from "../helpers/inbox.ts";
import { makeKey } from "../helpers/test-issuer.ts";
import { parseHttpResponses, sendRaw } from "../scripts/raw-http.ts";
import { type TestWebServer, startTestWebServer } from "../security/web-server.ts";
import {
  createCustomer,
  type Customer,
  openSecurityTestBackend,
  OPERATOR_KEY,
  type SecurityTestBackend,
} from "../security/world.ts";

/** Tests which requests from an unauthenticated client are rate limited and which are not, on the server's real routes. */

// Lengthen the backend's deadlines. A thousand clients, the server and the engine share this thread, so on a slow
// machine the usual deadlines would cause 503 responses and distort the counts.
vi.mock("../../lib/server/backend/convex.ts", async (importOriginal) => {
  const original = await importOriginal<typeof Convex>();
  const deadlineMs = 120_000;
  return {
    ...original,
    QUEUE_WAIT_MS_MAX: deadlineMs,
    createConvexGateway: (options: Convex.ConvexGatewayOptions) =>
      original.createConvexGateway({ ...options, callTimeoutMs: deadlineMs }),
  };
});
vi.setConfig({ testTimeout: 120_000 });

let world: SecurityTestBackend;
let webServer: TestWebServer;
let customer: Customer;
beforeAll(async () => {
  world = await openSecurityTestBackend();
  customer = await createCustomer(world);
  webServer = await startTestWebServer(world);
  // Disable the timeouts, which would close the connections of clients that are only waiting for the busy thread.
  Object.assign(webServer.server, { headersTimeout: 0, requestTimeout: 0, timeout: 0 });
});
afterAll(async () => {
  await webServer.close();
  await world.close();
});

let clients = 0;
/** Returns a client address that has not been used yet. */
const newClient = (): string => {
  clients += 1;
  return `198.51.100.${clients}`;
};

const bearer = (key: string) => ({ headers: { authorization: `Bearer ${key}` } });
const guess = () => bearer(createApiKey().secret);
type Send = (client: string) => Promise<Response>;

async function statuses(ask: Send, client: string, times: number): Promise<number[]> {
  const answers = await Promise.all(Array.from({ length: times }, () => ask(client)));
  return [...new Set(answers.map(({ status }) => status))];
}

let codes = 0;
const unknownCode = (): string => {
  codes += 1;
  return `nobody-has-${codes}`;
};

/** Converts the CPU time allowance into a limit on requests that each cost `costMs`. */
const costing = (costMs: number): RateLimitRule => ({
  burst: PUBLIC_PAGE_CPU_LIMIT.burst / costMs,
  everyMs: PUBLIC_PAGE_CPU_LIMIT.everyMs * costMs,
});

const LIMITED_REQUESTS: [name: string, rule: RateLimitRule, usual: number, ask: Send][] = [
  ["a wrong API key", FAILED_KEY_LIMIT, 401, (client) => webServer.request(client, "/api/v1/usage", guess())],
  ["no API key", FAILED_KEY_LIMIT, 401, (client) => webServer.request(client, "/api/v1/usage")],
  [
    "a wrong operator key",
    FAILED_KEY_LIMIT,
    403,
    (client) => webServer.request(client, "/api/v1/accounts", bearer("hf_op_x")),
  ],
  [
    "a wrong key for the metrics",
    FAILED_KEY_LIMIT,
    403,
    (client) => webServer.request(client, "/api/metrics", guess()),
  ],
  [
    "a webhook that the tenant did not sign",
    REFUSED_WEBHOOK_LIMIT,
    401,
    (client) => webServer.request(client, "/api/webhooks/kinde", { method: "POST", body: "a.b.c" }),
  ],
  ["an unknown code", UNKNOWN_CODE_LIMIT, 404, (client) => webServer.request(client, `/${unknownCode()}`)],
  [
    "a session that is not renewed",
    FAILED_SESSION_LIMIT,
    503,
    (client) =>
      webServer.request(client, "/api/session", { method: "POST", headers: { cookie: "refresh_token=x" } }),
  ],
  ["a sign-in", SIGN_IN_LIMIT, 299, (client) => webServer.request(client, "/api/auth/login")],
  ["the start page", costing(PAGE_CPU_COST_MS.page), 299, (client) => webServer.request(client, "/")],
  [
    "the API reference",
    costing(PAGE_CPU_COST_MS.apiReference),
    299,
    (client) => webServer.request(client, "/docs/api"),
  ],
  [
    "the OpenAPI document",
    costing(PAGE_CPU_COST_MS.openApi),
    200,
    (client) => webServer.request(client, "/api/v1/openapi.json", { method: "HEAD" }),
  ],
  ["a health check", HEALTH_CHECK_LIMIT, 200, (client) => webServer.request(client, "/api/health")],
];

describe.each(LIMITED_REQUESTS)("%s", (_name, { burst, everyMs }, usual, ask) => {
  test("is allowed up to the burst, and then gets 429 with an accurate Retry-After", async () => {
    const client = newClient();
    expect(await statuses(ask, client, burst - 1)).toEqual([usual]);
    expect((await ask(client)).status).toBe(usual);
    const refused = await ask(client);
    expect(refused.status).toBe(429);
    const waitSeconds = Number(refused.headers.get("retry-after"));
    expect(waitSeconds).toBe(Math.max(1, Math.ceil(everyMs / 1000)));
    // Refused requests do not count, so a client that waits for Retry-After is admitted.
    expect(await statuses(ask, client, 20)).toEqual([429]);
    webServer.advanceMs(everyMs);
    expect((await ask(client)).status).toBe(usual);
    expect((await ask(client)).status).toBe(429);
  });

  test("is allowed no more than the burst when sent concurrently", async () => {
    const client = newClient();
    const answers = await Promise.all(Array.from({ length: 1_000 }, () => ask(client)));
    const counted = answers.filter(({ status }) => status === usual).length;
    expect([counted, new Set(answers.map(({ status }) => status))]).toEqual([burst, new Set([usual, 429])]);
    expect((await ask(client)).status).toBe(429);
  });

  test("is limited for each client separately", async () => {
    const client = newClient();
    await statuses(ask, client, burst + 1);
    expect((await ask(client)).status).toBe(429);
    expect((await ask(newClient())).status).toBe(usual);
  });
});

describe("a legitimate client is never throttled", () => {
  test("a valid key can exceed the burst for failed keys", async () => {
    const client = newClient();
    const ask = (from: string) => webServer.request(from, "/api/v1/usage", bearer(customer.secret));
    expect(await statuses(ask, client, FAILED_KEY_LIMIT.burst * 2)).toEqual([200]);
    expect(await statuses(ask, client, FAILED_KEY_LIMIT.burst)).toEqual([200]);
  });

  test("a valid key keeps working while its address is guessing keys, but a revoked key does not", async () => {
    const client = newClient();
    const other = await createCustomer(world);
    const ask = (key: string) => webServer.request(client, "/api/v1/usage", bearer(key));
    expect((await ask(other.secret)).status).toBe(200);
    await statuses(
      () => webServer.request(client, "/api/v1/usage", guess()),
      client,
      FAILED_KEY_LIMIT.burst + 5,
    );
    expect((await webServer.request(client, "/api/v1/usage", guess())).status).toBe(429);
    expect((await ask(other.secret)).status).toBe(200);
    const { body } = await world.call(
      "mutation",
      "apiKeys:revokeOwn",
      { apiKeyId: other.ids["apiKeyId"], sessionId: other.sessionId },
      other.token,
    );
    expect(body.value).toMatchObject({ kind: "revoked" });
    expect((await ask(other.secret)).status).toBe(401);
    expect((await ask(other.secret)).status).toBe(429);
  });

  /** Exhausts the address's allowance of failed keys, and keeps guessing while `act` runs. */
  async function amongGuesses<T>(client: string, act: () => Promise<T>): Promise<T> {
    await statuses(
      () => webServer.request(client, "/api/v1/usage", guess()),
      client,
      FAILED_KEY_LIMIT.burst + 5,
    );
    const flood = Array.from({ length: 500 }, () => webServer.request(client, "/api/v1/usage", guess()));
    const answer = await act();
    expect(new Set((await Promise.all(flood)).map(({ status }) => status))).toEqual(new Set([429]));
    return answer;
  }

  test("a valid key that this server has not seen is accepted while its address is guessing keys", async () => {
    const client = newClient();
    const [reading, starting] = [await createCustomer(world), await createCustomer(world)];
    const read = () => webServer.request(client, "/api/v1/usage", bearer(reading.secret));
    expect((await amongGuesses(client, read)).status).toBe(200);
    const start = (key: string) => {
      const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
      const body = JSON.stringify({ key: "among-guesses", units: 1 });
      return webServer.request(client, "/api/v1/jobs", { method: "POST", headers, body });
    };
    expect((await amongGuesses(client, () => start(starting.secret))).status).toBe(201);
    expect((await amongGuesses(client, () => start(createApiKey().secret))).status).toBe(429);
  });

  test("a valid key is accepted while workers at its address keep using a revoked key", async () => {
    const client = newClient();
    const revoked = guess();
    const work = (from: string) => webServer.request(from, "/api/v1/usage", revoked);
    await statuses(work, client, FAILED_KEY_LIMIT.burst + 1);
    const other = await createCustomer(world);
    expect(await statuses(work, client, 200)).toEqual([429]);
    expect((await webServer.request(client, "/api/v1/usage", bearer(other.secret))).status).toBe(200);
  });

  test("a valid key is accepted while another client at its address sends bodies slowly", async () => {
    const client = newClient();
    const other = await createCustomer(world);
    await statuses(() => webServer.request(client, "/api/v1/usage", guess()), client, FAILED_KEY_LIMIT.burst);
    const slow = Array.from({ length: 100 }, () => {
      const socket = connect({ host: "127.0.0.1", port: webServer.port }).on("error", () => undefined);
      const lines = [
        "POST /api/v1/jobs HTTP/1.1",
        "Host: localhost",
        `X-Forwarded-For: ${client}`,
        `Authorization: ${guess().headers.authorization}`,
        "Content-Type: application/json",
        "Content-Length: 100",
      ];
      socket.write(`${lines.join("\r\n")}\r\n\r\n{`);
      return socket;
    });
    await Promise.all(slow.map((socket) => once(socket, "connect")));
    expect((await webServer.request(client, "/api/v1/usage", bearer(other.secret))).status).toBe(200);
    for (const socket of slow) socket.destroy();
  });

  test("OPTIONS succeeds with any key, and does not mark that key as valid", async () => {
    const client = newClient();
    const wrong = guess();
    const times = FAILED_KEY_LIMIT.burst * 2;
    const options = (from: string) =>
      webServer.request(from, "/api/v1/jobs", { ...wrong, method: "OPTIONS" });
    expect(await statuses(options, client, times)).toEqual([204]);
    const ask = (from: string) => webServer.request(from, "/api/v1/usage", wrong);
    const answers = await Promise.all(Array.from({ length: times }, () => ask(client)));
    expect(answers.filter(({ status }) => status === 401)).toHaveLength(FAILED_KEY_LIMIT.burst);
    expect(await statuses(options, client, 1)).toEqual([204]);
    expect(await statuses(ask, client, 1)).toEqual([429]);
  });

  test("failed keys do not throttle a session at the same address, and expired sessions do not throttle keys", async () => {
    const client = newClient();
    const headers = { cookie: customer.cookie, "sec-fetch-site": "same-origin" };
    const read = () => webServer.request(client, "/api/v1/usage/entries", { headers });
    expect((await amongGuesses(client, read)).status).toBe(200);
    const ended = await world.issuer.sign({ sub: "kp_ended", exp: 1 });
    const neighbour = newClient();
    const ask = (from: string) =>
      webServer.request(from, "/api/v1/usage/entries", { headers: { cookie: `access_token=${ended}` } });
    expect(await statuses(ask, neighbour, FAILED_SESSION_LIMIT.burst)).toEqual([401]);
    expect(await statuses(ask, neighbour, 20)).toEqual([429]);
    expect((await webServer.request(neighbour, "/api/v1/usage", guess())).status).toBe(401);
  });

  test("a browser gets its session's token while other sessions fail at its address", async () => {
    const client = newClient();
    const ask = (cookie: string, body: string) =>
      webServer.request(client, "/api/session", { method: "POST", headers: { cookie }, body });
    await statuses(() => ask("refresh_token=x", ""), client, FAILED_SESSION_LIMIT.burst);
    expect((await ask("refresh_token=x", "")).status).toBe(429);
    const asked = world.issuer.requestedPaths.length;
    for (const body of ["{}", '{"force":true}']) {
      const answer = await ask(`${customer.cookie}; refresh_token=x`, body);
      expect(await answer.json()).toMatchObject({ accessToken: customer.token });
    }
    // A request without a session causes no call to the provider, and does not count as a failure.
    expect(
      await statuses(() => webServer.request(client, "/api/session", { method: "POST" }), client, 20),
    ).toEqual([401]);
    expect(world.issuer.requestedPaths.length).toBe(asked);
  });

  test("tokens sent to the session route are looked up only within the client's allowance", async () => {
    const headers = { cookie: `access_token=${await world.issuer.sign({ sub: "kp_left" })}` };
    const ask = (from: string) => webServer.request(from, "/api/session", { method: "POST", headers });
    const client = newClient();
    expect(await statuses(ask, client, SIGN_IN_LIMIT.burst)).toEqual([401]);
    expect(await statuses(ask, client, 1)).toEqual([200]);
  });

  test("the OpenAPI document is served while keys fail at the same address", async () => {
    const client = newClient();
    const answer = await amongGuesses(client, () => webServer.request(client, "/api/v1/openapi.json"));
    expect(answer.status).toBe(200);
  });

  test("a validly signed webhook is stored among forged ones from the same address", async () => {
    const client = newClient();
    const post = (body: string) => webServer.request(client, "/api/webhooks/kinde", { method: "POST", body });
    const sign = (id: string, key?: Awaited<ReturnType<typeof makeKey>>) => {
      const at = new Date(world.inside.nowMs()).toISOString();
      return world.issuer.sign(customerEvent("plan_changed", id, at), key && { key });
    };
    const forged = await sign("event_forged", await makeKey("first"));
    await statuses(() => post(forged), client, REFUSED_WEBHOOK_LIMIT.burst + 5);
    const flood = Array.from({ length: 300 }, () => post(forged));
    const genuine = await Promise.all(
      Array.from({ length: 20 }, async (_, index) => post(await sign(`event_among_${index}`))),
    );
    expect(new Set(genuine.map(({ status }) => status))).toEqual(new Set([200]));
    expect(new Set((await Promise.all(flood)).map(({ status }) => status))).toEqual(new Set([429]));
  });

  test("many concurrent clicks on an uncached link are redirected", async () => {
    const client = newClient();
    const { code } = customer.ids;
    sharedRedirectService().links.forget(code!);
    const ask = (from: string) => webServer.request(from, `/${code}`);
    expect(await statuses(ask, client, UNKNOWN_CODE_LIMIT.burst * 4)).toEqual([302]);
  });

  test("a cached or uncached link is redirected while its visitor's address is scanning codes", async () => {
    const client = newClient();
    const { code } = customer.ids;
    const notKept = await createCustomer(world);
    expect((await webServer.request(newClient(), `/${code}`)).status).toBe(302);
    await statuses(
      (from) => webServer.request(from, `/${unknownCode()}`),
      client,
      UNKNOWN_CODE_LIMIT.burst + 1,
    );
    expect((await webServer.request(client, `/${code}`)).status).toBe(302);
    const held = await webServer.request(client, `/${unknownCode()}`);
    expect([held.status, held.headers.get("content-type")]).toEqual([429, "text/html; charset=utf-8"]);
    const scan = Array.from({ length: 100 }, () => webServer.request(client, `/${unknownCode()}`));
    expect((await webServer.request(client, `/${notKept.ids["code"]}`)).status).toBe(302);
    expect(new Set((await Promise.all(scan)).map(({ status }) => status))).toEqual(new Set([429]));
  });

  test("reads of the OpenAPI document and not-found responses do not count as failures", async () => {
    const client = newClient();
    const times = FAILED_KEY_LIMIT.burst + 10;
    expect(await statuses((from) => webServer.request(from, "/api/v1/openapi.json"), client, times)).toEqual([
      200,
    ]);
    const missing = `/api/v1/jobs/${customer.ids["linkId"]}`;
    const ask = (from: string) => webServer.request(from, missing, bearer(customer.secret));
    expect(await statuses(ask, client, times)).toEqual([404]);
  });
});

describe("no alternative spelling of a path bypasses its limit", () => {
  const SPELLINGS = [
    "/api/v1/./usage",
    "/api/v1/x/../usage",
    "/api/v1/%75sage",
    "/api/v1/usage#x",
    "/api/v1/usage/",
    "//api/v1/usage",
    "/api\\v1\\usage",
    "/api%2Fv1%2Fusage",
    "/%7aCODE",
    "/./zCODE",
    "/zCODE/",
    "/zCODE#x",
    "/zCODE%",
    "/api/./auth/login",
    "/api/%61uth/login",
    "/api//auth/login",
    "/api/webhooks/./kinde",
    "/api/./metrics",
    "/api/%68ealth",
    "http://localhost/api/v1/usage",
    // Paths that Next rewrites to other paths.
    "/_next/data/build/zCODE.json",
    "/_next/data/build/api/auth/login.json",
    "/_next/image?url=%2FzCODE&w=640&q=75",
  ];

  test.each(SPELLINGS)("%s", async (target) => {
    const before = webServer.passedOn.length;
    for (const method of ["GET", "POST"]) {
      const head = `${method} ${target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\nConnection: close`;
      const answers = parseHttpResponses(await sendRaw(webServer.port, `${head}\r\n\r\n`));
      expect([308, 404]).toContain(answers[0]?.status);
      expect(answers[0]?.headers["location"] ?? "/").toMatch(/^\/(?![/\\])/);
    }
    expect(webServer.passedOn.slice(before)).toEqual([]);
  });

  test("a link with a percent-encoded code is still redirected", async () => {
    const { code } = customer.ids;
    const escaped = `%${code!.charCodeAt(0).toString(16)}${code!.slice(1)}`;
    const moved = await webServer.request(newClient(), `/${escaped}?a=1`);
    expect([moved.status, moved.headers.get("location")]).toEqual([308, `/${code}?a=1`]);
  });
});

test("an oversized body for the session's token is refused before it reaches Next", async () => {
  const before = webServer.passedOn.length;
  const head = `POST /api/session HTTP/1.1\r\nHost: localhost\r\nConnection: close`;
  const body = "[[],".repeat(2_000);
  const framed = [
    `Content-Length: ${body.length}\r\n\r\n${body}`,
    `Transfer-Encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`,
  ];
  for (const rest of framed) {
    expect(parseHttpResponses(await sendRaw(webServer.port, `${head}\r\n${rest}`))).toMatchObject([
      { status: 413 },
    ]);
  }
  expect(webServer.passedOn.slice(before)).toEqual([]);
});

test("a client cannot evade the limit by forging its address", async () => {
  const client = newClient();
  const ask = (made: string) => {
    const headers = { "x-forwarded-for": `${made}, ${client}` };
    return fetch(`${webServer.url}/api/v1/usage`, { headers });
  };
  const answers = await Promise.all(
    Array.from({ length: FAILED_KEY_LIMIT.burst }, (_, index) => ask(`203.0.113.${index}`)),
  );
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([401]));
  expect((await ask("203.0.113.250")).status).toBe(429);
});

test("the metrics count throttled requests by guard", async () => {
  const read = async (): Promise<Record<string, number>> => {
    const answer = await webServer.request(newClient(), "/api/metrics", bearer(OPERATOR_KEY));
    return ((await answer.json()) as { heldBack: Record<string, number> }).heldBack;
  };
  const before = await read();
  for (const [name, { burst }, , ask] of LIMITED_REQUESTS) {
    const client = newClient();
    await statuses(ask, client, burst + 3);
    expect([name, (await ask(client)).status]).toEqual([name, 429]);
  }
  const after = await read();
  const more = Object.fromEntries(
    Object.entries(after).map(([name, count]) => [name, count - before[name]!]),
  );
  expect(more).toEqual({
    keys: 16,
    sessions: 4,
    pages: 12,
    webhooks: 4,
    codes: 4,
    sign_ins: 4,
    health_checks: 4,
    bodies: 0,
  });
  const headers = { ...bearer(OPERATOR_KEY).headers, accept: "text/plain" };
  const text = await (await webServer.request(newClient(), "/api/metrics", { headers })).text();
  expect(text).toContain(`holdfast_held_back_total{guard="codes"} ${after["codes"]}\n`);
});
