// Runs every route and query that a customer can call against a large customer, and counts the documents read.
import { expect, test, vi } from "vitest";
import { SYSTEM_CALLER } from "../../lib/local-convex/invocation.ts";
import { LimitCounters } from "../../lib/local-convex/limits.ts";
import { LiveQueries } from "../../lib/local-convex/sync/live-queries.ts";
import { routes } from "../../lib/server/api/router.ts";
import { DAY_MS, HOUR_MS } from "../../lib/shared/durations.ts";
import { Turns } from "../../lib/shared/turns.ts";
import { countDocumentsRead, recordClicks } from "../features/links/clicking.ts";
import type { StoredRow } from "../helpers/backend.ts";
import { dashboardHelpers } from "../helpers/dashboard.ts";
import { openStripeShop } from "../helpers/stripe-shop.ts";
import type { Fields } from "../release/upgrade.ts";
import { listFunctions } from "./function-list.ts";
import { openSession } from "../helpers/signed-in.ts";

/** The most documents that a write or a cheap read may read. lib/server/README.md states it. */
const FREE_DOCUMENTS_MAX = 500;
/** The GET routes that docs/security.md lists as cheap. */
const CHEAP_ROUTES = [
  "/usage",
  "/entitlements",
  "/jobs/{jobId}",
  ...["", "/qr.svg", "/qr.png"].map((part) => `/links/{linkId}${part}`),
];

async function openLargeCustomer() {
  const shop = await openStripeShop();
  const { backend, operator, service, ok } = shop;
  const { own: server, accountId, subscribe, put } = await shop.signUp();
  await subscribe("pro");
  await shop.deliver();
  await ok(put({ limits: { clicks: 1_000_000 } }));
  await ok(operator("PATCH /ops/hosted-page", { breakdownBy: "kind" }));
  const features = Array.from({ length: 28 }, (_, index) => `feature${index}`);
  const each = (value: unknown) => Object.fromEntries(features.map((key) => [key, value]));
  await ok(operator("PUT /price-list", { features: each({ name: "Feature" }) }));
  await ok(put({ limits: each(1000) }));
  await ok(
    server("POST /usage/events", { events: features.map((key) => ({ key, feature: key, units: 1 })) }),
  );
  const rows = async (table: string) => await backend.readAll<StoredRow & Fields>(table);
  const insert = async (table: string, { _id, _creationTime, ...row }: Fields, times = 1) =>
    await backend.mutation<string[]>("testRows:insert", { table, row, times });

  const targets = Array.from({ length: 1000 }, (_, index) => `https://example.com/${index}`);
  await ok(server("POST /links/import", Buffer.from(["target", ...targets].join("\n"))));
  const links = await rows("links");
  const linkId = links.at(-1)!._id;
  // A list of billed entries must skip the bots, from either end.
  for (const kind of ["bot", "billable", "bot"]) {
    await recordClicks(backend, linkId, 1100, { class: kind });
    await shop.tick(1000);
  }
  const [counter] = await rows("linkTotals");
  for (const { _id } of [...links.slice(1, 101), ...links.slice(-101, -1)])
    await insert("linkTotals", { ...counter, linkId: _id }, 16);
  const [stats] = await rows("linkStats");
  for (let hour = 1; hour <= 30 * 24; hour += 1)
    await insert("linkStats", { ...stats, hourMs: stats!.hourMs - hour * HOUR_MS });

  const start = async (key: string, fields = {}) =>
    (await ok(server("POST /jobs", { key, units: 10, ...fields }))).job.id as string;
  const parentJobId = await start("run");
  const childId = await start("child", { parentJobId });
  await ok(server(`POST /jobs/${childId}/settle`, { fence: 1, usedUnits: 1, outcome: "completed" }));
  const child = (await rows("jobs")).find(({ _id }) => _id === childId);
  const entry = (await rows("entries")).find(({ key }) => key === childId);
  for (let batch = 0; batch < 10; batch += 1) {
    const [jobId] = await insert("jobs", { ...child, key: `copy${batch}` }, 500);
    await insert("entries", { ...entry, key: jobId, atMs: entry!.atMs - batch }, 500);
  }
  // An estimate merges four ranges of jobs.
  const ranges = ["completed", "capped"].flatMap((status) => [{ status, isOwnAndEnded: true }, { status }]);
  for (const [index, range] of ranges.entries()) {
    const leaseExpiresAtMs = child!.leaseExpiresAtMs + index + 1;
    await insert("jobs", { ...child, ...range, key: `sample${index}`, leaseExpiresAtMs }, 200);
  }
  const nowMs = backend.nowMs();
  const reminder = {
    accountId,
    key: "r",
    text: "Call",
    dueAtMs: nowMs,
    period: "2026-10",
    createdAtMs: nowMs,
  };
  const delivered = {
    status: "delivered",
    deliveredAtMs: nowMs,
    cancelledAtMs: null,
    readAtMs: nowMs,
    deliveryId: null,
  };
  const [reminderId] = await insert("reminders", { ...reminder, ...delivered }, 1000);
  const event = (await rows("inboxEvents")).find((row) => row.accountId === accountId);
  await insert("inboxEvents", { ...event, eventKey: "copy", webhookId: null }, 1000);

  const account = await shop.ownKey({ accountId });
  const jobId: string = (await ok(account("POST /jobs", { key: "running", units: 10 }))).job.id;
  // A list of one feature's running jobs must skip these.
  const running = (await rows("jobs")).find(({ _id }) => _id === jobId);
  await insert("jobs", { ...running, key: "other", feature: "images" }, 1000);
  const { url } = await service("POST /customers/acme/portal-sessions", {
    allowBilling: true,
    allowPurchases: true,
  });
  const portal = shop.client(new URL(url).hash.slice(1));
  await dashboardHelpers(backend).sell({ plans: ["pro", "max"], packs: ["small"] });
  const offerId: string = (await portal("GET /portal/offers")).packs[0].id;
  await backend.patchRow(accountId, { kindeUserId: "kp_acme" });
  const identity = { tokenIdentifier: "kp_acme", issuer: "https://issuer.test", subject: "kp_acme" };
  return {
    backend,
    clients: { account, portal },
    session: { ...SYSTEM_CALLER, admin: false, identity },
    sessionId: await openSession(backend, "kp_acme"),
    ids: {
      linkId,
      jobId,
      offerId,
      reminderId,
      entryId: entry!._id,
      eventId: event!._id,
    },
  };
}

type Ids = Awaited<ReturnType<typeof openLargeCustomer>>["ids"];

/** The arguments that make each cheap query read the most, and the most that it may read. */
const cheapCases = ({ linkId, jobId }: Ids): [path: string, args: Fields, documentsMax: number][] => [
  ["access/entitlements:get", {}, 50],
  ["catalog:featureNames", {}, 50],
  ["credits:balance", {}, 50],
  ["dashboard/kinds:name", { key: "image" }, 50],
  ["dashboard/usage:clicks", {}, 50],
  ["dashboard/usage:price", { feature: "tokens" }, 50],
  ["gate:getJob", { jobId }, 50],
  ["gate:preview", { units: "auto", fallbackUnits: 1 }, FREE_DOCUMENTS_MAX],
  ["gate:usage", {}, FREE_DOCUMENTS_MAX],
  ["links:allowsFallbacks", {}, 50],
  ["links:get", { linkId }, 50],

  ["signIn:me", {}, 50],
];

/** Each route's costliest request. A status is listed if the request is refused. */
const routeCases = ({ offerId }: Ids, nowMs: number): [line: string, body?: unknown, status?: number][] => [
  ["GET /entitlements"],
  ["GET /events?limit=100"],
  ["GET /jobs?limit=100"],
  ["GET /jobs?kind=none"],
  ["GET /jobs/estimates"],
  ["GET /jobs/{jobId}"],
  ["GET /links?limit=100"],
  ["GET /links?limit=1&tag=none"],
  ["GET /links/export"],
  ...["", `/stats?fromMs=${nowMs - 30 * DAY_MS}&untilMs=${nowMs}`, "/breakdown", "/qr.svg", "/qr.png"].map(
    (part): [string] => [`GET /links/{linkId}${part}`],
  ),
  ...["usage", "history", "statement", "breakdown", "recent-usage", "offers", "invoices", "payments"].map(
    (name): [string] => [`GET /portal/${name}`],
  ),
  ["GET /reminders?limit=100"],
  ["GET /usage"],
  ["GET /usage?feature=clicks"],
  ["GET /usage/entries?limit=100&feature=clicks"],
  ["GET /usage/entries?limit=100&all=true"],
  ["GET /usage/entries?format=csv"],
  ["GET /usage/entries/{entryId}"],
  ["GET /usage/statement"],
  ["GET /usage/summary?groupBy=kind"],
  ["GET /usage/summary?feature=clicks&groupBy=link"],
  ["POST /events/{eventId}/replay", {}, 403],
  ["POST /jobs", { key: "new", units: "auto", fallbackUnits: 1 }],
  ["POST /jobs/preview", { units: "auto", fallbackUnits: 1 }],
  ["POST /jobs/{jobId}/charge", { fence: 1, step: 1, units: 1 }],
  ["POST /jobs/{jobId}/heartbeat", { fence: 1 }],
  ["POST /jobs/{jobId}/extend", { fence: 1, units: 1 }],
  ["POST /jobs/{jobId}/keys", {}, 403],
  ["POST /jobs/{jobId}/kill", {}, 409],
  ["POST /jobs/{jobId}/settle", { fence: 1, usedUnits: 1, outcome: "completed" }],
  ["POST /links", { target: "https://example.com/new" }],
  ["POST /links/import", Buffer.from("target\nhttps://example.com/imported")],
  ["PATCH /links/{linkId}", { capUnits: 5000 }],
  ["DELETE /links/{linkId}"],
  ["POST /portal/purchases", { offerId, key: "k" }],
  ["POST /portal/billing-portal-sessions"],
  ["POST /portal/cancellation"],
  ["DELETE /portal/cancellation"],
  ["DELETE /portal/auto-top-up"],
  ["POST /reminders", { key: "new", text: "Call", dueAtMs: nowMs + DAY_MS }],
  ["DELETE /reminders/{reminderId}", undefined, 409],
  ["POST /usage/events", { events: [{ key: "e", units: 1 }] }],
  ["POST /usage/refunds", { eventKey: "e" }, 403],
];

/** Counts the documents that `work` reads outside a turn. */
async function countReadsWithoutTurn(work: () => Promise<unknown>) {
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its `this`
  const { take } = Turns.prototype;
  const reads = vi.spyOn(LimitCounters.prototype, "countRead");
  let inTurns = 0;
  const turns = vi.spyOn(Turns.prototype, "take").mockImplementation(function (this: Turns, name, task) {
    return take.call(this, name, async () => {
      const before = reads.mock.calls.length;
      return await task().finally(() => (inTurns += reads.mock.calls.length - before));
    });
  });
  await work();
  const count = reads.mock.calls.length - inTurns;
  for (const spy of [reads, turns]) spy.mockRestore();
  return count;
}

test(
  "every query and route of a customer takes a turn, or reads few documents",
  { timeout: 120_000 },
  async () => {
    const { backend, clients, session, sessionId, ids } = await openLargeCustomer();

    const live = new LiveQueries(backend.engine.runtime);
    const subscriber = { invalidated: () => undefined };
    const withoutTurn = (await listFunctions()).publicFunctions
      .filter(
        ({ kind, path }) => kind === "query" && !live.acquire(subscriber, path, {}, session, null).isLong,
      )
      .map(({ path }) => path);
    live.close();
    const cheap = cheapCases(ids);
    expect(withoutTurn.toSorted()).toEqual(cheap.map(([path]) => path));
    for (const [path, args, documentsMax] of cheap) {
      const count = await countDocumentsRead(() => backend.as(session).query(path, { ...args, sessionId }));
      expect.soft(count, path).toBeLessThanOrEqual(documentsMax);
    }

    const own = routes.filter(({ auth }) => auth === "account" || auth === "portal");
    const requests = routeCases(ids, backend.nowMs());
    expect(new Set(requests.map(([line]) => line.split("?")[0]))).toEqual(
      new Set(own.map(({ method, path }) => `${method} ${path}`)),
    );
    for (const [line, body, status] of requests) {
      const client = line.includes(" /portal/") ? clients.portal : clients.account;
      await backend.engine.settled();
      const count = await countReadsWithoutTurn(async () => {
        const response = await client(
          line.replace(/\{(\w+)\}/, (_, name: keyof Ids) => ids[name]!),
          body,
        );
        const errorStatus = response.status >= 300 ? response.status : undefined;
        expect.soft(errorStatus, `${line} ${JSON.stringify(response.error)}`).toBe(status);
      });
      const route = own.find(({ method, path }) => `${method} ${path}` === line.split("?")[0])!;
      // The hosted page's billing actions have a rate limit instead.
      if (route.problems?.includes("too_many_requests") && route.auth === "portal") continue;
      const takesTurn = route.method === "GET" && !CHEAP_ROUTES.includes(route.path);
      // Such a read looks up only its key's account before it waits.
      expect.soft(count, line).toBeLessThanOrEqual(takesTurn ? 2 : FREE_DOCUMENTS_MAX);
    }
  },
);
