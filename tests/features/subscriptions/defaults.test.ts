// The defaults that need Stripe. ../pricing/defaults.test.ts has the others.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import {
  openEmptyShop,
  openStripeShop,
  PLANS,
  type StripeShop,
  successUrl,
} from "../../helpers/stripe-shop.ts";

test.each([
  [{}, "active"],
  [{ firstTrialOnly: false }, "trialing"],
])("a second Checkout with a trial and %j is %s", async (option, status) => {
  const { signUp, stripe, deliver } = await openStripeShop();
  const acme = await signUp();
  const first = await acme.subscribe("pro", { trialDays: 14 });
  await deliver();
  stripe.cancel(first);
  await deliver();
  expect((await acme.subscribe("pro", { trialDays: 14, ...option })).status).toBe(status);
});

test("a higher fee is on sale without a sync, and a subscriber keeps its own", async () => {
  const { signUp, operator, deliver, tick } = await openStripeShop();
  const feeOf = async (id: string) => (await (await signUp(id)).subscribe("pro")).items.data[0]!;
  const early = await feeOf("early");
  await deliver();
  await operator("PATCH /plans/pro", { fee: { amount: "30" } });
  await tick(2 * SECOND_MS);
  expect([early, await feeOf("late")].map(({ price }) => price.unit_amount_decimal)).toEqual([
    "2000",
    "3000",
  ]);
});

test("a sync that fails opens a review, which its retry withdraws", async () => {
  const { operator, stripe, tick, reviews, priceIds } = await openStripeShop();
  const [before, { fetch }] = [await priceIds("pro"), stripe];
  Object.assign(stripe, { fetch: async () => Response.json({ error: { message: "No" } }, { status: 403 }) });
  await operator("PATCH /plans/pro", { fee: { amount: "30" } });
  await tick(2 * SECOND_MS);
  expect(await reviews()).toMatchObject([{ kind: "stripe_sync_failed" }]);
  Object.assign(stripe, { fetch });
  await tick(5 * MINUTE_MS);
  expect([await reviews(), (await priceIds("pro")).length]).toEqual([[], before.length + 1]);
});

test("automatic top-up ends with the subscription, and a new consent starts it again", async () => {
  const { signUp, stripe, deliver, tick } = await openStripeShop();
  const acme = await signUp();
  const subscription = await acme.subscribe("pro");
  await deliver();
  await acme.agree();
  await deliver();
  stripe.cancel(subscription);
  await deliver();
  await acme.use(550);
  await tick(HOUR_MS);
  expect([(await acme.get()).autoTopUp, await acme.grants()]).toMatchObject([
    { status: "stopped", reason: "subscription_ended" },
    [500],
  ]);
  await acme.agree();
  await deliver();
  await tick(HOUR_MS);
  expect((await acme.get()).autoTopUp).toMatchObject({ status: "active" });
});

const PRORATED = { prorateIncluded: undefined };
const LIST = {
  pro: { ...PLANS.pro, ...PRORATED, included: { tokens: 2000 } },
  max: { ...PLANS.max, ...PRORATED },
  team: { ...PLANS.team, ...PRORATED },
};

/** Subscribes in Stripe alone, and links the customer 20 days later. */
async function linkLate(shop: StripeShop, plan: string, quantity: number, fields: object) {
  const { ok, operator, service, stripe, backend } = shop;
  await ok(operator("PUT /price-list", { plans: LIST }));
  const [customer, cycleAnchor] = [stripe.addCustomer(), new Date(backend.nowMs()).toISOString()];
  const [fee, usage] = await shop.priceIds(plan);
  stripe.subscribe(customer, [{ price: fee!, quantity }, { price: usage! }]);
  await shop.days(20);
  await ok(service("PUT /customers/acme", { stripeCustomerId: customer, cycleAnchor, ...fields }));
  await shop.days(0.01);
  return async () => (await shop.client(shop.secret, "acme")("GET /usage")).included.units;
}

test.each([
  ["pro", 1, {}, 2000],
  ["pro", 1, { plan: "pro" }, 2000],
  ["pro", 1, { plan: "free" }, 2000],
  ["pro", 1, { plan: "pro", paidInFull: true }, 2000],
  ["team", 5, {}, 500],
  ["team", 5, { plan: "team" }, 500],
])(
  "a subscriber of %s × %i that is linked mid-period with %j gets %i units",
  async (plan, quantity, fields, units) => {
    const includedUnits = await linkLate(await openStripeShop(), plan, quantity, fields);
    expect(await includedUnits()).toBe(units);
  },
);

test("its upgrade in that period is still prorated", async () => {
  const shop = await openStripeShop();
  const includedUnits = await linkLate(shop, "pro", 1, {});
  await shop.ok(shop.service("PUT /customers/acme/subscription", { plan: "max" }));
  await shop.deliver();
  // 10.99 of 31 days are left: 2,000 + 3,000 × 10.99 / 31 = 3,063.5.
  expect(await includedUnits()).toBe(3064);
});

test(
  "the guide's credits, edited over three months, serve and bill only what was sold",
  { tags: ["slow"] },
  async () => {
    const { operator, service, stripe, ok, deliver, days, tick, client, secret, reviews } =
      await openEmptyShop();
    const guide = readFileSync(join(import.meta.dirname, "../../../docs/credits.md"), "utf8");
    const source = /```js\n(const CREDIT.*?)```/s.exec(guide)![1]!;
    const list = structuredClone(
      (await import(`data:text/javascript,${encodeURIComponent(source)}`)).default,
    );
    const push = async () => expect(await operator("PUT /price-list", list)).toMatchObject({ status: 200 });
    await push();
    await ok(operator("POST /plans/pro/stripe-sync"));

    let count = 0;
    /** Returns how many images the customer can make. */
    const makeImages = async (id: string) => {
      const events = Array.from({ length: 99 }, () => ({
        key: `e${count++}`,
        kind: "image",
        count: 1,
        enforce: true,
      }));
      const { results } = await client(secret, id)("POST /usage/events", { events });
      return results.filter(({ status }: { status: string }) => status === "recorded").length;
    };
    const subscribe = async (id: string) => {
      await ok(service(`POST /customers/${id}`, {}));
      const sale = { plan: "pro", successUrl };
      stripe.complete((await ok(service(`POST /customers/${id}/checkout-sessions`, sale))).id);
      await deliver();
    };

    await ok(service("POST /customers/visitor", {}));
    await subscribe("early");
    expect(await service("PUT /customers/early/grants/gift", { units: 100 })).toMatchObject({ status: 400 });
    // The fee rises, and buys fewer credits. The subscriber has paid for 2,000 this month.
    Object.assign(list.plans.pro, { fee: { amount: "25" }, included: { credits: 1_600_000 } });
    await ok(operator("PUT /price-list", list));
    await tick(2 * SECOND_MS);
    await ok(operator("POST /plans/pro/move-subscribers"));
    await deliver();
    expect([await makeImages("visitor"), await makeImages("early")]).toEqual([2, 50]);

    await days(32);
    await subscribe("late");
    list.kinds.image.units = 50_000;
    await push();
    expect([await makeImages("early"), await makeImages("late")]).toEqual([32, 32]);

    await days(32);
    await push();
    expect([await makeImages("visitor"), await makeImages("early")]).toEqual([2, 32]);
    await days(1);
    expect([stripe.invoices.map(({ total }) => total).toSorted((a, b) => a - b), await reviews()]).toEqual([
      [2000, 2500, 2500, 2500, 2500],
      [],
    ]);
  },
);
