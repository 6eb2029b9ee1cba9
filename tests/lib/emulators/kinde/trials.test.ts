import { expect, onTestFinished, test } from "vitest";
import { addCustomer, controlCaller, machineCaller } from "./calls.ts";
import { catalogueWithTrial, openEmulator } from "./emulator-server.ts";

const METER = "/api/v1/billing/meter_usage";
const day = (time: string | null): string | null => time && new Date(time).toISOString().slice(5, 10);

/** The customer signs up for Pro on 5 October. */
async function openTrial(trialDays: number, env: Record<string, string> = {}) {
  const emulator = await openEmulator({ env, catalogue: catalogueWithTrial(trialDays) });
  onTestFinished(() => emulator.close());
  const customer = await addCustomer(emulator.url, "grace@example.com", "customer_pro_plan");
  const call = await machineCaller(emulator.url);
  async function periodOn(date: string) {
    emulator.moveTo(`2026-${date}T09:00:00Z`);
    const { json } = await call(`/api/v1/billing/agreements?customer_id=${customer.customerId}`);
    return [day(json.agreements[0].current_period_start), day(json.agreements[0].current_period_end)];
  }
  return { emulator, customer, call, periodOn };
}

test.each([
  ["trial", ["10-05", "10-19"]],
  ["month", ["10-05", "11-05"]],
  ["none", [null, null]],
])("a trial shown as %s has its own total, and the months count from its end", async (shown, period) => {
  const { customer, call, periodOn } = await openTrial(14, { KINDE_EMULATOR_TRIAL_PERIOD: shown });
  const meter = { customer_agreement_id: customer.agreementId, billing_feature_code: "tokens" };
  const add = async () =>
    (await call(METER, { ...meter, meter_value: "7", meter_type_code: "delta" })).json.current_usage;
  expect(await add()).toBe(7);
  expect(await periodOn("10-18")).toEqual(period);
  expect(await add()).toBe(14);
  expect(await periodOn("10-19")).toEqual(["10-19", "11-19"]);
  expect(await add()).toBe(7);
});

test("a trial of 60 days is one period", async () => {
  const { periodOn } = await openTrial(60);
  expect(await periodOn("11-20")).toEqual(["10-05", "12-04"]);
});

test.each([
  ["same_cycle", "10-10", ["10-10", "11-10"]],
  ["same_cycle", "10-25", ["10-19", "11-19"]],
  ["new_cycle", "10-25", ["10-25", "11-25"]],
])("with %s, choosing the plan again on %s gives no second trial", async (reading, date, period) => {
  const { emulator, customer, periodOn } = await openTrial(14, { KINDE_EMULATOR_PLAN_CHANGE: reading });
  await periodOn(date);
  await controlCaller(emulator.url)(`/control/users/${customer.userId}/plan`, {
    planKey: "customer_pro_plan",
  });
  expect(await periodOn(date)).toEqual(period);
});
