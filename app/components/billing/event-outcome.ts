import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import type { ReplayEffect } from "../../../lib/rules/inbox/worker.ts";
import type { PlanNameLookup } from "./plans.ts";

/** Describes the outcomes of billing events for customers. */

export type EventView = FunctionReturnType<typeof api.dashboard.events.recent>["events"][number];

/** The outcome of an applied event, by event type. */
const APPLIED_TEXTS: Readonly<Record<string, string>> = {
  "customer.agreement_created": "Agreement recorded.",
  "customer.agreement_cancelled": "Agreement ended.",
  "customer.plan_assigned": "Plan updated.",
  "customer.plan_changed": "Plan updated.",
  "customer.payment_succeeded": "Payment recorded.",
  "customer.payment_failed": "Failed payment recorded.",
  "customer.invoice_overdue": "Overdue invoice recorded.",
  "user.created": "Email address saved.",
  "user.updated": "Email address saved.",
  "user.deleted": "Account deleted.",
};

/** Describes an event's outcome in a sentence. */
export function describeEventOutcome(
  {
    status,
    type,
    result,
    error,
    planKey,
  }: Pick<EventView, "status" | "type" | "result" | "error" | "planKey">,
  planName: PlanNameLookup,
): string {
  switch (status) {
    case "received":
      return "Queued.";
    case "processing":
      return "Processing.";
    case "applied": {
      const effect = appliedText(type, planKey && planName(planKey), result === null);
      return result === null ? effect : `${effect} ${sentence(result)}`;
    }
    case "ignored":
      return result === null ? "No changes required." : sentence(result);
    case "failed":
      return `An attempt failed: ${error ?? "unknown error"}.`;
    case "dead":
      return `Processing failed: ${error ?? result ?? "unknown error"}.`;
    case "quarantined":
      return result === null ? "Received too far from its timestamp." : sentence(result);
  }
}

/** Describes a replay. An applied event keeps the outcome of its first time, which says nothing about the replay. */
export function describeReplay(
  effect: ReplayEffect,
  event: Parameters<typeof describeEventOutcome>[0],
  planName: PlanNameLookup,
): { tone: "info" | "good" | "bad"; title: string; children?: string } {
  if (!isEventFinished(event)) return { tone: "info", title: "Replaying…" };
  const children = describeEventOutcome(event, planName);
  const unchanged = { tone: "good", title: "Replayed: nothing changed" } as const;
  if (event.status === "ignored") return { ...unchanged, children };
  if (event.status !== "applied") return { tone: "bad", title: "Replayed", children };
  if (effect === "none") return { ...unchanged, children: "The event was already applied." };
  return effect === "stripe_read"
    ? { tone: "good", title: "Replayed", children: "The current state was read from Stripe again." }
    : { tone: "good", title: "Replayed and applied", children };
}

function appliedText(type: string | null, plan: string | null, isInForce: boolean): string {
  if (plan === null) return APPLIED_TEXTS[type ?? ""] ?? "Applied.";
  if (type === "customer.agreement_created") return `${plan} agreement created.`;
  if (type === "customer.agreement_cancelled") return `${plan} agreement ended.`;
  // An event that arrives late does not set the plan. The customer still gets credits for the time during which the
  // event's plan was in force.
  return isInForce ? `Plan set to ${plan}.` : `Credits adjusted for ${plan}. The plan did not change.`;
}

export const isEventFinished = ({ status }: Pick<EventView, "status">): boolean =>
  status !== "received" && status !== "processing";

const sentence = (text: string): string => {
  const begun = `${text.charAt(0).toUpperCase()}${text.slice(1)}`;
  return begun.endsWith(".") ? begun : `${begun}.`;
};
