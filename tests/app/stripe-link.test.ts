import { expect, test } from "vitest";
import { splitStripeLink } from "../../app/ops/reviews/stripe-link.ts";

const INVOICE = "https://dashboard.stripe.com/test/invoices/in_1";

test.each([
  ["stripe_invoice_differs", INVOICE, true],
  ["stripe_payment_disputed", INVOICE, true],
  ["dead_event", INVOICE, false],
  ["stripe_invoice_differs", `${INVOICE} and more`, false],
  ["stripe_invoice_differs", "https://dashboard.stripe.com.shop.test/", false],
])("a %s review that ends with %s has a link: %s", (kind, url, isLink) => {
  expect(splitStripeLink(kind, `Text. ${url}`)).toEqual(
    isLink ? { text: "Text.", url } : { text: `Text. ${url}` },
  );
});
