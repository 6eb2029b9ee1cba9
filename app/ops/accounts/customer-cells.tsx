"use client";

import { useQuery } from "convex/react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import type { CustomerRow } from "../../../convex/model/dashboard/customerList.ts";
import { soldFeatureOf } from "../../../lib/rules/billing/features.ts";
import { formatMoney, formatTotal } from "../../../lib/rules/billing/money.ts";
import { totalsText } from "../../../lib/rules/billing/totals-text.ts";
import type { Stage } from "../../../lib/rules/dashboard/customer-filters.ts";
import {
  type CustomerStatus,
  type LimitUsage,
  usedShareOf,
} from "../../../lib/rules/dashboard/limit-status.ts";
import { type Amounts, sortLargestFirst } from "../../../lib/rules/dashboard/totals.ts";
import { describeCap } from "../../../lib/rules/gate/cap-text.ts";
import {
  displayOf,
  formatAmount,
  formatFigure,
  nameOfUnit,
  shownNumber,
  type Unit,
  unitNameForCount,
} from "../../../lib/shared/unit-text.ts";
import { Badge, type Tone } from "../../components/ui/badge.tsx";
import { formatInstant } from "../../components/ui/format.ts";
import { MeterBar, usedSegmentStyle } from "../../components/ui/meter-bar.tsx";
import { useFeatures, useFeatureUnit } from "../../components/billing/use-features.ts";
import { OwnerLink } from "../owner-link.tsx";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";

/** Components that show a customer, shared by the overview, the customer list and the customer page. */

const STATUS_LOOKS: Readonly<Record<CustomerStatus, readonly [name: string, tone: Tone]>> = {
  stopped: ["Stopped for debt", "bad"],
  overdue: ["Overdue", "warn"],
  paused: ["Paused", "bad"],
  over_limit: ["Over limit", "bad"],
  at_limit: ["At limit", "bad"],
  near_limit: ["Near limit", "warn"],
  near_included: ["Near overage", "warn"],
  no_plan: ["No allowance", "neutral"],
  active: ["Active", "good"],
  deleted: ["Deleted", "neutral"],
  merged: ["Merged", "neutral"],
};

const STAGE_NAMES: Readonly<Record<Stage, string>> = {
  trial: "Trial",
  trial_canceling: "Trial, canceling",
  canceling: "Canceling",
  canceled: "Canceled",
};

/** A stage takes the place of a status that says no more than it does. */
export function StatusBadge({ status, stage }: { status: CustomerStatus | null; stage?: Stage }): ReactNode {
  if (status === null) return <span className="text-muted">Not calculated</span>;
  const [name, tone] = STATUS_LOOKS[status];
  if (stage === undefined) return <Badge tone={tone}>{name}</Badge>;
  return (
    <span className="inline-flex flex-wrap gap-1">
      <Badge tone={stage === "trial" ? "accent" : "neutral"}>{STAGE_NAMES[stage]}</Badge>
      {status !== "active" && status !== "no_plan" && <Badge tone={tone}>{name}</Badge>}
    </span>
  );
}

export function StatusAndDebt({ row: { status, stage, overdue } }: { row: CustomerRow }): ReactNode {
  return (
    <>
      <StatusBadge status={status} stage={stage} />
      {overdue && (
        <span className="mt-1 block text-xs text-muted">
          {totalsText(overdue.debt) || "An invoice"} unpaid
          {overdue.blocksAtMs !== null && (
            <span className="block">
              Credit {status === "stopped" ? "stopped" : "stops"} {formatInstant(overdue.blocksAtMs)}
            </span>
          )}
        </span>
      )}
    </>
  );
}

/** The feature that a new limit, pack, cap or model starts with. */
export function useSoldFeature(): string {
  return soldFeatureOf(useFeatures(), usePlans() ?? []);
}

/** The plans that a customer can be on, which leaves out add-ons. */
export function usePlans(): LocalPlan[] | undefined {
  return useQuery(api.catalog.plans, {})?.plans.filter(({ isAddOn }) => !isAddOn);
}

export function useAddOns(): LocalPlan[] | undefined {
  return useQuery(api.catalog.plans, {})?.plans.filter(({ isAddOn }) => isAddOn);
}

/** Returns a function that looks up the name of a plan or an add-on, first among the local plans and then among the provider's. */
export function usePlanName(): (planKey: string | null) => string {
  const planName = useKindePlanName();
  const plans = useQuery(api.catalog.plans, {})?.plans;
  return (planKey) =>
    planKey === null ? "No plan" : (plans?.find(({ key }) => key === planKey)?.name ?? planName(planKey));
}

export function CustomerName({
  row,
  statement,
}: {
  row: Pick<CustomerRow, "id" | "name" | "email" | "externalId">;
  statement?: string;
}): ReactNode {
  const detail = [row.email, row.externalId].find((text) => text !== null && text !== row.name);
  return (
    <span className="block max-w-48 min-w-0">
      <OwnerLink account={row} statement={statement} />
      {detail != null && <span className="block truncate text-xs text-muted">{detail}</span>}
    </span>
  );
}

/** Shows charges, one line per currency. Amounts are rounded, and the tooltip has the exact value. */
export function Charges({ charges }: { charges: Amounts }): ReactNode {
  const amounts = sortLargestFirst(charges);
  if (amounts.length === 0) return <span className="text-muted">None</span>;
  return amounts.map(([currency, amount]) => (
    <span key={currency} className="block" title={formatMoney(amount, currency)}>
      {formatTotal(amount, currency)}
    </span>
  ));
}

/** Shows a feature's usage against its limit or cap, such as "97 of 100 images". */
export function LimitUsageText({ gauge }: { gauge: LimitUsage | null }): ReactNode {
  const unitOf = useFeatureUnit();
  return gauge === null ? "None" : formatLimitUsage(gauge, unitOf(gauge.feature));
}

export function formatLimitUsage(gauge: LimitUsage, unit: Unit): string {
  const { kind, usedUnits, limitUnits, cap, included } = gauge;
  const figure = (units: number): string => formatFigure(units, displayOf(unit), "used");
  const used = formatAmount(usedUnits, unit, "used");
  if (included !== undefined) {
    const { units, prepaidUnits } = included;
    return [
      `${figure(included.usedUnits)} of ${figure(units)} included ${nameOfUnit(unit)}`,
      ...(usedUnits > included.usedUnits ? [`${figure(usedUnits)} used in all`] : []),
      ...(prepaidUnits > 0 ? [`${figure(prepaidUnits)} prepaid left`] : []),
    ].join(", ");
  }
  if (limitUnits === null) return `${used}, ${kind === "unknown" ? "limit not known" : "unlimited"}`;
  if (gauge.overdrawnUnits !== undefined)
    return `${used}, ${figure(gauge.overdrawnUnits)} over the limit, ${figure(limitUnits - usedUnits)} prepaid left`;
  if (cap !== undefined) return `${used}, usage cap of ${describeCap(cap, displayOf(unit))}`;
  if (limitUnits === 0)
    return kind === "prepaid" ? `No prepaid ${nameOfUnit(unit)} left` : `${used}, not in the plan`;
  const over = usedUnits > limitUnits ? `, ${figure(usedUnits - limitUnits)} over` : "";
  const name = unitNameForCount(shownNumber(limitUnits, displayOf(unit)), nameOfUnit(unit));
  return `${figure(usedUnits)} of ${figure(limitUnits)} ${kind === "prepaid" ? "prepaid " : ""}${name}${over}`;
}

export function LimitUsageBar({ gauge }: { gauge: LimitUsage | null }): ReactNode {
  if (gauge === null) return <span className="text-muted">None</span>;
  const { usedUnits } = gauge.included ?? gauge;
  const limitUnits = gauge.included?.units ?? gauge.limitUnits;
  const share = gauge.included ? usedUnits / gauge.included.units : usedShareOf(gauge);
  return (
    <span className="flex max-w-72 flex-col gap-1 tabular-nums">
      <LimitUsageText gauge={gauge} />
      {limitUnits !== null && (
        <MeterBar
          isSmall
          label={`${Math.round(100 * Math.min(1, share))}% used`}
          whole={limitUnits}
          parts={[{ name: "used", units: usedUnits, look: usedSegmentStyle(usedShareOf(gauge) >= 1) }]}
        />
      )}
    </span>
  );
}
