import { DAY_MS } from "../../../lib/shared/durations";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { queueWebhook } from "../records/webhooks/queue";
import { hasCustomerUpdatedEndpoint, requestStateCheck } from "../records/webhooks/stateChecks";
import { subscribedEndpoints } from "./notifications";
import { GateState, grantCountOf } from "./state";

/**
 * Sends the `balance.low` webhook, based on the sum of a feature's grants. Held units count as unspent, because they
 * can be released.
 */

/** Convex schedules at most five years ahead. */
const SCHEDULE_AHEAD_MS_MAX = 5 * 365 * DAY_MS;

/**
 * Queues `balance.low` for each feature whose balance is low. The event is sent again only after a new grant, or for a
 * lower threshold. A refund does not count as a new grant, because a backend that charges a card for each event would
 * then charge the card twice.
 */
export async function notifyLowBalances(
  state: GateState<MutationCtx>,
  features: Iterable<string>,
): Promise<void> {
  const { ctx, account, nowMs } = state;
  const type = "balance.low";
  let { lowBalanceSent } = account;
  for (const feature of features) {
    const grantCount = grantCountOf(account, feature);
    const thresholdUnits = grantCount === 0 ? 0 : await thresholdOf(state, feature);
    const sent = getOwnProperty(lowBalanceSent, feature);
    if (thresholdUnits === 0 || (sent?.grantCount === grantCount && sent.thresholdUnits <= thresholdUnits))
      continue;
    const balanceUnits = await state.prepaidBalance(feature);
    const endpoints = balanceUnits < thresholdUnits ? await subscribedEndpoints(state, type) : [];
    if (endpoints.length === 0) continue;
    lowBalanceSent = { ...lowBalanceSent, [feature]: { grantCount, thresholdUnits } };
    await ctx.db.patch(account._id, { lowBalanceSent });
    const data = { feature, balanceUnits, thresholdUnits };
    await queueWebhook(ctx, { type, account, data, nowMs }, endpoints);
  }
}

/**
 * Schedules a check of the balance and the customer's state for when a new grant expires. Nothing is scheduled if no
 * webhook endpoint currently subscribes to either event. In that case, a later request or the rollup runs the check.
 */
export async function scheduleGrantExpiryCheck(
  state: GateState<MutationCtx>,
  { _id: grantId, feature, expiresAtMs }: Pick<Doc<"grants">, "_id" | "feature" | "expiresAtMs">,
): Promise<void> {
  if (expiresAtMs === null || expiresAtMs - state.nowMs > SCHEDULE_AHEAD_MS_MAX) return;
  if ((await thresholdOf(state, feature)) > 0 || (await hasCustomerUpdatedEndpoint(state.ctx)))
    await state.ctx.scheduler.runAt(expiresAtMs, internal.access.balances.checkExpiry, { grantId });
}

/**
 * Runs the checks for an expired grant. The account is read from the grant, because a merge can move the grant to
 * another account.
 */
export async function notifyGrantExpiry(
  ctx: MutationCtx,
  grantId: Id<"grants">,
  nowMs: number,
): Promise<void> {
  const grant = await ctx.db.get(grantId);
  if (grant !== null) await requestStateCheck(ctx, grant.accountId);
  if (grant === null || grant.isUsedUp || grant.revokedAtMs !== null) return;
  const account = await ctx.db.get(grant.accountId);
  if (account?.deletedAtMs === null)
    await notifyLowBalances(new GateState(ctx, account, nowMs), [grant.feature]);
}

async function thresholdOf(state: GateState, feature: string): Promise<number> {
  return (
    getOwnProperty(state.account.lowBalance, feature) ??
    getOwnProperty((await state.plan())?.lowBalance, feature) ??
    0
  );
}
