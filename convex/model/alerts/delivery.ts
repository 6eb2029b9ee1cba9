import { type Infer, v } from "convex/values";
import {
  type AlertProgress,
  parseAlertSecret,
  SEND_TIMEOUT_MS,
  signAlert,
  type SignedAlert,
  signWebhook,
} from "../../../lib/webhooks/delivery";
import { judgeAlertUrl } from "../../../lib/inbox/environment";
import { exchange } from "../../../lib/kinde/http";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";

export async function attempt(ctx: ActionCtx, alertId: Id<"alerts">): Promise<void> {
  const claimed: Claimed | null = await ctx.runMutation(internal.alerts.claim, { alertId });
  if (claimed === null) return;
  const error = await post(claimed);
  await ctx.runMutation(internal.alerts.settle, { alertId, attempt: claimed.attempt, error });
}

/** Null when it arrived, else why not: in our own words, since the address and the secret must not be shown. */
async function post(alert: Claimed): Promise<string | null> {
  if (alert.endpoint !== undefined) {
    const secret = must(
      parseAlertSecret(alert.endpoint.secret),
      "the secret was validated when it was stored",
    );
    return await send(alert.endpoint.url, await signWebhook(alert.id, alert.detail, secret, Date.now()));
  }
  const url = process.env.HOLDFAST_ALERT_URL ?? "";
  const fault = url === "" ? "is no longer set" : judgeAlertUrl(url);
  if (fault !== null) return `HOLDFAST_ALERT_URL ${fault}`;
  const key = parseAlertSecret(process.env.HOLDFAST_ALERT_SECRET);
  if (key === null) return "HOLDFAST_ALERT_SECRET is missing or invalid";
  return await send(url, await signAlert(alert, key, Date.now()));
}

async function send(url: string, { body, headers }: SignedAlert): Promise<string | null> {
  const request = { method: "POST" as const, url: new URL(url), headers, body };
  const outcome = await exchange(fetch, request, SEND_TIMEOUT_MS);
  if (outcome.kind === "lost") return outcome.reason;
  return outcome.status >= 200 && outcome.status < 300
    ? null
    : `the endpoint returned HTTP ${outcome.status}`;
}

export const claimedValidator = v.object({
  id: v.string(),
  kind: v.string(),
  subject: v.string(),
  detail: v.string(),
  createdAtMs: v.number(),
  attempt: v.number(),
  endpoint: v.optional(v.object({ url: v.string(), secret: v.string() })),
});
type Claimed = Infer<typeof claimedValidator>;

export function progressOf({
  status,
  attempts,
  nextAttemptAtMs,
  error,
  sentAtMs,
}: Doc<"alerts">): AlertProgress {
  return { status, attempts, nextAttemptAtMs, error, sentAtMs };
}
