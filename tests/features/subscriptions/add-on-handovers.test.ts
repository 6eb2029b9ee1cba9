import { expect, test } from "vitest";
import { domains, openAddOnShop, openAddOnSubscriber } from "./add-on-subscriber.ts";

/* Add-ons of a customer that moves between statements and a subscription. */

test.each([
  [{ plan: "base", ...domains(1) }, {}, 1],
  [{ plan: "base", ...domains(1) }, domains(3), 3],
  [{ plan: "base", ...domains(5) }, {}, 3],
  [{ plan: null }, {}, 3],
])("with 3 domains and %j scheduled, Checkout with %j sells %i", async (next, sale, count) => {
  const shop = await openAddOnShop();
  const acme = await shop.signUp();
  const nextPlan = { ...next, at: "cycle_end" };
  await shop.ok(shop.service("PUT /customers/acme", { plan: "base", ...domains(3), nextPlan }));
  await acme.subscribe("base", sale);
  await shop.deliver();
  expect(await acme.get()).toMatchObject(domains(count));
});

test.each([
  [{ plan: "base" }, { domain: 3 }],
  [{ plan: "base", addOns: {} }, undefined],
  [{ plan: "free" }, undefined],
  [{}, undefined],
])("unlinking with %j leaves %j", async (fields, addOns) => {
  const s = await openAddOnSubscriber(domains(3));
  await s.toDay(15);
  const { customer } = await s.ok(s.service("PUT /customers/acme", { stripeCustomerId: null, ...fields }));
  expect(customer.addOns).toEqual(addOns);
});

test("Checkout sells no add-on that is only scheduled", async () => {
  const shop = await openAddOnShop();
  const acme = await shop.signUp();
  const nextPlan = { plan: "big", ...domains(5), at: "cycle_end" };
  await shop.ok(shop.service("PUT /customers/acme", { nextPlan }));
  await acme.subscribe("base");
  await shop.deliver();
  expect((await acme.get()).addOns).toBeUndefined();
});
