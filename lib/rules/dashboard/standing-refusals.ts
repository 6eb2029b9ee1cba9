import type { CapView, QuotaNumbers } from "../gate/types.ts";
import { type FeatureState, planLimitOf, prepaidLeftOf } from "./blocks.ts";

/*
 * Model calls never use up a limit exactly. With 59 of 50,000 tokens left every call is refused, so the customer is blocked.
 * With 30,000 left, one refused request for 40,000 was only too large, but three in a row block the customer too.
 */

/** A model call that needs no more than this has a prompt of a few words. */
const SHORTEST_CALL_UNITS = 256;
const SMALL_REQUEST_SHARE = 0.02;
/** This many refusals in a row count however much is left. */
const REPEATS = 3;
/** With more than this share left, a single refusal does not count. */
const LOW_SHARE = 0.1;

export interface PastRefusal extends Pick<
  QuotaNumbers,
  "requestedUnits" | "freeUnits" | "usedUnits" | "cap"
> {
  readonly isModelCall: boolean;
  readonly times: number;
}

/** Sets `isExhausted` on the feature's limit and on each cap whose remainder is too small for the customer's requests. */
export async function markExhausted<State extends FeatureState & { readonly prepaidUsedUnits: number }>(
  state: State,
  readRefusals: () => Promise<readonly PastRefusal[]>,
): Promise<State & Pick<FeatureState, "isExhausted">> {
  const prepaidUnits = prepaidLeftOf(state);
  const limitLeftUnits = Math.max(0, (planLimitOf(state) ?? Infinity) - state.usedUnits) + prepaidUnits;
  const leftOf = (cap: CapView): number =>
    Math.max(0, cap.units - cap.usedUnits) + (cap.counts === "plan" ? prepaidUnits : 0);
  const leastLeftUnits = Math.min(
    limitLeftUnits,
    ...state.caps.filter(({ by }) => by === undefined).map(leftOf),
  );
  const check = async (leftUnits: number, usedUnits: number, cap?: CapView): Promise<true | undefined> => {
    if (leftUnits === 0 || leftUnits === Infinity) return undefined;
    const refusals = (await readRefusals())
      .filter(({ requestedUnits }) => requestedUnits > leftUnits)
      .filter((each) => cap?.by === undefined || (each.cap?.key === cap.key && each.cap.value === cap.value));
    const units = leftUnits + usedUnits;
    if (leftUnits < units * LOW_SHARE) return isStanding(refusals, leftUnits, units) || undefined;
    // Holds or a tighter cap can have lowered a refusal's free units, so they alone do not show that nothing has fitted since.
    const isLatest = (each: PastRefusal): boolean =>
      cap?.by === undefined
        ? each.freeUnits <= leastLeftUnits && each.usedUnits >= state.usedUnits
        : each.freeUnits <= leftUnits && (each.cap?.usedUnits ?? 0) >= cap.usedUnits;
    return isRepeated(refusals.filter(isLatest)) || undefined;
  };
  const caps = [];
  for (const cap of state.caps)
    caps.push({ ...cap, isExhausted: await check(leftOf(cap), cap.usedUnits, cap) });
  return {
    ...state,
    caps,
    isExhausted: await check(limitLeftUnits, state.usedUnits + state.prepaidUsedUnits),
  };
}

function isStanding(refusals: readonly PastRefusal[], leftUnits: number, units: number): boolean {
  if (refusals.some((each) => each.isModelCall && each.requestedUnits <= SHORTEST_CALL_UNITS)) return true;
  // If less is left than at a refusal, a smaller request has fitted since.
  const latest = refusals.filter(({ freeUnits }) => freeUnits <= leftUnits);
  return (
    latest.some(({ requestedUnits }) => requestedUnits <= units * SMALL_REQUEST_SHARE) || isRepeated(latest)
  );
}

function isRepeated(refusals: readonly PastRefusal[]): boolean {
  return refusals.reduce((sum, { times }) => sum + times, 0) >= REPEATS;
}
