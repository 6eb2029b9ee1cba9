"use client";

import type { ReactNode } from "react";
import type { FunctionReturnType } from "convex/server";
import Link from "next/link";
import type { api } from "../../../convex/_generated/api";
import { Amount } from "../../components/billing/amount.tsx";
import { useFigure } from "../../components/billing/use-features.ts";
import { Badge } from "../../components/ui/badge.tsx";
import { linkClass } from "../../components/ui/button.tsx";
import { cycleMonth } from "../../components/billing/cycle-text.ts";
import { type Column, Table } from "../../components/ui/table.tsx";
import { TimeAgo } from "../../components/ui/time.tsx";
import {
  agreementLabel,
  describeMeterStatus,
  differenceColourClass,
  formatDifference,
  RECONCILIATION_RESULT_TITLES,
} from "./labels.ts";
import { formatTotal, multiplyPrice } from "../../../lib/rules/billing/money.ts";
import { useKindePlanName } from "../../components/billing/kinde-plans.tsx";

export type MeterAccount = FunctionReturnType<
  typeof api.dashboard.reconciliation.accounts
>["accounts"][number];
export type MeterView = MeterAccount["meters"][number];

interface Row {
  readonly account: MeterAccount;
  readonly meter: MeterView;
}

const COLUMNS: readonly Column<Row>[] = [
  {
    name: "Account",
    cell: ({ account: { id, name, email } }) => (
      <span className="block truncate @3xl:max-w-44" title={email ?? name}>
        <Link href={`/ops/reconciliation/${id}`} prefetch={false} className={linkClass}>
          {name}
        </Link>
        {email !== null && email !== name && (
          <span className="hidden truncate text-xs text-muted @3xl:block">{email}</span>
        )}
      </span>
    ),
  },
  { name: "Meter", cell: (row) => <MeterName {...row} /> },
  {
    name: "Provider (last check)",
    isNumber: true,
    isDetail: true,
    cell: ({ meter }) => (
      <Units
        feature={meter.feature}
        units={providerTotalOf(meter)}
        none={meter.isAtProvider ? "Not checked" : "None"}
      />
    ),
  },
  {
    name: "Ledger",
    isNumber: true,
    isDetail: true,
    cell: ({ meter }) => <Amount isBare units={meter.ledgerUnits} feature={meter.feature} />,
  },
  {
    name: "Reported",
    isNumber: true,
    isDetail: true,
    cell: ({ meter }) => <Units feature={meter.feature} units={sentUnitsOf(meter)} none="None" />,
  },
  {
    name: "Difference",
    isNumber: true,
    isDetail: true,
    cell: ({ meter }) => <MeterDifferenceCell meter={meter} />,
  },
  { name: "Status", cell: ({ meter }) => <MeterStatus meter={meter} /> },
];

export function MeterTable({
  accounts,
  label = "Meters",
  isCompact,
}: {
  accounts: readonly MeterAccount[];
  label?: string;
  isCompact?: boolean;
}) {
  const rows = accounts.flatMap((account) => account.meters.map((meter) => ({ account, meter })));
  return (
    <Table
      label={label}
      columns={COLUMNS}
      rows={rows}
      keyOf={({ meter }) => meter.id}
      isCompact={isCompact}
    />
  );
}

function MeterName({ account, meter }: Row): ReactNode {
  const mark = agreementLabel(meter, account.meters, useKindePlanName());
  return (
    <span title={meter.agreementId ?? "no agreement"}>
      {meter.feature}{" "}
      <span className="text-xs whitespace-nowrap text-muted @3xl:block">{cycleMonth(meter.cycle)}</span>
      {mark !== null && <span className="block text-xs text-muted @3xl:whitespace-nowrap">{mark}</span>}
    </span>
  );
}

/** The provider's total when the meter was last read. Null if the meter was never read, or has no provider. */
export function providerTotalOf({ isAtProvider, reading }: MeterView): number | null {
  return isAtProvider ? (reading?.meterUnits ?? null) : null;
}

/** The last total that the provider confirmed. Null if there is none, or if the meter has no provider. */
export function sentUnitsOf({ isAtProvider, sent }: MeterView): number | null {
  return isAtProvider ? (sent?.totalUnits ?? null) : null;
}

function Units({ units, feature, none }: { units: number | null; feature: string; none: string }) {
  return units === null ? (
    <span className="text-muted">{none}</span>
  ) : (
    <Amount isBare units={units} feature={feature} />
  );
}

export function MeterDifferenceCell({ meter }: { meter: MeterView }) {
  const [units, figure] = [meter.differenceUnits, useFigure(meter.feature)];
  if (!meter.isAtProvider) return <span className="text-muted">None</span>;
  if (units === null) return <span className="text-muted">Unknown</span>;
  return (
    <span className={differenceColourClass(units, meter.standing)}>
      {formatDifference(units, figure)}
      {units !== 0 && meter.price !== null && meter.price.unitPrice !== "0" && (
        <span className="block text-xs whitespace-nowrap">
          {formatTotal(multiplyPrice(meter.price.unitPrice, Math.abs(units)), meter.price.currency)}{" "}
          {units > 0 ? "over" : "under"}
        </span>
      )}
    </span>
  );
}

export function MeterStatus({ meter }: { meter: MeterView }) {
  const { standing, reading, isAtProvider } = meter;
  const status = describeMeterStatus(meter);
  // True if Stripe has accepted the usage, but Stripe's usage summary does not show the same total.
  const isWaiting = reading?.status === "waiting" && (standing === "confirmed" || standing === "on_its_way");
  const { name, tone } = isWaiting
    ? ({ name: reading.verdict === "over_billed" ? "Over-billed" : "Under-billed", tone: "warn" } as const)
    : status;
  return (
    <span
      className="flex flex-col items-start gap-0.5"
      title={isWaiting ? RECONCILIATION_RESULT_TITLES.waiting.title : status.about}
    >
      <Badge tone={tone}>{name}</Badge>
      {isAtProvider && reading !== null && (
        <span className="text-xs whitespace-nowrap text-muted @max-3xl:in-data-compact:hidden">
          {reading.meterUnits === null ? "attempted" : "checked"} <TimeAgo ms={reading.atMs} />
        </span>
      )}
    </span>
  );
}
