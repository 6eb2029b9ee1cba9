// After the load, waits until the stack has no pending work. While waiting, it triggers only the sweeper and the
// reporter, at intervals.
import { setTimeout as sleep } from "node:timers/promises";
import { REFETCH_AFTER_MS } from "../../../lib/providers/kinde/inbox/keys.ts";
import { HOUR_MS } from "../../../lib/shared/durations.ts";
import { createApiClient, callOrThrow } from "../../support/api-client.ts";
import { callEmulatorControl, copyDatabases } from "./launch.ts";
import type { ChaosAccounts } from "./accounts.ts";
import { readStoredState, type StoredState } from "./rows.ts";
import type { ChaosStack } from "./stack.ts";

/**
 * How long to wait for pending work, which covers the slowest recoveries. If a reporter dies, its lease expires after
 * 30 s, and the meter that it wrote to is read 45 s later and then once more. A failed event is retried after 30 s, and
 * again after 2 minutes.
 */
const IDLE_TIMEOUT_MS = 6 * 60_000;
const POLL_INTERVAL_MS = 3_000;
/**
 * Speeds up the emulator's remaining webhook retries, which could otherwise take hours. A restarted web process that
 * failed to fetch the signing keys refuses webhooks until it fetches them again. Kinde's 12-hour delay must last that
 * long, or the emulator gives up first.
 */
const FINAL_WEBHOOK_SCALE = REFETCH_AFTER_MS / (12 * HOUR_MS);

const FINISHED_EVENT_STATUSES: ReadonlySet<unknown> = new Set(["applied", "ignored"]);

/** The results of the final wait, reconciliation and audit. */
export interface FinalResults {
  /** Describes the work that was still pending at the timeout, or null if there was none. */
  readonly waiting: string | null;
  /** The meters whose reconciliation verdict was not `match`, as JSON. */
  readonly unproven: readonly string[];
  readonly budgetsRepaired: number;
}

/** Waits up to six minutes for pending work to finish, then reconciles the meters and audits the budgets. */
export async function drainAndReconcile(stack: ChaosStack, accounts: ChaosAccounts): Promise<FinalResults> {
  const client = createApiClient({ url: stack.url, connections: 2, timeoutMs: 60_000, retrySeconds: 10 });
  const token = stack.secrets.operatorKey;
  const call = (path: string, body: object) => callOrThrow(client, { method: "POST", path, token, body });
  try {
    await callEmulatorControl(stack, "/webhooks/scale", { scale: FINAL_WEBHOOK_SCALE });
    const deadlineMs = performance.now() + IDLE_TIMEOUT_MS;
    let waiting: string | null;
    for (;;) {
      await callOrThrow(client, { method: "POST", path: "/ops/sweep", token });
      await call("/ops/report", {});
      waiting = describePendingWork(readStoredState(stack.dataDir, await copyDatabases(stack)));
      if (waiting === null || performance.now() > deadlineMs) break;
      await sleep(POLL_INTERVAL_MS);
    }
    const unproven: string[] = [];
    for (const { accountId } of accounts.customers) {
      const { meters } = (await call("/ops/reconcile", { accountId })) as { meters: MeterLine[] };
      unproven.push(
        ...meters.filter(({ verdict }) => verdict !== "match").map((line) => JSON.stringify(line)),
      );
    }
    const audit = await callOrThrow(client, { method: "POST", path: "/ops/audit", token });
    return { waiting, unproven, budgetsRepaired: Number(audit.repaired) };
  } finally {
    client.close();
  }
}

interface MeterLine {
  readonly verdict: string;
}

/** Describes the stack's pending work, or returns null if it is idle. */
export function describePendingWork(state: StoredState): string | null {
  const { provider, spoolFiles } = state;
  const clicks = spoolFiles.filter((name) => name.endsWith(".clicks")).length;
  if (clicks > 0) return `${clicks} click spool files`;
  const pending = provider.deliveries.filter(({ status }) => status === "pending").length;
  if (pending > 0) return `${pending} webhooks to deliver`;
  const events = state.rows("inboxEvents").filter(({ status }) => !FINISHED_EVENT_STATUSES.has(status));
  if (events.length > 0) return `${events.length} events, one is ${String(events[0]?.["status"])}`;
  const running = state.rows("jobs").filter(({ status }) => status === "running").length;
  if (running > 0) return `${running} running jobs`;
  const marks = state.rows("marks").length;
  if (marks > 0) return `${marks} meters to report`;
  const leases = state.rows("reports").filter(({ leaseExpiresAtMs }) => leaseExpiresAtMs !== null).length;
  return leases > 0 ? `${leases} meter reports in flight` : null;
}
