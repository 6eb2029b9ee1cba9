import { type Infer, v } from "convex/values";
import { chargesNothing } from "../../../lib/providers/stripe/phase";
import { amountsValidator, sumByKey } from "../../../lib/rules/dashboard/totals";
import { blockedFromMs, planWithheldFromMs } from "../../../lib/rules/gate/overdue";
import type { PaymentOverdue } from "../../../lib/rules/gate/types";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import type { AccountReader } from "../pricing/reader";
import { debtsOf, invoicesSince } from "../records/openInvoices";
import { chosenBlockDays } from "../records/settings";

/** What a customer owes, and what that stops. The gate and every screen take that from here. */

type Reader = Pick<QueryCtx, "db">;

export const overdueValidator = v.object({
  sinceMs: v.number(),
  blocksAtMs: v.nullable(v.number()),
  isBlocked: v.boolean(),
  withholdsAtMs: v.nullable(v.number()),
  isPlanWithheld: v.boolean(),
  /** By currency. Empty for Kinde, and until Stripe's invoice has been read. */
  debt: amountsValidator,
});
export type Overdue = Infer<typeof overdueValidator>;

/** Settings are read only for overdue customers, so other admissions never conflict with a change of the settings. */
export async function readOverdue(
  ctx: Reader,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<Overdue | null> {
  const { overdueSinceMs: sinceMs, hasNeverPaid, stripeCustomerId } = account;
  if (sinceMs === null) return null;
  const debtor = { overdueSinceMs: sinceMs, hasNeverPaid, isUnverified: stripeCustomerId === undefined };
  const blocksAtMs = blockedFromMs(debtor, await chosenBlockDays(ctx));
  const debts = await debtsOf(ctx, account);
  const withholdsAtMs =
    blocksAtMs === null ? null : await readWithholding(ctx, account, debts, { sinceMs, blocksAtMs });
  return {
    sinceMs,
    blocksAtMs,
    isBlocked: nowMs >= (blocksAtMs ?? Infinity),
    withholdsAtMs,
    isPlanWithheld: nowMs >= (withholdsAtMs ?? Infinity),
    debt: sumByKey(debts.map((each) => [each.currency, each.amountRemaining])),
  };
}

async function readWithholding(
  ctx: Reader,
  { _id, stripeCustomerId, stripeSubscription: subscription }: Doc<"accounts">,
  [oldest]: readonly Doc<"stripeInvoices">[],
  stop: { readonly sinceMs: number; readonly blocksAtMs: number },
): Promise<number | null> {
  // Kinde does not say what its invoice is for.
  if (stripeCustomerId === undefined) return stop.blocksAtMs;
  if (subscription === undefined || chargesNothing(subscription)) return null;
  const invoices = await invoicesSince(ctx, _id, oldest?.createdAtMs ?? stop.sinceMs);
  const linked = invoices.filter((each) => each.stripeCustomerId === stripeCustomerId);
  return planWithheldFromMs(linked, subscription.id, stop);
}

export async function overdueOf(reader: AccountReader): Promise<Overdue | null> {
  const { ctx, account, nowMs } = reader;
  if (account.overdueSinceMs === null) return null;
  return await reader.once("overdue", () => readOverdue(ctx, account, nowMs));
}

export function overdueRefusalOf({ sinceMs, blocksAtMs, isPlanWithheld, debt }: Overdue): PaymentOverdue {
  return {
    code: "payment_overdue",
    overdueSinceMs: sinceMs,
    blockedSinceMs: blocksAtMs ?? sinceMs,
    isPlanWithheld,
    debt: Object.keys(debt).length > 0 ? debt : undefined,
  };
}

/** Set while a subscriber goes without its plan's flags and new items. Kinde's customers keep theirs. */
export async function withheldPlanOf(reader: AccountReader): Promise<Overdue | null> {
  const overdue = reader.account.stripeSubscription && (await overdueOf(reader));
  return overdue?.isPlanWithheld ? overdue : null;
}
