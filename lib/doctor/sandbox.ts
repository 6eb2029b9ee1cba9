import { checkAddOns } from "./sandbox-add-ons.ts";
import { checkCheckout } from "./sandbox-checkout.ts";
import { checkInvoicing } from "./sandbox-invoices.ts";
import { checkDraftCredits, checkSubscriptionItems } from "./sandbox-items.ts";
import { checkMeters } from "./sandbox-meters.ts";
import { checkUnusualRenewals } from "./sandbox-renewals.ts";
import type { SandboxRun } from "./sandbox-run.ts";
import { checkRunningYear } from "./sandbox-running-year.ts";
import { checkSubscriptions } from "./sandbox-subscriptions.ts";
import { checkTopUps } from "./sandbox-top-ups.ts";
import { checkTrials } from "./sandbox-trials.ts";
import { checkYearlyPlans } from "./sandbox-yearly.ts";

/*
 * Tests what Holdfast assumes about Stripe, in a sandbox. A new check needs a row in `sandbox-advice.ts`, and any new
 * permission one in `sandbox-access.ts` and in the manual.
 */

const GROUPS: readonly ((run: SandboxRun, meterId: string) => Promise<void>)[] = [
  checkMeters,
  checkCheckout,
  checkSubscriptions,
  checkYearlyPlans,
  checkRunningYear,
  checkUnusualRenewals,
  checkTrials,
  checkInvoicing,
  checkSubscriptionItems,
  checkDraftCredits,
  checkAddOns,
  checkTopUps,
];

/** Runs every check. They share one meter. */
export async function checkSandbox(run: SandboxRun): Promise<void> {
  const { stripe, name } = run;
  const meter = await stripe.billing.meters.create({
    display_name: name,
    event_name: name,
    default_aggregation: { formula: "sum" },
  });
  try {
    for (const check of GROUPS) await check(run, meter.id);
  } finally {
    await stripe.billing.meters.deactivate(meter.id);
  }
}
