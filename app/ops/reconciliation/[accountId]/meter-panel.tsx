"use client";

import { CircleAlert, CircleCheck, CircleDashed, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { ZERO_REJECTED_CAUSE } from "../../../../lib/rules/metering/reconcile.ts";
import { isAtMinimum, needsAttention, type MeterSyncState } from "../../../../lib/rules/metering/standing.ts";
import { withUnitsNote } from "../../../../lib/shared/unit-text.ts";
import { Badge } from "../../../components/ui/badge.tsx";
import { ButtonLink } from "../../../components/ui/button.tsx";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { planTitle } from "../../../components/ui/format.ts";
import { Panel } from "../../../components/ui/panel.tsx";
import { TimeAgo } from "../../../components/ui/time.tsx";
import { useFeatureName, useFeatureUnit, useFigure } from "../../../components/billing/use-features.ts";
import { MeterDifferenceCell, providerTotalOf, type MeterView } from "../meter-table.tsx";
import { describeMeterStatus } from "../labels.ts";
import { useKindePlanName } from "../../../components/billing/kinde-plans.tsx";
import type { PlanNameLookup } from "../../../components/billing/plans.ts";

const GOOD: readonly MeterSyncState[] = ["proven", "repaired"];

/**
 * Shows one meter: the provider's total, the reported total, the ledger's total, and the meter's status with an
 * explanation.
 */
export function MeterPanel({ meter }: { meter: MeterView }) {
  const planName = useKindePlanName();
  const featureName = useFeatureName(meter.feature);
  const [unit, figure] = [useFeatureUnit()(meter.feature), useFigure(meter.feature)];
  const { standing, sendError, ledgerUnits, isAtProvider } = meter;
  // Without a provider, the total is kept only in Holdfast, so nothing is sent or read.
  const { sent, reading } = isAtProvider ? meter : { sent: null, reading: null };
  const { name, tone, about } = describeMeterStatus(meter);
  const meterUnits = providerTotalOf(meter);
  const isGood = GOOD.includes(standing);
  const Icon: LucideIcon = isGood ? CircleCheck : needsAttention(standing) ? CircleAlert : CircleDashed;
  const error = meter.reading?.error ?? (standing === "failing" ? sendError : null);
  return (
    <Panel
      id={`meter-${meter.id}`}
      title={`${featureName}, ${cycleMonth(meter.cycle)}`}
      about={aboutOf(meter, planName)}
      aside={<Badge tone={tone}>{name}</Badge>}
    >
      <dl className="grid grid-cols-2 gap-3 lg:grid-cols-4">
        <Number
          name="Provider's meter"
          value={meterUnits === null ? (isAtProvider ? "Not checked" : "None") : figure(meterUnits)}
          age={
            reading !== null && (
              <>
                {meterUnits === null ? "attempted" : "checked"} <TimeAgo ms={reading.atMs} />
              </>
            )
          }
        />
        <Number name="Ledger" value={figure(ledgerUnits)} age="now" />
        <Number
          name="Last reported"
          value={sent === null ? "None" : figure(sent.totalUnits)}
          age={
            sent !== null && (
              <>
                confirmed <TimeAgo ms={sent.atMs} />
              </>
            )
          }
        />
        <Number
          name="Difference"
          value={<MeterDifferenceCell meter={meter} />}
          age={
            isAtProvider &&
            meter.differenceUnits !== null &&
            (needsAttention(standing) ? "now" : "at the last check")
          }
        />
      </dl>
      <div className="flex gap-2.5 text-sm">
        <Icon
          aria-hidden
          className={`mt-0.5 size-4 shrink-0 ${isGood ? "text-good" : needsAttention(standing) ? "text-bad" : "text-muted"}`}
        />
        <div className="flex min-w-0 flex-col items-start gap-2">
          <p>{isGood && reading !== null && isAtMinimum(reading) ? ZERO_REJECTED_CAUSE : about}</p>
          {error !== null && needsAttention(standing) && (
            <p className="break-words text-muted">{withUnitsNote(error, unit)}</p>
          )}
          {standing === "needs_review" && (
            <ButtonLink size="sm" href="/ops/reviews">
              View reviews
            </ButtonLink>
          )}
        </div>
      </div>
    </Panel>
  );
}

/**
 * Describes a meter's billing agreement. The id is omitted for an account without a provider, because it is only
 * internal.
 */
function aboutOf({ agreementId, planKey, isAtProvider }: MeterView, planName: PlanNameLookup): string {
  if (agreementId === null) return "No agreement";
  if (!isAtProvider) return "No agreement at the provider";
  if (agreementId.startsWith("stripe:")) return "Reported to Stripe";
  return `${planKey === null ? "Agreement" : `${planTitle(planName(planKey))}, agreement`} ${agreementId}`;
}

function Number({ name, value, age }: { name: string; value: ReactNode; age: ReactNode }) {
  return (
    <div className="flex min-w-0 flex-col rounded-lg bg-page px-4 py-3">
      <dt className="text-sm text-muted">{name}</dt>
      <dd className="text-2xl font-semibold tracking-tight tabular-nums">{value}</dd>
      <dd className="text-xs text-muted">{age}</dd>
    </div>
  );
}
