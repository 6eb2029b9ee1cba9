// Estimates the Convex bill for a million gateway calls a day. A whole day would take hours to run, so two samples are
// scaled up.
import { must } from "../../../lib/shared/assert.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { rounded } from "../../support/statistics.ts";
import { type BenchBusiness, withBenchBusiness } from "./cost-business.ts";
import { type CostCause, type Cost, countCosts } from "./cost-counter.ts";

const CALLS_PER_DAY = 1_000_000;
const CUSTOMERS = 200;
const DAYS_PER_MONTH = 30;
const KEEP_DAYS = 100;
/** Convex Professional in the US, August 2026, in dollars. Traffic and storage have the same price and allowance. */
const PRICES = { seat: 25, millionCalls: 2, includedMillionCalls: 25, gb: 0.2, includedGb: 50 };

/** The cost of one gateway call, split by cause. */
type Shares = (readonly [CostCause, Cost])[];

export async function gatewayCost(): Promise<object> {
  const minutes = await withBenchBusiness(CUSTOMERS, sampleMinutes);
  const { day, archiving } = await withBenchBusiness(1, sampleDay);
  const shares = [...minutes, ...day];
  const total = sum(shares);
  const archived = sum([...shares, ...archiving]);
  const rows = [...shares, ["total", total] as const, ...archiving].map(([cause, cost]) => [
    cause,
    { calls: rounded(cost.calls, 3), "KB moved": rounded(cost.movedBytes / 1e3, 1) },
  ]);
  // Bill months 1 and 12 by their midpoints. Storage grows steadily, so its size at mid-month is the month's average.
  const [firstDays, twelfthDays] = [0.5 * DAYS_PER_MONTH, 11.5 * DAYS_PER_MONTH];
  return {
    "per gateway call": { ...Object.fromEntries(rows), "KB stored": rounded(total.storedBytes / 1e3, 1) },
    "function calls of a call that waits for the whole 30 s": await withBenchBusiness(1, countWaiting),
    "dollars in month 1": monthlyBill(total, total.storedBytes * firstDays),
    "dollars in month 12": monthlyBill(total, total.storedBytes * twelfthDays),
    [`dollars in month 12, keeping ${KEEP_DAYS} days`]: monthlyBill(
      archived,
      total.storedBytes * KEEP_DAYS + archived.storedBytes * (twelfthDays - KEEP_DAYS),
    ),
  };
}

/**
 * Samples two minutes at the full call rate. Customers call in rotation, so every meter is reported every minute, which
 * is the worst case.
 */
async function sampleMinutes({ engine, clock, call, checkBilled }: BenchBusiness): Promise<Shares> {
  const startMs = clock.nowMs();
  let sent = 0;
  const run = async (ms: number): Promise<void> => {
    for (const endMs = clock.nowMs() + ms; clock.nowMs() < endMs;) {
      await engine.advance(clock, SECOND_MS);
      while (sent < ((clock.nowMs() - startMs) * CALLS_PER_DAY) / DAY_MS) await call(sent++ % CUSTOMERS);
    }
  };
  await run(2.5 * MINUTE_MS);
  const warmUpCalls = sent;
  // Two minutes cover one run of the rollup and two runs of the reporter.
  const costs = await countCosts(engine.runtime, () => run(2 * MINUTE_MS));
  await checkBilled();
  return perCall(costs, [...costs.keys()], sent - warmUpCalls);
}

/**
 * Samples one customer's whole day, to cover the workers that run rarely. That customer bears all their fixed costs, so
 * the result is an overestimate.
 */
async function sampleDay({
  engine,
  clock,
  call,
  checkBilled,
  archive,
}: BenchBusiness): Promise<{ day: Shares; archiving: Shares }> {
  const calls = CALLS_PER_DAY / CUSTOMERS;
  const jump = (ms: number): Promise<void> => {
    clock.setMs(clock.nowMs() + ms);
    return engine.settled();
  };
  const day = await countCosts(engine.runtime, async () => {
    for (let hour = 1, sent = 0; hour <= 24; hour++) {
      for (; sent < (calls * hour) / 24; sent++) await call(0);
      await jump(HOUR_MS);
    }
  });
  await checkBilled();
  await jump((KEEP_DAYS + 2) * DAY_MS);
  const archiving = await countCosts(engine.runtime, () => archive(KEEP_DAYS));
  return {
    day: perCall(day, ["audit", "reconciliation", "summaries"], calls),
    archiving: perCall(archiving, ["archiving"], calls),
  };
}

/** Counts the function calls of a call that polls until its wait ends. The wait takes real time. */
async function countWaiting({ engine, holdQuota }: BenchBusiness): Promise<number> {
  const costs = await countCosts(engine.runtime, await holdQuota());
  return must(costs.get("gateway"), "no function was counted for the waiting call").calls;
}

function perCall(costs: Map<CostCause, Cost>, causes: readonly CostCause[], count: number): Shares {
  return causes.map((cause) => {
    const { calls, movedBytes, storedBytes } = must(costs.get(cause), `no function was counted for ${cause}`);
    return [
      cause,
      { calls: calls / count, movedBytes: movedBytes / count, storedBytes: storedBytes / count },
    ];
  });
}

function sum(shares: Shares): Cost {
  const of = (field: keyof Cost): number => shares.reduce((total, [, cost]) => total + cost[field], 0);
  return { calls: of("calls"), movedBytes: of("movedBytes"), storedBytes: of("storedBytes") };
}

/** Estimates one month's bill. `keptBytes` is the storage that one call per day would have accumulated by then. */
function monthlyBill({ calls, movedBytes }: Cost, keptBytes: number): object {
  const gatewayCalls = CALLS_PER_DAY * DAYS_PER_MONTH;
  const forBytes = (bytes: number): number =>
    Math.round(Math.max(0, bytes / 1e9 - PRICES.includedGb) * PRICES.gb);
  const items = {
    calls: Math.round(
      Math.max(0, (calls * gatewayCalls) / 1e6 - PRICES.includedMillionCalls) * PRICES.millionCalls,
    ),
    traffic: forBytes(movedBytes * gatewayCalls),
    storage: forBytes(keptBytes * CALLS_PER_DAY),
    seat: PRICES.seat,
  };
  return { ...items, total: Object.values(items).reduce((total, dollars) => total + dollars) };
}
