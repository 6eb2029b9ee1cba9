import Link from "next/link";
import type { ReactNode } from "react";
import type { Correction } from "../../convex/model/statements/misstated.ts";
import { formatMoney } from "../../lib/billing/money.ts";
import { countOf, formatInstant } from "../components/format.ts";

/** The change that a correction replaces, and the closed statements that it leaves wrong. */
export function CorrectionNotes({ correction }: { correction: Correction }): ReactNode {
  const { replaces, statementsToAdjust, isCountExact, statements } = correction;
  const count = `${isCountExact ? "" : "About "}${countOf(statementsToAdjust, "closed statement")}`;
  return (
    <>
      <p className="wrap-anywhere">
        <strong>Replaces, from {formatInstant(replaces.atMs)}:</strong> {replaces.description}.
      </p>
      {statementsToAdjust > 0 && (
        <p className="text-warn">
          {count} will keep the wrong amount, and {statementsToAdjust === 1 ? "needs" : "need"} an adjustment.
        </p>
      )}
      {statements.length > 0 && (
        <ul className="max-h-32 list-inside list-disc overflow-y-auto">
          {statements.map(({ accountId, name, cycle, currency, amount }) => (
            <li key={`${accountId} ${cycle}`}>
              <Link className="underline" href={`/ops/accounts/${accountId}`} target="_blank">
                {name}
              </Link>
              , {cycle}:{" "}
              {amount === null || currency === null ? "check its amount" : formatMoney(amount, currency)}
            </li>
          ))}
        </ul>
      )}
    </>
  );
}

/** A warning's message without the sentences that tell a developer what to send. */
export function withoutRequestAdvice(message: string): string {
  const sentences = message
    .split(". ")
    .filter((each) => !/"(?:effective|correct|correctFee)"|, send /.test(each));
  return `${sentences.join(". ")}.`;
}
