import { isZeroPrice, type Price, priceKey } from "../../../lib/billing/prices";
import { isAtProvider } from "../../../lib/billing/provider";
import type { LineKey } from "../../../lib/ledger/lines";
import { ownValue } from "../../../lib/shared/own-value";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import { lastUnnumberedRow, planSubject, type PriceRow } from "../catalog/history";
import { providerSubject } from "./providerPrices";
import type { AccountReader } from "./reader";
import { accountRows, inOrderOfEffect, planRows } from "./revisions";

export interface LinePrice {
  /** The local plan, or the plan of the provider's agreement. */
  readonly plan: string | null;
  readonly price: Price | null;
  /** There was no local plan, one without any prices, or the units are waived. */
  readonly isFree: boolean;
}

/**
 * The price of a meter's line. It starts as the price at the time of the usage, and follows the plan's later edits while
 * the cycle is open and the customer is still billed under that plan.
 */
export async function priceOfLine(
  reader: AccountReader,
  meter: Pick<Doc<"meters">, "feature" | "agreementId" | "cycleStartMs" | "cycleEndMs">,
  { planKey, priceRevision, baseRevision = priceRevision, isPriceFixed, isWaived }: LineKey,
): Promise<LinePrice> {
  const { ctx, account } = reader;
  const { feature, cycleEndMs } = meter;
  const agreement = (await reader.agreements()).find((each) => each.agreementId === meter.agreementId);
  const endMs = Math.min(cycleEndMs, agreement?.untilMs ?? Infinity);
  if (isAtProvider(account)) {
    const plan = agreement?.planKey ?? null;
    const row = plan === null ? null : await lastUnnumberedRow(ctx, providerSubject(account, plan), endMs);
    return { plan, price: priceIn(row, feature), isFree: false };
  }
  if (planKey === null) return { plan: null, price: null, isFree: true };

  const history = await historyOf(reader, planKey, meter);
  const first = await rowOfRevision(reader, planKey, baseRevision, history, cycleEndMs);
  if (isWaived) {
    const currency = first?.currency;
    return { plan: planKey, price: currency === undefined ? null : { rule: "0", currency }, isFree: true };
  }
  const immediate = history.filter(({ row }) => (row.revision ?? 0) > baseRevision && !row.isDeferred);
  const isBeforeUsage = ({ row }: Revision): boolean => (row.revision ?? 0) <= priceRevision;
  const changed = immediate.findLast((each) => isBeforeUsage(each) && each.isChanged);
  const startPrice = priceIn(changed?.row ?? first, feature);
  const untilMs = isPriceFixed ? 0 : Math.min(endMs, account.deletedAtMs ?? Infinity);
  const edits = immediate.filter(
    (each) => !isBeforeUsage(each) && each.wasOnPlan && each.row.fromMs < untilMs,
  );
  const last = edits.findLast(({ newPrice }) => newPrice !== null);
  // The first price counts even if the customer was away for it, or a later edit would bill usage from before it.
  const staysFree =
    (startPrice === null || isZeroPrice(startPrice.rule)) &&
    history.some(({ row: { revision = 0, freeBefore, isDeferred } }) => {
      const isAfterUsage = revision > (isDeferred ? baseRevision : priceRevision);
      return isAfterUsage && revision <= (last?.row.revision ?? 0) && freeBefore?.includes(feature);
    });
  if (staysFree && last?.newPrice)
    return { plan: planKey, price: { ...last.newPrice, rule: "0" }, isFree: false };
  const price = last?.newPrice ?? startPrice;
  const listed =
    [...immediate.filter(isBeforeUsage), ...edits].findLast(({ changesPrices }) => changesPrices)?.row ??
    first;
  const isFree = price === null && Object.keys(listed?.prices ?? {}).length === 0;
  return { plan: planKey, price, isFree };
}

interface Revision {
  readonly row: PriceRow;
  /** The revision changed, added or removed the feature's price. */
  readonly isChanged: boolean;
  /** The feature's price, if this revision changed or added it. */
  readonly newPrice: Price | null;
  /** False if it changed only the fee. */
  readonly changesPrices: boolean;
  readonly wasOnPlan: boolean;
}

/** The plan's revisions that a meter's lines can have, oldest first. */
function historyOf(
  reader: AccountReader,
  planKey: string,
  { feature, cycleStartMs, cycleEndMs }: Pick<Doc<"meters">, "feature" | "cycleStartMs" | "cycleEndMs">,
): Promise<Revision[]> {
  const cycle = { startMs: cycleStartMs, endMs: cycleEndMs };
  return reader.once(`price history ${planKey} ${feature} ${cycleStartMs} ${cycleEndMs}`, async () => {
    const rows = await planRows(reader, planKey, cycle);
    const hasEdits = rows.some(({ revision }, index) => index > 0 && revision !== undefined);
    const plans = hasEdits ? await accountRows(reader, cycle) : [];
    return rows.map((row, index) => {
      const price = priceIn(row, feature);
      const isChanged = priceKey(price) !== priceKey(priceIn(rows[index - 1] ?? null, feature));
      const wasOnPlan = plans.findLast((change) => inOrderOfEffect(change, row) < 0)?.planKey === planKey;
      const changesPrices = !isSameValue(row.prices ?? {}, rows[index - 1]?.prices ?? {});
      return { row, isChanged, changesPrices, newPrice: isChanged ? price : null, wasOnPlan };
    });
  });
}

/** Revision 0 is the last row from version 0.2 or earlier. */
async function rowOfRevision(
  { ctx }: AccountReader,
  planKey: string,
  revision: number,
  history: readonly Revision[],
  cycleEndMs: number,
): Promise<PriceRow | null> {
  const subject = planSubject(planKey);
  const known = history.findLast(({ row }) => (row.revision ?? 0) === revision);
  if (known !== undefined) return known.row;
  if (revision === 0) return await lastUnnumberedRow(ctx, subject, cycleEndMs);
  return await ctx.db
    .query("priceTerms")
    .withIndex("by_revision", (q) => q.eq("subject", subject).eq("revision", revision))
    .first();
}

function priceIn(row: PriceRow | null, feature: string): Price | null {
  const rule = ownValue(row?.prices, feature);
  return rule === undefined || row?.currency === undefined ? null : { rule, currency: row.currency };
}
