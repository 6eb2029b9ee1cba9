/**
 * Tokens of the hosted usage page: an account id, an expiry and its permissions, signed with the server secret. Nothing is stored, and Convex
 * does not know them, so only the routes that verify them here accept them. They have the shape of a key, which puts them
 * under the same rate limit for failed requests.
 */
import { createHmac } from "node:crypto";
import { equalInConstantTime } from "../../shared/secrets.ts";

export interface PortalSession {
  readonly accountId: string;
  readonly expiresAtMs: number;
  readonly allowPurchases?: boolean;
  readonly allowBilling?: boolean;
}

const TOKEN = /^hf_portal_([0-9a-z]+)_(\d{1,16})(_buy)?(_billing)?_[\w-]{43}$/;

export function signPortalToken(
  serverSecret: string,
  { accountId, expiresAtMs, allowPurchases, allowBilling }: PortalSession,
): string {
  const claims = `hf_portal_${accountId}_${expiresAtMs}${allowPurchases ? "_buy" : ""}${allowBilling ? "_billing" : ""}`;
  return `${claims}_${createHmac("sha256", serverSecret).update(claims).digest("base64url")}`;
}

/** Null if the token is malformed, was not signed with this secret, or has expired. */
export function verifyPortalToken(serverSecret: string, token: string, nowMs: number): PortalSession | null {
  const [, accountId, expiry, buy, billing] = TOKEN.exec(token) ?? [];
  if (accountId === undefined) return null;
  const session = {
    accountId,
    expiresAtMs: Number(expiry),
    allowPurchases: buy !== undefined,
    allowBilling: billing !== undefined,
  };
  const isSigned = equalInConstantTime(signPortalToken(serverSecret, session), token);
  return isSigned && nowMs < session.expiresAtMs ? session : null;
}
