import { expect, test } from "vitest";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { RUN_ALL_WORKERS_OPTIONS } from "../../helpers/stripe.ts";
import {
  forTokensFeature,
  day,
  grant,
  hold,
  settle,
  openStory,
  patchPlan,
  refundFirstEvent,
  spendTokens,
  type Step,
  switchToPlan,
} from "./story.ts";

const rollUp: Step = ({ shop }) => shop.backend().advanceMs(2 * MINUTE_MS);
const overdrawn = [grant(500), spendTokens(2000), rollUp];

test.each<[string, string, Step[], number | undefined, string[]]>([
  ["2,000 units on 500 credits", "credits", overdrawn, 1500, ["open"]],
  ["further events", "credits", [...overdrawn, spendTokens(100)], 1600, ["open"]],
  ["less than the latest grant", "credits", [grant(500), spendTokens(600)], 100, []],
  ["a refund", "credits", [...overdrawn, refundFirstEvent], undefined, ["withdrawn"]],
  [
    "a later price",
    "credits",
    [...overdrawn, patchPlan("credits", { currency: "USD", prices: forTokensFeature("0.05") })],
    undefined,
    ["withdrawn"],
  ],
  [
    "an event that spends a job's credits",
    "credits",
    [grant(500), hold(500), spendTokens(500), settle(500)],
    500,
    [],
  ],
  ["a downgrade during a job", "free", [hold(100), switchToPlan("credits"), settle(100)], undefined, []],
  ["usage without any grant", "credits", [spendTokens(1_000_000)], 1_000_000, ["open"]],
  ["less than the limit again, without any grant", "free", [spendTokens(200)], 100, []],
  ["more than a daily quota again", "daily", [spendTokens(401)], 201, ["open"]],
  ["less than a daily quota again", "daily", [spendTokens(400)], 200, []],
  ["an upgrade", "free", [spendTokens(600), rollUp, switchToPlan("big")], 500, ["open"]],
  [
    "an event in the last cycle",
    "credits",
    [grant(500), day(31), rollUp, spendTokens(2000, 29)],
    undefined,
    ["open"],
  ],
  ["a downgrade", "big", [grant(10), spendTokens(2000), switchToPlan("credits")], undefined, []],
  ["usage with a price", "metered", overdrawn, undefined, []],
])("the overdraft and its review after %s", async (_title, plan, steps, units, statuses) => {
  const plans = {
    credits: { limits: forTokensFeature(0) },
    metered: { limits: forTokensFeature(100) },
    daily: {
      limits: forTokensFeature(null),
      caps: [
        { key: "all", units: 10, per: "5h" },
        { key: "quota", units: 200, per: "day", counts: "plan" },
      ],
    },
  };
  const story = await openStory({ plan }, plans, RUN_ALL_WORKERS_OPTIONS);
  for (const step of [...steps, rollUp]) await step(story);
  expect((await story.own("GET /usage")).overdraftUnits).toBe(units);
  expect(
    (await story.shop.operator(`GET /ops/reviews?status=${statuses[0] ?? "open"}`)).reviews,
  ).toMatchObject(statuses.map((status) => ({ kind: "overdraft", status })));
});

test.each([
  [null, [{ kind: "long_overdue" }]],
  [60, []],
])(
  "with overdueBlockDays %s, 30 days of debt open the reviews %j until it is settled",
  async (overdueBlockDays, expected) => {
    const { ok, operator, signUp, stripe, deliver, days, tick, reviews, backend } = await openStripeShop();
    await ok(operator("PUT /ops/settings", { overdueBlockDays }));
    const acme = await signUp();
    stripe.declining.add((await acme.subscribe("pro")).customer);
    await deliver();
    const reviewsAfter = async (count: number) => {
      await days(count);
      await tick(2 * MINUTE_MS);
      await backend.mutation("rollups:wake", {});
      await backend.advanceMs(MINUTE_MS);
      return await reviews();
    };
    await reviewsAfter(31.5);
    expect(await reviewsAfter(28)).toEqual([]);
    expect(await reviewsAfter(3)).toMatchObject(expected);
    await ok(
      operator(`POST /accounts/${(await acme.get()).accountId}/overdue/settle`, { note: "Paid by transfer" }),
    );
    expect(await reviewsAfter(MINUTE_MS / DAY_MS)).toEqual([]);
  },
);

test("setting overdueBlockDays withdraws the reviews of overdue subscribers, and clearing it reopens them", async () => {
  const { ok, operator, signUp, stripe, deliver, days, tick, reviews, backend } = await openStripeShop();
  stripe.declining.add((await (await signUp()).subscribe("pro")).customer);
  await deliver();
  for (const count of [31.5, 31]) {
    await days(count);
    await tick(2 * MINUTE_MS);
    await backend.mutation("rollups:wake", {});
    await backend.advanceMs(MINUTE_MS);
  }
  expect(await reviews()).toEqual([]);
  await ok(operator("PUT /ops/settings", { overdueBlockDays: null }));
  await backend.mutation("rollups:wake", {});
  await backend.advanceMs(MINUTE_MS);
  expect(await reviews()).toMatchObject([{ kind: "long_overdue" }]);
  await ok(operator("PUT /ops/settings", { overdueBlockDays: 7 }));
  expect(await reviews()).toEqual([]);
  await ok(operator("PUT /ops/settings", { overdueBlockDays: null }));
  await backend.mutation("rollups:wake", {});
  await backend.advanceMs(MINUTE_MS);
  expect(await reviews()).toMatchObject([{ kind: "long_overdue" }]);
});
