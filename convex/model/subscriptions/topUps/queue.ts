import { type Infer, v } from "convex/values";
import { backoffMs } from "../../../../lib/shared/backoff";
import { WAIT_MS_MAX } from "../../../../lib/shared/due";
import { HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations";
import { monthStartMs } from "../../../../lib/providers/stripe/top-up-invoices";
import { internal } from "../../../_generated/api";
import { internalMutation, type MutationCtx } from "../../../_generated/server";
import { claimRow, findNextDueRow } from "../../../lib/leases";
import type { TopUpRule } from "../../gate/topUpTrigger";
import { queueStripeCheck } from "../../inbox/stripeIntake";
import { setReviewFinding } from "../../reviews/findings";

export const experimental_reuseContext = true;

/**
 * The transactions that start and finish a top-up run, which brings Stripe in line with one customer's top-up rule. A
 * rule has only one run at a time.
 */

/** The maximum number of concurrent runs, so that a Stripe outage cannot occupy more of the scheduler's slots. */
const RUNS_MAX = 2;
/**
 * How long a run holds its lease. This can be far shorter than an action's ten minutes, because a run starts no new
 * step near the end of its lease.
 */
const LEASE_MS = 2 * MINUTE_MS;
/**
 * The number of failed runs after which a review is opened and the purchase is abandoned. Four failures span seven
 * minutes. By the next retry, eight minutes later, the request to top up would have expired.
 */
const FAILURES_BEFORE_REVIEW = 4;
/**
 * How long buying is suspended after repeated failures. It must outlast the next retry, because that retry buys nothing
 * and its success must not withdraw the review.
 */
const QUIET_MS = 10 * MINUTE_MS;

export const topUpRunTicketValidator = v.object({
  ruleId: v.id("autoTopUps"),
  number: v.number(),
  decidedAtMs: v.number(),
});

const claimValidator = v.object({
  ticket: topUpRunTicketValidator,
  accountId: v.string(),
  customer: v.string(),
  fromMs: v.number(),
});
export type Claim = Infer<typeof claimValidator>;

/** Starts the run of the rule that has been due longest. If the run dies, the rule is due again when its lease ends. */
export const claim = internalMutation({
  args: {},
  returns: v.union(claimValidator, v.null()),
  handler: async (ctx): Promise<Claim | null> => {
    const nowMs = Date.now();
    const rule = await findNextDueRow(ctx, "autoTopUps", RUNS_MAX, nowMs);
    if (rule === null) return null;
    const { _id: ruleId, accountId, stripeCustomerId: customer, decidedAtMs } = rule;
    const number = await claimRow(ctx, rule, nowMs + LEASE_MS, internal.billing.autoTopUpRuns.run);
    const fromMs = Math.min(rule.listFromMs, monthStartMs(nowMs) - HOUR_MS);
    return { ticket: { ruleId, number, decidedAtMs }, accountId, customer, fromMs };
  },
});

const endValidator = v.union(
  /** `interrupted` leaves work for another run. With `deleted` and `missing`, Stripe has no such customer. */
  v.object({ kind: v.union(v.literal("done"), v.literal("interrupted"), v.literal("deleted")) }),
  v.object({
    kind: v.union(v.literal("failed"), v.literal("refused"), v.literal("missing")),
    error: v.string(),
  }),
);
export type TopUpRunOutcome = Infer<typeof endValidator>;

export const finish = internalMutation({
  args: { ticket: topUpRunTicketValidator, end: endValidator },
  returns: v.null(),
  handler: async (ctx, { ticket, end }): Promise<null> => {
    const [rule, nowMs] = [await ctx.db.get(ticket.ruleId), Date.now()];
    if (rule?.number !== ticket.number) return null;
    const isGone = end.kind === "deleted" || end.kind === "missing";
    const isLinked = (await ctx.db.get(rule.accountId))?.stripeCustomerId === rule.stripeCustomerId;
    // Queue a read of the customer, which decides whether the link has ended or the Stripe key is wrong.
    if (isGone && isLinked) await queueStripeCheck(ctx, rule.stripeCustomerId, nowMs);
    const outcome =
      "error" in end && (isLinked || !isGone)
        ? await afterFailure(ctx, rule, end, nowMs)
        : await afterSuccess(ctx, rule, nowMs);
    // Run again now if work remains, or if `dueAtMs` changed because a stop or a top-up request arrived during the run.
    const isRequested = end.kind === "interrupted" || rule.dueAtMs !== rule.leasedUntilMs;
    await ctx.db.patch(rule._id, {
      ...outcome,
      ...(isRequested && { dueAtMs: nowMs }),
      leasedUntilMs: undefined,
    });
    if ((await findNextDueRow(ctx, "autoTopUps", RUNS_MAX, nowMs)) !== null)
      await ctx.scheduler.runAfter(0, internal.billing.autoTopUpRuns.run, {});
    return null;
  },
});

const kind = "stripe_top_up_failed";

async function afterSuccess(ctx: MutationCtx, rule: TopUpRule, nowMs: number): Promise<Partial<TopUpRule>> {
  const { _id: subject, accountId, quietUntilMs = 0 } = rule;
  // Withdraw the review only if buying is not suspended. A run that was not allowed to buy does not show that buying
  // works again.
  if (nowMs >= quietUntilMs) await setReviewFinding(ctx, kind, { subject, accountId }, null, nowMs);
  return { dueAtMs: undefined, failures: 0 };
}

async function afterFailure(
  ctx: MutationCtx,
  rule: TopUpRule,
  { kind: cause, error }: Extract<TopUpRunOutcome, { error: string }>,
  nowMs: number,
): Promise<Partial<TopUpRule>> {
  const { _id: subject, accountId } = rule;
  const failures = rule.failures + 1;
  const dueAtMs = nowMs + backoffMs(failures, MINUTE_MS, WAIT_MS_MAX);
  await ctx.scheduler.runAt(dueAtMs, internal.billing.autoTopUpRuns.run, {});
  if (cause !== "refused" && failures < FAILURES_BEFORE_REVIEW) return { failures, dueAtMs };
  await setReviewFinding(ctx, kind, { subject, accountId }, { error }, nowMs);
  if (rule.need === undefined) return { failures, dueAtMs };
  // Abandon the purchase and suspend buying, so that retries only clean up. After a refusal, Stripe would refuse the
  // same invoice again.
  const quietUntilMs = nowMs + (cause === "refused" ? HOUR_MS : QUIET_MS);
  return { failures, dueAtMs, need: undefined, quietUntilMs };
}
