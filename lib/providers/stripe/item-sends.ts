import type { Stripe } from "stripe";
import { fromMinorUnits, toMinorUnits } from "./amounts.ts";
import { requireOkResponse, failureOf } from "./client.ts";
import { ITEM_METADATA_KEY, type InvoiceItemResult, type ItemRequest } from "./invoice-items.ts";
import { CYCLE_METADATA_KEY } from "./invoices.ts";
import { idOf } from "./expandable.ts";

/** Statuses that mean a permanent rejection, which a retry cannot change. */
const FINAL_STATUSES: ReadonlySet<unknown> = new Set([400, 403, 404]);

/**
 * Creates the invoice item unless it is in `listed`, which must be a fresh list of all the customer's items. Throws if
 * the outcome is unknown.
 */
export async function findOrCreateInvoiceItem(
  stripe: Stripe,
  request: ItemRequest,
  listed: readonly Stripe.InvoiceItem[],
): Promise<InvoiceItemResult> {
  const known = listed.find(
    ({ id, metadata }) => id === request.itemId || metadata?.[ITEM_METADATA_KEY] === request.mark,
  );
  if (known !== undefined) return readOf(known);
  if (!request.maySend) return { kind: "absent" };
  try {
    return readOf(await createItem(stripe, request));
  } catch (thrown) {
    if (!FINAL_STATUSES.has((thrown as { statusCode?: unknown }).statusCode)) throw thrown;
    return { kind: "rejected", error: failureOf(thrown).error };
  }
}

export function createItem(
  stripe: Stripe,
  { id, mark, source, cycle, customer, subscription, draftId, amount, currency, description }: ItemRequest,
): Promise<Stripe.InvoiceItem> {
  const params = {
    customer,
    ...(draftId === undefined ? { subscription } : { invoice: draftId }),
    amount: Number(toMinorUnits(amount, currency)),
    currency: currency.toLowerCase(),
    description,
    discountable: false,
    // Assign a correction to its cycle, so that it counts as invoiced usage. An adjustment is not usage.
    metadata: { [ITEM_METADATA_KEY]: mark, ...(source === "correction" && { [CYCLE_METADATA_KEY]: cycle }) },
  };
  // The idempotency key prevents a duplicate when two reads of one customer overlap and both find the item missing.
  // It never changes, although Stripe then replays a server error for a day. Stripe can still complete such a request
  // later, so a new key could add the amount twice.
  return requireOkResponse(stripe.invoiceItems.create(params, { idempotencyKey: `holdfast-item-${id}` }));
}

function readOf({ id, amount, currency, invoice }: Stripe.InvoiceItem): InvoiceItemResult {
  const invoiceId = invoice === null ? undefined : idOf(invoice);
  return { kind: "found", itemId: id, amount: fromMinorUnits(amount, currency), invoiceId };
}
