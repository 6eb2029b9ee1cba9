import { Stripe } from "stripe";
import type { Item } from "../../rules/subscriptions/renewal.ts";
import { feeOrUsagePartOf, feeUpdate, itemOf, type SubscriptionItemsChange } from "./changes.ts";
import { requireOkResponse } from "./client.ts";
import { readAll } from "./invoice-reads.ts";
import { idOf } from "./expandable.ts";

/*
 * Lowers the fee of a plan or of one add-on retroactively. The difference, with its tax and discounts, goes to the customer's balance.
 * A credit note would not work: in flexible billing mode, the next change would credit the higher fee's unused time
 * again.
 *
 * Stripe is only sure to prorate from a date within the subscription's period, which is the month even under a yearly
 * fee. Earlier months are therefore credited with an invoice item. The item is part of the same update, so a failure
 * cannot separate the two.
 */

/** Marks the invoice item that credits earlier months. */
const CREDIT_METADATA_KEY = "holdfast_fee_credit";
/** The maximum number of idempotency keys for one correction. Each failure that Stripe stores uses one up for a day. */
const KEYS_MAX = 20;

export interface FeeCharge {
  readonly invoice: Stripe.Invoice;
  readonly line: Stripe.InvoiceLineItem;
  /** When the fee began, in Unix seconds. After a correction in a later month, this precedes the line's period. */
  readonly since: number;
}

/** Yields the invoices of a fee's current period with their lines, newest first. Void invoices are left out. */
export async function* invoicesOfPeriod(
  stripe: Stripe,
  subscription: string,
  { current_period_start: start }: Pick<Stripe.SubscriptionItem, "current_period_start">,
): AsyncGenerator<{ invoice: Stripe.Invoice; lines: Stripe.InvoiceLineItem[] }> {
  const query = { subscription, created: { gte: start } };
  for (const invoice of await readAll((page) => stripe.invoices.list({ ...query, ...page })))
    if (invoice.status !== "void")
      yield {
        invoice,
        lines: await readAll((page) => stripe.invoices.listLineItems(invoice.id, page), invoice.lines),
      };
}

/** Finds the invoice line that charged the current fee. Null if there is none. */
export async function findFeeCharge(
  stripe: Stripe,
  change: SubscriptionItemsChange,
): Promise<FeeCharge | null> {
  const [fee] = feeOrUsagePartOf(change, "fee").own;
  if (fee === undefined) return null;
  for await (const { invoice, lines } of invoicesOfPeriod(stripe, change.subscription.id, fee)) {
    const line = lines.findLast(
      ({ amount, pricing }) => amount > 0 && idOf(pricing?.price_details?.price ?? "") === fee.price.id,
    );
    if (line === undefined) continue;
    const credit = lines.find(
      ({ metadata, period }) => metadata[CREDIT_METADATA_KEY] && period.end === line.period.start,
    );
    return line.quantity === fee.quantity ? { invoice, line, since: (credit ?? line).period.start } : null;
  }
  return null;
}

/** Whether the new fee is below the one that preceded the period's last increase, and so takes back more than that. */
export async function isBelowEarlierFee(stripe: Stripe, change: SubscriptionItemsChange): Promise<boolean> {
  const { own, items } = feeOrUsagePartOf(change, "fee");
  const [[fee], [lower]] = [own, items];
  if (fee === undefined) return false;
  const itemOfLine = ({ pricing, quantity }: Stripe.InvoiceLineItem): Item => ({
    price: idOf(pricing?.price_details?.price ?? fee.price),
    quantity: quantity ?? undefined,
  });
  for await (const { lines } of invoicesOfPeriod(stripe, change.subscription.id, fee)) {
    const ofFee = lines.filter(
      ({ parent }) => parent?.subscription_item_details?.subscription_item === fee.id,
    );
    const [before, after] = [
      ofFee.findLast(({ amount }) => amount < 0),
      ofFee.findLast(({ amount }) => amount > 0),
    ];
    if (before && after && (await mayCostMore(stripe, itemOfLine(after), itemOfLine(before))))
      return lower === undefined || (await mayCostMore(stripe, itemOfLine(before), lower));
  }
  return false;
}

/** Compares two fees before discounts. True also if tiers or packages leave the answer open. */
async function mayCostMore(stripe: Stripe, one: Item, other: Item): Promise<boolean> {
  if (one.price === other.price) return (one.quantity ?? 1) > (other.quantity ?? 1);
  return ((await readListedAmount(stripe, one)) ?? Infinity) > ((await readListedAmount(stripe, other)) ?? 0);
}

/**
 * Returns a function that lowers the fee from the time of `charge`. Null if earlier months need a credit whose amount is
 * unknown.
 */
export async function planLowerFee(
  stripe: Stripe,
  change: SubscriptionItemsChange,
  planKey: string,
  charge: FeeCharge,
): Promise<(() => Promise<void>) | null> {
  const { subscription } = change;
  const from = Math.max(charge.since, ...subscription.items.data.map((item) => item.current_period_start));
  const credit = from > charge.since ? await creditBefore(stripe, change, charge, from) : undefined;
  if (credit === null) return null;
  const update = {
    ...feeUpdate(change, planKey),
    proration_date: from,
    add_invoice_items: credit && [credit],
  };
  return () => updateOnce(stripe, subscription, update, `holdfast-fee-${charge.line.id}`);
}

/** The price of a quantity in minor units, before discounts. Null for a price with tiers or packages. */
function listedAmount(price: Stripe.Price, quantity: number = 1): number | null {
  const { unit_amount_decimal: amount, transform_quantity: packages } = price;
  return amount === null || packages !== null ? null : Number(amount.toString()) * quantity;
}

async function readListedAmount(stripe: Stripe, { price, quantity }: Item): Promise<number | null> {
  return listedAmount(await requireOkResponse(stripe.prices.retrieve(price)), quantity);
}

export function discountedAmountOf(line: Stripe.InvoiceLineItem): number {
  return (line.discount_amounts ?? []).reduce((rest, { amount }) => rest - amount, line.amount);
}

/** Builds the credit for the time before `until`. It is a share of what was charged, so it has the same discount. */
async function creditBefore(
  stripe: Stripe,
  change: SubscriptionItemsChange,
  { line, since }: FeeCharge,
  until: number,
): Promise<Stripe.SubscriptionUpdateParams.AddInvoiceItem | null> {
  const { own, items } = feeOrUsagePartOf(change, "fee");
  const [[fee], [lower]] = [own, items];
  if (fee === undefined || own.length > 1 || items.length > 1) return null;
  const before = listedAmount(fee.price, fee.quantity);
  const after = lower === undefined ? 0 : await readListedAmount(stripe, lower);
  if (before === null || after === null) return null;
  const share = (until - since) / (line.period.end - line.period.start);
  return {
    price_data: {
      currency: fee.price.currency,
      product: idOf(fee.price.product),
      tax_behavior: fee.price.tax_behavior ?? undefined,
      unit_amount: -Math.round((discountedAmountOf(line) * share * (before - after)) / before),
    },
    discountable: false,
    metadata: { [CREDIT_METADATA_KEY]: "true" },
    period: { start: { type: "timestamp", timestamp: since }, end: { type: "timestamp", timestamp: until } },
    ...(fee.tax_rates?.length && { tax_rates: fee.tax_rates.map(idOf) }),
  };
}

/**
 * Sends an update with an idempotency key, because two overlapping requests can both read the higher fee. Stripe also
 * replays a failure, so the next key is tried if an earlier request has ended and left the items unchanged.
 */
async function updateOnce(
  stripe: Stripe,
  subscription: Stripe.Subscription,
  update: Stripe.SubscriptionUpdateParams,
  key: string,
): Promise<void> {
  const itemsOf = ({ items }: Stripe.Subscription): string => JSON.stringify(items.data.map(itemOf));
  for (let attempt = 1; ; attempt += 1) {
    try {
      const options = { idempotencyKey: `${key}-${attempt}` };
      await requireOkResponse(stripe.subscriptions.update(subscription.id, update, options));
      return;
    } catch (thrown) {
      if (attempt === KEYS_MAX || !isKeyUsedUp(thrown)) throw thrown;
      const current = await requireOkResponse(stripe.subscriptions.retrieve(subscription.id));
      if (itemsOf(current) !== itemsOf(subscription)) throw thrown;
    }
  }
}

/** Whether a finished request has used the key, with the same parameters or others. A running one gives a 409 instead. */
function isKeyUsedUp(thrown: unknown): boolean {
  if (!(thrown instanceof Stripe.errors.StripeError)) return false;
  const hasOtherParams = thrown.rawType === "idempotency_error" && thrown.statusCode === 400;
  return hasOtherParams || thrown.headers?.["idempotent-replayed"] === "true";
}
