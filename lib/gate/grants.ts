/** An admission reads all open grants of its feature. */
export const OPEN_GRANTS_MAX = 100;
/** `endsAtMs` of a grant without an expiry, so that it sorts last. */
export const NEVER_MS = Number.MAX_SAFE_INTEGER;

export const GRANT_STATUSES = ["active", "used_up", "expired", "revoked"] as const;

export function grantStatus(
  grant: { readonly isUsedUp: boolean; readonly endsAtMs: number; readonly revokedAtMs: number | null },
  nowMs: number,
): (typeof GRANT_STATUSES)[number] {
  if (grant.revokedAtMs !== null) return "revoked";
  if (grant.endsAtMs <= nowMs) return "expired";
  return grant.isUsedUp ? "used_up" : "active";
}
