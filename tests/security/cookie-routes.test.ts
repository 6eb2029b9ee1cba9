import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { describe, expect, test } from "vitest";

import { routes } from "../../lib/server/api/router.ts";
import { isSameOriginAction, isSameOriginRequest } from "../../lib/server/auth/session-token.ts";

/**
 * Lists the routes that accept a cookie alone, and how each rejects cross-site requests. A new route fails this test
 * until it is listed. tests/system/stack-security.test.ts sends real requests.
 */
const APP = join(import.meta.dirname, "../../app");
const sources = readdirSync(APP, { recursive: true, encoding: "utf8" })
  .filter((name) => /\.tsx?$/.test(name))
  .map((name) => [name, readFileSync(join(APP, name), "utf8")] as const);
const routeFiles = sources.filter(([name]) => name.endsWith("route.ts"));

/**
 * For each route file, the code that guards against cross-site requests. Null means that the route reads no cookie, so
 * there is nothing to forge.
 */
const GUARDS: Readonly<Record<string, RegExp | null>> = {
  "(site)/docs/[name]/markdown/route.ts": null,
  "(site)/llms.txt/route.ts": null,
  "[code]/route.ts": null,
  // The OAuth state protects the sign-in. A cross-site sign-out is rejected.
  "api/auth/[kindeAuth]/route.ts": /function signOut\([^}]*if \(!isSameOriginRequest\(request\)\)/,
  "api/gateway/v1/[[...path]]/route.ts": null,
  "api/health/route.ts": null,
  "api/metrics/route.ts": null,
  // lib/server/model-jobs/handler.ts rejects requests from other sites.
  "api/model-jobs/route.ts": /handleModelJob\(/,
  "api/portal-return/route.ts": null,
  // lib/server/auth/browser-token.ts accepts only requests from this site's own pages.
  "api/session/route.ts": /handleBrowserToken\(request\)/,
  // lib/server/api/caller.ts: a session may only read, and only from this site.
  "api/v1/[[...path]]/route.ts": /withProcessDeps\(handleApi\)/,
  "api/webhooks/kinde/route.ts": null,
  "api/webhooks/stripe/route.ts": null,
  "app/plan/change/route.ts": /if \(!isSameOriginRequest\(request\)\)/,
  // The provider's page redirects here, so the route must accept cross-site requests. It only refreshes the limit.
  "app/plan/return/route.ts": /limits\.refreshNow/,
  "ops/demo/step/route.ts": /!isSameOriginAction\(request\)/,
  "ops/faults/control/route.ts": /!isOwnPage\(request\.headers\)/,
  // lib/server/auth/usage-link.ts and lib/server/gateway/model-screen.ts reject requests from other sites.
  "ops/accounts/[accountId]/usage-link/route.ts": /handleUsageLink\(/,
  "ops/models/api/route.ts": /handleModelScreen\(/,
};

test("every route of app/ is listed", () => {
  expect(routeFiles.map(([name]) => name).toSorted()).toEqual(Object.keys(GUARDS).toSorted());
});

test.each(routeFiles)("%s has a guard if it reads the session", (name, source) => {
  const guard = GUARDS[name] ?? null;
  const looksAtSession =
    /readSession|handleBrowserToken|handleAuth|handleApi|handleModelJob|handleUsageLink|cookies\(/.test(
      source,
    );
  expect(looksAtSession).toBe(guard !== null);
  expect(source).toMatch(guard ?? /./);
});

test("no route reads a body directly, because Next sets no size limit", () => {
  const reading = /\b(?:request|req)\s*\.\s*(?:json|text|formData|arrayBuffer|blob|bytes|body|clone)\b/;
  expect(routeFiles.filter(([, source]) => reading.test(source)).map(([name]) => name)).toEqual([]);
});

test("there are no server actions for a cross-site form to post to", () => {
  expect(sources.filter(([, source]) => /^\s*["']use server["']/m.test(source))).toEqual([]);
});

test("a session may only read", () => {
  const writing = routes.filter(({ method, acceptsSession }) => acceptsSession && method !== "GET");
  expect(writing).toEqual([]);
});

describe("the origin check of a request", () => {
  const asked = (headers: Record<string, string>) => ({
    headers: new Headers({ host: "hold.example", ...headers }),
  });

  test.each<[name: string, headers: Record<string, string>, mayRead: boolean, mayAct: boolean]>([
    [
      "a page of this origin",
      { "sec-fetch-site": "same-origin", origin: "https://hold.example" },
      true,
      true,
    ],
    ["the address bar", { "sec-fetch-site": "none" }, true, false],
    ["another site", { "sec-fetch-site": "cross-site" }, false, false],
    ["another origin of the same site", { "sec-fetch-site": "same-site" }, false, false],
    [
      "a Sec-Fetch-Site header with two values",
      { "sec-fetch-site": "same-origin, cross-site" },
      false,
      false,
    ],
    ["a capitalised Sec-Fetch-Site header", { "sec-fetch-site": "Same-Origin" }, false, false],
    ["a client that sends no origin headers", {}, true, true],
    ["an older browser on this site", { origin: "https://hold.example" }, true, true],
    [
      "an older browser, behind a proxy that rewrites Host",
      { host: "127.0.0.1:3000", origin: "https://site.example" },
      true,
      true,
    ],
    [
      "an older browser on another site, behind a proxy that rewrites Host",
      { host: "127.0.0.1:3000", origin: "http://site.example" },
      false,
      false,
    ],
    ["an older browser on another site", { origin: "https://evil.example" }, false, false],
    [
      "an older browser on a host that starts with this site's name",
      { origin: "https://hold.example.evil.example" },
      false,
      false,
    ],
    ["an older browser on another port", { origin: "https://hold.example:8443" }, false, false],
    ["a page without an origin", { origin: "null" }, false, false],
    [
      "a foreign origin marked as cross-site",
      { origin: "https://evil.example", "sec-fetch-site": "cross-site" },
      false,
      false,
    ],
  ])("%s", (_name, headers, mayRead, mayAct) => {
    const env = { KINDE_SITE_URL: "https://site.example" };
    expect([isSameOriginRequest(asked(headers), env), isSameOriginAction(asked(headers), env)]).toEqual([
      mayRead,
      mayAct,
    ]);
  });
});
