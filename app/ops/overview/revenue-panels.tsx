"use client";

import { useQuery } from "convex/react";
import Link from "next/link";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { roundAmount } from "../../../lib/rules/billing/money.ts";
import { addAmounts, revenueByPlan, revenueOf } from "../../../lib/rules/dashboard/revenue.ts";
import type { Amounts, Totals } from "../../../lib/rules/dashboard/totals.ts";
import { linkClass } from "../../components/ui/button.tsx";
import { formatCount, formatUnits } from "../../components/ui/format.ts";
import { Panel } from "../../components/ui/panel.tsx";
import { Charges, usePlanName } from "../accounts/customer-cells.tsx";

const LIST = "flex flex-col divide-y divide-line text-sm";

/** Rounds each amount for its currency, because a twelfth of a yearly fee can have many decimals. */
const roundedAmounts = (amounts: Amounts): Amounts =>
  Object.fromEntries(
    Object.entries(amounts).map(([currency, amount]) => [currency, roundAmount(amount, currency)]),
  );

export function RevenuePanels({ totals }: { totals: Totals }): ReactNode {
  const planName = usePlanName();
  const localPlans = useQuery(api.catalog.plans, {})?.plans;
  const isOfKinde = (planKey: string): boolean => localPlans?.every(({ key }) => key !== planKey) ?? false;
  const { fees, usage, packs, adjustments, total } = revenueOf(totals);
  const plans = revenueByPlan(totals);
  return (
    <div className="grid gap-6 xl:grid-cols-2">
      <Panel
        id="revenue"
        title="Revenue"
        about="In current billing cycles, without taxes."
        docs="revenue#see-revenue-and-mrr"
      >
        <dl className={LIST}>
          <Row name="Fees" amounts={fees} />
          <Row name="Usage" amounts={usage} />
          <Row name="Packs" note="after refunds and disputes" amounts={packs} />
          {totals.adjustments && <Row name="Adjustments" amounts={adjustments} />}
          <Row name="Total" amounts={total} />
        </dl>
      </Panel>
      <Panel
        id="recurring"
        title="Monthly recurring revenue"
        about="Each customer's own fee, before discounts."
      >
        <dl className={LIST}>
          {plans.map(({ planKey, customers, trials, unknown, monthly }) => (
            <Row
              key={planKey}
              name={
                <Link
                  href={`/ops/accounts?plan=${encodeURIComponent(planKey)}`}
                  prefetch={false}
                  className={linkClass}
                >
                  {planName(planKey)}
                  {isOfKinde(planKey) && " (Kinde)"}
                </Link>
              }
              note={[
                formatCount(customers, "customer"),
                trials > 0 && `${formatUnits(trials)} in a trial`,
                unknown > 0 && `${formatUnits(unknown)} with an unknown fee`,
              ]
                .filter(Boolean)
                .join(", ")}
              amounts={roundedAmounts(monthly)}
            />
          ))}
          <Row name="Total" amounts={addAmounts(...plans.map(({ monthly }) => roundedAmounts(monthly)))} />
        </dl>
      </Panel>
    </div>
  );
}

function Row({ name, note, amounts }: { name: ReactNode; note?: string; amounts: Amounts }): ReactNode {
  return (
    <div className="flex justify-between gap-4 py-2 first:pt-0 last:pb-0 last:font-semibold">
      <dt className="flex min-w-0 flex-wrap items-baseline gap-x-2 wrap-anywhere">
        {name} <span className="text-xs text-muted">{note}</span>
      </dt>
      <dd className="text-right tabular-nums">
        <Charges charges={amounts} />
      </dd>
    </div>
  );
}
