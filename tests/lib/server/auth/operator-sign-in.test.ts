import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { startServer } from "../../../../lib/local-convex/server.ts";
import { hashApiKey } from "../../../../lib/server/auth/api-keys.ts";
import { hasOperatorSession } from "../../../../lib/server/auth/operator-session.ts";
import { operatorJwks, signOperatorToken } from "../../../../lib/server/auth/operator-token.ts";
import { createRequestListener } from "../../../../lib/server/http/fast-path.ts";
import { standaloneRoutes } from "../../../../lib/server/http/standalone-routes.ts";
import { processDeps } from "../../../../lib/server/process-deps.ts";
import { operatorReturnPath } from "../../../../lib/server/site.ts";
import { withTempFolder } from "../../../../scripts/support/temp/engine.ts";
import { OPERATOR_SESSION_MS } from "../../../../lib/shared/operator-token.ts";
import { SERVER_SECRET } from "../../../helpers/backend.ts";
import { combinedFunctionsDir } from "../../../helpers/functions-folder.ts";
import { localBackend } from "../../../helpers/local-backend.ts";

const KEY = `hf_op_${"o".repeat(43)}`;
const STANDALONE = {
  HOLDFAST_SERVER_SECRETS: SERVER_SECRET,
  HOLDFAST_OPERATOR_KEY_HASH: hashApiKey(KEY),
  HOLDFAST_OPERATOR_JWKS: operatorJwks(SERVER_SECRET),
};

let clients = 0;

/** Sets up the web server's sign-in routes on a deployment that has exactly these variables. */
async function open(env: Record<string, string> = STANDALONE, options = {}) {
  const backend = await localBackend({ functionsDir: combinedFunctionsDir(), env, ...options });
  const engine = await startServer(backend.engine, { host: "127.0.0.1", port: 0, adminKey: "a".repeat(40) });
  vi.stubEnv("CONVEX_URL", `http://127.0.0.1:${engine.port}`);
  vi.stubEnv("HOLDFAST_SERVER_SECRET", SERVER_SECRET);
  vi.stubEnv("KINDE_SITE_URL", "https://usage.example.com");
  const web = createServer(
    createRequestListener({ routes: standaloneRoutes, siteUrl: undefined, headers: {}, trustedProxies: 1 }),
  );
  await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
  let closing: Promise<void> | undefined;
  const closeEngine = () => (closing ??= engine.close().then(() => backend.close()));
  onTestFinished(async () => {
    web.close().closeAllConnections();
    vi.unstubAllEnvs();
    await closeEngine();
  });
  clients += 1;
  const address = `192.0.2.${clients}`;
  const ask = (path: string, headers: object, body?: string) =>
    fetch(`http://127.0.0.1:${(web.address() as AddressInfo).port}/api/auth/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { "x-forwarded-for": address, ...headers },
      body,
      redirect: "manual",
    });
  const signIn = (key: unknown, headers = {}) => ask("login", headers, JSON.stringify({ key }));
  return {
    signIn,
    closeEngine,
    newToken: async () => /=([^;]+)/.exec((await signIn(KEY)).headers.get("set-cookie")!)![1]!,
    signOut: (token: string, headers = {}) => ask("logout", { cookie: `access_token=${token}`, ...headers }),
  };
}

const isOpen = (token: string) => hasOperatorSession(token, processDeps());

test(
  "the operator key opens an HttpOnly session on a deployment without Kinde, and signing out ends only that session",
  { tags: ["slow"] },
  async () => {
    const { signIn, signOut, newToken } = await open();
    const cookie = (await signIn(` ${KEY}\n`)).headers.get("set-cookie");
    expect(cookie).toMatch(/; Max-Age=43200; Path=\/; HttpOnly; Secure; SameSite=Lax$/);
    expect(cookie).not.toContain(KEY);
    const [first, second] = [await newToken(), await newToken()];
    await signOut(first, { "sec-fetch-site": "cross-site" });
    expect((await signOut(first, { "sec-fetch-site": "none", "sec-purpose": "prefetch" })).status).toBe(403);
    expect(await isOpen(first)).toBe(true);
    expect((await signOut(first)).headers.get("set-cookie")).toContain("Max-Age=0");
    expect([await isOpen(first), await isOpen(second)]).toEqual([false, true]);
  },
);

test("wrong keys are rejected and then rate-limited, without locking out the operator", async () => {
  const { signIn } = await open();
  const wrong = ["", null, 7, KEY.slice(1), hashApiKey(KEY), SERVER_SECRET, "x".repeat(2000), "a", "b"];
  for (const key of wrong) expect((await signIn(key)).status).toBe(401);
  expect((await signIn(KEY, { "sec-fetch-site": "cross-site" })).status).toBe(403);
  // Poll, because the limit restores one attempt every six seconds, and a slow machine can take that long to get here.
  await expect.poll(async () => (await signIn("c")).status).toBe(429);
  expect((await signIn(KEY)).status).toBe(204);
});

test("a session survives a restart, but not a new operator key or a restore", () =>
  withTempFolder(async (folder) => {
    const options = { dataFile: join(folder, "data.sqlite") };
    const first = await open(STANDALONE, options);
    const token = await first.newToken();
    await first.closeEngine();
    const stillIn = await first.signOut(token);
    expect([stillIn.status, stillIn.headers.get("set-cookie")]).toEqual([503, null]);
    for (const [env, isStillOpen, signInStatus] of [
      [{}, true, 204],
      [{ HOLDFAST_OPERATOR_KEY_HASH: hashApiKey("hf_op_new") }, false, 401],
      [{ HOLDFAST_RESTORED_AT: "2026-01-01" }, true, 204],
      [{ HOLDFAST_RESTORED_AT: "2027-01-01" }, false, 204],
    ] as const) {
      const { closeEngine, signIn } = await open({ ...STANDALONE, ...env }, options);
      expect([await isOpen(token), (await signIn(KEY)).status]).toEqual([isStillOpen, signInStatus]);
      await closeEngine();
    }
  }));

test("expired tokens, tokens of another server and tokens without a session are rejected", async () => {
  const { newToken } = await open();
  const { sub } = JSON.parse(Buffer.from((await newToken()).split(".")[1]!, "base64url").toString());
  const tokens = await Promise.all([
    signOperatorToken(SERVER_SECRET, sub, Date.now()),
    signOperatorToken(SERVER_SECRET, sub, Date.now() - OPERATOR_SESSION_MS - 1000),
    signOperatorToken("another secret", sub, Date.now()),
    signOperatorToken(SERVER_SECRET, "no session", Date.now()),
  ]);
  expect(await Promise.all(tokens.map(isOpen))).toEqual([true, false, false, false]);
});

test("the 101st session ends the oldest", { tags: ["slow"] }, async () => {
  const { newToken } = await open();
  const tokens = [];
  for (let count = 0; count < 101; count += 1) tokens.push(await newToken());
  expect(await Promise.all(tokens.slice(0, 2).map(isOpen))).toEqual([false, true]);
});

test("a deployment with only the variables of version 0.1 starts, and the sign-in names the missing variable", async () => {
  const { HOLDFAST_OPERATOR_JWKS: _jwks, ...released } = STANDALONE;
  const { signIn } = await open({ ...released, KINDE_ISSUER_URL: "http://127.0.0.1:9" });
  const response = await signIn(KEY);
  expect([response.status, await response.text()]).toEqual([
    503,
    expect.stringContaining("HOLDFAST_OPERATOR_JWKS"),
  ]);
});

test.each([
  ["/ops/accounts?search=a%20b", "/ops/accounts?search=a%20b"],
  ["/ops", "/ops"],
  ["//example.com", "/ops"],
  ["https://example.com/ops", "/ops"],
  ["/opsx", "/ops"],
  ["/ops/..//example.com", "/ops"],
  ["/ops/%2e%2e/api/auth/logout", "/ops"],
  ["javascript:alert(1)", "/ops"],
  [["/ops/lab", "/ops/audit"], "/ops"],
])("after the sign-in, %s leads to %s", (requested, path) =>
  expect(operatorReturnPath(requested)).toBe(path),
);

test("a browser that signs in again ends its earlier session, unless the key is wrong", async () => {
  const { signIn, newToken } = await open();
  const token = await newToken();
  const seen = [];
  for (const key of ["hf_op_wrong", KEY, KEY])
    seen.push([(await signIn(key, { cookie: `access_token=${token}` })).status, await isOpen(token)]);
  expect(seen).toEqual([
    [401, true],
    [204, false],
    [204, false],
  ]);
});
