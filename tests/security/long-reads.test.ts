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

/** The most documents that a request may read without a turn. docs/security.md states it. */
const FREE_DOCUMENTS_MAX = 500;

async function openLargeCustomer() {
  const shop = await openStripeShop();
  const { backend, operator, service, ok } = shop;
  const { own: server, accountId, subscribe, put } = await shop.signUp();
  await subscribe("pro");
  await shop.deliver();
  await ok(put({ limits: { clicks: 1_000_000 } }));
  await ok(operator("PATCH /ops/hosted-page", { breakdownBy: "kind" }));
  const rows = async (table: string) => await backend.readAll<StoredRow & Fields>(table);
  const insert = async (table: string, { _id, _creationTime, ...row }: Fields, times = 1) =>
    await backend.mutation<string[]>("testRows:insert", { table, row, times });

  const targets = Array.from({ length: 1000 }, (_, index) => `https://example.com/${index}`);
  await ok(server("POST /links/import", Buffer.from(["target", ...targets].join("\n"))));
  const links = await rows("links");
  const [linkId, quietLinkId] = [links.at(-1)!._id, links[0]!._id];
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
    ids: {
      linkId,
      quietLinkId,
      jobId,
      parentJobId,
      offerId,
      reminderId,
      entryId: entry!._id,
      eventId: event!._id,
    },
  };
}

type Ids = Awaited<ReturnType<typeof openLargeCustomer>>["ids"];
const TURN = true;
const FREE = false;

/** Each query's arguments that read the most with a turn and without one. */
function queryCases({ linkId, quietLinkId, jobId, parentJobId, entryId, eventId }: Ids, nowMs: number) {
  const [first, full] = [{ cursor: null }, { cursor: null, limit: 100 }];
  const clicks = { ...first, feature: "clicks" };
  const cycle = { name: "2026-10", startMs: nowMs - DAY_MS };
  const withoutArguments = `access/entitlements:get accountDeletion:standing apiKeys:listOwn catalog:featureNames
    credits:balance gate:usage gateway:names links:allowsFallbacks portal:breakdownBy portal:planNames portal:usage
    screensEntries:firstCycle screensEntries:extraCycles screensEstimates:ended screensPlans:reminderCredits
    screensPlans:limits screensReminders:arrivals screensUsage:meters screensUsage:clicks signIn:me`;
  const exported = "grants capWindows links events credits refusals planChanges payments agreements";
  return [
    ...withoutArguments.split(/\s+/).map((path) => [path, {}, FREE]),
    ...exported.split(" ").map((name) => [`dataExport:${name}`, first, TURN]),
    ["apiKeys:exportOwn", first, FREE],
    ["dataExport:usage", {}, TURN],
    ["dataExport:entries", clicks, TURN],
    ["dataExport:eventBody", { id: eventId, from: 0 }, TURN],
    ["entries:exportPage", first, TURN],
    ["entries:list", { ...full, all: true }, FREE],
    ["entries:list", { ...full, ...clicks }, TURN],
    ["entries:why", { entryId }, FREE],
    ["gate:estimates", {}, TURN],
    ["gate:getJob", { jobId }, FREE],
    ["gate:listJobs", { ...full, status: "completed" }, FREE],
    ["gate:listJobs", { ...full, kind: "none" }, TURN],
    ["gate:listJobs", { ...full, parentJobId, status: "failed" }, TURN],
    ["gate:preview", { units: "auto", fallbackUnits: 1 }, FREE],
    ["inboxEvents:list", full, FREE],
    ["links:breakdown", { linkId }, FREE],
    ["links:get", { linkId }, FREE],
    ["links:list", { ...first, limit: 25 }, FREE],
    ["links:list", full, TURN],
    ["links:list", { ...first, limit: 1, tag: "none" }, TURN],
    ["links:stats", { linkId, fromMs: nowMs - 30 * DAY_MS, untilMs: nowMs }, TURN],
    ["portal:recentUsage", first, FREE],
    ["reminders:list", { ...full, status: "delivered" }, FREE],
    ["screensEntries:ofLink", { ...first, linkId: quietLinkId }, TURN],
    ["screensEntries:recent", { ...clicks, all: true }, FREE],
    ["screensEntries:recent", { ...clicks, all: false }, TURN],
    ["screensEntries:recent", { ...first, all: true, text: "none" }, TURN],
    ["screensEntries:recent", { ...first, all: true, linkId: quietLinkId }, TURN],
    ["screensEvents:get", { id: eventId }, FREE],
    ["screensEvents:recent", first, FREE],
    ...[{ status: "dead" }, { type: "none" }, { text: "none" }].map((filter) => [
      "screensEvents:recent",
      { ...first, ...filter },
      TURN,
    ]),
    ["screensEvents:replays", { id: eventId }, FREE],
    ["screensLists:jobs", { keyStart: "" }, FREE],
    ["screensLists:links", { text: "none" }, TURN],
    ["screensRefusals:recent", first, FREE],
    ["screensReminders:recent", { ...first, isUnread: false, status: "cancelled" }, FREE],
    ["screensReminders:recent", { ...first, isUnread: true }, TURN],
    ["screensReminders:recent", { ...first, isUnread: false, text: "none" }, TURN],
    ["screensUsage:byDay", { cycle, fromMs: cycle.startMs, untilMs: null }, TURN],
    ["screensUsage:price", { feature: "tokens" }, FREE],
    ["usage:statement", {}, TURN],
    ["usage:summaryPage", { groupBy: "kind" }, TURN],
  ] as [path: string, args: Record<string, never>, takesTurn: boolean][];
}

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

/** Counts the documents that `work` reads while it has no turn. */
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
    const { backend, clients, session, ids } = await openLargeCustomer();

    const queries = queryCases(ids, backend.nowMs());
    const callable = (await listFunctions()).publicFunctions.filter(
      ({ kind, callerKind }) => kind === "query" && (callerKind === "account" || callerKind === "signedIn"),
    );
    expect(new Set(queries.map(([path]) => path))).toEqual(new Set(callable.map(({ path }) => path)));
    const live = new LiveQueries(backend.engine.runtime);
    for (const [path, args, takesTurn] of queries) {
      const name = `${path} ${JSON.stringify(args)}`;
      const { isLong } = live.acquire({ invalidated: () => undefined }, path, args, session, null);
      expect.soft(isLong, name).toBe(takesTurn);
      const count = await countDocumentsRead(() => backend.as(session).query(path, args));
      expect.soft(count, name).toBeLessThanOrEqual(isLong ? Infinity : FREE_DOCUMENTS_MAX);
    }
    live.close();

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
      expect.soft(count, line).toBeLessThanOrEqual(FREE_DOCUMENTS_MAX);
    }
  },
);
