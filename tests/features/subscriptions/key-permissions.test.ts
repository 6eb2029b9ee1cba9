import { expect, test } from "vitest";
import { successUrl } from "../../helpers/stripe-shop.ts";
import { openSubscriber, type Subscriber } from "./subscriber.ts";

async function correct(s: Subscriber) {
  const [{ id }] = await s.reviews();
  return await s.operator(`POST /ops/reviews/${id}/decide`, { decision: "correct", amount: "10.00" });
}

const ROUTES: [permission: string, call: (s: Subscriber) => Promise<{ detail: string }>][] = [
  ["checkout_sessions_write", (s) => s.acme.checkout({ pack: "small" })],
  ["subscriptions_write", (s) => s.acme.attach({ plan: "max" })],
  ["subscriptions_write", (s) => s.acme.change({ plan: "max" })],
  ["subscriptions_write", (s) => s.acme.cancel()],
  [
    "billing_portal_sessions_write",
    (s) => s.service("POST /customers/acme/billing-portal-sessions", { returnUrl: successUrl }),
  ],
  ["prices_read", (s) => s.operator("POST /plans/pro/stripe-sync")],
  ["subscriptions_read", (s) => s.operator("POST /plans/pro/move-subscribers", {})],
  ["invoices_read", (s) => s.checkAgain()],
  ["invoices_read", correct],
];

test(
  "every route that calls Stripe reports a missing permission or an invalid key as not worth a retry",
  { tags: ["slow"] },
  async () => {
    const s = await openSubscriber();
    await s.use(1000);
    const atMs = s.backend.nowMs();
    await s.renew();
    await s.use(1000, { atMs });
    await s.days(1);
    await s.report();
    for (const [permission, call] of ROUTES) {
      s.stripe.deniedPermissions.add(permission);
      const response = await call(s);
      expect(response).toMatchObject({
        status: 400,
        code: "invalid",
        detail: expect.stringContaining(permission),
      });
      expect(response.detail).not.toContain(s.env.HOLDFAST_STRIPE_KEY);
      s.stripe.deniedPermissions.clear();
    }
    for (const [fault, status] of [
      ["401", 400],
      ["429", 503],
      ["503", 503],
    ] as const) {
      s.stripe.fault = () => fault;
      for (const [, call] of ROUTES) expect(await call(s)).toMatchObject({ status });
    }
  },
);

test("a change that must report usage first names the permission for meter events", async () => {
  const s = await openSubscriber();
  await s.edit("max", { fee: { amount: "20" } });
  s.stripe.deniedPermissions.add("billing_meter_events_write");
  await s.use(2000);
  expect(await s.acme.change({ plan: "max" })).toMatchObject({
    status: 400,
    detail: expect.stringContaining("billing_meter_events_write"),
  });
});
