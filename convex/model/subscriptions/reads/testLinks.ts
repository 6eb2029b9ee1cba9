import { withFinalTotal } from "../../../../lib/rules/metering/report-outcome";
import { INITIAL_REPORT_STATE } from "../../../../lib/rules/metering/report-state";
import { must } from "../../../../lib/shared/assert";
import { stripeMode } from "../../../../lib/providers/stripe/settings";
import type { FetchedCustomer } from "../../../../lib/providers/stripe/subscriptions";
import type { Doc, Id } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { agreementsOf } from "../../../lib/lookups";
import { revokeGrant } from "../../gate/grants";
import { GateState } from "../../gate/state";
import { pricedLinesOf } from "../../ledger/lines";
import { setReportDueTime } from "../../ledger/marks";
import { metersOfAccount, saveReportState } from "../../ledger/meterState";
import { saveAcceptedDifference, unitsNeedingNoReview } from "../../ledger/unreported";
import { saveLocalTotal } from "../../providers/fixed";
import { findOutbox } from "../../providers/stripe/destination";
import { withdrawReview } from "../../reviews/findings";
import { reviewsOfAccount } from "../../reviews/reads";
import { readAccount } from "../../pricing/reader";
import { applyStripeCustomerState } from "./customer";

/**
 * Unlinks test-mode Stripe customers once the installation uses a live Stripe key. Switching to a test key never
 * unlinks a live customer.
 */

type Account = Doc<"accounts">;

const FROM_TEST_MODE = { actor: "Stripe", note: "it is from test mode, and the key is now live" } as const;

/**
 * Whether the account's Stripe customer must be read again: its mode (test or live) is unknown, or it is a test-mode
 * customer and the key is now live.
 */
export function needsModeCheck({ stripeMode: own }: Account): boolean {
  return own === undefined || (own === "test" && stripeMode(process.env) === "live");
}

/** Stores the Stripe key's mode on the account. Call it after a read with that key has found the linked customer. */
export async function saveStripeMode(ctx: MutationCtx, account: Account): Promise<void> {
  const mode = stripeMode(process.env);
  if (account.stripeMode !== mode) await ctx.db.patch(account._id, { stripeMode: mode });
}

/**
 * Whether a read from Stripe shows that the account's Stripe customer is left over from test mode. The live key must
 * also fail to find the customer. The stored mode alone is not enough, because a seller can import the ids of live
 * customers while still using a test key.
 */
export function isTestModeStripeLink(
  account: Account,
  { customer, isInTestMode = false }: FetchedCustomer,
): boolean {
  return (
    stripeMode(process.env) === "live" &&
    customer === "missing" &&
    (account.stripeMode === "test" || isInTestMode)
  );
}

/**
 * Unlinks a test-mode Stripe customer. This works like a deletion at Stripe, except that the account owes nothing, loses
 * the packs that it bought, and can have a trial again. Returns a note to store on the event.
 */
export async function endTestModeStripeLink(
  ctx: MutationCtx,
  account: Account,
  nowMs: number,
): Promise<string> {
  const { _id: accountId } = account;
  await applyStripeCustomerState(ctx, account, { customer: "deleted", subscriptions: [] }, [], nowMs);
  await ctx.db.patch(accountId, {
    hadTrial: undefined,
    hasNeverPaid: undefined,
    cutShort: undefined,
    stripeTestUntilMs: nowMs,
  });
  await revokeTestPurchases(ctx, account, nowMs);
  const meterIds = await stopReporting(ctx, account, nowMs);
  const checks = ctx.db.query("invoiceChecks").withIndex("by_account", (q) => q.eq("accountId", accountId));
  for (const { _id, invoicing } of await checks.collect())
    if (invoicing.status === "pending" || invoicing.status === "differs") await ctx.db.delete(_id);
  for (const { kind, subject, status } of await reviewsOfAccount(ctx, accountId).collect())
    if (
      status === "open" &&
      (kind.startsWith("stripe_") || kind === "cycle_differs" || meterIds.has(subject))
    )
      await withdrawReview(ctx, kind, subject, FROM_TEST_MODE, nowMs);
  return "the Stripe customer is from test mode, so it is unlinked";
}

/**
 * Revokes the grants of purchased packs. A pack that an earlier link bought in live Checkout stays. A pack from version
 * 0.3 has no `sale`, so only its key identifies it.
 */
async function revokeTestPurchases(ctx: MutationCtx, account: Account, nowMs: number): Promise<void> {
  const state = new GateState(ctx, account, nowMs);
  for (const feature of Object.keys(account.grantCounts ?? {}))
    for (const { key, sale } of await state.grants(feature))
      if (sale === undefined ? key.startsWith("cs_test_") : !key.startsWith("cs_live_"))
        await revokeGrant(
          ctx,
          must(await ctx.db.get(account._id), "the account is missing"),
          key,
          FROM_TEST_MODE.actor,
          nowMs,
        );
}

/**
 * Turns the meters that were reported to this Stripe customer into local meters with nothing left to report, and
 * returns their ids.
 */
async function stopReporting(ctx: MutationCtx, account: Account, nowMs: number): Promise<Set<string>> {
  const links = (await agreementsOf(ctx, account._id)).filter(
    ({ stripeCustomerId }) => stripeCustomerId === account.stripeCustomerId,
  );
  for (const { _id } of links) await ctx.db.patch(_id, { stripeCustomerId: undefined });
  const meterIds = new Set<Id<"meters">>();
  const reader = await readAccount(ctx, account._id, nowMs);
  for (const meter of await metersOfAccount(ctx, account._id)) {
    const { _id, agreementId } = meter;
    const outbox = links.some((link) => link.agreementId === agreementId) ? await findOutbox(ctx, _id) : null;
    if (outbox === null) continue;
    await ctx.db.delete(outbox._id);
    const lines = await pricedLinesOf(reader, meter);
    const totalUnits = lines.reduce((sum, line) => sum + unitsNeedingNoReview(line), 0);
    // Accept the current total. Otherwise any late usage on the meter would get a new review.
    await saveAcceptedDifference(reader, meter, totalUnits);
    await saveLocalTotal(ctx, _id, totalUnits, nowMs);
    await saveReportState(ctx, _id, withFinalTotal(INITIAL_REPORT_STATE, totalUnits, nowMs));
    await setReportDueTime(ctx, _id, null);
    meterIds.add(_id);
  }
  return meterIds;
}
