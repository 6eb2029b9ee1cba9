import { expect, test } from "vitest";
import { type DebtFacts, decideInvoiceDebt } from "../../../../lib/providers/stripe/invoice-debt.ts";
import { planWithheldFromMs, type StandingInvoice } from "../../../../lib/rules/gate/overdue.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";

const NOW = 100;
const [DEBT, NONE, SETTLED] = [{ debtSinceMs: NOW }, {}, { isSettled: true }];
const of = (status: string, more = {}) => ({ subscription: { status, priceIds: [], ...more } });
const endedTrial = of("canceled", { hadTrial: true, endedAtMs: 90 });
const latestOf = { subscriptionId: "sub", isBlocked: false };
const open = { status: "open", subscriptionId: "sub" };

test.each<[string, Partial<DebtFacts["invoice"]>, Partial<DebtFacts>, object]>([
  ["a declined renewal", {}, {}, DEBT],
  ["a paid invoice", { isUnpaid: false }, { stored: { ...open, debtSinceMs: 60 } }, NONE],
  ["another product's invoice", {}, { counts: false }, NONE],
  ["a known debt", {}, { stored: { ...open, debtSinceMs: 60 } }, { debtSinceMs: 60 }],
  [
    "a known debt with a debit",
    { isBeingPaid: true },
    { stored: { ...open, debtSinceMs: 60 } },
    { debtSinceMs: 60 },
  ],
  ["a first debit", { isBeingPaid: true }, {}, NONE],
  ["a debit of a past due subscription", { isBeingPaid: true, ...of("past_due") }, {}, DEBT],
  [
    "the same after the debt was settled",
    { isBeingPaid: true, ...of("past_due") },
    { isOverdue: false },
    NONE,
  ],
  ["a due date that was read late", { dueAtMs: 80 }, {}, { debtSinceMs: 80 }],
  [
    "a debit that fails after the due date",
    { dueAtMs: 80 },
    { stored: { ...open, isBeingPaid: true } },
    DEBT,
  ],
  ["a settled invoice", {}, { stored: { ...open, isSettled: true } }, SETTLED],
  ["an invoice that was cleared before it was read", {}, { clearedAtMs: 50 }, SETTLED],
  ["an invoice after the clearing", {}, { clearedAtMs: 49 }, DEBT],
  ["an invoice that Stripe gave up on", {}, { stored: { ...open, status: "uncollectible" } }, DEBT],
  ["one that 0.11.0 forgave", {}, { stored: { status: "uncollectible" } }, SETTLED],
  [
    "one that 0.11.0 left past due",
    { latestOf, ...of("past_due") },
    { stored: { status: "uncollectible" } },
    DEBT,
  ],
  ["the fee of a trial that has ended", endedTrial, { hasNeverPaid: true }, SETTLED],
  ["the same with usage", endedTrial, { hasNeverPaid: true, hasUsage: true }, DEBT],
  ["the same of a customer that had a grace period", endedTrial, {}, DEBT],
  ["the fee of a trial that has not ended", of("past_due", { hadTrial: true }), { hasNeverPaid: true }, DEBT],
])("the debt of %s", (_, fields, facts, expected) => {
  const invoice = { isUnpaid: true, finalizedAtMs: 50, ...of("active"), ...fields };
  const usual = {
    stored: null,
    counts: true,
    hasUsage: false,
    hasNeverPaid: false,
    isOverdue: true,
    clearedAtMs: 0,
  };
  expect(decideInvoiceDebt({ invoice, ...usual, ...facts }, NOW)).toEqual(expected);
});

const renewal = (createdAtMs: number, status: string, more = {}): StandingInvoice => ({
  createdAtMs,
  status,
  isRenewal: true,
  subscriptionId: "sub",
  ...more,
});
const fee = (createdAtMs: number, more = {}) =>
  renewal(createdAtMs, "open", { debtSinceMs: createdAtMs, feeUntilMs: createdAtMs + 30, ...more });
const [STOP, AFTER_DEBIT] = [15, 15 + 21 * DAY_MS];

test.each<[string, StandingInvoice[], number | null]>([
  ["an unpaid fee", [fee(1)], STOP],
  ["unpaid usage", [fee(1, { feeUntilMs: 0 })], null],
  ["an earlier subscription's fee", [fee(1, { subscriptionId: "old" })], null],
  ["a debt that 0.11.0 stored", [fee(1, { subscriptionId: undefined, feeUntilMs: undefined })], null],
  ["a later draft", [fee(1), renewal(31, "draft")], STOP],
  ["a later payment", [fee(1), renewal(31, "paid")], null],
  ["a later payment, and then a draft", [fee(1), renewal(31, "paid"), renewal(61, "draft")], null],
  ["a later payment, and then a decline", [fee(1), renewal(31, "paid"), fee(61)], STOP],
  ["a yearly fee before a paid month of usage", [fee(1, { feeUntilMs: 366 }), renewal(31, "paid")], STOP],
  ["a debit for the fee", [fee(1, { isBeingPaid: true })], AFTER_DEBIT],
  ["a debit for the next renewal", [fee(1), fee(31, { isBeingPaid: true })], AFTER_DEBIT],
  ["a debit for the older of two fees", [fee(1, { isBeingPaid: true }), fee(31)], STOP],
  ["a past due status without an invoice", [], STOP],
])("whether and when a plan is withheld after %s", (_, invoices, expected) => {
  expect(planWithheldFromMs(invoices, "sub", { sinceMs: 1, blocksAtMs: STOP })).toBe(expected);
});
