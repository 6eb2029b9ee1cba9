import { isHigherPrice, isZeroPrice, type Price, priceKey } from "../billing/prices.ts";
import type { LineKey } from "../ledger/lines.ts";
import { getOwnProperty } from "../../shared/own-value.ts";
import { isSameValue } from "../../shared/same-value.ts";
import type { FieldValues } from "./fields.ts";
import type { Period, PlanEdit } from "./timeline.ts";

/*
 * Prices a meter line, which is a meter's usage under one plan and price revision. The line starts with the price at
 * the time of the usage, and later plan edits change that price if they applied to the customer.
 */

export interface PriceHistory {
  /** The plan's currency and prices at the revision that `baseRevisionOf` returns for the line. */
  readonly base: FieldValues<"currency" | "prices"> | null;
  /** The plan's edits up to the cycle's end, from `correctedChanges`. */
  readonly edits: readonly PlanEdit[];
  /** The customer's timeline periods that began while the usage's price could still change. */
  readonly periods: readonly Period[];
}

/**
 * Returns the plan revision whose prices a meter line (usage under one plan and price revision) starts with. It can be
 * older than the revision under which the usage was recorded, if a correction later deferred that revision's edit to
 * the next cycle or yearly term.
 */
export function baseRevisionOf(line: LineKey, history: Pick<PriceHistory, "edits" | "periods">): number {
  return (
    line.baseRevision ??
    baseOfEditInCycle(line, history.periods) ??
    baseOfEarlierEdit(line, history) ??
    line.priceRevision
  );
}

function baseOfEditInCycle(
  { planKey, priceRevision }: LineKey,
  periods: readonly Period[],
): number | undefined {
  const originallyImmediateEdits = periods.flatMap(({ cause, terms }) =>
    cause?.kind === "edit" &&
    cause.planKey === planKey &&
    cause.mistake?.kind === "edit" &&
    !cause.mistake.isDeferred
      ? { isDeferred: cause.isDeferred, revision: cause.mistake.revision, base: terms?.baseRevision }
      : [],
  );
  const restated = originallyImmediateEdits.find(({ revision }) => revision === priceRevision)?.base;
  const isDeferred = originallyImmediateEdits.some((each) => each.isDeferred && each.base === restated);
  return isDeferred ? restated : undefined;
}

/** On a yearly plan, an edit from an earlier cycle can still be waiting when this cycle begins. */
function baseOfEarlierEdit(
  { planKey, priceRevision }: LineKey,
  { edits, periods: [first] }: Pick<PriceHistory, "edits" | "periods">,
): number | undefined {
  const { mistake: correction } =
    edits.findLast(
      ({ revision = 0, replaces }) =>
        revision > priceRevision && (replaces?.revision ?? Infinity) <= priceRevision,
    ) ?? {};
  const isDeferred = correction?.kind === "edit" && correction.isDeferred;
  return isDeferred && first?.planKey === planKey ? first.terms?.baseRevision : undefined;
}

/**
 * Returns the plan edits that determine the price of a meter line (usage under one plan and price revision) with
 * `isPriceFixed`: the edits made before its usage. A correction of a mistake from before the cycle also applies,
 * because carried-over usage was recorded at the mistaken price. Usage that was not sent to Stripe because its price
 * was 0 stays free.
 */
export function editsOfFixedPriceLine(
  edits: readonly PlanEdit[],
  { priceRevision }: LineKey,
  feature: string,
  cycleStartMs: number,
): PlanEdit[] {
  const earlier = edits.filter(({ revision = 0 }) => revision <= priceRevision);
  const price = findFeaturePrice(earlier.at(-1)?.terms, feature);
  if (price === null || isZeroPrice(price.rule)) return earlier;
  return edits.filter(
    ({ revision = 0, replaces }) =>
      revision <= priceRevision || (replaces?.fromMs ?? Infinity) < cycleStartMs,
  );
}

/**
 * Computes the price of a meter line (usage under one plan and price revision). `isFree` means that the units are
 * waived, or that the plan has no prices at all.
 */
export function linePrice(
  line: LineKey,
  feature: string,
  { base, edits, periods }: PriceHistory,
): { price: Price | null; isFree: boolean } {
  const { planKey, priceRevision, isPriceFixed, isWaived } = line;
  const baseRevision = baseRevisionOf(line, { edits, periods });
  if (isWaived)
    return { price: base?.currency ? { rule: "0", currency: base.currency } : null, isFree: true };
  const reached = new Set(
    periods.map(({ cause }) => cause?.kind === "edit" && cause.planKey === planKey && cause.revision),
  );
  let price = findFeaturePrice(base, feature);
  let isUnlisted = isEmpty(base?.prices);
  let repriced: Price | null = null;
  let isFirstPriced = false;
  let staysFree = false;
  for (const [index, { revision = 0, isDeferred, freeBefore, onlyLowers, terms }] of edits.entries()) {
    if (revision <= baseRevision) continue;
    const isAfterUsage = isDeferred === true || revision > priceRevision;
    // Remember that this edit gave the feature its first price, even if the edit never applied to this customer.
    // Otherwise a later edit would bill usage from before the feature had a price.
    isFirstPriced ||= isAfterUsage && freeBefore?.includes(feature) === true;
    if (isAfterUsage && (isDeferred || isPriceFixed || !reached.has(revision))) continue;

    const previous = edits[index - 1]?.terms;
    if (isEmpty(terms.prices) !== isUnlisted && !isSameValue(terms.prices ?? {}, previous?.prices ?? {}))
      isUnlisted = !isUnlisted;
    const edited = findFeaturePrice(terms, feature);
    if (isSamePrice(edited, findFeaturePrice(previous, feature))) continue;
    if (!isAfterUsage) price = edited;
    // An edit that removes the price does not affect earlier usage.
    else if (edited !== null)
      [repriced, staysFree] = [onlyLowers ? lowerOf(repriced ?? price, edited) : edited, isFirstPriced];
  }
  if (repriced === null) return { price, isFree: price === null && isUnlisted };
  const wasFree = price === null || isZeroPrice(price.rule);
  return { price: wasFree && staysFree ? { ...repriced, rule: "0" } : repriced, isFree: false };
}

/** Returns `edited`, unless some usage would cost more than at `own`. Usage without a price has cost nothing. */
function lowerOf(own: Price | null, edited: Price): Price {
  if (own === null) return { ...edited, rule: "0" };
  const isHigher = isHigherPrice(edited.rule, own.currency === edited.currency ? own.rule : "0");
  return isHigher ? own : edited;
}

const isEmpty = (prices: object = {}): boolean => Object.keys(prices).length === 0;

/** Every line is compared with every later edit, so this avoids building keys for a price that an edit only repeats. */
function isSamePrice(one: Price | null, other: Price | null): boolean {
  return (
    (one?.rule === other?.rule && one?.currency === other?.currency) || priceKey(one) === priceKey(other)
  );
}

export function findFeaturePrice(
  terms: FieldValues<"currency" | "prices"> | null | undefined,
  feature: string,
): Price | null {
  const rule = getOwnProperty(terms?.prices, feature);
  return rule === undefined || terms?.currency === undefined ? null : { rule, currency: terms.currency };
}
