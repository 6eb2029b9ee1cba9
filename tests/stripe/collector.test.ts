import { expect, test } from "vitest";
import { type Buyer, openStripeShop, type StripeShop } from "../helpers/stripe-shop.ts";

test.for<[string, (acme: Buyer, shop: StripeShop) => Promise<unknown>, string]>([
  ["a paid plan that was set by hand", (acme) => acme.put({ plan: "pro" }), "seller"],
  ["only a pack", (acme) => acme.buy(), "seller"],
  ["a subscription", (acme) => acme.subscribe("pro"), "stripe"],
  ["a trial", (acme) => acme.subscribe("pro", { trialDays: 7 }), "stripe"],
  ["an ended subscription", async (acme, { stripe }) => stripe.cancel(await acme.subscribe("pro")), "seller"],
])("the collector of a customer with %s", async ([, arrange, collector]) => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await arrange(acme, shop);
  await shop.deliver();
  expect(await acme.get()).toMatchObject({ collector });
});

test("without Stripe's events, Stripe collects from a customer while it is linked", async () => {
  const shop = await openStripeShop({ HOLDFAST_STRIPE_WEBHOOK_SECRET: "" });
  const acme = await shop.signUp();
  const linked = await acme.put({ stripeCustomerId: shop.stripe.addCustomer() });
  const unlinked = await acme.put({ stripeCustomerId: null });
  expect([linked.customer.collector, unlinked.customer.collector]).toEqual(["stripe", "seller"]);
});
