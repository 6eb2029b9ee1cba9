import { FACT_FRESH_MS } from "../../../lib/rules/inbox/facts.ts";
import type { ProviderAgreement } from "./provider.ts";
import type { World } from "./world.ts";

/**
 * Whether all that a meter has is from times of agreements that our server could not know, or from before the first
 * one. Nobody can bill under those.
 */
export function isUnheardOf(world: World, meterId: string, customerId: string): boolean {
  const unitsAt = new Map<number, number>();
  for (const row of world.checks.mirror.rows("entries").values()) {
    if (row["meterId"] !== meterId) continue;
    const atMs = row["atMs"] as number;
    unitsAt.set(atMs, (unitsAt.get(atMs) ?? 0) + (row["units"] as number));
  }
  const counted = [...unitsAt].filter(([, units]) => units !== 0);
  return counted.every(([atMs]) => {
    const agreement = world.provider.inForceAt(customerId, atMs);
    return agreement === null || isUnheard(world, agreement);
  });
}

/** Every event about it was lost for good, and no list named it, or only while it was not to be believed. */
function isUnheard({ provider, courier }: World, { id, startedAtMs, endedAtMs }: ProviderAgreement): boolean {
  const isShort = endedAtMs !== null && endedAtMs - startedAtMs < FACT_FRESH_MS;
  return !courier.hasBrought(id) && (isShort || !provider.listed.has(id));
}
