import type { Cycle } from "../../../lib/rules/billing/cycle";
import { isZeroPrice, type Price } from "../../../lib/rules/billing/prices";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import type { LineKey } from "../../../lib/rules/ledger/lines";
import {
  baseRevisionOf,
  editsOfFixedPriceLine,
  linePrice,
  findFeaturePrice,
} from "../../../lib/rules/pricing/line-price";
import { subscriberChangesBetween, subscriberPrice } from "../../../lib/rules/pricing/subscriber";
import { correctedChanges, type PlanEdit } from "../../../lib/rules/pricing/timeline";
import { isInTrial } from "../../../lib/rules/metering/provider-period";
import type { Doc } from "../../_generated/dataModel";
import { lastUnnumberedRow, planSubject, type PriceRow } from "../catalog/history";
import { customerChanges, priceEdits, priceTimeline, subscriberChanges } from "./history";
import { providerSubject } from "./providerPrices";
import type { AccountReader } from "./reader";

export interface LinePrice {
  /** The local plan, or the plan of the provider's billing agreement. */
  readonly plan: string | null;
  readonly price: Price | null;
  /** True if there was no local plan, the plan had no prices, or the units are waived. */
  readonly isFree: boolean;
  /**
   * For a Stripe subscriber, identifies the subscription item. Usage under different price revisions is added together
   * for tiered and package pricing only if it has the same item.
   */
  readonly item?: number;
}

/**
 * Returns the price of a meter line, which is a meter's usage under one plan and price revision. Later price edits
 * apply to the line until its cycle or billing agreement (subscription) ends, or the customer is deleted.
 */
export async function priceOfLine(
  reader: AccountReader,
  meter: Pick<Doc<"meters">, "feature" | "agreementId" | "cycle" | "cycleStartMs" | "cycleEndMs">,
  line: LineKey,
): Promise<LinePrice> {
  const { ctx, account } = reader;
  const { feature, cycleEndMs } = meter;
  const agreement = (await reader.agreements()).find((each) => each.agreementId === meter.agreementId);
  const endMs = Math.min(cycleEndMs, agreement?.untilMs ?? Infinity);
  if (hasExternalProvider(account)) {
    const plan = agreement?.planKey ?? null;
    const row = plan === null ? null : await lastUnnumberedRow(ctx, providerSubject(account, plan), endMs);
    const price = findFeaturePrice(row, feature);
    const isTrial = isInTrial(agreement?.trial, cycleEndMs);
    return { plan, price: isTrial && price ? { ...price, rule: "0" } : price, isFree: isTrial };
  }
  const { planKey, priceRevision } = line;
  if (planKey === null) return { plan: null, price: null, isFree: true };

  const cycle = { name: meter.cycle, startMs: meter.cycleStartMs, endMs: cycleEndMs };
  const changes =
    agreement?.provider === "stripe" && !line.isWaived
      ? subscriberChangesBetween(await subscriberChanges(reader, cycle), agreement.fromMs, endMs)
      : [];
  const found = subscriberPrice(changes, line, feature);
  const subscribed = found && { plan: planKey, price: found.price, item: found.item, isFree: false };
  if (subscribed && !found.hasWaited) return subscribed;

  const stored = await priceEdits(reader, planKey, cycle, priceRevision);
  const isEdited = (stored.at(-1)?.revision ?? 0) > priceRevision && !line.isPriceFixed;
  const untilMs = Math.min(endMs, account.deletedAtMs ?? Infinity);
  const periods = isEdited
    ? (await priceTimeline(reader, cycle)).filter(({ cause }) => cause === null || cause.fromMs < untilMs)
    : [];
  const reachable = line.isPriceFixed ? editsOfFixedPriceLine(stored, line, feature, cycle.startMs) : stored;
  const edits = await withCorrections(reader, reachable, cycle, priceRevision);
  const baseRevision = baseRevisionOf(line, { edits, periods });
  const base =
    edits.findLast(({ revision = 0 }) => revision === baseRevision)?.terms ??
    (await rowOfRevision(reader, planKey, baseRevision, cycleEndMs));
  const listed = linePrice(line, feature, { base, edits, periods });
  // Waiting usage that the plan has made free stays free. If Stripe bills it anyway, the invoice gets a review.
  const staysFree = listed.price !== null && isZeroPrice(listed.price.rule);
  return subscribed && !staysFree ? subscribed : { plan: planKey, ...listed };
}

/**
 * Applies corrections to a plan's price edits. A correction made after the cycle normally does not apply. It does apply
 * to late usage that was recorded under the correction's revision.
 */
async function withCorrections(
  reader: AccountReader,
  edits: PlanEdit[],
  cycle: Cycle,
  priceRevision: number,
): Promise<PlanEdit[]> {
  if (!edits.some(({ replaces }) => replaces)) return edits;
  const { planKey, revision } = edits.at(-1) ?? {};
  const asCorrected = reader.asCorrected || revision === priceRevision;
  return await reader.once(`corrected ${planKey} ${revision} ${cycle.name} ${asCorrected}`, async () => {
    // Include the changes to the customer, because one of them may have restarted the billing cycle. That restart
    // decides which cycle other changes in the same millisecond belong to.
    const changes = [...(await customerChanges(reader, cycle, false)), ...edits];
    return correctedChanges(changes, cycle, asCorrected).filter((change) => change.kind === "edit");
  });
}

/**
 * Finds a revision of a plan's prices. Revision 0 stands for the last row written by version 0.2 or earlier, which had
 * no revisions.
 */
async function rowOfRevision(
  { ctx }: AccountReader,
  planKey: string,
  revision: number,
  cycleEndMs: number,
): Promise<PriceRow | null> {
  const subject = planSubject(planKey);
  if (revision === 0) return await lastUnnumberedRow(ctx, subject, cycleEndMs);
  return await ctx.db
    .query("priceTerms")
    .withIndex("by_revision", (q) => q.eq("subject", subject).eq("revision", revision))
    .first();
}
