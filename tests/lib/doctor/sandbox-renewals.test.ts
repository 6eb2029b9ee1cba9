import { expect, test } from "vitest";
import { checkUnusualRenewals } from "../../../lib/doctor/sandbox-renewals.ts";
import { openSandbox, type Quirk } from "../../helpers/stripe-sandbox.ts";

const [COUPON, MONTHLY, UNPAID, UNCOLLECTIBLE] = [
  "downgrade at a coupon's end",
  "change to a monthly fee",
  "unpaid subscription",
  "uncollectible invoice",
];

test.each<[string, Quirk, Record<string, string>]>([
  ["behaves as assumed", () => undefined, {}],
  [
    "ends a coupon after the renewal",
    (_, form) => form.has("duration_in_months") && form.set("duration_in_months", "2"),
    { [COUPON]: "failed" },
  ],
  [
    "keeps no metadata of a schedule",
    (_, form) => form.delete("metadata[holdfast_ending_discounts]"),
    { [COUPON]: "failed" },
  ],
  [
    "bills no first month after a year",
    ({ invoices }) => {
      for (const each of invoices)
        if (
          invoices.some(({ customer, total }) => customer === each.customer && total === 20_000) &&
          each.total === 1000
        )
          each.total = 0;
    },
    { [MONTHLY]: "failed" },
  ],
  [
    "removes the link of a declined invoice",
    ({ invoices }) => invoices.forEach((each) => each.status === "open" && (each.hosted_invoice_url = null)),
    { [UNCOLLECTIBLE]: "failed" },
  ],
  ["leaves subscriptions past due", (stripe) => (stripe.failedPayments = null), { [UNPAID]: "skipped" }],
  [
    "resumes no unpaid subscription",
    ({ subscriptions: [newest], invoices }) => {
      if (
        newest &&
        invoices.some(({ customer, status }) => customer === newest.customer && status === "draft")
      )
        newest.status = "unpaid";
    },
    { [UNPAID]: "failed" },
  ],
])("the renewal checks report on a sandbox that %s", async (_title, quirk, expected) => {
  const { stripe, run, steps } = openSandbox(quirk);
  await checkUnusualRenewals(run, stripe.addMeter("check").id);
  expect(Object.fromEntries(steps.map(({ name, kind }) => [name, kind]))).toEqual({
    [COUPON]: "ok",
    [MONTHLY]: "ok",
    [UNPAID]: "ok",
    [UNCOLLECTIBLE]: "ok",
    ...expected,
  });
});
