import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import type { UnitName } from "../../../lib/rules/dashboard/price-sentence";
import { netAdjustments } from "../../../lib/rules/statements/adjustments";
import { findDecreasedAddOn, hasSameAddOns } from "../../../lib/rules/pricing/add-ons";
import { monthlyAllowance } from "../../../lib/rules/pricing/allowance";
import { lowersAnyFee, lowersEarlierFee, owesHigherFee } from "../../../lib/rules/pricing/corrections";
import { isLoweredFee } from "../../../lib/rules/pricing/fees";
import { differences } from "../../../lib/rules/pricing/edit";
import { CUSTOMER_FIELDS, pickFields } from "../../../lib/rules/pricing/fields";
import type { CustomerSettings } from "../../../lib/rules/pricing/requests";
import { periodAt, type Timeline } from "../../../lib/rules/pricing/timeline";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { textFields, withAdvice } from "../../../lib/shared/warning";
import {
  describeAmount,
  describeField,
  describeValue,
  withAmounts,
} from "../../../lib/rules/dashboard/edit-text";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readUnits } from "../catalog/features";
import { findLocalPlan, requireAddOn } from "../catalog/plans";
import { rolledOverUnitsOf } from "../gate/rollover";
import { GateState } from "../gate/state";
import { adjustmentsOf } from "../ledger/adjustments";
import { priceTimeline } from "../pricing/history";
import type { AccountReader } from "../pricing/reader";
import { usesCustomerMaxOverage, termsAt } from "../pricing/terms";
import { lacksSubscription } from "../providers/collector";
import { quantitiesOverLimit } from "../usage/quantities";
import { addOnFeeWarnings, overriddenAddOnWarnings } from "./addOnWarnings";
import type { CustomerChange, SavedCustomer } from "./customers";
import { viewCustomer } from "./view";
import { describeChanges, isPlainUndo, type LatestChange, latestChangeOf, settingsOf } from "./latestChange";
import { removedNextPlanWarnings } from "./removedNextPlan";
import { isYearBilledAgain, yearlyCorrectionWarning } from "./yearlyTerm";
import { CLICK_WARNING_CODES, clickLimitWarnings } from "../catalog/clickWarnings";

/** Warnings about effects of a customer change that may be unintended. */

export const warningValidator = v.object({
  code: literals(
    "fee_still_owed",
    "next_plan_removed",
    "next_seats_removed",
    "next_plan_not_restored",
    "overage_kept",
    "total_unknown",
    "own_settings_kept",
    "max_overage_ignored",
    "rolled_units_dropped",
    "earlier_fee_lowered",
    "no_fee_lowered",
    "change_reverted",
    "no_subscription",
    "year_billed_again",
    "add_on_overridden",
    "included_adds_to_seats",
    "items_over_limit",
    ...CLICK_WARNING_CODES,
  ),
  ...textFields,
});
type Warning = Infer<typeof warningValidator>;
type Customer = SavedCustomer["customer"];

const YEAR_BILLED_AGAIN: Warning = {
  code: "year_billed_again",
  message:
    "This bills the rest of the year, which an earlier statement also charged before the customer left its yearly plan. Credit that fee with an adjustment, unless you already have",
};

/** The customer's state before the change, which the warnings compare against. */
interface Snapshot {
  readonly account: Doc<"accounts">;
  readonly settings: CustomerSettings;
  /** Set only if the request can change the plan. */
  readonly rolledUnits?: ReadonlyMap<string, number>;
  /** Set only for a request with the `correct` option, which replaces the latest change. */
  readonly latest?: LatestChange;
  /** Set only for a request with `correctFee`. */
  readonly timeline?: Timeline;
}

export async function snapshotCustomerForWarnings(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  { plan, nextPlan, correct, correctFee }: CustomerChange,
  nowMs: number,
): Promise<Snapshot> {
  const reader = new GateState(ctx, account, nowMs);
  const mayMove = correct || nextPlan || (plan !== undefined && plan !== account.localPlanKey);
  return {
    account,
    settings: settingsOf(await viewCustomer(ctx, account, nowMs)),
    rolledUnits: mayMove ? await unspentRolled(reader) : undefined,
    latest: correct ? await latestChangeOf(ctx, account) : undefined,
    timeline: correctFee ? await priceTimeline(reader, reader.cycle) : undefined,
  };
}

export async function warningsOf(
  before: Snapshot,
  reader: AccountReader,
  customer: Customer,
  change: CustomerChange,
): Promise<Warning[]> {
  const isMoved = before.account.localPlanKey !== reader.account.localPlanKey;
  return [
    ...(before.latest
      ? revertedParts(before, customer, change, await readUnits(reader.ctx))
      : removedNextPlan(before.account, reader.account, change)),
    ...(change.correctFee && change.nextPlan === undefined
      ? removedNextPlanWarnings(before.account, customer, "schedule it again", reader.nowMs)
      : []),
    ...(await missingSubscriptionWarnings(reader, before.account)),
    ...(isMoved ? await currencyWarnings(reader) : []),
    ...(isMoved ? await keptSettings(reader, customer, change) : []),
    ...(await ignoredMaxOverageWarnings(reader, isMoved ? customer : change)),
    ...(isMoved ? await droppedRolledUnits(before, reader) : []),
    ...(await ownSettingWarnings(reader, customer, change)),
    ...(await summedUnitsWarnings(reader, change)),
    ...(await itemWarnings(before.account, reader)),
    ...(await clickLimitWarnings(reader.ctx, before.settings, customer)),
    ...(await feeWarnings(before, reader, change)),
    ...(change.correct ? [] : await addOnFeeWarnings(before.account, reader, change)),
    ...(isMoved && before.account.hadYearlyFee && (await isYearBilledAgain(reader))
      ? [YEAR_BILLED_AGAIN]
      : []),
  ];
}

/**
 * Warns if the change sets or schedules a paid plan for a customer without a Stripe subscription. `before` is null for
 * a new customer.
 */
export async function missingSubscriptionWarnings(
  { ctx, account }: AccountReader,
  before: Doc<"accounts"> | null,
): Promise<Warning[]> {
  for (const field of ["localPlanKey", "nextPlanKey"] as const) {
    const key = account[field];
    if (key === undefined || key === before?.[field]) continue;
    if (account.isContract && key === account.localPlanKey) continue;
    const plan = await findLocalPlan(ctx, key);
    const message = `This customer has no Stripe subscription, so nobody invoices it for ${plan?.name}. Invoice it yourself, or have it subscribe in Checkout`;
    if (lacksSubscription(account, plan)) return [{ code: "no_subscription", message }];
  }
  return [];
}

function removedNextPlan(
  before: Doc<"accounts">,
  after: Doc<"accounts">,
  { nextPlan }: CustomerChange,
): Warning[] {
  if (before.nextPlanAtMs === undefined || nextPlan !== undefined) return [];
  const at = new Date(before.nextPlanAtMs).toISOString();
  if (before.localPlanKey === after.localPlanKey && before.nextSeats !== after.nextSeats) {
    const message = `This removes the seat count of ${before.nextSeats} that was scheduled for ${at}, so the count stays at ${after.seats ?? 1}`;
    return [{ code: "next_seats_removed", message }];
  }
  if (after.nextPlanAtMs !== undefined) return [];
  const what = before.nextPlanKey === undefined ? "cancellation" : `change to ${before.nextPlanKey}`;
  const message = `This removes the ${what} that was scheduled for ${at}`;
  return [{ code: "next_plan_removed", message }];
}

/**
 * Warns about values that a correction reverts. A correction starts from the customer's settings as they were before
 * the latest change. Any value set by that change is therefore reverted, unless the correction sends it again.
 */
function revertedParts(
  { settings }: Snapshot,
  customer: Customer,
  change: CustomerChange,
  units: UnitName,
): Warning[] {
  if (isPlainUndo(change)) return [];
  const reverted = (unitOf: UnitName): string[] =>
    [...describeChanges(settings, settingsOf(customer), unitOf)].flatMap(([path, words]) =>
      change[path.split(".")[0] as keyof CustomerSettings] === undefined ? words : [],
    );
  const text = withAmounts(
    units,
    (unitOf) =>
      `This also takes back other parts of the replaced change, and changes ${reverted(unitOf).join(", ")}`,
    "To keep a value, send it again",
  );
  return reverted(String).length === 0 ? [] : [{ code: "change_reverted", ...text }];
}

/**
 * Warns that the customer's own settings, which override the plan's, still apply on the new plan. Settings sent in this
 * request are intended, so they are not listed.
 */
async function keptSettings(
  { ctx }: AccountReader,
  customer: Customer,
  change: CustomerChange,
): Promise<Warning[]> {
  const kept = CUSTOMER_FIELDS.filter((name) => change[name] === undefined);
  const parts = differences({}, pickFields(kept, customer));
  if (parts.length === 0) return [];
  const text = withAmounts(await readUnits(ctx), (unitOf) => {
    const labels = parts.map(
      (part) =>
        `${describeField(part)}${typeof part.after === "number" ? ` (${describeValue(part, part.after, unitOf)})` : ""}`,
    );
    return `The customer keeps its own ${labels.join(", ")}. Its own settings outlast a plan, so remove any that were meant for the previous plan`;
  });
  return [{ code: "own_settings_kept", ...text }];
}

export async function ignoredMaxOverageWarnings(
  reader: AccountReader,
  { maxOverage }: Pick<CustomerChange, "maxOverage">,
): Promise<Warning[]> {
  const warnings: Warning[] = [];
  for (const feature of Object.keys(maxOverage ?? {})) {
    const terms = await termsAt(reader, feature);
    const text = withAdvice(
      `${feature} has no price for this customer, so its own maximum overage does not apply now`,
      `To restrict free usage, set limits.${feature}`,
    );
    if (!(await usesCustomerMaxOverage(reader, terms)))
      warnings.push({ code: "max_overage_ignored", ...text });
  }
  return warnings;
}

/** A customer's own included units replace the plan's flat ones, but not its units per seat. */
async function summedUnitsWarnings(reader: AccountReader, { included }: CustomerChange): Promise<Warning[]> {
  const plan = included && (await reader.plan());
  const summed = Object.entries(included ?? {}).filter(([key]) => getOwnProperty(plan?.includedPerSeat, key));
  if (!plan || summed.length === 0) return [];
  const [units, { seats = 1 }] = [await readUnits(reader.ctx), reader.account];
  return summed.map(([key, own]) => ({
    code: "included_adds_to_seats",
    ...withAmounts(
      units,
      (unitOf) =>
        `The plan's units per seat add to the customer's own, so it has ${describeAmount(monthlyAllowance({ terms: plan, seats }, key, own) ?? 0, unitOf(key))} included`,
    ),
  }));
}

/** Warns if another plan, or other seats or add-ons, leave the customer with more items than it may have. */
async function itemWarnings(before: Doc<"accounts">, reader: AccountReader): Promise<Warning[]> {
  const { localPlanKey, seats, addOns } = reader.account;
  if (before.localPlanKey === localPlanKey && before.seats === seats && hasSameAddOns(before.addOns, addOns))
    return [];
  return Object.entries((await quantitiesOverLimit(reader)) ?? {}).map(([feature, { count, limit }]) => ({
    code: "items_over_limit",
    message: `This leaves the customer over its limit of ${feature}, with ${count} of ${limit}. It keeps them, but cannot add any`,
  }));
}

/** Warns if the request sets add-ons, limits or flags, and one of the customer's own overrides an add-on. */
export async function ownSettingWarnings(
  { ctx }: AccountReader,
  customer: Customer,
  { addOns, limits, flags }: CustomerChange,
): Promise<Warning[]> {
  const keys = Object.keys(((addOns ?? limits ?? flags) && customer.addOns) ?? {});
  return overriddenAddOnWarnings(customer, await Promise.all(keys.map((key) => requireAddOn(ctx, key))));
}

/** Returns the unspent rollover units of each feature. */
async function unspentRolled(state: GateState): Promise<Map<string, number>> {
  const unspent = new Map<string, number>();
  for (const feature of Object.keys((await state.plan())?.rollover ?? {})) {
    const budget = await state.budget(feature);
    const givenUnits = budget.givenWithRolloverUnits ?? cycleUnitsSpent(budget);
    unspent.set(feature, (await rolledOverUnitsOf(state, feature, state.cycle)) - givenUnits);
  }
  return unspent;
}

async function droppedRolledUnits({ rolledUnits }: Snapshot, reader: AccountReader): Promise<Warning[]> {
  const warnings: Warning[] = [];
  for (const [feature, units] of rolledUnits ?? []) {
    if (units <= 0 || (await termsAt(reader, feature)).hasRollover) continue;
    const text = withAmounts(
      await readUnits(reader.ctx),
      (unitOf) =>
        `The new plan has no rollover, so the customer loses ${describeAmount(units, unitOf(feature))} that rolled over`,
    );
    warnings.push({ code: "rolled_units_dropped", ...text });
  }
  return warnings;
}

async function feeWarnings(
  before: Snapshot,
  reader: AccountReader,
  change: CustomerChange,
): Promise<Warning[]> {
  const { account } = reader;
  const isChanged =
    before.account.localPlanKey !== account.localPlanKey || before.account.seats !== account.seats;
  if (!change.correctFee && !(account.hadFee && (isChanged || change.correct))) return [];
  // A correction that only lowers add-ons does not reach the plan.
  if (change.correctFee && !isChanged && findDecreasedAddOn(before.account.addOns, account.addOns)) return [];
  const timeline = await priceTimeline(reader, reader.cycle);
  const owed = "The customer still owes the higher fee for the open cycle";
  if (change.correct) {
    const text = withAdvice(
      `${owed}, from before the replaced change`,
      `If that fee was a mistake too, send "correctFee": true next`,
    );
    return owesHigherFee(timeline) ? [{ code: "fee_still_owed", ...text }] : [];
  }
  if (before.timeline === undefined) {
    const text = withAdvice(
      owed,
      `If that fee came from a mistake in the previous change, send this change with "correct": true instead. If you have already saved it, send it again with "correctFee": true`,
    );
    return isLoweredFee(timeline.at(-2)?.billed ?? null, periodAt(timeline))
      ? [{ code: "fee_still_owed", ...text }]
      : [];
  }
  const warnings: Warning[] = [];
  if (!lowersAnyFee(before.timeline, timeline)) {
    const message =
      "The correction lowers no fee in the open cycle, so the plan and seats apply only from now. If they were too low before, credit the overage that this caused with an adjustment";
    warnings.push({ code: "no_fee_lowered", message });
  }
  if (lowersEarlierFee(before.timeline, timeline)) {
    const text = withAdvice(
      "This also lowers a fee from before the customer's latest change",
      'If that fee was right, use "correct": true instead of correctFee, which replaces only the latest change',
    );
    warnings.push({ code: "earlier_fee_lowered", ...text });
  }
  const earlierRise = `${owed}. Only its last rise was corrected, so credit an earlier one with an adjustment`;
  const text =
    yearlyCorrectionWarning(account, timeline) ?? (owesHigherFee(timeline) ? { message: earlierRise } : null);
  return text === null ? warnings : [...warnings, { code: "fee_still_owed", ...text }];
}

async function currencyWarnings(reader: AccountReader): Promise<Warning[]> {
  const planCurrency = (await reader.plan())?.currency;
  if (planCurrency === undefined) return [];
  const others = netAdjustments(await adjustmentsOf(reader.ctx, reader.account, reader.cycle.name))
    .filter(({ amount, currency }) => currency !== planCurrency && Number(amount) !== 0)
    .map(({ currency }) => currency);
  if (others.length === 0) return [];
  const message = `The open cycle has adjustments in ${others.join(" and ")}, so its statement has no total once this plan charges in ${planCurrency}. Reverse them, and add them again in ${planCurrency}`;
  return [{ code: "total_unknown", message }];
}
