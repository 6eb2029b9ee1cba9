import { expect, test } from "vitest";
import { factOf, isSameProblem, titleOf } from "../../../../lib/rules/reviews/stored.ts";

/* Reviews from version 0.3 and earlier store only a text, without structured data. */

const INVOICE = "https://dashboard.stripe.com/test/invoices/in_1";

test.each([
  ["stripe_invoice_differs", INVOICE, INVOICE],
  ["stripe_payment_disputed", INVOICE, INVOICE],
  ["dead_event", INVOICE, null],
  ["stripe_invoice_differs", `${INVOICE} and more`, null],
  ["stripe_invoice_differs", "https://dashboard.stripe.com.shop.test/", null],
] as const)("an older %s review that ends with %s links to %s", (kind, ending, url) => {
  expect(factOf({ kind, detail: `Text. ${ending}` }, "url")).toBe(url);
});

const CANCELED =
  "The subscription sub_1 was canceled within 2026-10, with this usage not yet invoiced: 500 tokens ($5.00).";
const canceled = (usage: string) =>
  ({
    cause: "cancellation",
    subscriptionId: "sub_1",
    cycle: "2026-10",
    usage,
    invoiced: [],
    hasResolvedReview: true,
  }) as const;
const CLOSED = "tokens 2026-10 has closed: the meter shows 5, the ledger 7";
const closed = (ledgerUnits: number) => ({ meter: "tokens 2026-10", providerUnits: 5, ledgerUnits });

test.each([
  ["stripe_usage_discarded", CANCELED, canceled("500 tokens ($5.00)"), true],
  [
    "stripe_usage_discarded",
    `${CANCELED} A-1 has already invoiced $1.00 of this cycle's usage, so deduct that.`,
    canceled("500 tokens ($5.00)"),
    true,
  ],
  ["stripe_usage_discarded", CANCELED, canceled("600 tokens ($6.00)"), false],
  ["closed_cycle_drift", CLOSED, closed(7), true],
  ["closed_cycle_drift", CLOSED, closed(8), false],
  ["closed_cycle_drift", `${CLOSED}000`, closed(7_000), true],
  [
    "closed_cycle_drift",
    CLOSED.replace("shows 5", "shows null"),
    { ...closed(7), providerUnits: null },
    true,
  ],
  ["customer_gone", "Any text", { customerId: "customer_1" }, true],
  ["dead_event", "user.created: failed", { type: "user.created", reason: "failed" }, false],
] as const)("an older %s review (%s) is the same problem as %j: %s", (kind, detail, facts, isSame) => {
  expect(isSameProblem({ kind, detail }, kind, facts as never)).toBe(isSame);
});

const REFUND = "Refund not credited yet";
const late = (ledgerUnits: number) => ({
  ledgerUnits,
  sentUnits: 10,
  lateUnits: ledgerUnits - 10,
  maybeSentUnits: null,
});

test.each([
  ["late usage", { late: late(15), overbilledUnits: 0 }, "Unbilled usage"],
  ["a refund without Stripe", { late: late(0), overbilledUnits: 10 }, REFUND],
  ["a refund at Stripe", { late: late(4), overbilledUnits: 6, refundKeys: ["a"] }, REFUND],
  ["a refund and more late usage", { late: late(15), overbilledUnits: 2 }, "Late usage and a refund"],
  ["a refund and as much late usage", { late: late(10), overbilledUnits: 2 }, "Late usage and a refund"],
  ["a refund and less late usage", { late: late(9), overbilledUnits: 2 }, "Late usage and a refund"],
  ["settled usage that has moved", { late: late(-5), overbilledUnits: 15 }, "Overbilled usage"],
])("the title of a review of %s", (_title, facts, name) => {
  expect(titleOf({ kind: "late_usage", detail: "", facts }).name).toBe(name);
});

test.each([
  [15, "Unbilled usage"],
  [0, REFUND],
])("an older review of %i units, of which 10 were reported, has the title %s", (units, name) => {
  expect(titleOf({ kind: "late_usage", detail: "", late: late(units) }).name).toBe(name);
});
