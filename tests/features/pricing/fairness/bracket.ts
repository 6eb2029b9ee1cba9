import * as fc from "fast-check";
import { expect } from "vitest";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { backgroundOf, endOf, type History, instantOf, spanningJobOf, type Timed, use } from "./histories.ts";
import type { MarketName } from "./markets.ts";
import { billedUnitsOf, didSameWork, type Outcome, playTwins } from "./twins.ts";

/* A job that spans changes costs between the cheapest and the dearest twin that does the same work at one instant. */

/** A history, with its steps other than the job. */
interface Setting {
  readonly market: MarketName;
  readonly history: History;
  readonly background: readonly Timed[];
}

/** Plays one twin for each list of steps. */
function play<const Lists extends readonly Timed[][]>(
  { market, history, background }: Setting,
  ...lists: Lists
): Promise<{ [Index in keyof Lists]: Outcome }> {
  const twins = lists.map((steps) => ({ steps, background }));
  return playTwins(market, history, twins) as Promise<{ [Index in keyof Lists]: Outcome }>;
}

function keeping(setting: Setting, isKept: (step: Timed) => boolean): Setting {
  return { ...setting, background: setting.background.filter(isKept) };
}

/** Returns the work at the job's start, after each step during the job, and at the job's end. */
function workAtOnce({ history }: Setting): Timed[][] {
  const instants = Array.from({ length: history.during.length + 2 }, (_, count) => instantOf(history, count));
  return instants.map((atMs) => [use(atMs, history.units, "job")]);
}

/** Counts the units that money or a pack paid for. Only a difference between twins with the same packs has a meaning. */
const paidUnitsOf = (outcome: Outcome): number => billedUnitsOf(outcome) - outcome.prepaidUnits;

/** The same, with the units in free tiers. */
const chargedUnitsOf = ({ pricedUnits, prepaidUnits }: Outcome): number => pricedUnits - prepaidUnits;

/** A job that outlasts its cycle is on the next statement and has that cycle's prices, so only units can be compared. */
const costBeside = (job: Outcome, twin: Outcome): number =>
  job.hasOutlasted ? chargedUnitsOf(twin) : twin.cents;

const costsBeside = (job: Outcome, twins: readonly Outcome[]): number[] =>
  twins.filter((twin) => didSameWork(job, twin)).map((twin) => costBeside(job, twin));

export function bracket(market: MarketName, history: History): Promise<void> {
  return checkBracket({ market, history, background: backgroundOf(history) });
}

async function checkBracket(setting: Setting): Promise<void> {
  const { history } = setting;
  const [job, idle, ...twins] = await play(setting, spanningJobOf(history), [], ...workAtOnce(setting));
  fc.pre(job.isAdmitted);
  // Without the hold, a twin could admit the usage that the job's customer was refused, and so do other work.
  if (job.refusals.length > 0)
    return await checkBracket(keeping(setting, ({ atMs }) => !job.refusals.includes(atMs)));
  const atStart = twins[0]!;
  fc.pre(didSameWork(job, atStart));

  const wasFree =
    costBeside(job, atStart) === costBeside(job, idle) && atStart.prepaidUnits === idle.prepaidUnits;
  if (wasFree && didSameWork(job, idle)) {
    expect(job.cents, "work that was free at its start").toBe(idle.cents);
    // A pack that is bought during the job can pay for it, as it does for any usage beyond the included units.
    if (history.during.every(({ kind }) => kind !== "pack")) expect(job.prepaidUnits).toBe(idle.prepaidUnits);
  }

  const [cost, costs] = [costBeside(job, job), costsBeside(job, twins)];
  if (setting.market === "Kinde" && (cost > Math.max(...costs) || cost < Math.min(...costs))) {
    // Kinde cannot invoice an ended agreement, so a new plan with a price bills the job even beyond its limit.
    const [event] = await play(setting, [use(endOf(history), history.units, "event")]);
    if (billedUnitsOf(event) > billedUnitsOf(idle)) costs.push(...costsBeside(job, [event]));
  }
  if (cost > Math.max(...costs)) {
    // A spending cap can stop a twin on the new plan, where the job still fits because it keeps its free units.
    const uncapped = { ...setting, history: { ...history, capUnits: null } };
    costs.push(...costsBeside(job, await play(uncapped, ...workAtOnce(setting))));
  }
  expect(cost, "the dearest twin").toBeLessThanOrEqual(Math.max(...costs));
  if (cost < Math.min(...costs) && (await mayCostLess(setting, job, atStart, idle))) return;
  expect(cost, "the cheapest twin").toBeGreaterThanOrEqual(Math.min(...costs));
}

async function mayCostLess(
  setting: Setting,
  job: Outcome,
  atStart: Outcome,
  idle: Outcome,
): Promise<boolean> {
  // A job keeps the free units that it held, and the new plan prices the rest. So it can cost less than on either plan,
  // but it must pay for as many units as at its start.
  const keepsFreeUnits = [paidUnitsOf, chargedUnitsOf].some((unitsOf) => {
    const units = unitsOf(atStart) - unitsOf(idle);
    return units < setting.history.units && unitsOf(job) >= unitsOf(atStart);
  });
  if (keepsFreeUnits) return true;
  const leastCost = job.hasOutlasted
    ? chargedUnitsOf(idle) + (await unitsOnNewPlan(setting))
    : await centsAfterPacks(setting, job);
  if (costBeside(job, job) >= leastCost) return true;
  return await isOvertaken(setting, job, atStart);
}

/**
 * A job that outlasts its cycle can get a new plan's included units and leave them whole, as after a last-second upgrade.
 * Returns the fewest units that the work alone takes from a pack in the next cycle.
 */
async function unitsOnNewPlan(setting: Setting): Promise<number> {
  const { history, background } = setting;
  const restart = background.find(
    (step) => step.atMs > instantOf(history, 0) && "when" in step && step.when === "restart",
  );
  const pack: Timed = { kind: "pack", units: history.units, atMs: instantOf(history, 0) };
  const lists = workAtOnce(setting).filter(([work]) => work!.atMs > Math.min(0, restart?.atMs ?? 0));
  // A scheduled plan begins with the cycle, and the next step can replace it before any other twin works.
  if (history.renewsAfter !== null) lists.push([use(MINUTE_MS, history.units, "job")]);
  const twins = await play(
    keeping(setting, ({ kind }) => kind === "change"),
    ...lists.map((work) => [pack, ...work]),
  );
  return history.units + Math.min(...twins.filter(({ isAdmitted }) => isAdmitted).map(chargedUnitsOf));
}

/** A pack that is bought during a job can pay for it. This twin buys its packs first, and works at the job's start. */
async function centsAfterPacks(setting: Setting, job: Outcome): Promise<number> {
  const startMs = instantOf(setting.history, 0);
  const background = setting.background.map((step, index) =>
    step.kind === "pack" ? { ...step, atMs: Math.min(step.atMs, startMs - 1 - index) } : step,
  );
  const twins = await play({ ...setting, background }, [use(startMs, setting.history.units, "job")]);
  return Math.min(...costsBeside(job, twins));
}

/**
 * Usage that overtakes a job can spend a smaller plan's included units, while the job keeps those that it held. Each was
 * free when it began. So up to that usage can be saved, if the first plan would have given as many free units in all.
 */
async function isOvertaken(setting: Setting, job: Outcome, atStart: Outcome): Promise<boolean> {
  const { history, background } = setting;
  const [startMs, endMs] = [instantOf(history, 0), endOf(history)];
  const unitsDuring = (kind: "use" | "pack"): number =>
    background
      .flatMap((step) => (step.kind === kind && step.atMs > startMs && step.atMs < endMs ? step.units : []))
      .reduce((sum, units) => sum + units, 0);
  const savedUnits = paidUnitsOf(atStart) - paidUnitsOf(job);
  if (savedUnits <= 0 || savedUnits > unitsDuring("use")) return false;
  const until = (untilMs: number): Setting => keeping(setting, ({ atMs }) => atMs < untilMs);
  const [[before], [after]] = [
    await play(until(startMs), []),
    await play(until(endMs), spanningJobOf(history)),
  ];
  const paidUnits = paidUnitsOf(after) + unitsDuring("pack") - paidUnitsOf(before);
  // A pack would pay before the free tiers.
  const withoutPacks = keeping(until(startMs), ({ kind }) => kind !== "pack");
  const freeUnits = history.units + unitsDuring("use") - paidUnits;
  const [idle, free] = await play(withoutPacks, [], [use(startMs, freeUnits, "job")]);
  return free.isAdmitted && paidUnitsOf(free) === paidUnitsOf(idle);
}
