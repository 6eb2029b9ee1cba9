import { cycleByName } from "../../../lib/billing/cycle";
import { correctionKeyPrefix } from "../../../lib/ledger/corrections";
import { type Meter, meterFinder, type MeteredAccount } from "../../../lib/ledger/meter";
import { isEmpty, makeParts, type Parts, sumParts } from "../../../lib/ledger/parts";
import { addToShard, chooseShard } from "../../../lib/ledger/shard";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { addToPeriods } from "./planPeriods";
import { freezeAnchor, isAnchorOpen } from "./cycleAnchor";
import { metersOfAccount } from "./meterState";

/**
 * The one writer of the ledger. An entry, its counter and the mark that says "this meter may be behind" are written
 * in one transaction, and a key that is there already adds nothing.
 */

/** Agreements of one account: a plan change makes one. */
const AGREEMENTS_MAX = 1_000;

export interface EntryInput extends Parts {
  readonly key: string;
  readonly atMs: number;
  readonly sinceMs?: number;
  readonly origin: Doc<"entries">["origin"];
  readonly budgetCycle?: string;
  readonly correctsEntryId?: Id<"entries">;
}

/** What of an account decides the meter of an instant. */
export async function meteredAccount(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<MeteredAccount> {
  // What the lab does is counted and never sent, whatever agreements its account may have. And what no cycle of the
  // provider is known for yet waits under none.
  const isUnmetered = account.source === "lab" || isAnchorOpen(account);
  const agreements = isUnmetered ? [] : await agreementsOf(ctx, account._id);
  return { accountId: account._id, anchorMs: account.cycleAnchorMs, agreements };
}

export async function agreementsOf(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
): Promise<Doc<"agreements">[]> {
  return await ctx.db
    .query("agreements")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .order("desc")
    .take(AGREEMENTS_MAX);
}

/**
 * Books entries that belong to the meters of their instants. Returns the entries that were new, in order. Entries of
 * one call that fall into one meter share a shard, so a batch of one meter touches one counter.
 */
export async function recordEntries(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  feature: string,
  inputs: readonly EntryInput[],
  nowMs: number,
): Promise<EntryInput[]> {
  const added = await unbooked(ctx, inputs);
  await recordNewEntries(ctx, account, await meteredAccount(ctx, account), feature, added, nowMs);
  return added;
}

/** Those whose key is not there yet, of several with one key the first. */
export async function unbooked<T extends { readonly key: string }>(
  ctx: Pick<QueryCtx, "db">,
  inputs: readonly T[],
): Promise<T[]> {
  const found = new Map<string, T>();
  for (const input of inputs) {
    if (!found.has(input.key) && !(await isBooked(ctx, input.key))) found.set(input.key, input);
  }
  return [...found.values()];
}

/** `recordEntries` for whoever has asked `unbooked` in this very transaction. */
export async function recordNewEntries(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  metered: MeteredAccount,
  feature: string,
  inputs: readonly EntryInput[],
  nowMs: number,
): Promise<void> {
  const meters = new Map<string, { meter: Doc<"meters">; added: EntryInput[]; shard: number }>();
  const meterOf = meterFinder(metered, feature);
  for (const input of inputs) {
    const wanted = meterOf(input.atMs, input.sinceMs);
    const name = `${wanted.agreementId} ${wanted.cycle}`;
    let place = meters.get(name);
    if (place === undefined) {
      const meter = await openMeter(ctx, account, wanted);
      place = { meter, added: [], shard: chooseShard(Math.random()) };
      meters.set(name, place);
    }
    await insertEntry(ctx, place.meter, place.shard, input);
    place.added.push(input);
  }
  for (const { meter, added, shard } of meters.values()) {
    await addToMeter(ctx, meter, shard, sumParts(added), nowMs);
    await addToPeriods(ctx, account, meter, added, nowMs);
  }
}

/** Books one entry into a meter that is given, as corrections and decided reviews do. False when its key is there. */
export async function recordInMeter(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  input: EntryInput,
  nowMs: number,
): Promise<boolean> {
  if (await isBooked(ctx, input.key)) return false;
  const shard = chooseShard(Math.random());
  await insertEntry(ctx, meter, shard, input);
  await addToMeter(ctx, meter, shard, input, nowMs);
  return true;
}

/** Counts new entries, and flags the meter for the reporter and, after its cycle, for a corrected statement. */
async function addToMeter(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  shard: number,
  parts: Parts,
  nowMs: number,
): Promise<void> {
  await addUnits(ctx, meter._id, shard, parts);
  await markMeter(ctx, meter._id, nowMs);
  if (meter.isAnnounced) await ctx.db.patch(meter._id, { isAnnounced: undefined });
}

/** The row of a meter, made when it is the first time that something is booked in it. */
export async function openMeter(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { agreementId, feature, cycle }: Meter,
): Promise<Doc<"meters">> {
  const found = await ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", account._id).eq("feature", feature).eq("cycle", cycle).eq("agreementId", agreementId),
    )
    .unique();
  if (found !== null) return found;
  const span = must(cycleByName(account.cycleAnchorMs, cycle), `${cycle} is not a cycle of ${account._id}`);
  const { startMs: cycleStartMs, endMs: cycleEndMs } = span;
  const fields = { accountId: account._id, agreementId, feature, cycle, cycleStartMs, cycleEndMs };
  const meterId = await ctx.db.insert("meters", fields);
  // What is sent goes by the anchor that its meter was made with. What no agreement has is sent nowhere, and is moved once
  // one is learnt, by the anchor that is known then.
  if (agreementId !== null) await freezeAnchor(ctx, account, Date.now());
  return (await ctx.db.get(meterId))!;
}

/** Says that a meter may be behind. One mark is enough; an earlier due time wins. */
export async function markMeter(ctx: MutationCtx, meterId: Id<"meters">, dueAtMs: number): Promise<void> {
  const mark = await ctx.db
    .query("marks")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .unique();
  if (mark === null) await ctx.db.insert("marks", { meterId, dueAtMs });
  else if (dueAtMs < mark.dueAtMs) await ctx.db.patch(mark._id, { dueAtMs });
}

/** An agreement that goes on after its end opens its meters again, which may be behind since. */
export async function markReopened(
  ctx: MutationCtx,
  { accountId, agreementId, untilMs: endedMs }: Doc<"agreements">,
  untilMs: number | null,
  nowMs: number,
): Promise<void> {
  if (endedMs === null || (untilMs !== null && untilMs <= endedMs)) return;
  const meters = await metersOfAccount(ctx, accountId);
  for (const meter of meters) {
    const isOfIt = meter.agreementId === agreementId && meter.cycleEndMs > endedMs;
    if (isOfIt) await markMeter(ctx, meter._id, nowMs);
  }
}

async function isBooked(ctx: Pick<QueryCtx, "db">, key: string): Promise<boolean> {
  return (await findEntryByKey(ctx, key)) !== null;
}

export function findEntryByKey(ctx: Pick<QueryCtx, "db">, key: string): Promise<Doc<"entries"> | null> {
  return ctx.db
    .query("entries")
    .withIndex("by_key", (q) => q.eq("key", key))
    .first();
}

/**
 * The corrections of an entry, oldest first: two for each time it was moved. They are found by key, because an index on
 * `correctsEntryId` would add a row for every click.
 */
export async function correctionsOf(
  ctx: Pick<QueryCtx, "db">,
  entryId: Id<"entries">,
): Promise<Doc<"entries">[]> {
  const prefix = correctionKeyPrefix(entryId);
  const rows = await ctx.db
    .query("entries")
    .withIndex("by_key", (q) => q.gt("key", prefix).lt("key", `${prefix}~`))
    .collect();
  return rows.toSorted((a, b) => a._creationTime - b._creationTime);
}

/** The row that last moved an entry into another meter. Null if it is still where it was recorded. */
export async function findLastMove(
  ctx: Pick<QueryCtx, "db">,
  entryId: Id<"entries">,
): Promise<Doc<"entries"> | null> {
  return (await correctionsOf(ctx, entryId)).findLast(({ key }) => key.endsWith(":in")) ?? null;
}

async function insertEntry(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  shard: number,
  {
    key,
    units,
    includedUnits,
    prepaidUnits,
    atMs,
    sinceMs,
    origin,
    budgetCycle,
    correctsEntryId,
  }: EntryInput,
): Promise<void> {
  const { accountId, feature, cycle } = meter;
  await ctx.db.insert("entries", {
    accountId,
    meterId: meter._id,
    shard,
    feature,
    cycle,
    key,
    ...makeParts(units, includedUnits, prepaidUnits),
    atMs,
    ...(sinceMs === undefined ? {} : { sinceMs }),
    origin,
    budgetCycle: budgetCycle ?? null,
    correctsEntryId: correctsEntryId ?? null,
  });
}

async function addUnits(ctx: MutationCtx, meterId: Id<"meters">, shard: number, added: Parts): Promise<void> {
  if (isEmpty(added)) return;
  const counter = await ctx.db
    .query("shards")
    .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId).eq("shard", shard))
    .unique();
  const { includedUnits, prepaidUnits } = sumParts([counter ?? { units: 0 }, added]);
  const sums = {
    units: addToShard(counter?.units ?? 0, added.units),
    includedUnits: includedUnits || undefined,
    prepaidUnits: prepaidUnits || undefined,
  };
  if (counter === null) await ctx.db.insert("shards", { meterId, shard, ...sums });
  else await ctx.db.patch(counter._id, sums);
}
