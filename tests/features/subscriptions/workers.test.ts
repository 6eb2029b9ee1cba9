import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { WORKER_BY_NAME, type WorkerName, workerState } from "../../../lib/shared/periodic-workers.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import type { LocalBackend } from "../../helpers/local-backend.ts";
import { openProduct } from "../../helpers/product.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { openSubscriber } from "./subscriber.ts";

async function stateOf(backend: LocalBackend, name: WorkerName): Promise<string> {
  const { runs, nowMs } = await dashboardHelpers(backend).query("health:forOperators");
  return workerState(
    WORKER_BY_NAME[name],
    runs.find((run: { name: string }) => run.name === name),
    nowMs,
  );
}

test.each(["/v1/events", "/v1/subscriptions"])(
  "a daily search that fails at %s shows in health until a retry succeeds",
  async (failing) => {
    const { backend, stripe, tick } = await openStripeShop();
    await tick(DAY_MS);
    expect(await stateOf(backend, "stripeSearch")).toBe("ok");
    stripe.fault = (_, __, path) => (path === failing ? "403" : null);
    await tick(DAY_MS);
    expect(await stateOf(backend, "stripeSearch")).toBe("failed");
    stripe.fault = () => null;
    await tick(HOUR_MS);
    expect(await stateOf(backend, "stripeSearch")).toBe("ok");
  },
);

test(
  "a search that keeps failing is attempted once an hour, on the second day too",
  { tags: ["slow"] },
  async () => {
    const { stripe, tick } = await openStripeShop();
    let attempts = 0;
    stripe.fault = () => (++attempts, "403");
    for (let hour = 0; hour < 48; hour++) await tick(HOUR_MS);
    attempts = 0;
    for (let hour = 0; hour < 5; hour++) await tick(HOUR_MS);
    expect(attempts).toBe(5);
  },
);

test("a failed read of invoices shows in health until a read succeeds", async () => {
  const { backend, stripe, tick, checkAgain } = await openSubscriber();
  expect(await stateOf(backend, "invoiceReader")).toBe("ok");
  await tick(2 * HOUR_MS);
  stripe.fault = () => "403";
  await checkAgain();
  await tick(SECOND_MS);
  // The retry is not due yet, so this run reads nothing.
  await backend.action("billing/invoiceReader:run");
  expect(await stateOf(backend, "invoiceReader")).toBe("failed");
  stripe.fault = () => null;
  await tick(2 * MINUTE_MS);
  expect(await stateOf(backend, "invoiceReader")).toBe("ok");
});

test("another customer's successful read does not hide a failure", async () => {
  const { backend, stripe, tick, checkAgain, signUp, ok, operator, deliver } = await openSubscriber();
  const other = await signUp("other");
  await ok(other.put({ stripeCustomerId: (await other.subscribe("pro")).customer }));
  await deliver();
  await tick(2 * HOUR_MS);
  stripe.fault = () => "403";
  await checkAgain();
  await tick(SECOND_MS);
  stripe.fault = () => null;
  await ok(operator(`POST /accounts/${other.accountId}/invoices/check`));
  expect(await stateOf(backend, "invoiceReader")).toBe("failed");
  await tick(2 * MINUTE_MS);
  expect(await stateOf(backend, "invoiceReader")).toBe("ok");
});

test.each([
  ["without Stripe", openProduct],
  ["without subscribers", openStripeShop],
])("Stripe's workers stay healthy %s", async (_, open) => {
  const { backend } = await open();
  for (let day = 0; day < 3; day++) {
    backend.clock.setMs(backend.nowMs() + DAY_MS);
    await backend.engine.settled();
    expect([await stateOf(backend, "stripeSearch"), await stateOf(backend, "invoiceReader")]).toEqual([
      "ok",
      "ok",
    ]);
  }
});
