import { type AddOns, findDecreasedAddOn } from "../../../lib/rules/pricing/add-ons";
import type { FeeLine } from "../../../lib/rules/pricing/fee-lines";
import { hasHigherFee, isYearly } from "../../../lib/rules/pricing/fees";
import { feePeriodAt, yearlyTermAt, termChangeError } from "../../../lib/rules/pricing/term";
import { periodAt, type Timeline } from "../../../lib/rules/pricing/timeline";
import { type Text, withAdvice } from "../../../lib/shared/warning";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import {
  hasStripeSubscription,
  isFeeCollectedByStripe,
  planSettingSubscriptionOf,
} from "../../lib/subscribers";
import { accountSubject } from "../catalog/history";
import { TERM_MS_MAX } from "../catalog/pendingEdits";
import { findPlanOf } from "../catalog/plans";
import { feesOf } from "../pricing/fees";
import { planWithFeeOfTerm, priceTimeline } from "../pricing/history";
import type { AccountReader } from "../pricing/reader";

/** Rules for what can change during a yearly term, for a customer that the seller invoices from statements. */

type Account = Doc<"accounts">;
type Reader = Pick<QueryCtx, "db">;

const CHANGE_ADVICE =
  'Schedule the change with nextPlan and "at": "term_end". If the fee was a mistake, send "correct": true to replace the change that set it, or else "correctFee": true';
const ADD_ON_ADVICE =
  'Schedule it with nextPlan.addOns and "at": "term_end". If the count was a mistake, send the right addOns with "correctFee": true and without "correct"';
const CORRECTION_ADVICE =
  'If the fee was a mistake, send "correctFee": true instead. Otherwise, omit "correct" and schedule the change with nextPlan and "at": "term_end"';

/**
 * Returns when the customer's yearly fee renews, or undefined if it has none. Any due scheduled change must already be
 * applied to `account`.
 */
export async function termEndOf(ctx: Reader, account: Account, nowMs: number): Promise<number | undefined> {
  return account.hadYearlyFee && termEndAt(account, await findPlanOf(ctx, account), nowMs);
}

export function termEndAt(account: Account, plan: Doc<"plans"> | null, nowMs: number): number | undefined {
  if (!isYearly(plan)) return undefined;
  const subscription = planSettingSubscriptionOf(account);
  return (subscription ? feePeriodAt(subscription.anchorMs, 12, nowMs) : yearlyTermAt(account, nowMs)).endMs;
}

/**
 * Whether a subscriber owes its yearly fee on a statement. That happens if the developer's backend set the plan while
 * no plan listed the subscription's price.
 */
export async function hasYearOnStatements(ctx: Reader, account: Account): Promise<boolean> {
  if (!account.hadYearlyFee || !hasStripeSubscription(account) || isFeeCollectedByStripe(account))
    return false;
  if (!isYearly(await findPlanOf(ctx, account))) return false;
  const newestFirst = ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", accountSubject(account._id)))
    .order("desc");
  for await (const { planKey, subscribedMeters } of newestFirst) {
    if (planKey !== account.localPlanKey) break;
    if (subscribedMeters !== undefined) return false;
  }
  return true;
}

/** For a request with the `correct` option, the plan, seats and add-ons from before the change that it replaces. */
export interface EarlierChoice {
  readonly plan?: string | null;
  readonly seats?: number | null;
  readonly addOns?: AddOns | null;
}

/** The yearly plan and seats that a change is compared with. */
export interface YearlyTermBaseline {
  /** The plan's terms as they apply to the customer now, without deferred edits. */
  readonly terms: Doc<"plans"> | null;
  readonly seats: number;
  readonly addOns: AddOns | undefined;
  /** Stripe collected the year, before the subscription's price stopped belonging to a plan. */
  readonly isPaidAtStripe: boolean;
}

/** Returns the customer's yearly plan and seats before a change, or null if the rules of the term do not apply. */
export async function yearlyTermBaselineOf(
  reader: AccountReader,
  earlier: EarlierChoice = {},
): Promise<YearlyTermBaseline | null> {
  const { ctx, account } = reader;
  if (!account.hadYearlyFee || isFeeCollectedByStripe(account)) return null;
  const { plan = account.localPlanKey ?? null, seats = account.seats, addOns = account.addOns } = earlier;
  const terms =
    plan === account.localPlanKey ? await reader.plan() : await planWithFeeOfTerm(reader, plan ?? "");
  if (!isYearly(terms)) return null;
  const isPaidAtStripe = hasStripeSubscription(account) && !(await hasYearOnStatements(ctx, account));
  return { terms, seats: seats ?? 1, addOns: addOns ?? undefined, isPaidAtStripe };
}

interface TermChange {
  readonly before: Account;
  readonly after: Account;
  /** The terms of the plan that the customer has after the change. */
  readonly terms: Doc<"plans"> | null;
  readonly correct?: boolean;
}

/** Throws `customer_conflict` if a change breaks the yearly term that the customer has, or the one that it starts. */
export function checkYearlyTerm(
  start: YearlyTermBaseline | null,
  { before, after, terms, correct }: TermChange,
  nowMs: number,
): void {
  if (isFeeCollectedByStripe(after)) return;
  const conflict = (account: Account, problem: string, advice: string): never =>
    refuse(
      "customer_conflict",
      withAdvice(
        `This customer's yearly fee runs until ${new Date(yearlyTermAt(account, nowMs).endMs).toISOString()}, so ${problem}`,
        advice,
      ),
    );
  const isCycleChanged =
    after.cycleRestarts?.length !== before.cycleRestarts?.length ||
    after.cycleAnchorMs !== before.cycleAnchorMs;
  if (start !== null) {
    const obstacle = termChangeError(start, { terms, seats: after.seats ?? 1 });
    if (obstacle !== null)
      conflict(
        before,
        correct
          ? `${obstacle}. The customer had this fee before its latest change, which is all that a correction replaces`
          : `${obstacle}. You can schedule the change for that time`,
        correct ? CORRECTION_ADVICE : CHANGE_ADVICE,
      );
    const decreased = findDecreasedAddOn(start.addOns, after.addOns);
    if (decreased !== undefined)
      conflict(before, `the count of the add-on ${JSON.stringify(decreased)} cannot fall`, ADD_ON_ADVICE);
    if (isCycleChanged)
      conflict(
        before,
        "its cycle cannot change",
        'Omit restartCycle and cycleAnchor. A higher fee needs neither, and any other change needs nextPlan with "at": "term_end". To replace a mistaken cycleAnchor, first remove the plan with "correctFee": true, and then send it again with cycleAnchor and restartCycle',
      );
  }
  // Check the scheduled date only if the change affects it. Stripe can schedule a cancellation for any day of the term.
  const { nextPlanAtMs: atMs } = after;
  const isAffected =
    atMs !== before.nextPlanAtMs || after.localPlanKey !== before.localPlanKey || isCycleChanged;
  if (isAffected && atMs !== undefined && isYearly(terms) && yearlyTermAt(after, atMs).startMs !== atMs)
    conflict(after, "a change can be scheduled only for then", 'nextPlan.at must be "term_end"');
}

/**
 * Returns a warning that fees on earlier statements remain. It applies when a request with `correctFee` lowers or
 * starts a yearly fee. `timeline` covers the open cycle.
 */
export function yearlyCorrectionWarning(account: Account, timeline: Timeline): Text | null {
  const [first] = timeline;
  if (!hasHigherFee(first, periodAt(timeline))) return null;
  if (isYearly(first.terms))
    return yearlyTermAt(account, first.fromMs).startMs < first.fromMs
      ? {
          message:
            "The yearly fee is on an earlier statement, which a correction does not change. Credit the unused part with an adjustment",
        }
      : null;
  return isYearly(first.billed?.terms)
    ? withAdvice(
        "Earlier statements keep their monthly fees, and this one has the rest of the year. To charge the year only once, credit those fees with an adjustment",
        'Or use "correct": true instead, which lists them',
      )
    : null;
}

/** Whether the customer's latest change started a yearly fee for time that an earlier statement has already charged. */
export async function isYearBilledAgain(reader: AccountReader): Promise<boolean> {
  const { account, nowMs } = reader;
  const chargesNow = ({ per, untilMs }: FeeLine): boolean => per === "year" && untilMs > nowMs;
  const [before, after] = (await priceTimeline(reader, reader.cycle)).slice(-2);
  if (isYearly(before?.terms) || !isYearly(after?.terms)) return false;
  if (!(await feesOf(reader, reader.cycle)).some(chargesNow)) return false;
  const sinceMs = Math.max(account.createdAtMs, nowMs - TERM_MS_MAX);
  for (let { cycle } = reader; cycle.startMs > sinceMs;) {
    cycle = reader.cycleAt(cycle.startMs - 1);
    if ((await feesOf(reader, cycle)).some(chargesNow)) return true;
  }
  return false;
}
