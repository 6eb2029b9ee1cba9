"use client";

import { useMutation } from "convex/react";
import { type ReactNode, useState } from "react";
import { api } from "../../../../convex/_generated/api";
import type { Override } from "../../../../convex/model/customers/overrides.ts";
import type { LocalPlan } from "../../../../convex/model/catalog/plans.ts";
import { JOBS_PER_MINUTE_DEFAULT } from "../../../../lib/rules/gate/rate.ts";
import { displayOf, formatFigure, nameOfUnit } from "../../../../lib/shared/unit-text.ts";
import { useFeatureUnit } from "../../../components/billing/use-features.ts";
import { Button } from "../../../components/ui/button.tsx";
import { ConfirmDialog } from "../../../components/forms/dialog.tsx";
import { formatUnits } from "../../../components/ui/format.ts";
import { formatLimitValue } from "../../../components/billing/limit-text.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { type Column, Table } from "../../../components/ui/table.tsx";
import { useLastDefined } from "../../../components/ui/use-last-defined.ts";
import { useIsReadOnly } from "../../../components/forms/read-only.tsx";
import { capTermsText, type UnitName } from "../../../../lib/rules/dashboard/price-sentence.ts";
import type { CustomerStatusView } from "./views.ts";

interface Row {
  readonly name: string;
  readonly override: Override;
  readonly own: string;
  /** The value that applies if the override is removed. */
  readonly inherited: string;
}

function rowsOf(
  { limits, included, maxOverage, caps, jobsPerMinute }: CustomerStatusView["overrides"],
  plan: LocalPlan | undefined,
  isAtProvider: boolean,
  unitName: UnitName,
): Row[] {
  const inherited = (values: Record<string, number | null> | undefined, feature: string): string => {
    const limitUnits = new Map(Object.entries(values ?? {})).get(feature);
    return limitUnits === undefined ? "none" : formatLimitValue({ limitUnits }, displayOf(unitName(feature)));
  };
  const rate = (own: number): Row => ({
    name: "Jobs per minute",
    override: { kind: "rate" },
    own: formatUnits(own),
    inherited: formatUnits(plan?.jobsPerMinute ?? JOBS_PER_MINUTE_DEFAULT),
  });
  return [
    ...Object.entries(limits).map(([feature, limitUnits]): Row => ({
      name: `Limit of ${nameOfUnit(unitName(feature))}`,
      override: { kind: "limit", feature },
      own: formatLimitValue({ limitUnits }, displayOf(unitName(feature))),
      inherited: isAtProvider ? "set in Kinde" : inherited(plan?.limits, feature),
    })),
    ...Object.entries(included).map(([feature, units]): Row => ({
      name: `Included ${nameOfUnit(unitName(feature))}`,
      override: { kind: "included", feature },
      own: formatFigure(units, displayOf(unitName(feature))),
      inherited: inherited(plan?.included, feature),
    })),
    ...Object.entries(maxOverage).map(([feature, units]): Row => ({
      name: `Maximum overage of ${nameOfUnit(unitName(feature))}`,
      override: { kind: "maxOverage", feature },
      own: formatFigure(units, displayOf(unitName(feature))),
      inherited: inherited(plan?.maxOverage, feature),
    })),
    ...caps.map((cap): Row => {
      const { feature, key } = cap;
      const replaced = plan?.caps?.find((each) => each.feature === feature && each.key === key);
      return {
        name: `Usage cap ${key}`,
        override: { kind: "cap", feature, key },
        own: capTermsText(cap, unitName),
        inherited: replaced === undefined ? "none" : capTermsText(replaced, unitName),
      };
    }),
    ...(jobsPerMinute === null ? [] : [rate(jobsPerMinute)]),
  ];
}

function columnsOf(onReset: (row: Row) => void): Column<Row>[] {
  return [
    { name: "Setting", cell: ({ name }) => <span className="font-medium">{name}</span> },
    { name: "This customer", cell: ({ own }) => own },
    { name: "Plan", cell: ({ inherited }) => inherited },
    {
      name: "Actions",
      isActions: true,
      cell: (row) => (
        <Button size="sm" onClick={() => onReset(row)}>
          Reset<span className="sr-only"> {row.name}</span>
        </Button>
      ),
    },
  ];
}

export function OverridesPanel(props: {
  accountId: string;
  standing: CustomerStatusView;
  /** The plan as this customer has it. */
  plan: LocalPlan | undefined;
  isAtProvider: boolean;
}): ReactNode {
  const { accountId, standing, plan, isAtProvider } = props;
  const remove = useMutation(api.dashboard.customerUsage.removeOverride);
  const [resetting, setResetting] = useState<Row>();
  const shown = useLastDefined(resetting);
  const rows = rowsOf(standing.overrides, plan, isAtProvider, useFeatureUnit());
  const isReadOnly = useIsReadOnly();
  const columns = columnsOf(setResetting).filter(({ isActions }) => !(isActions && isReadOnly));
  return (
    <>
      {rows.length === 0 && isReadOnly && (
        <p className="text-sm text-muted">This customer has no overrides.</p>
      )}
      {rows.length > 0 && (
        <Panel
          id="overrides"
          title="Overrides"
          about="These settings replace the plan's. A plan change can end a limit or included units."
        >
          <Table
            label="Overrides"
            columns={columns}
            rows={rows}
            keyOf={({ override }) => JSON.stringify(override)}
          />
        </Panel>
      )}
      {shown !== undefined && (
        <ConfirmDialog
          isOpen={resetting !== undefined}
          onClose={() => setResetting(undefined)}
          title="Reset this override?"
          confirm="Reset override"
          look="primary"
          action={async () => {
            await remove({ accountId, override: shown.override });
          }}
        >
          <p>
            {shown.name} changes from {shown.own} to the plan&apos;s value: {shown.inherited}.
          </p>
        </ConfirmDialog>
      )}
    </>
  );
}
