"use client";

import { useQuery } from "convex/react";
import Link from "next/link";
import { type ReactNode, useMemo, useState } from "react";
import { api } from "../../../convex/_generated/api";
import type { Month } from "../../../convex/model/dashboard/months.ts";
import { formatMoney } from "../../../lib/billing/money.ts";
import { monthName, monthsBetween } from "../../../lib/business/months.ts";
import { ButtonLink, linkClass } from "../../components/button.tsx";
import { Chart, type ChartData } from "../../components/chart.tsx";
import { FilterField } from "../../components/list-controls.tsx";
import { Figure, Figures, Panel } from "../../components/panel.tsx";

const MONTHS_CHARTED = 12;
const MONTHS_LINKED = 3;

/** The chart shows one currency at a time. It is absent until a statement has charges. */
export function MonthsPanel(): ReactNode {
  const all = useQuery(api.dashboard.statements.months, {});
  const months = useMemo(() => latestMonths(all ?? []), [all]);
  const currencies = [
    ...new Set(months.toReversed().flatMap(({ charges }) => Object.keys(charges).toSorted().toReversed())),
  ];
  const [chosen, choose] = useState("");
  const currency = currencies.includes(chosen) ? chosen : currencies[0];
  if (currency === undefined) return null;
  return (
    <Panel
      id="months"
      title="Charges by month"
      about="Statement totals, by the month in which each cycle starts."
      aside={
        <div className="flex items-center gap-2">
          {currencies.length > 1 && (
            <FilterField
              label="Currency"
              className="w-24"
              options={currencies.map((each) => [each, each])}
              value={currency}
              onChange={choose}
            />
          )}
          <ButtonLink size="sm" href="/ops/statements">
            View statements
          </ButtonLink>
        </div>
      }
    >
      <Figures>
        {months.slice(-MONTHS_LINKED).map(({ month, charges, open }) => (
          <Figure key={month} name={`${monthName(month)}${open > 0 ? " so far" : ""}`}>
            <Link href={`/ops/statements?cycle=${month}`} prefetch={false} className={linkClass}>
              {formatMoney(charges[currency] ?? "0", currency)}
            </Link>
          </Figure>
        ))}
      </Figures>
      <MonthsChart months={months} currency={currency} />
    </Panel>
  );
}

type Charted = Pick<Month, "month" | "charges" | "open">;

/** Oldest first, including months without statements. */
function latestMonths(newestFirst: readonly Month[]): Charted[] {
  const [first, last] = [newestFirst.at(-1), newestFirst[0]];
  if (first === undefined || last === undefined) return [];
  return monthsBetween(first.month, last.month)
    .slice(-MONTHS_CHARTED)
    .map((month) => newestFirst.find((each) => each.month === month) ?? { month, charges: {}, open: 0 });
}

function MonthsChart({ months, currency }: { months: readonly Charted[]; currency: string }): ReactNode {
  const data = useMemo(
    (): ChartData => ({
      axis: "Month",
      labels: months.map(({ month }) => monthName(month, "short")),
      series: [
        {
          name: `Charges in ${currency}`,
          values: months.map(({ charges }) => Number(charges[currency] ?? 0)),
          color: 1,
        },
      ],
      currency,
    }),
    [months, currency],
  );
  return <Chart label={`Charges per month in ${currency}`} data={data} />;
}
