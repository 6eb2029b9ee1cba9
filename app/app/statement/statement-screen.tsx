"use client";

import { useQuery } from "convex/react";
import { ReceiptText } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { hasExternalProvider } from "../../../lib/rules/billing/provider.ts";
import { Button, buttonClass } from "../../components/button.tsx";
import { CycleDifference } from "../../components/cycle-difference.tsx";
import { cycleDates, cycleMonth } from "../../components/cycle-text.ts";
import { useKindePlanName } from "../../components/kinde-plans.tsx";
import { FilterField } from "../../components/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/panel.tsx";
import { EmptyState, Loading } from "../../components/states.tsx";
import { useTextFilter } from "../../components/use-filter.ts";
import { CheckMetersButton } from "../check-meters.tsx";
import { listEarlierCycles } from "../entries/cycles-before.ts";
import { useUsage } from "../use-usage.ts";
import { StatementFigures } from "./statement-figures.tsx";
import { StatementLines, totalText } from "./statement-lines.tsx";

export function StatementScreen(): ReactNode {
  // `useUsage` also refreshes the entitlements from the provider, which include the prices.
  const current = useUsage()?.cycle.name;
  const me = useQuery(api.signIn.me, {});
  const first = useQuery(api.screensEntries.firstCycle, {});
  const plans = useQuery(api.portal.planNames, {});
  const kindePlanName = useKindePlanName();
  const nameOfPlan = (key: string): string =>
    plans?.find((plan) => plan.key === key)?.name ?? kindePlanName(key);
  const earlier = current === undefined ? [] : listEarlierCycles(current, first ?? null);
  const [chosen, choose] = useTextFilter("cycle");
  const cycle = earlier.includes(chosen) ? chosen : current;
  const statement = useQuery(
    api.usage.statement,
    cycle === undefined || first === undefined ? "skip" : { cycle },
  );
  return (
    <>
      <ScreenHeader
        title="Statement"
        docs="statements"
        action={
          <div className="flex flex-wrap gap-2 print:hidden">
            <FilterField
              label="Cycle"
              className="w-40"
              options={[["", "This cycle"], ...earlier.map((name) => [name, cycleMonth(name)] as const)]}
              value={cycle === current ? "" : chosen}
              onChange={choose}
            />
            <a
              download
              href={`/api/v1/usage/statement?format=csv${cycle === undefined ? "" : `&cycle=${cycle}`}`}
              className={buttonClass("secondary")}
            >
              Export CSV
            </a>
            <Button onClick={() => window.print()}>Print</Button>
          </div>
        }
      >
        {me == null || hasExternalProvider(me)
          ? "Estimated usage charges, excluding subscription fees, discounts and taxes. The provider's invoice is final."
          : "Estimated charges, excluding discounts and taxes. Your invoice is final."}
      </ScreenHeader>
      {statement === undefined || me == null ? (
        <Loading what="the statement" rows={6} />
      ) : (
        <Panel
          id="charges"
          title={me.name}
          about={`${cycleDates(statement.cycle)} (UTC)`}
          aside={
            hasExternalProvider(me) &&
            statement.lines.length > 0 && (
              <div className="print:hidden">
                <CheckMetersButton />
              </div>
            )
          }
        >
          {statement.lines.length + statement.fees.length + statement.adjustments.length === 0 ? (
            <EmptyState icon={ReceiptText} title="No usage in this cycle" />
          ) : (
            <>
              <StatementFigures statement={statement} />
              <StatementLines statement={statement} nameOfPlan={nameOfPlan} />
              <p className="text-xs text-muted">
                Amounts are rounded; the CSV has every digit. Corrections are units that were written off or
                carried between cycles.
                {statement.amount === null &&
                  totalText(statement) === null &&
                  " There is no total because a price or the currency is unknown."}
              </p>
            </>
          )}
          {statement.cycleDifferences.map((difference) => (
            <CycleDifference key={difference.feature} {...difference} />
          ))}
        </Panel>
      )}
    </>
  );
}
