// The judge is the simulator's reference model of billing. These tests check it against amounts worked out from the
// rules.
import { expect, test } from "vitest";
import { Bill } from "../../../scripts/dev/simulator/judge/bill.ts";
import type { Operation } from "../../../scripts/dev/simulator/judge/operations.ts";

/** Returns the time `minute` minutes after the end of a cycle. */
const at = (minute: number): number => Date.UTC(2026, 10, 1, 0, minute);
const plan = (minute: number, key: string, price?: string, included?: number): Operation => ({
  kind: "plan",
  atMs: at(minute),
  request: {
    key,
    fee: null,
    includedPerSeat: {},
    limits: { tokens: null },
    prices: price ? { tokens: price } : {},
    included: included ? { tokens: included } : {},
  },
});
const move = (minute: number, key: string | null): Operation => ({
  kind: "customer",
  atMs: at(minute),
  request: { plan: key, cycleAnchor: "2026-01-01T00:00:00Z" },
});
const use = (minute: number, units: number, datedMinute = minute): Operation => ({
  kind: "event",
  atMs: at(minute),
  request: { feature: "tokens", units, atMs: at(datedMinute), enforce: false, isService: true, metadata: {} },
  recorded: { entryId: "event", meterId: "meter" },
});
const grant = (expiryMinute: number): Operation => ({
  kind: "grant",
  request: { key: "grant", feature: "tokens", units: 1000, expiresAtMs: at(expiryMinute) },
});
const start: Operation = {
  kind: "hold",
  atMs: at(0),
  jobId: "job",
  feature: "tokens",
  parts: [{ units: 200, grantKey: null }],
};
const NO_UNITS = { units: 0, includedUnits: 0, prepaidUnits: 0, keptFreeUnits: 0, keptIncludedUnits: 0 };
const settle = (planKey: string, split: object): Operation => ({
  kind: "settle",
  jobId: "job",
  feature: "tokens",
  member: undefined,
  startedAtMs: at(1),
  atMs: at(3),
  reportedUnits: 200,
  recorded: null,
  entry: { planKey, split: { ...NO_UNITS, ...split } },
});
const decide = (carriedToMeterId: string | null): Operation => ({
  kind: "decide",
  atMs: at(5),
  meterId: "meter",
  carriedToMeterId,
});
const refund: Operation = { kind: "refund", atMs: at(6), entryId: "event" };

function dollarsOf(operations: Operation[]): number[] {
  const bill = new Bill([]);
  const plans = [plan(-9, "pro", "0.01", 1000), plan(-9, "metered", "0.05"), plan(-9, "free")];
  for (const operation of [...plans, ...operations]) bill.apply(operation);
  return ["2026-10", "2026-11"].map((name) =>
    bill.charges.all
      .filter(({ cycle }) => cycle === name)
      .reduce((sum, charge) => sum + (charge.units * Number(bill.timeline.priceOf(charge).price)) / 100, 0),
  );
}

const late = [move(-5, "metered"), use(2, 100, -1)];

test.each<[string, Operation[], number, number]>([
  ["backdated from Free to Pro", [move(0, "pro"), move(2, "free"), use(3, 500, 1)], 0, 0],
  ["backdated from Pro to Metered", [move(0, "metered"), move(2, "pro"), use(3, 500, 1)], 0, 25],
  ["a job across an upgrade", [move(0, "free"), start, move(2, "pro"), settle("free", { units: 200 })], 0, 0],
  [
    "a job whose plan was removed",
    [move(0, "metered"), start, move(2, null), settle("metered", { units: 200 })],
    0,
    10,
  ],
  [
    "a job without a change, whatever its entry says",
    [move(0, "metered"), start, settle("pro", { includedUnits: 200 })],
    0,
    10,
  ],
  ["dated before a grant expired", [move(0, "metered"), grant(2), use(3, 100, 1)], 0, 0],
  ["dated when a grant expired", [move(0, "metered"), grant(2), use(3, 100, 2)], 0, 5],
  ["a changed price", [move(0, "metered"), use(1, 100), plan(2, "metered", "0.10")], 0, 10],
  [
    "a price changed after leaving",
    [move(0, "metered"), use(1, 100), move(2, "free"), plan(3, "metered", "0.10")],
    0,
    5,
  ],
  ["a price changed after the cycle", [...late, plan(3, "metered", "0.10")], 5, 0],
  ["a removed price", [move(0, "metered"), use(1, 100), plan(2, "metered")], 0, 5],
  ["a first price", [move(0, "free"), use(1, 800), plan(2, "free", "0.01")], 0, 8],
  ["a first price with included units", [move(0, "free"), use(1, 800), plan(2, "free", "0.01", 1000)], 0, 0],
  ["a refunded write-off", [...late, decide(null), refund], 0, 0],
  ["carried usage", [...late, decide("next")], 0, 5],
  ["refunded carried usage", [...late, decide("next"), refund], 0, 0],
])("the judge bills %s", (_, operations, closed, open) => {
  expect(dollarsOf(operations)).toEqual([closed, open]);
});

test.each([
  ["a plan that it ran under", settle("pro", { units: 200 })],
  ["no more free units than it held", settle("free", { includedUnits: 200, keptFreeUnits: 200 })],
  ["no more included units than one of its plans has left", settle("metered", { includedUnits: 1 })],
])("the judge allows a job across a change only %s", (rule, settlement) => {
  expect(() => dollarsOf([move(0, "metered"), start, move(2, "free"), settlement])).toThrow(rule);
});

test("the judge rejects a carry-over to another price", () => {
  expect(() => dollarsOf([...late, move(3, "pro"), decide("next")])).toThrow("only at the same price");
});

/** Returns the bills for seats at $120 a year, in a term that begins on 1 January 2026. */
function yearlyDollars(...requests: object[]): number[][] {
  const bill = new Bill([]);
  const fee = { amount: "120", perSeat: true, per: "year" } as const;
  const cycleAnchor = "2026-01-01T00:00:00Z";
  const request = { key: "team", fee, includedPerSeat: {}, limits: {} };
  const [joinedMs, changedMs] = [Date.UTC(2026, 8, 8), Date.UTC(2026, 9, 20)];
  bill.apply({ kind: "plan", atMs: joinedMs, request });
  bill.apply({ kind: "customer", atMs: joinedMs, request: { plan: "team", seats: 2, cycleAnchor } });
  for (const each of requests) bill.apply({ kind: "customer", atMs: changedMs, request: each });
  const { timeline } = bill;
  timeline.advance(Date.UTC(2027, 0, 1));
  return [changedMs, Date.UTC(2026, 11, 1), Date.UTC(2027, 0, 1)].map((atMs) =>
    timeline.feesOf(timeline.cycles.at(atMs)).map((cents) => Math.round(cents) / 100),
  );
}

test("the judge bills a third seat for the last 73 days of the year, and all three at the renewal", () => {
  expect(yearlyDollars({ seats: 3 })).toEqual([[24], [], [360]]);
});

test.each([
  [{ plan: "team", seats: 1 }, [120]],
  [{ plan: null }, []],
])("the judge renews the year with %j if that is scheduled for the term's end", (next, renewal) => {
  expect(yearlyDollars({ nextPlan: { ...next, at: "term_end" } })).toEqual([[], [], renewal]);
});

test("the judge lets a grant pay for the job of a member whose cap was used up in the last cycle", () => {
  const caps = [{ key: "seat", feature: "tokens", units: 500, per: "cycle", counts: "plan" as const }];
  const capped = {
    key: "capped",
    fee: null,
    includedPerSeat: {},
    limits: { tokens: 1000 },
    prices: {},
    caps,
  };
  const operations: Operation[] = [
    { kind: "plan", atMs: at(-9), request: { ...capped, included: {} } },
    move(-5, "capped"),
    use(-4, 500),
    grant(0),
    { ...start, atMs: at(-1), parts: [{ units: 200, grantKey: "grant" }] },
    settle("capped", {}),
  ];
  const bill = new Bill([]);
  for (const operation of operations) bill.apply(operation);
  expect([bill.spent.of("grant grant"), bill.spent.of("cap tokens seat 2026-11 ")]).toEqual([200, 0]);
});
