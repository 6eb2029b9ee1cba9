import { storedAddOns } from "../../../lib/rules/pricing/add-ons";
import type { Doc } from "../../_generated/dataModel";

/** A scheduled plan change takes effect at its scheduled time, even if it has not yet been written to the account. */

export function isNextPlanDue(
  account: Doc<"accounts">,
  nowMs: number,
): account is Doc<"accounts"> & { nextPlanAtMs: number } {
  return account.nextPlanAtMs !== undefined && account.nextPlanAtMs <= nowMs;
}

export const NO_NEXT_PLAN = {
  nextPlanKey: undefined,
  nextPlanAtMs: undefined,
  nextSeats: undefined,
  nextAddOns: undefined,
  nextPlanJobId: undefined,
};

/** Returns the account with its scheduled plan change applied, if that change is due. */
export function accountAt(account: Doc<"accounts">, nowMs: number): Doc<"accounts"> {
  if (!isNextPlanDue(account, nowMs)) return account;
  const { nextSeats, nextAddOns } = account;
  return {
    ...account,
    ...NO_NEXT_PLAN,
    localPlanKey: account.nextPlanKey,
    isTrial: undefined,
    planChangedAtMs: account.nextPlanAtMs,
    ...(account.nextPlanKey !== account.localPlanKey && { isContract: undefined }),
    ...(nextSeats !== undefined && { seats: nextSeats === 1 ? undefined : nextSeats }),
    ...(nextAddOns !== undefined && { addOns: storedAddOns(nextAddOns) }),
  };
}
