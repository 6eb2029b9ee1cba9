/**
 * The invariants that hold once all work has finished. Above all, the ledger, counters, reported total and meter must
 * agree.
 */
import type { ReportState } from "../../../lib/rules/metering/report-state.ts";
import { DEFAULT_ALLOWANCES, periodAt } from "../../../lib/rules/inbox/allowance.ts";
import { cycleByName } from "../../../lib/rules/billing/cycle.ts";
import { FEATURES } from "./features.ts";
import type { Row } from "./mirror.ts";
import type { SimulatedAccount, SimulationState } from "./perform.ts";
import type { Customer } from "./provider.ts";
import { SumsByKey } from "./sums.ts";
import { hasOnlyUnbillableUsage } from "./unknown-agreements.ts";
import { checkClickRefunds } from "./click-refunds.ts";
import { checkKindeSwitch, isInHiddenTrial, isSellersMeter } from "./kinde-switch.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";
import { outboxOf, stripeUnitsOf } from "./stripe.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";

interface MeterRow extends Row {
  readonly accountId: string;
  readonly agreementId: string | null;
  readonly feature: string;
  readonly cycle: string;
  readonly cycleStartMs: number;
  readonly cycleEndMs: number;
}

/** How long after a cycle ends its usage is still reported to Stripe. */
const STRIPE_GRACE_MS = 10 * MINUTE_MS;
const FINISHED_EVENT_STATUSES = new Set(["applied", "ignored"]);

export function checkFinalState(scene: SimulationState): void {
  const { world } = scene;
  const rows = (table: string): Row[] => [...world.checks.mirror.rows(table).values()];
  const none = (found: readonly Row[], rule: string): void =>
    checkInvariant(found.length === 0, rule, () => JSON.stringify(found[0]));
  world.checks.checkDurability();
  checkClickRefunds(world);
  checkKindeSwitch(world);
  none(
    ["budgets", "grants", "capWindows"].flatMap(rows).filter(({ heldUnits }) => heldUnits !== 0),
    "all holds are eventually released",
  );
  none(
    rows("audit").filter(({ action }) => action === "budget_repaired" || action === "counter_rebuilt"),
    "the audit repairs nothing",
  );
  none(
    rows("jobs").filter(({ status }) => status === "running"),
    "all jobs eventually end",
  );
  const sums = ledgerSums(world);
  // After a refund, Stripe's total can exceed the ledger's. Unless later usage makes up the difference, the meter stays
  // queued for reporting (in `marks`) until its cycle closes.
  const isAhead = (meterId: string): boolean =>
    sums.entries.of(meterId) < (outboxOf(world, meterId)?.acceptedUnits ?? -Infinity);
  // The nightly reconciliation may have just queued a Stripe meter for the reporter's next run.
  const isHandedOver = ({ meterId, _creationTime }: Row): boolean =>
    outboxOf(world, meterId) !== null && world.clock.nowMs() - (_creationTime as number) < 70_000;
  // A deferred write keeps its time if its agreement ends meanwhile. `checkRetention` sees such a meter leave the queue.
  const isDeferred = ({ meterId, dueAtMs }: Row): boolean => {
    const meter = world.checks.mirror.rows("meters").get(meterId as string) as MeterRow;
    const state = rows("reports").find((row) => row["meterId"] === meterId)?.["state"] as
      | ReportState
      | undefined;
    return (
      isClosed(world, meter) && state?.notBeforeMs === dueAtMs && world.clock.nowMs() < (dueAtMs as number)
    );
  };
  none(
    rows("marks")
      .filter((mark) => !isDeferred(mark))
      .filter(({ meterId }) => !isInHiddenTrial(world, meterId as string))
      .filter(
        (mark) => !isAhead(mark["meterId"] as string) && !isHandedOver(mark) && !awaitsClosing(world, mark),
      ),
    "all meters are eventually reported",
  );
  none(
    rows("reports").filter(({ leaseExpiresAtMs }) => leaseExpiresAtMs !== null),
    "all meter reports eventually finish",
  );
  none(
    rows("inboxEvents").filter(({ status }) => !FINISHED_EVENT_STATUSES.has(status as string)),
    "all events are eventually settled",
  );
  none(
    rows("runs").filter(({ status }) => status !== "good"),
    "every worker's final run succeeds",
  );
  none(
    rows("watchedCalls").filter(({ failures }) => failures !== undefined),
    "every failed scheduled function eventually succeeds",
  );
  for (const meter of rows("meters") as MeterRow[]) checkMeter(scene, meter, sums);
  for (const actor of scene.actors) checkActor(world, actor);
}

/**
 * Checks that all usage without a billing agreement (subscription) has a review. Call it after the cycles have ended
 * and been reconciled.
 */
export function checkUnbilledUsageHasReview(world: SimulatedWorld): void {
  const { entries } = ledgerSums(world);
  for (const meter of world.checks.mirror.rows("meters").values()) {
    const units = meter["agreementId"] === null ? entries.of(meter._id) : 0;
    checkInvariant(
      units === 0 || isReviewed(world, meter._id, units),
      "usage without an agreement eventually has a review",
      () => `${units} units: ${JSON.stringify(meter)}`,
    );
  }
}

/**
 * Checks, before any reconciliation, that the reporter alone made each open meter match the ledger. Meters that a third
 * party wrote to are skipped. So are closed meters: if a delayed write arrives while a meter closes, the reconciler has
 * to find the difference and open a review.
 */
export function checkReporter(scene: SimulationState): void {
  const { checks, provider } = scene.world;
  const sums = ledgerSums(scene.world);
  const marks = [...checks.mirror.rows("marks").values()];
  const behind = new Set(
    marks.filter((mark) => awaitsClosing(scene.world, mark)).map(({ meterId }) => meterId),
  );
  for (const meter of checks.mirror.rows("meters").values() as IterableIterator<MeterRow>) {
    const { agreementId, feature } = meter;
    if (behind.has(meter._id) || (agreementId !== null && isClosed(scene.world, meter))) continue;
    // Only the reconciler opens a review of a meter without an agreement, which `checkFinalState` then requires.
    if (agreementId === null && sums.entries.of(meter._id) < 0) continue;
    if (!provider.isWrittenByOthers(agreementId ?? "", feature)) checkMeter(scene, meter, sums);
  }
}

/**
 * Whether the meter that this row flags for reporting may stay unreported until its cycle ends. A total that is stored
 * only in Holdfast may lag until then, but a provider's meter may not.
 */
function awaitsClosing(world: SimulatedWorld, mark: Row): boolean {
  const meter = world.checks.mirror.rows("meters").get(mark["meterId"] as string) as MeterRow;
  const dueAtMs = mark["dueAtMs"] as number;
  const isCounted =
    stripeUnitsOf(world, meter) !== null || world.provider.find(meter.agreementId ?? "") !== null;
  return (
    mark["isOwnCopy"] === true && !isCounted && world.clock.nowMs() < dueAtMs && dueAtMs <= meter.cycleEndMs
  );
}

function ledgerSums({ checks }: SimulatedWorld): {
  readonly entries: SumsByKey;
  readonly counters: SumsByKey;
} {
  const [entries, counters] = [new SumsByKey(), new SumsByKey()];
  for (const row of checks.mirror.rows("entries").values())
    entries.add(row["meterId"] as string, row["units"] as number);
  for (const row of checks.mirror.rows("shards").values())
    counters.add(row["meterId"] as string, row["units"] as number);
  return { entries, counters };
}

function checkMeter(
  { world, actors }: SimulationState,
  meter: MeterRow,
  { entries, counters }: { readonly entries: SumsByKey; readonly counters: SumsByKey },
): void {
  const { _id: id, agreementId, feature, cycle } = meter;
  const { mirror } = world.checks;
  const ledgerUnits = entries.of(id);
  const state = [...mirror.rows("reports").values()].find(({ meterId }) => meterId === id)?.["state"] as
    | ReportState
    | undefined;
  const sentUnits = state?.confirmed?.totalUnits ?? 0;
  const stripeUnits = stripeUnitsOf(world, meter);
  const meterUnits = stripeUnits ?? providerUnits(world, meter);
  const numbers = { ledgerUnits, counterUnits: counters.of(id), sentUnits, meterUnits };
  const actor = actors.find(({ accountId }) => accountId === meter.accountId);
  const name = `${actor?.name} ${feature} ${cycle} ${agreementId}`;
  const describe = (): string => `${name}: ${JSON.stringify(numbers)}`;
  checkInvariant(numbers.counterUnits === ledgerUnits, "final counters match the ledger", describe);
  if (agreementId === null) {
    const customerId = actor?.customer?.customerId ?? "";
    // The total can be negative. If written-off usage moves to a billing agreement that was discovered later, the
    // write-off's negative entry stays on this meter and opens a review.
    const isRight =
      ledgerUnits === 0 ||
      hasOnlyUnbillableUsage(world, id, customerId) ||
      (ledgerUnits < 0 && isReviewed(world, id, ledgerUnits));
    checkInvariant(isRight, "all usage is eventually assigned to an agreement", describe);
    return;
  }
  if (stripeUnits !== null && outboxOf(world, id)?.pause === null) {
    checkInvariant(stripeUnits === sentUnits, "Stripe has exactly what it accepted", describe);
    const isOpen = world.clock.nowMs() < meter.cycleEndMs + STRIPE_GRACE_MS;
    if (isOpen && stripeUnits > ledgerUnits)
      return checkInvariant(
        stripeUnits - ledgerUnits <= refundedUnits(world, id),
        "only a refund leaves Stripe ahead",
        describe,
      );
  }
  // A carried-over credit can make an open meter's total negative. The meter then reports 0.
  const expectedUnits = isClosed(world, meter) ? ledgerUnits : Math.max(0, ledgerUnits);
  // Kinde rejects a total of 0, so a meter that had usage cannot go below 1.
  const isLowest = expectedUnits === 0 && meterUnits === 1 && world.provider.find(agreementId) !== null;
  const isEqual = sentUnits === expectedUnits && (meterUnits === expectedUnits || isLowest);
  // A trial is not invoiced, so a third party's write to it may stay.
  const isUnwritten = meterUnits === 0 || world.provider.isWrittenByOthers(agreementId, feature);
  if (sentUnits === 0 && isUnwritten && isInHiddenTrial(world, id)) return;
  if (sentUnits === ledgerUnits && isSellersMeter(world, id)) return;
  if (isEqual || (isClosed(world, meter) && isReviewed(world, id, ledgerUnits, sentUnits))) return;
  checkInvariant(false, "final ledger, reported and meter totals match", describe);
}

function refundedUnits({ checks }: SimulatedWorld, meterId: string): number {
  const entries = [...checks.mirror.rows("entries").values()].filter((row) => row["meterId"] === meterId);
  return entries.reduce((sum, { units }) => sum - Math.min(0, units as number), 0);
}

/**
 * Returns the provider's total for this meter's cycle, or the total that Holdfast stores if the account has no
 * provider.
 */
function providerUnits({ provider, checks }: SimulatedWorld, meter: MeterRow): number {
  const agreement = provider.find(meter.agreementId ?? "");
  if (agreement !== null) {
    // A cycle spans a hidden trial's end if its agreement ends before Holdfast learns of it. The first paid period then
    // has the meter's total, which is right only if the meter has no usage from the trial.
    const { trialStartMs, anchorMs, endedAtMs } = agreement;
    const spansTrialEnd =
      trialStartMs !== undefined && meter.cycleStartMs < anchorMs && anchorMs < meter.cycleEndMs;
    const entries = [...checks.mirror.rows("entries").values()].filter(
      ({ meterId }) => meterId === meter._id,
    );
    if (
      spansTrialEnd &&
      endedAtMs !== null &&
      entries.length > 0 &&
      entries.every(({ atMs }) => (atMs as number) >= anchorMs)
    )
      return provider.totalAt(agreement, meter.feature, anchorMs) ?? 0;
    // A period that does not start with the cycle overlaps another cycle, and counts for those that wrote to it.
    const atMs = Math.max(agreement.trialStartMs ?? agreement.anchorMs, meter.cycleStartMs);
    const records = provider.recordsAt(agreement, meter.feature, atMs);
    const isOwn = records.some(
      ({ cycleStartMs, usedAtMs }) =>
        cycleStartMs === meter.cycleStartMs ||
        (usedAtMs >= meter.cycleStartMs && usedAtMs < meter.cycleEndMs),
    );
    if (!isOwn) return 0;
    // A trial is not invoiced, so a later cycle within it may replace the total that this cycle ended with.
    if (agreement.trialStartMs !== undefined && meter.cycleEndMs < agreement.anchorMs)
      return records.findLast(({ usedAtMs }) => usedAtMs < meter.cycleEndMs)?.totalAfterUnits ?? 0;
    return provider.totalAt(agreement, meter.feature, atMs) ?? 0;
  }
  const fixed = [...checks.mirror.rows("fixedTotals").values()].find(({ meterId }) => meterId === meter._id);
  return (fixed?.["totalUnits"] ?? 0) as number;
}

function isClosed({ provider, clock, checks }: SimulatedWorld, meter: MeterRow): boolean {
  // Holdfast, not the provider, ends a customer's link to Stripe. So the end time is only in Holdfast's `agreements`
  // row.
  const link = [...checks.mirror.rows("agreements").values()].find(
    (row) => row["provider"] === "stripe" && row["agreementId"] === meter.agreementId,
  );
  const endedAtMs =
    provider.find(meter.agreementId!)?.endedAtMs ?? (link?.["untilMs"] as number | null | undefined) ?? null;
  return meter.cycleEndMs <= clock.nowMs() || (endedAtMs !== null && endedAtMs <= clock.nowMs());
}

interface ReviewRow extends Row {
  readonly status: string;
  readonly detail: string;
  readonly late: {
    readonly ledgerUnits: number;
    readonly lateUnits: number;
    readonly acceptedUnits?: number;
  } | null;
}

/**
 * Whether the meter has an open review, or a review that was decided for exactly this total or difference. A decision
 * about other numbers does not count.
 */
function isReviewed(
  { checks }: SimulatedWorld,
  meterId: string,
  ledgerUnits: number,
  sentUnits = 0,
): boolean {
  const reviews = [...checks.mirror.rows("reviews").values()] as ReviewRow[];
  return reviews
    .filter(({ subject, status }) => subject === meterId && status !== "withdrawn")
    .some(
      ({ status, late, detail, decision }) =>
        status === "open" ||
        late?.ledgerUnits === ledgerUnits ||
        (late !== null &&
          (late.acceptedUnits ?? 0) + (decision === "accept" ? late.lateUnits : 0) ===
            ledgerUnits - sentUnits) ||
        (late === null && detail.endsWith(`the ledger ${ledgerUnits.toLocaleString("en-US")}`)),
    );
}

function checkActor(world: SimulatedWorld, actor: SimulatedAccount): void {
  const { accountId, customer, name } = actor;
  if (customer === null) return;
  const { mirror } = world.checks;
  const account = mirror.rows("accounts").get(accountId)!;
  const current = world.provider.current(customer);
  if (current === null) {
    const isOpen = account["cycleAnchorFrozenAtMs"] === null;
    return checkInvariant(isOpen, "a customer without a plan keeps its cycle anchor open", () =>
      JSON.stringify(account),
    );
  }
  const describe = (what: unknown) => () =>
    `${name}: ${JSON.stringify(what)}, at the provider ${JSON.stringify(current)}`;
  checkInvariant(
    account["planKey"] === current.planKey,
    "the final plan matches the provider",
    describe(account),
  );
  const agreements = [...mirror.rows("agreements").values()].filter((row) => row["accountId"] === accountId);
  const inForce = agreements.filter(({ untilMs }) => untilMs === null).map(({ agreementId }) => agreementId);
  checkInvariant(
    JSON.stringify(inForce) === JSON.stringify([current.id]),
    "the final agreement matches the provider",
    describe(agreements),
  );
  const plan = world.provider.catalogue.plans.find(({ key }) => key === current.planKey)!;
  for (const feature of FEATURES) {
    const limit = [...mirror.rows("limits").values()].find(
      (row) => row["accountId"] === accountId && row["feature"] === feature,
    );
    const units = plan.features.find(({ key }) => key === feature)!.limit;
    checkInvariant(limit?.["limitUnits"] === units, "the final limit matches the plan", describe(limit));
  }
  checkCredits(world, actor, customer);
}

/**
 * Checks that each month's credits match the month's highest plan. The credits may be lower if a webhook was lost,
 * because Holdfast may never have learned of a plan that lasted only seconds.
 */
function checkCredits(
  world: SimulatedWorld,
  { accountId, name }: SimulatedAccount,
  { customerId }: Customer,
): void {
  const { checks, webhookSender, clock } = world;
  const granted = new SumsByKey();
  granted.add(periodAt(clock.nowMs()), 0);
  for (const row of checks.mirror.rows("credits").values()) {
    if (row["accountId"] !== accountId || row["reason"] !== "grant") continue;
    granted.add(row["period"] as string, row["units"] as number);
  }
  for (const period of granted.names()) {
    const units = granted.of(period);
    const most = bestAllowance(world, customerId, period);
    const isRight = webhookSender.lost > 0 ? units <= most : units === most;
    checkInvariant(
      isRight,
      "final credits match the month's highest plan",
      () => `${name} ${period}: ${units} granted, the highest plan grants ${most}`,
    );
  }
}

function bestAllowance({ provider }: SimulatedWorld, customerId: string, period: string): number {
  const { startMs, endMs } = cycleByName(null, period)!;
  const plans = provider.agreements.filter(
    (one) =>
      one.customerId === customerId &&
      one.startedAtMs < endMs &&
      (one.endedAtMs === null || one.endedAtMs > startMs),
  );
  // A customer without a plan gets the free plan's credits.
  const planKeys = [provider.catalogue.signUpPlan, ...plans.map(({ planKey }) => planKey)];
  return Math.max(...planKeys.map((planKey) => DEFAULT_ALLOWANCES.unitsByPlan[planKey]!));
}
