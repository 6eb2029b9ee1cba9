"use client";

import { useConvex } from "convex/react";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api } from "../../../convex/_generated/api.js";
import { readSummary, type UsageSummary } from "../../../lib/rules/usage/summary.ts";
import type { Display } from "../../../lib/shared/unit-text.ts";
import { CycleDifference } from "../billing/cycle-difference.tsx";
import { FormError } from "../ui/field.tsx";
import { FilterField } from "../lists/list-controls.tsx";
import { Panel } from "../ui/panel.tsx";
import { Loading } from "../ui/states.tsx";
import { UsageBars } from "../billing/usage-bars.tsx";

export const BREAKDOWN_FAILED = "The breakdown could not be loaded. Reload the page to retry.";

export interface SummaryScope {
  readonly feature: string;
  readonly cycle: string;
  readonly usedUnits: number;
  /** Set when an operator views a customer. */
  readonly accountId?: string;
}

/** Usage of the cycle by job kind or by a metadata key. */
export function BreakdownPanel({
  display,
  ...scope
}: SummaryScope & { display: Display | undefined }): ReactNode {
  const [groupBy, setGroupBy] = useState("kind");
  const { summary, hasFailed } = useSummary(scope, groupBy);
  const options = [
    ["kind", "Job kind"] as const,
    ...(summary?.metadataKeys ?? []).map((key) => [`metadata.${key}`, key] as const),
  ];
  return (
    <Panel
      id="breakdown"
      title="Breakdown"
      aside={
        <FilterField<string>
          label="Group by"
          className="w-44"
          options={options}
          value={groupBy}
          onChange={setGroupBy}
        />
      }
    >
      {hasFailed && <FormError error={BREAKDOWN_FAILED} />}
      {summary === undefined ? (
        !hasFailed && <Loading what="the breakdown" rows={1} />
      ) : (
        <>
          <UsageBars isByKind={groupBy === "kind"} summary={summary} display={display} />
          <CycleDifference {...summary} display={display} />
        </>
      )}
    </Panel>
  );
}

/**
 * Fetches the usage summary whenever the usage changes, one request at a time. A subscription would rerun the query for
 * every new entry.
 */
export function useSummary(
  { feature, cycle, usedUnits, accountId }: SummaryScope,
  groupBy: string,
): { summary?: UsageSummary; hasFailed: boolean } {
  const client = useConvex();
  const wanted = `${groupBy} ${usedUnits}`;
  const [loaded, setLoaded] = useState<{ of?: string; summary?: UsageSummary; hasFailed: boolean }>({
    hasFailed: false,
  });
  const isLoading = useRef(false);
  useEffect(() => {
    if (isLoading.current || loaded.of === wanted) return;
    isLoading.current = true;
    const finish = (summary?: UsageSummary): void => {
      isLoading.current = false;
      setLoaded({ of: wanted, summary, hasFailed: summary === undefined });
    };
    const args = { feature, groupBy, cycle };
    readSummary(groupBy, (after) =>
      accountId === undefined
        ? client.query(api.usage.summaryPage, { ...args, after })
        : client.query(api.usage.summaryPageOfAccount, { ...args, after, accountId }),
    ).then(finish, () => finish());
  }, [client, accountId, feature, cycle, groupBy, wanted, loaded]);
  return loaded;
}
