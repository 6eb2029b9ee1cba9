/** A seller that used Kinde before Holdfast: its earlier totals, its trials, and refunds that empty a meter. */
import { periodAt } from "../../../lib/emulators/kinde/periods.ts";
import { eventKeyOf } from "../../../lib/rules/usage/event.ts";
import type { RandomChoices } from "./chance.ts";
import { FEATURES } from "./features.ts";
import type { EntryRow } from "./gate-rows.ts";
import type { SimulationState } from "./perform.ts";
import { mutate } from "./pricing-steps.ts";
import type { Customer } from "./provider.ts";
import { hasTrialsAndEarlierTotals } from "./seeds.ts";
import { SERVICE_KEY_HASH } from "./server.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

const EARLIER_UNITS_MAX = 400;

const entriesOf = ({ checks }: SimulatedWorld): EntryRow[] =>
  [...checks.mirror.rows("entries").values()] as EntryRow[];

/** Gives some meters of a customer a total, and then lets it arrive. Sometimes its meters cannot be read until later. */
export async function arriveWithEarlierTotals<Result>(
  world: SimulatedWorld,
  customer: Customer,
  arrive: () => Promise<Result>,
): Promise<Result> {
  const { provider } = world;
  if (!hasTrialsAndEarlierTotals(world) || provider.current(customer) === null) return await arrive();
  const chance = world.chance.fork(`earlier ${customer.givenName}`);
  for (const feature of ["clicks", ...FEATURES])
    if (chance.happens(0.4))
      provider.reportEarlierTotal(customer, feature, chance.between(1, EARLIER_UNITS_MAX));
  provider.areMetersUnreadable = chance.happens(0.3);
  const result = await arrive();
  provider.areMetersUnreadable = false;
  return result;
}

/** Refunds every job and event on one of Kinde's meters. */
export async function refundWholeMeter(
  { world, actors }: SimulationState,
  chance: RandomChoices,
): Promise<void> {
  const { accountId, externalId } = chance.pick(actors.filter((actor) => actor.customer && actor.externalId));
  const entries = entriesOf(world).filter(
    (entry) => entry.accountId === accountId && entry.budgetCycle !== null && entry.correctsEntryId === null,
  );
  if (entries.length === 0) return;
  const { meterId } = chance.pick(entries);
  for (const { origin, key } of entries.filter((entry) => entry.meterId === meterId)) {
    const usage = origin.kind === "job" ? { jobId: key } : { eventKey: eventKeyOf(key) };
    const args = { onBehalfOf: externalId, ...usage };
    await mutate(world, SERVICE_KEY_HASH, "usage:refund", args, ["not_found", "job_running"]);
  }
  world.trace.note(`all usage of ${meterId} refunded`);
}

/**
 * Whether a meter's cycle began during a running trial for which Kinde lists no period. Nothing invoices its usage, and nothing
 * shows that its total may replace the previous cycle's.
 */
export function isInHiddenTrial({ provider, checks, clock }: SimulatedWorld, meterId: string): boolean {
  const meter = checks.mirror.rows("meters").get(meterId)!;
  const cycleStartMs = meter["cycleStartMs"] as number;
  const { trialStartMs = Infinity, anchorMs = 0 } = provider.find(String(meter["agreementId"])) ?? {};
  return provider.trialPeriod === "none" && trialStartMs < cycleStartMs && clock.nowMs() < anchorMs;
}

/** Checks that no earlier total was lost or counted twice, and that no meter bills a trial's usage. */
export function checkKindeSwitch(world: SimulatedWorld): void {
  const { provider, checks, clock, coverage } = world;
  const meters = checks.mirror.rows("meters");
  for (const { agreement, feature, units, atMs } of provider.earlierTotals) {
    const adopted = entriesOf(world).filter(
      (entry) =>
        entry.origin.isEarlierTotal &&
        entry.feature === feature &&
        meters.get(entry.meterId)!["agreementId"] === agreement.id,
    );
    const [, ...later] = provider.recordsAt(agreement, feature, atMs);
    const isOverwritten = later.some(({ type }) => type === "absolute");
    // A third party may have added to the total before it was read.
    const totals = [
      units,
      ...later.filter(({ type }) => type === "delta").map((each) => each.totalAfterUnits),
    ];
    checkInvariant(
      adopted.length === 0 ? !isOverwritten : adopted.length === 1 && totals.includes(adopted[0]!.units),
      "an earlier total is recorded once before it is overwritten",
      () => JSON.stringify({ agreement, feature, units, adopted }),
    );
    coverage.add("earlier totals");
    if (isOverwritten) coverage.add("overwritten earlier totals");
  }
  for (const meter of meters.values()) {
    const agreement = provider.find(String(meter["agreementId"]));
    if (agreement === null) continue;
    const [startMs, endMs] = [meter["cycleStartMs"], meter["cycleEndMs"]] as [number, number];
    if (provider.totalAt(agreement, meter["feature"] as string, endMs - 1) === 1) coverage.add("meters at 1");
    const hasEndedTrial = agreement.trialStartMs !== undefined && agreement.anchorMs <= clock.nowMs();
    // Holdfast cannot learn of a hidden trial's end if the agreement ends soon afterwards.
    if (!hasEndedTrial || (provider.trialPeriod !== "trial" && agreement.endedAtMs !== null)) continue;
    const closedAtMs = Math.min(endMs, agreement.endedAtMs ?? Infinity);
    checkInvariant(periodAt(agreement, startMs).endMs >= closedAtMs, "a cycle ends with its trial", () =>
      JSON.stringify({ agreement, meter }),
    );
    if (endMs === agreement.anchorMs) coverage.add("meters of ended trials");
  }
}
