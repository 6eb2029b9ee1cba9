import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { owesHigherFee } from "../../../lib/pricing/corrections";
import { hasHigherFee } from "../../../lib/pricing/fees";
import { periodAt } from "../../../lib/pricing/timeline";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findCustomerAccount } from "../../lib/lookups";
import { priceTimeline } from "../terms/history";
import { accountAt } from "../terms/nextPlan";
import { type AccountReader, readAccount } from "../terms/reader";
import { type CustomerChange, saveCustomer, savedCustomerValidator } from "./customers";

/** Saves a change to a customer, and describes its effects to the seller. */

const warningValidator = v.object({
  code: literals("fee_still_owed", "next_plan_removed"),
  message: v.string(),
});
type Warning = Infer<typeof warningValidator>;

export const changedCustomerValidator = savedCustomerValidator.extend({
  warnings: v.array(warningValidator),
});
export type ChangedCustomer = Infer<typeof changedCustomerValidator>;

export async function changeCustomer(
  ctx: MutationCtx,
  change: CustomerChange,
  actor: string,
  nowMs: number,
): Promise<ChangedCustomer> {
  const before = await findCustomerAccount(ctx, change.externalId);
  const saved = await saveCustomer(ctx, change, null, actor, nowMs);
  if (before === null) return { ...saved, warnings: [] };
  return {
    ...saved,
    warnings: await warningsOf(accountAt(before, nowMs), await readAccount(ctx, before._id, nowMs), change),
  };
}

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
