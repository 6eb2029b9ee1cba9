import { type Price, priceKey } from "../../../lib/billing/money";
import { isAtProvider } from "../../../lib/billing/provider";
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
  meter: Pick<Doc<"meters">, "feature" | "agreementId" | "cycleEndMs">,
  { planKey, priceRevision }: LineKey,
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

  const { first, edits } = await priceRowsFrom(reader, planKey, priceRevision, cycleEndMs);
  let price = priceIn(first, feature);
  let last = first;
  const changes = edits[0] === undefined ? [] : await planChangesSince(reader, edits[0].fromMs);
  for (const [index, edit] of edits.entries()) {
    if (edit.fromMs >= Math.min(endMs, account.deletedAtMs ?? Infinity)) break;
    if (changes.find((change) => isBefore(change, edit))?.planKey !== planKey) continue;
    const listed = priceIn(edit, feature);
    // An edit to another feature's price must not bring in a change that the customer was away for.
    const newPrice =
      priceKey(listed) === priceKey(priceIn(edits[index - 1] ?? first, feature)) ? null : listed;
    // The usage could not draw on included units under that price, so it stays free.
    if (price === null && newPrice !== null && edit.includedFeatures?.includes(feature))
      return { plan: planKey, price: { ...newPrice, unitPrice: "0" }, isFree: false };
    price = newPrice ?? price;
    last = edit;
  }
  return { plan: planKey, price, isFree: price === null && Object.keys(last?.prices ?? {}).length === 0 };
}

/** The plan's prices at a revision, and its edits until the cycle's end. Revision 0 is the last unnumbered row. */
function priceRowsFrom(
  reader: AccountReader,
  planKey: string,
  revision: number,
  cycleEndMs: number,
): Promise<{ first: PriceRow | null; edits: PriceRow[] }> {
  const subject = planSubject(planKey);
  return reader.once(`prices ${subject} ${revision} ${cycleEndMs}`, async () => {
    let first = revision === 0 ? await lastUnnumberedRow(reader.ctx, subject, cycleEndMs) : null;
    const edits: PriceRow[] = [];
    const rows = reader.ctx.db
      .query("priceTerms")
      .withIndex("by_revision", (q) => q.eq("subject", subject).gte("revision", revision));
    for await (const row of rows) {
      if (row.revision === revision) first = row;
      else if (row.fromMs < cycleEndMs) edits.push(row);
      else break;
    }
    return { first, edits };
  });
}

function priceIn(row: PriceRow | null, feature: string): Price | null {
  const unitPrice = ownValue(row?.prices, feature);
  return unitPrice === undefined || row?.currency === undefined
    ? null
    : { unitPrice, currency: row.currency };
}

/** Newest first, back to the change that was in force before `sinceMs`. */
function planChangesSince(reader: AccountReader, sinceMs: number): Promise<PriceRow[]> {
  return reader.once(`plan changes since ${sinceMs}`, async () => {
    const changes: PriceRow[] = [];
    const rows = reader.ctx.db
      .query("priceTerms")
      .withIndex("by_subject", (q) => q.eq("subject", accountSubject(reader.account._id)))
      .order("desc");
    for await (const row of rows) {
      changes.push(row);
      if (row.fromMs < sinceMs) break;
    }
    return changes;
  });
}

/** The creation time orders a plan change and an edit in the same millisecond. */
function isBefore(one: PriceRow, other: PriceRow): boolean {
  return one.fromMs === other.fromMs ? one._creationTime < other._creationTime : one.fromMs < other.fromMs;
}
