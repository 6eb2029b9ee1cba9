import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { type Backend, createBackend } from "../../../helpers/backend.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

interface Named {
  readonly account: { readonly id: string; readonly name: string } | null;
}

interface Line extends Named {
  readonly action: string;
}

let backend: Backend;
let operator: ReturnType<typeof operatorCaller>;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  operator = operatorCaller(backend);
  tenant = await createTenant(backend, { limitUnits: 1000 });
});
afterEach(() => backend.close());

const lines = async (args: object = {}): Promise<Line[]> =>
  (await operator.query<{ lines: Line[] }>("dashboard/audit:list", { cursor: null, ...args })).lines;

describe("the audit log", () => {
  test("is listed newest first with the account's name, and filters by action and text", async () => {
    const { accountId } = tenant;
    await operator.mutation("accounts:setRate", { accountId, jobsPerMinute: 7 });
    const [newest] = await lines();
    expect(newest).toMatchObject({ action: "rate_set", account: { id: accountId, name: "tenant" } });
    expect(await lines({ action: "account_created" })).toHaveLength(1);
    expect(await lines({ text: 'AFTER":7' })).toMatchObject([{ action: "rate_set" }]);
    for (const shown of ["job rate set", "after: 7"])
      expect(await lines({ text: shown })).toMatchObject([{ action: "rate_set" }]);
    expect(await lines({ text: "nobody at all" })).toEqual([]);
  });

  test("shows and searches a signed-in operator by account name, and the operator key has no account", async () => {
    const kindeUserId = "kp_acting_operator";
    const who = { kindeUserId, customerId: null, email: "grace@example.org" };
    const accountId = await backend.mutation<string>("signIn:link", who);
    const acting = backend.as({ subject: kindeUserId, permissions: ["operate:holdfast"] });
    await acting.mutation("accounts:setRate", { accountId: tenant.accountId, jobsPerMinute: 9 });
    const acted = {
      action: "rate_set",
      actor: kindeUserId,
      actorAccount: { id: accountId, name: "grace@example.org" },
    };
    expect(await lines({ text: "grace@ex" })).toMatchObject([acted]);
    for (const text of ["grace@example.org", accountId, kindeUserId])
      expect(await lines({ text, action: "rate_set" })).toMatchObject([acted]);
    expect(await lines({ action: "account_created" })).toMatchObject([{ actorAccount: null }]);
  });

  test("finds a link by its code, its path and its short URL", async () => {
    const { link } = await tenant.mutation<{ link: { id: string; url: string } }>("links:create", {
      target: "https://shop.test/",
      code: "autumn",
    });
    await operator.mutation("takedown:blockLink", { linkId: link.id, reason: "Phishing" });
    for (const text of ["autumn", "/autumn", link.url, `${link.url}?utm_source=mail`])
      expect(await lines({ text })).toMatchObject([{ details: { code: "autumn" } }]);
    expect(await lines({ text: "/winter" })).toEqual([]);
  });

  test("records manual worker runs, for one account and for all", async () => {
    const { accountId } = tenant;
    await operator.action("ops:sweep", {});
    for (const path of ["ops:report", "ops:reconcile", "drift:check"]) {
      await operator.action(path, {});
      await operator.action(path, { accountId });
    }
    const ofAll = { account: null };
    const ofOne = { account: { id: accountId } };
    expect(await lines({ action: "leases_swept" })).toMatchObject([ofAll]);
    for (const action of ["totals_reported", "meters_reconciled", "drift_checked"])
      expect(await lines({ action })).toMatchObject([ofOne, ofAll]);
  });

  test("returns each entry once across pages", async () => {
    const { accountId } = tenant;
    for (let rate = 1; rate <= 45; rate += 1) {
      await operator.mutation("accounts:setRate", { accountId, jobsPerMinute: rate });
    }
    const seen: unknown[] = [];
    let cursor: string | null = null;
    do {
      const page: { lines: { details: { after: number } }[]; cursor: string | null } = await operator.query(
        "dashboard/audit:list",
        { cursor, action: "rate_set" },
      );
      seen.push(...page.lines.map(({ details }) => details.after));
      ({ cursor } = page);
    } while (cursor !== null);
    expect(seen).toEqual(Array.from({ length: 45 }, (_, index) => 45 - index));
  });
});

describe("accounts", () => {
  test("show their plan, limit and cycle usage, and are found by id", async () => {
    const { accountId } = tenant;
    const job = await tenant.start({ key: "a", units: 300 });
    await tenant.settle({ jobId: job.id, outcome: "completed", usedUnits: 120, fence: job.fence });
    await tenant.start({ key: "b", units: 50 });
    expect(await operator.query("dashboard/customerUsage:get", { accountId })).toMatchObject({
      id: accountId,
      usedUnits: 120,
      heldUnits: 50,
      limit: { limitUnits: 1000 },
      freeUnits: 830,
      limitFailure: null,
      cycle: { name: "2026-10" },
    });
    expect(await operator.query("dashboard/customerUsage:get", { accountId: "nobody" })).toBeNull();
  });

  test("a limit is read again on demand", async () => {
    const { accountId } = tenant;
    await backend.advanceMs(120_000);
    expect(await operator.action("dashboard/customerUsage:readLimit", { accountId })).toEqual({
      kind: "refreshed",
    });
    expect(await operator.query("dashboard/customerUsage:get", { accountId })).toMatchObject({
      limit: { readAtMs: expect.closeTo(backend.nowMs(), -3) },
    });
    expect(await operator.action("dashboard/customerUsage:readLimit", { accountId: "nobody" })).toEqual({
      kind: "not_found",
    });
  });
});

test("the overview has no waiting work at first", async () => {
  expect(await operator.query("dashboard/overview:waiting", {})).toEqual({
    countedMax: 100,
    openReviews: 0,
    deadEvents: 0,
    quarantinedEvents: 0,
    alertsGivenUp: 0,
    failingEndpointIds: [],
  });
});

test("a customer cannot call the operator queries", async () => {
  const customer = backend.as({ subject: "kp_customer" });
  const refused = expect.objectContaining({ data: expect.objectContaining({ code: "forbidden" }) });
  const cursor = null;
  for (const [path, args] of [
    ["dashboard/overview:waiting", {}],
    ["dashboard/reviews:list", { status: "open", cursor }],
    ["dashboard/inbox:list", { cursor }],
    ["dashboard/audit:list", { cursor }],
    ["dashboard/drift:list", { cursor }],
    ["dashboard/drift:sightings", {}],
    ["dashboard/customerList:list", { cursor }],
    ["dashboard/customerUsage:get", { accountId: tenant.accountId }],
    ["dashboard/reconciliation:accounts", { cursor }],
    ["dashboard/reconciliation:account", { accountId: tenant.accountId }],
    ["dashboard/reconciliation:runs", { name: "audit" }],
    ["dashboard/reconciliation:accountCount", {}],
  ] as const) {
    await expect(customer.query(path, args)).rejects.toEqual(refused);
  }
  await expect(
    customer.action("dashboard/customerUsage:readLimit", { accountId: tenant.accountId }),
  ).rejects.toEqual(refused);
});

describe("an operator's view of a customer's activity", () => {
  const FOREIGN = { accountId: "x", entryId: "x" };

  test("an operator sees the holds, the refusal and the entry with its reason, as the customer does", async () => {
    const { accountId } = tenant;
    const job = await tenant.start({ key: "runs", units: 600 });
    const answer = await tenant.admit({ key: "too-much", units: 500 });
    if (answer.kind !== "refused") throw new Error("it was admitted");
    const ended = await tenant.start({ key: "ended", units: 10 });
    await tenant.charge({ jobId: ended.id, step: 1, units: 7, fence: ended.fence });
    await tenant.settle({ jobId: ended.id, outcome: "completed", fence: ended.fence });

    const { running } = await tenant.query<{ running: unknown[] }>("gate:usage", {});
    expect(await operator.query("dashboard/customerUsage:holds", { accountId })).toEqual(running);
    expect(running).toMatchObject([{ id: job.id, heldUnits: 600 }]);

    const refused = await operator.query("dashboard/refusals:ofAccount", { accountId, cursor: null });
    expect(refused).toEqual(await tenant.query("dashboard/refusals:recent", { cursor: null }));
    expect(refused).toMatchObject({ refused: [{ key: "too-much", refusal: answer.refusal }] });

    const listed = { accountId, all: true, cursor: null };
    const search = (text?: string) =>
      operator.query<{ entries: { id: string; origin: { jobId: string } }[] }>(
        "dashboard/entries:ofAccount",
        {
          ...listed,
          text,
        },
      );
    const { entries } = await search();
    expect(entries).toMatchObject([{ units: 7, origin: { kind: "job", jobKey: "ended" } }]);
    const { jobId } = entries[0]!.origin;
    const found = await Promise.all([jobId, jobId.slice(0, 12), jobId.slice(0, 3), job.id].map(search));
    expect(found.map((page) => page.entries.length)).toEqual([1, 1, 0, 0]);
    const entryId = entries[0]?.id ?? "";
    const why = await operator.query("entries:whyForOperator", { entryId });
    expect(why).toMatchObject({ entry: { id: entryId }, facts: { job: { usedUnits: 7 } } });
    expect(why).toEqual(await tenant.query("entries:why", { entryId }));
  });

  test("another account's id or an invalid id returns none of that activity", async () => {
    const other = await createTenant(backend, { limitUnits: 1 });
    await tenant.start({ key: "runs", units: 600 });
    await tenant.admit({ key: "too-much", units: 5_000 });
    for (const accountId of [other.accountId, FOREIGN.accountId]) {
      expect(await operator.query("dashboard/customerUsage:holds", { accountId })).toEqual([]);
      const page = { accountId, cursor: null };
      expect(await operator.query("dashboard/refusals:ofAccount", page)).toEqual({
        refused: [],
        cursor: null,
      });
      expect(await operator.query("dashboard/entries:ofAccount", { ...page, all: true })).toEqual({
        entries: [],
        cursor: null,
      });
    }
    expect(await operator.query("entries:whyForOperator", { entryId: FOREIGN.entryId })).toBeNull();
  });

  test("is forbidden for non-operators, even for an account that queries itself", async () => {
    const { accountId } = tenant;
    const calls: [string, object][] = [
      ["dashboard/customerUsage:holds", { accountId }],
      ["dashboard/refusals:ofAccount", { accountId, cursor: null }],
      ["dashboard/entries:ofAccount", { accountId, all: true, cursor: null }],
      ["entries:whyForOperator", { entryId: FOREIGN.entryId }],
    ];
    for (const [path, args] of calls) {
      await expect(tenant.query(path, args)).rejects.toMatchObject({ data: { code: "forbidden" } });
    }
  });
});
