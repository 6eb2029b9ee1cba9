import { v } from "convex/values";
import type { TotalReadResult } from "../lib/rules/billing/provider";
import type { DoctorStep } from "../lib/doctor/report";
import {
  connectStripe,
  failureOf,
  findMeterId,
  isMissingResourceError,
  readSummary,
} from "../lib/providers/stripe/client";
import { checkStripe } from "../lib/doctor/stripe";
import { stripeSettings } from "../lib/providers/stripe/settings";
import {
  type MeterDeliveryResult,
  meterDeliveryResultValidator,
  meterEventValidator,
} from "../lib/providers/stripe/validators";
import { internal } from "./_generated/api";
import { internalAction } from "./lib/conflictRetry";
import { operatorAction } from "./lib/functions";
import { logRejection, sendMeterEventInline } from "./model/providers/stripe/send";

/** Calls to Stripe's meters. They are separate actions so that their callers need not load the `stripe` package. */

export const send = internalAction({
  args: { meterId: v.id("meters"), event: meterEventValidator },
  returns: meterDeliveryResultValidator,
  handler: (ctx, claim): Promise<MeterDeliveryResult> => sendMeterEventInline(ctx, claim),
});

/**
 * Reads a meter's total from Stripe and stores it. If the meter has used up its allowed reads, returns the last stored
 * total.
 */
export const read = internalAction({
  args: { meterId: v.id("meters") },
  returns: v.union(
    v.object({ kind: v.literal("read"), totalUnits: v.number() }),
    v.object({ kind: v.literal("untold"), reason: v.string() }),
    v.object({
      kind: v.literal("failed"),
      reason: v.string(),
      retryAfterMs: v.union(v.number(), v.null()),
      committed: v.literal("no"),
      isRefused: v.boolean(),
    }),
  ),
  handler: async (
    ctx,
    { meterId },
  ): Promise<
    | Extract<TotalReadResult, { kind: "read" | "untold" }>
    | (Extract<TotalReadResult, { kind: "failed" }> & { committed: "no" })
  > => {
    const { startRead, finishRead, noteMissingCustomer } = internal.model.providers.stripe.reconcile;
    const plan = await ctx.runMutation(startRead, { meterId });
    if (plan.kind === "stored") return { kind: "read", totalUnits: plan.totalUnits };
    const { comparison } = plan;
    let summary: { stripeMeterId: string; totalUnits: number };
    try {
      const stripe = connectStripe(process.env);
      const stripeMeterId = plan.stripeMeterId ?? (await findMeterId(stripe, plan.eventName));
      summary = {
        stripeMeterId,
        totalUnits: await readSummary(stripe, stripeMeterId, plan.customerId, comparison),
      };
    } catch (thrown) {
      const { kind, error: reason, retryAfterMs } = failureOf(thrown);
      if (isMissingResourceError(thrown, "customer")) {
        await ctx.runMutation(noteMissingCustomer, { meterId });
        return { kind: "untold", reason };
      }
      if (kind === "rejected") logRejection(reason);
      return { kind: "failed", reason, retryAfterMs, committed: "no", isRefused: kind === "rejected" };
    }
    await ctx.runMutation(finishRead, { meterId, comparison, ...summary });
    return { kind: "read", totalUnits: summary.totalUnits };
  },
});

/** Checks the Stripe setup for `npm run doctor`. Returns an empty list if Stripe is not in use. */
export const check = operatorAction({
  args: {},
  returns: v.array(v.record(v.string(), v.string())),
  handler: async (ctx): Promise<Record<string, string>[]> => {
    const { features, plans } = await ctx.runQuery(internal.model.subscriptions.sales.buyer.catalog, {});
    if (!features.some((each) => each.stripeEventName) && stripeSettings(process.env) === null) return [];
    const hasTestDeliveries = await ctx.runQuery(
      internal.model.subscriptions.reads.searchSteps.hasTestDeliveries,
      {
        nowMs: Date.now(),
      },
    );
    const steps: DoctorStep[] = await checkStripe(process.env, { features, plans }, hasTestDeliveries);
    return steps.map((step) => ({ ...step }));
  },
});
