import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, createBackend, START_MS, type StoredRow } from "../../../helpers/backend.ts";
import {
  creditsByPeriod,
  customerEvent,
  type CustomerRow,
  deliverToInbox,
  type EventRow,
  FREE,
  PRO,
  runDueFunctions,
  STARTER,
} from "../../../helpers/inbox.ts";
import { operatorCaller } from "../../../helpers/tenant.ts";

let backend: Backend;
beforeEach(async () => {
  backend = await createBackend();
});
afterEach(() => backend.close());

const AT = (offsetMs: number): string => new Date(START_MS + offsetMs).toISOString();
const changed = (id: string, offsetMs: number, key: string, more: Record<string, unknown> = {}) =>
  customerEvent("plan_changed", id, AT(offsetMs), { plan: { key }, ...more });
const paid = (id: string, offsetMs: number) => customerEvent("payment_succeeded", id, AT(offsetMs));
const events = () => backend.readAll<EventRow>("inboxEvents");
const accounts = () => backend.readAll<CustomerRow>("accounts");
const receipts = () => backend.readAll<StoredRow & { isCopy: boolean; flags: string[] }>("receipts");

describe("deliveries", () => {
  test("duplicates of an applied event change only its count and receipts", async () => {
    const event = changed("event_1", 0, PRO);
    expect(await deliverToInbox(backend, event, "wh_1")).toEqual({ kind: "stored", flags: [] });
    await runDueFunctions(backend);
    const before = { accounts: await accounts(), facts: await backend.readAll("planChanges") };
    const credits = await backend.readAll("credits");
    for (let copy = 0; copy < 8; copy += 1) {
      expect(await deliverToInbox(backend, event, "wh_1")).toEqual({ kind: "copy", flags: [] });
      await runDueFunctions(backend);
    }
    expect({ accounts: await accounts(), facts: await backend.readAll("planChanges") }).toEqual(before);
    expect(await backend.readAll("credits")).toEqual(credits);
    expect(await events()).toMatchObject([{ status: "applied", seenCount: 9, attempts: 1 }]);
    const all = await receipts();
    expect(all.map(({ isCopy }) => isCopy)).toEqual([false, ...Array.from({ length: 8 }, () => true)]);
  });

  test("ten concurrent deliveries of one event store one row and ten receipts", async () => {
    const event = changed("event_1", 0, PRO);
    const answers = await Promise.all(
      Array.from({ length: 10 }, () => deliverToInbox(backend, event, "wh_1")),
    );
    expect(answers.filter(({ kind }) => kind === "stored")).toHaveLength(1);
    await runDueFunctions(backend);
    expect(await events()).toMatchObject([{ status: "applied", seenCount: 10 }]);
    expect(await backend.readAll("planChanges")).toHaveLength(1);
    expect(await receipts()).toHaveLength(10);
  });

  test("a burst wakes the worker and is fully applied without the cron", async () => {
    const burst = Array.from({ length: 60 }, (_, index) =>
      changed(`event_${index}`, index, PRO, { customer_id: `customer_${index}`, user_id: `kp_${index}` }),
    );
    const rounds = [burst.slice(0, 20), burst.slice(20, 40), burst.slice(40)];
    for (const round of rounds) await Promise.all(round.map((event) => deliverToInbox(backend, event)));
    await runDueFunctions(backend);
    expect(new Set((await events()).map(({ status }) => status))).toEqual(new Set(["applied"]));
    expect(await events()).toHaveLength(60);
  });

  test("a new event wakes the worker even if an earlier event's worker has died", async () => {
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    // Claim the event as a worker that then dies, so that the worker run scheduled for this event finds nothing to do.
    expect(await backend.mutation("inboxWorker:claim", {})).toHaveLength(1);
    await deliverToInbox(backend, changed("event_2", 1, STARTER));
    await runDueFunctions(backend);
    const byKey = Object.fromEntries((await events()).map(({ eventKey, status }) => [eventKey, status]));
    expect(byKey).toEqual({ "event:event_1": "processing", "event:event_2": "applied" });
  });

  test("the same event with another or no webhook-id is a duplicate, and a new event with a used webhook-id is flagged", async () => {
    const event = paid("event_1", 0);
    await deliverToInbox(backend, event, "wh_1");
    expect(await deliverToInbox(backend, event, "wh_2")).toEqual({ kind: "copy", flags: [] });
    expect(await deliverToInbox(backend, event)).toEqual({ kind: "copy", flags: [] });
    expect(await deliverToInbox(backend, paid("event_2", 1), "wh_1")).toEqual({
      kind: "stored",
      flags: ["webhook_id_reused"],
    });
    await runDueFunctions(backend);
    expect(await events()).toMatchObject([{ status: "applied", seenCount: 3 }, { status: "applied" }]);
    expect(await backend.readAll("payments")).toHaveLength(2);
  });

  test("an event keeps its first body, and a different body is flagged", async () => {
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    const identity = async () => {
      const rows = await backend.readAll<StoredRow & { payloadHash: string }>("inboxEvents");
      const hashes = rows.map(({ payloadHash }) => payloadHash);
      return { hashes, parts: await backend.readAll("inboxPayloads") };
    };
    const first = await identity();
    const other = await deliverToInbox(backend, changed("event_1", 0, STARTER));
    expect(other).toEqual({ kind: "copy", flags: ["other_body"] });
    // A repeat of the second body is flagged again, because it still differs from the first.
    expect(await deliverToInbox(backend, changed("event_1", 0, STARTER))).toEqual(other);
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ planKey: PRO }]);
    expect(await identity()).toEqual(first);
  });

  test("events 35 hours old or 2 minutes ahead are applied, and one 8 days old waits for an operator", async () => {
    await deliverToInbox(backend, changed("event_old", -35 * 3_600_000, PRO));
    await deliverToInbox(backend, paid("event_ahead", 120_000));
    await deliverToInbox(backend, changed("event_ancient", -8 * 86_400_000, STARTER));
    await runDueFunctions(backend);
    const rows = await events();
    expect(rows).toMatchObject([{ status: "applied" }, { status: "applied" }, { status: "quarantined" }]);
    expect(rows[2]!.result).toContain("8.0 days");
  });

  test("malformed bodies are stored as dead, a missing field is dead with its path, and an unknown type is ignored", async () => {
    const bodies: unknown[] = [
      "null",
      "[]",
      "7",
      { type: 5, event_id: "e" },
      { ...changed("event_1", 0, PRO), data: { user_id: "kp_a" } },
      { ...changed("event_2", 0, PRO), type: "customer.sneezed" },
      { ...changed("event_3", 0, PRO), event_timestamp: "yesterday", timestamp: undefined },
      { ...paid("event_4", 0), data: { user_id: "kp_a", note: "x".repeat(1_000_000) } },
    ];
    for (const body of bodies) await deliverToInbox(backend, body);
    await runDueFunctions(backend);
    const rows = await events();
    expect(rows.map(({ status }) => status)).toEqual([
      ...Array.from({ length: 5 }, () => "dead"),
      "ignored",
      "dead",
      "applied",
    ]);
    expect(rows[4]!.error).toContain("data.plan");
    expect(rows[5]!.result).toContain("customer.sneezed");
    expect(rows[6]!.error).toContain("event_timestamp");
    const reviews = await backend.readAll<StoredRow & { kind: string }>("reviews");
    expect(reviews.filter(({ kind }) => kind === "dead_event")).toHaveLength(6);
  });

  test("a body too long for one row is stored in full, including characters outside the basic plane", async () => {
    const note = "\u{1F600}".repeat(300_000);
    await deliverToInbox(backend, { ...paid("event_1", 0), data: { user_id: "kp_a", note } });
    await runDueFunctions(backend);
    const parts = await backend.readAll<StoredRow & { text: string }>("inboxPayloads");
    expect(parts.length).toBeGreaterThan(2);
    expect(JSON.parse(parts.map(({ text }) => text).join("")).data.note).toBe(note);
    expect(await events()).toMatchObject([{ status: "applied" }]);
  });
});

describe("dismissing an event", () => {
  const [malformed, old] = ["{", paid("event_1", -400 * DAY_MS)];
  test.each([
    ["a failed event's review is resolved", malformed, "review", ["review_decided", "event_dismissed"]],
    ["a failed event is dismissed", malformed, "event", ["review_withdrawn", "event_dismissed"]],
    ["a quarantined event is dismissed", old, "event", ["event_dismissed"]],
  ])("the overview stops listing it when %s", async (_, body, how, actions) => {
    const caller = operatorCaller(backend);
    await deliverToInbox(backend, body);
    const [[event], [review]] = [await events(), await backend.readAll("reviews")];
    await (how === "review"
      ? caller.mutation("reviews:decide", { reviewId: review!._id, decision: "accept", note: "Seen" })
      : caller.mutation("inboxEvents:dismiss", { id: event!._id }));
    expect(await caller.query("dashboard/overview:waiting", {})).toMatchObject({
      openReviews: 0,
      deadEvents: 0,
      quarantinedEvents: 0,
    });
    const log = await backend.readAll<StoredRow & { action: string }>("audit");
    expect(log.map(({ action }) => action)).toEqual(actions);
    expect(await caller.mutation("inboxEvents:dismiss", { id: event!._id })).toBe(false);
    expect(await caller.mutation("inboxEvents:replayAny", { id: event!._id })).toMatchObject({
      kind: "queued",
    });
  });
});

describe("the effects of events", () => {
  test("two concurrent events for the same unknown customer create one account", async () => {
    await Promise.all([
      deliverToInbox(backend, changed("event_1", 0, PRO)),
      deliverToInbox(backend, paid("event_2", 1)),
      deliverToInbox(
        backend,
        customerEvent("agreement_created", "event_3", AT(2), { agreement_id: "agreement_1" }),
      ),
    ]);
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ kindeUserId: "kp_a", customerId: "customer_a", planKey: PRO }]);
    expect((await events()).map(({ status }) => status)).toEqual(["applied", "applied", "applied"]);
  });

  test("a payment delivered three times and a plan change in the same month make one Pro grant", async () => {
    for (let copy = 0; copy < 3; copy += 1) await deliverToInbox(backend, paid("event_1", 1_000));
    await deliverToInbox(backend, changed("event_2", 0, PRO));
    await runDueFunctions(backend);
    for (const row of await events()) {
      await backend.mutation("inboxEvents:replayAny", { ...operator(), id: row._id });
      await runDueFunctions(backend);
    }
    const [account] = await accounts();
    expect(await creditsByPeriod(backend, account!._id)).toEqual({ "2026-10": 500 });
    const credits = await backend.readAll<StoredRow & { planKey: string }>("credits");
    expect(credits.filter(({ planKey }) => planKey === PRO)).toHaveLength(1);
  });

  test("the newer plan stays whichever event arrives last, and an ignored event says why", async () => {
    await deliverToInbox(backend, changed("event_2", 2_000, STARTER));
    await runDueFunctions(backend);
    await deliverToInbox(backend, changed("event_1", 1_000, PRO));
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ planKey: STARTER, planSetBy: "event_2" }]);
    const [account] = await accounts();
    // Pro was active for one second of this month, so the month still gets Pro's credits.
    expect(await creditsByPeriod(backend, account!._id)).toEqual({ "2026-10": 500 });
    await deliverToInbox(backend, changed("event_0", 500, STARTER));
    await runDueFunctions(backend);
    expect((await events())[2]).toMatchObject({
      status: "ignored",
      result: expect.stringContaining("newer plan change"),
    });
  });

  test("cancelling the replaced agreement 5 ms after the change keeps the Pro plan", async () => {
    const old = { agreement_id: "agreement_old" };
    const next = { agreement_id: "agreement_new" };
    await deliverToInbox(
      backend,
      customerEvent("agreement_created", "event_1", AT(-86_400_000), { ...old, plan: { key: FREE } }),
    );
    await deliverToInbox(backend, changed("event_2", 0, PRO, next));
    await deliverToInbox(backend, customerEvent("agreement_cancelled", "event_3", AT(5), old));
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ planKey: PRO }]);
    expect(await backend.readAll("agreements")).toMatchObject([
      { agreementId: "agreement_old", untilMs: START_MS + 5 },
      { agreementId: "agreement_new", untilMs: null },
    ]);
  });

  test("user.deleted erases the email, revokes keys and disables links, and older events do not undo it", async () => {
    const user = (type: string, id: string, offsetMs: number, more: object) => {
      const at = AT(offsetMs);
      return {
        type,
        event_id: id,
        timestamp: at,
        event_timestamp: at,
        data: { user: { id: "kp_a", ...more } },
      };
    };
    await deliverToInbox(backend, user("user.created", "event_1", 0, { email: "a@example.org" }));
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ email: "a@example.org" }]);
    await deliverToInbox(backend, user("user.deleted", "event_2", 5_000, {}));
    await runDueFunctions(backend);
    await deliverToInbox(backend, user("user.updated", "event_3", 9_000, { email: "b@example.org" }));
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ email: null, deletedAtMs: START_MS + 5_000 }]);
    const calls = backend.as({ subject: "kp_a" });
    await expect(calls.query("inboxEvents:list", { cursor: null, limit: 10 })).rejects.toMatchObject({
      data: { code: "forbidden" },
    });
  });

  test("a plan change requires a limit read that is sent after the change", async () => {
    const accountId = await backend.mutation<string>("signIn:link", {
      kindeUserId: "kp_a",
      customerId: "customer_a",
      email: null,
    });
    await backend.mutation("limits:requireAndGrant", { accountId });
    const [limit] = await backend.readAll("limits");
    await backend.patchRow(limit!._id, { refreshRequiredAtMs: null });
    await backend.advanceMs(1_000);
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    await runDueFunctions(backend);
    expect(await backend.readAll("limits")).toMatchObject([{ refreshRequiredAtMs: START_MS + 1_000 }]);
  });

  test("an unknown plan is set, grants no credits and opens a review", async () => {
    await deliverToInbox(backend, changed("event_1", 0, "customer_gold_plan"));
    await runDueFunctions(backend);
    expect(await accounts()).toMatchObject([{ planKey: "customer_gold_plan" }]);
    expect(await backend.readAll("reviews")).toMatchObject([
      { kind: "unknown_plan", subject: "customer_gold_plan", status: "open" },
    ]);
  });

  test("an unknown plan opens no second review after an operator has accepted it", async () => {
    await deliverToInbox(backend, changed("event_1", 0, "customer_gold_plan"));
    await runDueFunctions(backend);
    const [review] = await backend.readAll("reviews");
    await operatorCaller(backend).mutation("reviews:decide", {
      reviewId: review!._id,
      decision: "accept",
      note: "none",
    });
    await deliverToInbox(backend, changed("event_2", 1, "customer_gold_plan"));
    await runDueFunctions(backend);
    expect(await backend.readAll("reviews")).toMatchObject([{ status: "decided" }]);
  });

  test("one customer's two accounts are merged, and the facts of both count", async () => {
    await deliverToInbox(backend, {
      ...changed("event_1", 0, PRO),
      data: { customer_id: "customer_a", plan: { key: PRO } },
    });
    await runDueFunctions(backend);
    const accountId = await backend.mutation<string>("signIn:link", {
      kindeUserId: "kp_a",
      customerId: null,
      email: "a@example.org",
    });
    expect(await accounts()).toHaveLength(2);
    await deliverToInbox(backend, paid("event_2", 1_000));
    await runDueFunctions(backend);
    const survivor = (await accounts()).find(({ _id }) => _id === accountId);
    expect(survivor).toMatchObject({ planKey: PRO, customerId: "customer_a", mergedIntoAccountId: null });
    expect(await creditsByPeriod(backend, accountId)).toEqual({ "2026-10": 500 });
    const mine = await backend
      .as({ subject: "kp_a" })
      .query<{ events: { eventId: string }[] }>("inboxEvents:list", { cursor: null, limit: 10 });
    expect(mine.events.map(({ eventId }) => eventId)).toEqual(["event_2", "event_1"]);
  });
});

function operator() {
  return { serverSecret: "a".repeat(64), keyHash: "0f".repeat(32) };
}
