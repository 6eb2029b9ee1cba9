"use client";

import { useQuery } from "convex/react";
import { ReceiptText } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import type { Month } from "../../../convex/model/dashboard/months.ts";
import { formatTotal } from "../../../lib/rules/billing/money.ts";
import { MONTH_PATTERN, monthName } from "../../../lib/rules/dashboard/months.ts";
import { filterBy, FilteredList } from "../../components/lists/filtered-list.tsx";
import { formatCount, formatInstant, formatUnits } from "../../components/ui/format.ts";
import { FilterField, optionsOf } from "../../components/lists/list-controls.tsx";
import { Notice } from "../../components/ui/notice.tsx";
import { Figure, Figures, Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { EmptyState, Loading } from "../../components/ui/states.tsx";
import { useFilter, useTextFilter } from "../../components/ui/use-filter.ts";
import { useList } from "../../components/lists/use-list.ts";
import { RefreshRollup } from "../overview/refresh-rollup.tsx";
import { ExportStatements } from "./export-statements.tsx";
import { StatementTable } from "./statement-table.tsx";

const SORTS = { total: "Largest total", margin: "Lowest margin" } as const;

export function StatementsScreen(): ReactNode {
  const months = useQuery(api.dashboard.statements.months, {});
  const asOfMs = useQuery(api.dashboard.overview.asOf, {});
  const failed = Number(useQuery(api.dashboard.overview.business, {})?.counts["failed"] ?? 0);
  const [requested, choose] = useTextFilter("cycle");
  const isValid = MONTH_PATTERN.test(requested);
  const month = isValid ? requested : months?.[0]?.month;
  return (
    <>
      <ScreenHeader title="Statements" docs="statements#review-a-month" action={<RefreshRollup />}>
        What each customer owes, by the month in which its cycle starts.
      </ScreenHeader>
      {requested !== "" && !isValid && (
        <Notice tone="warn" title="The address names no month">
          The cycle must be a month, such as 2026-02. The latest month is shown instead.
        </Notice>
      )}
      {failed > 0 && (
        <Notice
          tone="warn"
          title={`The statements of ${formatCount(failed, "customer")} could not be updated`}
        >
          Their last figures are shown, and the update is retried every five minutes. The backend&apos;s log
          has the cause.
        </Notice>
      )}
      {months === undefined || asOfMs === undefined ? (
        <Loading what="the statements" rows={8} />
      ) : month === undefined ? (
        <EmptyState
          icon={ReceiptText}
          title={asOfMs === null ? "Calculating the statements" : "No statements yet"}
        >
          A statement appears here when a customer has usage or a fee.
        </EmptyState>
      ) : (
        <MonthPanel {...{ month, months, asOfMs, choose }} />
      )}
    </>
  );
}

function MonthPanel(props: {
  month: string;
  months: readonly Month[];
  asOfMs: number | null;
  choose: (month: string) => void;
}): ReactNode {
  const { month, months, asOfMs, choose } = props;
  const [text, setText] = useTextFilter();
  const [chosenSort, setSort] = useFilter("sort", SORTS, "total");
  const totals = months.find((each) => each.month === month);
  const hasCalls = totals?.hasCalls ?? false;
  const sort = hasCalls ? chosenSort : "total";
  const list = useList(api.dashboard.statements.ofMonth, { month, text, sort });
  const names = [...new Set([month, ...months.map((each) => each.month)])].toSorted().toReversed();
  return (
    <Panel
      id="month"
      title={monthName(month)}
      about={
        asOfMs === null
          ? "Still calculating, so the list and its total are incomplete."
          : `Includes every change until ${formatInstant(asOfMs)}.`
      }
      aside={
        <div className="flex flex-wrap items-center gap-2">
          <FilterField
            label="Month"
            className="w-44"
            options={names.map((each) => [each, monthName(each)])}
            value={month}
            onChange={choose}
          />
          {totals !== undefined && <ExportStatements month={month} />}
        </div>
      }
    >
      {totals !== undefined && <MonthTotals totals={totals} />}
      <FilteredList
        search={{
          label: "Search statements",
          placeholder: "Name, email or ID…",
          value: text,
          onSearch: setText,
        }}
        // Search results are ordered by the matched text.
        filters={
          hasCalls && text === ""
            ? [{ ...filterBy("Sort by", optionsOf(SORTS), sort, setSort), isActive: false }]
            : []
        }
        list={list}
        rows={list.page?.statements}
        what="statements"
        loadingRows={6}
        pageNames={["Previous", "Next"]}
        emptyState={
          <EmptyState icon={ReceiptText} title={`No statements for ${monthName(month)}`}>
            No cycle that starts in this month has usage or a fee.
          </EmptyState>
        }
      >
        {(rows) => <StatementTable rows={rows} hasCalls={hasCalls} />}
      </FilteredList>
    </Panel>
  );
}

function MonthTotals({ totals: { charges, statements, open, unpriced } }: { totals: Month }): ReactNode {
  const amounts = Object.entries(charges).toSorted(([a], [b]) => b.localeCompare(a));
  const name = open > 0 ? "Total so far" : "Total";
  return (
    <>
      <Figures>
        {amounts.map(([currency, amount]) => (
          <Figure key={currency} name={amounts.length > 1 ? `${name} in ${currency}` : name}>
            {formatTotal(amount, currency)}
          </Figure>
        ))}
        {amounts.length === 0 && <Figure name={name}>No charges</Figure>}
        <Figure name="Statements" note={open > 0 ? `${formatUnits(open)} still open` : "All closed"}>
          {formatUnits(statements)}
        </Figure>
      </Figures>
      {unpriced > 0 && (
        <p className="text-sm text-muted">
          The total leaves out usage without a price on {formatCount(unpriced, "statement")}.
        </p>
      )}
    </>
  );
}
