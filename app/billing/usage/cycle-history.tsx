"use client";

import { ReceiptText } from "lucide-react";
import { type ReactNode, useMemo } from "react";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import type { Payments } from "../../../convex/model/subscriptions/payments/view.ts";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features.ts";
import { sumUnits } from "../../../lib/rules/gate/audit.ts";
import { isEmptyStatement } from "../../../lib/rules/statements/statement.ts";
import type { UsageSummary } from "../../../lib/rules/usage/summary.ts";
import type { PortalBreakdown } from "../../../lib/server/api/subscriptions/hosted-page-routes.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { ClickTables } from "../../app/statement/clicks/click-tables.tsx";
import { noChargesText, StatementLines } from "../../app/statement/statement-lines.tsx";
import { Chart, type ChartData } from "../../components/chart.tsx";
import { CycleDifference } from "../../components/cycle-difference.tsx";
import { cycleDates } from "../../components/cycle-text.ts";
import { Panel } from "../../components/panel.tsx";
import { EmptyState } from "../../components/states.tsx";
import { UsageBars } from "../../components/usage-bars.tsx";
import { LoadingOrError } from "./loading-or-error.tsx";
import { usePortal } from "./use-portal.ts";

interface History {
  readonly cycle: { readonly startMs: number; readonly endMs: number };
  /** One group per UTC day with usage, keyed by its date. */
  readonly groups: readonly { readonly key: string; readonly units: number }[];
  readonly fromPreviousCycleUnits: number;
  readonly toNextCycleUnits: number;
}

/** The statement of one cycle, and the daily usage of each feature on it. */
export function CycleHistory({
  token,
  nameOfPlan,
  cycle,
  isPaused,
  payments,
}: {
  token: string;
  nameOfPlan: (planKey: string) => string;
  cycle: string;
  isPaused: boolean;
  payments: Payments | null;
}): ReactNode {
  const read = usePortal<Statement>(token, `statement?cycle=${cycle}`);
  if (read.kind !== "read") return <LoadingOrError kind={read.kind} what="the statement" />;
  const statement = read.value;
  const hasFees = statement.fees.length > 0;
  const noCharges = noChargesText(statement, nameOfPlan);
  const features = new Map(statement.lines.map(({ feature, name }) => [feature, name]));
  const hasClicks = features.delete(FEATURE_CLICKS);
  return (
    <>
      <Panel id="statement" title="Statement" about={`${cycleDates(statement.cycle)} (UTC)`}>
        {isEmptyStatement(statement) ? (
          <EmptyState icon={ReceiptText} title="No usage in this cycle" />
        ) : (
          <>
            {noCharges !== null && (
              <p className="text-sm">
                {noCharges}
                {Boolean(payments?.purchases.count) && ", apart from your purchases"}.
              </p>
            )}
            <StatementLines
              statement={statement}
              hasLinks={false}
              hasMeters={false}
              hasCorrections={false}
              hasProjection={!isPaused}
              nameOfPlan={nameOfPlan}
            />
            <p className="text-xs text-muted">
              Amounts are estimates, without {hasFees ? "" : "subscription fees, "}discounts or taxes.
              {payments?.nextPayment && " A statement shows what a cycle costs, and is not a payment."}
            </p>
          </>
        )}
      </Panel>
      {hasClicks && <Clicks token={token} cycle={cycle} />}
      {[...features].map(([feature, name]) => (
        <div key={feature} className="grid gap-6 lg:auto-cols-fr lg:grid-flow-col">
          <Panel id={`history-${feature}`} title={`${name} per day`} about="Days are in UTC.">
            <DailyUsage token={token} path={`history?cycle=${cycle}&feature=${feature}`} name={name} />
          </Panel>
          <Breakdown token={token} cycle={cycle} feature={feature} name={name} />
        </div>
      ))}
    </>
  );
}

function Clicks({ token, cycle }: { token: string; cycle: string }): ReactNode {
  const path = `history?cycle=${cycle}&feature=${FEATURE_CLICKS}`;
  const byLink = usePortal<UsageSummary>(token, `${path}&groupBy=link`);
  if (byLink.kind !== "read") return <LoadingOrError kind={byLink.kind} what="the clicks" />;
  return <ClicksWithDays token={token} path={path} byLink={byLink.value} />;
}

/** Reads the days after the links, so that the two reads do not compete to store one checkpoint. */
function ClicksWithDays(props: { token: string; path: string; byLink: UsageSummary }): ReactNode {
  const byDay = usePortal<UsageSummary>(props.token, props.path);
  if (byDay.kind !== "read") return <LoadingOrError kind={byDay.kind} what="the clicks" />;
  return <ClickTables byLink={props.byLink} byDay={byDay.value} />;
}

/** Shows what a feature's usage was for, if the seller has turned that on. */
function Breakdown({
  token,
  cycle,
  feature,
  name,
}: Record<"token" | "cycle" | "feature" | "name", string>): ReactNode {
  const read = usePortal<PortalBreakdown>(token, `breakdown?cycle=${cycle}&feature=${feature}`);
  if (read.kind === "failed") return <LoadingOrError kind="failed" what="the breakdown" />;
  if (read.kind !== "read" || read.value.groups.length === 0) return null;
  const totalUnits = sumUnits(read.value.groups) + read.value.otherUnits;
  return (
    <Panel id={`breakdown-${feature}`} title={`${name} by use`}>
      <UsageBars summary={{ ...read.value, ungroupedUnits: 0, totalUnits }} />
    </Panel>
  );
}

function DailyUsage({ token, path, name }: { token: string; path: string; name: string }): ReactNode {
  const read = usePortal<History>(token, path);
  const data = useMemo(() => (read.kind === "read" ? chartOf(read.value, name) : null), [read, name]);
  if (read.kind !== "read") return <LoadingOrError kind={read.kind} what="the history" />;
  return (
    <>
      {data !== null && <Chart label={`${name} per day`} data={data} />}
      <CycleDifference {...read.value} feature={name} />
    </>
  );
}

/**
 * Builds the chart data for every day of the cycle. The chart continues past the cycle's end if a job that started in
 * the cycle ended later.
 */
function chartOf({ cycle, groups }: History, name: string): ChartData {
  const unitsByDay = new Map(groups.map(({ key, units }) => [Date.parse(key), units]));
  const firstMs = Math.floor(cycle.startMs / DAY_MS) * DAY_MS;
  const lastMs = Math.max(cycle.endMs - 1, ...unitsByDay.keys());
  const length = Math.floor((lastMs - firstMs) / DAY_MS) + 1;
  const days = Array.from({ length }, (_, day) => firstMs + day * DAY_MS);
  const date = new Intl.DateTimeFormat(undefined, { day: "numeric", month: "short", timeZone: "UTC" });
  return {
    axis: "Day",
    labels: days.map((dayMs) => date.format(dayMs)),
    series: [{ name, values: days.map((dayMs) => unitsByDay.get(dayMs) ?? 0), color: 1 }],
  };
}
