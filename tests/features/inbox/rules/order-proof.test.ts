import { expect, test } from "vitest";
import { UNKNOWN_CUSTOMER, type CustomerState } from "../../../../lib/rules/inbox/effects.ts";
import { sampleIfQuick } from "../../../helpers/slow.ts";
import { apply, event, FREE, PRO, comparableState, STARTER } from "./model.ts";

/*
 * Checks that the pure rules do not depend on event order. The test takes every choice of one to five events from a
 * pool of seven, delivers each event once or twice, and tries every distinct order. A decision depends only on the
 * state and the event, so it is memoized for each pair.
 */

type Body = ReturnType<typeof event>;

const on = (type: string, at: string, data: object = {}): Body => event(type, at, { ...data });
const plan = (key: string, agreementId?: string) => ({ plan: { key }, agreement_id: agreementId });

const AGREEMENT_1 = on("customer.agreement_created", "2026-09-28T08:00:00Z", plan(STARTER, "a1"));
const TO_PRO = on("customer.plan_changed", "2026-09-29T12:00:00.000001Z", plan(PRO));
const END_OF_1 = on("customer.agreement_cancelled", "2026-09-29T12:00:00.005Z", { agreement_id: "a1" });
const END_OF_2 = on("customer.agreement_cancelled", "2026-09-30T23:59:59.999999999Z", { agreement_id: "a2" });
const PAYMENT = on("customer.payment_succeeded", "2026-10-01T00:00:00Z");

const POOLS: Readonly<Record<string, readonly Body[]>> = {
  "a change replaced within milliseconds, named and unnamed, and two months": [
    AGREEMENT_1,
    TO_PRO,
    on("customer.agreement_created", "2026-09-29T12:00:00.000002Z", plan(PRO, "a2")),
    END_OF_1,
    END_OF_2,
    PAYMENT,
    on("customer.plan_assigned", "2026-10-10T00:00:00Z", plan(STARTER)),
  ],
  "equal instants, a cancellation of everything, an invoice and a person": [
    TO_PRO,
    END_OF_2,
    PAYMENT,
    on("customer.plan_assigned", "2026-10-10T00:00:00Z", plan(STARTER)),
    on("customer.plan_changed", "2026-10-10T00:00:00Z", plan(FREE, "a3")),
    on("customer.agreement_cancelled", "2026-10-10T00:00:30Z"),
    on("user.deleted", "2026-10-11T00:00:00Z"),
  ],
  "people, invoices and a plan that nobody knows": [
    on("user.created", "2026-10-01T00:00:00Z", { email: "a@b.example" }),
    on("user.updated", "2026-10-02T00:00:00Z", { email: "c@d.example" }),
    on("user.updated", "2026-10-02T00:00:00Z", { email: null }),
    on("customer.invoice_overdue", "2026-10-03T00:00:00Z"),
    on("customer.invoice_overdue", "2026-10-05T00:00:00Z"),
    on("customer.payment_succeeded", "2026-10-04T00:00:00Z"),
    on("customer.plan_changed", "2026-10-04T00:00:00Z", plan("customer_gold_plan", "a4")),
  ],
};

/** There are 119 ways to choose one to five of seven events, and 1,610 if each is delivered once or twice. */
const CHOICES_PER_POOL = 1_610;
/**
 * The number of distinct orders per pool. Each term is the ways to choose 1, 2, 3, 4 or 5 events, times the orders of
 * one choice: 7 × 2 + 21 × 14 + 35 × 222 + 35 × 6,384 + 21 × 291,720.
 */
const RUNS_PER_POOL = 6_357_638;

/** Memoizes the states reached so far, and the next state for each pair of state and event. */
class Decisions {
  readonly states: CustomerState[] = [];
  /** For each state, the part that must not depend on event order. */
  readonly ends: string[] = [];
  private readonly known = new Map<string, number>();
  private readonly next: (number | undefined)[][] = [];
  private readonly events: readonly Body[];

  constructor(events: readonly Body[]) {
    this.events = events;
    this.add(UNKNOWN_CUSTOMER);
  }

  after(state: number, index: number): number {
    const known = this.next[state]![index];
    if (known !== undefined) return known;
    const reached = this.add(apply(this.states[state]!, this.events[index]!).state);
    this.next[state]![index] = reached;
    return reached;
  }

  private add(state: CustomerState): number {
    const key = serialize(state);
    const known = this.known.get(key);
    if (known !== undefined) return known;
    const index = this.states.push(state) - 1;
    this.known.set(key, index);
    this.ends.push(serialize(comparableState(state)));
    this.next.push([]);
    return index;
  }
}

function serialize(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => (typeof part === "bigint" ? `${part}n` : part));
}

/**
 * Runs every order of the webhook deliveries in `left`, adds the final states to `ends`, and returns the number of
 * orders.
 */
function runOrders(decisions: Decisions, left: number[], state: number, ends: Set<number>): number {
  let runs = 0;
  let isEnd = true;
  for (let index = 0; index < left.length; index += 1) {
    if (left[index] === 0) continue;
    isEnd = false;
    left[index]! -= 1;
    runs += runOrders(decisions, left, decisions.after(state, index), ends);
    left[index]! += 1;
  }
  if (!isEnd) return runs;
  ends.add(state);
  return 1;
}

/** Yields every choice of one to five events, each delivered once or twice, as a delivery count per event. */
function* choices(size: number): Generator<number[]> {
  for (let code = 1; code < 3 ** size; code += 1) {
    const copies = Array.from({ length: size }, (_, index) => Math.floor(code / 3 ** index) % 3);
    if (copies.filter((count) => count > 0).length <= 5) yield copies;
  }
}

// `npm test` runs only the last pool, which has the fewest states.
test.each(sampleIfQuick(3, Object.entries(POOLS).toReversed()))(
  "every order of up to five events, each delivered once or twice, ends in one state: %s",
  (_, pool) => {
    const decisions = new Decisions(pool);
    const endOfChoice = new Map<string, string>();
    let runs = 0;
    let sets = 0;
    for (const copies of choices(pool.length)) {
      const ends = new Set<number>();
      runs += runOrders(decisions, copies, 0, ends);
      sets += 1;
      const distinct = new Set([...ends].map((state) => decisions.ends[state]!));
      expect(distinct.size).toBe(1);
      // Duplicates do not matter either: the final state depends only on which events were chosen.
      const chosen = copies.map((count) => Math.min(count, 1)).join("");
      const [end] = distinct;
      expect(endOfChoice.get(chosen) ?? end).toBe(end);
      endOfChoice.set(chosen, end!);
    }
    console.log(`order proof: ${runs} runs of ${sets} choices over ${decisions.states.length} states`);
    expect({ sets, runs }).toEqual({ sets: CHOICES_PER_POOL, runs: RUNS_PER_POOL });
  },
);
