import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop, PLANS, type StripeShop } from "../../helpers/stripe-shop.ts";

const KEYS = ["pro", "max", "team"] as const;
const pushImagePrices = ({ ok, operator, stripe }: StripeShop) => {
  // A response takes time, in which another sync can read the same state.
  const { fetch } = stripe;
  const slowly: typeof fetch = (...args) => fetch(...args).then((response) => sleep(5, response));
  Object.assign(stripe, { fetch: slowly });
  const priced = KEYS.map((key) => [
    key,
    { ...PLANS[key], prices: { ...PLANS[key].prices, images: "0.04" } },
  ]);
  return ok(operator("PUT /price-list", { plans: Object.fromEntries(priced) }));
};

async function expectImagesOnSale({ stripe, signUp, reviews }: StripeShop): Promise<void> {
  expect(stripe.meters.map(({ event_name: name }) => name)).toEqual(["holdfast_tokens", "holdfast_images"]);
  expect(stripe.prices.filter(({ unit_amount: cents }) => cents === 4)).toHaveLength(3);
  expect(await reviews()).toEqual([]);
  for (const key of KEYS) expect((await (await signUp(key)).subscribe(key)).items.data).toHaveLength(3);
}

test("one push prices a new feature on three synced plans, which share one meter", async () => {
  const shop = await openStripeShop();
  await pushImagePrices(shop);
  await shop.tick(2 * SECOND_MS);
  await expectImagesOnSale(shop);
  expect(await shop.backend.readAll("stripeSyncs")).toEqual([]);
});

test("manual syncs take turns with each other and with automatic ones", async () => {
  const shop = await openStripeShop();
  await pushImagePrices(shop);
  const manual = KEYS.map((key) => shop.operator(`POST /plans/${key}/stripe-sync`));
  await shop.tick(2 * SECOND_MS);
  expect(await Promise.all(manual)).toMatchObject(KEYS.map(() => ({ status: 200 })));
  await shop.tick(0);
  await expectImagesOnSale(shop);
});

test("the syncs that wait for one that has died run when its lease ends", async () => {
  const shop = await openStripeShop();
  const before = shop.stripe.prices.length;
  await shop.backend.mutation("model/subscriptions/sales/syncLease:claim", {});
  await pushImagePrices(shop);
  await shop.tick(MINUTE_MS);
  expect(shop.stripe.prices).toHaveLength(before);
  expect(await shop.operator("POST /plans/pro/stripe-sync", { dryRun: true })).toMatchObject({ status: 200 });
  await shop.tick(MINUTE_MS);
  await expectImagesOnSale(shop);
});

test("a sync that outlives its lease creates no price", async () => {
  const { operator, stripe, backend, ok } = await openStripeShop();
  await ok(operator("PUT /plans/new", PLANS.pro));
  const before = stripe.prices.length;
  stripe.fault = () => {
    backend.clock.setMs(backend.nowMs() + MINUTE_MS);
    return null;
  };
  expect(await operator("POST /plans/new/stripe-sync")).toMatchObject({ code: "unavailable" });
  expect(stripe.prices).toHaveLength(before);
});

test("ten fee edits in a second make one price", async () => {
  const { ok, operator, stripe, tick } = await openStripeShop();
  const before = stripe.prices.length;
  for (let amount = 21; amount <= 30; amount += 1)
    await ok(operator("PATCH /plans/pro", { fee: { amount: String(amount) } }));
  await tick(2 * SECOND_MS);
  expect(stripe.prices.slice(before)).toMatchObject([{ unit_amount: 3000 }]);
});

test("the emulator refuses a second active meter for an event name", async () => {
  const { stripe } = await openStripeShop();
  expect(() => stripe.addMeter("holdfast_tokens")).toThrow("An active meter already exists");
  stripe.meters[0]!.status = "inactive";
  expect(stripe.addMeter("holdfast_tokens")).toMatchObject({ status: "active" });
});
