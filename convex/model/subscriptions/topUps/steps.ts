import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { assert, must } from "../../../../lib/shared/assert";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations";
import type { Consent } from "../../../../lib/providers/stripe/auto-top-up";
import { type Pack, packValidator } from "../../../../lib/providers/stripe/packs";
import {
  isPayable,
  monthStartMs,
  topUpsPaidThisMonth,
  type TopUpInvoice,
  topUpInvoiceValidator,
  reasonNotToChargeCard,
} from "../../../../lib/providers/stripe/top-up-invoices";
import { internalMutation, type MutationCtx } from "../../../_generated/server";
import { requirePack } from "../../catalog/packs";
import { findGrant } from "../../gate/grants";
import { GateState } from "../../gate/state";
import type { TopUpRule } from "../../gate/topUpTrigger";
import { requestInvoiceRead } from "../../providers/stripe/invoiceQueue";
import { pauseTopUpRule, stopTopUpRule } from "../../providers/stripe/topUpRules";
import { readSettings } from "../../records/settings";
import { ACTOR } from "../readState";
import { syncTopUpRuleWithPack } from "../packs/consent";
import { findPackPurchaseObstacle } from "./obstacle";
import { topUpRunTicketValidator } from "./queue";

export const experimental_reuseContext = true;

/**
 * Chooses the next step of a top-up run, from Stripe's invoices and the rule's current state. The rule is read again
 * before each step, so a stop takes effect at any point before the last request to Stripe.
 */

/**
 * How much of the lease must remain for a step to start. The longest step makes three requests of at most ten seconds
 * each.
 */
const STEP_MS = 40 * SECOND_MS;
/** How long the gate stops requesting top-ups after a run finds that the customer cannot buy the pack. */
const QUIET_MS = 10 * MINUTE_MS;

const stepValidator = v.union(
  v.object({ kind: literals("done", "interrupted") }),
  v.object({ kind: literals("grant", "discard", "void", "finalize"), id: v.string() }),
  v.object({ kind: v.literal("pay"), id: v.string(), paymentMethod: v.string() }),
  v.object({
    kind: v.literal("draft"),
    consentId: v.string(),
    pack: packValidator,
    automaticTax: v.boolean(),
    paymentMethod: v.string(),
  }),
);
export type TopUpStep = Infer<typeof stepValidator>;

const seenValidator = v.object({
  /** The time of the last consent or stop that is recorded at Stripe. */
  decidedAtMs: v.number(),
  invoices: v.array(topUpInvoiceValidator),
  /**
   * The ids of the paid Checkout Sessions in which the customer consented to automatic top-up. The run applies them
   * before it buys anything, in case a session's event is late or lost.
   */
  consentIds: v.array(v.string()),
  /** The paid invoices and sessions that this run has applied. */
  appliedIds: v.array(v.string()),
  /** The draft invoice that this run has created and checked. The run never finalizes any other draft. */
  draftId: v.optional(v.string()),
  /** Stripe has told this run that the customer no longer has the consent's card. */
  isCardRemoved: v.optional(v.boolean()),
});
export type StripeTopUpState = Infer<typeof seenValidator>;

export const next = internalMutation({
  args: { ticket: topUpRunTicketValidator, seen: seenValidator },
  returns: stepValidator,
  handler: async (ctx, { ticket, seen }): Promise<TopUpStep> => {
    const [stored, nowMs] = [await ctx.db.get(ticket.ruleId), Date.now()];
    const isCurrent = stored?.number === ticket.number && stored.decidedAtMs === ticket.decidedAtMs;
    if (!isCurrent || nowMs + STEP_MS > (stored.leasedUntilMs ?? 0)) return { kind: "interrupted" };
    const { invoices, consentIds, appliedIds, draftId } = seen;
    const paidIds = invoices.flatMap(({ id, status }) => (status === "paid" ? id : []));
    for (const id of [...consentIds, ...paidIds]) {
      if ((await findGrant(ctx, stored.accountId, id)) !== null) continue;
      if (!appliedIds.includes(id)) return { kind: "grant", id };
      // A payment that was applied without creating a grant is expected only for a deleted customer, who gets a review
      // instead and has no active top-up rule.
      assert(
        stored.stopReason !== undefined || stored.consent === undefined,
        `the paid pack ${id} has no grant`,
      );
    }

    const rule = await followInvoices(ctx, stored, seen, nowMs);
    const consent = rule.stopReason === undefined ? rule.consent : undefined;
    // Stripe cannot void an invoice during its payment. If that fails, its event starts another run.
    const outdated = invoices.find(
      (each) => isPayable(each) && !each.isProcessing && each.consentId !== consent?.sessionId,
    );
    if (outdated !== undefined) return { kind: "void", id: outdated.id };
    const pack = consent === undefined ? null : await packToBuy(ctx, rule, consent, nowMs);
    const open = invoices.find(isPayable);
    const unwanted = invoices.find(
      ({ id, status }) => status === "draft" && (id !== draftId || pack === null),
    );
    if (unwanted !== undefined) return { kind: "discard", id: unwanted.id };
    if (consent === undefined || pack === null) return { kind: "done" };
    if (open !== undefined) return { kind: "pay", id: open.id, paymentMethod: consent.paymentMethod };
    const draft = invoices.find(({ status }) => status === "draft");
    if (draft !== undefined) return { kind: "finalize", id: draft.id };
    const { automaticTax } = (await readSettings(ctx)).checkout;
    return {
      kind: "draft",
      consentId: consent.sessionId,
      pack,
      automaticTax,
      paymentMethod: consent.paymentMethod,
    };
  },
});

/** Updates the rule to match Stripe's invoices, and returns the updated rule. */
async function followInvoices(
  ctx: MutationCtx,
  stored: TopUpRule,
  { invoices, decidedAtMs, isCardRemoved }: StripeTopUpState,
  nowMs: number,
): Promise<TopUpRule> {
  const paid = topUpsPaidThisMonth(invoices, nowMs);
  const unsettled = invoices.filter((each) => isPayable(each) || each.status === "draft");
  const counts = {
    bought: { monthMs: monthStartMs(nowMs), count: paid.length },
    listFromMs: Math.min(nowMs - HOUR_MS, ...[...paid, ...unsettled].map(({ createdAtMs }) => createdAtMs)),
  };
  await ctx.db.patch(stored._id, counts);
  const rule = await syncTopUpRuleWithPack(ctx, { ...stored, ...counts }, nowMs);
  const { consent } = rule;
  if (consent === undefined || rule.stopReason !== undefined) return rule;
  // Stop the rule if Stripe has a newer decision. All newer consents have been applied by now, so it must be a stop
  // that was lost when a backup was restored.
  if (decidedAtMs > rule.decidedAtMs)
    return await stopTopUpRule(ctx, rule, { reason: "requested", actor: ACTOR, decidedAtMs }, nowMs);
  const own = invoices.filter(({ consentId }) => consentId === consent.sessionId);
  // Stop the rule if one of its invoices was voided, because a new invoice would only retry the card that failed.
  if (own.some(({ status }) => status === "void"))
    return await stopTopUpRule(ctx, rule, { reason: "invoice_voided", actor: ACTOR }, nowMs);
  // Also wait for a pending payment under an earlier consent, because it will add a pack.
  const open = invoices.filter((each) => each.isProcessing || (isPayable(each) && own.includes(each)));
  // Without its card the rule cannot resume. Stop it once the customer has no invoice left to pay by hand.
  const hasNoCard = isCardRemoved || rule.unpaid?.isCardRemoved;
  if (hasNoCard && open.length === 0)
    return await stopTopUpRule(ctx, rule, { reason: "card_removed", actor: ACTOR }, nowMs);
  return await followUnpaid(ctx, rule, consent, { open, isCardRemoved: hasNoCard }, nowMs);
}

async function followUnpaid(
  ctx: MutationCtx,
  rule: TopUpRule,
  consent: Consent,
  { open, isCardRemoved }: { open: readonly TopUpInvoice[]; isCardRemoved?: true },
  nowMs: number,
): Promise<TopUpRule> {
  const known = open.find(({ id }) => id === rule.unpaid?.invoiceId);
  if (known !== undefined && !known.isProcessing && rule.unpaid?.reason !== "payment_pending") return rule;
  for (const invoice of known ? [known] : open) {
    // An invoice that was pending and is still open has failed, even if Stripe did not count the attempt.
    const isAttempted = invoice.isAttempted || invoice === known;
    const reason = reasonNotToChargeCard({ ...invoice, isAttempted }, consent);
    if (reason === null) continue;
    const unpaid = { invoiceId: invoice.id, url: invoice.url, reason, isCardRemoved };
    // Store the invoice, so that its link is renewed. Stripe sends no event if the card was never tried.
    await requestInvoiceRead(ctx, rule.accountId, nowMs);
    return await pauseTopUpRule(ctx, rule, { unpaid }, nowMs);
  }
  if (rule.unpaid !== undefined) await ctx.db.patch(rule._id, { unpaid: undefined });
  return { ...rule, unpaid: undefined };
}

/**
 * Checks again whether the balance is low enough for a top-up, and returns the pack to buy. If no purchase is needed,
 * clears the rule's pending request (`need`) and returns null.
 */
async function packToBuy(
  ctx: MutationCtx,
  rule: TopUpRule,
  consent: Consent,
  nowMs: number,
): Promise<Pack | null> {
  const { _id, accountId, need, bought } = rule;
  if (need === undefined) return null;
  const drop = (fields: Partial<TopUpRule> = {}): Promise<null> =>
    ctx.db.patch(_id, { need: undefined, ...fields }).then(() => null);
  if (nowMs >= need.untilMs || (rule.unpaid ?? rule.packChangedAtMs) !== undefined) return await drop();
  const state = new GateState(
    ctx,
    must(await ctx.db.get(accountId), `account ${accountId} is missing`),
    nowMs,
  );
  const pack = await requirePack(ctx, consent.pack.key);
  if ((await state.prepaidBalance(pack.feature)) >= need.belowUnits) return await drop();
  if ((await findPackPurchaseObstacle(ctx, state, pack)) !== undefined)
    return await drop({ quietUntilMs: nowMs + QUIET_MS });
  if (must(bought, "the month was not counted").count < consent.maxPerMonth) return pack;
  await pauseTopUpRule(ctx, rule, { fullMonthMs: monthStartMs(nowMs) }, nowMs);
  return null;
}
