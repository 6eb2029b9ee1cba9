import { expect, test } from "vitest";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

test.each([
  ["has no Stripe meter", undefined],
  ["has a meter that the subscription does not bill", "images"],
])("an event from before an upgrade stays waived if its feature %s", async (_, stripeEventName) => {
  const shop = await openStripeShop();
  await shop.ok(shop.operator("PUT /features/images", { name: "Images", stripeEventName }));
  const acme = await shop.signUp();
  await acme.subscribe("pro");
  await shop.deliver();
  await shop.days(15.5);
  const atMs = shop.backend.nowMs() - 1000;
  await shop.ok(acme.change({ plan: "max" }));
  await shop.deliver();
  await acme.use(5, { feature: "images", atMs });
  expect(await acme.statement()).toMatchObject({ total: "50.00", lines: [{ plan: "pro", amount: "0" }] });
});
