"use client";

import { useAction, useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import { Play } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Answer } from "../../components/ui/answer.tsx";
import { formatCount, formatUnits } from "../../components/ui/format.ts";
import { Notice } from "../../components/ui/notice.tsx";
import { Panel, ScreenHeader } from "../../components/ui/panel.tsx";
import { Loading } from "../../components/ui/states.tsx";
import { TimeAgo } from "../../components/ui/time.tsx";
import { RunList } from "../run-list.tsx";
import { DifferencesPanel } from "./differences-panel.tsx";
import { PendingDifferencesPanel } from "./pending-differences-panel.tsx";

type DriftRun = Extract<FunctionReturnType<typeof api.drift.check>, { kind: "ran" }>;

const RUNS_SHOWN = 5;
/** The labels of a run's counts, most important first. */
const OUTCOMES = {
  repaired: "repaired",
  sighted: "newly detected",
  waiting: "awaiting an event or a second check",
  unclear: "inconsistent at the provider",
  gone: "not found at the provider",
  failed: "failed to load",
  skipped: "skipped",
  same: "matching",
} as const;

/** Shows whether the plans derived from billing events match the plans at the provider. */
export function DriftScreen() {
  return (
    <>
      <ScreenHeader title="Plan drift" docs="operations#replay-a-billing-event">
        Detects and repairs plan changes that webhooks missed.
      </ScreenHeader>
      <Summary />
      <PendingDifferencesPanel />
      <RunsPanel />
      <DifferencesPanel />
    </>
  );
}

function Summary(): ReactNode {
  const last = useQuery(api.dashboard.reconciliation.runs, { name: "drift" })?.ended;
  const sightings = useQuery(api.dashboard.drift.sightings, {});
  const problem = sightings?.length
    ? `${formatCount(sightings.length, "plan differs", "plans differ")} from the provider's.`
    : last?.[0]?.status === "failed" && "The last check could not read every customer's plan.";
  return (
    <Answer label="Summary" isBad={last && sightings && problem !== false}>
      {problem || "No plan is known to differ from the provider's."}
    </Answer>
  );
}

function RunsPanel() {
  const runs = useQuery(api.dashboard.reconciliation.runs, { name: "drift" });
  const check = useAction(api.drift.check);
  const [ran, setRan] = useState<DriftRun | null>(null);

  async function onCheck() {
    setRan(null);
    const result = await check({});
    if (result.kind === "ran") setRan(result);
  }

  return (
    <Panel
      id="runs"
      title="Checks"
      about={
        <>
          Runs hourly and on demand.{" "}
          {runs !== undefined && runs.lastGoodAtMs !== null && (
            <>
              Last succeeded <TimeAgo ms={runs.lastGoodAtMs} />.
            </>
          )}
        </>
      }
      aside={
        <ActionButton look="primary" icon={Play} run={onCheck} failure="The check failed">
          Check now
        </ActionButton>
      }
    >
      {ran !== null && <Checked ran={ran} />}
      {runs === undefined ? (
        <Loading what="the checks" rows={2} />
      ) : (
        runs.ended.length > 0 && <RunList runs={runs.ended.slice(0, RUNS_SHOWN)} describe={describe} />
      )}
    </Panel>
  );
}

function Checked({ ran: { status, counts, accounts } }: { ran: DriftRun }) {
  const { found, checked } = describe(counts);
  const error = accounts.find((one) => one.error !== null)?.error;
  return (
    <Notice
      isAnnounced
      tone={status === "failed" ? "bad" : "good"}
      title={
        status === "failed"
          ? "Some customers could not be checked and will be retried"
          : status === "running"
            ? "The check is continuing in the background"
            : "Check complete"
      }
    >
      {checked}: {found}.{error !== undefined && error !== null && <span className="block">{error}</span>}
    </Notice>
  );
}

function describe(counts: Readonly<Record<string, number>>): { found: string; checked: string } {
  const accounts = counts["accounts"] ?? 0;
  const found = Object.entries(OUTCOMES)
    .map(([name, words]) => ({ count: counts[name] ?? 0, words }))
    .filter(({ count }) => count > 0)
    .map(({ count, words }) => `${formatUnits(count)} ${words}`);
  return {
    found: found.length === 0 ? "no customers to check" : found.join(", "),
    checked: `${formatUnits(accounts)} ${accounts === 1 ? "customer" : "customers"}`,
  };
}
