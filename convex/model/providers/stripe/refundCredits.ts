import { netLinesByPrice } from "../../../../lib/rules/ledger/unreported";
import { valueOfUnits } from "../../ledger/unitValue";
import { unacceptedLineDifferences } from "../../ledger/unreported";
import { subscriberChanges } from "../../pricing/history";
import type { AccountReader } from "../../pricing/reader";
import { newestReview } from "../../reviews/reads";
import { findOutbox, type StripeMeter } from "./destination";

/** Whether refunds from this meter are credited without a review, if the invoices allow it. */
export async function creditsRefunds(
  reader: AccountReader,
  { meter, outbox, to }: StripeMeter,
): Promise<boolean> {
  const { subscribedSinceMs, stripeTestUntilMs = 0 } = reader.stored;
  // After a restore, Stripe can also be ahead because the ledger has lost usage, which the customer still owes.
  if (outbox.pause !== null || to.span.startMs < Math.max(to.restoredAtMs, stripeTestUntilMs)) return false;
  const changes = await subscriberChanges(reader, reader.cycleAt(meter.cycleStartMs));
  return (
    subscribedSinceMs !== undefined &&
    changes.some(({ subscriber }) => subscriber) &&
    (await newestReview(reader.ctx, "late_usage", meter._id, "open")) === null
  );
}

/**
 * Returns the negative value of the refunded usage that a subscriber's meter has at Stripe, and that nothing has offset
 * or credited. Returns null if there is none, or if the meter's difference is for an operator to decide.
 */
export async function uncreditedRefundOf(
  reader: AccountReader,
  stripe: StripeMeter,
): Promise<{ amount: string; currency: string } | null> {
  const { meter, outbox } = stripe;
  if ((await findOutbox(reader.ctx, meter._id))?.refundKeys === undefined) return null;
  const lines = await unacceptedLineDifferences(reader, meter, outbox.acceptedUnits);
  if (netLinesByPrice(lines).some(({ units }) => units > 0)) return null;
  const [worth, other] = Object.entries(valueOfUnits(lines, true) ?? {});
  if (worth === undefined || other !== undefined || Number(worth[1]) >= 0) return null;
  return (await creditsRefunds(reader, stripe)) ? { currency: worth[0], amount: worth[1] } : null;
}
