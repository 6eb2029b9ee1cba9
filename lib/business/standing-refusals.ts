import type { CapView, QuotaNumbers } from "../gate/types.ts";
import { type FeatureState, planLimitOf, prepaidLeftOf } from "./blocks.ts";

/*
 * Model calls never use up a limit exactly. With 59 of 50,000 tokens left every call is refused, so the customer is blocked.
 * With 30,000 left, a refused request for 40,000 was only too large.
 */

/** A model call that needs no more than this has a prompt of a few words. */
const SHORTEST_CALL_UNITS = 256;
const SMALL_REQUEST_SHARE = 0.02;
/** Larger requests count once this many were refused in a row. */
const REPEATS = 3;
/** With more than this share left, no refusal counts. */
const LOW_SHARE = 0.1;

export interface PastRefusal extends Pick<QuotaNumbers, "requestedUnits" | "freeUnits" | "cap"> {
  readonly isModelCall: boolean;
  readonly times: number;
}

/** Sets `isExhausted` on the feature's limit and on each cap whose remainder is too small for the customer's requests. */
export async function markExhausted<State extends FeatureState & { readonly prepaidUsedUnits: number }>(
  state: State,
  readRefusals: () => Promise<readonly PastRefusal[]>,
): Promise<State & Pick<FeatureState, "isExhausted">> {
  const prepaidUnits = prepaidLeftOf(state);
  const check = async (leftUnits: number, usedUnits: number, cap?: CapView): Promise<true | undefined> => {
    const units = leftUnits + usedUnits;
    if (leftUnits === 0 || leftUnits >= units * LOW_SHARE) return undefined;
    const refusals = (await readRefusals())
      .filter(({ requestedUnits }) => requestedUnits > leftUnits)
      .filter((each) => cap?.by === undefined || (each.cap?.key === cap.key && each.cap.value === cap.value));
    return isStanding(refusals, leftUnits, units) || undefined;
  };
  const caps = [];
  for (const cap of state.caps) {
    const leftUnits = Math.max(0, cap.units - cap.usedUnits) + (cap.counts === "plan" ? prepaidUnits : 0);
    caps.push({ ...cap, isExhausted: await check(leftUnits, cap.usedUnits, cap) });
  }
  const leftUnits = Math.max(0, (planLimitOf(state) ?? Infinity) - state.usedUnits) + prepaidUnits;
  return { ...state, caps, isExhausted: await check(leftUnits, state.usedUnits + state.prepaidUsedUnits) };
}

function isStanding(refusals: readonly PastRefusal[], leftUnits: number, units: number): boolean {
  if (refusals.some((each) => each.isModelCall && each.requestedUnits <= SHORTEST_CALL_UNITS)) return true;
  // If less is left than at a refusal, a smaller request has fitted since.
  const latest = refusals.filter(({ freeUnits }) => freeUnits <= leftUnits);
  if (latest.some(({ requestedUnits }) => requestedUnits <= units * SMALL_REQUEST_SHARE)) return true;
  return latest.reduce((sum, { times }) => sum + times, 0) >= REPEATS;
}
