import { formatMoney, toScaled } from "../../rules/billing/money.ts";
import { amountsOf, type PriceRule } from "../../rules/billing/prices.ts";
import { toMinor } from "./amounts.ts";
import type { Pack } from "./purchases.ts";

/* Amounts that Holdfast accepts and Stripe refuses. */

/** Of the minor unit. */
const DECIMALS_MAX = 12;
/** In other currencies, Stripe's own error names the minimum. */
const PAYMENT_MIN: Readonly<Record<string, string>> = {
  USD: "0.5",
  EUR: "0.5",
  CAD: "0.5",
  AUD: "0.5",
  CHF: "0.5",
  GBP: "0.3",
  JPY: "50",
};

/** In a currency whose minimum is not known, only 0 counts. */
export function isBelowMinimum(amount: string, currency: string): boolean {
  return toScaled(amount) === 0n || toScaled(amount) < toScaled(PAYMENT_MIN[currency] ?? "0");
}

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

/** `feature` is empty for the fee. */
export function priceErrors({ currency = "", fee, prices }: Priced): { feature: string; message: string }[] {
  return Object.entries({ "": fee?.amount ?? "0", ...prices }).flatMap(([feature, rule]) => {
    const amount = amountsOf(rule).find(
      (each) => (toMinor(each, currency).split(".")[1] ?? "").length > DECIMALS_MAX,
    );
    const message = `The ${feature === "" ? "fee" : `price of ${feature}`} is ${amount} ${currency}, but Stripe allows at most ${DECIMALS_MAX} decimal places in ${currency}`;
    return amount === undefined ? [] : { feature, message };
  });
}
