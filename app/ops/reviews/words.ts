import type { FunctionArgs, FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import { formatUnits } from "../../components/format.ts";

export type ReviewView = FunctionReturnType<typeof api.screensOperators.reviews>["reviews"][number];
export type AnyDecision = FunctionArgs<typeof api.reviews.decide>["decision"];
/** A decision about usage. */
export type Decision = Exclude<AnyDecision, "remove_overrides">;

type Known = NonNullable<FunctionArgs<typeof api.screensOperators.reviews>["kind"]>;

/** What each kind of review is, and what a person can do about it. */
export const KINDS: Record<Known, { name: string; about: string }> = {
  late_usage: {
    name: "Unbilled usage",
    about:
      "This usage was recorded after its meter closed, or under no known agreement. Carry it over, write it off or accept the difference.",
  },
  closed_cycle_drift: {
    name: "Closed meter mismatch",
    about:
      "A closed meter differs from the ledger and cannot be changed. Correct the invoice at the provider if needed, then resolve this review.",
  },
  repeated_failure: {
    name: "Reports keep failing",
    about: "Reporting failed repeatedly. Retries continue. Check why the provider rejects the report.",
  },
  zero_rejected: {
    name: "Meter cannot be reset to 0",
    about:
      "The ledger has no usage for this meter, but the provider rejects a total of 0 and may bill the old total. Correct the meter or the invoice at the provider. Retries continue.",
  },
  stripe_paused: {
    name: "Stripe reporting paused",
    about:
      "Holdfast does not know how much of this usage Stripe has. Resolve this review with Stripe's total to resume reporting.",
  },
  stripe_mismatch: {
    name: "Stripe summary mismatch",
    about: "Check Stripe for invalid meter events or another sender before you resolve this.",
  },
  stripe_customer_missing: {
    name: "Customer not found at Stripe",
    about:
      "Stripe has no customer with the linked id, so it bills none of this usage. Correct stripeCustomerId, and invoice earlier usage from the statement.",
  },
  stripe_price_unknown: {
    name: "Unknown Stripe price",
    about:
      "The subscription moved to a price that no plan lists, so the customer keeps its plan. Add the price to a plan's stripePriceIds.",
  },
  stripe_item_missing: {
    name: "Usage price missing in Stripe",
    about:
      "The subscription's metered items do not match the features, so Stripe may not invoice all usage. Add the plan's price in Stripe, or correct the feature's event name.",
  },
  stripe_second_subscription: {
    name: "Two subscriptions",
    about:
      "The customer pays for more than one plan, and has the newest. Cancel and refund the others in Stripe.",
  },
  stripe_usage_discarded: {
    name: "Usage left at cancellation",
    about:
      "Stripe does not invoice usage after a subscription's end, or by default that of a period that was cut short. Check the last invoice, and bill the rest yourself.",
  },
  stripe_purchase_unsettled: {
    name: "Purchase to settle",
    about:
      "What the customer pays no longer matches what it has. Settle the difference in Stripe, or accept it.",
  },
  stripe_upgrade_unfinished: {
    name: "Upgrade not finished",
    about:
      "The customer has paid for its new plan, but Stripe still bills its usage at the old prices. The inbox shows the error. Correct it, then replay the event.",
  },
  stripe_invoice_differs: {
    name: "Invoice differs from statement",
    about:
      "Stripe invoiced another amount of usage than the statement has. Correct it in Stripe and check again, or accept the difference.",
  },
  stripe_invoice_uncollected: {
    name: "Invoice not collected",
    about:
      "Stripe is not collecting a subscription's invoice. Resume collection or end the subscription, or accept it if that is intended.",
  },
  stripe_invoices_unreadable: {
    name: "Invoices cannot be read",
    about:
      "Plans still follow Stripe, but invoices are not compared and add no debt. Run holdfast doctor to check the key. Retries continue.",
  },
  stripe_payment_disputed: {
    name: "Payment disputed",
    about:
      "The customer's bank took back the payment of an invoice. The plan continues. Respond to the dispute in Stripe, or cancel the subscription.",
  },
  own_limits: {
    name: "Overrides after a plan change",
    about:
      "Overrides stay after a plan change, so this customer gets more or less than its new plan offers. Remove or keep them.",
  },
  dead_event: {
    name: "Billing event failed",
    about: "The event ran out of attempts or cannot be applied. Inspect and replay it in the inbox.",
  },
  unknown_plan: {
    name: "Missing plan allowance",
    about:
      "A billing event refers to a plan missing from HOLDFAST_ALLOWANCES. Add it, or resolve this review if the plan has no credits.",
  },
  missed_webhooks: {
    name: "Missed webhooks",
    about:
      "A plan changed without a webhook, or no webhooks are arriving. Check the endpoint at the provider.",
  },
  customer_gone: {
    name: "Customer not found at the provider",
    about:
      "No deletion event was received. New jobs are refused, but links and keys still work. Restore the customer at the provider, or revoke the keys and disable the links. This is reported only once.",
  },
  customer_taken: {
    name: "Billing customer conflict",
    about:
      "This user's billing customer already belongs to another account, so the user has no plan or limit. Check its owner at the provider. This is reported only once.",
  },
  cycle_differs: {
    name: "Billing period mismatch",
    about:
      "The provider's billing period differs from Holdfast's monthly cycle, for example after a plan change or on a non-monthly plan. Check the invoice at the provider. This is reported only once.",
  },
  default_organization: {
    name: "Account of the default organization",
    about:
      "Members can no longer sign in to this account. Its data is kept, and its keys and links still work. If they are one team, link it as a customer with kindeOrgCode. Otherwise, revoke its keys and check its links.",
  },
  broken_job: {
    name: "Job cannot be settled",
    about: "The job's record is inconsistent, so the sweeper skips it. Inspect it in the database.",
  },
  import_not_scheduled: {
    name: "Imported work cannot be scheduled",
    about:
      "Deploy the version that made the snapshot, or delete this function's rows from the importedSchedule table.",
  },
  archive_mismatch: {
    name: "Archive stopped at a wrong total",
    about:
      "The entries were not deleted. Run the audit and reconciliation, which repair recent totals. If you resolve this review, the next run archives the entries even if the total still differs.",
  },
  archived_usage_not_moved: {
    name: "Archived usage was not moved",
    about:
      "The customer's agreements changed for a time that is archived. That usage stays on its original meter. Check it in the archive files, and correct the invoice at the provider if needed.",
  },
  audit_too_large: {
    name: "Too many entries to reconcile",
    about:
      "New entries exceeded the read limit of one transaction. Resolve this review after the next run has compared them.",
  },
};

export function kindOf(kind: string): { name: string; about: string } {
  return KINDS[kind as Known] ?? { name: kind, about: "" };
}

export const DECISIONS: Record<AnyDecision, { name: string; done: string }> = {
  carry_over: { name: "Carry over", done: "Carried over" },
  write_off: { name: "Write off", done: "Written off" },
  accept: { name: "Accept difference", done: "Accepted" },
  remove_overrides: { name: "Remove overrides", done: "Overrides removed" },
};

export const OVERRIDE_CHOICES = [
  {
    value: "remove_overrides",
    name: DECISIONS.remove_overrides.name,
    consequence: "The plan's values replace these settings now. Other overrides stay.",
  },
  {
    value: "accept",
    name: "Keep overrides",
    consequence: "The customer keeps these settings in every cycle.",
  },
] as const;

export const LATE_DECISIONS: readonly Decision[] = ["carry_over", "write_off", "accept"];

/**
 * What is wrong when `review`, as it was answered, is not what `userId` has just signed with this note. One that was decided
 * before answers like a decision, so that whoever lost the answer to their own can ask again.
 */
export function notSignedText(
  review: { readonly decidedBy: string | null; readonly note: string | null },
  userId: string,
  note: string | null,
): string | null {
  if (review.decidedBy !== userId) return "Another operator has already resolved this review.";
  return review.note === note ? null : "You already resolved this review. Your original note was kept.";
}

const units = (count: number): string => `${formatUnits(count)} ${count === 1 ? "unit" : "units"}`;

/** What a decision on late usage will do, with its numbers. `billedUnits` is what the closed meter was billed as. */
export function consequenceOf(
  decision: Decision,
  ledgerUnits: number,
  billedUnits: number,
  isAgreementInForce: boolean,
  acceptedUnits: number = 0,
): string {
  const lateUnits = ledgerUnits - billedUnits - acceptedUnits;
  const moved = units(Math.abs(lateUnits));
  const back = lateUnits < 0;
  if (lateUnits === 0 && decision !== "accept")
    return "Unavailable unless the units differ in price: the closed meter's total matches the ledger.";
  switch (decision) {
    case "carry_over":
      if (!isAgreementInForce) return "Unavailable: the customer has no active agreement to bill.";
      return back
        ? `Credits ${moved} of over-billed usage on the next invoice. Adds two ledger entries linked to this review.`
        : `Moves ${moved} to the current cycle and the next invoice. Adds two ledger entries linked to this review.`;
    case "write_off":
      return back
        ? `Unavailable: the customer was over-billed by ${moved}. Carry over or accept the difference.`
        : `Removes ${moved} from the closed cycle without billing. Adds one ledger entry linked to this review.`;
    case "accept":
      if (lateUnits === 0) return "Adds no entries. The closed meter matches the ledger.";
      return `Adds no entries. The ledger stays at ${units(ledgerUnits)} and the meter at ${units(billedUnits)}.`;
  }
}
