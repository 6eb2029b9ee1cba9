import { DAY_MS, SECOND_MS } from "../../../../lib/shared/durations";
import { unitLookup } from "../../../../lib/rules/billing/features";
import {
  type Consent,
  type ConsentRequest,
  isAgreedPack,
  type FetchedPurchase,
  type TopUpTrigger,
  topUpTriggerError,
} from "../../../../lib/providers/stripe/auto-top-up";
import type { Pack } from "../../../../lib/providers/stripe/packs";
import { must } from "../../../../lib/shared/assert";
import { internal } from "../../../_generated/api";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { listFeatures } from "../../catalog/features";
import { readPack } from "../../catalog/packs";
import { findGrant } from "../../gate/grants";
import { findTopUpRule, requestTopUpRun, type TopUpRule } from "../../gate/topUpTrigger";
import { requestInvoiceRead } from "../../providers/stripe/invoiceQueue";
import {
  CLEARED_TOP_UP_STATE,
  checkoutOpenedAtMs,
  pauseTopUpRule,
  getOrCreateTopUpRule,
  stopTopUpRule,
} from "../../providers/stripe/topUpRules";
import { writeAuditLog } from "../../records/auditLog";
import { ACTOR } from "../readState";
import { applyPurchase } from "./purchases";

/**
 * Turns automatic top-up on once the purchase in which the customer consented to it is paid. Turns it off if a payment
 * is refunded or disputed, or if the pack's terms change.
 */

type Account = Doc<"accounts">;

/**
 * How long a seller has to undo a mistaken edit of a pack. After that, its top-ups stop and every customer must agree
 * to them again.
 */
const UNDO_MS = 7 * DAY_MS;

/** Builds the consent request for a Checkout Session. Throws if the top-up terms are invalid for the pack. */
export async function requestConsent(
  ctx: QueryCtx,
  account: Account,
  trigger: TopUpTrigger,
  pack: Pack | null,
  nowMs: number,
): Promise<ConsentRequest> {
  const error = topUpTriggerError(trigger, pack);
  if (error !== null) refuse("invalid", error);
  const { feature } = must(pack, "a valid trigger has no pack");
  return {
    ...trigger,
    unit: unitLookup(await listFeatures(ctx))(feature),
    openedAtMs: checkoutOpenedAtMs(await findTopUpRule(ctx, account), nowMs),
  };
}

/**
 * Applies any purchase of a pack, and updates the customer's top-up rule to match. `isFromEvent` is true if a Stripe
 * event triggered the call, and false if a top-up run did.
 */
export async function applyPurchaseAndTopUpRule(
  ctx: MutationCtx,
  account: Account,
  { id, isFromEvent }: { id: string; isFromEvent: boolean },
  { topUp, contestedAtMs, ...purchase }: FetchedPurchase,
  nowMs: number,
): Promise<string> {
  if (topUp === undefined) {
    await stopIfContested(ctx, await findTopUpRule(ctx, account), contestedAtMs, nowMs);
    return await applyPurchase(ctx, account, id, purchase, nowMs);
  }
  const before = await findGrant(ctx, account._id, id);
  const note = await applyPurchase(ctx, account, id, purchase, nowMs);
  if (topUp.customer !== account.stripeCustomerId) return note;

  const isInvoice = id !== topUp.consentId;
  if (isInvoice) await requestInvoiceRead(ctx, account._id, nowMs);
  let rule = await getOrCreateTopUpRule(ctx, account, topUp.customer, nowMs);
  if (purchase.isPaid && topUp.consent !== undefined && topUp.consent.atMs > rule.decidedAtMs)
    rule = await agree(ctx, rule, topUp.consent, nowMs);
  await stopIfContested(ctx, rule, contestedAtMs, nowMs);
  const isNew = isInvoice && purchase.isPaid && before === null;
  if (isNew) await ctx.db.patch(rule._id, { need: undefined });
  if (isInvoice && isFromEvent && (isNew || !purchase.isPaid)) await requestTopUpRun(ctx, rule, {}, nowMs);
  return note;
}

/**
 * Stops automatic top-up after any of the customer's payments was refunded or disputed. A consent from after that stays,
 * so later events about the same refund or dispute do not stop a top-up that the customer has turned on again.
 */
export async function stopIfContested(
  ctx: MutationCtx,
  rule: TopUpRule | null,
  contestedAtMs: number | undefined,
  nowMs: number,
): Promise<void> {
  if (rule === null || rule.stopReason !== undefined || contestedAtMs === undefined) return;
  // Stripe rounds times down to seconds, so a consent in the same second may be the earlier of the two.
  if (rule.decidedAtMs < contestedAtMs + SECOND_MS)
    await stopTopUpRule(ctx, rule, { reason: "payment_returned", actor: ACTOR }, nowMs);
}

async function agree(ctx: MutationCtx, rule: TopUpRule, consent: Consent, nowMs: number): Promise<TopUpRule> {
  const { _id: ruleId, accountId } = rule;
  const { pack, belowUnits, maxPerMonth, sessionId, atMs } = consent;
  const listFromMs = Math.min(rule.listFromMs, atMs - DAY_MS);
  const fields = { ...CLEARED_TOP_UP_STATE, consent, stopReason: undefined, decidedAtMs: atMs, listFromMs };
  await requestTopUpRun(ctx, rule, fields, nowMs);
  await ctx.db.patch(accountId, { autoTopUp: { ruleId, feature: pack.feature } });
  const { key, feature, units, amount, currency } = pack;
  const details = { pack: key, feature, units, amount, currency, belowUnits, maxPerMonth, sessionId };
  await writeAuditLog(ctx, { actor: ACTOR, action: "auto_top_up_agreed", accountId, details, nowMs });
  return await syncTopUpRuleWithPack(ctx, { ...rule, ...fields }, nowMs);
}

/**
 * Pauses a top-up rule while its pack's terms differ from those that the customer agreed to, and stops the rule if that
 * lasts beyond `UNDO_MS`. Returns the updated rule.
 */
export async function syncTopUpRuleWithPack(
  ctx: MutationCtx,
  rule: TopUpRule,
  nowMs: number,
): Promise<TopUpRule> {
  const { _id: ruleId, consent, packChangedAtMs } = rule;
  if (consent === undefined || rule.stopReason !== undefined) return rule;
  if (nowMs >= (packChangedAtMs ?? Infinity) + UNDO_MS)
    return await stopTopUpRule(ctx, rule, { reason: "pack_changed", actor: "Holdfast" }, nowMs);
  const isAgreed = isAgreedPack(consent.pack, await readPack(ctx, consent.pack.key));
  if (isAgreed === (packChangedAtMs === undefined)) return rule;
  if (isAgreed) {
    await ctx.db.patch(ruleId, { packChangedAtMs: undefined });
    return { ...rule, packChangedAtMs: undefined };
  }
  await ctx.scheduler.runAfter(UNDO_MS, internal.billing.autoTopUps.checkRule, { ruleId });
  return await pauseTopUpRule(ctx, rule, { packChangedAtMs: nowMs }, nowMs);
}
