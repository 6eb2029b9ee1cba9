import { expect, test } from "vitest";
import {
  day,
  resolveLateReview,
  patchPlan,
  fee,
  hold,
  switchToPlan,
  openStory,
  refund,
  refundFirstEvent,
  runStory,
  settle,
  type Step,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  expectUsage,
  spendTokens,
  updateCustomer,
} from "./story.ts";

const starter = { plan: "starter" };
const given = (usedUnits: number) => expectUsage({ included: { usedUnits } });
const refundJob: Step = ({ shop, jobs }) =>
  shop.service("POST /usage/refunds", { jobId: jobs[0] }, { "holdfast-customer": "own" });

const include = (units: number) => updateCustomer({ included: forTokensFeature(units) });
/** Leaves 400 units of overage, and 1,000 unspent included units. */
const raised = [spendTokens(1000), spendTokens(400), include(2000)];
const perDay = (units: number) => ({ includedPerDay: forTokensFeature(units) });
const daily = { currency: "USD", limits: forTokensFeature(null), prices: forTokensFeature("0.05") };

const STORIES: Story[] = [
  [
    "overage from before the included units stays billed",
    starter,
    [...raised, spendTokens(500), refund(2), expectTotal("40.00"), given(1000)],
  ],
  [
    "only later overage goes",
    starter,
    [
      ...raised,
      spendTokens(1000),
      spendTokens(100),
      refund(2),
      expectTotal("40.00"),
      refund(3),
      expectTotal("40.00"),
      given(1000),
    ],
  ],
  [
    "a refund of the earlier overage leaves the later overage to be removed",
    starter,
    [...raised, spendTokens(500), spendTokens(900), refund(1), refund(2), expectTotal("20.00")],
  ],
  [
    "later overage on another plan does not take the place of the earlier overage",
    starter,
    [
      ...raised,
      spendTokens(1000),
      switchToPlan("metered"),
      spendTokens(100),
      refund(2),
      expectTotal("45.00"),
      refund(3),
      expectTotal("40.00"),
    ],
  ],
  [
    "later usage without a price does not take the place of the earlier overage",
    starter,
    [
      ...raised,
      spendTokens(1000),
      patchPlan("starter", { prices: forTokensFeature(null) }),
      spendTokens(100),
      refund(2),
      expectTotal("40.00"),
      refund(3),
      expectTotal("40.00"),
    ],
  ],
  [
    "later overage that a review has written off cannot be removed again",
    starter,
    [
      ...raised,
      spendTokens(1000),
      spendTokens(50),
      day(31),
      spendTokens(100, 20),
      resolveLateReview("write_off"),
      spendTokens(30, 20),
      refund(2),
      expectTotal("40.00"),
      refund(4),
      expectTotal("40.00"),
    ],
  ],
  [
    "a refund of written-off overage leaves the other overage to be removed",
    starter,
    [
      ...raised,
      spendTokens(1000),
      spendTokens(50),
      day(31),
      spendTokens(100, 20),
      resolveLateReview("write_off"),
      refund(4),
      expectTotal("42.50"),
      refund(2),
      expectTotal("40.00"),
    ],
  ],
  [
    "carried-over usage stays billed after a refund of earlier late usage, until it is refunded itself",
    starter,
    [
      spendTokens(1000),
      day(31),
      spendTokens(400, 20),
      refund(0),
      spendTokens(900, 20),
      resolveLateReview("carry_over"),
      refund(1),
      expectTotal("35.00", "2026-12"),
      refund(2),
      expectTotal("20.00", "2026-12"),
    ],
  ],
  [
    "daily units return to their day if its overage has another price",
    { plan: "daily" },
    [
      spendTokens(100),
      switchToPlan("free"),
      patchPlan("daily", { prices: forTokensFeature("0.04") }),
      switchToPlan("daily"),
      spendTokens(100),
      refund(0),
      spendTokens(100),
      expectTotal("4.00"),
    ],
    { daily: { ...daily, ...perDay(100) } },
  ],
  [
    "nor do they then pay for another day's overage at their own price",
    { plan: "daily" },
    [
      day(2),
      spendTokens(100),
      spendTokens(200, 1),
      switchToPlan("free"),
      patchPlan("daily", { prices: forTokensFeature("0.04") }),
      switchToPlan("daily"),
      spendTokens(100),
      refund(0),
      spendTokens(100),
      expectTotal("9.00"),
    ],
    { daily: { ...daily, ...perDay(100) } },
  ],
  [
    "each raise of the included units keeps the overage before it",
    starter,
    [
      ...raised,
      spendTokens(1000),
      spendTokens(100),
      include(3000),
      spendTokens(600),
      refund(4),
      expectTotal("45.00"),
      refund(2),
      expectTotal("40.00"),
      spendTokens(2200),
      refund(3),
      expectTotal("50.00"),
    ],
  ],
  [
    "the day's overage from before a raise of the daily units stays billed",
    { plan: "daily" },
    [
      spendTokens(700),
      patchPlan("daily", perDay(1000)),
      spendTokens(300),
      refund(1),
      expectTotal("10.00"),
      day(1),
      spendTokens(1100),
      expectTotal("15.00"),
    ],
    { daily: { ...daily, ...perDay(500) } },
  ],
  [
    "billable units go first",
    starter,
    [spendTokens(1000), spendTokens(900), refundFirstEvent, expectTotal("20.00"), given(900)],
  ],
  [
    "only as many as are refunded",
    starter,
    [spendTokens(300), spendTokens(1600), refundFirstEvent, expectTotal("50.00"), given(1000)],
  ],
  [
    "a refund of the other event then returns included units",
    starter,
    [
      spendTokens(1000),
      spendTokens(900),
      refundFirstEvent,
      refund(1),
      expectTotal("20.00"),
      given(0),
      spendTokens(1100),
      expectTotal("25.00"),
    ],
  ],
  [
    "an edit of the plan does not divide the line",
    starter,
    [
      spendTokens(1000),
      patchPlan("starter", fee("10")),
      spendTokens(900),
      refundFirstEvent,
      expectTotal("20.00"),
      refund(1),
      expectTotal("20.00"),
    ],
  ],
  [
    "another plan's units stay billed",
    starter,
    [spendTokens(1000), switchToPlan("metered"), spendTokens(900), refundFirstEvent, expectTotal("65.00")],
  ],
  [
    "a closed cycle",
    starter,
    [spendTokens(1000), spendTokens(900), day(31), refundFirstEvent, expectTotal("20.00")],
  ],
  [
    "a credit that was carried over is not given again",
    starter,
    [
      spendTokens(1000),
      spendTokens(900),
      day(31),
      spendTokens(3000),
      refund(1),
      resolveLateReview("carry_over"),
      refundFirstEvent,
      expectTotal("65.00"),
      expectTotal("75.00", "2026-12"),
    ],
  ],
  [
    "a write-off of other usage does not make the line negative",
    starter,
    [
      spendTokens(1000),
      spendTokens(300),
      day(31),
      spendTokens(600, 20),
      resolveLateReview("write_off"),
      refundFirstEvent,
      expectTotal("20.00"),
      refund(1),
      expectTotal("20.00"),
      refund(2),
      expectTotal("20.00"),
    ],
  ],
  [
    "nor does a correction that gives the two events different prices",
    starter,
    [
      spendTokens(1000),
      day(1),
      patchPlan("starter", { prices: forTokensFeature("5") }),
      spendTokens(900),
      refundFirstEvent,
      patchPlan("starter", { prices: null, correct: true }),
      expectTotal("20.00"),
    ],
  ],
  [
    "units that cost nothing leave the included ones unspent",
    starter,
    [spendTokens(1000), spendTokens(900), refundFirstEvent, given(0)],
    { starter: { prices: forTokensFeature("0") } },
  ],
  [
    "also if the customer was then corrected to a plan with a price",
    {},
    [
      day(1),
      switchToPlan("starter"),
      spendTokens(1000),
      spendTokens(900),
      switchToPlan("big", { correct: true }),
      refundFirstEvent,
      given(0),
    ],
    { starter: { prices: {} } },
  ],
  [
    "this cycle's included units do not pay for a job of the previous one",
    starter,
    [
      spendTokens(1000),
      day(30, -10),
      hold(100),
      day(30, 10),
      settle(100),
      spendTokens(1000),
      spendTokens(40),
      refund(1),
      expectTotal("25.00", "2026-12"),
      given(40),
      refundJob,
      expectTotal("20.00", "2026-12"),
    ],
  ],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));

test("a repeated refund reports what the first one returned", async () => {
  const story = await openStory(starter);
  for (const step of [spendTokens(1000), spendTokens(900)]) await step(story);
  const send = () =>
    story.shop.service("POST /usage/refunds", { eventKey: story.events[0] }, { "holdfast-customer": "own" });
  const returned = { refundedUnits: 1000, units: 900, includedUnits: 100 };
  expect(await send()).toMatchObject({ refund: returned, replayed: false });
  expect(await send()).toMatchObject({ refund: returned, replayed: true });
});
