import { toDriftReading } from "../../../../lib/rules/inbox/drift";
import { newestPeriod, newestPeriodStartMs } from "../../../../lib/providers/kinde/agreements";
import { isNotFound } from "../../../../lib/providers/kinde/customers";
import { internal } from "../../../_generated/api";
import type { Id } from "../../../_generated/dataModel";
import type { ActionCtx } from "../../../_generated/server";
import type { CustomerDirectory, PlanLookupResult } from "../directory";
import { kindeClient, linkKindeCustomer } from "./client";

const WEBHOOK_PATH = "/api/webhooks/kinde";

export const kindeDirectory: CustomerDirectory = {
  isConfigured: () => (process.env.KINDE_M2M_CLIENT_ID ?? "") !== "",
  findCustomer: (ctx, ownerId) => kindeClient(ctx).findCustomer({ userId: ownerId }),
  readPlan,
  async areWebhooksDisabled(ctx) {
    const read = await kindeClient(ctx).readWebhooks();
    const webhooks = read.kind === "read" ? read.webhooks : [];
    const ours = webhooks.filter(({ url }) => URL.canParse(url) && new URL(url).pathname === WEBHOOK_PATH);
    return ours.length > 0 && ours.every(({ isDisabled }) => isDisabled === true);
  },
};

async function readPlan(
  ctx: ActionCtx,
  accountId: Id<"accounts">,
  customerId: string,
): Promise<PlanLookupResult> {
  const client = kindeClient(ctx);
  const entitled = await client.readEntitlements({ customerId });
  if (entitled.kind === "failed") {
    const reason = entitled.message;
    return isNotFound(entitled)
      ? await explainMissingCustomer(ctx, accountId, reason)
      : { kind: "failed", reason };
  }
  const listed = await client.readAgreements({ customerId });
  if (listed.kind === "failed") return { kind: "failed", reason: listed.message };
  const read = toDriftReading(entitled, listed);
  if (read.kind !== "read") return { kind: "inconsistent", reason: read.reason };
  const active = listed.agreements.filter(({ expiresAtMs }) => (expiresAtMs ?? Infinity) > listed.sentAtMs);
  return {
    ...read,
    periodStartMs: newestPeriodStartMs(active),
    period: newestPeriod(listed),
    entitlements: [...entitled.entitlements],
  };
}

/**
 * Finds out why Kinde no longer has the account's billing customer. It counts as deleted only if its user or
 * organization is gone too. If that owner has a new billing customer, the account is linked to the new one, because
 * limits can no longer be read under the old id.
 */
async function explainMissingCustomer(
  ctx: ActionCtx,
  accountId: Id<"accounts">,
  reason: string,
): Promise<PlanLookupResult> {
  const ids = await ctx.runQuery(internal.model.providers.kinde.client.providerIds, { accountId });
  if (ids.kindeUserId === null) return { kind: "gone", reason };
  const owner = await kindeDirectory.findCustomer(ctx, ids.kindeUserId);
  if (owner.kind === "failed") return { kind: "failed", reason: owner.message };
  if (owner.kind === "not_found") return { kind: "gone", reason };
  const { customerId } = owner;
  if (customerId === null || customerId === ids.customerId)
    return { kind: "unclear", reason: `${reason}, but the user still exists` };
  if ((await linkKindeCustomer(ctx, accountId, ids.kindeUserId, owner)) === customerId)
    return { kind: "moved", reason: `the user's customer changed from ${ids.customerId} to ${customerId}` };
  return {
    kind: "unclear",
    reason: `${reason}, and the user's customer ${customerId} is linked to another account`,
  };
}
