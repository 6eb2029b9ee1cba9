import { expect, test } from "vitest";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

/* Pro is $20, and the pack has 500 tokens for $10. The code LAUNCH takes 25% off. */

async function open() {
  const shop = await openStripeShop();
  const [acme, other] = [await shop.signUp(), await shop.signUp("other")];
  const pay = async (response: Promise<{ status: number; url: string }>) => {
    shop.stripe.complete((await shop.ok(response)).url.split("/").at(-1)!);
    await shop.deliver();
    return shop.stripe.sessions.at(-1)!.amount_total;
  };
  return { ...shop, acme, other, pay };
}
type Shop = Awaited<ReturnType<typeof open>>;
const promotionCode = "LAUNCH";

test.for([
  ["attach", { plan: "pro" }, 1500, { plan: "pro", grants: [] }],
  ["checkout", { plan: "pro" }, 1500, { plan: "pro", grants: [] }],
  ["attach", { pack: "small" }, 750, { plan: "free", grants: [500] }],
  ["checkout", { pack: "small" }, 750, { plan: "free", grants: [500] }],
] as const)("%s of %j applies a code in any case", async ([route, choice, cents, bought]) => {
  const s = await open();
  await s.ok(s.operator("PUT /ops/settings", { checkout: { allowPromotionCodes: true } }));
  s.stripe.addPromotionCode(promotionCode, { percentOff: 25 });
  expect(await s.pay(s.acme[route]({ ...choice, promotionCode: "launch" }))).toBe(cents);
  expect({ plan: (await s.acme.get()).plan, grants: await s.acme.grants() }).toEqual(bought);
  expect(await s.reviews()).toEqual([]);
});

test.for<[string, (s: Shop) => Promise<unknown>]>([
  ["unknown", async (s) => s.stripe.addPromotionCode("OTHER", { percentOff: 25 })],
  [
    "expired",
    async (s) => s.stripe.addPromotionCode(promotionCode, { percentOff: 25, expires_at: s.stripe.now() }),
  ],
  [
    "used up",
    async (s) => {
      s.stripe.addPromotionCode(promotionCode, { percentOff: 25, max_redemptions: 1 });
      await s.pay(s.other.attach({ pack: "small", promotionCode }));
    },
  ],
  [
    "another customer's",
    async (s) =>
      s.stripe.addPromotionCode(promotionCode, { percentOff: 25, customer: s.stripe.addCustomer() }),
  ],
  [
    "for a first purchase, after one",
    async (s) => {
      const restrictions = { first_time_transaction: true };
      s.stripe.addPromotionCode(promotionCode, { percentOff: 25, restrictions });
      await s.pay(s.acme.attach({ pack: "small" }));
    },
  ],
])("a code that is %s gets a 400, and opens no session", async ([, prepare]) => {
  const s = await open();
  await prepare(s);
  for (const route of ["attach", "checkout"] as const)
    expect(await s.acme[route]({ plan: "pro", promotionCode })).toMatchObject({
      status: 400,
      detail: expect.stringContaining("promotion code"),
    });
  expect(s.stripe.sessions.filter(({ status }) => status === "open")).toEqual([]);
});

test("a customer gets its own code among those with the same text", async () => {
  const s = await open();
  await s.pay(s.acme.attach({ pack: "small" }));
  s.stripe.addPromotionCode(promotionCode, {
    percentOff: 25,
    customer: (await s.acme.get()).stripeCustomerId,
  });
  s.stripe.addPromotionCode(promotionCode, { percentOff: 90, customer: s.stripe.addCustomer() });
  expect(await s.pay(s.acme.attach({ plan: "pro", promotionCode }))).toBe(1500);
});

test("a subscriber can repeat its purchase with the code, but no change or top-up ignores one", async () => {
  const s = await open();
  s.stripe.addPromotionCode(promotionCode, { percentOff: 25 });
  await s.pay(s.acme.attach({ plan: "pro", promotionCode }));
  expect(await s.acme.attach({ plan: "pro", promotionCode })).toMatchObject({ outcome: "unchanged" });
  const autoTopUp = { belowUnits: 100, maxPerMonth: 2 };
  for (const choice of [{ plan: "max" }, { plan: "team" }, { pack: "small", autoTopUp }])
    expect(await s.acme.attach({ ...choice, promotionCode })).toMatchObject({
      status: 400,
      errors: [{ path: "promotionCode" }],
    });
  expect(s.stripe.invoices.map(({ total }) => total)).toEqual([1500]);
  expect(await s.acme.get()).toMatchObject({ plan: "pro", nextPlan: null });
});
