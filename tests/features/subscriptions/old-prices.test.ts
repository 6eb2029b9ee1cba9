/** @module-tag slow */
import { expect, test } from "vitest";
import { SECOND_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";
import { addStripePriceToPlan } from "./subscriber.ts";

async function edit({ ok, operator, tick }: StripeShop, change: object): Promise<void> {
  await ok(operator("PATCH /plans/pro", { effective: "now", ...change }));
  await tick(2 * SECOND_MS);
}

/** Lists prices that earlier syncs made and nobody bought, until Pro has as many as a plan can. */
async function fillPlan({ ok, operator, stripe, priceIds }: StripeShop, metadata = { holdfast_plan: "pro" }) {
  const ids = await priceIds("pro");
  while (ids.length < 200) ids.push(stripe.addPrice({ currency: "usd", unit_amount: 1, metadata }).id);
  await ok(operator("PATCH /plans/pro", { stripePriceIds: ids }));
}

test("a plan whose ten prices change 25 times stays on sale", async () => {
  const shop = await openStripeShop();
  const features = Array.from({ length: 9 }, (_, index) => `feature${index}`);
  for (const key of features) await shop.ok(shop.operator(`PUT /features/${key}`, { name: key }));
  for (let round = 1; round <= 25; round += 1) {
    const prices = Object.fromEntries(features.map((key) => [key, String(round)]));
    await edit(shop, { fee: { amount: String(20 + round) }, prices: { ...prices, tokens: "0" } });
  }
  expect(await shop.reviews()).toEqual([]);
  const { items } = await (await shop.signUp()).subscribe("pro");
  expect(items.data.map(({ price }) => price.unit_amount)).toEqual([4500, ...features.map(() => 2500)]);
});

test("a price is dropped only if a sync made it, and nobody can still pay it", async () => {
  const shop = await openStripeShop();
  const { stripe, signUp, deliver, ok } = shop;
  const onMax = async (id: string) => {
    const buyer = await signUp(id);
    await buyer.subscribe("max");
    await deliver();
    return buyer;
  };
  const moving = await signUp("moving");
  await moving.subscribe("pro");
  await deliver();
  /** Each case happens while Pro has a fee of its own. Events are not delivered after the last `deliver`. */
  const cases: [name: string, isKept: boolean, (id: string) => Promise<unknown>][] = [
    ["never bought", false, async () => undefined],
    ["ended and paid", false, async (id) => stripe.cancel(await (await signUp(id)).subscribe("pro"))],
    ["subscribed", true, async (id) => (await signUp(id)).subscribe("pro")],
    ["scheduled move", true, () => ok(moving.change({ plan: "pro", prices: "current" }))],
    ["scheduled downgrade", true, async (id) => ok((await onMax(id)).change({ plan: "pro" }))],
    [
      "downgrade behind a cancellation",
      true,
      async (id) => {
        const buyer = await onMax(id);
        await ok(buyer.change({ plan: "pro" }));
        await ok(buyer.cancel());
        await deliver();
      },
    ],
    ["open Checkout", true, async (id) => ok((await signUp(id)).checkout({ plan: "pro" }))],
    ["subscription not yet read", true, async (id) => (await signUp(id)).subscribe("pro")],
    [
      "ended with an open invoice",
      true,
      async (id) => {
        stripe.cancel(await (await signUp(id)).subscribe("pro"));
        stripe.invoices.findLast(({ total }) => total > 0)!.status = "open";
      },
    ],
  ];
  const priceOf = new Map<string, string>();
  for (const [index, [name, , happen]] of cases.entries()) {
    await edit(shop, { fee: { amount: String(21 + index) } });
    priceOf.set(name, (await shop.priceIds("pro")).at(-1)!);
    await happen(`customer-${index}`);
  }
  const { product } = stripe.prices.at(-1)!;
  const byHand = await addStripePriceToPlan(shop, "pro", { unit_amount: 900, product });
  await fillPlan(shop);
  await edit(shop, { fee: { amount: "50" } });

  const listed = await shop.priceIds("pro");
  expect(cases.map(([name]) => [name, listed.includes(priceOf.get(name)!)])).toEqual(
    cases.map(([name, isKept]) => [name, isKept]),
  );
  expect(listed).toContain(byHand);
  const { items } = await (await signUp("new")).subscribe("pro");
  expect(items.data.map(({ price }) => price.unit_amount)).toEqual([5000, 1]);
});

test("a price that an edit puts back on sale during the search for unused ones stays", async () => {
  const shop = await openStripeShop();
  const { stripe } = shop;
  const [first] = await shop.priceIds("pro");
  await edit(shop, { fee: { amount: "30" } });
  await fillPlan(shop);
  await shop.ok(
    shop.operator("PATCH /plans/pro", { stripePriceIds: (await shop.priceIds("pro")).slice(0, 190) }),
  );
  const { fetch } = stripe;
  const editFirst: typeof fetch = async (input, init) => {
    if (new Request(input).url.includes("/v1/invoices")) {
      Object.assign(stripe, { fetch });
      await shop.ok(shop.operator("PATCH /plans/pro", { effective: "now", fee: { amount: "20" } }));
    }
    return await fetch(input, init);
  };
  Object.assign(stripe, { fetch: editFirst });
  await edit(shop, { fee: { amount: "50" } });
  expect([stripe.fetch, await shop.priceIds("pro")]).toEqual([fetch, expect.arrayContaining([first])]);
});

test("a plan stays on sale if the search for unused prices fails", async () => {
  const shop = await openStripeShop();
  await fillPlan(shop);
  await shop.ok(
    shop.operator("PATCH /plans/pro", { stripePriceIds: (await shop.priceIds("pro")).slice(0, 190) }),
  );
  shop.stripe.fault = (_, __, path) => (path.includes("/invoices") ? "503" : null);
  await edit(shop, { fee: { amount: "50" } });
  expect(await (await shop.signUp()).checkout({ plan: "pro" })).toMatchObject({ url: expect.any(String) });
});

test("a plan that is full of prices listed by hand gets a review that says so", async () => {
  const shop = await openStripeShop();
  await fillPlan(shop, { holdfast_plan: "another" });
  await edit(shop, { fee: { amount: "50" }, prices: { tokens: "0.01", images: "0.04" } });
  expect(await shop.reviews()).toMatchObject([
    {
      detail:
        "The plan pro could not be synced. A plan can have at most 200 Stripe prices. Remove those without subscribers",
    },
  ]);
});
