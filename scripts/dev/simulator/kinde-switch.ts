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
      provider.reportEarlierTotal(customer, feature, chance.between(1, EARLIER_UNITS_MAX), "absolute");
  provider.areMetersUnreadable = chance.happens(0.3);
  const result = await arrive();
  provider.areMetersUnreadable = false;
  return result;
}

/** Adds to a meter as the seller's own code does, until the feature has moved to Holdfast. */
export async function reportAsSeller(
  { world, actors }: SimulationState,
  chance: RandomChoices,
): Promise<void> {
  const { provider, trace } = world;
  const own = entriesOf(world).filter(({ origin }) => !origin.isEarlierTotal);
  const unmoved = actors.flatMap(({ accountId, customer }) =>
    customer === null || provider.current(customer) === null
      ? []
      : ["clicks", ...FEATURES]
          .filter(
            (feature) => !own.some((entry) => entry.accountId === accountId && entry.feature === feature),
          )
          .map((feature) => ({ customer, feature })),
  );
  if (unmoved.length === 0) return;
  const { customer, feature } = chance.pick(unmoved);
  provider.reportEarlierTotal(customer, feature, chance.between(1, EARLIER_UNITS_MAX), "delta");
  trace.note(`the seller reports ${customer.givenName}'s ${feature}`);
}

/** Whether Holdfast has no billable usage on a meter and never wrote it, so that its total is the seller's business. */
export function isSellersMeter(world: SimulatedWorld, meterId: string): boolean {
  const { provider, checks } = world;
  const { agreementId, feature, cycleStartMs, cycleEndMs } = checks.mirror.rows("meters").get(meterId)!;
  if (provider.find(String(agreementId)) === null) return false;
  const own = entriesOf(world).filter((entry) => entry.meterId === meterId && !entry.origin.isEarlierTotal);
  const isWritten = provider
    .recordsOf(agreementId as string, feature as string)
    .filter(({ usedAtMs }) => usedAtMs >= (cycleStartMs as number) && usedAtMs < (cycleEndMs as number))
    .some((record) => provider.isWrittenByHoldfast(record));
  return sumUnits(own) === 0 && !isWritten;
}

const sumUnits = (entries: readonly EntryRow[]): number => entries.reduce((sum, { units }) => sum + units, 0);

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
  for (const { agreement, feature, record } of provider.earlierTotals) {
    const adopted = entriesOf(world).filter(
      (entry) =>
        entry.origin.isEarlierTotal &&
        entry.feature === feature &&
        meters.get(entry.meterId)!["agreementId"] === agreement.id &&
        periodAt(agreement, entry._creationTime as number).startMs === record.cycleStartMs,
    );
    const records = provider.recordsAt(agreement, feature, record.usedAtMs);
    const firstWrite = records.findIndex((each) => provider.isWrittenByHoldfast(each));
    const isOverwritten = firstWrite !== -1;
    const totals = records.map(({ totalAfterUnits }) => totalAfterUnits);
    // A third party may have added to the total before it was read.
    const rightTotals = isOverwritten ? totals.slice(records.indexOf(record), firstWrite) : [0, ...totals];
    checkInvariant(
      rightTotals.includes(sumUnits(adopted)),
      "an earlier total is recorded once before it is overwritten",
      () => JSON.stringify({ agreement, feature, record, records, adopted }),
    );
    if (record.type === "absolute") coverage.add("earlier totals");
    if (isOverwritten)
      coverage.add(record.type === "absolute" ? "overwritten earlier totals" : "overwritten later reports");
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
