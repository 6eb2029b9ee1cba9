import { UNITS_MAX } from "../shared/units.ts";
import { sumUnits } from "./audit.ts";
import type { Balance, Budget, Cap, CapView, GrantId, QuotaNumbers, Slice, WindowId } from "./types.ts";

/** The only module that compares a request with what an account may use. */

export interface GrantBalance extends Balance {
  readonly id: GrantId;
  readonly units: number;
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

/** What pays for one feature and what restricts it, apart from the plan's limit. */
export interface Sources {
  readonly budget: Budget;
  /** Units per cycle that are not billed. Null if the plan and the customer set none. */
  readonly includedUnits: number | null;
  readonly isPriced: boolean;
  /** Open grants: soonest expiry first, then oldest. */
  readonly grants: readonly GrantBalance[];
  readonly windows: readonly CapWindow[];
}

export interface Quota extends Sources {
  /** Null means unlimited. */
  readonly limitUnits: number | null;
}

/** Units from one payer: a grant, or else the budget. */
export type Portion = Pick<Slice, "units" | "grantId">;

/** The caller adds `earliestLeaseExpiresAtMs` to `held_by_running_jobs`, because that needs another read. */
export type QuotaRefusal =
  | (QuotaNumbers & { readonly code: "limit_reached" })
  | (QuotaNumbers & { readonly code: "held_by_running_jobs" });

export interface QuotaRequest {
  readonly units: number;
  /** The smallest acceptable amount. Defaults to `units`. */
  readonly acceptUnits?: number | null;
  /** The hold of the job that asks for more. No other job's end releases it. */
  readonly ownSlices?: readonly Slice[];
}

export type QuotaDecision =
  | { readonly kind: "granted"; readonly portions: Portion[] }
  | { readonly kind: "refused"; readonly refusal: QuotaRefusal };

/** Never below zero: a limit can be lowered, and unenforced events can overdraw a balance. */
export function remainingUnits(units: number, { usedUnits, heldUnits }: Balance): number {
  return Math.max(0, units - usedUnits - heldUnits);
}

/** The largest request that would be granted. Null if nothing restricts it. */
export function freeUnitsOf(quota: Quota): number | null {
  return quota.limitUnits === null && quota.windows.length === 0 ? null : available(quota);
}

export function prepaidUnitsOf(grants: readonly Omit<GrantBalance, "id">[]): number {
  return Math.min(
    UNITS_MAX,
    sumUnits(grants.map((grant) => ({ units: remainingUnits(grant.units, grant) }))),
  );
}

/** Whether a cap counts units from this payer. */
export function capCounts({ counts }: Cap, { grantId }: Portion): boolean {
  return counts !== "plan" || grantId === undefined;
}

export function decideQuota(quota: Quota, request: QuotaRequest, nextCycleStartMs: number): QuotaDecision {
  const neededUnits = request.acceptUnits ?? request.units;
  const portions = allocate(quota, request.units);
  const freeUnits = sumUnits(portions);
  if (freeUnits >= neededUnits) return { kind: "granted", portions };

  const released = withoutOtherHolds(quota, request.ownSlices ?? []);
  const fitsLater = available(released) >= neededUnits;
  const blocking = blockingWindow(fitsLater ? quota : released, neededUnits);
  const window = quota.windows.find(({ cap }) => cap === blocking?.cap);
  const refusal: QuotaRefusal = {
    code: fitsLater ? "held_by_running_jobs" : "limit_reached",
    requestedUnits: request.units,
    usedUnits: quota.budget.usedUnits,
    heldUnits: quota.budget.heldUnits,
    limitUnits: quota.limitUnits ?? UNITS_MAX,
    freeUnits,
    nextCycleStartMs,
    ...(quota.grants.length > 0 && { prepaidUnits: prepaidUnitsOf(quota.grants) }),
    ...(window && { cap: viewCap(window), resetsAtMs: window.endMs }),
  };
  return { kind: "refused", refusal };
}

/**
 * The payers of usage that has already happened, so that nothing can refuse it. Caps that count everything are ignored,
 * because they would move units from a grant to the bill. What no payer covers overdraws the budget.
 */
export function allocateUnenforced(quota: Quota, units: number): Portion[] {
  const windows = quota.windows.filter(({ cap }) => cap.counts === "plan");
  const portions = allocate({ ...quota, windows }, units);
  const excessUnits = units - sumUnits(portions);
  return excessUnits === 0 ? portions : [...portions, { units: excessUnits }];
}

export function viewCap({ cap, value, units, usedUnits, heldUnits }: CapWindow): CapView {
  const { key, per, by, counts = "all" } = cap;
  return { key, per, counts, ...(by !== undefined && { by, value }), units, usedUnits, heldUnits };
}

/** Up to `units`, in the order of payment: included units, grants, then the rest of the limit. */
function allocate(quota: Quota, units: number): Portion[] {
  let wantedUnits = units;
  let budgetUnits = remainingUnits(quota.limitUnits ?? UNITS_MAX, quota.budget);
  for (const window of quota.windows) {
    const freeUnits = remainingUnits(window.units, window);
    if (window.cap.counts === "plan") budgetUnits = Math.min(budgetUnits, freeUnits);
    else wantedUnits = Math.min(wantedUnits, freeUnits);
  }
  const firstUnits = Math.min(budgetUnits, unitsBeforeGrants(quota));
  const payers: Portion[] = [
    { units: firstUnits },
    ...quota.grants.map((grant) => ({ units: remainingUnits(grant.units, grant), grantId: grant.id })),
    { units: budgetUnits - firstUnits },
  ];
  const portions: Portion[] = [];
  for (const payer of payers) {
    const takenUnits = Math.min(wantedUnits, payer.units);
    if (takenUnits > 0) portions.push({ ...payer, units: takenUnits });
    wantedUnits -= takenUnits;
  }
  return portions;
}

/** The part of the limit that costs the customer nothing. */
function unitsBeforeGrants({ includedUnits, limitUnits, isPriced, budget }: Quota): number {
  if (includedUnits === null) return limitUnits === null || isPriced ? 0 : limitUnits;
  return Math.max(0, includedUnits - (budget.includedUnits ?? 0) - budget.heldUnits);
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
    budget: holding(quota.budget, ({ grantId }) => grantId === undefined),
    grants: quota.grants.map((grant) => holding(grant, ({ grantId }) => grantId === grant.id)),
    windows: quota.windows.map((window) =>
      holding(window, ({ windowIds = [] }) => windowIds.some((id) => id === window.id)),
    ),
  };
}

/** Of the windows that are too small on their own, the one that resets last. None if the request fails without caps too. */
function blockingWindow(quota: Quota, neededUnits: number): CapWindow | undefined {
  const fits = (windows: CapWindow[]): boolean => available({ ...quota, windows }) >= neededUnits;
  if (!fits([])) return undefined;
  return quota.windows.filter((window) => !fits([window])).toSorted((a, b) => b.endMs - a.endMs)[0];
}
