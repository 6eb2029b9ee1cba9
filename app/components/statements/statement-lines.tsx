"use client";

import Link from "next/link";
import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import type { Adjustment } from "../../../lib/rules/statements/adjustments.ts";
import type { FeeLine } from "../../../lib/rules/pricing/fee-lines.ts";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features.ts";
import { formatMoney, formatTotal, roundAmount, multiplyPrice } from "../../../lib/rules/billing/money.ts";
import { shownPrice } from "../../../lib/rules/dashboard/price-per.ts";
import { sortLargestFirst, sumByKey } from "../../../lib/rules/dashboard/totals.ts";
import type { MeterSyncState } from "../../../lib/rules/metering/standing.ts";
import { type Display, featureUnit, formatAmount, formatFigure } from "../../../lib/shared/unit-text.ts";
import { countedName } from "../billing/add-on-text.ts";
import { Badge, type Tone } from "../ui/badge.tsx";
import { linkClass } from "../ui/button.tsx";
import { formatCount, formatInstant, formatUnits, planTitle } from "../ui/format.ts";
import { InvoicedUsage } from "./invoiced-usage.tsx";
import { type StatementItem, StatementItemTable } from "./item-table.tsx";
import { useKindePlanName } from "../billing/kinde-plans.tsx";
import type { PlanNameLookup } from "../billing/plans.ts";

type Line = Statement["lines"][number];

const VERDICTS: Readonly<Record<MeterSyncState, readonly [name: string, tone: Tone]>> = {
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

export function moneyText(amount: string | null, currency: string | null): string {
  return amount === null || currency === null ? "Unknown" : formatTotal(amount, currency);
}

/**
 * Formats a statement's total, such as "$27.32", or "€51.15 and $27.32" after a change of currency. Null if there is no
 * total.
 */
export function totalText({ total, amount, currency, lines, fees, adjustments }: Statement): string | null {
  if (total !== null && currency !== null)
    return moneyText(Number(total) === 0 && adjustments.length === 0 ? (amount ?? total) : total, currency);
  const billed = lines.filter(({ agreementId }) => agreementId !== null);
  // Show no total if the provider bills a statement line whose price Holdfast does not know. A sum without that line
  // would be lower than the provider's invoice.
  if (billed.some((line) => line.total === null && line.units !== 0 && line.reconciliation !== "kept_here"))
    return null;
  const owed = [
    ...billed.map((line) => [line.currency, line.total]),
    ...[...fees, ...adjustments].map((each) => [each.currency, each.amount]),
  ];
  const totals = sortLargestFirst(
    sumByKey(owed.flatMap(([key, value]) => (key && value ? [[key, value]] : []))),
  );
  return totals.length > 1 ? totals.map(([key, value]) => moneyText(value, key)).join(" and ") : null;
}

function priceText(unitPrice: string, currency: string, display: Display | undefined): string {
  const { price, per } = shownPrice(unitPrice, display);
  return `${formatMoney(price, currency)}${per === "unit" ? "" : ` per ${per}`}`;
}

/** Whether anything on the statement has a price, in Holdfast or at a provider. */
export function hasCharges({ total, currency, lines }: Statement): boolean {
  const isFree = ({ reconciliation, plan, prepaidUnits }: Line): boolean =>
    reconciliation === "kept_here" || (reconciliation === "empty" && (plan !== null || prepaidUnits > 0));
  return total === null || currency !== null || !lines.every(isFree);
}

/**
 * Returns a text such as "No charges on Free", or null if the statement has charges. Without a local plan the text is
 * "No usage charges", because a provider can charge a fee that Holdfast does not know.
 */
export function noChargesText(statement: Statement, nameOfPlan: (planKey: string) => string): string | null {
  if (hasCharges(statement)) return null;
  const names = [...new Set(statement.lines.flatMap(({ plan }) => (plan === null ? [] : nameOfPlan(plan))))];
  return names.length === 0 ? "No usage charges" : `No charges on ${names.join(" and ")}`;
}

function withNote(value: ReactNode, note: ReactNode): ReactNode {
  return (
    <>
      {value}
      <span className="block text-xs text-muted">{note}</span>
    </>
  );
}

/** Shows the unit price, packages or tiers of a statement line. */
function pricesOf(line: Line): ReactNode {
  const { unitPrice, tiers, packages, currency, display } = line;
  if (currency === null) return null;
  if (unitPrice !== null) return priceText(unitPrice, currency, display);
  if (packages !== undefined)
    return withNote(
      `${formatUnits(packages.count)} × ${formatMoney(packages.price, currency)}`,
      `per ${formatAmount(packages.perUnits, featureUnit(line))}`,
    );
  if (tiers?.length === 0) return "In tiers";
  return tiers?.map(({ upTo, units, unitPrice: tierPrice }) => (
    <span key={upTo} className="block">
      {formatFigure(units, display)} × {priceText(tierPrice, currency, display)}
    </span>
  ));
}

interface Props {
  readonly statement: Statement;
  /** Whether features link to the signed-in customer's entries. */
  readonly hasLinks?: boolean;
  /** Whether to show how the usage compares with the billing provider. */
  readonly hasMeters?: boolean;
  /** Whether to note how many of a line's units are corrections. */
  readonly hasCorrections?: boolean;
  /** Whether to show projected usage. False for a paused customer, whose usage does not continue. */
  readonly hasProjection?: boolean;
  /** Whether to leave out the projection and the total, which the caller shows. */
  readonly isBrief?: boolean;
  readonly nameOfPlan?: PlanNameLookup;
  readonly renderAction?: (adjustment: Adjustment) => ReactNode;
}

function usageItem(line: Line, props: Props, nameOfPlan: PlanNameLookup): StatementItem {
  const { hasLinks = true, hasMeters = true, hasCorrections = true, hasProjection = !props.isBrief } = props;
  const { cycle, isOpen, isProjectionEarly, amount, total } = props.statement;
  const { feature, name, plan, includedUnits, prepaidUnits, correctionUnits, providerUnits } = line;
  // Figures are exact, so that a quantity times its price gives the amount.
  const figure = (units: number): string => formatFigure(units, line.display);
  const rounded = (units: number): string => formatFigure(units, line.display, "used");
  const isLocal = line.reconciliation === "kept_here";
  // A statement line without a price shows "No charge" if no provider bills the line, or if the statement has a total
  // without it.
  const money = (value: string | null): string =>
    value === null && (isLocal || (total ?? amount) !== null) ? "No charge" : moneyText(value, line.currency);
  const [verdict, tone] = VERDICTS[line.reconciliation];
  return {
    name: hasLinks ? (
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
    notes: [
      plan !== null && planTitle(nameOfPlan(plan)),
      includedUnits + prepaidUnits !== 0 &&
        [
          `${rounded(line.units + includedUnits + prepaidUnits)} in total`,
          includedUnits !== 0 && `${rounded(includedUnits)} included`,
          prepaidUnits !== 0 && `${rounded(prepaidUnits)} prepaid`,
        ]
          .filter(Boolean)
          .join(", "),
      hasCorrections &&
        correctionUnits !== 0 &&
        `With corrections of ${formatAmount(correctionUnits, featureUnit(line))} (${money(line.correctionAmount)})`,
      isOpen &&
        hasProjection &&
        !isProjectionEarly &&
        // The line of a plan that has ended gets no further units.
        line.projectedUnits !== line.units &&
        !(isLocal && line.amount === null) &&
        `Projected: ${formatAmount(line.projectedUnits, featureUnit(line), "used")} (${money(line.projectedAmount)})`,
    ],
    extra: (
      <>
        {hasMeters && !isLocal && (
          <>
            Meter <Badge tone={tone}>{verdict}</Badge>
            {providerUnits !== null && <span>{figure(providerUnits)} at the last check</span>}
          </>
        )}
        {hasLinks && feature === FEATURE_CLICKS && (
          <Link
            href={`/app/statement/clicks?cycle=${cycle.name}`}
            className={`${linkClass} basis-full text-sm print:hidden`}
          >
            View by short link and day
          </Link>
        )}
      </>
    ),
    quantity: figure(line.units),
    price: pricesOf(line),
    amount: money(line.amount),
  };
}

/** Names a fee line. Plans follow each other, so any later plan's line is an increase. Each add-on has its own lines. */
export function feeName(fee: FeeLine, all: readonly FeeLine[], nameOfPlan: PlanNameLookup): string {
  const { plan, seats, currency, per, isAddOn } = fee;
  const first = all.find(
    (each) =>
      each.currency === currency && each.per === per && (isAddOn ? each.plan === plan : !each.isAddOn),
  );
  const name = isAddOn
    ? countedName(`${nameOfPlan(plan)} add-on`, seats ?? 1)
    : `${planTitle(nameOfPlan(plan))}${seats === null ? "" : `, ${formatCount(seats, "seat")}`}`;
  return first === fee ? name : `Fee increase: ${name}`;
}

function feeItem(fee: FeeLine, { statement }: Props, nameOfPlan: PlanNameLookup): StatementItem {
  const { currency, monthlyAmount, amount, per } = fee;
  const yearly = roundAmount(multiplyPrice(monthlyAmount, 12), currency);
  const whole = per ? yearly : monthlyAmount;
  const isProrated = Number(roundAmount(whole, currency)) !== Number(amount);
  return {
    name: feeName(fee, statement.fees, nameOfPlan),
    notes: [
      `${isProrated ? "For the time from" : "From"} ${formatInstant(fee.fromMs)}${per ? ` until ${formatInstant(fee.untilMs)}` : ""}`,
      fee.interval === "year" && "Billed yearly. Each month shows a twelfth",
    ],
    // A prorated yearly fee may be only an increase over a fee on an earlier statement, so its price starts with
    // "Adds".
    price:
      fee.interval === "year" && !per
        ? `${moneyText(yearly, currency)} a year`
        : `${per && isProrated ? "Adds " : ""}${moneyText(whole, currency)} a ${per ?? "month"}`,
    amount: moneyText(amount, currency),
  };
}

export function StatementLines(props: Props): ReactNode {
  const planName = useKindePlanName();
  const { statement, renderAction, hasMeters = true, nameOfPlan = planName } = props;
  const { fees, lines, adjustments, isOpen } = statement;
  const items: StatementItem[] = [
    ...fees.map((fee) => feeItem(fee, props, nameOfPlan)),
    ...lines.map((line) => usageItem(line, props, nameOfPlan)),
    ...adjustments.map((adjustment) => ({
      name: adjustment.reason,
      notes: [`Adjustment of ${formatInstant(adjustment.createdAtMs)}`],
      extra: renderAction?.(adjustment),
      amount: moneyText(adjustment.amount, adjustment.currency),
    })),
  ];
  return (
    <>
      {items.length === 0 ? (
        <p className="text-sm text-muted">No usage in this period.</p>
      ) : (
        <StatementItemTable
          items={items}
          totalName={isOpen ? "Total so far" : "Total"}
          total={props.isBrief ? null : totalText(statement)}
        />
      )}
      <InvoicedUsage statement={statement} hasComparison={hasMeters} />
    </>
  );
}
