"use client";

import type { FunctionReturnType } from "convex/server";
import type { ReactNode } from "react";
import type { api } from "../../../../convex/_generated/api.js";
import { FEATURE_TOKENS } from "../../../../lib/rules/billing/features.ts";
import { UsageBar } from "../../../app/usage-bar.tsx";
import { UsageChart, useUsageByDay } from "../../../app/usage-chart.tsx";
import { Badge } from "../../../components/badge.tsx";
import { Balances } from "../../../components/balances.tsx";
import { cycleDates } from "../../../components/cycle-text.ts";
import { formatUnits } from "../../../components/format.ts";
import { formatLimitValue } from "../../../components/limit-text.ts";
import { FilterField } from "../../../components/list-controls.tsx";
import { Panel } from "../../../components/panel.tsx";
import { type Column, Table } from "../../../components/table.tsx";
import { LocalTimestamp } from "../../../components/time.tsx";
import { UsageFigures } from "../../../components/usage-figures.tsx";
import { hasBalances, prepaidTotalOf, usageTotalsWithGrants } from "../../../components/usage-totals.ts";
import { useFeatureName, useFeatures } from "../../../components/use-features.ts";
import type { AccountView, CustomerStatusView } from "./detail-screen.tsx";

type Row = FunctionReturnType<typeof api.usage.ofAccount>[number];

/**
 * Returns the limit of a feature's row. A customer without a plan has a null limit and 0 free units, which is shown as
 * a limit of 0.
 */
const limitOf = ({ limit, freeUnits }: Row): { limitUnits: number | null } | null =>
  limit ?? (freeUnits === 0 ? { limitUnits: 0 } : null);

/** One feature in detail: its figures, its balances and caps, and its usage over the cycle. */
export function UsagePanels(props: {
  account: AccountView;
  rows: readonly Row[];
  row: Row;
  gauge: CustomerStatusView["gauge"];
  isPaused: boolean;
  onChoose: (feature: string) => void;
}): ReactNode {
  const { account, rows, row, gauge } = props;
  const { feature, cycle } = row;
  const features = useFeatures().filter(({ key }) => rows.some((each) => each.feature === key));
  const name = useFeatureName(feature);
  // For tokens, fall back to the account's last known limit, which may be too old for the gate to use.
  const usage =
    feature === FEATURE_TOKENS
      ? { ...row, limit: limitOf(row) ?? account.limit, freeUnits: account.freeUnits }
      : { ...row, limit: limitOf(row) };
  const isExhausted = gauge?.feature === feature && gauge.kind !== "cap" ? gauge.isExhausted : undefined;
  const totals = usageTotalsWithGrants(usage);
  const limitUnits = totals.limit?.limitUnits ?? null;
  return (
    <>
      <Panel
        id="usage"
        title={`${name} in this cycle`}
        about={
          <>
            {cycleDates(cycle)} (UTC). Resets <LocalTimestamp ms={cycle.endMs} />.
          </>
        }
        aside={
          features.length > 1 && (
            <FilterField
              label="Feature shown"
              className="w-44"
              options={features.map((each) => [each.key, each.name] as const)}
              value={feature}
              onChange={props.onChoose}
            />
          )
        }
      >
        <UsageBar usage={{ ...totals, feature }} isExhausted={isExhausted} />
        <UsageFigures usage={usage} featureName={name} isPaused={props.isPaused} isExhausted={isExhausted} />
      </Panel>
      <History
        key={feature}
        accountId={account.id}
        row={row}
        limitUnits={limitUnits}
        limitName={limitUnits === usage.limit?.limitUnits ? "Limit" : "Limit + prepaid"}
      />
    </>
  );
}

function History(props: {
  accountId: string;
  row: Row;
  limitUnits: number | null;
  limitName: string;
}): ReactNode {
  const byDay = useUsageByDay(props.row.cycle, props.row.feature, props.accountId);
  return (
    byDay != null && <UsageChart byDay={byDay} limitUnits={props.limitUnits} limitName={props.limitName} />
  );
}

function columnsOf(
  nameOf: (feature: string) => string,
  standing: CustomerStatusView,
  hasUnbilled: boolean,
): Column<Row>[] {
  const unbilled: Column<Row>[] = [
    { name: "Reported late", isNumber: true, cell: ({ lateUnits }) => formatUnits(lateUnits) },
    { name: "Beyond hold", isNumber: true, cell: ({ overCapUnits }) => formatUnits(overCapUnits) },
  ];
  return [
    { name: "Feature", cell: ({ feature }) => <span className="font-medium">{nameOf(feature)}</span> },
    { name: "Used", isNumber: true, cell: (row) => formatUnits(usageTotalsWithGrants(row).usedUnits) },
    { name: "Held", isNumber: true, cell: (row) => formatUnits(usageTotalsWithGrants(row).heldUnits) },
    {
      name: "Limit",
      isNumber: true,
      cell: (row) => (
        <>
          {Object.hasOwn(standing.overrides.limits, row.feature) && <Badge tone="accent">Override</Badge>}{" "}
          {formatLimitValue(limitOf(row))}
          {prepaidTotalOf(row) > 0 && ` + ${formatUnits(prepaidTotalOf(row))} prepaid`}
        </>
      ),
    },
    ...(hasUnbilled ? unbilled : []),
  ];
}

export function FeatureUsagePanel({
  rows,
  standing,
}: {
  rows: readonly Row[];
  standing: CustomerStatusView;
}): ReactNode {
  const features = useFeatures();
  const nameOf = (feature: string): string => features.find(({ key }) => key === feature)?.name ?? feature;
  const hasUnbilled = rows.some(({ lateUnits, overCapUnits }) => lateUnits + overCapUnits > 0);
  const columns = columnsOf(nameOf, standing, hasUnbilled);
  return (
    <>
      <Panel
        id="features"
        title="Usage by feature"
        about={
          hasUnbilled
            ? "Work that was reported after a job ended, or beyond its hold, is not billed."
            : undefined
        }
      >
        <Table label="Usage by feature" columns={columns} rows={rows} keyOf={({ feature }) => feature} />
      </Panel>
      {rows.filter(hasBalances).map((usage) => (
        <Panel
          key={usage.feature}
          id={`balances-${usage.feature}`}
          title={`Balances and usage caps: ${nameOf(usage.feature)}`}
        >
          <Balances usage={usage} />
        </Panel>
      ))}
    </>
  );
}
