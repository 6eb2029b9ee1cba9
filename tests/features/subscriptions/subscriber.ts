import type { Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations.ts";
import { openPreparedShop, openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";

/** Creates a price directly in Stripe, and adds it to a plan. */
export async function addStripePriceToPlan(shop: StripeShop, plan: string, params: object) {
  const { id } = shop.stripe.addPrice({ currency: "usd", ...params });
  await shop.ok(
    shop.operator(`PATCH /plans/${plan}`, { stripePriceIds: [id, ...(await shop.priceIds(plan))] }),
  );
  return id;
}

export const meteredPriceParams = ({ stripe }: StripeShop) =>
  ({ recurring: { interval: "month", usage_type: "metered", meter: stripe.meters[0]!.id } }) as const;

async function editPlan({ ok, operator }: StripeShop, key: string, change: object) {
  await ok(operator(`PATCH /plans/${key}`, { effective: "now", ...change }));
  await ok(operator(`POST /plans/${key}/stripe-sync`));
}

/**
 * Opens a shop with one subscriber, created through Checkout or directly in Stripe. Pro is $20 with 1,000 tokens, then
 * $0.01 per token. Max is $200 with 50,000 tokens, then $0.005.
 */
export async function openSubscriber(
  plan: string | ((shop: StripeShop, customer: string) => Promise<Subscription>) = "pro",
  fields = {},
) {
  const prepare = async (shop: StripeShop) => {
    await editPlan(shop, "max", { fee: { amount: "200" }, included: { tokens: 50_000 } });
    await shop.ok(shop.operator("PUT /ops/settings", { overdueBlockDays: 0 }));
    const acme = await shop.signUp();
    const { customer } = await (typeof plan === "string"
      ? acme.subscribe(plan, fields)
      : plan(shop, shop.stripe.addCustomer()));
    await shop.ok(acme.put({ stripeCustomerId: customer }));
    await shop.deliver();
    await shop.days(1);
  };
  const isShared = typeof plan === "string";
  const shop = isShared
    ? await openPreparedShop(["subscriber", plan, fields], prepare)
    : await openStripeShop();
  if (!isShared) await prepare(shop);
  const { stripe, operator, ok } = shop;
  const acme = await shop.signUp();
  const subscription = stripe.subscriptions.at(-1)!;
  return {
    ...shop,
    acme,
    subscription,
    edit: (key: string, change: object) => editPlan(shop, key, change),
    async use(this: void, units: number, more = {}) {
      await acme.use(units, more);
      await shop.report();
    },
    /** Moves to two hours after the cycle's end, when its renewal is final. Returns the statement of that cycle. */
    async renew(this: void) {
      const { name, endMs } = (await acme.statement()).cycle;
      await shop.days((endMs - shop.backend.nowMs()) / DAY_MS);
      await shop.days((2 * HOUR_MS) / DAY_MS);
      return await acme.statement(name);
    },
    decline: () => stripe.declining.add(subscription.customer),
    kinds: async () => (await shop.reviews()).map(({ kind }: { kind: string }) => kind),
    accept: async () =>
      ok(
        operator(`POST /ops/reviews/${(await shop.reviews())[0].id}/decide`, {
          decision: "accept",
          note: "Done",
        }),
      ),
    checkAgain: () => operator(`POST /accounts/${acme.accountId}/invoices/check`),
    /** Whether a debt has stopped the customer's overage. */
    isBlocked: async () =>
      (await acme.own("POST /jobs/preview", { units: 10_000_000 })).refusal?.code === "payment_overdue",
    prices: () =>
      subscription.items.data
        .map(({ price }) => price.unit_amount_decimal)
        .toSorted((a, b) => Number(a) - Number(b)),
  };
}
export type Subscriber = Awaited<ReturnType<typeof openSubscriber>>;

export const matchingInvoiceFields = (amount: string) => ({
  invoicing: { status: "matches", expectedAmount: amount, invoicedAmount: amount },
});
