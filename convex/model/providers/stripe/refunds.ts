import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { REFUND_OBSTACLE_TEXTS } from "../../../../lib/providers/stripe/refund-credit";
import { formatMoney, roundAmount, multiplyPrice } from "../../../../lib/rules/billing/money";
import { netLinesByPrice } from "../../../../lib/rules/ledger/unreported";
import { newDeltaDeadlineMs } from "../../../../lib/providers/stripe/span";
import { must } from "../../../../lib/shared/assert";
import type { Id } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { unacceptedLineDifferences } from "../../ledger/unreported";
import { valueOfUnits } from "../../ledger/unitValue";
import type { AccountReader } from "../../pricing/reader";
import { findOutbox, findStripeMeter, type StripeMeter } from "./destination";
import { creditsRefunds, refundObstacleOf } from "./refundCredits";

/* A meter event cannot be taken back, so Stripe still bills usage that was sent before the refund. */

/** How many of a meter's newest refunds are named in its review. */
const REFUND_KEYS_MAX = 5;

export const refundWarningValidator = v.object({
  code: literals("billed_by_stripe", "already_credited"),
  message: v.string(),
  amount: v.string(),
  currency: v.string(),
});
export type RefundWarning = Infer<typeof refundWarningValidator>;

/** Names refunded usage in the review that the meter gets if Stripe overbills. `key` is its key, or a link's code. */
export async function nameStripeRefund(ctx: MutationCtx, meterId: Id<"meters">, key: string): Promise<void> {
  const row = await findOutbox(ctx, meterId);
  if (row !== null && !row.refundKeys?.includes(key))
    await ctx.db.patch(row._id, { refundKeys: [...(row.refundKeys ?? []), key].slice(-REFUND_KEYS_MAX) });
}

/** Returns warnings with the amount that Stripe would overbill after the refunds from this meter. */
export async function stripeRefundWarnings(
  reader: AccountReader,
  meterId: Id<"meters">,
): Promise<RefundWarning[]> {
  const { ctx, nowMs } = reader;
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is missing`);
  if (!meter.agreementId?.startsWith("stripe:")) return [];
  const stripe = await findStripeMeter(ctx, meter);
  const row = stripe && (await findOutbox(ctx, meter._id));
  if (stripe === null || row === null) return [];
  // Count a pending delta too, because Stripe has probably received it.
  const acceptedUnits = stripe.outbox.acceptedUnits + (stripe.outbox.pending?.event.units ?? 0);
  const lines = await unacceptedLineDifferences(reader, meter, acceptedUnits);
  // Usage at another price does not offset a refund, even if it has not been sent yet.
  const net = netLinesByPrice(lines);
  const unitsOf = (line: number): number => Math.min(0, net.find((each) => each.line === line)?.units ?? 0);
  const worth = valueOfUnits(
    lines.map(({ of, line }) => ({ of, units: unitsOf(line) })),
    true,
  );
  const excess = Object.entries(worth ?? {}).filter(([, amount]) => Number(amount) < 0);
  if (excess.length === 0) return [];
  const remedy = await describeRemedy(reader, stripe);
  return excess.map(([currency, negative]) => {
    const amount = roundAmount(multiplyPrice(negative, -1), currency);
    const money = formatMoney(amount, currency);
    const message =
      nowMs < newDeltaDeadlineMs(stripe.to.span)
        ? `Stripe has already received ${money} of refunded usage. Later usage in this cycle offsets it, and the rest is ${remedy}`
        : `Stripe has already billed ${money} of refunded usage. It is ${remedy}`;
    return { code: "billed_by_stripe", message, amount, currency };
  });
}

async function describeRemedy(reader: AccountReader, stripe: StripeMeter): Promise<string> {
  if (!(await creditsRefunds(reader, stripe))) return "left to a review";
  const obstacle = await refundObstacleOf(reader, stripe);
  return obstacle
    ? REFUND_OBSTACLE_TEXTS[obstacle]
    : "credited on the next invoice, or gets a review if that is impossible";
}
