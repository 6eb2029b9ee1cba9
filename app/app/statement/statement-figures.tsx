import type { ReactNode } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import { Figure, Figures } from "../../components/ui/panel.tsx";
import { moneyText, totalText } from "../../components/statements/statement-lines.tsx";

/** A statement's total, and the projection of its usage. The projection leaves out fees and adjustments. */
export function StatementFigures({ statement }: { statement: Statement }): ReactNode {
  const { isOpen, isProjectionEarly, lines, projectedAmount, currency } = statement;
  return (
    <Figures>
      <Figure name={isOpen ? "Estimated so far" : "Estimated total"}>
        {totalText(statement) ?? "Unknown"}
      </Figure>
      {isOpen && !isProjectionEarly && lines.length > 0 && (
        <Figure name="Projected usage" note="At your average rate so far">
          {moneyText(projectedAmount, currency)}
        </Figure>
      )}
    </Figures>
  );
}
