import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { netAdjustments } from "../../../lib/billing/adjustments";
import { owesHigherFee } from "../../../lib/pricing/corrections";
import { hasHigherFee } from "../../../lib/pricing/fees";
import { periodAt } from "../../../lib/pricing/timeline";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import { internalMutation, type MutationCtx } from "../../_generated/server";
import { rollBack, rolledBack } from "../../lib/dryRun";
import { findCustomerAccount } from "../../lib/lookups";
import { adjustmentsOf } from "../statements/adjustments";
import { readStatement } from "../statements/statement";
import { priceTimeline } from "../terms/history";
import { accountAt } from "../terms/nextPlan";
import { type AccountReader, readAccount } from "../terms/reader";
import { customerArgs, type CustomerChange, saveCustomer, savedCustomerValidator } from "./customers";

export const experimental_reuseContext = true;

/** Saves or previews a change to a customer, and describes its effects to the seller. */

const warningValidator = v.object({
  code: literals("fee_still_owed", "next_plan_removed", "total_unknown"),
  message: v.string(),
});
type Warning = Infer<typeof warningValidator>;

export const changedCustomerValidator = savedCustomerValidator.extend({
  warnings: v.array(warningValidator),
  preview: v.optional(
    v.object({
      cycle: v.string(),
      currency: v.nullable(v.string()),
      totalBefore: v.nullable(v.string()),
      totalAfter: v.nullable(v.string()),
      correctedFromMs: v.optional(v.number()),
    }),
  ),
});
export type ChangedCustomer = Infer<typeof changedCustomerValidator>;

export async function changeCustomer(
  ctx: MutationCtx,
  { dryRun, ...change }: CustomerChange & { readonly dryRun?: boolean },
  actor: string,
  nowMs: number,
): Promise<ChangedCustomer> {
  if (dryRun)
    return await rolledBack(
      ctx.runMutation(internal.model.customers.changeEffects.changeAndRollBack, { change, actor }),
    );
  const before = await findCustomerAccount(ctx, change.externalId);
  const saved = await saveCustomer(ctx, change, null, actor, nowMs);
  if (before === null) return { ...saved, warnings: [] };
  return {
    ...saved,
    warnings: await warningsOf(accountAt(before, nowMs), await readAccount(ctx, before._id, nowMs), change),
  };
}

export const changeAndRollBack = internalMutation({
  args: { change: v.object(customerArgs), actor: v.string() },
  returns: v.null(),
  handler: async (ctx, { change, actor }): Promise<null> => {
    const nowMs = Date.now();
    const account = await findCustomerAccount(ctx, change.externalId);
    const before =
      account === null ? { total: "0", currency: null } : await readStatement(ctx, account, undefined, nowMs);
    const changed = await changeCustomer(ctx, change, actor, nowMs);
    const reader = await readAccount(ctx, changed.customer.accountId as Id<"accounts">, nowMs);
    const { cycle, currency, total } = await readStatement(ctx, reader.stored, undefined, nowMs);
    const periods = change.correctFee ? await priceTimeline(reader, cycle) : [];
    const preview = {
      cycle: cycle.name,
      currency: currency ?? before.currency,
      // The preview has one currency, which a cycle restart can change.
      totalBefore: currency && before.currency && currency !== before.currency ? null : before.total,
      totalAfter: total,
      correctedFromMs: periods.findLast(({ isCorrected }) => isCorrected)?.fromMs,
    };
    return rollBack({ ...changed, preview });
  },
});

async function warningsOf(
  before: Doc<"accounts">,
  reader: AccountReader,
  { nextPlan, correctFee }: CustomerChange,
): Promise<Warning[]> {
  const { account } = reader;
  const warnings: Warning[] = [];
  if (before.nextPlanAtMs !== undefined && account.nextPlanAtMs === undefined && nextPlan === undefined) {
    const what = before.nextPlanKey === undefined ? "cancellation" : `change to ${before.nextPlanKey}`;
    const message = `This removes the ${what} that was scheduled for ${new Date(before.nextPlanAtMs).toISOString()}`;
    warnings.push({ code: "next_plan_removed", message });
  }
  if (before.localPlanKey !== account.localPlanKey) warnings.push(...(await currencyWarnings(reader)));
  const isChanged = before.localPlanKey !== account.localPlanKey || before.seats !== account.seats;
  if (!account.hadFee || !(isChanged || correctFee)) return warnings;
  const timeline = await priceTimeline(reader, reader.cycle);
  if (
    correctFee ? owesHigherFee(timeline) : hasHigherFee(timeline.at(-2)?.billed ?? null, periodAt(timeline))
  ) {
    const advice = correctFee
      ? "correctFee covers only the last rise, so credit an earlier one with an adjustment"
      : 'If it was a mistake, send the change again with "correctFee": true';
    warnings.push({
      code: "fee_still_owed",
      message: `The customer still owes the higher fee for the open cycle. ${advice}`,
    });
  }
  return warnings;
}

async function currencyWarnings(reader: AccountReader): Promise<Warning[]> {
  const planCurrency = (await reader.plan())?.currency;
  if (planCurrency === undefined) return [];
  const others = netAdjustments(await adjustmentsOf(reader.ctx, reader.account, reader.cycle.name))
    .filter(({ amount, currency }) => currency !== planCurrency && Number(amount) !== 0)
    .map(({ currency }) => currency);
  if (others.length === 0) return [];
  const message = `The open cycle has adjustments in ${others.join(" and ")}, so its statement has no total once this plan charges in ${planCurrency}. Reverse them, and add them again in ${planCurrency}`;
  return [{ code: "total_unknown", message }];
}
