import { type ObjectType, v } from "convex/values";
import { parseWebhookSecret } from "../../../../lib/rules/webhooks/request";
import { DAY_MS } from "../../../../lib/shared/durations";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { writeAuditLog } from "../auditLog";

/** The signing secrets of a webhook endpoint, and their rotation. */

type Endpoint = Doc<"webhookEndpoints">;

/** How long a replaced secret keeps signing, so that the receiver can switch without rejecting a delivery. */
const OVERLAP_MS = DAY_MS;
/** Each one adds a signature to every delivery. There can be several, because a rotation's response can be lost. */
const PREVIOUS_SECRETS_MAX = 5;

export const rotationArgs = { secret: v.string(), expirePrevious: v.optional(v.boolean()) };

export function requireValidSecret(secret: string): void {
  if (parseWebhookSecret(secret) === null)
    refuse("invalid", "secret must be whsec_ followed by 24 to 64 bytes in base64");
}

export function unexpiredSecrets(
  endpoint: Endpoint,
  nowMs: number,
): NonNullable<Endpoint["previousSecrets"]> {
  return (endpoint.previousSecrets ?? []).filter(({ expiresAtMs }) => expiresAtMs > nowMs);
}

export async function replaceSecret(
  ctx: MutationCtx,
  endpoint: Endpoint,
  { secret, expirePrevious = false }: ObjectType<typeof rotationArgs>,
  actor: string,
  nowMs: number,
): Promise<void> {
  requireValidSecret(secret);
  const replaced = { secret: endpoint.secret, expiresAtMs: nowMs + OVERLAP_MS };
  const previousSecrets = expirePrevious ? undefined : [replaced, ...unexpiredSecrets(endpoint, nowMs)];
  if (previousSecrets !== undefined && previousSecrets.length > PREVIOUS_SECRETS_MAX)
    refuse(
      "invalid",
      `${PREVIOUS_SECRETS_MAX} old secrets of this endpoint still sign. End them with this rotation, or wait until one expires`,
    );
  await ctx.db.patch(endpoint._id, { secret, previousSecrets });
  await writeAuditLog(ctx, {
    actor,
    action: "webhook_secret_rotated",
    accountId: null,
    details: { endpointId: endpoint._id, expirePrevious },
    nowMs,
  });
}
