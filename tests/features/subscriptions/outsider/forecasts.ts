import assert from "node:assert/strict";
import type { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";
import { subscriptionOf } from "../../../../lib/emulators/stripe/invoices.ts";
import type { Subscription } from "../../../../lib/emulators/stripe/objects.ts";
import type { NextPayment } from "../../../../lib/providers/stripe/next-payment.ts";
import { cents } from "./books.ts";

/** The next payment that the customer saw just before a renewal, or while its invoice was a draft. */
export interface Forecast {
  readonly subscription: Subscription;
  readonly renewsAt: number;
  readonly payment: NextPayment | null;
}

/** Compares a forecast with the invoice that Stripe has made, apart from what the forecast says that it excludes. */
export function judgeForecast(stripe: StripeEmulator, { subscription, renewsAt, payment }: Forecast): void {
  const invoice = stripe.invoices.find(
    (each) =>
      subscriptionOf(each) === subscription &&
      each.billing_reason === "subscription_cycle" &&
      each.created === renewsAt,
  );
  if (invoice?.status === "draft") return;
  const { lines: { data: lines = [] } = {}, subtotal = 0, total = 0 } = invoice ?? {};
  const { lines: shown = [], excludes = [] } = payment ?? {};
  const sumOf = (isIn: (line: NextPayment["lines"][number]) => boolean) =>
    shown.reduce((sum, line) => sum + (isIn(line) ? cents(line.amount) : 0), 0);
  const isDraft = shown.some(({ kind }) => kind === "draft_invoice");
  const what = `foretold: ${JSON.stringify(payment)}, against ${JSON.stringify(lines.map(({ amount, description }) => [amount, description]))}`;
  if (!isDraft) {
    const credits = lines.filter(({ metadata }) => metadata["holdfast_item"]);
    const credited = credits.reduce((sum, { amount }) => sum + amount, 0);
    assert.equal(
      sumOf(({ kind }) => kind === "adjustment"),
      credited,
      what,
    );
  }
  if (excludes.includes("late_usage") || (excludes.includes("discounts") && total !== subtotal)) return;
  // Stripe rounds each line.
  assert.ok(Math.abs(sumOf(() => true) - total) <= lines.length, what);
}
