import { literals } from "convex-helpers/validators";
import { type ObjectType, v } from "convex/values";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { formatMoney, multiplyPrice, roundAmount } from "../../../lib/rules/billing/money";
import { isReversal } from "../../../lib/rules/statements/adjustments";
import { refundKey } from "../../../lib/rules/ledger/corrections";
import { negateParts, type UsageParts, sumParts, usageOf } from "../../../lib/rules/ledger/parts";
import { must } from "../../../lib/shared/assert";
import { eventEntryKey, eventKeyOf, lateEventKey } from "../../../lib/rules/usage/event";
import { mergeRefundWarnings } from "../../../lib/rules/usage/refund-warnings";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import type { Principal } from "../../lib/principal";
import { refuse } from "../../lib/refuse";
import { findJobOfAccount } from "../../lib/lookups";
import { hasStripeSubscription } from "../../lib/subscribers";
import type { UnitOfWork } from "../gate/unitOfWork";
import { addUnpricedUnits } from "../gate/unpricedUsage";
import { adjustmentsOf } from "../ledger/adjustments";
import { isPricedByStripe, recordRefund } from "../ledger/reversals";
import { findEntryByKey } from "../ledger/entries";
import { findClick, periodArgs } from "../links/billedClicks";
import { findLink } from "../links/clicks";
import { startClickRefund } from "../links/refunds";
import { AccountReader } from "../pricing/reader";
import { isLinkedAt } from "../pricing/terms";
import { requestInvoiceRead } from "../providers/stripe/invoiceQueue";
import { nameStripeRefund, type RefundWarning, stripeRefundWarnings } from "../providers/stripe/refunds";
import { writeAuditLog } from "../records/auditLog";
import { mayBeArchived, mayHaveArchivedEvent, withRefundWindow } from "../records/archiveCut";
import { isInEarlierTotal } from "./importedUsage";
import type { RefundResult } from "./refundResult";

/**
 * The number of a run's children that one transaction refunds. Each takes about 15 reads and writes, and on Convex the
 * account's jobs wait for the whole transaction.
 */
const CHILDREN_PER_TRANSACTION = 25;
const CHILDREN_PER_SHORT_TRANSACTION = 4;

export const refundArgs = {
  jobId: v.optional(v.string()),
  eventKey: v.optional(v.string()),
  linkId: v.optional(v.string()),
  ...periodArgs,
  recordedBy: v.optional(literals("service", "customer")),
  /** For a run, the `resumeAfter` of the previous result. */
  resumeAfter: v.optional(v.number()),
  /** For a run, asks for a transaction that is short enough to commit beside another server's jobs. */
  isShort: v.optional(v.boolean()),
};
type RefundRequest = ObjectType<typeof refundArgs>;

/**
 * Refunds one job with its children, one event, or clicks, at most once. The units go back to the budget, grants and cap windows that they were taken
 * from. Units that go back to an expired grant, an ended window or a past cycle cannot be used again.
 */
export async function refundUsage(
  unit: UnitOfWork,
  { actor, isService }: Principal,
  { jobId, eventKey, linkId, fromMs, toMs, recordedBy, resumeAfter, isShort }: RefundRequest,
): Promise<RefundResult> {
  if (!isService) refuse("forbidden", "A refund needs a service key");
  if ([jobId, eventKey, linkId].filter((name) => name !== undefined).length !== 1)
    refuse("invalid", "Send either jobId, eventKey or linkId");
  if (recordedBy !== undefined && eventKey === undefined)
    refuse("invalid", "recordedBy applies only to an eventKey");
  if ((fromMs ?? toMs) !== undefined && linkId === undefined)
    refuse("invalid", "fromMs and toMs apply only to a linkId");
  if (jobId === undefined) {
    const { ctx, account, nowMs } = unit;
    const entry = eventKey === undefined ? null : await requireEvent(unit, eventKey, recordedBy);
    if (entry?.feature === FEATURE_CLICKS && entry.origin.kind === "event")
      refuse(
        "invalid",
        "Clicks that were reported before Holdfast's first write cannot be refunded. Credit them at the provider",
      );
    if (entry !== null && (await isInEarlierTotal(unit, entry)))
      refuse(
        "invalid",
        "This event is counted in the earlier usage of its cycle. Refund that entry first, and then record the usage that should remain",
      );
    if (entry !== null && entry.origin.kind !== "click") return await reverseEntry(unit, entry, actor);
    const link = await findLink(ctx, entry?.origin.kind === "click" ? entry.origin.linkId : (linkId ?? ""));
    if (link?.accountId !== account._id) return refuse("not_found", "Link not found in this account");
    const started = await startClickRefund(ctx, link, { fromMs, toMs, clickKey: eventKey }, actor, nowMs);
    return await viewClickRefund(ctx, started, nowMs);
  }
  const job =
    (await findJobOfAccount(unit.ctx, unit.account._id, jobId)) ??
    refuse("not_found", await withRefundWindow(unit.ctx, "Job not found in this account"));
  if (job.status === "running")
    refuse("job_running", "The job has not been settled yet. Settle it, then refund it");
  if (job.children?.runningCount)
    refuse("job_running", "The run has children that are still running. Refund it after they have ended");
  // Refusing is better than refunding only the children that are left, and reporting that as the whole run.
  if (job.children !== undefined && (await mayBeArchived(unit.ctx, job.startedAtMs, unit.nowMs)))
    refuse(
      "not_found",
      await withRefundWindow(unit.ctx, "Some of this run's children may have been archived"),
    );
  const count = isShort ? CHILDREN_PER_SHORT_TRANSACTION : CHILDREN_PER_TRANSACTION;
  const children = job.children === undefined ? [] : await nextChildren(unit, job, count, resumeAfter);
  // Refund up to two entries per job. A job that used nothing has none, and a job that outlived its lease can have a
  // second entry for its late usage.
  const results: RefundResult[] = [];
  for (const { _id } of resumeAfter === undefined ? [job, ...children] : children) {
    for (const key of [_id, eventEntryKey(unit.account._id, true, lateEventKey(_id))]) {
      const entry = await findEntryByKey(unit.ctx, key);
      if (entry !== null) results.push(await reverseEntry(unit, entry, actor));
    }
  }
  return {
    refund: viewRefund(job.feature, job.cycle, sumParts(results.map(({ refund }) => refund))),
    replayed: results.length > 0 && results.every(({ replayed }) => replayed),
    warnings: mergeRefundWarnings(results),
    resumeAfter: children[count - 1]?._creationTime,
  };
}

/**
 * The result so far of a refund of clicks. Stripe's warnings read all of a meter's counters, so they are computed here,
 * in a query. In the refund's transactions, they would conflict with every new click.
 */
export async function viewClickRefund(
  ctx: Pick<QueryCtx, "db">,
  { _id: id, accountId, position, newUnits, earlierUnits, meters }: Doc<"clickRefunds">,
  nowMs: number,
): Promise<RefundResult> {
  const reader = new AccountReader(
    ctx,
    must(await ctx.db.get(accountId), `account ${accountId} is missing`),
    nowMs,
  );
  const isDone = position === null;
  const warnings: RefundWarning[] = [];
  for (const meter of isDone ? meters : [])
    warnings.push(
      ...(await stripeRefundWarnings(reader, meter.meterId)),
      ...(await creditWarnings(reader, meter)),
    );
  return {
    refund: viewRefund(FEATURE_CLICKS, meters.at(-1)?.cycle ?? reader.cycle.name, {
      units: newUnits + earlierUnits,
    }),
    replayed: isDone && newUnits === 0 && earlierUnits > 0,
    warnings: mergeRefundWarnings([{ warnings }]),
    progress: { id, isDone, newUnits },
  };
}

function nextChildren(
  { ctx }: UnitOfWork,
  parent: Doc<"jobs">,
  count: number,
  afterMs = 0,
): Promise<Doc<"jobs">[]> {
  return ctx.db
    .query("jobs")
    .withIndex("by_parent", (q) => q.eq("parentJobId", parent._id).gt("_creationTime", afterMs))
    .take(count);
}

export async function reverseEntry(
  unit: UnitOfWork,
  entry: Doc<"entries">,
  actor: string,
): Promise<RefundResult> {
  const { ctx, nowMs } = unit;
  const { _id: correctsEntryId, accountId, feature } = entry;
  const budgetCycle = must(entry.budgetCycle, `entry ${correctsEntryId} has no budget`);
  const budget = await unit.budget(feature, budgetCycle);
  const { key, parts, line, day, overagePhases, isReplayed } = await recordRefund(unit, entry, budget);
  const refund = viewRefund(feature, budgetCycle, parts);
  if (isReplayed) return { refund, replayed: true, warnings: await warningsOf(unit, entry, parts) };

  const draws = await ctx.db
    .query("draws")
    .withIndex("by_entry", (q) => q.eq("entryKey", entry.key))
    .collect();
  const returned = draws.map(({ balanceId, units }) => ({ balanceId, units: -units }));
  const kept = {
    keptFreeUnits: 0 - (entry.keptFreeUnits ?? 0),
    keptTier: entry.keptTier && { ...entry.keptTier, units: -entry.keptTier.units },
  };
  // A plan's line can also have usage from a time without a link to Stripe, and only that was counted as unpriced.
  if (budget.unpricedLines && !(await isPricedByStripe(unit, entry, line)))
    addUnpricedUnits(budget, line, -parts.units, await isLinkedAt(unit, entry.atMs));
  if (overagePhases) budget.overagePhases = overagePhases;
  await unit.reverse(budget, entry, key, line, { ...negateParts(parts), ...kept }, returned, day);
  await unit.tallyAcrossCycles(budget, entry.cycle, -refund.refundedUnits);
  const details = { entryId: correctsEntryId, ...refund };
  await writeAuditLog(ctx, { actor, action: "usage_refunded", accountId, details, nowMs });
  return { refund, replayed: false, warnings: await warningsOf(unit, entry, parts) };
}

async function warningsOf(
  unit: UnitOfWork,
  entry: Doc<"entries">,
  { units }: UsageParts,
): Promise<RefundResult["warnings"]> {
  const warnings = [
    ...(await stripeWarnings(unit, entry)),
    ...(units > 0 ? await creditWarnings(unit, entry) : []),
  ];
  return warnings.length > 0 ? warnings : undefined;
}

/** Names the credits that the entry's statement got after the usage, because they may be for the same units. */
async function creditWarnings(
  reader: AccountReader,
  { cycle, atMs }: Pick<Doc<"entries">, "cycle" | "atMs">,
): Promise<RefundWarning[]> {
  const all = await reader.once(`adjustments ${cycle}`, () =>
    adjustmentsOf(reader.ctx, reader.account, cycle),
  );
  return all.flatMap(({ key, amount: signed, currency, createdAtMs }) => {
    const amount = roundAmount(multiplyPrice(signed, -1), currency);
    if (Number(amount) < 0 || createdAtMs < atMs || !isReversal(all, { amount, currency })) return [];
    const message = `The adjustment ${JSON.stringify(key)} already credits ${formatMoney(amount, currency)} in this cycle. If it was for the refunded usage, the statement now credits that twice, so reverse the adjustment`;
    return { code: "already_credited", message, amount, currency };
  });
}

async function stripeWarnings(
  unit: UnitOfWork,
  { origin, meterId, key }: Doc<"entries">,
): Promise<RefundWarning[]> {
  const warnings = await stripeRefundWarnings(unit, meterId);
  if (warnings.length > 0) {
    const job = origin.kind === "job" ? await unit.ctx.db.get(origin.jobId) : null;
    await nameStripeRefund(unit.ctx, meterId, job?.key ?? eventKeyOf(key));
    // No event tells of a credit note, which would replace the credit that the next payment shows.
    if (hasStripeSubscription(unit.account)) await requestInvoiceRead(unit.ctx, unit.account._id, unit.nowMs);
  }
  return warnings;
}

/**
 * Finds the event or click to refund. Without `recordedBy`, it prefers the event that a service key recorded under this
 * key. The customer's own event comes last, because the customer could give it the key of a click.
 */
async function requireEvent(
  { ctx, account }: UnitOfWork,
  key: string,
  recordedBy: RefundRequest["recordedBy"],
): Promise<Doc<"entries">> {
  const find = (isService: boolean): Promise<Doc<"entries"> | null> =>
    findEntryByKey(ctx, eventEntryKey(account._id, isService, key));
  const named = await find(recordedBy !== "customer");
  if (named !== null) return named;
  const click = recordedBy === undefined ? await findClick(ctx, key) : null;
  if (click?.link.accountId === account._id) return click.entry;
  const missing = await withRefundWindow(ctx, `No such usage event: ${JSON.stringify(key)}`);
  const own = (recordedBy === undefined ? await find(false) : null) ?? refuse("not_found", missing);
  // Refuse the fallback if the request may mean a service key's event that was archived, and so cannot be found. Allow
  // it if the customer's event is already refunded, because repeating a refund changes nothing.
  const isAmbiguous = await mayHaveArchivedEvent(ctx, account);
  if (isAmbiguous && (await findEntryByKey(ctx, refundKey(own._id))) === null)
    refuse(
      "not_found",
      `${missing}. To refund the customer's own event with this key, send "recordedBy": "customer"`,
    );
  return own;
}

function viewRefund(feature: string, cycle: string, parts: UsageParts): RefundResult["refund"] {
  return { feature, cycle, refundedUnits: usageOf(parts), ...sumParts([parts]) };
}
