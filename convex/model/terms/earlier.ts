import { isAtProvider } from "../../../lib/billing/provider";
import type { SeatTerms } from "../../../lib/pricing/seats";
import type { Doc } from "../../_generated/dataModel";
import { accountSubject, lastRowBefore, type OwnTerms, planSubject } from "../catalog/history";
import { findLocalPlan } from "../catalog/plans";
import { type EffectiveTerms, withoutDeferredEdits } from "./deferred";
import type { AccountReader } from "./reader";

/** Reads the history of a customer and its plans. A batch reads each version once, however many events fall into it. */

interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

export type PlanPlace = Pick<Doc<"priceTerms">, "planKey" | "isTrial">;

/** The local plan that the customer was on. */
export async function planAt(reader: AccountReader, atMs: number): Promise<PlanPlace> {
  const { ctx, account, nowMs } = reader;
  const { localPlanKey = null, isTrial, planChangedAtMs = nowMs } = account;
  if (isAtProvider(account) || account.source !== "service") return { planKey: null };
  if (atMs >= Math.min(planChangedAtMs, nowMs)) return { planKey: localPlanKey, isTrial };
  const subject = accountSubject(account._id);
  return await spanAt(reader, `plans of ${subject}`, atMs, async () => {
    const row = await lastRowBefore(ctx, subject, atMs + 1);
    const next = await ctx.db
      .query("priceTerms")
      .withIndex("by_subject", (q) => q.eq("subject", subject).gt("fromMs", atMs))
      .first();
    return { planKey: null, fromMs: 0, ...row, untilMs: next?.fromMs ?? Infinity };
  });
}

/** What gives the customer its plan now. */
export function planSourceOf({ account, nowMs }: AccountReader): Doc<"jobs">["planSource"] {
  const { localPlanKey, stripeSubscription: current } = account;
  if (localPlanKey === undefined) return undefined;
  return current?.planKey && nowMs < (current.cancelAtMs ?? Infinity) ? "subscription" : "local";
}

/** The plan of a subscription that ended while a job ran. A scheduled cancellation counts before it is read from Stripe. */
export function endedPlanOf(
  { account, nowMs }: AccountReader,
  job: Pick<Doc<"jobs">, "startedAtMs" | "planSource">,
): (PlanPlace & { untilMs: number }) | null {
  const { stripeSubscription: current, endedSubscription, planChangedAtMs = 0 } = account;
  const cancelAtMs = current?.cancelAtMs ?? Infinity;
  if (current !== undefined && cancelAtMs > nowMs) return null;
  const ended = current === undefined ? endedSubscription : { ...current, atMs: cancelAtMs };
  if (!ended?.planKey || planChangedAtMs > ended.atMs) return null;
  if (job.planSource !== "subscription" && ended.atMs <= job.startedAtMs) return null;
  return { planKey: ended.planKey, isTrial: ended.status === "trialing" || undefined, untilMs: ended.atMs };
}

/** The plan that was removed while a job ran, and when. Null if the customer has a plan, or had none meanwhile. */
export async function removedPlanOf(
  { ctx, account, stored }: AccountReader,
  job: Pick<Doc<"jobs">, "_creationTime" | "startedAtMs" | "planSource">,
): Promise<(PlanPlace & { untilMs: number }) | null> {
  if (account.localPlanKey !== undefined) return null;
  const hadPlan = job.planSource !== undefined;
  if (!hadPlan && (account.planChangedAtMs ?? -Infinity) < job.startedAtMs) return null;
  if (stored.localPlanKey !== undefined)
    return { planKey: stored.localPlanKey, isTrial: stored.isTrial, untilMs: account.planChangedAtMs ?? 0 };
  const newestFirst = ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", accountSubject(account._id)))
    .order("desc");
  let removal: Doc<"priceTerms"> | undefined;
  // Seats can have changed after the removal.
  for await (const row of newestFirst) {
    if (row.planKey !== null) return removal === undefined ? null : { ...row, untilMs: removal.fromMs };
    if (!hadPlan && row._creationTime < job._creationTime) break;
    removal = row;
  }
  return null;
}

/** Null for a plan that was deleted without a history. */
export async function planTermsAt(
  reader: AccountReader,
  key: string,
  atMs: number,
): Promise<EffectiveTerms | null> {
  const isOwn = key === reader.account.localPlanKey;
  if (isOwn && atMs >= reader.nowMs) return await reader.plan();
  const plan = await reader.once(`plan ${key}`, () => findLocalPlan(reader.ctx, key));
  const terms =
    (await replacedTermsAt(reader, planSubject(key), plan === null ? Infinity : plan.termsSinceMs, atMs)) ??
    plan ??
    (await lastTermsOf(reader, key));
  const isDeferred = plan === null || (plan.deferredAtMs ?? -Infinity) >= reader.cycleAt(atMs).startMs;
  return terms !== null && isDeferred ? await withoutDeferredEdits(reader, key, terms, atMs) : terms;
}

/** A running job can keep a plan that was deleted in the millisecond of its removal from the customer. */
function lastTermsOf({ ctx }: AccountReader, planKey: string): Promise<Doc<"earlierTerms"> | null> {
  return ctx.db
    .query("earlierTerms")
    .withIndex("by_subject", (q) => q.eq("subject", planSubject(planKey)))
    .order("desc")
    .first();
}

/** The customer's own terms, if they have been edited since. */
export function earlierOwnTerms(reader: AccountReader, atMs: number): Promise<OwnTerms | null> {
  const { _id, termsSinceMs } = reader.account;
  return replacedTermsAt(reader, accountSubject(_id), termsSinceMs, atMs);
}

/** `stored` has the seats from before a scheduled change that has not been written yet. */
export async function seatsAt(reader: AccountReader, atMs: number): Promise<SeatTerms> {
  const { stored, account } = reader;
  return (await earlierOwnTerms(reader, atMs)) ?? (atMs < (stored.nextPlanAtMs ?? 0) ? stored : account);
}

async function replacedTermsAt(
  reader: AccountReader,
  subject: string,
  termsSinceMs: number | undefined,
  atMs: number,
): Promise<Doc<"earlierTerms"> | null> {
  if (atMs >= Math.min(termsSinceMs ?? 0, reader.nowMs)) return null;
  const { row } = await spanAt(reader, `terms of ${subject}`, atMs, async () => {
    const found = await reader.ctx.db
      .query("earlierTerms")
      .withIndex("by_subject", (q) => q.eq("subject", subject).gt("untilMs", atMs))
      .first();
    return { row: found, fromMs: Math.min(atMs, found?.fromMs ?? atMs), untilMs: found?.untilMs ?? Infinity };
  });
  return row;
}

/** The span that contains the instant, from those already read if possible. */
async function spanAt<Found extends Span>(
  reader: AccountReader,
  name: string,
  atMs: number,
  read: () => Promise<Found>,
): Promise<Found> {
  const spans = await reader.once(name, () => Promise.resolve<Found[]>([]));
  const known = spans.find(({ fromMs, untilMs }) => fromMs <= atMs && atMs < untilMs);
  if (known !== undefined) return known;
  const span = await reader.once(`${name} at ${atMs}`, read);
  spans.push(span);
  return span;
}
