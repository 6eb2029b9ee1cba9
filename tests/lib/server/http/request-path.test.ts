import { describe, expect, test } from "vitest";
import { API_PREFIX, CALLER_CHOSEN_PARAMS, routes } from "../../../../lib/server/api/router.ts";
import { normalizeRequestPath } from "../../../../lib/server/http/request-path.ts";

describe("a canonical path is unchanged", () => {
  test.each([
    "/",
    "/abc",
    "/-abc_",
    "/api/v1/usage",
    "/api/v1/jobs/k57f/charge",
    "/api/auth/kinde_callback",
    "/_next/static/chunks/0a~b-c.js",
    "/robots.txt",
    "/.well-known/security.txt",
    "/...",
    "/a..b/..c",
    "/app/events/a:b@c;d=e,f",
  ])("%s", (pathname) => {
    expect(normalizeRequestPath(pathname)).toEqual({ kind: "plain", pathname, search: "" });
    expect(normalizeRequestPath(`${pathname}?a=/../%2e#b`)).toEqual({
      kind: "plain",
      pathname,
      search: "?a=/../%2e#b",
    });
  });
});

describe("a non-canonical path redirects to its canonical form", () => {
  test.each([
    ["/api/v1/./usage", "/api/v1/usage"],
    ["/api/v1/x/../usage", "/api/v1/usage"],
    ["/api/v1/%75sage", "/api/v1/usage"],
    ["/api/v1/%2e/usage", "/api/v1/usage"],
    ["/api/x/%2E./v1/usage", "/api/v1/usage"],
    ["//api/v1/usage", "/api/v1/usage"],
    ["/api///v1/usage", "/api/v1/usage"],
    ["/api/v1/usage/", "/api/v1/usage"],
    ["/\\api\\v1/usage", "/api/v1/usage"],
    ["/api/./auth/login", "/api/auth/login"],
    ["/api/v1/customers/%2e%2E/grants/k", "/api/v1/grants/k"],
    ["/api/v1/customers/a%40b/grants/..", "/api/v1/customers/a%40b"],
    ["/%7aCODE", "/zCODE"],
    ["/CODE/", "/CODE"],
    ["/abc%20", "/abc"],
    ["/a%5fb%2Dc", "/a_b-c"],
    ["/..", "/"],
    ["/../../x", "/x"],
    ["//", "/"],
    ["//evil.example/x", "/evil.example/x"],
    ["/\\/evil.example", "/evil.example"],
    ["/.//evil.example", "/evil.example"],
  ])("%s: %s", (target, to) => {
    expect(normalizeRequestPath(target)).toEqual({ kind: "moved", to });
    expect(normalizeRequestPath(`${target}?q=1`)).toEqual({ kind: "moved", to: `${to}?q=1` });
    expect(normalizeRequestPath(to).kind).toBe("plain");
  });
});

describe("an unsupported path is rejected", () => {
  test.each([
    "",
    "*",
    "usage",
    "http://example.test/api/v1/usage",
    "\\api/v1/usage",
    "/api/v1/usage#x",
    "/x#/usage",
    "/api/v1%2fusage",
    "/api%2Fv1%2Fusage",
    "/api%5cv1/usage",
    "/%2575sage",
    "/api/v1/customers/a%40b/other",
    "/abc%20d",
    "/abc%00",
    "/abc%",
    "/abc%zz",
    "/%E0%A4%A",
    "/caf%C3%A9",
    "/caf\u00e9",
    "/a|b",
    "/a b",
    // Next.js serves these paths by requesting another path. The image optimizer fetches the path in its query string,
    // and a `_next/data` path names a route.
    "/_next/image",
    "/_next/data/build/abc.json",
    "/_next/data/build/api/auth/login.json",
  ])("%s", (target) => expect(normalizeRequestPath(target)).toEqual({ kind: "none" }));

  test("even in a non-canonical form", () => {
    const moved = normalizeRequestPath("/_next/static/../data/build/abc.json");
    expect(moved).toEqual({ kind: "moved", to: "/_next/data/build/abc.json" });
    expect(normalizeRequestPath("/_next/data/build/abc.json").kind).toBe("none");
  });
});

const OWN_ID = new RegExp([...CALLER_CHOSEN_PARAMS].join("|").replaceAll(/[{}]/g, "\\$&"), "g");
const pathsWithOwnIds = new Set(routes.map(({ path }) => path).filter((path) => path.match(OWN_ID)));

test.each([...pathsWithOwnIds])("%s accepts percent-encoded ids", (path) => {
  for (const id of ["ada@example.com", "auth0|42", "gid://shop/Order/1", "100%", "März 東京", "..."]) {
    const pathname = API_PREFIX + path.replaceAll(OWN_ID, encodeURIComponent(id));
    expect(normalizeRequestPath(pathname)).toEqual({ kind: "plain", pathname, search: "" });
  }
});
