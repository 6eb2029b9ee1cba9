"use client";

import { useMutation } from "convex/react";
import { HeartPulse, Plus, Skull, X } from "lucide-react";
import { useEffect, useRef, useState } from "react";
import { api } from "../../../convex/_generated/api";
import { type JobView, totalUsedUnits } from "../../../lib/rules/gate/job-view.ts";
import type { RefusalText } from "../../../lib/rules/gate/refusal-text.ts";
import { Amount } from "../../components/billing/amount.tsx";
import { type FormatFigure, useFigure } from "../../components/billing/use-features.ts";
import { ActionButton } from "../../components/forms/action-button.tsx";
import { Badge } from "../../components/ui/badge.tsx";
import { lazyDialog } from "../../components/forms/lazy-dialog.tsx";
import { Button } from "../../components/ui/button.tsx";
import { Countdown } from "../../components/ui/time.tsx";
import { toast } from "../../components/ui/toast.tsx";
import { useRefusalText } from "../../components/jobs/customer-refusal-text.ts";
import { describeJobActionFailure } from "./action-failure.ts";
import { HoldBar } from "../../components/jobs/hold-bar.tsx";
import { describeJobChanges } from "./job-feed.ts";
import { JobLabel } from "../../components/jobs/job-label.tsx";
import { JobStatus } from "../../components/jobs/job-status.tsx";
import { useAdmission } from "./use-admission.ts";

/** The dialog is loaded once a job is running, which keeps the dialog library out of the screen's initial bundle. */
const ConfirmDialog = lazyDialog(
  async () => (await import("../../components/forms/dialog.tsx")).ConfirmDialog,
);

const LINES_SHOWN = 6;

/** A live card for one job, with its hold, its lease and its activity. */
export function LiveJob(props: { job: JobView; isKilled: boolean; onKilled: () => void }) {
  const { job, isKilled } = props;
  const figure = useFigure(job.feature);
  const lines = useFeed(job, figure);
  const isRunning = job.status === "running";
  return (
    <li className="flex min-w-0 flex-col gap-3 rounded-lg border border-line p-4 text-sm">
      <div className="flex items-center justify-between gap-3">
        <p className="min-w-0 truncate" title={job.key}>
          <JobLabel job={job} />
        </p>
        <span className="flex gap-1.5">
          {isKilled && isRunning && <Badge tone="bad">no worker</Badge>}
          <JobStatus status={job.status} />
        </span>
      </div>
      <HoldBar job={job} />
      <p className="flex flex-wrap justify-between gap-x-4 text-muted tabular-nums">
        <span>
          <span className="text-ink">
            {figure(totalUsedUnits(job))} of {figure(job.heldUnits)}
          </span>{" "}
          used; step {job.step}
          {job.runner !== null && ` of ${job.runner.steps}`}
        </span>
        {isRunning && (
          <span>
            lease: <Countdown untilMs={job.leaseExpiresAtMs} over="expired, release pending" />
          </span>
        )}
      </p>
      {isRunning && !job.startedByService && <JobActions {...props} />}
      <ol className="flex min-h-20 flex-col gap-0.5 border-l-2 border-line pl-3 text-xs text-muted">
        {lines.slice(-LINES_SHOWN).map(({ id, text }) => (
          <li key={id} className="last:text-ink">
            {text}
          </li>
        ))}
      </ol>
    </li>
  );
}

function useFeed(
  job: JobView,
  figure: FormatFigure,
): readonly { readonly id: number; readonly text: string }[] {
  const before = useRef<JobView | null>(null);
  const [lines, setLines] = useState<readonly { id: number; text: string }[]>([]);
  useEffect(() => {
    const newLines = describeJobChanges(before.current, job, figure);
    before.current = job;
    if (newLines.length === 0) return;
    setLines((seen) => [...seen, ...newLines.map((text, index) => ({ id: seen.length + index, text }))]);
  }, [job, figure]);
  return lines;
}

function refusalLine({ title, detail, next }: RefusalText): string {
  return `${title}. ${detail} ${next}`;
}

function JobActions({ job, isKilled, onKilled }: { job: JobView; isKilled: boolean; onKilled: () => void }) {
  const describeRefusal = useRefusalText();
  const figure = useFigure(job.feature);
  const kill = useMutation(api.runner.kill);
  const heartbeat = useMutation(api.gate.heartbeat);
  const settle = useMutation(api.gate.settle);
  const { extend } = useAdmission();
  const [isConfirmOpen, setIsConfirmOpen] = useState(false);
  const { id: jobId, fence } = job;
  const moreUnits = Math.max(1, Math.ceil(job.requestedUnits / 2));

  async function onKill() {
    const result = await kill({ jobId });
    if (result.kind !== "killed") return describeJobActionFailure(result);
    onKilled();
    return null;
  }

  async function onHeartbeat() {
    const result = await heartbeat({ jobId, fence });
    return result.kind === "renewed" ? null : describeJobActionFailure(result);
  }

  async function onExtend() {
    // Passing the displayed `heldUnits` makes the extension idempotent: a second click after a lost response adds no
    // more units.
    const result = await extend({ jobId, fence, units: moreUnits, heldUnits: job.heldUnits });
    if (result.kind === "extended") return null;
    return result.kind === "refused"
      ? refusalLine(describeRefusal(result.refusal))
      : describeJobActionFailure(result);
  }

  async function onCancel() {
    const result = await settle({ jobId, outcome: "cancelled" });
    if (result.kind === "refused")
      toast.failed("Not cancelled", refusalLine(describeRefusal(result.refusal)));
    else if (result.kind !== "settled") toast.failed("Not cancelled", describeJobActionFailure(result));
    else if (result.job.status !== "cancelled") {
      toast.failed("Not cancelled", describeJobActionFailure({ kind: "not_running", job: result.job }));
    }
  }

  return (
    <div className="flex flex-wrap gap-2">
      {job.runner !== null && (
        <ActionButton size="sm" look="danger" icon={Skull} disabled={isKilled} run={onKill}>
          {isKilled ? "Worker killed" : "Kill worker"}
        </ActionButton>
      )}
      <ActionButton size="sm" icon={HeartPulse} run={onHeartbeat}>
        Heartbeat
      </ActionButton>
      <ActionButton size="sm" icon={Plus} run={onExtend}>
        Extend by {figure(moreUnits)}
      </ActionButton>
      <Button size="sm" look="ghost" onClick={() => setIsConfirmOpen(true)}>
        <X aria-hidden className="size-4" />
        Cancel
      </Button>
      <ConfirmDialog
        isOpen={isConfirmOpen}
        onClose={() => setIsConfirmOpen(false)}
        title="Cancel this job?"
        confirm="Cancel job"
        action={onCancel}
      >
        <p>
          Its usage so far, <Amount units={job.usedUnits} feature={job.feature} />, is billed, and the rest of
          the hold is released. The job cannot be resumed.
        </p>
      </ConfirmDialog>
    </div>
  );
}
