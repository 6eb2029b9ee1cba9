/** Only these details end with a URL that Holdfast wrote. Others can end with a customer's text. */
const LINKED_KINDS: ReadonlySet<string> = new Set([
  "stripe_invoice_differs",
  "stripe_invoice_uncollected",
  "stripe_payment_disputed",
]);

/** Separates a review's text from the link to Stripe's Dashboard at its end. */
export function splitStripeLink(kind: string, detail: string): { text: string; url?: string } {
  const found = LINKED_KINDS.has(kind) ? / (https:\/\/dashboard\.stripe\.com\/[\w/]*)$/.exec(detail) : null;
  return found === null ? { text: detail } : { text: detail.slice(0, found.index), url: found[1] };
}
