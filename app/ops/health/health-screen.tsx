"use client";

import { useQuery } from "convex/react";
import type { FunctionReturnType } from "convex/server";
import Link from "next/link";
import { api } from "../../../convex/_generated/api";
import { PERIODIC_WORKERS, type WorkerState, workerState } from "../../../lib/shared/periodic-workers.ts";
import { linkClass } from "../../components/button.tsx";
import { Notice } from "../../components/notice.tsx";
import { ScreenHead } from "../../components/panel.tsx";
import { describeFailed } from "../reconciliation/words.ts";
import { SweepButton } from "../sweep-button.tsx";
import { useServerNow } from "../use-server-now.ts";
import { WaitingPanel } from "./waiting-panel.tsx";
import { triedAgainText, WORKER_WORDS, WorkerLink } from "../worker-words.tsx";
import { WorkersPanel } from "./workers-panel.tsx";

/** Whether everything that should happen by itself does, and what waits for a person. */
export function HealthScreen() {
  const health = useQuery(api.health.forOperators, {});
  const nowMs = useServerNow(health?.nowMs);
  const inState = (wanted: WorkerState) =>
    PERIODIC_WORKERS.filter((worker) => {
      const run = health?.runs.find(({ name }) => name === worker.name);
      return health !== undefined && nowMs !== null && workerState(worker, run, nowMs) === wanted;
    });
  const late = inState("late");
  return (
    <>
      <ScreenHead title="Health" docs="operations#monitor" action={<SweepButton />}>
        Background workers and items that need attention.
      </ScreenHead>
      {inState("failed").map(({ name }) => (
        <FailedRun key={name} run={health?.runs.find((run) => run.name === name)} />
      ))}
      {late.length > 0 && (
        <Notice
          isNews
          tone="bad"
          title={late.length === 1 ? "A worker is behind" : `${late.length} workers are behind`}
          next="Several runs were missed or failed. Check the log, the Convex deployment and the billing provider."
        >
          <ul>
            {late.map(({ name }) => (
              <li key={name}>
                <WorkerLink name={name} />: {WORKER_WORDS[name].late}
              </li>
            ))}
          </ul>
        </Notice>
      )}
      <WaitingPanel />
      <WorkersPanel runs={health?.runs} nowMs={nowMs} />
    </>
  );
}

type Run = FunctionReturnType<typeof api.health.forOperators>["runs"][number];

/** Only a reconciliation is told after one failure: it has found something, or could not look. */
function FailedRun({ run }: { run: Run | undefined }) {
  const failed = run === undefined ? null : describeFailed(run.counts);
  return (
    <Notice isNews tone="bad" title={failed ?? "The last reconciliation failed"} next={triedAgainText(run)}>
      <Link href="/ops/reconciliation" prefetch={false} className={linkClass}>
        View meters and recent runs
      </Link>
    </Notice>
  );
}
