import { cycleByName } from "../../../lib/rules/billing/cycle";
import { type Meter, meterFinder, type MeteredAccount } from "../../../lib/rules/ledger/meter";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import type { AccountReader } from "../pricing/reader";
import type { Terms } from "../pricing/terms";
import { freezeAnchor, needsAnchorFromProvider } from "./cycleAnchor";
import { queueMeterReport } from "./marks";
import { findMeter, metersOfAccount } from "./meterState";

/** Finds and opens the meter that usage belongs to. */

/**
 * Returns the account with the billing agreements (subscriptions) that its usage can be assigned to. A lab account has
 * none, because its usage is never reported. Other accounts have none until the start of the provider's cycles is
 * known.
 */
export async function meteredAccount(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  readAgreements = (): Promise<Doc<"agreements">[]> => agreementsOf(ctx, account._id),
): Promise<Omit<MeteredAccount, "agreements"> & { agreements: Doc<"agreements">[] }> {
  const isUnmetered = account.source === "lab" || needsAnchorFromProvider(account);
  const agreements = isUnmetered ? [] : await readAgreements();
  return {
    accountId: account._id,
    anchorMs: account.cycleAnchorMs,
    restarts: account.cycleRestarts,
    agreements,
  };
}

/**
 * Returns a function that finds the meter and the line for usage. If the account is linked to Stripe, usage at a price
 * of 0 is not sent to Stripe. It goes to the meter of the account's local billing agreement instead, at a fixed price.
 */
export async function meterFinderOf(
  reader: AccountReader,
  account: Doc<"accounts">,
  feature: string,
): Promise<(terms: Terms, atMs: number, sinceMs?: number) => { meter: Meter; line: Terms }> {
  const metered = await meteredAccount(reader.ctx, account, () => reader.agreements());
  const own = metered.agreements.filter(({ provider }) => provider === undefined);
  const [ofAll, ofOwn] = [
    meterFinder(metered, feature),
    meterFinder({ ...metered, agreements: own }, feature),
  ];
  return (terms, atMs, sinceMs) => {
    const linked = ofAll(atMs, sinceMs);
    const meter = terms.isZeroPriced ? ofOwn(atMs, sinceMs) : linked;
    return {
      meter,
      line: meter.agreementId === linked.agreementId ? terms : { ...terms, isPriceFixed: true },
    };
  };
}

/** Returns the meter's row, and inserts it on first use. */
export async function getOrCreateMeter(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { agreementId, feature, cycle }: Meter,
): Promise<Doc<"meters">> {
  const found = await findMeter(ctx, account._id, { agreementId, feature, cycle });
  if (found !== null) return found;
  const span = must(cycleByName(account, cycle), `${cycle} is not a cycle of ${account._id}`);
  const { startMs: cycleStartMs, endMs: cycleEndMs } = span;
  const fields = { accountId: account._id, agreementId, feature, cycle, cycleStartMs, cycleEndMs };
  const meterId = await ctx.db.insert("meters", { ...fields, lines: [] });
  // A meter that is reported must keep its cycle's dates, so freeze the anchor from which cycles are counted. Usage
  // without a billing agreement is moved later, using the anchor known then.
  if (agreementId !== null) await freezeAnchor(ctx, account, Date.now());
  return must(await ctx.db.get(meterId), `meter ${meterId} is missing`);
}

/**
 * Queues a billing agreement's meters for reporting if the agreement now continues past its recorded end. The later end
 * reopens those meters, and they may have unreported usage.
 */
export async function queueReopenedMeters(
  ctx: MutationCtx,
  { accountId, agreementId, untilMs: endedMs }: Doc<"agreements">,
  untilMs: number | null,
  nowMs: number,
): Promise<void> {
  if (endedMs === null || (untilMs !== null && untilMs <= endedMs)) return;
  for (const meter of await metersOfAccount(ctx, accountId)) {
    if (meter.agreementId === agreementId && meter.cycleEndMs > endedMs)
      await queueMeterReport(ctx, meter._id, nowMs);
  }
}
