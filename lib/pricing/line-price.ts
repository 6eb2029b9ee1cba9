import { isZeroPrice, type Price, priceKey } from "../billing/prices.ts";
import type { LineKey } from "../ledger/lines.ts";
import { ownValue } from "../shared/own-value.ts";
import { isSameValue } from "../shared/same-value.ts";
import type { FieldValues } from "./fields.ts";
import type { Period } from "./timeline.ts";

/* A meter's line starts with the price at the time of its usage, and follows later edits that reached the customer. */

export interface Revision extends FieldValues<"currency" | "prices"> {
  readonly revision?: number;
  readonly isDeferred?: true;
  /** The features that get their first price here and have included units, so their earlier usage stays free. */
  readonly freeBefore?: readonly string[];
}

export interface PriceHistory {
  /** The line's `baseRevision`, or else its `priceRevision`. */
  readonly base: Revision | null;
  /** The plan's revisions up to the cycle's end, oldest first. */
  readonly revisions: readonly Revision[];
  /** The customer's periods that began while the line could be repriced. */
  readonly periods: readonly Period[];
}

/** `isFree` means that the units are waived, or that the plan has no prices at all. */
export function linePrice(
  { planKey, priceRevision, baseRevision = priceRevision, isPriceFixed, isWaived }: LineKey,
  feature: string,
  { base, revisions, periods }: PriceHistory,
): { price: Price | null; isFree: boolean } {
  if (isWaived)
    return { price: base?.currency ? { rule: "0", currency: base.currency } : null, isFree: true };
  const reached = new Set(
    periods.map(
      ({ cause }) => cause?.kind === "edit" && cause.planKey === planKey && cause.terms.priceRevision,
    ),
  );
  let price = priceIn(base, feature);
  let listed = base?.prices ?? {};
  let repriced: Price | null = null;
  let isFirstPriced = false;
  let staysFree = false;
  for (const [index, row] of revisions.entries()) {
    const { revision = 0, isDeferred, prices = {} } = row;
    if (revision <= baseRevision) continue;
    const isAfterUsage = isDeferred === true || revision > priceRevision;
    // The first price counts even if it never reached the customer, or a later edit would bill usage from before it.
    isFirstPriced ||= isAfterUsage && row.freeBefore?.includes(feature) === true;
    if (isAfterUsage && (isDeferred || isPriceFixed || !reached.has(revision))) continue;

    const previous = revisions[index - 1] ?? null;
    if (!isSameValue(prices, previous?.prices ?? {})) listed = prices;
    const edited = priceIn(row, feature);
    if (priceKey(edited) === priceKey(priceIn(previous, feature))) continue;
    if (!isAfterUsage) price = edited;
    // Usage so far keeps a price that is removed.
    else if (edited !== null) [repriced, staysFree] = [edited, isFirstPriced];
  }
  if (repriced === null) return { price, isFree: price === null && Object.keys(listed).length === 0 };
  const wasFree = price === null || isZeroPrice(price.rule);
  return { price: wasFree && staysFree ? { ...repriced, rule: "0" } : repriced, isFree: false };
}

export function priceIn(row: Revision | null, feature: string): Price | null {
  const rule = ownValue(row?.prices, feature);
  return rule === undefined || row?.currency === undefined ? null : { rule, currency: row.currency };
}
