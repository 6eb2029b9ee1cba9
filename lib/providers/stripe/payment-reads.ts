import type { Stripe } from "stripe";
import { SECOND_MS } from "../../shared/durations.ts";
import { parseConsentMetadata, type FetchedPurchase } from "./auto-top-up.ts";
import { requireOkResponse, requireListData } from "./client.ts";
import { expandedObject, idOf } from "./expandable.ts";
import { parsePurchaseTerms } from "./purchases.ts";

/* Reads a pack's purchase, and a payment's refunds and disputes. Each function throws if Stripe cannot be read. */

const REFUNDS_MAX = 100;
/** Dispute statuses in which no funds are withdrawn. Those that start with `warning` are inquiries. */
const NOT_WITHDRAWN = /^(?:won|prevented|warning_.*)$/;

/** The Checkout Session that made a payment, if any did. */
export async function findSessionId(stripe: Stripe, paymentIntent: string): Promise<string | undefined> {
  return requireListData(await stripe.checkout.sessions.list({ payment_intent: paymentIntent }))[0]?.id;
}

/** Reads a pack purchase from its Checkout Session. Returns null if the session does not sell a pack. */
export async function readPurchase(stripe: Stripe, sessionId: string): Promise<FetchedPurchase | null> {
  const expand = ["payment_intent.latest_charge"];
  const session = await requireOkResponse(stripe.checkout.sessions.retrieve(sessionId, { expand }));
  const terms = parsePurchaseTerms(session.metadata);
  if (terms === null) return null;
  const intent = expandedObject(session.payment_intent);
  const [charge, card] = [expandedObject(intent?.latest_charge), intent?.payment_method];
  const { returnedMinor, contestedAtMs } = await readReturns(stripe, [charge]);
  const payment = charge &&
    card && { sessionId, paymentMethod: idOf(card), paidAtMs: charge.created * SECOND_MS };
  const consent = payment ? parseConsentMetadata(session.metadata, terms, payment) : undefined;
  return {
    ...terms,
    isPaid: session.status === "complete" && session.payment_status !== "unpaid",
    currency: (charge?.currency ?? session.currency ?? "").toUpperCase(),
    paidMinor: charge?.amount ?? 0,
    taxMinor: session.total_details?.amount_tax,
    invoiceId: session.invoice ? idOf(session.invoice) : undefined,
    returnedMinor,
    contestedAtMs,
    topUp: consent && { customer: idOf(session.customer ?? ""), consentId: sessionId, consent },
  };
}

export interface ChargeReturns {
  /** The amount that was refunded or withdrawn by disputes, in minor units. */
  readonly returnedMinor: number;
  /** The part of `returnedMinor` that disputes have withdrawn. */
  readonly withdrawnMinor: number;
  /** When the newest refund or dispute was created. An inquiry counts as a dispute, although it withdraws no funds. */
  readonly contestedAtMs?: number;
}

/** Reads the refunds and disputes of the charges. A charge that has none costs no request. */
export async function readReturns(
  stripe: Stripe,
  charges: readonly (Stripe.Charge | undefined)[],
): Promise<ChargeReturns> {
  let [refundedMinor, withdrawnMinor] = [0, 0];
  const times: number[] = [];
  for (const { id: charge, disputed, amount_refunded: refunded } of charges.flatMap((each) => each ?? [])) {
    const disputes = disputed ? requireListData(await stripe.disputes.list({ charge })) : [];
    const refunds =
      refunded > 0 ? requireListData(await stripe.refunds.list({ charge, limit: REFUNDS_MAX })) : [];
    refundedMinor += refunded;
    for (const { status, amount } of disputes) if (!NOT_WITHDRAWN.test(status)) withdrawnMinor += amount;
    for (const { status, created } of [...disputes, ...refunds])
      if (status !== "failed" && status !== "canceled") times.push(created * SECOND_MS);
  }
  const contestedAtMs = times.length > 0 ? Math.max(...times) : undefined;
  return { returnedMinor: refundedMinor + withdrawnMinor, withdrawnMinor, contestedAtMs };
}

/** Reads the refunds and disputes of an invoice's payments. The invoice itself shows neither. */
export async function readInvoiceReturns(stripe: Stripe, invoice: string): Promise<ChargeReturns> {
  const expand = ["data.payment.payment_intent.latest_charge"];
  const payments = requireListData(await stripe.invoicePayments.list({ invoice, expand }));
  return await readReturns(
    stripe,
    payments.map(({ payment }) => expandedObject(expandedObject(payment.payment_intent)?.latest_charge)),
  );
}
