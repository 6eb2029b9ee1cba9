import { expect, test } from "vitest";
import { openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";

const turnOn = ({ ok, operator }: StripeShop) =>
  ok(operator("PUT /ops/settings", { checkout: { automaticTax: true } }));
const warned = (text: string) => [{ code: "subscribers_untaxed", message: expect.stringMatching(text) }];

test("turning tax on counts the running subscriptions to a plan that have no tax", async () => {
  const shop = await openStripeShop();
  const { stripe, signUp } = shop;
  const first = await (await signUp("first")).subscribe("pro");
  const trial = await (await signUp("trial")).subscribe("max", { trialDays: 7 });
  stripe.cancel(await (await signUp("gone")).subscribe("pro"));
  const foreign = stripe.addPrice({ currency: "usd", unit_amount: 500 });
  stripe.subscribe(stripe.addCustomer(), [{ price: foreign.id, quantity: 1 }]);
  expect((await turnOn(shop)).warnings).toEqual(warned("^2 existing subscribers"));

  await (await signUp("taxed")).subscribe("pro");
  stripe.update(first, { automatic_tax: { enabled: true } });
  expect((await turnOn(shop)).warnings).toEqual(warned("^1 existing subscriber "));
  stripe.update(trial, { automatic_tax: { enabled: true } });
  expect((await turnOn(shop)).warnings).toEqual([]);
});

test("beyond 500 subscribers, the count is a lower bound", async () => {
  const shop = await openStripeShop();
  const subscription = await (await shop.signUp()).subscribe("pro");
  shop.stripe.subscriptions.push(
    ...Array.from({ length: 500 }, (_, n) => ({ ...subscription, id: `sub_x${n}` })),
  );
  expect((await turnOn(shop)).warnings).toEqual(warned("^At least 500 "));
});

test("if Stripe cannot be read, tax is on and the warning has no count", async () => {
  const shop = await openStripeShop();
  shop.stripe.fault = () => "503";
  expect(await turnOn(shop)).toMatchObject({
    checkout: { automaticTax: true },
    warnings: warned("could not be counted.*503"),
  });
});
