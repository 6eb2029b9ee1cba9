import { isZeroPrice, type Price, priceKey } from "../../../lib/billing/money";
import { isAtProvider } from "../../../lib/billing/provider";
import { JOB_MS_MAX } from "../../../lib/gate/lease";
import type { LineKey } from "../../../lib/ledger/lines";
import { ownValue } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import { accountSubject, lastUnnumberedRow, planSubject, type PriceRow } from "../catalog/history";
import { providerSubject } from "./providerPrices";
import type { AccountReader } from "./reader";

export interface LinePrice {
  /** The local plan, or the plan of the provider's agreement. */
  readonly plan: string | null;
  readonly price: Price | null;
  /** There was no local plan, or one without any prices. */
  readonly isFree: boolean;
}

/**
 * The price of a meter's line. It starts as the price at the time of the usage, and follows the plan's later edits while
 * the cycle is open and the customer is still billed under that plan.
 */
export async function priceOfLine(
  reader: AccountReader,
  meter: Pick<Doc<"meters">, "feature" | "agreementId" | "cycleStartMs" | "cycleEndMs">,
  { planKey, priceRevision, isPriceFixed }: LineKey,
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
  const first = await rowOfRevision(reader, planKey, priceRevision, history, cycleEndMs);
  const untilMs = isPriceFixed ? 0 : Math.min(endMs, account.deletedAtMs ?? Infinity);
  const edits = history.filter(
    ({ row, wasOnPlan }) => wasOnPlan && (row.revision ?? 0) > priceRevision && row.fromMs < untilMs,
  );
  const changes = edits.filter(({ newPrice }) => newPrice !== null);
  const [startPrice, last] = [priceIn(first, feature), changes.at(-1)];
  // The first price counts even if the customer was away for it, or a later edit would bill usage from before it.
  const staysFree =
    (startPrice === null || isZeroPrice(startPrice.unitPrice)) &&
    history.some(
      ({ row: { revision = 0, freeBefore } }) =>
        revision > priceRevision && revision <= (last?.row.revision ?? 0) && freeBefore?.includes(feature),
    );
  if (staysFree && last?.newPrice)
    return { plan: planKey, price: { ...last.newPrice, unitPrice: "0" }, isFree: false };
  const price = last?.newPrice ?? startPrice;
  const isFree = price === null && Object.keys((edits.at(-1)?.row ?? first)?.prices ?? {}).length === 0;
  return { plan: planKey, price, isFree };
}

interface Revision {
  readonly row: PriceRow;
  /** The feature's price, if this revision changed or added it. */
  readonly newPrice: Price | null;
  readonly wasOnPlan: boolean;
}

/** The plan's revisions that a meter's lines can have, oldest first. A job can keep a plan from before its cycle. */
function historyOf(
  reader: AccountReader,
  planKey: string,
  { feature, cycleStartMs, cycleEndMs }: Pick<Doc<"meters">, "feature" | "cycleStartMs" | "cycleEndMs">,
): Promise<Revision[]> {
  const sinceMs = cycleStartMs - JOB_MS_MAX;
  return reader.once(`price history ${planKey} ${feature} ${cycleEndMs}`, async () => {
    const rows = await rowsBetween(reader, planSubject(planKey), sinceMs, cycleEndMs);
    const hasEdits = rows.some(({ revision }, index) => index > 0 && revision !== undefined);
    const plans = hasEdits
      ? await rowsBetween(reader, accountSubject(reader.account._id), sinceMs, cycleEndMs)
      : [];
    return rows.map((row, index) => {
      const price = priceIn(row, feature);
      const isChanged = priceKey(price) !== priceKey(priceIn(rows[index - 1] ?? null, feature));
      const wasOnPlan = plans.findLast((change) => isBefore(change, row))?.planKey === planKey;
      return { row, newPrice: isChanged ? price : null, wasOnPlan };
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
  const unitPrice = ownValue(row?.prices, feature);
  return unitPrice === undefined || row?.currency === undefined
    ? null
    : { unitPrice, currency: row.currency };
}

/** A subject's rows in a span, and the one that was in force at its start. Oldest first. */
function rowsBetween(
  reader: AccountReader,
  subject: string,
  sinceMs: number,
  endMs: number,
): Promise<PriceRow[]> {
  return reader.once(`rows of ${subject} ${endMs}`, async () => {
    const rows: PriceRow[] = [];
    const newestFirst = reader.ctx.db
      .query("priceTerms")
      .withIndex("by_subject", (q) => q.eq("subject", subject).lt("fromMs", endMs))
      .order("desc");
    for await (const row of newestFirst) {
      rows.push(row);
      if (row.fromMs < sinceMs) break;
    }
    return rows.toReversed();
  });
}

/** The creation time orders a plan change and an edit in the same millisecond. */
function isBefore(one: PriceRow, other: PriceRow): boolean {
  return one.fromMs === other.fromMs ? one._creationTime < other._creationTime : one.fromMs < other.fromMs;
}
