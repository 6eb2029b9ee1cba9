import type { AuditAction } from "../../../lib/shared/audit-actions.ts";
import { planName } from "../../app/plan/plans.ts";
import { formatInstant } from "../../components/format.ts";

/** What was done, by the name it has in the rows. */
export const ACTIONS: Readonly<Record<AuditAction, string>> = {
  account_created: "Account created",
  account_deleted: "Account deleted",
  accounts_merged: "Accounts merged",
  api_key_created: "API key created",
  api_key_revoked: "API key revoked",
  api_key_rotated: "API key rotated",
  budget_repaired: "Budget repaired",
  counter_rebuilt: "Counter rebuilt",
  cycle_anchor_set: "Cycle start set",
  drift_checked: "Manual drift check",
  event_replayed: "Event replayed",
  leases_swept: "Expired holds released",
  limit_removed: "Limit removed",
  limit_set: "Limit set",
  meters_reconciled: "Manual reconciliation",
  operator_key_created: "Operator key created",
  operator_key_revoked: "Operator key revoked",
  operator_signed_in: "Operator signed in",
  overdue_block_set: "Overdue policy updated",
  overdue_settled: "Overdue invoice settled manually",
  plan_repaired: "Plan repaired",
  rate_set: "Job rate set",
  review_decided: "Review resolved",
  review_withdrawn: "Review withdrawn",
  customer_saved: "Customer saved",
  next_plan_applied: "Scheduled plan change applied",
  feature_saved: "Feature saved",
  plan_saved: "Plan saved",
  plan_deleted: "Plan deleted",
  model_saved: "Model saved",
  model_deleted: "Model deleted",
  grant_created: "Grant created",
  grant_revoked: "Grant revoked",
  grant_resized: "Grant resized",
  pack_saved: "Pack saved",
  pack_deleted: "Pack deleted",
  usage_link_created: "Usage link created",
  usage_refunded: "Usage refunded",
  webhook_endpoint_created: "Webhook endpoint created",
  webhook_endpoint_deleted: "Webhook endpoint deleted",
  webhook_endpoint_updated: "Webhook endpoint updated",
  webhook_endpoint_disabled: "Webhook endpoint disabled",
  webhook_test_sent: "Webhook test event sent",
  webhook_replayed: "Webhook replayed",
  totals_reported: "Manual usage report",
};

export function actionName(action: string): string {
  return ACTIONS[action as AuditAction] ?? action.replaceAll("_", " ");
}

type Value = string | number | boolean | null;

/** "usedBefore: 10, usedAfter: 12", with the names as words. */
export function detailsText(details: Readonly<Record<string, Value>>): string {
  return Object.entries(details)
    .map(([name, value]) =>
      INSTANT.test(name) && typeof value === "number"
        ? `${wordsOf(name.slice(0, -"Ms".length))}: ${formatInstant(value)}`
        : `${wordsOf(name)}: ${valueText(value)}`,
    )
    .join(", ");
}

const INSTANT = /(At|Since|Until)Ms$/;
const wordsOf = (name: string): string => name.replaceAll(/([A-Z])/g, " $1").toLowerCase();

function valueText(value: Value): string {
  if (value === null) return "none";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return value.toLocaleString("en-US");
  const plan = planName(value);
  return plan !== value || !CODE.test(value) ? plan : value.replaceAll("_", " ");
}

/** A word of the program, which says the same with spaces in it. */
const CODE = /^[a-z]+(?:_[a-z]+)+$/;
