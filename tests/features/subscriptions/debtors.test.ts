import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

/** Opens a shop whose subscriber has just failed to pay $20 for Pro: after a trial of 7 days, or after a paid month. */
async function openDebtor({ isTrial = false, hasPack = false, settings = [] as object[] } = {}) {
  const shop = await openStripeShop();
  const { stripe, ok, operator, days, deliver } = shop;
  for (const each of settings) await ok(operator("PUT /ops/settings", each));
  const acme = await shop.signUp();
  const subscription = await acme.subscribe("pro", isTrial ? { trialDays: 7 } : {});
  if (hasPack) await acme.buy();
  await deliver();
  stripe.declining.add(subscription.customer);
  await days(isTrial ? 7.05 : 31.05);
  let count = 0;
  const start = (units: number) => acme.own("POST /jobs", { key: `j${(count += 1)}`, units });
  const isServed = async () =>
    (await acme.own("POST /jobs/preview", { units: 1_000_000 })).refusal === undefined;
  return { ...shop, acme, subscription, start, isServed };
}

test.each([
  ["a trial", { isTrial: true }, 0],
  ["a trial with a grace period", { isTrial: true, settings: [{ overdueBlockDays: 30 }] }, 0],
  ["a paying subscriber", {}, 14],
  ["a paying subscriber, after another setting was saved", { settings: [{ allowLinkFallbacks: true }] }, 14],
  ["a paying subscriber with a grace period", { settings: [{ overdueBlockDays: 3 }] }, 3],
])("%s is refused after its grace, until it pays", async (_, setup, graceDays) => {
  const { stripe, subscription, backend, days, start, isServed } = await openDebtor(setup);
  const failedAtMs = backend.nowMs();
  await days(Math.max(0, graceDays - 0.01));
  expect(await isServed()).toBe(graceDays > 0);
  await days(0.02);
  const refusal = await start(1);
  expect(refusal).toMatchObject({ status: 402, code: "payment_overdue", debt: { USD: "20" } });
  expect(refusal.detail).toContain("$20.00");
  expect((refusal.blockedSinceMs - failedAtMs) / DAY_MS).toBeCloseTo(graceDays);
  stripe.recover(subscription);
  await days(0);
  expect(await isServed()).toBe(true);
});

test.each([true, false])("with isTrial %s, an explicit null never refuses a debtor", async (isTrial) => {
  const settings = [{ overdueBlockDays: null }, { allowLinkFallbacks: true }];
  const { days, isServed, operator } = await openDebtor({ isTrial, settings });
  await days(20);
  expect([await isServed(), (await operator("GET /ops/settings")).overdueBlockDays]).toEqual([true, null]);
});

test("a trial that has paid once gets the grace period at its next renewal", async () => {
  const { stripe, subscription, days, isServed } = await openDebtor({ isTrial: true });
  stripe.recover(subscription);
  await days(1);
  stripe.declining.add(subscription.customer);
  await days(31);
  expect([subscription.status, await isServed()]).toEqual(["past_due", true]);
});

test("a refused debtor can use its pack once, and none of the unpaid plan's units", async () => {
  const { acme, days, start } = await openDebtor({ hasPack: true });
  await days(15);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 500, remainingUnits: 500 });
  expect(await start(501)).toMatchObject({ code: "payment_overdue" });
  const { job } = await start(200);
  expect(await acme.own(`POST /jobs/${job.id}/extend`, { fence: job.fence, units: 100 })).toMatchObject({
    status: 200,
  });
  expect(await start(201)).toMatchObject({ code: "held_by_running_jobs" });
  await acme.own(`POST /jobs/${job.id}/settle`, { fence: job.fence, outcome: "completed", usedUnits: 300 });
  expect([await acme.use(200, { enforce: true }), await acme.use(1, { enforce: true })]).toEqual([
    "recorded",
    "refused",
  ]);
  expect(await acme.own("GET /usage")).toMatchObject({ prepaidUsedUnits: 500, included: { usedUnits: 0 } });
});

test("a job from before the block keeps its included units, and leaves the pack whole", async () => {
  const { acme, backend, service, client, tick, start } = await openDebtor({ hasPack: true });
  const { url } = await service("POST /customers/acme/portal-sessions", {});
  const { overdue } = await client(new URL(url).hash.slice(1))("GET /portal/usage");
  await tick(overdue.blocksAtMs - 1000 - backend.nowMs());
  const { job } = await start(300);
  await tick(2000);
  await acme.own(`POST /jobs/${job.id}/settle`, { fence: job.fence, outcome: "completed", usedUnits: 300 });
  expect(await acme.own("GET /usage")).toMatchObject({ prepaidUnits: 500, included: { usedUnits: 300 } });
});
