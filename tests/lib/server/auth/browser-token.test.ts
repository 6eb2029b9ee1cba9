import { SignJWT } from "jose";
import { beforeEach, describe, expect, test } from "vitest";
import { handleBrowserToken, type RenewalSlot } from "../../../../lib/server/auth/browser-token.ts";
import type { SessionStatus } from "../../../../lib/server/auth/session-record.ts";
import type { LogEvent } from "../../../../lib/server/deps.ts";
import type { PlainRequest } from "../../../../lib/server/http/messages.ts";
import { SMALL_BODY_BYTES_MAX } from "../../../../lib/server/http/small-body.ts";
import { readSessionToken, readTokenCookie } from "../../../../lib/server/auth/session-token.ts";

/** Tests the responses of `/api/session` when the provider renews a token, rejects it, is down or responds unexpectedly. */

const NOW_MS = Date.UTC(2026, 5, 1);
const DAY_S = 24 * 60 * 60;
const SECRET = "s".repeat(48);
const ENV = {
  KINDE_ISSUER_URL: "https://acme.kinde.com",
  KINDE_CLIENT_ID: "web",
  KINDE_CLIENT_SECRET: SECRET,
  KINDE_SITE_URL: "https://app.example.com",
};

const tokenFor = (lifeS: number, claims: object = {}): Promise<string> =>
  new SignJWT({ sub: "kp_1", ...claims })
    .setProtectedHeader({ alg: "HS256" })
    .setExpirationTime(NOW_MS / 1000 + lifeS)
    .sign(new Uint8Array(32));

const [good, ending, renewed] = [await tokenFor(DAY_S / 2), await tokenFor(15), await tokenFor(DAY_S)];

interface ProviderRequest {
  readonly url: string;
  readonly form: URLSearchParams;
}
let providerRequests: ProviderRequest[] = [];
let logged: LogEvent[] = [];
let provider: () => Response | Promise<Response>;
beforeEach(() => {
  providerRequests = [];
  logged = [];
  provider = () => Response.json({ access_token: renewed, id_token: "id.2.x", refresh_token: "rt/2" });
});

const cookieOf = (accessToken: string, refreshToken: string | null = "rt%2F1") =>
  `access_token=${accessToken}; id_token=id.1.x${refreshToken === null ? "" : `; refresh_token=${refreshToken}`}`;

interface Sent {
  readonly body?: string;
  readonly siteUrl?: string;
  readonly turn?: RenewalSlot;
  readonly status?: SessionStatus;
  readonly headers?: Record<string, string>;
}

async function requestToken(cookie: string | null, sentWith: Sent = {}) {
  const { body = '{"force":true}', headers = {}, siteUrl = ENV.KINDE_SITE_URL } = sentWith;
  const { turn = { kind: "turn", end: () => undefined } } = sentWith;
  const sent = new Headers(headers);
  if (cookie !== null) sent.set("cookie", cookie);
  const request = new Request("http://localhost/api/session", { method: "POST", headers: sent, body });
  const answer = await handleBrowserToken(request, {
    env: { ...ENV, KINDE_SITE_URL: siteUrl },
    nowMs: () => NOW_MS,
    takeSlot: () => Promise.resolve(turn),
    sessionStatus: () => Promise.resolve(sentWith.status ?? "open"),
    log: (event) => logged.push(event),
    fetch: async (...args) => {
      const sentOn = new Request(...args);
      providerRequests.push({ url: sentOn.url, form: new URLSearchParams(await sentOn.text()) });
      return await provider();
    },
  });
  const json = (await answer.json()) as { accessToken?: string; expiresAtMs?: number; code?: string };
  return { status: answer.status, json, lines: answer.headers.getSetCookie() };
}

test.each([
  ["ended", "{}", 401],
  ["ended", '{"force":true}', 401],
  ["unavailable", "{}", 200],
  ["unavailable", '{"force":true}', 200],
] as const)("a session that is %s answers the body %s with %i", async (status, body, expected) => {
  const answer = await requestToken(cookieOf(good), { status, body });
  expect(answer.status).toBe(expected);
  expect(answer.lines.some((line) => line.startsWith("refresh_token=;"))).toBe(expected === 401);
});

describe("a session whose provider responds", () => {
  test("keeps its token while the token has enough time left, and gets a new token on request", async () => {
    expect(await requestToken(cookieOf(good), { body: "{}" })).toMatchObject({
      status: 200,
      json: { accessToken: good, expiresAtMs: NOW_MS + (DAY_S / 2) * 1000 },
      lines: [],
    });
    expect(providerRequests).toEqual([]);
    for (const [cookie, body] of [
      [cookieOf(good), '{"force":true}'],
      [cookieOf(ending), "{}"],
      ["refresh_token=rt%2F1", ""],
    ] as const) {
      const answer = await requestToken(cookie, { body });
      expect(answer).toMatchObject({
        status: 200,
        json: { accessToken: renewed, expiresAtMs: NOW_MS + DAY_S * 1000 },
      });
    }
    expect(providerRequests.map(({ url }) => url)).toEqual(
      Array(3).fill("https://acme.kinde.com/oauth2/token"),
    );
    expect(Object.fromEntries(providerRequests[0]!.form)).toEqual({
      grant_type: "refresh_token",
      client_id: "web",
      client_secret: SECRET,
      refresh_token: "rt/1",
    });
  });

  test("stores the new tokens in cookies in the sign-in library's format", async () => {
    const long = await tokenFor(DAY_S, { permissions: "p".repeat(4_000) });
    provider = () => Response.json({ access_token: long, refresh_token: "rt/2" });
    const before = `${cookieOf(good)}; access_token1=x; access_token2=y; access_token_payload=z`;
    const { lines } = await requestToken(before);
    const rules = "Path=/; HttpOnly; Secure; SameSite=Lax";
    expect(lines).toEqual([
      `access_token=${long.slice(0, 3000)}; Max-Age=2505600; ${rules}`,
      `access_token1=${long.slice(3000)}; Max-Age=2505600; ${rules}`,
      `access_token2=; Max-Age=0; ${rules}`,
      `refresh_token=rt/2; Max-Age=2505600; ${rules}`,
    ]);
    const cookie = lines.map((line) => line.split(";")[0]).join("; ");
    const next = { headers: new Headers({ cookie }) };
    expect([readSessionToken(next), readTokenCookie(next, "refresh_token")]).toEqual([long, "rt/2"]);
  });

  test("stores cookies without Secure on an http site, because Safari would drop them", async () => {
    const { lines } = await requestToken(cookieOf(good), { siteUrl: "http://localhost:3000" });
    expect(lines).toHaveLength(3);
    expect(lines.join()).not.toContain("Secure");
  });

  test("uses session cookies if the user chose not to stay signed in", async () => {
    const brief = await tokenFor(DAY_S, { ksp: { persistent: false } });
    provider = () => Response.json({ access_token: brief, refresh_token: "rt2" });
    expect((await requestToken(cookieOf(good))).lines.join()).not.toContain("Max-Age");
  });

  test("ends with 401 and cleared cookies when its token is expiring and the provider rejects the renewal", async () => {
    provider = () => Response.json({ error: "invalid_grant", error_description: "revoked" }, { status: 400 });
    expect(await requestToken(cookieOf(good))).toMatchObject({
      status: 200,
      json: { accessToken: good },
      lines: [],
    });
    const { status, json, lines } = await requestToken(cookieOf(ending));
    expect([status, json]).toEqual([401, { code: "unauthorized" }]);
    expect(lines.map((line) => line.split("; ").slice(0, 2))).toEqual(
      ["access_token=", "id_token=", "refresh_token="].map((pair) => [pair, "Max-Age=0"]),
    );
  });
});

describe("a provider failure that is unrelated to the session does not end the session", () => {
  const json = (status: number, body: object) => () => Response.json(body, { status });
  test.each<[name: string, code: string, answer: () => Response | Promise<Response>]>([
    ["no connection", "unreachable", () => Promise.reject(new TypeError("fetch failed"))],
    ["an error page", "bad_answer", () => new Response("<html>", { status: 502 })],
    ["too many requests", "bad_answer", json(429, { errors: [{ code: "TOO_MANY" }] })],
    [
      "busy, with OAuth's error code",
      "temporarily_unavailable",
      json(503, { error: "temporarily_unavailable" }),
    ],
    ["busy, with the code of a refusal", "invalid_grant", json(500, { error: "invalid_grant" })],
    ["a wrong client secret", "invalid_client", json(401, { error: "invalid_client" })],
    ["success without a token", "bad_answer", json(200, {})],
    ["success with something else", "bad_answer", json(200, { access_token: "opaque" })],
    ["an error that quotes the request", "bad_answer", json(400, { error: `no ${SECRET}` })],
  ])("%s", async (_name, code, answer) => {
    provider = answer;
    expect(await requestToken(cookieOf(good))).toMatchObject({
      status: 200,
      json: { accessToken: good },
      lines: [],
    });
    const ended = await requestToken(cookieOf(ending));
    expect(ended).toEqual({ status: 503, json: { code: "unavailable" }, lines: [] });
    expect(logged.map((event) => [event.event, event["code"]])).toEqual([
      ["session_not_renewed", code],
      ["session_not_renewed", code],
    ]);
  });
});

describe("the provider is not called", () => {
  test.each<[name: string, cookie: string | null, status: number]>([
    ["without a session", null, 401],
    ["without a refresh token", cookieOf(ending, null), 401],
    ["with an empty refresh token", cookieOf(ending, ""), 401],
    ["without a refresh token, while the access token is valid", cookieOf(good, null), 200],
  ])("%s", async (_name, cookie, status) => {
    expect((await requestToken(cookie)).status).toBe(status);
    expect(providerRequests).toEqual([]);
  });

  test.each<[turn: RenewalSlot, status: number, code: string]>([
    [{ kind: "wait", waitMs: 1 }, 429, "too_many_requests"],
    [{ kind: "busy" }, 503, "unavailable"],
  ])("without a renewal slot, %o", async (turn, status, code) => {
    expect(await requestToken(cookieOf(ending), { turn })).toMatchObject({ status, json: { code } });
    expect((await requestToken(cookieOf(good), { turn })).status).toBe(200);
    expect(providerRequests).toEqual([]);
  });

  test("for a cross-site request", async () => {
    const answer = await requestToken(cookieOf(good), { headers: { "sec-fetch-site": "cross-site" } });
    expect([answer.status, answer.json, providerRequests]).toEqual([403, { code: "forbidden" }, []]);
  });
});

describe("an oversized body is rejected before it is parsed or buffered", () => {
  /** Creates an endless chunked body, and counts the bytes that are read from it. */
  function endless() {
    const taken = { bytes: 0 };
    async function* chunks() {
      for (;;) {
        taken.bytes += 512;
        yield Buffer.alloc(512, "[");
      }
    }
    return { taken, body: chunks() };
  }
  const post = (headers: Record<string, string>, body: PlainRequest["body"]) =>
    handleBrowserToken(
      { method: "POST", url: "http://localhost/api/session", headers: new Headers(headers), body },
      { env: ENV },
    );

  test.each<[name: string, headers: Record<string, string>, takenMax: number]>([
    ["with its Content-Length", { "content-length": "300000000" }, 0],
    ["without Content-Length", {}, SMALL_BODY_BYTES_MAX + 512],
    ["with a false Content-Length", { "content-length": "2" }, SMALL_BODY_BYTES_MAX + 512],
  ])("%s", async (_name, headers, takenMax) => {
    const { taken, body } = endless();
    expect((await post(headers, body)).status).toBe(413);
    expect(taken.bytes).toBe(takenMax);
  });

  test("a body of exactly the maximum length is read", async () => {
    const body = `{"force":true${" ".repeat(SMALL_BODY_BYTES_MAX - 14)}}`;
    expect(body).toHaveLength(SMALL_BODY_BYTES_MAX);
    expect((await requestToken(cookieOf(good), { body })).json.accessToken).toBe(renewed);
    expect((await requestToken(cookieOf(good), { body: `${body} ` })).status).toBe(413);
  });
});
