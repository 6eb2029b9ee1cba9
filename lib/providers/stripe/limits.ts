import { formatMoney, toScaled } from "../../rules/billing/money.ts";
import { amountsOf, type PriceRule } from "../../rules/billing/prices.ts";
import { toMinorUnits } from "./amounts.ts";
import type { Pack } from "./packs.ts";

/* Stripe's limits on amounts, which are stricter than Holdfast's. */

/** The maximum number of decimal places that Stripe allows in a price. The price is in minor units, such as cents. */
const DECIMALS_MAX = 12;
/** Stripe's minimum payment by currency. For other currencies, Stripe's own error reports the minimum. */
const PAYMENT_MIN: Readonly<Record<string, string>> = {
  USD: "0.5",
  EUR: "0.5",
  CAD: "0.5",
  AUD: "0.5",
  CHF: "0.5",
  GBP: "0.3",
  JPY: "50",
};

/** Whether an amount is too small to charge. If the currency's minimum is unknown, only 0 is too small. */
export function isBelowMinimum(amount: string, currency: string): boolean {
  return toScaled(amount) === 0n || toScaled(amount) < toScaled(PAYMENT_MIN[currency] ?? "0");
}

/** Whether a paid invoice with this total shows that the customer pays. Stripe marks a smaller one as paid, and collects nothing. */
export const isPayment = (total: string, currency: string): boolean =>
  Number(total) > 0 && !isBelowMinimum(total, currency);

export function packError({ key, amount, currency }: Pack): string | null {
  const least = PAYMENT_MIN[currency] ?? "0";
  if (toScaled(amount) >= toScaled(least)) return null;
  return `The pack "${key}" costs ${formatMoney(amount, currency)}, but Stripe's minimum payment is ${formatMoney(least, currency)}`;
}

interface Priced {
  readonly currency?: string;
  readonly fee?: { readonly amount: string };
  readonly prices?: Readonly<Record<string, PriceRule>>;
}

/** Lists the prices that have more decimal places than Stripe allows. `feature` is empty for the fee. */
export function priceErrors({ currency = "", fee, prices }: Priced): { feature: string; message: string }[] {
  return Object.entries({ "": fee?.amount ?? "0", ...prices }).flatMap(([feature, rule]) => {
    const amount = amountsOf(rule).find(
      (each) => (toMinorUnits(each, currency).split(".")[1] ?? "").length > DECIMALS_MAX,
    );
    const message = `The ${feature === "" ? "fee" : `price of ${feature}`} is ${amount} ${currency}, but Stripe allows at most ${DECIMALS_MAX} decimal places in ${currency}`;
    return amount === undefined ? [] : { feature, message };
  });
}
