"use client";

import type { ReactNode } from "react";
import type { Display } from "../../../../lib/shared/unit-text.ts";
import {
  BREAKDOWN_FAILED,
  type SummaryScope,
  useSummary,
} from "../../../components/usage/breakdown-panel.tsx";
import { CycleDifference } from "../../../components/billing/cycle-difference.tsx";
import { FormError } from "../../../components/ui/field.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { UsageBars } from "../../../components/billing/usage-bars.tsx";

/** A feature's usage by kind. Hidden for a single kind without a count, which would only repeat the total. */
export function KindBreakdown({
  display,
  ...scope
}: SummaryScope & { display: Display | undefined }): ReactNode {
  const { summary, hasFailed } = useSummary(scope, "kind");
  if (hasFailed) return <FormError error={BREAKDOWN_FAILED} />;
  if (summary === undefined) return null;
  const groups = summary.groups.filter(({ units }) => units > 0);
  if (groups.length < 2 && groups[0]?.usedCount === undefined) return null;
  return (
    <Panel id="breakdown" title="Usage by kind">
      <UsageBars isByKind summary={summary} display={display} />
      <CycleDifference {...summary} display={display} />
    </Panel>
  );
}
