import { cycleAt } from "../../../lib/rules/billing/cycle";
import { DAY_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { isAtProvider } from "../../../lib/rules/billing/provider";
import { setFinding } from "../reviews/findings";

/**
 * Where the cycles of an account begin. They are to begin where the provider's do: a total that is sent goes to the cycle
 * that the provider is in, whatever we call it. So what the provider says is taken until something has been counted that
 * goes by the anchor: a job's budget, or usage under an agreement.
 *
 * An event tells when an agreement started, which is no start of the cycles for a customer who had another one before. So
 * until the provider itself was read, usage waits under no agreement, where it is sent nowhere; the reporter reads the
 * agreements for it and tries that until it works.
 */

type Anchor = Pick<Doc<"accounts">, "cycleAnchorMs" | "cycleAnchorSource" | "cycleAnchorFrozenAtMs">;

/** Whether the provider is still to be asked where the cycles begin. */
export function isAnchorOpen(account: Doc<"accounts">): boolean {
  const { provider, source, isThrowAway, cycleAnchorFrozenAtMs } = account;
  const isAsked = isAtProvider({ provider }) && source !== "lab" && isThrowAway !== true;
  return isAsked && cycleAnchorFrozenAtMs === null && !isBetterKnown(account);
}

/** Takes what the provider tells of a subscription, unless something better is known. Returns the account as it is now. */
export async function learnAnchor(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  subscribedAtMs: number | null,
): Promise<Doc<"accounts">> {
  if (subscribedAtMs === null || account.cycleAnchorFrozenAtMs !== null || isBetterKnown(account))
    return account;
  return await setAnchor(ctx, account, {
    cycleAnchorMs: subscribedAtMs,
    cycleAnchorSource: "subscription",
  });
}

/** Nothing moves the anchor from now on. Returns the account as it is now. */
export async function freezeAnchor(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<Doc<"accounts">> {
  if (account.cycleAnchorFrozenAtMs !== null) return account;
  return await setAnchor(ctx, account, { cycleAnchorFrozenAtMs: nowMs });
}

/** Writes what is known of the anchor now. What waited for it goes to its meters. */
export async function setAnchor(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  anchor: Partial<Anchor>,
): Promise<Doc<"accounts">> {
  await ctx.db.patch(account._id, anchor);
  const known = { ...account, ...anchor };
  if (isAnchorOpen(account) && !isAnchorOpen(known)) {
    const place = { accountId: account._id, fromMs: 0, at: null, cursor: null };
    await ctx.scheduler.runAfter(0, internal.agreements.move, place);
  }
  return known;
}

/**
 * A total goes to the cycle that the provider is in. Where that is not ours a month may be billed twice or not at all, and
 * only a person can put it right. An operator who has set the start of the cycles knows. Less than a day is no other cycle:
 * the provider may tell the two instants to different precision, and begin a cycle late.
 */
export async function tellOfOtherCycle(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  periodStartMs: number,
  nowMs: number,
): Promise<void> {
  const { _id: accountId, cycleAnchorMs, cycleAnchorSource, cycleAnchorFrozenAtMs } = account;
  if (cycleAnchorFrozenAtMs === null || cycleAnchorSource === "operator") return;
  const besideMs = cycleAt(cycleAnchorMs, periodStartMs + DAY_MS).startMs;
  const newestMs = cycleAt(cycleAnchorMs, nowMs - DAY_MS).startMs;
  const isOnOtherDay = Math.abs(besideMs - periodStartMs) > DAY_MS;
  const hasGoneOn = newestMs - periodStartMs > DAY_MS;
  if (!isOnOtherDay && !hasGoneOn) return;
  const ourStart = new Date(isOnOtherDay ? besideMs : newestMs).toISOString();
  const facts = { providerStart: new Date(periodStartMs).toISOString(), ourStart };
  await setFinding(ctx, "cycle_differs", { subject: accountId, accountId }, facts, nowMs);
}

/** An operator's word outranks the provider's, and of two readings of a subscription the first one stays. */
function isBetterKnown({ cycleAnchorSource: source }: Doc<"accounts">): boolean {
  return source === "operator" || source === "subscription";
}
