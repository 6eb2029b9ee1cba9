import { v } from "convex/values";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { scheduledMutation } from "../../lib/background";
import { refuse } from "../../lib/refuse";
import { recordClickRefunds } from "../ledger/reversals";
import { AccountReader } from "../pricing/reader";
import { nameStripeRefund } from "../providers/stripe/refunds";
import { archivedBeforeMs, withRefundWindow } from "../records/archiveCut";
import { writeAuditLog } from "../records/auditLog";
import { type ClickSelection, findClick, FIRST_POSITION, readBilledClicks } from "./billedClicks";
import { REFUND_SHARD, subtractRefundedClicks } from "./counters";
import { addStats } from "./stats";

export const experimental_reuseContext = true;

/*
 * Refunds a link's clicks in the background. Each page commits with its position and the call for the next page, so a
 * crash neither skips nor repeats a click.
 */

type Reader = Pick<QueryCtx, "db">;
type ClickRefund = Doc<"clickRefunds">;
type ClickRequest = Partial<Pick<ClickSelection, "fromMs" | "toMs" | "clickKey">>;

/** A click usually takes two reads and writes, but about 35 if a review carried it over to another cycle. */
const CLICKS_PER_PAGE = 50;
/**
 * Beyond this many clicks, a refund pauses between pages. The reconciler can check only 2,000 entries per counter from
 * the last minute, and a refund at full speed would write more.
 */
const UNPACED_CLICKS = 10_000;
const PAUSE_MS = 50;

/** Starts a refund. It may overlap others, as after a retry, because each skips the clicks that are already refunded. */
export async function startClickRefund(
  ctx: MutationCtx,
  link: Doc<"links">,
  request: ClickRequest,
  actor: string,
  nowMs: number,
): Promise<ClickRefund> {
  const selection = await selectClicks(ctx, link, request, nowMs);
  const refundId = await ctx.db.insert("clickRefunds", {
    ...selection,
    actor,
    position: FIRST_POSITION,
    newUnits: 0,
    earlierUnits: 0,
    meters: [],
  });
  await ctx.scheduler.runAfter(0, internal.model.links.refunds.refundPage, { refundId });
  return await requireClickRefund(ctx, refundId);
}

async function selectClicks(
  ctx: Reader,
  link: Doc<"links">,
  { fromMs = 0, toMs = Infinity, clickKey }: ClickRequest,
  nowMs: number,
): Promise<ClickSelection> {
  const { _id: linkId, accountId } = link;
  if (clickKey !== undefined) {
    if (fromMs !== 0 || toMs !== Infinity) refuse("invalid", "Send either clickKey, or fromMs and toMs");
    const click = await findClick(ctx, clickKey);
    if (click?.link._id !== linkId)
      return refuse("not_found", await withRefundWindow(ctx, "This link has no such click"));
    return { accountId, linkId, clickKey, fromMs: click.entry.atMs, toMs: click.entry.atMs + 1 };
  }
  if (!(fromMs < toMs)) refuse("invalid", "fromMs must be before toMs");
  if (fromMs > nowMs) refuse("invalid", "fromMs must not be in the future");
  // Refusing is better than refunding only the clicks that are left, and reporting that as the whole period.
  const cutMs = await archivedClicksBeforeMs(ctx, link, fromMs);
  if (cutMs !== undefined)
    refuse("not_found", await withRefundWindow(ctx, `Send a fromMs of ${cutMs} or later`));
  // Later clicks are left out, or the refund of a busy link would never end.
  return { accountId, linkId, fromMs, toMs: Math.min(toMs, nowMs + 1) };
}

/** Returns the archive's cutoff if some of the link's clicks since `fromMs` may be archived. */
export function archivedClicksBeforeMs(
  ctx: Reader,
  link: Doc<"links">,
  fromMs: number,
): Promise<number | undefined> {
  return archivedBeforeMs(ctx, Math.max(fromMs, link._creationTime));
}

export async function requireClickRefund(ctx: Reader, refundId: string): Promise<ClickRefund> {
  const id = ctx.db.normalizeId("clickRefunds", refundId);
  return (id && (await ctx.db.get(id))) ?? refuse("not_found", "Refund not found");
}

export const refundPage = scheduledMutation({
  args: { refundId: v.id("clickRefunds") },
  async handler(ctx, { refundId }): Promise<void> {
    const before = await requireClickRefund(ctx, refundId);
    const refund = await advance(ctx, before, Date.now());
    if (refund.position === null) return;
    const pauseMs = refund.newUnits > Math.max(before.newUnits, UNPACED_CLICKS) ? PAUSE_MS : 0;
    await ctx.scheduler.runAfter(pauseMs, internal.model.links.refunds.refundPage, { refundId });
  },
});

async function advance(ctx: MutationCtx, before: ClickRefund, nowMs: number): Promise<ClickRefund> {
  const { accountId, linkId, position } = before;
  if (position === null) return before;
  const { clicks, next } = await readBilledClicks(ctx, before, position, CLICKS_PER_PAGE);
  const due = clicks.filter(({ isRefunded }) => !isRefunded);
  if (due.length > 0) {
    const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    await recordClickRefunds(new AccountReader(ctx, account, nowMs), due);
    await subtractRefundedClicks(ctx, linkId, due.length);
    const reclassified = due.flatMap(({ entry: { atMs } }) => [
      { atMs, class: "billable" as const, count: -1 },
      { atMs, class: "refunded" as const, count: 1 },
    ]);
    await addStats(ctx, linkId, REFUND_SHARD, reclassified);
  }
  const meters = [...before.meters];
  for (const {
    placed: { meterId, cycle, atMs },
  } of clicks)
    if (meters.every((known) => known.meterId !== meterId)) meters.push({ meterId, cycle, atMs });
  const refund = {
    ...before,
    position: next,
    newUnits: before.newUnits + due.length,
    earlierUnits: before.earlierUnits + clicks.length - due.length,
    meters,
  };
  await ctx.db.replace(refund._id, refund);
  if (next === null && refund.newUnits > 0) await recordFinished(ctx, refund, nowMs);
  return refund;
}

async function recordFinished(ctx: MutationCtx, refund: ClickRefund, nowMs: number): Promise<void> {
  const { accountId, linkId, actor, fromMs, toMs, clickKey, newUnits } = refund;
  const { code } = must(await ctx.db.get(linkId), `link ${linkId} is missing`);
  for (const { meterId } of refund.meters) await nameStripeRefund(ctx, meterId, `/${code}`);
  const selected: Doc<"audit">["details"] =
    clickKey === undefined ? { fromMs: fromMs || null, toMs } : { clickKey };
  const details = { linkId, code, refundedUnits: newUnits, ...selected };
  await writeAuditLog(ctx, { actor, action: "clicks_refunded", accountId, details, nowMs });
}
