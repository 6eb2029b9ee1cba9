"use client";

import { useQuery } from "convex/react";
import Link from "next/link";
import type { ReactNode } from "react";
import { api } from "../../convex/_generated/api";
import type { Statement } from "../../convex/model/statements/statement.ts";
import { isEmptyStatement } from "../../lib/rules/statements/statement.ts";
import { ButtonLink, linkClass } from "../components/ui/button.tsx";
import { cycleDates } from "../components/billing/cycle-text.ts";
import { Figure, Figures, Panel } from "../components/ui/panel.tsx";
import type { PlanNameLookup } from "../components/billing/plans.ts";
import { hasCharges, StatementLines, totalText } from "../components/statements/statement-lines.tsx";
import { useCycles, usePlanNames } from "./statement/use-cycles.ts";

function amountText(statement: Statement): string {
  // Usage under no billing agreement is never invoiced.
  const lines = statement.lines.filter(({ agreementId }) => agreementId !== null);
  const isFree = !hasCharges({ ...statement, lines });
  return totalText(statement) ?? (isFree ? "No usage charges" : "Unknown");
}

interface Charges {
  readonly statement: Statement;
  readonly last: Statement | undefined;
  readonly nameOfPlan: PlanNameLookup;
}

/** Subscribes to the statements of this cycle and the last. Returns undefined until both have loaded. */
export function useCharges(): Charges | undefined {
  const {
    current,
    earlier: [previous],
  } = useCycles();
  const nameOfPlan = usePlanNames();
  const statement = useQuery(api.usage.statement, current === undefined ? "skip" : { cycle: current });
  const last = useQuery(api.usage.statement, previous === undefined ? "skip" : { cycle: previous });
  return statement && (previous === undefined || last) ? { statement, last, nameOfPlan } : undefined;
}

/** What the customer owes so far and for which features, and the amount of the last cycle. */
export function ChargesPanel({ statement, last, nameOfPlan }: Charges): ReactNode {
  return (
    <Panel id="charges" title="Charges" aside={<ButtonLink href="/app/statement">View statement</ButtonLink>}>
      <Figures>
        <Figure name="Estimated so far" note={cycleDates(statement.cycle)}>
          {amountText(statement)}
        </Figure>
        {last !== undefined && (
          <Figure name="Last cycle" note={cycleDates(last.cycle)}>
            <Link href={`/app/statement?cycle=${last.cycle.name}`} className={linkClass}>
              {amountText(last)}
            </Link>
          </Figure>
        )}
      </Figures>
      {!isEmptyStatement(statement) && (
        <StatementLines statement={statement} nameOfPlan={nameOfPlan} hasMeters={false} isBrief />
      )}
      <p className="text-xs text-muted">
        {amountText(statement) === "Unknown"
          ? "Your billing provider has not given every price. Its invoice shows the amount."
          : `Amounts exclude ${statement.fees.length === 0 ? "subscription fees, " : ""}discounts and taxes.`}
      </p>
    </Panel>
  );
}
