"use client";

import Link from "next/link";
import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import type { Adjustment } from "../../../lib/billing/adjustments.ts";
import type { FeeLine } from "../../../lib/pricing/fees.ts";
import { formatMoney, rounded } from "../../../lib/billing/money.ts";
import { quotedPrice } from "../../../lib/business/price-per.ts";
import { largestFirst, sumByKey } from "../../../lib/business/totals.ts";
import type { Standing } from "../../../lib/ledger/standing.ts";
import { formatAmount } from "../../../lib/shared/unit-text.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { linkClass } from "../../components/button.tsx";
import { countOf, formatInstant, formatUnits } from "../../components/format.ts";
import { type Column, Table } from "../../components/table.tsx";
import { planName } from "../plan/plans.ts";

type Line = Statement["lines"][number];

const VERDICTS: Readonly<Record<Standing, readonly [name: string, tone: Tone]>> = {
  proven: ["Verified", "good"],
  repaired: ["Verified after update", "good"],
  confirmed: ["Reported", "accent"],
  on_its_way: ["Pending", "accent"],
  failing: ["Report failed", "warn"],
  unreadable: ["Check failed", "warn"],
  error: ["Mismatch", "warn"],
  needs_review: ["Mismatch in review", "warn"],
  accepted: ["Mismatch accepted", "neutral"],
  empty: ["Nothing to report", "neutral"],
  kept_here: ["No billing provider", "neutral"],
  unmetered: ["No plan, not billed", "neutral"],
};

/** Rounded as on an invoice. An amount that would round to nothing keeps its digits. */
export function moneyText(amount: string | null, currency: string | null): string {
  if (amount === null || currency === null) return "Unknown";
  const shown = rounded(amount, currency);
  return formatMoney(Number(shown) === 0 ? amount : shown, currency);
}

/** Such as "$27.32", or "€51.15 and $27.32" after a change of currency. Null if there is no total. */
export function totalText({ total, amount, currency, lines, fees, adjustments }: Statement): string | null {
  if (total !== null && currency !== null)
    return moneyText(Number(total) === 0 && adjustments.length === 0 ? (amount ?? total) : total, currency);
  const billed = lines.filter(({ agreementId }) => agreementId !== null);
  // A provider may have a price that is unknown here, and a partial sum would understate its invoice.
  if (billed.some((line) => line.total === null && line.units !== 0 && line.reconciliation !== "kept_here"))
    return null;
  const owed = [
    ...billed.map((line) => [line.currency, line.total]),
    ...[...fees, ...adjustments].map((each) => [each.currency, each.amount]),
  ];
  const totals = largestFirst(sumByKey(owed.flatMap(([key, value]) => (key && value ? [[key, value]] : []))));
  return totals.length > 1 ? totals.map(([key, value]) => moneyText(value, key)).join(" and ") : null;
}

function priceText(unitPrice: string, currency: string): string {
  const { price, per } = quotedPrice(unitPrice);
  return `${formatMoney(price, currency)}${per === "unit" ? "" : ` per ${per}`}`;
}

/** Such as "No charges on Free". Null if anything on the statement has a price, here or at a provider. */
export function noChargesText(
  { total, currency, lines }: Statement,
  nameOfPlan: (planKey: string) => string,
): string | null {
  if (total === null || currency !== null || lines.some((line) => line.reconciliation !== "kept_here"))
    return null;
  const names = [...new Set(lines.flatMap(({ plan }) => (plan === null ? [] : nameOfPlan(plan))))];
  return names.length === 0 ? "No charges" : `No charges on ${names.join(" and ")}`;
}

function withNote(value: ReactNode, note: ReactNode): ReactNode {
  return (
    <>
      {value}
      <span className="block text-xs text-muted">{note}</span>
    </>
  );
}

/** A line's unit price, packages or tiers. */
function pricesOf({ unitPrice, tiers, packages, currency }: Line): ReactNode {
  if (currency === null) return null;
  if (unitPrice !== null) return priceText(unitPrice, currency);
  if (packages !== undefined)
    return withNote(
      `${formatUnits(packages.count)} × ${formatMoney(packages.price, currency)}`,
      `per ${formatAmount(packages.perUnits, "units")}`,
    );
  if (tiers?.length === 0) return "In tiers";
  return tiers?.map(({ upTo, units, unitPrice: tierPrice }) => (
    <span key={upTo} className="block">
      {formatUnits(units)} × {priceText(tierPrice, currency)}
    </span>
  ));
}

const UNBILLED: readonly Column<Line>[] = [
  { name: "Included", isNumber: true, cell: (line) => formatUnits(line.includedUnits) },
  { name: "Prepaid", isNumber: true, cell: (line) => formatUnits(line.prepaidUnits) },
];

const METER: Column<Line> = {
  name: "Provider's meter",
  cell: ({ reconciliation, providerUnits }) => {
    const [name, tone] = VERDICTS[reconciliation];
    return withNote(
      <Badge tone={tone}>{name}</Badge>,
      providerUnits !== null && `${formatUnits(providerUnits)} at the last check`,
    );
  },
};

interface Props {
  readonly statement: Statement;
  /** Whether features link to the signed-in customer's entries. */
  readonly hasLinks?: boolean;
  /** Whether to show how each line compares with the billing provider. */
  readonly hasMeters?: boolean;
  /** Without their own column, corrections are part of the units. */
  readonly hasCorrections?: boolean;
  /** False for a paused customer, whose usage does not continue. */
  readonly hasProjection?: boolean;
  readonly nameOfPlan?: (planKey: string) => string;
  readonly renderAction?: (adjustment: Adjustment) => ReactNode;
}

function columnsOf({
  statement,
  hasLinks = true,
  hasMeters = true,
  hasCorrections = true,
  hasProjection = true,
  nameOfPlan = planName,
}: Props): Column<Line>[] {
  const { cycle, isOpen, lines, amount, total } = statement;
  // If the statement has a total, a line without a price adds nothing to it.
  const money = (value: string | null, { currency }: Line): string =>
    value === null && (total ?? amount) !== null ? "No charge" : moneyText(value, currency);
  const projected: Column<Line> = {
    name: "Projected",
    isNumber: true,
    cell: (line) => withNote(money(line.projectedAmount, line), countOf(line.projectedUnits, "unit")),
  };
  const corrections: Column<Line> = {
    name: "Corrections",
    isNumber: true,
    cell: (line) =>
      line.correctionUnits === 0
        ? "None"
        : withNote(formatUnits(line.correctionUnits), money(line.correctionAmount, line)),
  };
  const charges: Column<Line>[] = [
    { name: "Unit price", isNumber: true, cell: (line) => pricesOf(line) ?? money(null, line) },
    {
      name: "Amount",
      isNumber: true,
      cell: (line) => <span className="font-semibold">{money(line.amount, line)}</span>,
    },
    ...(isOpen && hasProjection ? [projected] : []),
  ];
  // No provider has a price for these lines either, so their amounts are absent and not unknown.
  const isFree = lines.every((line) => line.amount === null && line.reconciliation === "kept_here");
  const hasUnbilled = lines.some((line) => line.includedUnits !== 0 || line.prepaidUnits !== 0);
  return [
    {
      name: "Feature",
      cell: ({ feature, name, plan }) =>
        withNote(
          hasLinks ? (
            <Link
              href={`/app/entries?cycle=${cycle.name}&feature=${feature}`}
              prefetch={false}
              className={linkClass}
            >
              {name}
            </Link>
          ) : (
            name
          ),
          plan !== null && `${nameOfPlan(plan)} plan`,
        ),
    },
    ...(hasUnbilled ? UNBILLED : []),
    {
      name: hasUnbilled ? "Billable" : "Units used",
      isNumber: true,
      cell: (line) => formatUnits(line.units - (hasCorrections ? line.correctionUnits : 0)),
    },
    ...(hasCorrections ? [corrections] : []),
    ...(isFree ? [] : charges),
    ...(hasMeters ? [METER] : []),
  ];
}

/** A narrow table does not label its first column, and a plan's name or a reason does not say what the row is. */
function withLabel(label: string, value: string): ReactNode {
  return (
    <>
      <span className="block text-xs text-muted @3xl:hidden">{label}</span>
      <span className="wrap-anywhere">{value}</span>
    </>
  );
}

function feeColumns({ nameOfPlan = planName }: Props): Column<FeeLine>[] {
  return [
    {
      name: "Fee",
      cell: ({ plan, seats }) =>
        withNote(withLabel("Fee", `${nameOfPlan(plan)} plan`), seats !== null && countOf(seats, "seat")),
    },
    { name: "From", cell: ({ fromMs }) => formatInstant(fromMs) },
    { name: "Added per month", isNumber: true, cell: (fee) => moneyText(fee.monthlyAmount, fee.currency) },
    {
      name: "Amount",
      isNumber: true,
      cell: (fee) => <span className="font-semibold">{moneyText(fee.amount, fee.currency)}</span>,
    },
  ];
}

function adjustmentColumns({ renderAction }: Props): Column<Adjustment>[] {
  return [
    {
      name: "Adjustment",
      isWide: true,
      cell: ({ reason }) => withLabel("Adjustment", reason),
    },
    { name: "Added", cell: ({ createdAtMs }) => formatInstant(createdAtMs) },
    {
      name: "Amount",
      isNumber: true,
      cell: ({ amount, currency }) => <span className="font-semibold">{moneyText(amount, currency)}</span>,
    },
    ...(renderAction ? [{ name: "Actions", isActions: true, cell: renderAction }] : []),
  ];
}

export function StatementLines(props: Props): ReactNode {
  const { fees, lines, adjustments } = props.statement;
  return (
    <>
      {fees.length > 0 && (
        <Table
          label="Fees"
          columns={feeColumns(props)}
          rows={fees}
          keyOf={(fee) => String(fees.indexOf(fee))}
        />
      )}
      {lines.length > 0 && (
        <Table
          label="Usage charges"
          columns={columnsOf(props)}
          rows={lines}
          keyOf={(line) => String(lines.indexOf(line))}
        />
      )}
      {adjustments.length > 0 && (
        <Table
          label="Adjustments"
          columns={adjustmentColumns(props)}
          rows={adjustments}
          keyOf={({ key }) => key}
        />
      )}
    </>
  );
}
