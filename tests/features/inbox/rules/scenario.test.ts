import { describe, expect, test } from "vitest";
import { applyNaively, type NaiveAccount } from "../../../../lib/rules/inbox/naive.ts";
import {
  SCENARIO_DELIVERIES,
  distinctOrders,
  scenarioBodies,
  shuffled,
  stepsOf,
  type StepKind,
} from "../../../../lib/rules/inbox/scenario.ts";
import { MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import { applyAll, creditsOf, event, FREE, InboxModel, PRO } from "./model.ts";

const CHANGED_MS = Date.parse("2026-10-20T15:29:24Z");
const BODIES = scenarioBodies({ userId: "kp_1", customerId: "customer_1", run: "r1" }, PRO, CHANGED_MS);
const ID = (name: string): string => `event:event_r1_${name}`;

/** A Free account that has its 10 credits for October. */
const START = applyAll([
  event("customer.agreement_created", "2026-10-05T00:00:00Z", {
    agreement_id: "agreement_0",
    plan: { key: FREE },
  }),
]);

/**
 * Runs the webhook deliveries `gapMs` apart. In the step that is marked to stop, the attempt throws or crashes, as
 * `stop` says.
 */
function runPipeline(order: readonly StepKind[], stop: "throws" | "crashes", gapMs = MINUTE_MS): InboxModel {
  const inbox = new InboxModel(START);
  let nowMs = CHANGED_MS + MINUTE_MS;
  for (const step of stepsOf(order)) {
    inbox.deliver(BODIES[step.event], nowMs);
    inbox.work(nowMs, step.stops ? stop : "well");
    nowMs += gapMs;
  }
  return inbox;
}

const proGrants = (inbox: InboxModel): number =>
  inbox.state.grants.filter(({ planKey }) => planKey === PRO).length;

describe("nine deliveries of three events", () => {
  test("the naive handler has Pro with 10 credits after two deliveries, Free after seven, and Pro with 2,950 at the end", () => {
    let account: NaiveAccount = { plan: "free", balance: 10 };
    const after = stepsOf(SCENARIO_DELIVERIES).map((step) => (account = applyNaively(account, step)));
    expect(after).toEqual([
      { plan: "free", balance: 10 },
      { plan: "pro", balance: 10 },
      { plan: "pro", balance: 500 },
      { plan: "pro", balance: 990 },
      { plan: "pro", balance: 1_480 },
      { plan: "pro", balance: 1_970 },
      { plan: "free", balance: 1_970 },
      { plan: "pro", balance: 2_460 },
      { plan: "pro", balance: 2_950 },
    ]);
  });

  test.each(["throws", "crashes"] as const)(
    "if the first change's worker %s, the pipeline ends with Pro, 500 credits and one Pro grant",
    (stop) => {
      const inbox = runPipeline(SCENARIO_DELIVERIES, stop);
      expect(inbox.state.account?.planKey).toBe(PRO);
      expect(creditsOf(inbox.state)).toEqual({ "2026-10": 500 });
      expect(proGrants(inbox)).toBe(1);
      expect(inbox.receipts).toHaveLength(9);
      expect(inbox.events.size).toBe(3);
      const seen = [...inbox.events.values()].map(({ progress }) => progress.seenCount);
      expect(seen.reduce((copies, count) => copies + count - 1, 0)).toBe(6);
      expect(inbox.events.get(ID("cancellation"))!.progress).toMatchObject({
        status: "ignored",
        result: "a newer plan change is already stored",
      });
      expect(inbox.events.get(ID("change"))!.progress).toMatchObject({
        status: "applied",
        attempts: 2,
        seenCount: 3,
      });
    },
  );

  test("the interrupted change stays stored, and a duplicate a second later completes it", () => {
    const inbox = runPipeline(SCENARIO_DELIVERIES.slice(0, 2), "throws", SECOND_MS);
    expect(inbox.events.get(ID("change"))!.progress).toMatchObject({ status: "failed", attempts: 1 });
    expect(inbox.state.account?.planKey).toBe(FREE);
    const next = runPipeline(SCENARIO_DELIVERIES.slice(0, 3), "throws", SECOND_MS);
    expect(next.events.get(ID("change"))!.progress).toMatchObject({ status: "applied", attempts: 2 });
    expect(next.state.account?.planKey).toBe(PRO);
  });
});

describe("every delivery order", () => {
  test(
    "all 504 distinct orders end with Pro, 500 credits and one Pro grant, and ignore the cancellation",
    { tags: ["slow"] },
    () => {
      const orders = new Set<string>();
      for (const order of distinctOrders(SCENARIO_DELIVERIES)) {
        orders.add(order.join());
        const inbox = runPipeline(order, orders.size % 2 === 0 ? "throws" : "crashes");
        // If the interrupted change came last, no duplicate follows, so the worker's retry timer completes it.
        inbox.work(CHANGED_MS + 20 * MINUTE_MS);
        expect(inbox.state.account?.planKey).toBe(PRO);
        expect(creditsOf(inbox.state)).toEqual({ "2026-10": 500 });
        expect(proGrants(inbox)).toBe(1);
        expect([inbox.receipts.length, inbox.events.size]).toEqual([9, 3]);
        expect(inbox.events.get(ID("cancellation"))!.progress.status).toBe("ignored");
      }
      expect(orders.size).toBe(504);
    },
  );

  test("a seed determines the order, and different seeds shuffle the same deliveries differently", () => {
    const orders = new Set(
      Array.from({ length: 50 }, (_, seed) => shuffled(SCENARIO_DELIVERIES, seed).join()),
    );
    expect(shuffled(SCENARIO_DELIVERIES, 7)).toEqual(shuffled(SCENARIO_DELIVERIES, 7));
    expect(shuffled(SCENARIO_DELIVERIES, 7).toSorted()).toEqual(SCENARIO_DELIVERIES.toSorted());
    expect(orders.size).toBeGreaterThan(40);
  });
});

describe("further duplicates and replays", () => {
  test("ten more deliveries and a replay of each event change only the counts", () => {
    const inbox = runPipeline(SCENARIO_DELIVERIES, "throws");
    const { state } = inbox;
    const progressOf = () =>
      [...inbox.events.values()].map(({ progress: { status, result } }) => ({ status, result }));
    const before = progressOf();
    const nowMs = CHANGED_MS + 30 * MINUTE_MS;
    for (const body of Object.values(BODIES)) {
      for (let copy = 0; copy < 10; copy += 1) {
        inbox.deliver(body, nowMs);
        inbox.work(nowMs);
      }
    }
    for (const key of inbox.events.keys()) inbox.replay(key, nowMs);
    inbox.work(nowMs);
    expect(inbox.state).toEqual(state);
    expect(progressOf()).toEqual(before);
    expect(inbox.receipts).toHaveLength(39);
    expect([...inbox.events.values()].map(({ progress }) => progress.seenCount)).toEqual([15, 13, 11]);
  });
});
