"use client";

import { useQuery } from "convex/react";
import { ReceiptText } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { hasExternalProvider } from "../../../lib/rules/billing/provider.ts";
import { Button, buttonClass } from "../../components/ui/button.tsx";
import { CycleDifference } from "../../components/billing/cycle-difference.tsx";
import { cycleDates } from "../../components/billing/cycle-text.ts";
import { FilterField } from "../../components/lists/list-controls.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { CheckMetersButton } from "../check-meters.tsx";
import { StatementFigures } from "./statement-figures.tsx";
import { StatementLines, totalText } from "../../components/statements/statement-lines.tsx";
import { useCycleChoice, usePlanNames } from "./use-cycles.ts";

export function StatementScreen(): ReactNode {
  const me = useQuery(api.signIn.me, {});
  const nameOfPlan = usePlanNames();
  const { cycle, field } = useCycleChoice();
  const statement = useQuery(api.usage.statement, cycle === undefined ? "skip" : { cycle });
  return (
    <>
      <ScreenHeader
        title="Statement"
        docs="for-your-customers#the-statement"
        action={
          <div className="flex flex-wrap gap-2 print:hidden">
            <FilterField label="Cycle" className="w-40" {...field} />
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
            <CycleDifference
              key={difference.feature}
              {...difference}
              display={statement.lines.find(({ feature }) => feature === difference.feature)?.display}
            />
          ))}
        </Panel>
      )}
    </>
  );
}
