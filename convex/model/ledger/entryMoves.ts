import { type EntryRow, correctionPairsFor } from "../../../lib/rules/ledger/corrections";
import { adjustsClosedMeter } from "../../../lib/rules/metering/late-usage";
import { NO_LOCAL_PLAN_LINE_KEY } from "../../../lib/rules/ledger/lines";
import { agreementAt, meterFinder } from "../../../lib/rules/ledger/meter";
import { chooseShard } from "../../../lib/rules/ledger/shard";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { isPricedAtProvider } from "../pricing/providerPrices";
import { correctionsOf } from "./entries";
import { recordCorrectionEntry } from "./ledger";
import { meteredAccount, getOrCreateMeter } from "./meters";

/** The moves of one transaction. On Convex, a longer one would often lose its conflicts with new usage. */
const MOVES_MAX = 50;

/**
 * Moves each of these entries, with its corrections, to the meter that it now belongs to. The usage of a merged account
 * belongs to the account that it was merged into. Returns false if some entries are left for another transaction.
 */
export async function moveMisplacedEntries(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  feature: string,
  entries: readonly Doc<"entries">[],
): Promise<boolean> {
  const owner = await accountOf(ctx, account.mergedIntoAccountId ?? account._id);
  const metered = await meteredAccount(ctx, owner);
  const meterOf = meterFinder(metered, feature);
  const isPriced = (planKey: string): Promise<boolean | undefined> =>
    isPricedAtProvider(ctx, owner, planKey, feature);
  const meters = new Map<Id<"meters">, Doc<"meters">>();
  const rows: EntryRow[] = [];
  const carried = new Set<string>();
  for (const first of await originalEntriesOf(ctx, account._id, entries)) {
    if (first.origin.kind === "carry_over") carried.add(first._id);
    const corrections = await correctionsOf(ctx, first._id);
    for (const entry of [first, ...corrections]) {
      const { meterId } = entry;
      const meter = meters.get(meterId) ?? must(await ctx.db.get(meterId), "an entry without meter");
      meters.set(meterId, meter);
      const atMs =
        entry === first ? await billedAtMs(first, meter, metered.agreements, isPriced) : entry.atMs;
      rows.push({ ...entry, atMs, id: entry._id, meter });
    }
  }
  const nowMs = Date.now();
  // Spread over many counters, the moves would conflict with almost every new click.
  const shard = chooseShard(Math.random());
  const pairs = correctionPairsFor(rows, meterOf);
  for (const pair of pairs.slice(0, MOVES_MAX)) {
    for (const { meter, correctsEntryId: corrected, ...moved } of [pair.out, pair.in]) {
      const correctsEntryId = corrected as Id<"entries">;
      const isOwn = meter.accountId === owner._id;
      const holder = isOwn ? owner : await accountOf(ctx, meter.accountId as Id<"accounts">);
      const destination = await getOrCreateMeter(ctx, holder, meter);
      const entry = { ...moved, origin: { kind: "move" as const }, correctsEntryId };
      // Entries move only when an external provider's billing agreement is discovered late. Customers of an external
      // provider have no local plan, so the entry is counted under `NO_LOCAL_PLAN_LINE_KEY`.
      await recordCorrectionEntry(
        ctx,
        destination._id,
        { entry, line: NO_LOCAL_PLAN_LINE_KEY, isCorrection: carried.has(corrected) },
        nowMs,
        shard,
      );
    }
  }
  return pairs.length <= MOVES_MAX;
}

/**
 * Returns the time that decides an entry's agreement. A job that was settled before Holdfast knew of a plan change stays
 * with the agreement that admitted it if only one of the two plans has a price. Otherwise the change would make priced
 * work free, or bill free work.
 */
async function billedAtMs(
  { atMs, sinceMs = atMs }: Doc<"entries">,
  meter: Doc<"meters">,
  agreements: readonly Doc<"agreements">[],
  isPriced: (planKey: string) => Promise<boolean | undefined>,
): Promise<number> {
  const [first, last] = [sinceMs, atMs].map((ms) =>
    agreements.find(({ agreementId }) => agreementId === agreementAt(agreements, ms)),
  );
  if (first === last || first?.agreementId !== meter.agreementId || !first.planKey || !last?.planKey)
    return atMs;
  const [wasPriced, isPricedNow] = [await isPriced(first.planKey), await isPriced(last.planKey)];
  if (wasPriced === undefined || isPricedNow === undefined || wasPriced === isPricedNow) return atMs;
  const laterStartsMs = agreements.flatMap(({ fromMs }) => (fromMs > first.fromMs ? fromMs : []));
  return Math.min(first.untilMs ?? atMs, ...laterStartsMs) - 1;
}

/**
 * Returns the distinct original entries of a page. Corrections are left out, because they move with the entry that they
 * correct.
 */
async function originalEntriesOf(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  entries: readonly Doc<"entries">[],
): Promise<Iterable<Doc<"entries">>> {
  const originals = new Map<Id<"entries">, Doc<"entries">>();
  for (const entry of entries) {
    if (adjustsClosedMeter(entry.key, entry.origin)) continue;
    // An earlier total was read from its meter, so it stays there even if the agreement turns out to start after its date.
    if (entry.origin.kind === "event" && entry.origin.isEarlierTotal) continue;
    if (entry.correctsEntryId === null) {
      originals.set(entry._id, entry);
      continue;
    }
    // After a merge, the original entry stays in the merged account, so it can be found only through its corrections.
    const corrected = must(
      await ctx.db.get(entry.correctsEntryId),
      `the entry corrected by ${entry._id} is missing`,
    );
    if (corrected.accountId !== accountId) originals.set(corrected._id, corrected);
  }
  return originals.values();
}

async function accountOf(ctx: MutationCtx, accountId: Id<"accounts">): Promise<Doc<"accounts">> {
  return must(await ctx.db.get(accountId), `account ${accountId} is gone`);
}
