import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { type Market, MARKETS } from "./markets.ts";

/* Several jobs on Starter run while the customer visits free plans. Its twins do each job at its start, or at its end. */

const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const COUNT = Number(process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(3, 100));
const HISTORIES_PER_TEST = 25;
const FREE_PLANS = {
  over: { limits: { tokens: null }, maxOverage: { tokens: 1000 } },
  open: { limits: { tokens: null }, included: { tokens: 100 } },
};

const amounts = fc.constantFrom(2, 200, 400, 700, 1000);
const oneOrTwo = <Value>(item: fc.Arbitrary<Value>) => fc.array(item, { minLength: 1, maxLength: 2 });
const actions = fc.tuple(fc.constantFrom("use", "use", "hold", "extend", "settle"), amounts, fc.nat(3));
const histories = fc.record({
  packUnits: fc.constantFrom(0, 0, 200, 500, 1500),
  jobs: oneOrTwo(amounts),
  visits: oneOrTwo(
    fc.record({
      plan: fc.constantFrom("over", "open"),
      events: oneOrTwo(amounts),
      afterReturn: fc.array(actions, { maxLength: 3 }),
    }),
  ),
  hasChildren: fc.boolean(),
});
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never;

/** Returns the units that the customer has paid for, by price or from its pack. Returns null if work was refused. */
async function play(
  market: Market,
  history: History,
  twin: "span" | "start" | "end",
): Promise<number | null> {
  const client = market.client(market.secret, twin);
  const running: { id?: string; units: number }[] = [];
  let [keyCount, isAdmitted] = [0, true];
  const send = async (request: string, body: object) => {
    await market.moveTo(market.backend.nowMs() + 100);
    const response = await client(request, body);
    isAdmitted &&= response.status < 300 && response.results?.[0].status !== "refused";
    return response;
  };
  const use = (units: number) =>
    send("POST /usage/events", { events: [{ key: `k${keyCount++}`, units, enforce: true }] });
  const start = async (units: number, parentJobId?: string): Promise<string | undefined> =>
    (await send("POST /jobs", { key: `k${keyCount++}`, units, parentJobId })).job?.id;
  const end = (id: string | undefined, usedUnits: number) =>
    send(`POST /jobs/${id}/settle`, { outcome: "completed", usedUnits });
  const hold = async (units: number) => {
    running.push({ id: twin === "span" ? await start(units) : undefined, units });
    if (twin === "start") await use(units);
  };
  const settle = async (index: number) => {
    const { id, units } = running.splice(index, 1)[0]!;
    if (twin === "end") await use(units);
    if (twin !== "span") return;
    for (const half of history.hasChildren ? [units / 2, units / 2] : [])
      await end(await start(half, id), half);
    await end(id, history.hasChildren ? 0 : units);
  };

  await market.join(twin, "starter");
  if (history.packUnits > 0)
    await market.service(`PUT /customers/${twin}/grants/pack`, { units: history.packUnits });
  for (const units of history.jobs) await hold(units);
  for (const { plan, events, afterReturn } of history.visits) {
    await market.change(twin, { plan });
    for (const units of events) await use(units);
    await market.moveTo(market.backend.nowMs() + 100);
    await market.change(twin, { plan: "starter" });
    for (const [action, units, index] of afterReturn) {
      const job = running[index % running.length];
      if (action === "use") await use(units);
      if (action === "hold") await hold(units);
      if (job && action === "settle") await settle(running.indexOf(job));
      if (!job || action !== "extend") continue;
      job.units += units;
      if (twin === "span") await send(`POST /jobs/${job.id}/extend`, { units, fence: 1 });
      if (twin === "start") await use(units);
    }
  }
  while (running.length > 0) await settle(0);
  // This bills the included units and the pack that are left, so that they count too.
  await use(3000);
  const { lines } = await client("GET /usage/statement");
  const priced = lines.filter(({ amount }: { amount: string | null }) => Number(amount) > 0);
  const paidUnits = priced.reduce(
    (sum: number, { units }: { units: number }) => sum + units,
    history.packUnits,
  );
  return isAdmitted ? paidUnits : null;
}

async function compareTwins(history: History): Promise<void> {
  const market = await MARKETS.local.open();
  try {
    for (const [key, plan] of Object.entries(FREE_PLANS))
      await market.operator(`PUT /plans/${key}`, { name: key, ...plan });
    const [span, start] = [await play(market, history, "span"), await play(market, history, "start")];
    fc.pre(span !== null && start !== null);
    // Only a second visit can cost more, as when an extension between the visits regains nothing from it.
    const end = history.visits.length > 1 ? await play(market, history, "end") : start;
    // A hold between the visits can keep the second one's free usage from spending the pack.
    const [first, second] = history.visits;
    const sparesPack =
      second?.plan === "open" && first!.afterReturn.some(([name]) => name === "hold" || name === "extend");
    expect(span).toBeGreaterThanOrEqual(start - (sparesPack ? history.packUnits : 0));
    expect(span).toBeLessThanOrEqual(Math.max(start, end ?? Infinity));
  } finally {
    await market.close();
  }
}

test.for(Array.from({ length: Math.ceil(COUNT / HISTORIES_PER_TEST) }, (_, batch) => SEED + batch))(
  "jobs across visits to free plans cost what they would have at their start (seed %i)",
  { timeout: 10 * MINUTE_MS },
  (seed) => {
    expect.hasAssertions();
    const numRuns = Math.min(HISTORIES_PER_TEST, COUNT - (seed - SEED) * HISTORIES_PER_TEST);
    return fc.assert(fc.asyncProperty(histories, compareTwins), { seed, numRuns, unbiased: true });
  },
);
