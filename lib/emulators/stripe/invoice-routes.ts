import { z } from "zod";
import { createCreditNote } from "./corrections.ts";
import { viewCustomer } from "./customers.ts";
import { createdFilter, type Handler, matchesFilter, noParams, route } from "./handler.ts";
import { closeInvoice, paymentOf, subscriptionOf, markUncollectible } from "./invoices.ts";
import { addPendingItem, oneOffLine } from "./lines.ts";
import { withCurrentLink } from "./links.ts";
import { addToDraft } from "./manual-invoices.ts";
import type { InvoiceItem } from "./objects.ts";
import { creditNoteParams, invoiceItemParams } from "./params.ts";
import { hasEnded } from "./subscriptions.ts";
import { flag, findOrThrow, integer, optionalFieldsSchema, listPage, paging, Refusal, text } from "./wire.ts";

export const INVOICE_ROUTES: Readonly<Record<string, Handler<unknown>>> = {
  "GET invoices": route(
    optionalFieldsSchema({
      ...paging,
      created: createdFilter.extend({ lte: integer.optional() }),
      customer: text,
      status: text,
      subscription: text,
    }),
    (account, params) =>
      listPage(
        account.invoices
          .filter(
            (each) =>
              matchesFilter(each.customer, params.customer) &&
              matchesFilter(each.status, params.status) &&
              matchesFilter(subscriptionOf(each)?.id, params.subscription) &&
              each.created >= (params.created?.gte ?? 0) &&
              each.created <= (params.created?.lte ?? Infinity),
          )
          .map((each) => ({
            ...withCurrentLink(account, each),
            customer: viewCustomer(account, each.customer),
          }))
          .toReversed(),
        params,
      ),
  ),
  "GET invoices/:id": route(noParams, (account, _, id) =>
    withCurrentLink(account, findOrThrow(account.invoices, "invoice", id)),
  ),
  "POST invoices/:id/void": route(noParams, (account, _, id) => {
    const invoice = findOrThrow(account.invoices, "invoice", id);
    if (paymentOf(account, invoice)?.payment.payment_intent.status === "processing")
      throw new Refusal(`The invoice ${id} has a payment in progress`);
    closeInvoice(account, invoice, "void");
    return invoice;
  }),
  "POST invoices/:id/mark_uncollectible": route(noParams, (account, _, id) => {
    const invoice = findOrThrow(account.invoices, "invoice", id);
    markUncollectible(account, invoice, "user_forgiven");
    return invoice;
  }),
  "GET invoices/:id/lines": route(optionalFieldsSchema(paging), ({ invoices }, params, id) =>
    listPage(findOrThrow(invoices, "invoice", id).lines.data, params),
  ),
  "GET invoiceitems": route(
    optionalFieldsSchema({ ...paging, customer: text, pending: flag }),
    ({ invoiceItems }, params) =>
      listPage(
        invoiceItems
          .filter(
            ({ customer, invoice }) =>
              matchesFilter(customer, params.customer) && matchesFilter(invoice === null, params.pending),
          )
          .toReversed(),
        params,
      ),
  ),
  "POST invoiceitems": route(
    invoiceItemParams,
    (account, { customer, subscription: id, invoice, ...fields }) => {
      const subscription =
        id === undefined ? undefined : findOrThrow(account.subscriptions, "subscription", id);
      if (subscription && (hasEnded(subscription) || subscription.customer !== customer))
        throw new Refusal(`The customer has no running subscription ${id}`);
      if (subscription && subscription.currency !== fields.currency)
        throw new Refusal("You cannot combine currencies on a single customer");
      const add = (): InvoiceItem => addPendingItem(account, customer, oneOffLine(account, fields));
      const item = invoice === undefined ? add() : addToDraft(account, invoice, add);
      item.internal.subscription = id ?? null;
      return item;
    },
  ),
  // A coupon is stored as a discount, which each redemption copies. Subscriptions keep theirs after it is deleted.
  "POST coupons": route(
    z
      .strictObject({
        name: text,
        percent_off: integer,
        duration: z.enum(["forever", "repeating"]),
        duration_in_months: integer.optional(),
      })
      .refine(
        (each) => (each.duration === "repeating") === "duration_in_months" in each,
        "only a repeating coupon has duration_in_months",
      ),
    (account, params) => ({
      id: account.addDiscount(params.percent_off, params.duration_in_months),
      object: "coupon",
      ...params,
    }),
  ),
  "DELETE coupons/:id": route(noParams, ({ discounts }, _, id) => ({
    id: findOrThrow(discounts, "coupon", id).id,
    object: "coupon",
    deleted: true,
  })),
  "GET invoice_payments": route(
    optionalFieldsSchema({
      ...paging,
      invoice: text,
      payment: z.strictObject({ type: z.literal("payment_intent"), payment_intent: text }),
    }),
    ({ invoicePayments }, params) =>
      listPage(
        invoicePayments
          .filter(
            ({ invoice, payment }) =>
              matchesFilter(invoice.id, params.invoice) &&
              matchesFilter(payment.payment_intent.id, params.payment?.payment_intent),
          )
          .toReversed(),
        params,
      ),
  ),
  "POST credit_notes": route(
    creditNoteParams,
    (account, { invoice, lines: { 0: line }, out_of_band_amount: outOfBand = 0 }) =>
      createCreditNote(
        account,
        findOrThrow(account.invoices, "invoice", invoice),
        { amount: line.amount, line: line.invoice_line_item },
        outOfBand,
      ),
  ),
  "GET credit_notes": route(optionalFieldsSchema({ ...paging, invoice: text }), ({ creditNotes }, params) =>
    listPage(
      creditNotes.filter(({ invoice }) => matchesFilter(invoice.id, params.invoice)).toReversed(),
      params,
    ),
  ),
  "GET credit_notes/:id/lines": route(optionalFieldsSchema(paging), ({ creditNotes }, params, id) =>
    listPage(findOrThrow(creditNotes, "credit note", id).lines.data, params),
  ),
  "GET refunds": route(optionalFieldsSchema({ ...paging, charge: text }), ({ refunds }, params) =>
    listPage(refunds.filter(({ charge }) => matchesFilter(charge.id, params.charge)).toReversed(), params),
  ),
  "GET disputes": route(
    optionalFieldsSchema({ ...paging, charge: text, payment_intent: text }),
    ({ disputes }, params) =>
      listPage(
        disputes
          .filter(
            (each) =>
              matchesFilter(each.charge.id, params.charge) &&
              matchesFilter(each.payment_intent.id, params.payment_intent),
          )
          .toReversed(),
        params,
      ),
  ),
};
