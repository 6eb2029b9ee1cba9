"use client";

import { useQuery } from "convex/react";
import Link from "next/link";
import type { ReactNode } from "react";
import { api } from "../../convex/_generated/api";
import type { Statement } from "../../convex/model/statements/statement.ts";
import { isEmptyStatement } from "../../lib/rules/statements/statement.ts";
import { ButtonLink, linkClass } from "../components/button.tsx";
import { cycleDates } from "../components/cycle-text.ts";
import { Figure, Figures, Panel } from "../components/panel.tsx";
import { Loading } from "../components/states.tsx";
import { noChargesText, StatementLines, totalText } from "./statement/statement-lines.tsx";
import { useCycles, usePlanNames } from "./statement/use-cycles.ts";

function amountText(statement: Statement): string {
  const isFree = isEmptyStatement(statement) || noChargesText(statement, String) !== null;
  return totalText(statement) ?? (isFree ? "No charges" : "Unknown");
}

/** What the customer owes so far and for which features, and the amount of the last cycle. */
export function ChargesPanel(): ReactNode {
  const { current, earlier } = useCycles();
  const nameOfPlan = usePlanNames();
  const statement = useQuery(api.usage.statement, current === undefined ? "skip" : { cycle: current });
  const last = useQuery(api.usage.statement, earlier[0] === undefined ? "skip" : { cycle: earlier[0] });
  return (
    <Panel id="charges" title="Charges" aside={<ButtonLink href="/app/statement">View statement</ButtonLink>}>
      {statement === undefined ? (
        <Loading what="your charges" rows={2} />
      ) : (
        <>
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
          {amountText(statement) === "Unknown" && (
            <p className="text-xs text-muted">
              Your billing provider has not given a price for some of these units. Its invoice shows the
              amount.
            </p>
          )}
        </>
      )}
    </Panel>
  );
}
