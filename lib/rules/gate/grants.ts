import type { Balance } from "./types.ts";

/** The maximum number of open grants per feature. An admission reads all of them. */
export const OPEN_GRANTS_MAX = 100;
/** `endsAtMs` of a grant without an expiry, so that it sorts last. */
const NEVER_MS = Number.MAX_SAFE_INTEGER;

export const GRANT_STATUSES = ["active", "used_up", "expired", "revoked"] as const;

interface Grant extends Balance {
  readonly units: number;
  readonly expiresAtMs: number | null;
  readonly revokedAtMs: number | null;
}

/**
 * Returns when a grant ends. A revoked grant ends at 0, so that it pays for no backdated event and a clock that is set
 * back cannot reopen it.
 */
export function grantEndMs({ expiresAtMs, revokedAtMs }: Grant): number {
  return revokedAtMs === null ? (expiresAtMs ?? NEVER_MS) : 0;
}

export function grantStatus(grant: Grant, nowMs: number): (typeof GRANT_STATUSES)[number] {
  if (grant.revokedAtMs !== null) return "revoked";
  if (grantEndMs(grant) <= nowMs) return "expired";
  return grant.usedUnits >= grant.units ? "used_up" : "active";
}

export function isOverheld(grant: Grant): boolean {
  return grant.heldUnits > Math.max(0, grant.units - grant.usedUnits);
}

/**
 * Returns the indexed fields that let an admission find its grants with one index range. An admission needs the grants
 * that can still be spent, and any grant whose holds exceed its remaining units, even if that grant has ended.
 */
export function grantIndexFields(grant: Grant): { isUsedUp: boolean; endsAtMs: number } {
  return isOverheld(grant)
    ? { isUsedUp: false, endsAtMs: NEVER_MS }
    : { isUsedUp: grant.usedUnits >= grant.units, endsAtMs: grantEndMs(grant) };
}
