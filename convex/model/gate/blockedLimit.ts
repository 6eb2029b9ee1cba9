import type { HoldState } from "../../../lib/rules/gate/admit";
import { overageLimit } from "../../../lib/rules/pricing/overage";
import { lastKnownUnits } from "../pricing/limits";
import { freeTierUnitsOf, termsAt } from "../pricing/terms";
import { debtsOf } from "../records/openInvoices";
import { overdueOf, overdueRefusalOf } from "./overdue";
import { applicableRolloverUnits } from "./rollover";
import type { GateState } from "./state";
import { unitsExemptFromMaxOverage } from "./unpricedUsage";

/** The limit of a customer without credit: the units that are free or paid for. Null if that changes nothing. */
export async function blockOf(state: GateState, feature: string): Promise<HoldState["block"]> {
  const overdue = await overdueOf(state);
  if (!overdue?.isBlocked) return null;
  const refusal = overdueRefusalOf(overdue);
  if (overdue.isPlanWithheld) return { refusal, limitUnits: 0 };
  const [terms, budget] = [await termsAt(state, feature), await state.budget(feature)];
  const listedUnits = lastKnownUnits(await state.limitUnder(terms)) ?? Infinity;
  // Units can have rolled over from a month whose fee is unpaid, so they wait until no fee is owed.
  const unpaidUnits =
    terms.hasRollover && (await owesFee(state)) ? await applicableRolloverUnits(state, terms) : 0;
  const limitUnits = (await terms.isPriced())
    ? overageLimit(
        budget,
        Math.max(0, ((await state.includedUnder(terms)) ?? 0) - unpaidUnits),
        await freeTierUnitsOf(state, terms),
        await unitsExemptFromMaxOverage(state, budget, terms),
      )
    : Math.max(0, listedUnits - unpaidUnits);
  return limitUnits < listedUnits ? { refusal, limitUnits } : null;
}

/** Whether any fee of the present subscription is a debt, even one that a later renewal has superseded. */
async function owesFee({ ctx, account }: GateState): Promise<boolean> {
  return (await debtsOf(ctx, account)).some(
    ({ subscriptionId, feeUntilMs = 0 }) =>
      subscriptionId === account.stripeSubscription?.id && feeUntilMs > 0,
  );
}
