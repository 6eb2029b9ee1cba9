import { Stripe } from "stripe";
import { DAY_MS, HOUR_MS, SECOND_MS } from "../shared/durations.ts";
import { addMeteredItems, paidUntil, raiseFee } from "../providers/stripe/changes.ts";
import { failureOf, readSummary } from "../providers/stripe/client.ts";
import { ITEM_METADATA_KEY } from "../providers/stripe/invoice-items.ts";
import { listItems } from "../providers/stripe/invoice-reads.ts";
import { CYCLE_METADATA_KEY } from "../providers/stripe/invoices.ts";
import { createItem } from "../providers/stripe/item-sends.ts";
import { NEW_DELTAS_MS } from "../providers/stripe/span.ts";
import { idOf } from "../providers/stripe/expandable.ts";
import { ok, skipped } from "./report.ts";
import {
  checkAssumption,
  createPrice,
  sandboxMeterEvent,
  floorToMinute,
  type CheckTable,
  runOnTestClocks,
  type SandboxFinding,
  type SandboxRun,
  sendSandboxEvent,
  subscribe,
  type TestClock,
  waitFor,
} from "./sandbox-run.ts";

/*
 * Checks how a Stripe sandbox invoices the subscription items and invoice items that Holdfast adds partway through a
 * billing period.
 */

interface Fixture extends SandboxRun {
  readonly clock: TestClock;
  readonly meterId: string;
  readonly fee: string;
  readonly coupon: string;
}

const CYCLE = "2000-01";

const CHECKS: CheckTable<Fixture> = [
  ["added usage price", checkAddedPrice],
  ["invoice items", (fixture) => checkInvoiceItems(fixture, false)],
  ["taxed invoice items", (fixture) => checkInvoiceItems(fixture, true)],
  ["repeated item", checkRepeat],
  ["item at a declined upgrade", checkPendingUpdate],
  ["item at a cancellation", checkCancellation],
];

const CREDIT_CHECKS: CheckTable<Omit<Fixture, "coupon">> = [
  ["credit on a renewal", (fixture) => checkDraftCredit(fixture, false)],
  ["credit on a last invoice", (fixture) => checkDraftCredit(fixture, true)],
];

export async function checkSubscriptionItems(run: SandboxRun, meterId: string): Promise<void> {
  const fee = await createPrice(run, 1000);
  const { id: coupon } = await run.stripe.coupons.create({
    name: run.name,
    percent_off: 50,
    duration: "forever",
  });
  try {
    await runOnTestClocks({ ...run, meterId, fee, coupon }, CHECKS);
  } finally {
    await run.stripe.coupons.del(coupon);
  }
}

export async function checkDraftCredits(run: SandboxRun, meterId: string): Promise<void> {
  await runOnTestClocks({ ...run, meterId, fee: await createPrice(run, 1000) }, CREDIT_CHECKS);
}

/**
 * Advances the test clock past the renewal, and past the hour during which the renewal invoice is still a draft.
 * Returns the invoices, newest first.
 */
async function renew(
  { stripe, clock }: Pick<Fixture, "stripe" | "clock">,
  { id, items }: Stripe.Subscription,
): Promise<Stripe.Invoice[]> {
  await clock.advanceTo(paidUntil({ own: items.data }) * SECOND_MS + 3 * HOUR_MS);
  return (await stripe.invoices.list({ subscription: id })).data;
}

/** Adds an invoice item. Calls with the same subscription and amount use the same idempotency key. */
function addItem(
  { stripe }: SandboxRun,
  { id, customer }: Stripe.Subscription,
  amount: string,
  draftId?: string,
): Promise<Stripe.InvoiceItem> {
  return createItem(stripe, {
    id: `${id}${amount}`,
    mark: amount,
    source: "correction",
    cycle: CYCLE,
    customer: idOf(customer),
    subscription: id,
    amount,
    currency: "USD",
    description: "Correction",
    draftId,
    maySend: true,
  });
}

async function checkAddedPrice(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, meterId } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, [fixture.fee]);
  await clock.advanceTo(clock.startMs + DAY_MS);
  await addMeteredItems(stripe, subscription.id, [
    { price: await createPrice(fixture, 1, meterId), meterId },
  ]);
  await clock.advanceTo(clock.startMs + 2 * DAY_MS);
  await sendSandboxEvent(
    fixture,
    sandboxMeterEvent(fixture, customer, 500, clock.startMs + DAY_MS + SECOND_MS),
  );
  const range = { startMs: floorToMinute(clock.startMs), endMs: floorToMinute(clock.startMs + 2 * DAY_MS) };
  if (
    (await waitFor(fixture, async () => (await readSummary(stripe, meterId, customer, range)) >= 500)) ===
    null
  )
    throw new Error("Stripe's summary did not reach 500 in time");
  const totals = (await renew(fixture, subscription))
    .map(({ subtotal }) => subtotal)
    .toReversed()
    .join(" and ");
  return checkAssumption(
    totals === "1000 and 1500",
    `the invoices are for ${totals} cents (expected 1000 and 1500)`,
  );
}

async function checkInvoiceItems(fixture: Fixture, isTaxed: boolean): Promise<SandboxFinding> {
  const more = {
    discounts: [{ coupon: fixture.coupon }],
    ...(isTaxed && { automatic_tax: { enabled: true } }),
  };
  let subscription: Stripe.Subscription | undefined;
  try {
    ({ subscription } = await subscribe(fixture, fixture.clock, [fixture.fee], more));
    for (const amount of ["7", "-3"]) await addItem(fixture, subscription, amount);
  } catch (thrown) {
    if (!(thrown instanceof Stripe.errors.StripeInvalidRequestError)) throw thrown;
    return isTaxed && subscription === undefined
      ? skipped(failureOf(thrown).error, "if you use automatic tax, set up Stripe Tax in this sandbox")
      : checkAssumption(false, failureOf(thrown).error);
  }
  const [renewal] = await renew(fixture, subscription);
  if (renewal === undefined || renewal.status === "draft" || renewal.automatic_tax.enabled !== isTaxed)
    return checkAssumption(
      false,
      `the renewal was not finalized ${isTaxed ? "with" : "without"} automatic tax`,
    );
  const centsOf = (mark: string | undefined): string =>
    renewal.lines.data
      .filter(
        ({ metadata }) =>
          metadata[ITEM_METADATA_KEY] === mark && metadata[CYCLE_METADATA_KEY] === (mark && CYCLE),
      )
      .map(({ amount, discount_amounts: discounts }) =>
        (discounts ?? []).reduce((rest, each) => rest - each.amount, amount),
      )
      .join(" + ") || "nothing";
  const found = [undefined, "7", "-3"].map(centsOf).join(", ");
  return checkAssumption(
    found === "500, 700, -300",
    `with a 50% coupon, the fee and the lines with each item's metadata are ${found} cents (expected 500, 700, -300)`,
  );
}

/** Refunded usage is credited on the period's invoice while that is a draft, also after a cancellation. */
async function checkDraftCredit(fixture: Omit<Fixture, "coupon">, isLast: boolean): Promise<SandboxFinding> {
  const { stripe, clock } = fixture;
  const { subscription } = await subscribe(fixture, clock, [fixture.fee]);
  await addItem(fixture, subscription, "7");
  if (isLast) await stripe.subscriptions.update(subscription.id, { cancel_at_period_end: true });
  await clock.advanceTo(paidUntil({ own: subscription.items.data }) * SECOND_MS + NEW_DELTAS_MS);
  const [draft] = (await stripe.invoices.list({ subscription: subscription.id, status: "draft" })).data;
  if (draft === undefined)
    return checkAssumption(false, "the invoice is no draft ten minutes after the period's end");
  await addItem(fixture, subscription, "-3", draft.id);
  const [invoice] = await renew(fixture, subscription);
  const expected = isLast ? 400 : 1400;
  return checkAssumption(
    invoice?.subtotal === expected,
    `the invoice is for ${invoice?.subtotal} cents (expected ${expected})`,
  );
}

async function checkRepeat(fixture: Fixture): Promise<SandboxFinding> {
  const { customer, subscription } = await subscribe(fixture, fixture.clock, [fixture.fee]);
  await addItem(fixture, subscription, "7");
  await addItem(fixture, subscription, "7");
  const { length } = await listItems(fixture.stripe, customer);
  return checkAssumption(
    length === 1,
    `after two requests with one idempotency key, the list of items has ${length} (expected 1)`,
  );
}

/**
 * Checks what a declined upgrade does to a pending invoice item. Holdfast tracks the invoice that the item ends up on,
 * and opens a review if that invoice is voided.
 */
async function checkPendingUpdate(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, fee } = fixture;
  const { customer, subscription } = await subscribe(fixture, fixture.clock, [fee]);
  await addItem(fixture, subscription, "7");
  const card = await stripe.paymentMethods.attach("pm_card_chargeCustomerFail", { customer });
  await stripe.customers.update(customer, { invoice_settings: { default_payment_method: card.id } });
  const change = { subscription, own: subscription.items.data, items: [{ price: fee, quantity: 2 }] };
  if ((await raiseFee(stripe, change, "check")) === null)
    return checkAssumption(false, "the change did not wait for its payment");
  const invoices = (await renew(fixture, subscription)).filter(({ lines }) =>
    lines.data.some(({ metadata }) => metadata[ITEM_METADATA_KEY]),
  );
  const [charged, ...others] = invoices.filter(({ status }) => status !== "void");
  const item = (await listItems(stripe, customer)).find(({ metadata }) => metadata?.[ITEM_METADATA_KEY]);
  if (others.length > 0 || !item?.invoice || idOf(item.invoice) !== (charged ?? invoices[0])?.id)
    return checkAssumption(
      false,
      `the item is on ${invoices.length} invoices, and does not name the one that charges it`,
    );
  return ok(
    charged === undefined
      ? "the update's invoice took the item and was voided, which opens a review"
      : "the renewal has the item",
  );
}

/** Checks what a cancellation does to a pending item. Holdfast opens a review unless the item is on an invoice. */
async function checkCancellation(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, [fixture.fee]);
  await addItem(fixture, subscription, "7");
  await stripe.subscriptions.cancel(subscription.id);
  const [item] = await listItems(stripe, customer);
  if (item?.invoice) return ok("the item is on a last invoice");
  await renew(fixture, subscription);
  const [later] = await listItems(stripe, customer);
  if (later?.invoice)
    return checkAssumption(false, "the item was invoiced only later, after its review would have opened");
  return ok(`the item ${later === undefined ? "is deleted" : "stays pending"}, which opens a review`);
}
