"use client";

import { useQuery } from "convex/react";
import { Square } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { useFigure } from "../../components/billing/use-features.ts";
import { Badge, type Tone } from "../../components/ui/badge.tsx";
import { Button } from "../../components/ui/button.tsx";
import { HoldBar } from "../../components/jobs/hold-bar.tsx";
import { JOB_STATUS_TONES } from "../../components/jobs/job-status.tsx";
import type { PromptState } from "./run-prompt.ts";

const TONES: Record<PromptState["status"], Tone> = { ...JOB_STATUS_TONES, refused: "warn" };

/** A model's streaming response, next to the live state of its hold. */
export function PromptAnswer({ state, onStop }: { state: PromptState; onStop: () => void }): ReactNode {
  const { status, jobId, text, note } = state;
  const job = useQuery(api.gate.getJob, jobId === null ? "skip" : { jobId });
  const figure = useFigure(job?.feature ?? FEATURE_TOKENS);
  return (
    <li className="grid gap-x-6 gap-y-3 rounded-lg border border-line p-4 text-sm md:grid-cols-[15rem_1fr]">
      <div className="flex flex-col gap-2">
        <div className="flex min-h-8 items-center justify-between gap-2">
          <span role="status">
            <Badge tone={TONES[status]}>{status === "capped" ? "output capped" : status}</Badge>
          </span>
          {status === "running" && (
            <Button size="sm" onClick={onStop}>
              <Square aria-hidden className="size-3.5" />
              Cancel
            </Button>
          )}
        </div>
        {job && (
          <>
            <HoldBar job={job} />
            <p className="text-muted tabular-nums">
              <span className="text-ink">{figure(job.usedUnits)}</span>{" "}
              {job.status === "running"
                ? `of ${figure(job.heldUnits)} charged so far`
                : `billed${job.estimated ? " (estimated)" : ""}, ${figure(job.returnedUnits)} released`}
            </p>
          </>
        )}
      </div>
      <div className="flex min-w-0 flex-col gap-2 md:pt-1.5">
        {note !== undefined && <p className="text-muted">{note}</p>}
        {text === "" && status === "running" && <p className="text-muted">Waiting for the model…</p>}
        {text !== "" && (
          // The reversed column keeps the newest text in view as it arrives.
          <div
            // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- scrollable by keyboard
            tabIndex={0}
            role="group"
            aria-label="Response"
            className="flex max-h-60 flex-col-reverse overflow-y-auto"
          >
            <p className="wrap-anywhere whitespace-pre-wrap">{text}</p>
          </div>
        )}
      </div>
    </li>
  );
}
