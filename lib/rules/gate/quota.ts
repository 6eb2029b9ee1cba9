import { UNITS_MAX } from "../../shared/units.ts";
import { sumUnits } from "./audit.ts";
import type {
  Balance,
  Budget,
  Cap,
  CapView,
  GrantId,
  QuotaNumbers,
  Slice,
  WaitOptions,
  WindowId,
} from "./types.ts";

/** The only module that compares a request with what an account may use. */

export interface GrantBalance extends Balance {
  readonly id: GrantId;
  readonly units: number;
  /** False for a grant that has ended, but is still listed because its holds exceed its remaining units. */
  readonly isOpen: boolean;
}

/** The current window of one cap, for one metadata value. */
export interface CapWindow extends Balance {
  /** Null until the first use opens the window. */
  readonly id: WindowId | null;
  readonly cap: Cap;
  readonly value: string | null;
  readonly units: number;
  readonly startMs: number;
  readonly endMs: number;
}

/** The sources that pay for one feature and the caps that restrict it, apart from the plan's limit. */
export interface QuotaSources {
  readonly budget: Budget;
  /** Units per cycle that are not billed. Null if the plan and the customer set none. */
  readonly includedUnits: number | null;
  /**
   * False if the current terms define no included units. Any included units then come from an earlier plan or from
   * rollover.
   */
  readonly listsIncluded?: boolean;
  readonly isPriced: boolean;
  /** Soonest expiry first, then oldest. */
  readonly grants: readonly GrantBalance[];
  readonly windows: readonly CapWindow[];
  /** The `excessUnits` of ended cycles and of other cap windows, whose running jobs need that much from the grants. */
  readonly otherExcessUnits?: number;
}

export interface Quota extends QuotaSources {
  /** Null means unlimited. */
  readonly limitUnits: number | null;
}

/** The part of a hold that is reserved in one grant. Without `grantId`, it is reserved in the budget. */
export type HoldPortion = Pick<Slice, "units" | "grantId">;

/**
 * A refusal for lack of quota. A `held_by_running_jobs` refusal has no `earliestLeaseExpiresAtMs` yet. The caller adds
 * that field, because it needs another database read.
 */
export type QuotaRefusal =
  | (QuotaNumbers & { readonly code: "limit_reached" })
  | (QuotaNumbers & { readonly code: "held_by_running_jobs" });

export interface QuotaRequest extends WaitOptions {
  readonly units: number;
  /** The smallest acceptable amount. Defaults to `units`. */
  readonly acceptUnits?: number | null;
  /** Work that costs nothing runs without a hold instead of being refused. */
  readonly allowEmptyHold?: boolean;
  /** The existing hold of a job that requests an extension. Waiting for other jobs to end does not release this hold. */
  readonly ownSlices?: readonly Slice[];
  /** What the other running jobs mean for a caller with `wait`. It is read only if the full hold does not fit. */
  readonly others?: OtherJobs;
}

export interface OtherJobs {
  /** The holds that the caller does not wait for, unless even its smallest hold does not fit. */
  readonly lastingSlices: readonly Slice[];
  /** Whether a hold below `wait.safeUnits` is granted now, after another call has ended, or not in this cycle. */
  readonly partialHolds: "allowed" | "later" | "refused";
}

export type QuotaDecision =
  | { readonly kind: "granted"; readonly portions: HoldPortion[] }
  | { readonly kind: "refused"; readonly refusal: QuotaRefusal };

/**
 * Returns the units that are neither used nor held. The result is at least 0, because a limit can be lowered and
 * unenforced events can overdraw a balance.
 */
export function remainingUnits(units: number, { usedUnits, heldUnits }: Balance): number {
  return Math.max(0, units - usedUnits - heldUnits);
}

/** Returns the units that a settlement can draw on, ignoring holds. */
export function unspentUnits(units: number, { usedUnits }: Balance): number {
  return Math.max(0, units - usedUnits);
}

/**
 * Returns how far the holds on a budget, grant or cap window exceed its unspent units. This happens when other usage
 * spends held units. The jobs with those holds will need capacity elsewhere.
 */
export function excessUnits(units: number, balance: Balance): number {
  return Math.max(0, balance.heldUnits - unspentUnits(units, balance));
}

/** The largest request that would be granted. Null if nothing restricts it. */
export function freeUnitsOf(quota: Quota): number | null {
  return quota.limitUnits === null && quota.windows.length === 0 ? null : available(quota);
}

/** Returns what `freeUnitsOf` would return if no job held anything. */
export function freeUnitsWithoutHolds(quota: Quota): number | null {
  return freeUnitsOf(withoutOtherHolds(quota, []));
}

export function prepaidUnitsOf(grants: readonly GrantBalance[]): number {
  const netUnits = sumUnits(
    grants.map((grant) => ({ units: freeInGrant(grant) - excessUnits(grant.units, grant) })),
  );
  return Math.max(0, Math.min(UNITS_MAX, netUnits));
}

/** Returns how much lower `freeUnitsOf` is than the budget, the cap windows and `prepaidUnitsOf` would suggest. */
export function setAsideUnitsOf(quota: Quota): number {
  const freeUnits = freeUnitsOf(quota);
  if (freeUnits === null) return 0;
  const grants = prepaidUnitsOf(quota.grants) > 0 ? quota.grants : [];
  const budget = { ...quota.budget, owedUnits: 0 };
  return available({ ...quota, budget, grants, otherExcessUnits: 0 }) - freeUnits;
}

function freeInGrant(grant: GrantBalance): number {
  return grant.isOpen ? remainingUnits(grant.units, grant) : 0;
}

/** Whether a cap counts this portion of a hold. A cap on the plan's units does not count units from a grant. */
export function countsTowardCap({ counts }: Cap, { grantId }: HoldPortion): boolean {
  return counts !== "plan" || grantId === undefined;
}

export function decideQuota(quota: Quota, request: QuotaRequest, nextCycleStartMs: number): QuotaDecision {
  const portions = allocate(quota, request.units);
  const freeUnits = sumUnits(portions);
  const { safeUnits = 0 } = request.wait ?? {};
  const partialHolds = freeUnits < safeUnits ? (request.others?.partialHolds ?? "allowed") : "allowed";
  const neededUnits = partialHolds === "refused" ? safeUnits : unitsAlone(quota, request, freeUnits);
  if (partialHolds === "allowed" && freeUnits >= smallestGrant(request, neededUnits))
    return { kind: "granted", portions: takeUnitsInOrder(portions, usefulPart(request, freeUnits)) };
  if (request.allowEmptyHold) return { kind: "granted", portions: [] };

  const released = withoutOtherHolds(quota, request.ownSlices ?? []);
  const fitsLater = available(released) >= neededUnits;
  const blocking = blockingWindow(fitsLater ? quota : released, neededUnits);
  const window = quota.windows.find(({ cap }) => cap === blocking?.cap);
  const setAsideUnits = setAsideUnitsOf(quota);
  const refusal: QuotaRefusal = {
    code: fitsLater ? "held_by_running_jobs" : "limit_reached",
    // A request with `wait` is a model call, whose `units` Holdfast chose itself. Report the amount that would have been
    // enough instead, because that is what the customer needs to know.
    requestedUnits: request.wait === undefined ? request.units : neededUnits,
    usedUnits: quota.budget.usedUnits,
    heldUnits: quota.budget.heldUnits,
    limitUnits: quota.limitUnits ?? UNITS_MAX,
    freeUnits,
    nextCycleStartMs,
    ...(quota.grants.length > 0 && { prepaidUnits: prepaidUnitsOf(quota.grants) }),
    ...(setAsideUnits > 0 && { setAsideUnits }),
    ...(window && { cap: viewCap(window), resetsAtMs: window.endMs }),
  };
  return { kind: "refused", refusal };
}

/**
 * Returns the smallest hold that a caller with `wait` accepts instead of waiting for other jobs to end. That is 90% of
 * `aloneUnits`, the hold it would get if no other job ran. The hold must also be at least halfway between the caller's
 * minimum and `aloneUnits`, because with a long prompt, the last 10% can be the model's whole output.
 */
function smallestGrant({ units, acceptUnits }: QuotaRequest, aloneUnits: number): number {
  return aloneUnits - Math.min(aloneUnits / 10, (aloneUnits - (acceptUnits ?? units)) / 2);
}

function usefulPart({ units, acceptUnits, wait }: QuotaRequest, freeUnits: number): number {
  if (wait?.usefulUnits === undefined || freeUnits >= wait.belowUnits) return freeUnits;
  const fits = (each: number): boolean =>
    Number.isInteger(each) && each >= (acceptUnits ?? units) && each <= freeUnits;
  return wait.usefulUnits.findLast(fits) ?? freeUnits;
}

/**
 * For a caller that can wait for other jobs (`wait`), returns the hold that it would get if no other job ran. For any
 * other caller, returns the smallest hold that the caller accepts.
 */
function unitsAlone(quota: Quota, request: QuotaRequest, freeUnits: number): number {
  const { units, acceptUnits, wait } = request;
  const acceptedUnits = acceptUnits ?? units;
  if (wait === undefined || freeUnits >= wait.belowUnits) return acceptedUnits;
  const alone = withoutOtherHolds(quota, request.others?.lastingSlices ?? []);
  // The counters of other cycles and windows do not show whether their jobs end soon, so nobody waits for them.
  const aloneUnits = usefulPart(request, available({ ...alone, otherExcessUnits: quota.otherExcessUnits }));
  return Math.max(acceptedUnits, Math.min(wait.belowUnits, aloneUnits));
}

export function viewCap({ cap, value, units, usedUnits, heldUnits }: CapWindow): CapView {
  const { key, per, by, counts = "all" } = cap;
  return { key, per, counts, ...(by !== undefined && { by, value }), units, usedUnits, heldUnits };
}

/** Reserves up to `units` in the order of payment: included units, grants, then the rest of the limit. */
function allocate(quota: Quota, units: number): HoldPortion[] {
  const { budget, grants } = quota;
  const limitUnits = quota.limitUnits ?? UNITS_MAX;
  let wantedUnits = units;
  let budgetUnits = remainingUnits(limitUnits, budget);
  let heldExcessUnits = excessUnits(limitUnits, budget);
  for (const window of quota.windows) {
    const freeUnits = remainingUnits(window.units, window);
    if (window.cap.counts === "plan") {
      budgetUnits = Math.min(budgetUnits, freeUnits);
      heldExcessUnits = Math.max(heldExcessUnits, excessUnits(window.units, window));
    } else wantedUnits = Math.min(wantedUnits, freeUnits);
  }
  for (const grant of grants) heldExcessUnits += excessUnits(grant.units, grant);
  const hasPlanCap = quota.windows.some(({ cap }) => cap.counts === "plan");
  const firstUnits = Math.min(budgetUnits, freeUnitsBeforeGrants(quota, hasPlanCap, budget.heldUnits));
  const { inGrants, standInUnits } = leaveRoomForOtherJobs(quota);
  const restUnits = Math.min(budgetUnits, remainingUnits(limitUnits - standInUnits, budget)) - firstUnits;
  const rows: HoldPortion[] = [{ units: firstUnits }, ...inGrants, { units: Math.max(0, restUnits) }];
  return takeUnitsInOrder(rows, Math.min(wantedUnits, sumUnits(rows) - heldExcessUnits));
}

/**
 * Returns what is free in each grant after `otherExcessUnits`. If this cycle has already spent the grants that those
 * jobs need, `standInUnits` of its limit take their place.
 */
function leaveRoomForOtherJobs(quota: Quota): { inGrants: HoldPortion[]; standInUnits: number } {
  let neededUnits = quota.otherExcessUnits ?? 0;
  const inGrants = quota.grants.map((grant) => {
    const leftUnits = Math.min(neededUnits, freeInGrant(grant));
    neededUnits -= leftUnits;
    return { units: freeInGrant(grant) - leftUnits, grantId: grant.id };
  });
  return { inGrants, standInUnits: owedAfter(quota.budget, neededUnits) };
}

/** Returns a budget's `owedUnits` after earlier jobs have lacked `units`. A cycle owes at most what grants paid for it. */
export function owedAfter({ owedUnits = 0, prepaidUnits = 0 }: Budget, units: number): number {
  return Math.max(0, owedUnits + Math.min(units, Math.max(0, prepaidUnits - owedUnits)));
}

/** Takes up to `units` from the rows in order, using up each row before the next. Returns the amount taken from each. */
export function takeUnitsInOrder<Row extends { readonly units: number }>(
  rows: readonly Row[],
  units: number,
): Row[] {
  const taken: Row[] = [];
  let wantedUnits = units;
  for (const row of rows) {
    const takenUnits = Math.min(wantedUnits, row.units);
    if (takenUnits <= 0) continue;
    taken.push({ ...row, units: takenUnits });
    wantedUnits -= takenUnits;
  }
  return taken;
}

/**
 * Returns the part of the limit that costs the customer nothing, and so is used before grants. `hasPlanCap` means that a
 * cap counts only the plan's units. The caller applies that cap.
 */
export function freeUnitsBeforeGrants(
  { includedUnits, listsIncluded = true, limitUnits, isPriced, budget }: Omit<Quota, "grants" | "windows">,
  hasPlanCap: boolean,
  heldUnits: number = 0,
): number {
  const hasIncluded = listsIncluded && includedUnits !== null;
  if (!hasIncluded && !isPriced && (limitUnits !== null || hasPlanCap)) return limitUnits ?? UNITS_MAX;
  return Math.max(0, (includedUnits ?? 0) - (budget.includedUnits ?? 0) - heldUnits);
}

function available(quota: Quota): number {
  return sumUnits(allocate(quota, UNITS_MAX));
}

/** The quota if all other running jobs ended without using anything. */
function withoutOtherHolds(quota: Quota, own: readonly Slice[]): Quota {
  const holding = <Row extends Balance>(row: Row, isOwn: (slice: Slice) => boolean): Row => ({
    ...row,
    heldUnits: sumUnits(own.filter(isOwn)),
  });
  return {
    ...quota,
    otherExcessUnits: 0,
    budget: holding(quota.budget, ({ grantId }) => grantId === undefined),
    grants: quota.grants.map((grant) => holding(grant, ({ grantId }) => grantId === grant.id)),
    windows: quota.windows.map((window) =>
      holding(window, ({ windowIds = [] }) => windowIds.some((id) => id === window.id)),
    ),
  };
}

/**
 * Returns the cap window to name in a refusal. If several windows would each block the request, it returns the one that
 * resets last. Returns undefined if the request would fail even without caps.
 */
function blockingWindow(quota: Quota, neededUnits: number): CapWindow | undefined {
  const fits = (windows: CapWindow[]): boolean => available({ ...quota, windows }) >= neededUnits;
  if (!fits([])) return undefined;
  return quota.windows.filter((window) => !fits([window])).toSorted((a, b) => b.endMs - a.endMs)[0];
}
