import { sum } from "../../../lib/rules/billing/money";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { planRevenueAmounts, type RecurringRevenue } from "../../../lib/rules/dashboard/revenue";
import {
  type Amounts,
  sumByCurrency,
  type Totals,
  withoutEmptyTotals,
} from "../../../lib/rules/dashboard/totals";
import { monthlyFee } from "../../../lib/rules/pricing/fees";
import { hasInexpressibleFee } from "../../../lib/rules/pricing/subscriber";
import { planSettingSubscriptionOf } from "../../lib/subscribers";
import { planOf } from "../customers/view";
import { closedStatusOf } from "../records/customerIndex";
import type { BilledStatement, Statement } from "../statements/statement";
import { currentAddOnsAsPaid } from "../pricing/addOns";
import { currentSubscriberPrices } from "../pricing/history";
import type { AccountReader } from "../pricing/reader";
import { soldGrants } from "../subscriptions/payments/purchases";

/** One customer's part of the revenue figures. */

/** Adds up a statement with its lines rounded, as the customer is billed, so that every figure of revenue agrees. */
export function chargesOf({ fees, adjustments }: Statement, billed: BilledStatement["billed"]): Amounts {
  return sumByCurrency([
    ...billed.map(({ currency, total }) => ({ currency, amount: total })),
    ...fees,
    ...adjustments,
  ]);
}

/** Computes a customer's revenue for one cycle. A pack and its refund both count in the cycle of the purchase. */
export async function revenuePartsOf(
  reader: AccountReader,
  { cycle, fees, adjustments }: Statement,
): Promise<Partial<Totals>> {
  const sales = (await soldGrants(reader)).flatMap(({ sale, createdAtMs }) =>
    sale && createdAtMs >= cycle.startMs && createdAtMs < cycle.endMs
      ? { ...sale, amount: sale.netAmount }
      : [],
  );
  return withoutEmptyTotals({
    fees: sumByCurrency(fees),
    adjustments: sumByCurrency(adjustments),
    packs: sumByCurrency(sales),
  });
}

export async function planRevenueOf(reader: AccountReader): Promise<Amounts> {
  const { ctx, account } = reader;
  const planKey = closedStatusOf(account) === null ? await planOf(ctx, account) : null;
  return planKey === null ? {} : planRevenueAmounts(planKey, await recurringOf(reader));
}

async function recurringOf(reader: AccountReader): Promise<RecurringRevenue> {
  const { account } = reader;
  if (hasExternalProvider(account)) return "unknown";
  if (account.isTrial) return "trials";
  const subscriber = await currentSubscriberPrices(reader);
  if (subscriber === undefined && planSettingSubscriptionOf(account)?.planKey === account.localPlanKey)
    return "unknown";
  const { fee, currency } = subscriber ?? (await reader.plan()) ?? {};
  if (hasInexpressibleFee(subscriber)) return "unknown";
  const purchases = [{ terms: { fee }, seats: account.seats ?? 1 }, ...(await currentAddOnsAsPaid(reader))];
  return currency === undefined ? {} : { [currency]: sum(purchases.map(monthlyFee)) };
}
