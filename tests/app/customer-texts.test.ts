import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { ChargesPanel } from "../../app/app/charges-panel.tsx";
import { StatementFigures } from "../../app/app/statement/statement-figures.tsx";
import {
  noChargesText,
  StatementLines,
  totalText,
} from "../../app/components/statements/statement-lines.tsx";
import { KindePlans } from "../../app/components/billing/kinde-plans.tsx";
import { capTermsText } from "../../lib/rules/dashboard/price-sentence.ts";
import { TermEndDetail } from "../../app/ops/accounts/[accountId]/plan-details.tsx";
import { formatLimitUsage } from "../../app/ops/accounts/customer-cells.tsx";
import { describeIncludedUnits, limitTexts } from "../../app/ops/product/plan-terms.tsx";
import { paymentNoteOf } from "../../app/components/billing/payment-note.ts";
import type { Statement } from "../../convex/model/statements/statement.ts";

const line = (total: string | null, currency: string | null, rest = {}) => ({
  total,
  currency,
  units: 5,
  agreementId: "a",
  reconciliation: "kept_here",
  ...rest,
});
const [usd, eur] = [line("27.32", "USD"), line("51.15", "EUR")];

test.each([
  ["one currency", { total: "27.32", currency: "USD", lines: [usd] }, "$27.32"],
  ["two currencies", { lines: [usd, eur] }, "€51.15 and $27.32"],
  ["fees", { lines: [usd, eur], fees: [{ currency: "USD", amount: "30.00" }] }, "$57.32 and €51.15"],
  ["a free plan", { lines: [line(null, null), usd, eur] }, "€51.15 and $27.32"],
  [
    "usage under no agreement",
    { lines: [line("1.00", "USD", { agreementId: null }), usd, eur] },
    "€51.15 and $27.32",
  ],
  ["a provider's unknown price", { lines: [line(null, null, { reconciliation: "proven" }), usd, eur] }, null],
  ["an unknown price in one currency", { lines: [line(null, null), usd] }, null],
])("the total of a statement with %s", (_, fields, text) => {
  const statement = { total: null, amount: null, currency: null, fees: [], adjustments: [], ...fields };
  expect(totalText(statement as unknown as Statement)).toBe(text);
});

test.each([
  ["free usage", { plan: "Free" }, "No charges on Free"],
  ["only included usage", { plan: "Free", units: 0, reconciliation: "empty" }, "No charges on Free"],
  [
    "only prepaid usage",
    { plan: null, units: 0, prepaidUnits: 5, reconciliation: "empty" },
    "No usage charges",
  ],
  ["usage that Stripe prices", { plan: "Free", reconciliation: "proven" }, null],
  ["no usage yet on a plan of Kinde", { plan: null, units: 0, reconciliation: "empty" }, null],
])("a statement without a currency, with %s", (_, fields, text) => {
  const statement = { total: "0", currency: null, lines: [line(null, null, fields)] };
  expect(noChargesText(statement as unknown as Statement, String)).toBe(text);
});

test.each([
  ["a whole year of three seats", "30", "360.00", /(?<!Adds )\$360\.00 a year/],
  ["a third seat, months after the first two were charged", "10", "48.00", /Adds \$120\.00 a year/],
])("the fee line for %s", (_, monthlyAmount, amount, price) => {
  const fee = { plan: "team", seats: 3, fromMs: 0, untilMs: 1, currency: "USD", per: "year" };
  const fees = [{ ...fee, monthlyAmount, amount }];
  const statement = { total: amount, amount: "0", currency: "USD", lines: [], adjustments: [], fees };
  const lines = createElement(StatementLines, { statement: statement as unknown as Statement });
  expect(renderToStaticMarkup(createElement(KindePlans, { plans: [] } as never, lines))).toMatch(price);
});

test.each([
  ["still gets usage", 12, "Projected: 12 clicks"],
  ["has ended", 5, undefined],
])("the projection of a statement line whose plan %s", (_, projectedUnits, note) => {
  const clicks = {
    feature: "clicks",
    name: "Clicks",
    plan: "pro",
    unitPrice: "1",
    amount: "5",
    projectedAmount: "12",
  };
  const parts = { includedUnits: 0, prepaidUnits: 0, correctionUnits: 0, projectedUnits };
  const usage = [line("5.00", "USD", { ...clicks, ...parts })];
  const statement = { isOpen: true, total: "5.00", currency: "USD", lines: usage, adjustments: [], fees: [] };
  const lines = createElement(StatementLines, {
    statement: statement as unknown as Statement,
    hasLinks: false,
  });
  const html = renderToStaticMarkup(createElement(KindePlans, { plans: [] } as never, lines));
  expect(/Projected: \d+ \w+/.exec(html)?.[0]).toBe(note);
});

test.each([
  [undefined, ""],
  ["year" as const, " a month"],
])("the allowances beside a fee per %s", (per, period) => {
  const plan = {
    key: "pro",
    name: "Pro",
    fee: { amount: "200", per },
    limits: { tokens: 5000, images: null },
    included: { tokens: 1000 },
    includedPerSeat: { tokens: 100 },
    includedPerDay: { tokens: 10 },
  };
  expect([...limitTexts(plan, String), ...describeIncludedUnits(plan, String)]).toEqual([
    `5,000 tokens${period}`,
    "unlimited images",
    `1,000 tokens${period}`,
    `100 tokens per seat${period}`,
    "10 tokens a day",
  ]);
});

test.each([
  [125_013, "125,013 of 125,014 tokens"],
  [125_014, "125,014 of 125,014 tokens"],
  [129_014, "129,014 of 125,014 tokens, 4,000 over"],
])("a gauge with %i used", (usedUnits, text) => {
  expect(
    formatLimitUsage({ feature: "tokens", kind: "limit", usedUnits, limitUnits: 125_014 }, "tokens"),
  ).toBe(text);
});

test.each([
  ["all", "9,000 tokens per day"],
  ["plan", "9,000 tokens per day, prepaid units not counted"],
] as const)("a cap that counts %s usage", (counts, text) => {
  expect(capTermsText({ feature: "tokens", key: "daily", units: 9000, per: "day", counts }, String)).toBe(
    text,
  );
});

test.each([
  [{}, null],
  [{ total: "-52.00" }, "Added to the credit balance"],
  [{ amountPaid: "8.00", creditApplied: "12.00" }, "$8.00 charged, $12.00 from credit"],
  [{ amountPaid: "20.20" }, "$20.20 charged"],
  [{ total: "0.20", amountPaid: "0.00" }, "Too small to charge, so carried to a later invoice"],
  [{ status: "open", amountRemaining: "20.00" }, null],
  [{ status: "open", amountRemaining: "8.00", creditApplied: "12.00" }, "$8.00 due, $12.00 from credit"],
])("the note on a $20 invoice with %j is %s", (fields, note) => {
  const invoice = { status: "paid", total: "20.00", amountRemaining: "0.00", currency: "USD" };
  expect(paymentNoteOf({ ...invoice, ...fields })).toBe(note);
});

test.each([
  ["a fee and no usage", { projectedAmount: "0", lines: [] }, ["$20.00"]],
  ["a fee and usage", { projectedAmount: "9", lines: [usd] }, ["$20.00", "$9.00"]],
  [
    "too little time for a projection",
    { projectedAmount: "9", lines: [usd], isProjectionEarly: true },
    ["$20.00"],
  ],
])("the figures of a statement with %s", (_, fields, amounts) => {
  const statement = {
    isOpen: true,
    total: "20.00",
    currency: "USD",
    adjustments: [],
    ...fields,
  } as unknown as Statement;
  expect(renderToStaticMarkup(createElement(StatementFigures, { statement })).match(/\$[\d.]+/g)).toEqual(
    amounts,
  );
});

test.each([
  ["free time", "free_time", Date.UTC(2027, 11, 15), "Free time ends", "2027-01-15"],
  ["a paid year", "billed", Date.UTC(2027, 11, 15), "Year ends", "2027-12-15"],
  ["a yearly plan's trial", "trial", Date.UTC(2027, 0, 15), "Trial ends", "2027-01-15"],
  ["a monthly plan's trial", "trial", undefined, "Trial ends", "2027-01-15"],
  ["a paid month", "billed", undefined, undefined, undefined],
] as const)("the customer page names the end of %s", (_, phase, termEndMs, name, day) => {
  const subscription = {
    id: "sub_1",
    status: "",
    phase,
    periodEndMs: Date.UTC(2027, 0, 15),
    cancelAtMs: null,
  };
  const html = renderToStaticMarkup(createElement(TermEndDetail, { termEndMs, subscription }));
  expect([/<dt.*?>(.*?)</.exec(html)?.[1], /\d{4}-\d\d-\d\d/.exec(html)?.[0]]).toEqual([name, day]);
});

test.each([
  [
    "priced clicks",
    "2.50",
    { total: "2.50", amount: "2.504", currency: "USD", unitPrice: "0.001" },
    /^\$2\.50.*exclude subscription fees/,
  ],
  ["an unknown price", null, {}, /^Unknown.*2,504.*has not given every price/],
  [
    "a plan without a price",
    "0",
    { reconciliation: "kept_here" },
    /^No usage charges.*exclude subscription fees/,
  ],
  [
    "no agreement",
    "0",
    { agreementId: null, reconciliation: "unmetered" },
    /^No usage charges.*exclude subscription fees/,
  ],
])("the home page leads with the amount for %s", (_, total, fields, amount) => {
  const units = { units: 2504, includedUnits: 0, prepaidUnits: 0, correctionUnits: 0 };
  const clicks = { feature: "clicks", name: "Clicks", plan: null, amount: null, unitPrice: null, ...units };
  const lines = [line(null, null, { ...clicks, reconciliation: "proven", ...fields })];
  const cycle = { name: "2026-10", startMs: 0, endMs: 1 };
  const statement = { cycle, total, currency: lines[0]!.currency, lines, fees: [], adjustments: [] };
  const panel = createElement(ChargesPanel, { statement, nameOfPlan: String } as never);
  const markup = renderToStaticMarkup(createElement(KindePlans, { plans: [] } as never, panel));
  expect(markup.replaceAll(/<[^>]+>/g, "").split("Estimated so far")[1]).toMatch(amount);
});
