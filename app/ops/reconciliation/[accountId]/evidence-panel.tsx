"use client";

import type { FunctionReturnType } from "convex/server";
import { FileClock } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../../convex/_generated/api";
import { isAtMinimum } from "../../../../lib/rules/metering/standing.ts";
import { withUnitsNote } from "../../../../lib/shared/unit-text.ts";
import { type FormatFigure, useFeatureUnit, useFigure } from "../../../components/billing/use-features.ts";
import { Badge, type Tone } from "../../../components/ui/badge.tsx";
import { cycleMonth } from "../../../components/billing/cycle-text.ts";
import { ListBody } from "../../../components/lists/list-body.tsx";
import { Panel } from "../../../components/ui/panel.tsx";
import { EmptyState } from "../../../components/ui/states.tsx";
import { TimeAgo, LocalTimestamp } from "../../../components/ui/time.tsx";
import { useList } from "../../../components/lists/use-list.ts";
import type { MeterView } from "../meter-table.tsx";
import {
  agreementLabel,
  AT_MINIMUM_TITLE,
  LOCAL_TOTAL_CORRECTED_TITLE,
  LOCAL_VERDICT_TEXTS,
  formatDifference,
  PENDING_USAGE_REPORTED_TITLE,
  RECONCILIATION_RESULT_TITLES,
  VERDICT_TEXTS,
} from "../labels.ts";
import { formatTotal, multiplyPrice } from "../../../../lib/rules/billing/money.ts";
import { useKindePlanName } from "../../../components/billing/kinde-plans.tsx";

type Evidence = FunctionReturnType<typeof api.evidence.list>["evidence"][number];

const PAGE = 10;
const DOTS: Record<Tone, string> = {
  neutral: "bg-edge",
  accent: "bg-accent",
  good: "bg-good",
  warn: "bg-warn",
  bad: "bg-bad",
};

/**
 * Lists reconciliation results, newest first. Each shows the totals that were compared, the decision, the repair, and
 * the total that was read back after the repair.
 */
export function ReconciliationHistoryPanel(props: { accountId: string; meters: readonly MeterView[] }) {
  const { accountId, meters } = props;
  const list = useList(api.evidence.list, { accountId, limit: PAGE });
  return (
    <Panel
      id="evidence"
      title="Evidence"
      about="Reconciliation results for each meter. Repeated results are grouped."
    >
      <ListBody
        list={list}
        rows={list.page?.evidence}
        what="evidence"
        loading="the evidence"
        loadingRows={5}
        noMatches={
          <EmptyState icon={FileClock} title="No evidence yet">
            Evidence appears after this account&apos;s first reconciliation.
          </EmptyState>
        }
      >
        {(found) => (
          <ol aria-label="Evidence" className="flex flex-col">
            {found.map((evidence) => (
              <Item key={evidence.id} evidence={evidence} meters={meters} />
            ))}
          </ol>
        )}
      </ListBody>
    </Panel>
  );
}

function Item({ evidence, meters }: { evidence: Evidence; meters: readonly MeterView[] }) {
  const planName = useKindePlanName();
  const { status, feature, cycle, atMs, seenAtMs, verdict, cause, isAtProvider, readBackUnits } = evidence;
  const { title, tone } = titleOf(evidence);
  const meter = meters.find(({ id }) => id === evidence.meterId);
  const mark = meter === undefined ? null : agreementLabel(meter, meters, planName);
  // These statuses mean that the meter was not repaired, because Stripe's meters are never overwritten. The usual
  // verdict says that the meter must be updated, so show the cause of the difference instead.
  // A match has a cause if the meter shows 1 for a total of 0.
  const isLeftAsIs =
    (verdict === "match" && cause !== null) ||
    status === "waiting" ||
    (status === "needs_review" && verdict !== "closed_cycle_drift");
  const isLocalTotalCorrected = !isAtProvider && status !== "error" && readBackUnits !== null;
  return (
    <li className="relative flex gap-4 pb-8 last:pb-0">
      <span aria-hidden className="absolute top-3 bottom-0 left-[5px] w-px bg-line in-last:hidden" />
      <span
        aria-hidden
        className={`mt-1.5 size-[11px] shrink-0 rounded-full ${DOTS[isLocalTotalCorrected ? "neutral" : tone]}`}
      />
      <div className="flex min-w-0 flex-1 flex-col gap-3">
        <div className="flex flex-wrap items-center gap-x-3 gap-y-1">
          <h3 className="text-sm font-semibold">
            {isLocalTotalCorrected ? LOCAL_TOTAL_CORRECTED_TITLE : title}
          </h3>
          <Badge>
            {feature}, {cycleMonth(cycle)}
          </Badge>
          {mark !== null && <span className="text-xs text-muted">{mark}</span>}
          <span className="text-sm text-muted">
            <LocalTimestamp ms={atMs} />
            {seenAtMs > atMs && (
              <>
                , last seen <TimeAgo ms={seenAtMs} />
              </>
            )}
          </span>
        </div>
        <dl className="grid gap-x-4 gap-y-2 text-sm sm:grid-cols-[7rem_minmax(0,1fr)]">
          <Step name="Readings">
            <Readings evidence={evidence} price={meter?.price ?? null} />
          </Step>
          <Step name="Decision">
            {isLeftAsIs ? cause : (isAtProvider ? VERDICT_TEXTS : LOCAL_VERDICT_TEXTS)[verdict]}
            {isAtProvider && !isLeftAsIs && cause !== null && (
              <span className="block text-muted">{cause}</span>
            )}
          </Step>
          <Repair evidence={evidence} />
        </dl>
      </div>
    </li>
  );
}

const endsAtMinimum = (evidence: Evidence): boolean =>
  isAtMinimum({ ...evidence, meterUnits: evidence.readBackUnits ?? evidence.meterUnits });

/**
 * Returns the title of a reconciliation result. If the meter matched the last reported total, the repair only sent
 * usage that was not reported yet, so the result is shown as a success.
 */
function titleOf(evidence: Evidence): { title: string; tone: Tone } {
  const { status, meterUnits, sentUnits } = evidence;
  if (endsAtMinimum(evidence)) return { title: AT_MINIMUM_TITLE, tone: "good" };
  const wasDue = status === "repaired_and_confirmed" && meterUnits === (sentUnits ?? 0);
  return wasDue
    ? { title: PENDING_USAGE_REPORTED_TITLE, tone: "good" }
    : RECONCILIATION_RESULT_TITLES[status];
}

function Readings({
  evidence: { feature, meterUnits, ledgerUnits, counterUnits, sentUnits, isAtProvider, verdict },
  price,
}: {
  price: { unitPrice: string; currency: string } | null;
  evidence: Evidence;
}) {
  const figure = useFigure(feature);
  return (
    <>
      <span className="flex flex-wrap gap-x-5 gap-y-1 tabular-nums">
        <Reading
          figure={figure}
          name={isAtProvider ? "meter" : "local total"}
          units={meterUnits}
          none="unavailable"
        />
        <Reading figure={figure} name="ledger" units={ledgerUnits} none="" />
        {isAtProvider && <Reading figure={figure} name="reported" units={sentUnits} none="none" />}
        {meterUnits !== null && (
          <span className={verdict === "match" ? "text-good" : "font-medium text-bad"}>
            {meterUnits === ledgerUnits
              ? "no difference"
              : `difference ${formatDifference(meterUnits - ledgerUnits, figure)}`}
            {price !== null &&
              price.unitPrice !== "0" &&
              meterUnits !== ledgerUnits &&
              ` (${formatTotal(multiplyPrice(price.unitPrice, meterUnits - ledgerUnits), price.currency)})`}
          </span>
        )}
      </span>
      {counterUnits !== ledgerUnits && (
        <span className="block text-muted">
          The counters showed {figure(counterUnits)} and were rebuilt from the ledger first.
        </span>
      )}
    </>
  );
}

function Reading({
  name,
  units,
  none,
  figure,
}: {
  name: string;
  units: number | null;
  none: string;
  figure: FormatFigure;
}) {
  return (
    <span>
      <span className="text-muted">{name}</span>{" "}
      <span className="font-medium">{units === null ? none : figure(units)}</span>
    </span>
  );
}

function Repair({ evidence }: { evidence: Evidence }) {
  const { feature, status, readBackUnits, error, isAtProvider } = evidence;
  const [unit, figure] = [useFeatureUnit()(feature), useFigure(feature)];
  const name = isAtProvider ? "meter" : "local total";
  if (status !== "error" && readBackUnits !== null) {
    return (
      <>
        <Step name="Repair">
          The {name} was set to {figure(readBackUnits)}.
        </Step>
        <Step name="Read-back">
          <span className="text-good">
            The {name} now shows {figure(readBackUnits)}
            {endsAtMinimum(evidence) ? ", the lowest total that it accepts." : " and matches the ledger."}
          </span>
        </Step>
      </>
    );
  }
  if (error === null) return null;
  return (
    <Step name={status === "error" ? "Repair" : "Reason"}>
      <span className="break-words text-bad">{withUnitsNote(error, unit)}</span>
    </Step>
  );
}

function Step({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div className="contents">
      <dt className="text-muted">{name}</dt>
      <dd className="min-w-0">{children}</dd>
    </div>
  );
}
