import { expect, test } from "vitest";
import type { DoctorStep } from "../../../lib/doctor/report.ts";
import { checkAddOns } from "../../../lib/doctor/sandbox-add-ons.ts";
import { checkInvoicing } from "../../../lib/doctor/sandbox-invoices.ts";
import { checkDraftCredits, checkSubscriptionItems } from "../../../lib/doctor/sandbox-items.ts";
import { checkYearlyPlans } from "../../../lib/doctor/sandbox-yearly.ts";
import { openSandbox, type Quirk } from "../../helpers/stripe-sandbox.ts";

async function stepsOf(check: typeof checkInvoicing, quirk: Quirk) {
  const { stripe, run, steps } = openSandbox(quirk);
  await check(run, stripe.addMeter("check").id);
  return steps;
}

const kindsOf = (steps: DoctorStep[]) => Object.fromEntries(steps.map(({ name, kind }) => [name, kind]));

test.each<[string, Quirk, Record<string, string>]>([
  ["behaves as assumed", () => undefined, {}],
  [
    "discards usage with a fee's update",
    ({ readings }) => (readings.feeUpdateBillsUsage = true),
    { "declined upgrade": "failed", "declined seat": "failed" },
  ],
  [
    "drops a phase's tax",
    (_, form) => form.delete("phases[1][automatic_tax][enabled]"),
    { "taxed downgrade": "failed" },
  ],
  [
    "has no Stripe Tax",
    (stripe, form) => (stripe.fault = () => (form.has("automatic_tax[enabled]") ? "400" : null)),
    { "taxed downgrade": "skipped" },
  ],
  [
    "names no credited line",
    ({ creditNotes }) => creditNotes[0]?.lines.data.pop(),
    { "credit note": "failed" },
  ],
  ["ignores proration_date", (_, form) => form.delete("proration_date"), { "corrected fee": "failed" }],
])("the invoice checks report on a sandbox that %s", async (_title, quirk, expected) => {
  expect(kindsOf(await stepsOf(checkInvoicing, quirk))).toEqual({
    "declined upgrade": "ok",
    "declined seat": "ok",
    "corrected fee": "ok",
    "taxed downgrade": "ok",
    "credit note": "ok",
    ...expected,
  });
});

const [PAID, DECLINED] = ["paid seat beside a schedule", "declined seat beside a schedule"];
const CANCELED = "seat beside a cancellation";

test.each<[string, Quirk, string[]]>([
  ["behaves as assumed", () => undefined, []],
  ["starts an added item with the period", ({ readings }) => (readings.addedItemStartsWithPeriod = true), []],
  ["applies an unpaid update", (_, form) => form.delete("payment_behavior"), ["declined add-on", DECLINED]],
  ["ignores proration_date", (_, form) => form.delete("proration_date"), ["corrected add-on"]],
  [
    "does not move the anchor",
    (_, form) => form.delete("phases[1][billing_cycle_anchor]"),
    ["yearly add-on"],
  ],
  [
    "keeps an item that a phase omits",
    ({ subscriptions: [newest] }, form) => {
      if (form.has("phases[1][items][0][price]") && newest?.items.data[2])
        form.set("phases[1][items][2][price]", newest.items.data[2].price.id);
    },
    ["removed add-on", PAID, DECLINED],
  ],
  [
    "invoices nothing for an added item",
    (_, form) => form.has("payment_behavior") && form.set("proration_behavior", "none"),
    ["added add-on", "declined add-on", "corrected add-on", "yearly add-on", PAID, DECLINED, CANCELED],
  ],
  [
    "refuses a pending update beside a schedule or cancellation",
    ({ subscriptions: [newest] }, form) =>
      form.has("payment_behavior") && (newest?.schedule ?? newest?.cancel_at) && form.set("unknown", "1"),
    [PAID, DECLINED, CANCELED],
  ],
])("the add-on checks report on a sandbox that %s", async (_title, quirk, failures) => {
  const steps = await stepsOf(checkAddOns, quirk);
  expect(steps).toHaveLength(9);
  expect(steps.filter(({ kind }) => kind !== "ok").map(({ name }) => name)).toEqual(failures);
});

const BOTH_FAIL = { "invoice items": "failed", "taxed invoice items": "failed" };

test.each<[string, Quirk, Record<string, string>]>([
  ["behaves as assumed", () => undefined, {}],
  [
    "bills nothing for an added price",
    (stripe) =>
      stripe.subscriptions.forEach(
        ({ items }) => items.data[1] && (items.data[1].internal = { since: Infinity, billed: new Set() }),
      ),
    { "added usage price": "failed" },
  ],
  ["discounts items", (_, form) => form.has("discountable") && form.set("discountable", "true"), BOTH_FAIL],
  ["drops metadata", (_, form) => form.delete("metadata[holdfast_cycle]"), BOTH_FAIL],
  [
    "has no Stripe Tax",
    (stripe, form) => (stripe.fault = () => (form.has("automatic_tax[enabled]") ? "400" : null)),
    { "taxed invoice items": "skipped" },
  ],
  ["forgets idempotency keys", (stripe) => stripe["firstResponses"].clear(), { "repeated item": "failed" }],
  [
    "does not name an item's invoice",
    ({ invoiceItems }) => invoiceItems.forEach((item) => (item.invoice = null)),
    { "item at a declined upgrade": "failed" },
  ],
  [
    "invoices an item long after the cancellation",
    (stripe) => {
      stripe.readings.cancellationKeepsItems = true;
      const [{ ended_at: endedAt, latest_invoice: invoice } = {}] = stripe.subscriptions;
      if (endedAt && endedAt < stripe.now())
        for (const item of stripe.invoiceItems.slice(-1)) item.invoice = invoice!;
    },
    { "item at a cancellation": "failed" },
  ],
])("the item checks report on a sandbox that %s", async (_title, quirk, expected) => {
  expect(kindsOf(await stepsOf(checkSubscriptionItems, quirk))).toEqual({
    "added usage price": "ok",
    "invoice items": "ok",
    "taxed invoice items": "ok",
    "repeated item": "ok",
    "item at a declined upgrade": "ok",
    "item at a cancellation": "ok",
    ...expected,
  });
});

test.each([
  [false, /renewal has/, /is deleted/],
  [true, /was voided/, /stays pending/],
])(
  "the item checks pass and report how Stripe treats a pending item, whichever way it does: %s",
  async (answer, ...details) => {
    const steps = await stepsOf(checkSubscriptionItems, ({ readings }) =>
      Object.assign(readings, { pendingUpdateTakesItems: answer, cancellationKeepsItems: answer }),
    );
    expect(steps.slice(-2)).toMatchObject(
      details.map((detail) => ({ kind: "ok", detail: expect.stringMatching(detail) })),
    );
  },
);

test.each<[string, Quirk, string[]]>([
  ["as documented", () => undefined, []],
  [
    "without moving the anchor",
    (_, form) => form.delete("phases[1][billing_cycle_anchor]"),
    ["change to a yearly fee"],
  ],
])("the yearly fee checks report on a Stripe that behaves %s", async (_title, quirk, failures) => {
  const steps = await stepsOf(checkYearlyPlans, quirk);
  expect(steps).toHaveLength(2);
  expect(steps.filter(({ kind }) => kind === "failed").map(({ name }) => name)).toEqual(failures);
});

test("the credit checks fail if an item for a draft waits for a later invoice", async () => {
  expect(kindsOf(await stepsOf(checkDraftCredits, (_, form) => form.delete("invoice")))).toEqual({
    "credit on a renewal": "failed",
    "credit on a last invoice": "failed",
  });
});
