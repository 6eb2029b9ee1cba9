import { beforeEach, describe, expect, test } from "vitest";
import { NextRequest } from "next/server";
import { handleApi } from "../../../../lib/server/api/router.ts";
import { readSessionToken } from "../../../../lib/server/auth/session-token.ts";
import { API_KEY, SERVER_SECRET, stubbedApi } from "../helpers/api.ts";

const api = await stubbedApi();
const TOKEN = `eyJhbGciOiJSUzI1NiJ9.${"a".repeat(4000)}.signature`;
/** A Cookie header with the access token split across two cookies, as the sign-in SDK splits it. */
const COOKIE = `id_token=other; access_token=${TOKEN.slice(0, 3000)}; access_token1=${TOKEN.slice(3000)}; a=b`;
const asSession = (headers: Record<string, string> = {}) => ({
  key: null,
  headers: { cookie: COOKIE, ...headers },
});

const tokenOf = (cookie: string | null) => readSessionToken({ headers: { get: () => cookie } });

describe("the token in the cookies", () => {
  test.each([
    [COOKIE, TOKEN],
    ["access_token=a.b.c", "a.b.c"],
    ["access_token=a.b; access_token2=.c", null],
    ["access_token1=a.b.c", null],
    ["access_token_payload=a.b.c", null],
    ["access_token=; x", null],
    ["access_token=a.b.c d", null],
    [null, null],
  ])("%#", (cookie, token) => {
    expect(tokenOf(cookie)).toBe(token);
  });

  test.each([
    ["access_token=a.b.c; access_token=d.e.f", "d.e.f"],
    ["access_token=; access_token=d.e.f", "d.e.f"],
    ["access_token=a.b.c; access_token=%", "a.b.c"],
    ["access_token=a.b.c; access_token1=%", "a.b.c"],
  ])("the API and the pages read the same token from %s", (cookie, token) => {
    const page = new NextRequest("http://localhost/app", { headers: { cookie } });
    expect([tokenOf(cookie), page.cookies.get("access_token")?.value]).toEqual([token, token]);
  });
});

describe("a read that a page links to", () => {
  // A list of entries first looks up whose turn it takes.
  beforeEach(() => {
    api.convex.on("signIn:me", { value: { id: "account" } });
    api.convex.on("access/keys:owner", { value: "account" });
  });

  test("is authorized by the session's token, and the server secret is not sent to Convex", async () => {
    api.convex.on("entries:list", { value: { entries: [], cursor: null } });
    const answer = await api.call("/usage/entries", asSession({ "sec-fetch-site": "same-origin" }));
    expect(answer.status).toBe(200);
    expect(api.convex.calls.map(({ path }) => path)).toEqual(["signIn:me", "entries:list"]);
    for (const call of api.convex.calls) {
      expect(call.authorization).toBe(`Bearer ${TOKEN}`);
      expect(JSON.stringify(call.args)).not.toContain(SERVER_SECRET);
      expect(call.args).not.toHaveProperty("keyHash");
    }
  });

  test.each(["cross-site", "same-site"])("is rejected when another site started it: %s", async (site) => {
    const answer = await api.call("/usage/entries", asSession({ "sec-fetch-site": site }));
    expect(answer.status).toBe(403);
    expect(api.convex.calls).toEqual([]);
  });

  test("an Authorization header takes precedence over the cookies, even if it is wrong", async () => {
    api.convex.on("entries:list", { value: { entries: [], cursor: null } });
    await api.call("/usage/entries", { headers: { cookie: COOKIE }, key: API_KEY });
    expect(api.convex.calls.at(-1)?.args).toHaveProperty("keyHash");
    expect(api.convex.calls.at(-1)?.authorization).toBeUndefined();
    const wrong = await api.call("/usage/entries", { headers: { cookie: COOKIE, authorization: "Basic x" } });
    expect(wrong.status).toBe(401);
  });

  test("an expired sign-in returns 401, a sign-in without an account 403, and neither contains the token", async () => {
    const message = `Could not verify ${TOKEN}`;
    for (const path of ["signIn:me", "entries:list"])
      api.convex.on(path, { status: 401, code: "InvalidAuthHeader", message });
    const ended = await api.call("/usage/entries", asSession());
    expect(ended).toMatchObject({
      status: 401,
      json: { detail: expect.stringContaining("session has expired") },
    });
    api.convex.on("entries:list", { errorData: { code: "no_account", message: "none" } });
    const unknown = await api.call("/usage/entries", asSession());
    expect(unknown).toMatchObject({ status: 403, json: { code: "forbidden" } });
    expect(ended.text + unknown.text + JSON.stringify(api.logged)).not.toContain(TOKEN.slice(0, 40));
  });

  test("no other route reads the cookies", async () => {
    const answer = await api.call("/usage", asSession());
    expect(answer.status).toBe(401);
    expect(api.convex.calls).toEqual([]);
  });

  test("with neither a header nor cookies, the error asks for a key or a sign-in", async () => {
    const request = new Request("http://localhost/api/v1/usage/entries");
    expect(await handleApi(request, api.deps)).toMatchObject({
      status: 401,
      text: expect.stringContaining("or sign in"),
    });
  });
});
