import * as fc from "fast-check";
import { expect } from "vitest";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import {
  backgroundOf,
  endOf,
  type History,
  instantOf,
  someUnits,
  spanningJobOf,
  type Step,
  type Timed,
  use,
} from "./histories.ts";
import { type MarketName, MARKETS } from "./markets.ts";
import { billedUnitsOf, didSameWork, type Outcome, playTwins, type Twin, twinOf } from "./twins.ts";

/*
 * These properties compare twin customers, so they contain no billing rule and cannot share a mistake with the product.
 * Add an exception only with a reason that a customer would accept.
 */

/** Checks one history. `pick` generates further values, which are shrunk with the history. */
export type Property = (market: MarketName, history: History, pick: fc.GeneratorValue) => Promise<void>;

const billOf = ({ cents, prepaidUnits, refusals }: Outcome) => ({ cents, prepaidUnits, refusals });

async function expectSameBills(market: MarketName, history: History, twins: Twin[]): Promise<void> {
  const [first, ...others] = await playTwins(market, history, twins);
  for (const other of others) expect(billOf(other)).toEqual(billOf(first!));
}

/** Unlike the same invariant in `../job-invariants`, this one has seats, cycle ends and providers. */
async function changing(market: MarketName, given: History): Promise<void> {
  const history = { ...given, during: given.during.filter(({ kind }) => kind === "change"), after: [] };
  const earlier = backgroundOf(history).filter(({ atMs }) => atMs < instantOf(history, 0));
  const [changed, atOnce] = await playTwins(market, history, [
    twinOf(...spanningJobOf(history)),
    { steps: [use(instantOf(history, 0), history.units, "job")], background: earlier },
  ]);
  fc.pre(didSameWork(changed, atOnce));
  // The twins have the same packs, so what is left of them shows what they have paid.
  const paidUnitsOf = (outcome: Outcome): number => billedUnitsOf(outcome) - outcome.prepaidUnits;
  expect(paidUnitsOf(changed)).toBeLessThanOrEqual(paidUnitsOf(atOnce));
}

async function splitting(market: MarketName, history: History): Promise<void> {
  const [atMs, { units }] = [endOf(history), history];
  await expectSameBills(market, history, [
    twinOf(use(atMs, units, "event")),
    twinOf(use(atMs, units / 4, "event"), use(atMs, (3 * units) / 4, "event")),
  ]);
}

export async function undoing(market: MarketName, history: History): Promise<void> {
  const [atMs, { units }] = [instantOf(history, 1), history];
  await expectSameBills(market, history, [
    twinOf(),
    twinOf(use(atMs, units, "event"), { kind: "refund", atMs }),
    twinOf(use(atMs, units, "run"), { kind: "refund", atMs }),
    twinOf({ kind: "start", units, form: "settled", atMs }, { kind: "end", units: 0, atMs }),
  ]);
}

async function forms(market: MarketName, history: History): Promise<void> {
  const atOnce = (["job", "enforced", "run"] as const).map((form) =>
    use(endOf(history), history.units, form),
  );
  const spanning = [history.form, history.form === "settled" ? "run" : "settled"] as const;
  const [job, event, run, one, other] = await playTwins(market, history, [
    ...atOnce.map((step) => twinOf(step)),
    ...spanning.map((form) => twinOf(...spanningJobOf({ ...history, form }))),
  ]);
  expect([event, run]).toEqual([job, job]);
  expect(one).toEqual(other);
}

async function correctedAtOnce(market: MarketName, history: History, pick: fc.GeneratorValue): Promise<void> {
  const somePlan = (): string | null => pick(fc.constantFrom, ...MARKETS[market].plans);
  // No history has this many seats. A request that changed nothing would leave an earlier change to be corrected.
  const wrong = { plan: somePlan(), seats: 50 };
  const right = { plan: somePlan(), seats: pick(fc.constantFrom, 1, 3) };
  const request = (fields: object): Timed => ({ kind: "request", fields, atMs: instantOf(history, 1) });
  const [plain, corrected] = await playTwins(market, history, [
    twinOf(...spanningJobOf(history), request(right)),
    twinOf(...spanningJobOf(history), request(wrong), request({ ...right, correct: true })),
  ]);
  fc.pre(plain.isAdmitted && corrected.isAdmitted);
  expect(billOf(corrected)).toEqual(billOf(plain));
}

async function correctedLater(market: MarketName, given: History, pick: fc.GeneratorValue): Promise<void> {
  const plan = pick(fc.constantFrom<string[]>, "metered", "starter");
  const someEdit = () => ({
    prices: { tokens: pick(fc.constantFrom, "0.02", "0.09") },
    effective: pick(fc.boolean) ? "next_cycle" : undefined,
  });
  const [wrong, right] = [someEdit(), someEdit()];
  // The customer leaves the edited plan, returns to it and works there. A correction does not reach a closed cycle.
  const during = [...given.during, { kind: "change", plan } satisfies Step].map((step) =>
    step.kind === "change" ? { ...step, when: undefined } : step,
  );
  const history = { ...given, plan, before: [], during, renewsAfter: null };
  const [startMs, endMs] = [instantOf(history, 0) - MINUTE_MS, endOf(history) + MINUTE_MS];
  const edit = (atMs: number, fields: object): Timed => ({ kind: "edit", plan, fields, atMs });
  const work = spanningJobOf(history);
  await expectSameBills(market, history, [
    twinOf(edit(startMs, right), ...work),
    twinOf(edit(startMs, wrong), ...work, edit(endMs, { ...right, correct: true })),
  ]);
}

async function repeating(market: MarketName, history: History): Promise<void> {
  const twin = twinOf(...spanningJobOf(history), { kind: "refund", atMs: instantOf(history, 1) });
  await expectSameBills(market, history, [twin, { ...twin, repeats: true }]);
}

export async function spendingCap(market: MarketName, history: History): Promise<void> {
  const capUnits = history.capUnits ?? 0;
  const [job] = await playTwins(market, { ...history, capUnits }, [twinOf(...spanningJobOf(history))]);
  fc.pre(job.isAdmitted);
  // A job can bring the unspent cap of the cycle that it outlasted.
  expect(Math.max(...job.billedUnits)).toBeLessThanOrEqual((job.hasOutlasted ? 2 : 1) * capUnits);
  expect(billedUnitsOf(job)).toBeLessThanOrEqual(job.billedUnits.length * capUnits);
}

async function monotony(market: MarketName, history: History, pick: fc.GeneratorValue): Promise<void> {
  const [units, count] = [pick(someUnits), pick(fc.nat, 2)];
  const [job, atMs] = [spanningJobOf(history), instantOf(history, count) - MINUTE_MS];
  const [plain, more, ...less] = await playTwins(market, history, [
    twinOf(...job),
    twinOf(...job, use(atMs, units, "enforced")),
    twinOf(...job, { kind: "pack", units, atMs }),
    twinOf(...job, { kind: "refund", atMs }),
  ]);
  fc.pre(plain.isAdmitted);
  if (didSameWork(plain, more)) expect(more.cents, "more usage").toBeGreaterThanOrEqual(plain.cents);
  for (const twin of less.filter((each) => didSameWork(plain, each)))
    expect(twin.cents, "a pack or a refund").toBeLessThanOrEqual(plain.cents);
}

export async function lateness(market: MarketName, given: History): Promise<void> {
  // Balances are spent in the order of recording, so the event overtakes only changes.
  const history = { ...given, during: given.during.filter(({ kind }) => kind === "change") };
  const onTime = use(instantOf(history, 0), history.units, "event");
  const late = { ...onTime, datedMs: onTime.atMs, atMs: endOf(history) };
  await expectSameBills(market, history, [twinOf(onTime), twinOf(late)]);
}

async function holdingMore(market: MarketName, history: History, pick: fc.GeneratorValue): Promise<void> {
  const moreUnits = pick(someUnits);
  const [exact, generous] = await playTwins(market, history, [
    twinOf(...spanningJobOf(history)),
    twinOf(...spanningJobOf(history, history.units + moreUnits)),
  ]);
  fc.pre(didSameWork(exact, generous));
  expect(billOf(generous)).toEqual(billOf(exact));
}

/** Properties of all markets. */
export const PROPERTIES: Record<string, Property> = {
  "without other usage, a change never raises the units that money or grants pay for": changing,
  "splitting an event changes nothing": splitting,
  "usage that is refunded at once, or a failed job, changes nothing": undoing,
  "a job, an enforced event and a run cost the same": forms,
  "retries, previews and dry runs change nothing": repeating,
  "no statement bills more than the spending cap": spendingCap,
  "more usage never lowers the bill, and a pack or a refund never raises it": monotony,
  "a late event costs the same": lateness,
  "holding more than a job uses does not change its price": holdingMore,
};

/** Stripe and Kinde keep their own prices, so only local plans have corrections. */
export const LOCAL_PROPERTIES: Record<string, Property> = {
  "a mistaken plan or seat count that is corrected at once changes nothing": correctedAtOnce,
  "a wrong price or effective date that is corrected later changes nothing": correctedLater,
};
