import type { Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { openPreparedShop, PLANS } from "../../helpers/stripe-shop.ts";

/**
 * Opens a shop with the default settings, and one customer on Free. Pro is $20 with 1,000 tokens, and then $0.01. Year is
 * the same for $240 a year. Team is $10 for each seat, which has 100 tokens and a member. Each has the flag `paid`.
 */
export async function openCreditShop() {
  const shop = await openPreparedShop(
    ["credit"],
    async ({ ok, operator }) => {
      await ok(operator("PUT /features/members", { kind: "quantity" }));
      await ok(
        operator("PUT /plans/year", { ...PLANS.pro, name: "Year", fee: { amount: "240", per: "year" } }),
      );
      await ok(operator("POST /plans/year/stripe-sync"));
      await ok(operator("PATCH /plans/free", { flags: { basic: true } }));
      await ok(operator("PATCH /plans/team", { includedPerSeat: { tokens: 100, members: 1 } }));
      for (const key of ["pro", "year", "team"])
        await ok(operator(`PATCH /plans/${key}`, { flags: { paid: true } }));
    },
    ["audit", "drift", "labPurge"],
  );
  const { stripe, ok, service, deliver, days, priceIds } = shop;
  const acme = await shop.signUp();
  const refusalOf = async (units: number) => (await acme.own("POST /jobs/preview", { units })).refusal;
  return {
    ...shop,
    acme,
    refusalOf,
    async subscribe(this: void, plan: string, fields: object = {}) {
      const subscription = await acme.subscribe(plan, fields);
      await deliver();
      return subscription;
    },
    /** Subscribes the customer in Stripe, as its seller would. */
    async contract(this: void, plan: string, options: object, quantity = 1) {
      const customer = stripe.addCustomer();
      await ok(acme.put({ stripeCustomerId: customer }));
      await days(0.01);
      const ids = await priceIds(plan);
      const items = stripe.prices
        .filter(({ id }) => ids.includes(id))
        .map(({ id, recurring }) => (recurring.meter ? { price: id } : { price: id, quantity }));
      const subscription = stripe.subscribe(customer, items, options);
      await deliver();
      return subscription;
    },
    /** Declines the customer's payments, and moves to just after the next one. */
    async failRenewal(this: void, subscription: Subscription) {
      stripe.declining.add(subscription.customer);
      const end = Math.min(...subscription.items.data.map((item) => item.current_period_end));
      await days((end - stripe.now()) / 86_400);
      await days(0.05);
      return subscription.latest_invoice!;
    },
    /** The most that the customer is served: `overage`, only `included` units, or `nothing`. */
    async served(this: void) {
      if ((await refusalOf(10_000_000)) === undefined) return "overage";
      return (await refusalOf(1)) === undefined ? "included" : "nothing";
    },
    entitlements: () => acme.own("GET /entitlements"),
    payments: () => service("GET /customers/acme/payments"),
    invite: async (name: string) => (await service(`PUT /customers/acme/quantities/members/${name}`)).status,
    kinds: async () => (await shop.reviews()).map(({ kind }: { kind: string }) => kind),
  };
}
