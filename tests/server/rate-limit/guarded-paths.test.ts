import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createFrontDoor, openApiRoute } from "../../../lib/server/http/fast-path.ts";
import { PUBLIC_CPU_MS } from "../../../lib/server/rate-limit/client-limits.ts";
import { COST_MS, guardedPaths } from "../../../lib/server/rate-limit/guarded-paths.ts";
import { SECOND_MS } from "../../../lib/shared/durations.ts";

let clients = 0;

/** One new client of the front door, on a manual clock. The stand-in for Next.js renders a screen only for `state.cookie`. */
async function openClient() {
  const address = `203.0.113.${(clients += 1)}`;
  const state = { nowMs: 0, cookie: `access_token=valid.session.${clients}` };
  const server = createServer(
    createFrontDoor({
      routes: [{ ...openApiRoute, handle: async () => ({ status: 200, headers: {}, text: "" }) }],
      siteUrl: undefined,
      headers: {},
      rest: async ({ url = "", headers }, outgoing) => {
        const needsSession = /^\/(?:app|ops)/.test(url) && url !== "/ops/sign-in";
        outgoing.writeHead(needsSession && headers.cookie !== state.cookie ? 307 : 200).end();
      },
      guardedRest: guardedPaths,
      trustedProxies: 1,
      elapsedMs: () => state.nowMs,
    }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const ask = async (path: string, cookie = ""): Promise<number> => {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
    const response = await fetch(url, {
      redirect: "manual",
      headers: { "x-forwarded-for": address, cookie },
    });
    await response.arrayBuffer();
    return response.status;
  };
  const spendBurst = async (): Promise<void> => {
    for (let spentMs = 0; spentMs < PUBLIC_CPU_MS.burst; spentMs += COST_MS.apiReference)
      await ask("/docs/api");
    for (let spentMs = 0; spentMs < COST_MS.apiReference; spentMs += COST_MS.unrendered)
      await ask("/icon.svg");
  };
  return { state, ask, spendBurst };
}

test.each<readonly [path: string, costMs: number]>([
  ["/docs/api", COST_MS.apiReference],
  ["/docs/api?fresh=1", COST_MS.apiReference],
  ["/docs/sdk", COST_MS.guide],
  ["/docs/search?q=limit", COST_MS.guide],
  ["/api/v1/openapi.json", COST_MS.openApi],
  ...["/", "/llms.txt", "/ops/sign-in", "/billing/usage", "/not/found", "/api/not-found"].map(
    (path) => [path, COST_MS.page] as const,
  ),
  ...["/ops", "/app/jobs", "/_next/static/a.js", "/icon.svg", "/api/model-jobs"].map(
    (path) => [path, COST_MS.unrendered] as const,
  ),
])("after a burst of another page, %s gets a tenth of the time that passes", async (path, costMs) => {
  const { state, ask, spendBurst } = await openClient();
  await spendBurst();
  expect(await ask(path)).toBe(429);
  state.nowMs += 5 * SECOND_MS;
  let served = 0;
  while (served * costMs <= SECOND_MS && (await ask(path)) !== 429) served += 1;
  expect(served * costMs).toBe(SECOND_MS / 2);
});

test("a session that has opened a screen keeps the screens and their files, until it ends", async () => {
  const { state, ask, spendBurst } = await openClient();
  const { cookie } = state;
  expect(await ask("/ops", cookie)).toBe(200);
  await spendBurst();
  const paths = ["/ops/accounts", "/_next/static/a.js", "/docs/api"];
  expect(await Promise.all(paths.map((path) => ask(path, cookie)))).toEqual([200, 200, 429]);
  state.cookie = "signed out";
  expect([await ask("/ops", cookie), await ask("/ops", cookie)]).toEqual([307, 429]);
});

test("a forged session gains nothing from pages that need none", async () => {
  const { ask, spendBurst } = await openClient();
  const cookie = "access_token=a.forged.session";
  for (const path of ["/ops", "/ops/sign-in", "/_next/static/a.js", "/docs"]) await ask(path, cookie);
  await spendBurst();
  expect([await ask("/ops", cookie), await ask("/_next/static/a.js", cookie)]).toEqual([429, 429]);
});
