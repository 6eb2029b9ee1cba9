/** @module-tag slow */
import { afterEach, beforeEach, expect, test } from "vitest";

import { compareText } from "../../../../lib/rules/inbox/facts.ts";
import { distinctOrders } from "../../../../lib/rules/inbox/scenario.ts";
import { type Backend, createBackend } from "../../../helpers/backend.ts";
import { FREE, PRO, STARTER } from "../../../helpers/inbox.ts";
import { InboxCrash } from "../../../helpers/inbox-crash.ts";
import { type Body, readCustomers } from "../../../helpers/inbox-customers.ts";
import { expectAllEventsDone, deliverRuns, type DeliveryRun } from "../../../helpers/inbox-runs.ts";
import { seededRandom } from "../../../helpers/random-values.ts";
import { applyAll, comparableState } from "../rules/model.ts";
import { everyNth, sizeForRun } from "../../../helpers/size.ts";

/*
 * Checks on the real engine that the order of events does not matter. Each run is a separate customer in one
 * deployment, and the runs are interleaved one delivery at a time. Every run must end in the state that the pure rules
 * compute.
 */

/** The start time of the runs. Every event is dated within seven days of its first delivery, so no event is quarantined. */
const BEGIN_MS = Date.parse("2026-10-02T12:00:00Z");
const TIMEOUT_MS = 5 * 60_000;
const ORDERS = 120;
const SEEDED_RUNS = sizeForRun(80, 400);
/**
 * The maximum number of database writes in one attempt: one to store the event's data, and up to eight to apply a plan
 * change.
 */
const CRASH_WRITES = 9;

type Event = readonly [type: string, at: string, data?: Readonly<Record<string, unknown>>];

/**
 * Builds an event's plan data. A `#` in the billing agreement id is replaced by the customer's name, which makes the id
 * unique.
 */
const plan = (key: string, agreementId?: string) => ({
  plan: { key },
  ...(agreementId === undefined ? {} : { agreement_id: agreementId }),
});

const POOLS: readonly (readonly [name: string, events: readonly Event[]])[] = [
  [
    "a change within milliseconds, and two months",
    [
      ["customer.agreement_created", "2026-09-28T08:00:00Z", plan(STARTER, "#a1")],
      ["customer.plan_changed", "2026-09-29T12:00:00.000001Z", plan(PRO)],
      ["customer.agreement_cancelled", "2026-09-29T12:00:00.005Z", { agreement_id: "#a1" }],
      ["customer.payment_succeeded", "2026-10-01T00:00:00Z"],
      ["customer.plan_assigned", "2026-10-05T00:00:00Z", plan(STARTER)],
    ],
  ],
  [
    "equal instants and a cancellation of everything",
    [
      ["customer.plan_changed", "2026-09-29T12:00:00.000001Z", plan(PRO)],
      ["customer.agreement_cancelled", "2026-09-30T23:59:59.999999999Z", { agreement_id: "#a2" }],
      ["customer.plan_assigned", "2026-10-05T00:00:00Z", plan(STARTER)],
      ["customer.plan_changed", "2026-10-05T00:00:00Z", plan(FREE, "#a3")],
      ["customer.agreement_cancelled", "2026-10-05T00:00:30Z"],
    ],
  ],
  [
    "a user profile, invoices and an unknown plan",
    [
      ["user.created", "2026-10-01T00:00:00Z", { email: "a@b.example" }],
      ["user.updated", "2026-10-02T00:00:00Z", { email: "c@d.example" }],
      ["customer.invoice_overdue", "2026-10-03T00:00:00Z"],
      ["customer.payment_succeeded", "2026-10-02T12:00:00Z"],
      ["customer.plan_changed", "2026-10-04T00:00:00Z", plan("customer_gold_plan", "#a4")],
    ],
  ],
  [
    "a customer who is deleted",
    [
      ["user.created", "2026-10-01T00:00:00Z", { email: "a@b.example" }],
      ["user.deleted", "2026-10-03T00:00:00Z"],
      ["customer.agreement_created", "2026-10-01T08:00:00Z", plan(PRO, "#a5")],
      ["customer.agreement_cancelled", "2026-10-02T23:59:59Z", { agreement_id: "#a5" }],
      ["customer.invoice_overdue", "2026-10-03T00:00:00Z"],
    ],
  ],
];

let backend: Backend;
let crash: InboxCrash;
beforeEach(async () => {
  crash = new InboxCrash();
  backend = await createBackend({ startMs: BEGIN_MS, beforeWrite: crash.beforeWrite });
});
afterEach(() => backend.close());

/** Returns a run's customer name. All names have the same length, so that none is a substring of another. */
const customerOf = (run: number): string => `c${String(run).padStart(5, "0")}x`;

function bodiesFor(customer: string, events: readonly Event[]): Body[] {
  return events.map(([type, at, data], index) => {
    const serialize = JSON.stringify(data ?? {}).replaceAll("#", customer);
    const more = JSON.parse(serialize) as Record<string, unknown>;
    const subject = type.startsWith("user.")
      ? { user: { id: `user_${customer}`, ...more } }
      : { user_id: `user_${customer}`, customer_id: `customer_${customer}`, customer_type: "user", ...more };
    return { type, event_id: `${customer}_${index}`, event_timestamp: at, timestamp: at, data: subject };
  });
}

/**
 * Returns the final state that the pure rules compute for the events. Omits the cycle anchor (the time from which
 * cycles are counted), which depends on when the account was created.
 */
function expectedFinalState(events: readonly Event[]): string {
  const customer = customerOf(0);
  const { account, ...rest } = comparableState(applyAll(bodiesFor(customer, events))) as {
    account: Record<string, unknown>;
  };
  const { anchor: _, ...known } = account;
  return serialize({ account: known, ...rest }).replaceAll(customer, "#");
}

/** Returns the customers' final states, with each customer's name removed so that they can be compared. */
async function finalStatesOf(runs: readonly DeliveryRun[]): Promise<Map<string, string[]>> {
  const customers = await readCustomers(backend);
  expect(customers.size).toBe(runs.length);
  const ends = new Map<string, string[]>();
  for (const { customer } of runs) {
    const end = serialize(customers.get(`user_${customer}`)).replaceAll(customer, "#");
    ends.set(end, [...(ends.get(end) ?? []), customer]);
  }
  return ends;
}

/** Serializes a value with sorted keys, so that equal rows give equal text. */
function serialize(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => {
    if (typeof part === "bigint") return `${part}n`;
    const isRecord = typeof part === "object" && part !== null && !Array.isArray(part);
    return isRecord
      ? Object.fromEntries(Object.entries(part).toSorted(([one], [other]) => compareText(one, other)))
      : part;
  });
}

// Uses only the two event pools that cause the most writes. The order test of the pure rules and the seeded runs cover
// every pool.
test.each([POOLS[0]!, POOLS[3]!])(
  "the orders of five events end in one state: %s",
  async (_, events) => {
    const orders = [...distinctOrders(events.map((__, index) => index))];
    const runs = everyNth(5, orders).map((order, run) => {
      const customer = customerOf(run);
      const bodies = bodiesFor(customer, events);
      return { customer, deliveries: order.map((index) => bodies[index]!), crash: null };
    });
    expect(orders).toHaveLength(ORDERS);
    await deliverRuns(backend, crash, runs, 1_000);
    await expectAllEventsDone(backend);
    const ends = await finalStatesOf(runs);
    expect([...ends.keys()]).toEqual([expectedFinalState(events)]);
    console.log(`order proof on the engine: ${runs.length} orders, ${ends.size} state`);
  },
  TIMEOUT_MS,
);

/** Builds a run of five shuffled events, some of them duplicated, in which the first attempt at one event crashes. */
function seededRun(seed: number, events: readonly Event[]): DeliveryRun {
  const random = seededRandom(seed);
  const below = (bound: number): number => Math.floor(random() * bound);
  const customer = customerOf(seed);
  const bodies = bodiesFor(customer, events);
  const copies = Array.from({ length: 1 + below(2) }, () => bodies[below(bodies.length)]!);
  const deliveries = [...bodies, ...copies];
  for (let index = deliveries.length - 1; index > 0; index -= 1) {
    const other = below(index + 1);
    [deliveries[index], deliveries[other]] = [deliveries[other]!, deliveries[index]!];
  }
  const firsts = deliveries.flatMap((body, index) => (deliveries.indexOf(body) === index ? [index] : []));
  const step = firsts[below(firsts.length)]!;
  const kind = random() < 0.5 ? "throws" : "dies";
  return { customer, deliveries, crash: { step, kind, atWrite: below(CRASH_WRITES) } };
}

test.each(POOLS)(
  "seeded orders with duplicates and a crash at a random write end in one state: %s",
  async (_, events) => {
    const count = SEEDED_RUNS / POOLS.length;
    const runs = Array.from({ length: count }, (__, seed) => seededRun(seed, events));
    await deliverRuns(backend, crash, runs, 6_500);
    const rows = await expectAllEventsDone(backend);
    expect(crash.count).toBe(count);
    expect(rows.filter(({ attempts }) => attempts > 1)).toHaveLength(count);
    const ends = await finalStatesOf(runs);
    expect([...ends.keys()]).toEqual([expectedFinalState(events)]);
    const kinds = runs.filter((run) => run.crash?.kind === "dies").length;
    console.log(
      `order proof on the engine: ${count} seeded runs with a crash each (${kinds} workers died), ${ends.size} state`,
    );
  },
  TIMEOUT_MS,
);
