import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { BackendError } from "../../../../lib/server/backend/convex.ts";
import { SESSION_RENEWAL_LIMIT } from "../../../../lib/server/rate-limit/client-limits.ts";
import { createSessionCheck } from "../../../../lib/server/auth/session-check.ts";
import { callInNextContext } from "../../../helpers/next-request.ts";
import { startTestIssuer, type TestIssuer, makeKey } from "../../../helpers/test-issuer.ts";

/** Tests how many requests to the provider a page request can cause, whatever cookies it carries. */

const convex = vi.hoisted(() => ({
  query: vi.fn<() => Promise<string>>(() => Promise.resolve("open")),
}));
vi.mock("../../../../lib/server/process-deps.ts", () => ({
  logLine: () => undefined,
  processDeps: () => ({ convex, log: () => undefined, elapsedMs: () => 0 }),
}));

const SITE = "https://app.example";
const SIGN_IN = `${SITE}/api/auth/login?post_login_redirect_url=%2Fapp%3Fa%3D1`;

let issuer: TestIssuer;
let requestPage: (cookie: string) => Promise<Response>;
/** The Set-Cookie headers of the last response. */
let cookieLines: readonly string[] = [];
beforeAll(async () => {
  issuer = await startTestIssuer();
  const settings = {
    KINDE_ISSUER_URL: issuer.url,
    KINDE_CLIENT_ID: "web",
    KINDE_CLIENT_SECRET: "s".repeat(48),
    KINDE_SITE_URL: SITE,
  };
  for (const [name, value] of Object.entries(settings)) vi.stubEnv(name, value);
  const { proxy } = await import("../../../../proxy.ts");
  requestPage = async (cookie) => {
    const asked = await callInNextContext(`${SITE}/app?a=1`, { cookie, host: "app.example" }, proxy);
    ({ cookieLines } = asked);
    return asked.answer;
  };
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await issuer.close();
});
beforeEach(async () => {
  // Warm up the cache of the issuer's keys.
  await requestPage(sessionOf(await issuer.sign()));
  issuer.requestedPaths.length = 0;
});

const jarOf = (tokens: Record<string, string>) => ({
  get: (name: string) => (tokens[name] === undefined ? undefined : { value: tokens[name] }),
});

const sessionOf = (token: string, refreshToken = "") =>
  `access_token=${token}; id_token=${token}; refresh_token=${refreshToken}`;

test("a valid session is admitted without a request to the provider", async () => {
  const answer = await requestPage(sessionOf(await issuer.sign(), "x"));
  expect([answer.status, answer.headers.get("x-middleware-next"), issuer.requestedPaths]).toEqual([
    200,
    "1",
    [],
  ]);
});

test("valid tokens lead to the sign-in if their session has ended", async () => {
  convex.query.mockResolvedValueOnce("ended");
  expect((await requestPage(sessionOf(await issuer.sign(), "x"))).headers.get("location")).toBe(SIGN_IN);
});

test("a session that cannot be checked gets 503, and keeps its cookies", async () => {
  convex.query.mockRejectedValueOnce(new BackendError("unreachable", "down"));
  expect([(await requestPage(sessionOf(await issuer.sign(), "x"))).status, cookieLines]).toEqual([503, []]);
});

test.each([[[]], [["other"]], ["other"], [undefined]])(
  "a token for the audience %j is reported as a configuration error, not as an expired session",
  async (aud) => {
    const answer = await requestPage(sessionOf(await issuer.sign({ aud })));
    expect(answer.status).toBe(503);
    expect(await answer.text()).toContain("authorize the web application for that API");
  },
);

test("forged tokens redirect to the sign-in, and do not evict the shared key cache", async () => {
  const [header, , signature] = (await issuer.sign()).split(".");
  const good = await issuer.sign();
  const made = [
    sessionOf("a.b.c"),
    sessionOf(`${header}.e30.${signature}`),
    `access_token=${good}; id_token=a.b.c`,
    `access_token=a.b.c; id_token=${good}`,
    "access_token=a.b.c",
    "",
    // Cookies that different parsers would read differently.
    "access_token=; id_token=; access_token=a.b.c; id_token=a.b.c",
    `access_token=${good}; id_token=${good}; access_token=a.b.c; id_token=a.b.c`,
    "access_token=a.b.c; access_token1=%; id_token=a.b.c; id_token1=%",
  ];
  for (const cookie of made) expect((await requestPage(cookie)).headers.get("location")).toBe(SIGN_IN);
  expect(issuer.requestedPaths).toEqual([]);
});

test("an expired token without a refresh token is not renewed", async () => {
  const old = await issuer.sign({ sub: "kp_old", exp: 1 });
  expect((await requestPage(sessionOf(old))).headers.get("location")).toBe(SIGN_IN);
  expect(issuer.requestedPaths).toEqual([]);
});

test("a failed renewal does not clear the cookies that open pages still use", async () => {
  const old = await issuer.sign({ exp: 1 });
  // The test issuer responds to the renewal with 404 and a JSON error.
  expect((await requestPage(sessionOf(old, "x"))).headers.get("location")).toBe(SIGN_IN);
  expect(issuer.requestedPaths).toEqual(["/oauth2/token"]);
  expect(cookieLines.filter((line) => /=;|max-age=0/i.test(line))).toEqual([]);
});

test("one user's expired tokens are renewed up to the burst limit, then once per interval", async () => {
  let nowMs = Date.now();
  const mayBeRead = createSessionCheck(issuer.url, () => nowMs);
  const old = await issuer.sign({ sub: "kp_old", exp: 1 });
  const check = (token: string, refreshToken: string) =>
    mayBeRead(jarOf({ access_token: token, id_token: token, refresh_token: refreshToken }));
  const many = Array.from({ length: SESSION_RENEWAL_LIMIT.burst + 20 }, (_, index) =>
    check(old, `x${index}`),
  );
  expect((await Promise.all(many)).filter(Boolean)).toHaveLength(SESSION_RENEWAL_LIMIT.burst);
  expect(await check(old, "x")).toBe(false);
  expect(await check(await issuer.sign({ sub: "kp_other", exp: 1 }), "x")).toBe(true);
  expect(await check(await issuer.sign({ sub: "kp_old" }), "x")).toBe(true);
  nowMs += SESSION_RENEWAL_LIMIT.everyMs;
  expect([await check(old, "x"), await check(old, "x")]).toEqual([true, false]);
});

test("a key replaced under the same id is accepted after one rate-limited refetch", async () => {
  const own = await startTestIssuer();
  onTestFinished(() => own.close());
  let nowMs = Date.now();
  const check = createSessionCheck(own.url, () => nowMs);
  const old = jarOf({ access_token: await own.sign() });
  expect(await check(old)).toBe(true);
  own.keys = [await makeKey(own.keys[0]!.kid)];
  nowMs += 30_000;
  expect(await check(jarOf({ access_token: await own.sign() }))).toBe(true);
  expect(await check(old)).toBe(false);
  expect(own.requestedPaths).toHaveLength(2);
});
