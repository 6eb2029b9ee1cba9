import type { ConvexReactClient } from "convex/react";
import { type FunctionReference, getFunctionName } from "convex/server";
import { afterEach, beforeEach, expect, test } from "vitest";

import { exportParts } from "../../../../app/app/account/export-parts.ts";
import { BUILT_IN_FEATURES } from "../../../../lib/rules/billing/features.ts";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import {
  type Backend,
  type Calls,
  createBackend,
  SERVER_SECRET,
  START_MS,
} from "../../../helpers/backend.ts";
import { customerEvent, deliverToInbox, PRO, runDueFunctions } from "../../../helpers/inbox.ts";
import { createTenant } from "../../../helpers/tenant.ts";

interface Page {
  readonly rows: Record<string, unknown>[];
  readonly cursor: string | null;
}

const PAGED = [
  "links",
  "events",
  "credits",
  "refusals",
  "planChanges",
  "payments",
  "agreements",
  "grants",
  "capWindows",
] as const;
const UPGRADE = customerEvent("plan_changed", "event_1", new Date(START_MS).toISOString(), {
  plan: { key: PRO },
  agreement_id: "agreement_1",
});

let backend: Backend;
let me: Calls;
let accountId: string;
beforeEach(async () => {
  backend = await createBackend();
  me = backend.as({ subject: "kp_a" });
  const ids = { kindeUserId: "kp_a", customerId: "customer_a", email: "a@example.org" };
  accountId = await backend.mutation<string>("signIn:link", ids);
});
afterEach(() => backend.close());

async function readAll(name: string, args: object = {}, calls = me): Promise<Page["rows"]> {
  const rows: Page["rows"] = [];
  let cursor: string | null = null;
  do {
    const page: Page = await calls.query(`dataExport:${name}`, { ...args, cursor });
    rows.push(...page.rows);
    ({ cursor } = page);
  } while (cursor !== null);
  return rows;
}

async function fill(): Promise<void> {
  await deliverToInbox(backend, UPGRADE);
  await runDueFunctions(backend);
  const reminder = { key: "r", text: "t", dueAtMs: backend.nowMs() + HOUR_MS };
  await me.mutation("reminders:create", reminder);
  for (let index = 0; index < 105; index += 1) {
    const made = await me.mutation<{ link: { id: string } }>("links:create", {
      target: "https://example.com/",
    });
    if (index === 0) await me.mutation("links:remove", { linkId: made.link.id });
    if (index === 1) await click(made.link.id, 205);
  }
}

async function click(linkId: string, count: number): Promise<void> {
  const clicks = Array.from({ length: count }, (_none, index) => ({
    key: index.toString(16).padStart(32, "0"),
    linkId,
    accountId,
    atMs: START_MS,
    served: "target",
    class: "billable",
    rule: "no rule against it",
    referrer: null,
    agent: "Mozilla",
  }));
  while (clicks.length > 0) {
    const batch = { linkId, accountId, clicks: clicks.splice(0, 50) };
    const sent = { serverSecret: SERVER_SECRET, ...batch };
    expect(await backend.mutation("clicks:record", sent)).toMatchObject({ kind: "written" });
  }
}

test("paging returns each row once, including deleted links, all clicks, signed event bodies and credit lines", async () => {
  await fill();
  const links = await readAll("links");
  expect(links).toHaveLength(105);
  expect(links.filter(({ deletedAtMs }) => deletedAtMs !== null)).toHaveLength(1);
  const clicks = await readAll("entries", { feature: "clicks" });
  expect(new Set(clicks.map(({ key }) => key)).size).toBe(205);
  expect(await readAll("entries", { feature: "tokens" })).toEqual([]);
  const [event] = await readAll("events");
  expect(JSON.parse(String(event!["body"]))).toEqual(UPGRADE);
  expect((await readAll("credits")).map(({ reason }) => String(reason)).toSorted()).toEqual([
    "grant",
    "reminder",
  ]);
  expect(await readAll("planChanges")).toMatchObject([{ eventId: "event_1", planKey: PRO }]);
  expect(await readAll("agreements")).toMatchObject([{ agreementId: "agreement_1" }]);
  expect(await readAll("payments")).toEqual([]);
});

test("ended grants and cap windows are exported, and only to their customer", async () => {
  const used = { accountId, feature: "tokens", usedUnits: 3, heldUnits: 0 };
  const ends = { expiresAtMs: 2, endsAtMs: 2, revokedAtMs: null, isUsedUp: false };
  const rows = {
    grants: { ...used, ...ends, key: "trial", units: 5, createdAtMs: 1 },
    capWindows: { ...used, cap: "daily day member", value: "ann", startMs: 1, endMs: 2 },
  };
  await backend.mutation("signIn:link", { kindeUserId: "kp_b", customerId: null, email: null });
  const names = exportParts(browser(me), BUILT_IN_FEATURES).map(({ name }) => name);
  for (const [table, row] of Object.entries(rows)) {
    await backend.mutation("testRows:insert", { table, row, times: 501 });
    expect(names).toContain(table);
    expect(await readAll(table)).toHaveLength(501);
    expect(await readAll(table, {}, backend.as({ subject: "kp_b" }))).toEqual([]);
  }
  expect((await readAll("grants"))[0]).toMatchObject({ key: "trial", status: "expired", freeUnits: 2 });
  expect((await readAll("capWindows"))[0]).toMatchObject({ value: "ann", usedUnits: 3 });
});

test("each fact of a long history is exported once", { tags: ["slow"] }, async () => {
  const fact = { accountId, eventId: "event_1", atNs: 1n, storedAtMs: 1 };
  const rows = {
    planChanges: { ...fact, kind: "plan_changed", planKey: PRO, agreementId: null },
    payments: { ...fact, kind: "succeeded" },
    agreements: { accountId, agreementId: "agreement_1", planKey: PRO, fromMs: 1, untilMs: 2 },
  };
  for (const [table, row] of Object.entries(rows)) {
    await backend.mutation("testRows:insert", { table, row, times: 4_001 });
    expect(await readAll(table)).toHaveLength(4_001);
  }
});

test("a link that is deleted or created during the export appears once", async () => {
  await fill();
  const first = await me.query<Page>("dataExport:links", { cursor: null });
  const read = new Set(first.rows.map(({ id }) => id));
  const links = (await readAll("links")).filter(({ deletedAtMs }) => deletedAtMs === null);
  const unread = links.filter(({ id }) => !read.has(id));
  const wasRead = links.find(({ id }) => read.has(id));
  for (const link of [unread[0]!, wasRead!]) await me.mutation("links:remove", { linkId: link.id });
  await me.mutation("links:create", { target: "https://example.com/new" });
  const rest = await me.query<Page>("dataExport:links", { cursor: first.cursor });
  expect(rest.cursor).toBeNull();
  const ids = [...first.rows, ...rest.rows].map(({ id }) => id);
  expect(ids).toHaveLength(105);
  expect(new Set(ids).size).toBe(105);
  expect(rest.rows.find(({ id }) => id === unread[0]!.id)).toMatchObject({ deletedAtMs: expect.any(Number) });
});

test("keys that were revoked long ago are exported, without their secrets", async () => {
  const { prefix, ...key } = { prefix: "hf_live_", name: "n", scopes: ["jobs:read"], createdAtMs: 1 };
  const row = { accountId, keyHash: "secret", prefix, ...key, revokedAtMs: 2, lastUsedAtMs: null };
  await backend.mutation("testRows:insert", { table: "apiKeys", row, times: 501 });
  const part = exportParts(browser(me), BUILT_IN_FEATURES).find(({ name }) => name === "keys")!;
  const first = await part.read(null);
  const second = await part.read(first.cursor);
  expect([first.rows.length, second.rows.length, second.cursor]).toEqual([500, 1, null]);
  expect(JSON.stringify(first)).not.toContain("secret");
});

/** A stub of the browser's Convex client, with only the `query` method that the export uses. */
const browser = (calls: Calls) =>
  ({
    query: (reference: FunctionReference<"query">, args: Record<string, unknown>) =>
      calls.query(getFunctionName(reference), args),
  }) as unknown as ConvexReactClient;

test.each([499_000, 600_000, 1_900_000])(
  "an event body of %i characters is exported in full",
  async (length) => {
    // Each emoji is two UTF-16 code units, so a split that counts code units could cut one in half.
    const data = { note: "🔑".repeat(length / 2), plan: { key: PRO }, agreement_id: "agreement_1" };
    const event = customerEvent("plan_changed", "event_2", new Date(START_MS).toISOString(), data);
    await deliverToInbox(backend, event);
    await runDueFunctions(backend);
    const part = exportParts(browser(me), BUILT_IN_FEATURES).find(({ name }) => name === "events")!;
    const { rows } = await part.read(null);
    expect(rows).toHaveLength(1);
    const [row] = rows as { body: string; id: string }[];
    expect(row!.body.length).toBe(JSON.stringify(event).length);
    expect(JSON.parse(row!.body)).toEqual(event);
    await backend.mutation("signIn:link", { kindeUserId: "kp_b", customerId: null, email: null });
    const stolen = backend.as({ subject: "kp_b" }).query("dataExport:eventBody", { id: row!.id, from: 0 });
    expect(await stolen).toEqual({ body: "", nextPart: null });
  },
);

test("one account's cursor returns none of its data to another account", async () => {
  await fill();
  await backend.mutation("signIn:link", { kindeUserId: "kp_b", customerId: null, email: null });
  const stranger = backend.as({ subject: "kp_b" });
  for (const name of PAGED) expect(await readAll(name, {}, stranger)).toEqual([]);
  expect(await readAll("entries", { feature: "clicks" }, stranger)).toEqual([]);
  const { cursor } = await me.query<Page>("dataExport:links", { cursor: null });
  const stolen = await stranger.query<Page>("dataExport:links", { cursor }).catch(() => ({ rows: [] }));
  expect(stolen.rows).toEqual([]);
});

test("the export distinguishes a limit that was never read from an unlimited one", async () => {
  expect(await me.query("dataExport:usage", {})).toMatchObject({ limitState: "unknown", limit: null });
});

test("an API key cannot export data", async () => {
  const tenant = await createTenant(backend);
  const calls: [string, object][] = [
    ...PAGED.map((name): [string, object] => [name, { cursor: null }]),
    ["entries", { cursor: null, feature: "clicks" }],
    ["eventBody", { id: "x", from: 0 }],
    ["usage", {}],
  ];
  for (const [name, args] of calls) {
    await expect(tenant.query(`dataExport:${name}`, args)).rejects.toMatchObject({
      data: { code: "forbidden" },
    });
  }
});
