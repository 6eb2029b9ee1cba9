import { newAlert } from "../../../lib/inbox/alert";
import { internal } from "../../_generated/api";
import type { MutationCtx, QueryCtx } from "../../_generated/server";

/** In the transaction that opens the review. Without an address nobody is told, and nothing is kept. */
export async function raiseAlert(
  ctx: MutationCtx,
  { kind, subject, detail, nowMs }: { kind: string; subject: string; detail: string; nowMs: number },
): Promise<void> {
  if ((process.env.HOLDFAST_ALERT_URL ?? "") === "") return;
  const fields = { kind, subject, detail, createdAtMs: nowMs, ...newAlert(nowMs) };
  const alertId = await ctx.db.insert("alerts", fields);
  await ctx.scheduler.runAfter(0, internal.alerts.send, { alertId });
}

/** Alerts that are still to be sent, due or not. */
export function waitingAlerts(ctx: Pick<QueryCtx, "db">) {
  return ctx.db.query("alerts").withIndex("by_due", (q) => q.gte("nextAttemptAtMs", 0));
}
