import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { BackendError } from "../../../../lib/server/backend/convex.ts";
import type { LogEvent } from "../../../../lib/server/deps.ts";
import { callInNextContext } from "../../../helpers/next-request.ts";

/**
 * Tests the sign-in library's routes, which a page on another site can make the browser request with the session's
 * cookies.
 */

const convex = vi.hoisted(() => ({
  query: vi.fn<() => Promise<string>>(() => Promise.resolve("open")),
  mutation: vi.fn<() => Promise<null>>(() => Promise.resolve(null)),
}));
vi.mock("../../../../lib/server/process-deps.ts", () => ({
  logLine: () => undefined,
  processDeps: () => ({ convex, log: () => undefined, elapsedMs: () => 0 }),
}));

const SITE = "https://app.example";
const SESSION = { cookie: "access_token=a.b.c; id_token=a.b.c; refresh_token=x; holdfast_session=s" };
const FOREIGN = { ...SESSION, "sec-fetch-site": "cross-site" };
const OWN = { ...SESSION, "sec-fetch-site": "same-origin" };

let requestRoute: (
  name: string,
  headers: Record<string, string>,
  query?: string,
) => ReturnType<typeof callInNextContext>;
const provider = vi.fn<typeof fetch>(() => Promise.resolve(Response.json({})));
const log = vi.fn<(event: LogEvent) => void>();
beforeEach(() => void log.mockClear());
beforeAll(async () => {
  const settings = {
    KINDE_ISSUER_URL: "https://acme.kinde.com",
    KINDE_CLIENT_ID: "web",
    KINDE_CLIENT_SECRET: "s".repeat(48),
    KINDE_SITE_URL: SITE,
  };
  for (const [name, value] of Object.entries(settings)) vi.stubEnv(name, value);
  vi.stubGlobal("fetch", provider);
  Object.assign((await import("../../../../lib/server/auth/browser-token.ts")).processPorts, { log });
  const { GET } = await import("../../../../app/api/auth/[kindeAuth]/route.ts");
  requestRoute = (name, headers, query = "") =>
    callInNextContext(`${SITE}/api/auth/${name}?${query}`, headers, (request) =>
      GET(request, { params: Promise.resolve({ kindeAuth: decodeURIComponent(name) }) }),
    );
});
afterAll(() => {
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
});

test.each(["end_session", "setup", "health", "create_org", "constructor"])(
  "%s returns 404, and neither changes a cookie nor calls the provider",
  async (name) => {
    for (const headers of [FOREIGN, OWN]) {
      const { answer, cookieLines } = await requestRoute(name, headers);
      expect([answer.status, cookieLines]).toEqual([404, []]);
    }
    expect(provider).not.toHaveBeenCalled();
  },
);

test.each(["logout", "%6cogout"])("%s ends the session only for requests from this site", async (name) => {
  const foreign = await requestRoute(name, FOREIGN);
  expect([foreign.answer.headers.get("location"), foreign.cookieLines]).toEqual([`${SITE}/`, []]);
  const own = await requestRoute(name, OWN);
  expect(own.answer.headers.get("location")).toMatch(/^https:\/\/acme\.kinde\.com\/logout\?/);
  expect(own.cookieLines.map((line) => line.split(";")[0])).toEqual([
    "access_token=",
    "id_token=",
    "refresh_token=",
    "holdfast_session=",
  ]);
});

test("a sign-out that cannot be recorded says so, and keeps only the cookie that a retry needs", async () => {
  convex.mutation.mockRejectedValueOnce(new BackendError("unreachable", "down"));
  const { answer, cookieLines } = await requestRoute("logout", OWN);
  expect(answer.status).toBe(503);
  expect(cookieLines.map((line) => line.split("=")[0])).toEqual([
    "access_token",
    "id_token",
    "refresh_token",
  ]);
});

const sentForms = () =>
  provider.mock.calls.map(([url, init]) => [
    url,
    Object.fromEntries(new URLSearchParams(init!.body as string)),
  ]);

test("a sign-out revokes both tokens, unless it is a prefetch or comes from another site", async () => {
  provider.mockClear();
  const prefetches = [
    { purpose: "prefetch" },
    { "sec-purpose": "prefetch;prerender" },
    { "next-router-prefetch": "1" },
  ];
  for (const headers of [FOREIGN, ...prefetches.map((header) => ({ ...OWN, ...header }))])
    expect((await requestRoute("logout", headers)).cookieLines).toEqual([]);
  await requestRoute("logout", {});
  expect(sentForms()).toEqual([]);
  await requestRoute("logout", OWN);
  const client = { client_id: "web", client_secret: "s".repeat(48) };
  expect(sentForms()).toEqual([
    ["https://acme.kinde.com/oauth2/revoke", { ...client, token: "x", token_type_hint: "refresh_token" }],
    ["https://acme.kinde.com/oauth2/revoke", { ...client, token: "a.b.c", token_type_hint: "access_token" }],
  ]);
  expect(log).not.toHaveBeenCalled();
});

describe.each([
  [
    "refuses",
    async () => Response.json({ error: "x a.b.c" }, { status: 401 }),
    { status: 401, code: "bad_answer" },
  ],
  ["is unreachable", () => Promise.reject(new Error("x a.b.c")), { code: "unreachable" }],
])("if the provider %s", (_, respond, logged) => {
  test("a sign-out still clears the cookies, and logs the failure", async () => {
    provider.mockImplementationOnce(respond);
    expect((await requestRoute("logout", OWN)).cookieLines).toHaveLength(4);
    expect(log.mock.calls).toEqual([
      [{ event: "session_not_revoked", tokenType: "refresh_token", ...logged }],
    ]);
  });

  test("the portal's route shows an error page, and logs the failure", async () => {
    provider.mockImplementationOnce(respond);
    expect((await requestRoute("portal", OWN)).answer.status).toBe(502);
    expect(log.mock.calls).toEqual([[{ event: "portal_not_opened", ...logged }]]);
  });
});

test("the portal's route starts a sign-in without a session", async () => {
  expect((await requestRoute("portal", {})).answer.headers.get("location")).toBe(`${SITE}/api/auth/login`);
});

test("simultaneous requests for each route get the cookies and links of their own session", async () => {
  const users = ["ann", "bob", "eve"];
  const requestAll = async (name: string, query = (_user: string) => "") => {
    const send = (user: string) => requestRoute(name, { cookie: `access_token=a.${user}.c` }, query(user));
    return await Promise.all(users.map(send));
  };
  await provider.withImplementation(
    async (_, init) => Response.json({ url: `${SITE}/${new Headers(init!.headers).get("authorization")}` }),
    async () => {
      const links = (await requestAll("portal")).map(({ answer }) => answer.headers.get("location"));
      expect(links).toEqual(users.map((user) => `${SITE}/Bearer%20a.${user}.c`));
    },
  );
  for (const name of ["login", "register"]) {
    const started = await requestAll(name, (user) => `post_login_redirect_url=/${user}`);
    for (const [index, { answer, cookieLines }] of started.entries()) {
      const state = new URL(answer.headers.get("location")!).searchParams.get("state");
      expect(cookieLines.map((line) => line.split(";")[0])).toEqual([
        `ac-state-key=${state}`,
        `post_login_redirect_url=%2F${users[index]}`,
      ]);
    }
  }
});

test("a sign-in can start from any site", async () => {
  const { answer } = await requestRoute("login", { "sec-fetch-site": "cross-site" });
  expect(answer.headers.get("location")).toMatch(/^https:\/\/acme\.kinde\.com\/oauth2\/auth\?/);
});

test.each([
  ["has already finished, or started in another tab,", "code=c&state=s", 400],
  ["was cancelled at the provider", "error=access_denied&state=s", 400],
])(
  "a sign-in that %s ends on an error page, without a redirect loop or internal details",
  async (_name, query, status) => {
    const { answer } = await requestRoute("kinde_callback", {}, query);
    expect([answer.status, answer.headers.get("location")]).toEqual([status, null]);
    const text = await answer.text();
    expect(text).toContain("Sign-in did not complete");
    expect(text).not.toContain("state");
  },
);

test("an expired email link starts a new sign-in, and opens no session for the tokens that it brings", async () => {
  const { answer, cookieLines } = await requestRoute("kinde_callback", SESSION, "error=login_link_expired");
  expect(cookieLines).toEqual([]);
  expect(answer.headers.get("location")).toBe(`${SITE}/api/auth/login`);
});

test("a code that the provider rejects also leads to the error page", async () => {
  provider.mockResolvedValueOnce(Response.json({ error: "invalid_client" }, { status: 401 }));
  const { answer } = await requestRoute("kinde_callback", { cookie: "ac-state-key=s" }, "code=c&state=s");
  expect(answer.status).toBe(502);
  expect(await answer.text()).not.toContain("invalid_client");
});

test.each([
  "https://evil.example/",
  "//evil.example",
  "https://app.example.evil.example/",
  "javascript:alert(1)",
])("the plan page's return URL cannot point to another site: %s", async (returnUrl) => {
  provider.mockClear();
  const { answer } = await requestRoute("portal", OWN, new URLSearchParams({ returnUrl }).toString());
  expect(answer.status).toBe(400);
  expect(provider).not.toHaveBeenCalled();
});

test("a second tab continues with the first tab's session, without exchanging its code", async () => {
  provider.mockClear();
  const { answer, cookieLines } = await requestRoute("kinde_callback", SESSION, "code=c&state=s");
  expect(cookieLines).toEqual([]);
  expect(answer.headers.get("location")).toBe(`${SITE}/app`);
  expect(provider).not.toHaveBeenCalled();
});

test.each([
  ["organization", "login", "post_login_redirect_url=/app", "true"],
  ["organization", "register", "", "true"],
  ["organization", "register", "invitation_code=abc", null],
  ["organization", "login", "org_code=org_1", null],
  ["user", "register", "", null],
])("with the customer type %s, %s?%s sends is_create_org=%s", async (type, name, query, expected) => {
  vi.stubEnv("HOLDFAST_CUSTOMER_TYPE", type);
  const { answer } = await requestRoute(name, {}, query);
  const sent = new URL(answer.headers.get("location")!).searchParams;
  expect(sent.get("is_create_org")).toBe(expected);
  expect(Object.fromEntries(sent)).toMatchObject(Object.fromEntries(new URLSearchParams(query)));
});
