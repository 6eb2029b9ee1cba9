import { expect } from "vitest";
import { DAY_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import type { StripeOptions } from "../../helpers/stripe.ts";
import { buildOnce } from "../../helpers/templates.ts";
import { NOW, openShop } from "./shop.ts";

/*
 * A story is a list of test steps for one customer. The customer is created on 1 November at midnight, so its first
 * cycle has 30 days.
 */

const START_MS = Date.UTC(2026, 10, 1);
export const msOfDay = (days: number) => START_MS + days * DAY_MS;
export const dateOfDay = (days: number) => new Date(msOfDay(days)).toISOString();
export const forTokensFeature = <Value>(value: Value) => ({ tokens: value });
export const fee = (amount: string, perSeat?: boolean) => ({ fee: { amount, perSeat } });
export const FROM_NEXT_CYCLE = { effective: "next_cycle" };
export const CORRECT_FEE = { correctFee: true };
export const CORRECT_MISTAKE = { correct: true };

const metered = { currency: "USD", limits: forTokensFeature(null), prices: forTokensFeature("0.05") };
const PLANS = {
  free: { limits: forTokensFeature(100) },
  metered,
  starter: { ...metered, ...fee("20"), included: forTokensFeature(1000) },
  big: { ...metered, ...fee("200"), included: forTokensFeature(20_000) },
  team: { ...metered, ...fee("19", true), includedPerSeat: forTokensFeature(1000) },
};

async function savePlans(plans: Record<string, object>) {
  const shop = await openShop({});
  const usual: Record<string, object> = PLANS;
  for (const key of Object.keys({ ...usual, ...plans }))
    await shop.put(key, { ...usual[key], ...plans[key] });
  await shop.pass(START_MS - shop.now());
  return await shop.save();
}

/** Opens a shop and creates the story's customer. `plans` adds plans, or adds fields to the default plans. */
export async function openStory(
  customer: object,
  plans: Record<string, object> = {},
  options: StripeOptions = {},
) {
  const shop = await openShop(
    {},
    { ...options, saved: await buildOnce(["story", plans], () => savePlans(plans)) },
  );
  const { accountId } = (await shop.service("PUT /customers/own", customer)).customer;
  const statement = (cycle = "2026-11") =>
    shop.operator(`GET /accounts/${accountId}/statement?cycle=${cycle}`);
  return { shop, accountId, statement, own: shop.as("own"), jobs: [] as string[], events: [] as string[] };
}

export type Step = (story: Awaited<ReturnType<typeof openStory>>) => Promise<unknown>;
export type Story = [title: string, customer: object, steps: Step[], plans?: Record<string, object>];

export async function runStory([, customer, steps, plans]: Story) {
  const story = await openStory(customer, plans);
  for (const step of steps) await step(story);
}

/** Converts stories to `[title, story]` rows for `test.each`. */
export const toTestRows = (stories: Story[]) => stories.map((story) => [story[0], story] as const);

/** Moves the clock to this many days and seconds after the customer's creation. */
export const day =
  (days: number, seconds = 0): Step =>
  ({ shop }) =>
    shop.pass(msOfDay(days) + seconds * SECOND_MS - shop.now());
export const setClockBack: Step = async ({ shop }) => shop.setClockBack();
export const callOperatorApi =
  (request: string, body?: object, expected: object = {}): Step =>
  async ({ shop }) =>
    expect(await shop.operator(request, body)).toMatchObject({ status: 200, ...expected });
export const patchPlan = (plan: string, fields: object, expected?: object) =>
  callOperatorApi(`PATCH /plans/${plan}`, { ...NOW, ...fields }, expected);
export const updateCustomer =
  (fields: object, expected: object = {}): Step =>
  async ({ shop }) =>
    expect(await shop.service("PUT /customers/own", fields)).toMatchObject({ status: 200, ...expected });
export const switchToPlan = (plan: string | null, fields: object = {}) => updateCustomer({ plan, ...fields });
export const deleteCustomer: Step = async ({ shop }) =>
  expect(await shop.service("DELETE /customers/own")).toMatchObject({ status: 200 });
export const spendTokens =
  (units: number, onDay?: number): Step =>
  async ({ shop, events }) =>
    events.push(await shop.use(units, onDay === undefined ? {} : { atMs: msOfDay(onDay) }, "own"));
export const refund =
  (index: number): Step =>
  ({ shop, events }) =>
    shop.refund(events[index]!, "own");
export const refundFirstEvent = refund(0);
export const resolveLateReview =
  (decision: string): Step =>
  async ({ shop }) =>
    expect(await shop.decide(decision)).toMatchObject({ status: 200 });
export const grant =
  (units: number): Step =>
  ({ shop }) =>
    shop.service("PUT /customers/own/grants/pack", { units });
export const hold =
  (units: number): Step =>
  async ({ own, jobs }) =>
    jobs.push((await own("POST /jobs", { key: `j${jobs.length}`, units })).job.id);
export const settle =
  (usedUnits: number): Step =>
  async ({ own, jobs }) =>
    expect(await own(`POST /jobs/${jobs.at(-1)}/settle`, { outcome: "completed", usedUnits })).toMatchObject({
      job: { usedUnits },
    });

export const expectTotal =
  (amount: string, cycle?: string): Step =>
  async ({ statement }) =>
    expect((await statement(cycle)).total).toBe(amount);
export const expectUsage =
  (expected: object): Step =>
  async ({ own }) =>
    expect(await own("GET /usage")).toMatchObject(expected);
export const expectIncluded = (units: number) => expectUsage({ included: { units } });
export const refusalMatching = (cause: RegExp, status = 400) => ({
  status,
  detail: expect.stringMatching(cause),
});
export const withWarnings = (...codes: string[]) => ({ warnings: codes.map((code) => ({ code })) });
/** Matches a plan's save whose answer has a sentence like `text`. */
export const answering = (text: RegExp) => ({
  effects: expect.arrayContaining([expect.objectContaining({ message: expect.stringMatching(text) })]),
});
