// After the load: waits until the stack, left alone but for a sweep and a report now and then, has come to rest.
import { setTimeout as sleep } from "node:timers/promises";
import { createApiClient, mustCall } from "../../support/api-client.mjs";
import { control, copyDatabases } from "./launch.ts";
import type { Cast } from "./open.ts";
import { readRemains, type Remains } from "./rows.ts";
import type { ChaosStack } from "./stack.ts";

/**
 * The longest chain: a sender dies, its lease of 30 s ends, its write is read back 45 s later and once more after that;
 * or an event that failed is tried again after 30 s and 2 min.
 */
const REST_WITHIN_MS = 6 * 60_000;
const LOOK_EVERY_MS = 3_000;
/** What is still to be delivered is not waited for in hours. */
const WEBHOOK_SCALE_AT_REST = 0.0001;

const SETTLED_EVENTS: ReadonlySet<unknown> = new Set(["applied", "ignored"]);

/** What was said in the end: by whoever waited for rest, by the reconciler and by the audit. */
export interface LastWords {
  /** What was still under way when the time was up; null when nothing was. */
  readonly waiting: string | null;
  /** Meters that were not proven as they stood, in words. */
  readonly unproven: readonly string[];
  readonly budgetsRepaired: number;
}

/** Waits for rest for six minutes at most, then has the meters reconciled and the budgets audited. */
export async function settle(stack: ChaosStack, cast: Cast): Promise<LastWords> {
  const client = createApiClient({ url: stack.url, connections: 2, timeoutMs: 60_000, retrySeconds: 10 });
  const token = stack.secrets.operatorKey;
  const call = (path: string, body: object) => mustCall(client, { method: "POST", path, token, body });
  try {
    await control(stack, "/webhooks/scale", { scale: WEBHOOK_SCALE_AT_REST });
    const deadlineMs = performance.now() + REST_WITHIN_MS;
    let waiting: string | null;
    for (;;) {
      await mustCall(client, { method: "POST", path: "/ops/sweep", token });
      await call("/ops/report", {});
      waiting = whatWaits(readRemains(stack.dataDir, await copyDatabases(stack)));
      if (waiting === null || performance.now() > deadlineMs) break;
      await sleep(LOOK_EVERY_MS);
    }
    const unproven: string[] = [];
    for (const { accountId } of cast.customers) {
      const { meters } = (await call("/ops/reconcile", { accountId })) as { meters: MeterLine[] };
      unproven.push(
        ...meters.filter(({ verdict }) => verdict !== "match").map((line) => JSON.stringify(line)),
      );
    }
    const audit = await mustCall(client, { method: "POST", path: "/ops/audit", token });
    return { waiting, unproven, budgetsRepaired: Number(audit.repaired) };
  } finally {
    client.close();
  }
}

interface MeterLine {
  readonly verdict: string;
}

/** Why the stack is not at rest, in words; null when it is. */
export function whatWaits(remains: Remains): string | null {
  const { provider, spoolFiles } = remains;
  const clicks = spoolFiles.filter((name) => name.endsWith(".clicks")).length;
  if (clicks > 0) return `${clicks} click spool files`;
  const pending = provider.deliveries.filter(({ status }) => status === "pending").length;
  if (pending > 0) return `${pending} webhooks to deliver`;
  const events = remains.rows("inboxEvents").filter(({ status }) => !SETTLED_EVENTS.has(status));
  if (events.length > 0) return `${events.length} events, one is ${String(events[0]?.["status"])}`;
  const running = remains.rows("jobs").filter(({ status }) => status === "running").length;
  if (running > 0) return `${running} running jobs`;
  const marks = remains.rows("marks").length;
  if (marks > 0) return `${marks} meters to report`;
  const leases = remains.rows("reports").filter(({ leaseExpiresAtMs }) => leaseExpiresAtMs !== null).length;
  return leases > 0 ? `${leases} meter reports in flight` : null;
}
