import type { Stripe } from "stripe";
import { DAY_MS, SECOND_MS } from "../../shared/durations.ts";
import { toMinorUnits } from "./amounts.ts";
import { CONSENT_METADATA_KEY, TOP_UP_TOGGLED_METADATA_KEY, type FetchedPurchase } from "./auto-top-up.ts";
import { requireOkResponse, requireListData, isMissingResourceError } from "./client.ts";
import { readAll } from "./invoice-reads.ts";
import { metadataOf, parsePurchaseTerms } from "./purchases.ts";
import type { Pack } from "./packs.ts";
import { expandedObject, idOf } from "./expandable.ts";
import { readInvoiceReturns } from "./payment-reads.ts";
import { isBeingPaid } from "./reads.ts";
import { isPayable, type TopUpInvoice } from "./top-up-invoices.ts";

/*
 * The calls to Stripe for automatic top-ups. Each throws if its outcome is unknown. None has a fixed idempotency key,
 * because Stripe would replay a server error for a day. Instead, a retry lists the invoices to find out what has
 * already happened.
 */

/** With these statuses, Stripe has refused the payment itself: a decline, 3-D Secure, or a card that was removed. */
const UNPAID_STATUSES: ReadonlySet<unknown> = new Set([400, 402, 404]);
/** How many paid invoices to search for a carried debt. Any later invoice takes that debt over, so it is a recent one. */
const CARRYING_INVOICES_MAX = 10;

/** Whether Stripe refused a request because the customer no longer has its payment method. A decline is a 402 instead. */
export function isCardMissing(thrown: unknown): boolean {
  const { statusCode, param, message } = thrown as Partial<Stripe.errors.StripeError>;
  return (statusCode === 400 || statusCode === 404) && /payment[ _]?method/i.test(`${param} ${message}`);
}

function factsOf(invoice: Stripe.Invoice): TopUpInvoice {
  const { id, status, subtotal, total, created, status_transitions: transitions } = invoice;
  return {
    id,
    consentId: invoice.metadata?.[CONSENT_METADATA_KEY] ?? "",
    status: status ?? "draft",
    createdAtMs: created * SECOND_MS,
    paidAtMs: status === "paid" ? (transitions.paid_at ?? created) * SECOND_MS : null,
    isAttempted: invoice.attempt_count > 0,
    url: invoice.hosted_invoice_url ?? null,
    currency: invoice.currency.toUpperCase(),
    subtotal,
    total,
    amountDue: invoice.amount_due,
  };
}

/**
 * Adds the debt that Stripe carried to an invoice that has not been charged yet. Stripe's minimum payment depends on the
 * currency and the seller's account, so the proof is an earlier invoice that charged nothing and left exactly this debt.
 */
async function withCarriedDebt(stripe: Stripe, invoice: Stripe.Invoice): Promise<TopUpInvoice> {
  const [facts, { customer, currency, starting_balance: debt }] = [factsOf(invoice), invoice];
  if (debt <= 0 || facts.status !== "open" || facts.isAttempted || customer === null) return facts;
  const query = { customer: idOf(customer), status: "paid", limit: CARRYING_INVOICES_MAX } as const;
  const isCarried = requireListData(await stripe.invoices.list(query)).some(
    (each) => each.currency === currency && each.amount_due === 0 && each.ending_balance === debt,
  );
  return isCarried ? { ...facts, carried: debt } : facts;
}

async function withPaymentState(stripe: Stripe, invoice: Stripe.Invoice): Promise<TopUpInvoice> {
  const facts = await withCarriedDebt(stripe, invoice);
  return { ...facts, isProcessing: isPayable(facts) && (await isBeingPaid(stripe, invoice)) };
}

/**
 * Records on the Stripe customer when automatic top-ups were last turned on or off (`decidedAtMs`). A later time that
 * is already stored there is kept. Returns the later of the two times.
 */
export async function syncTopUpToggleTime(
  stripe: Stripe,
  id: string,
  decidedAtMs: number,
): Promise<number | "deleted" | "missing"> {
  try {
    const customer = await requireOkResponse(stripe.customers.retrieve(id));
    if (customer.deleted) return "deleted";
    const knownMs = Number(customer.metadata[TOP_UP_TOGGLED_METADATA_KEY]);
    if (knownMs >= decidedAtMs) return knownMs;
    await requireOkResponse(
      stripe.customers.update(id, { metadata: { [TOP_UP_TOGGLED_METADATA_KEY]: String(decidedAtMs) } }),
    );
    return decidedAtMs;
  } catch (thrown) {
    if (isMissingResourceError(thrown, "customer")) return "missing";
    throw thrown;
  }
}

/**
 * Lists the paid Checkout Sessions that may contain a consent given after `decidedAtMs`. A session stays open for up to
 * a day, so the search starts two days earlier to be safe.
 */
export async function listConsentSessionIds(
  stripe: Stripe,
  { customer, accountId }: { customer: string; accountId: string },
  decidedAtMs: number,
): Promise<string[]> {
  const created = { gte: Math.max(0, Math.floor((decidedAtMs - 2 * DAY_MS) / SECOND_MS)) };
  const sessions = await readAll((page) =>
    stripe.checkout.sessions.list({ customer, status: "complete", created, ...page }),
  );
  return sessions
    .filter(
      ({ metadata }) =>
        metadata?.["holdfast_opened_at"] && parsePurchaseTerms(metadata)?.accountId === accountId,
    )
    .map(({ id }) => id);
}

export async function listTopUps(
  stripe: Stripe,
  { customer, accountId, fromMs }: { customer: string; accountId: string; fromMs: number },
): Promise<TopUpInvoice[]> {
  const created = { gte: Math.floor(fromMs / SECOND_MS) };
  const topUps = (await readAll((page) => stripe.invoices.list({ customer, created, ...page }))).filter(
    ({ metadata }) =>
      metadata?.[CONSENT_METADATA_KEY] && parsePurchaseTerms(metadata)?.accountId === accountId,
  );
  return await Promise.all(topUps.map((invoice) => withPaymentState(stripe, invoice)));
}

export interface TopUpOrder {
  readonly accountId: string;
  readonly customer: string;
  readonly consentId: string;
  readonly pack: Pack;
  readonly automaticTax: boolean;
  /** The saved card. Stripe calculates tax from its address if the customer has none. */
  readonly paymentMethod?: string;
}

/** Creates the draft invoice for a top-up. Stripe does not finalize or collect it automatically. */
export async function draftTopUp(stripe: Stripe, order: TopUpOrder): Promise<TopUpInvoice> {
  const { customer, pack } = order;
  const currency = pack.currency.toLowerCase();
  const { id: invoice } = await requireOkResponse(
    stripe.invoices.create({
      customer,
      currency,
      auto_advance: false,
      collection_method: "charge_automatically",
      pending_invoice_items_behavior: "exclude",
      discounts: "",
      automatic_tax: { enabled: order.automaticTax },
      ...(order.automaticTax && { default_payment_method: order.paymentMethod }),
      metadata: { ...metadataOf(order.accountId, pack), [CONSENT_METADATA_KEY]: order.consentId },
    }),
  );
  const amount = Number(toMinorUnits(pack.amount, pack.currency));
  const description = `${pack.name} (automatic top-up)`;
  await requireOkResponse(
    stripe.invoiceItems.create({ customer, invoice, amount, currency, description, discountable: false }),
  );
  return factsOf(await requireOkResponse(stripe.invoices.retrieve(invoice)));
}

/** Finalizes the draft. The customer's credit balance may pay it immediately. */
export async function finalizeTopUp(stripe: Stripe, id: string): Promise<TopUpInvoice> {
  const invoice = await requireOkResponse(stripe.invoices.finalizeInvoice(id, { auto_advance: false }));
  return await withCarriedDebt(stripe, invoice);
}

/**
 * Makes one attempt to pay a top-up invoice. If the payment is refused, the returned invoice is marked as attempted,
 * even if Stripe does not count the attempt.
 */
export async function payTopUp(
  stripe: Stripe,
  id: string,
  paymentMethod: string,
): Promise<{ invoice: TopUpInvoice; isCardRemoved: boolean }> {
  let invoice: Stripe.Invoice;
  let isCardRemoved = false;
  try {
    invoice = await requireOkResponse(
      stripe.invoices.pay(id, { payment_method: paymentMethod, off_session: true }),
    );
  } catch (thrown) {
    if (!UNPAID_STATUSES.has((thrown as { statusCode?: unknown }).statusCode)) throw thrown;
    isCardRemoved = isCardMissing(thrown);
    invoice = await requireOkResponse(stripe.invoices.retrieve(id));
  }
  return { invoice: { ...(await withPaymentState(stripe, invoice)), isAttempted: true }, isCardRemoved };
}

export async function voidTopUp(stripe: Stripe, id: string): Promise<TopUpInvoice> {
  return factsOf(await requireOkResponse(stripe.invoices.voidInvoice(id)));
}

/** Deletes a draft invoice. Its items are deleted first, so that none is left pending for the customer's next invoice. */
export async function discardDraft(stripe: Stripe, id: string): Promise<void> {
  for (const { parent } of await readAll((page) => stripe.invoices.listLineItems(id, page))) {
    const item = parent?.invoice_item_details?.invoice_item;
    if (item !== undefined) await requireOkResponse(stripe.invoiceItems.del(item));
  }
  await requireOkResponse(stripe.invoices.del(id));
}

/** Returns the id of the top-up invoice that this payment was for, if there is one. */
export async function findTopUpId(stripe: Stripe, paymentIntent: string): Promise<string | undefined> {
  const payment = { type: "payment_intent", payment_intent: paymentIntent } as const;
  const [found] = requireListData(await stripe.invoicePayments.list({ payment, expand: ["data.invoice"] }));
  const invoice = expandedObject(found?.invoice);
  return invoice && !invoice.deleted && invoice.metadata?.[CONSENT_METADATA_KEY] ? invoice.id : undefined;
}

/**
 * Reads a top-up invoice as a purchase, or returns null for any other invoice. An amount paid from a credit balance
 * counts as paid.
 */
export async function readTopUp(stripe: Stripe, id: string): Promise<FetchedPurchase | null> {
  const invoice = await requireOkResponse(stripe.invoices.retrieve(id));
  const [terms, consentId] = [parsePurchaseTerms(invoice.metadata), invoice.metadata?.[CONSENT_METADATA_KEY]];
  if (terms === null || consentId === undefined || invoice.customer === null) return null;
  const { returnedMinor, contestedAtMs } = await readInvoiceReturns(stripe, id);
  const { total, pre_payment_credit_notes_amount: credited } = invoice;
  const tax = total - (invoice.total_excluding_tax ?? total);
  return {
    ...terms,
    isPaid: invoice.status === "paid",
    currency: invoice.currency.toUpperCase(),
    paidMinor: total - credited,
    taxMinor: total === 0 ? 0 : Math.round((tax * (total - credited)) / total),
    returnedMinor,
    contestedAtMs,
    topUp: { customer: idOf(invoice.customer), consentId },
  };
}
