import { capIdentity } from "../../../lib/rules/gate/caps.ts";
import type { Cap } from "../../../lib/rules/gate/types.ts";
import type { Metadata } from "../../../lib/rules/usage/metadata.ts";
import type { BalanceRow } from "./gate-rows.ts";
import type { DatabaseMirror, Row } from "./mirror.ts";
import type { SumsByKey } from "./sums.ts";
import { checkInvariant } from "./violation.ts";

/*
 * Checks each admission against its limit, caps and grants. An admission reads those rows in the transaction that
 * stores its hold, so they can be checked right after that commit. The checks reimplement the gate's rules, so that a
 * bug in the gate is not repeated in its check.
 */

/** The units that the gate admitted for a new job, a job extension or a usage event. */
export interface Admission {
  readonly id: string;
  readonly accountId: string;
  readonly feature: string;
  readonly metadata: Metadata | undefined;
  /** Null for an extension, which does not store its time. */
  readonly atMs: number | null;
  /**
   * When an event was stored. An enforced event is checked against the caps in effect at that time, whatever date the
   * event has.
   */
  readonly storedAtMs?: number;
  /**
   * A hold only reserves units, while the three kinds of usage event spend them at once. Only an event sent with a
   * service key can be backdated into an earlier cap window.
   */
  readonly kind: "hold" | "enforced" | "unenforced" | "backdated";
  readonly units: number;
  readonly budget: BalanceRow;
  /** The units taken from each budget, grant and cap window, by row ID. */
  readonly taken: SumsByKey;
}

/** The longest delay between an event's time and its arrival for which the event can still open an hourly cap window. */
const DELIVERY_MS_MAX = 30_000;

interface Pricing {
  readonly included?: Record<string, number>;
  readonly caps?: readonly Cap[];
  readonly limits?: Record<string, number | null>;
}

/**
 * Checks that an admission fits its limit, grants and caps. `later` has the units that the same commit spent from each
 * row after this admission.
 */
export function checkAdmission(mirror: DatabaseMirror, admission: Admission, later: SumsByKey): void {
  const { id, accountId, feature, metadata, atMs, kind, units, budget, taken } = admission;
  // Skip the check if a scheduled plan change may be in effect, because the account's row may not show it yet. The
  // billing model in judge/ covers those admissions.
  const nextPlanAtMs = mirror.rows("accounts").get(accountId)!["nextPlanAtMs"] as number | undefined;
  const latestMs = Math.max((atMs ?? Infinity) + DELIVERY_MS_MAX, admission.storedAtMs ?? 0);
  if (nextPlanAtMs !== undefined && nextPlanAtMs <= latestMs) return;
  const isChecked = kind === "hold" || kind === "enforced";
  const fits = (row: BalanceRow, size: number | null, rule: string, countsHolds = kind === "hold"): void => {
    const sum = row.usedUnits + (countsHolds ? row.heldUnits : 0) - later.of(row._id);
    checkInvariant(
      size === null || sum <= size,
      rule,
      () => `${sum} of ${size} with ${id}: ${JSON.stringify(row)}`,
    );
  };
  const rowsOf = (table: string): BalanceRow[] =>
    [...taken.names()].flatMap(
      (name) => (taken.of(name) > 0 && mirror.rows(table).get(name)) || [],
    ) as BalanceRow[];
  const isOpen = (row: Row, endMs: unknown): boolean =>
    row["accountId"] === accountId &&
    row["feature"] === feature &&
    (atMs === null || endMs === null || atMs < (endMs as number));
  const isUsable = (grant: Row): boolean =>
    grant["revokedAtMs"] === null && isOpen(grant, grant["expiresAtMs"]);

  const budgetUnits = taken.of(budget._id);
  const planUnits = limitOf(mirror, accountId, feature);
  // Trust the budget's rolled-over units here, because the billing model in judge/ checks them.
  const limitUnits = planUnits && planUnits + ((budget["rolledUnits"] as number | undefined) ?? 0);
  if (isChecked && budgetUnits > 0) {
    checkInvariant(limitUnits !== undefined, "a hold requires a known limit", () => id);
    fits(budget, limitUnits ?? null, "used + held is within the limit it was checked against");
  }
  for (const grant of rowsOf("grants")) {
    checkInvariant(
      isUsable(grant),
      "only open grants pay",
      () => `${id} at ${atMs}: ${JSON.stringify(grant)}`,
    );
    fits(grant, grant["units"] as number, "used + held is within the grant");
  }
  if (isChecked && limitUnits !== null) {
    // The holds on one balance (the budget or a grant) can exceed its remaining units, but the other balances must then
    // cover the difference.
    const spare = (row: BalanceRow, size: number): number =>
      Math.max(0, size - row.usedUnits + later.of(row._id)) - row.heldUnits;
    const grants = [...mirror.rows("grants").values()].filter(isUsable) as BalanceRow[];
    const spareUnits = grants.reduce(
      (sum, grant) => sum + spare(grant, grant["units"] as number),
      spare(budget, limitUnits ?? 0),
    );
    checkInvariant(
      spareUnits >= 0,
      "the limit and the grants cover all holds",
      () => `${id} leaves ${spareUnits}`,
    );
  }
  if (kind === "backdated") {
    // Check only that each window covers the event's time. Only the billing model in judge/ knows which caps applied at
    // that time.
    for (const window of rowsOf("capWindows")) {
      const isThen =
        (window["startMs"] as number) <= atMs! + DELIVERY_MS_MAX && isOpen(window, window["endMs"]);
      checkInvariant(
        isThen,
        "a backdated event counts in the window of its time",
        () => `${id} at ${atMs}: ${JSON.stringify(window)}`,
      );
    }
    return;
  }
  for (const cap of includedUnitsAndCapsOf(mirror, accountId, feature).caps) {
    const value = metadata?.[cap.by ?? ""] ?? null;
    const window = rowsOf("capWindows").find(
      (row) => row["cap"] === capIdentity(cap) && row["value"] === value && isOpen(row, row["endMs"]),
    );
    checkInvariant(
      taken.of(window?._id ?? "") === (cap.counts === "plan" ? budgetUnits : units),
      "usage counts against the open window of every cap",
      () => `${id} took ${units} at ${atMs} under ${JSON.stringify(cap)}: ${JSON.stringify(window)}`,
    );
    const size = cap.overrides?.find((override) => override.value === value)?.units ?? cap.units;
    if (isChecked && window !== undefined)
      fits(window, size, "used + held is within the cap", kind === "hold" || cap.counts !== "plan");
  }
}

/** Returns a feature's included units and caps. The customer's own settings override its local plan's. */
export function includedUnitsAndCapsOf(
  mirror: DatabaseMirror,
  accountId: string,
  feature: string,
): { includedUnits: number; caps: Cap[] } {
  const own = mirror.rows("accounts").get(accountId) as Pricing;
  const plan = planOf(mirror, accountId);
  const caps = [...(plan?.caps ?? []), ...(own.caps ?? [])].filter((cap) => cap.feature === feature);
  return {
    includedUnits: own.included?.[feature] ?? plan?.included?.[feature] ?? 0,
    caps: [...new Map(caps.map((cap) => [cap.key, cap])).values()],
  };
}

/** Returns an account's limit for a feature: null if it is unlimited, and undefined if no limit is known. */
function limitOf(mirror: DatabaseMirror, accountId: string, feature: string): number | null | undefined {
  const find = (table: string): Row | undefined =>
    [...mirror.rows(table).values()].find(
      (row) => row["accountId"] === accountId && row["feature"] === feature && row["readAtMs"] !== null,
    );
  const isLocal = mirror.rows("accounts").get(accountId)!["provider"] === "fixed";
  const row = find(isLocal ? "fixedLimits" : "limits");
  // Add-ons raise a limit by an amount that only the billing model in judge/ knows. They leave a customer's own 0.
  const hadAddOns = mirror.rows("accounts").get(accountId)!["hadAddOns"] && planOf(mirror, accountId);
  if (hadAddOns && row?.["limitUnits"] !== 0) return null;
  return row ? (row["limitUnits"] as number | null) : planOf(mirror, accountId)?.limits?.[feature];
}

function planOf(mirror: DatabaseMirror, accountId: string): Pricing | undefined {
  const planKey = mirror.rows("accounts").get(accountId)?.["localPlanKey"];
  return [...mirror.rows("plans").values()].find(({ key }) => key === planKey) as Pricing | undefined;
}
