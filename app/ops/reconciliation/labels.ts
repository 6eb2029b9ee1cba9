import { formatTotal, multiplyPrice } from "../../../lib/rules/billing/money.ts";
import { sumByKey } from "../../../lib/rules/dashboard/totals.ts";
import type { EvidenceStatus, ReconciliationVerdict } from "../../../lib/rules/metering/reconcile.ts";
import { needsAttention, type MeterSyncState } from "../../../lib/rules/metering/standing.ts";
import type { FormatFigure } from "../../components/billing/use-features.ts";
import type { Tone } from "../../components/ui/badge.tsx";
import type { PlanNameLookup } from "../../components/billing/plans.ts";
import { formatCount, formatUnits } from "../../components/ui/format.ts";

/** The labels and texts of the reconciliation screens. */

interface MeterName {
  readonly feature: string;
  readonly cycle: string;
  readonly agreementId: string | null;
  /** Omitted if the plan is unknown. */
  readonly planKey?: string | null;
}

export const METER_STATUS_LABELS: Record<MeterSyncState, { name: string; tone: Tone }> = {
  proven: { name: "Verified", tone: "good" },
  repaired: { name: "Repaired", tone: "good" },
  confirmed: { name: "Reported", tone: "accent" },
  on_its_way: { name: "Pending", tone: "accent" },
  failing: { name: "Report failed", tone: "bad" },
  unreadable: { name: "Check failed", tone: "warn" },
  error: { name: "Repair failed", tone: "bad" },
  needs_review: { name: "Needs review", tone: "warn" },
  accepted: { name: "Accepted", tone: "neutral" },
  empty: { name: "Nothing to report", tone: "neutral" },
  kept_here: { name: "No provider meter", tone: "neutral" },
  unmetered: { name: "No agreement", tone: "neutral" },
};

/** The explanation of each meter status. */
const METER_STATUS_EXPLANATIONS: Record<MeterSyncState, string> = {
  proven: "The provider's meter matches the ledger.",
  repaired: "The meter was corrected and now matches the ledger.",
  confirmed: "The provider accepted the ledger's total. The next reconciliation will verify it.",
  on_its_way: "New usage is waiting to be reported, which normally takes a minute.",
  failing: "The last report failed and will be retried. If the meter closes first, a review is opened.",
  unreadable: "The meter could not be read. The next run will retry.",
  error: "The repair failed or could not be verified. The next run will retry.",
  needs_review:
    "The meter has a difference that cannot be corrected automatically, so an operator must review it.",
  accepted: "The meter has a difference, which an operator accepted.",
  empty: "There is no usage to report.",
  kept_here: "This usage is not sent to a billing provider. Its total is stored locally.",
  unmetered: "This usage was recorded without an active agreement and is not reported.",
};

/** Returns a meter's status as operators read it. A report without a response may have arrived, so it has not failed. */
export function describeMeterStatus({
  standing,
  hasLostWrite,
}: {
  standing: MeterSyncState;
  hasLostWrite: boolean;
}): { name: string; tone: Tone; about: string } {
  if (standing !== "failing" || !hasLostWrite)
    return { ...METER_STATUS_LABELS[standing], about: METER_STATUS_EXPLANATIONS[standing] };
  const about =
    "The result of the last report is not known yet. Holdfast retries until the provider confirms it.";
  return { name: "Not confirmed", tone: "warn", about };
}

export const RECONCILIATION_RESULT_TITLES: Record<EvidenceStatus, { title: string; tone: Tone }> = {
  proven: { title: "Verified: the meter matches the ledger", tone: "good" },
  kept_here: { title: "No provider meter: the local total matches the ledger", tone: "neutral" },
  repaired_and_confirmed: { title: "Repaired and verified", tone: "good" },
  error: { title: "Repair failed", tone: "bad" },
  needs_review: { title: "Sent for review", tone: "warn" },
  waiting: { title: "Waiting for Stripe to match the ledger", tone: "accent" },
  unreadable: { title: "The meter could not be read", tone: "warn" },
};

export const AT_MINIMUM_TITLE = "Verified: Kinde's meter cannot go below 1";

/** The title shown when reconciliation only had to send pending usage to the provider. */
export const PENDING_USAGE_REPORTED_TITLE = "Pending usage reported and verified";

/**
 * The title shown when reconciliation corrected the usage total that Holdfast stores. For an account without a
 * provider, only that total can be compared with the ledger.
 */
export const LOCAL_TOTAL_CORRECTED_TITLE = "Local total corrected";

export const VERDICT_TEXTS: Record<ReconciliationVerdict, string> = {
  match: "The meter matches the ledger. No action is required.",
  under_billed: "The meter is below the ledger (under-billed) and must be updated.",
  over_billed: "The meter is above the ledger (over-billed) and must be corrected.",
  copy_differed: "The local total differs from the ledger and must be corrected.",
  closed_cycle_drift: "The cycle is closed, so the meter cannot be changed. An operator must review it.",
  unreadable: "The meter could not be read and was left unchanged.",
};

/**
 * The verdict texts for a usage total that is kept only in Holdfast and is not billed by any provider. Older
 * reconciliation results recorded a difference in such a total as `under_billed` or `over_billed`.
 */
export const LOCAL_VERDICT_TEXTS: Record<ReconciliationVerdict, string> = {
  ...VERDICT_TEXTS,
  match: "The local total matches the ledger. There is no provider meter to verify.",
  under_billed: VERDICT_TEXTS.copy_differed,
  over_billed: VERDICT_TEXTS.copy_differed,
};

/** How many characters of a billing agreement's id are shown, which is enough to distinguish agreements. */
const AGREEMENT_CHARS = 6;

/**
 * Returns a label such as "Pro, agreement …4f2a1c", which names a billing agreement (subscription), if the account has
 * several meters for this feature and cycle, as after a plan change. Otherwise it returns null.
 */
export function agreementLabel(
  meter: MeterName,
  ofAccount: readonly MeterName[],
  planName: PlanNameLookup,
): string | null {
  const { feature, cycle, agreementId, planKey } = meter;
  const alike = ofAccount.filter((other) => other.feature === feature && other.cycle === cycle);
  if (alike.length < 2) return null;
  if (agreementId === null) return "no agreement";
  const mark = `agreement …${agreementId.slice(-AGREEMENT_CHARS)}`;
  return typeof planKey === "string" ? `${planName(planKey)}, ${mark}` : mark;
}

/** Formats a difference with an explicit sign, because the direction matters. */
export function formatDifference(units: number, figure: FormatFigure): string {
  if (units === 0) return "0";
  return `${units > 0 ? "+" : "−"}${figure(Math.abs(units))}`;
}

/** Returns the colour class for a difference. It is red only if pending usage does not explain the difference. */
export function differenceColourClass(units: number, standing: MeterSyncState): string {
  if (units === 0) return "text-good";
  return needsAttention(standing) ? "font-medium text-bad" : "text-muted";
}

/**
 * Summarizes what a run checked and what it found, problems first. If differences remain, `warning` replaces
 * "Succeeded".
 */
export function describeRunCounts(counts: Readonly<Record<string, number>>): {
  checked: string;
  found: string;
  warning?: string;
} {
  const of = (name: string) => counts[name] ?? 0;
  const checked = `${formatCount(of("accounts"), "account")}, ${formatCount(of("meters"), "meter")}`;
  const under = of("still_under_billed") - of("accepted_under_billed");
  const over = of("still_over_billed") - of("accepted_over_billed");
  const closed = of("closed_cycle_drift") - of("accepted_closed_cycle_drift");
  const found = [
    [under, "under-billed"],
    [over, "over-billed"],
    [closed, "closed with a difference"],
    [of("errors"), "not repaired"],
    [of("unreadable"), "failed to load"],
    [of("repaired"), "repaired"],
    [of("match"), "verified"],
    [
      of("accepted_under_billed") + of("accepted_over_billed") + of("accepted_closed_cycle_drift"),
      "accepted",
    ],
    [of("kept_here"), "without a provider meter"],
    [of("rebuilt"), "counters rebuilt"],
    [of("unmetered"), "without an agreement"],
    [of("deferred"), "waiting for the provider's next period"],
  ]
    .filter(([count]) => count !== 0)
    .map(([count, what]) => `${formatUnits(Number(count))} ${what}`);
  const differences = under + over + closed;
  return {
    checked,
    found: found.length === 0 ? "nothing to compare" : found.join(", "),
    ...(differences > 0 && { warning: formatCount(differences, "difference") }),
  };
}

/**
 * Describes the meters that made a reconciliation run fail. Returns null if the run crashed before it counted any
 * meters.
 */
export function describeFailedMeters(counts: Readonly<Record<string, number>>): string | null {
  const { errors = 0, unread = 0 } = counts;
  const failed = [
    ...(errors > 0 ? [`${formatCount(errors, "meter")} could not be repaired`] : []),
    ...(unread > 0 ? [`${formatCount(unread, "meter")} could not be read`] : []),
  ];
  return failed.length === 0 ? null : failed.join(", ");
}

/**
 * Says what happens next to the meters that failed. Automatic reporting continues, and may send an unconfirmed total
 * again after 5 seconds.
 */
export function failedRunAdvice({ errors = 0 }: Readonly<Record<string, number>>): string {
  return errors > 0
    ? "The next run retries the repair, and automatic reporting continues. After repeated failures, the meter shows its next retry time."
    : "These meters were not changed. The next run will retry.";
}

interface ComparedMeter {
  readonly differenceUnits: number | null;
  readonly price: { unitPrice: string; currency: string } | null;
}

const NO_DIFFERENCE_TEXTS = {
  none: "No difference is known. The first full check runs tonight.",
  good: "At its last check, every meter equaled its ledger, was repaired, or had an accepted difference.",
  failed: "The last run failed, so not every meter is checked.",
} as const;

/** Says whether every meter equals its ledger. Missing and excess money are summed apart, because they would cancel out. */
export function describeDifferences(
  meters: readonly ComparedMeter[],
  hasMore: boolean,
  lastRun: "good" | "failed" | undefined,
): string {
  if (meters.length === 0) return NO_DIFFERENCE_TEXTS[lastRun ?? "none"];
  const moneyOf = (sign: number, word: string): string[] => {
    const amounts = meters.flatMap(({ differenceUnits, price }) => {
      const units = sign * (differenceUnits ?? 0);
      return units > 0 && price ? [[price.currency, multiplyPrice(price.unitPrice, units)] as const] : [];
    });
    return Object.entries(sumByKey(amounts)).map(
      ([currency, amount]) => `${formatTotal(amount, currency)} ${word}`,
    );
  };
  const money = [...moneyOf(-1, "under-billed"), ...moneyOf(1, "over-billed")].join(", ");
  const unknownCount = meters.filter(({ differenceUnits }) => differenceUnits === null).length;
  const which = unknownCount === meters.length ? "" : ` of ${formatCount(unknownCount, "meter")}`;
  const unknown = unknownCount === 0 ? "" : ` The difference${which} is not known yet.`;
  return `${hasMore ? "At least " : ""}${formatCount(meters.length, "meter is", "meters are")} not known to equal the ledger${money && `: ${money}`}.${unknown}`;
}
