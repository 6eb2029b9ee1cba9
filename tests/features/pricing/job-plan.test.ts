import { expect, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import {
  day,
  fee,
  hold,
  switchToPlan,
  callOperatorApi,
  runStory,
  setClockBack,
  settle,
  type Step,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  expectUsage,
  spendTokens,
} from "./story.ts";

const flat = (limit: number | null) => ({
  flat: { currency: "USD", ...fee("30"), limits: forTokensFeature(limit) },
});
const during = (...steps: Step[]) => [day(15), hold(50_000), ...steps, settle(50_000)];
const endsOn = (plan: string | null) => ({ plan: "big", nextPlan: { plan, at: "cycle_end" } });
const acrossEnd = (units: number) => [day(30, -10), hold(units), day(30, 10), settle(units)];
const settleLate =
  (usedUnits: number): Step =>
  ({ shop, jobs }) =>
    shop.backend().mutation("gateway:settleLate", {
      serverSecret: SERVER_SECRET,
      keyHash: hashApiKey(shop.secret()),
      onBehalfOf: "own",
      jobId: jobs[0],
      outcome: "completed",
      usedUnits,
    });

const STORIES: Story[] = [
  [
    "a move to a free plan does not make a running job free",
    { plan: "metered" },
    [...during(switchToPlan("free")), expectTotal("2500.00")],
  ],
  [
    "nor does a move that is dated before the job",
    { plan: "metered" },
    [...during(setClockBack, switchToPlan("free")), expectTotal("2500.00")],
  ],
  [
    "nor does a move to a free plan and then to none",
    { plan: "metered" },
    [...during(switchToPlan("free"), switchToPlan(null)), expectTotal("2500.00")],
  ],
  [
    "nor does a cycle restart",
    { plan: "metered" },
    [...during(switchToPlan("free", { restartCycle: true })), expectTotal("2500.00", "2026-11.2")],
  ],
  [
    "nor does a move in the cycle's first millisecond",
    { plan: "metered" },
    [day(30), hold(1000), switchToPlan("free"), settle(1000), expectTotal("50.00", "2026-12")],
  ],
  [
    "nor does a move that is dated in the previous cycle",
    { plan: "metered" },
    [
      day(30),
      hold(1000),
      setClockBack,
      switchToPlan("free"),
      day(30, 1),
      settle(1000),
      expectTotal("50.00", "2026-12"),
    ],
  ],
  [
    "a fee covers a job within its plan's limit",
    { plan: "metered" },
    [...during(switchToPlan("flat")), expectTotal("15.00")],
    flat(50_000),
  ],
  [
    "a fee does not cover a job above its plan's limit",
    { plan: "metered" },
    [...during(switchToPlan("flat")), expectTotal("2515.00")],
    flat(49_999),
  ],
  [
    "an explicit price of 0 is free",
    { plan: "metered" },
    [...during(switchToPlan("zero")), expectTotal("0.00")],
  ],
  [
    "a job that starts after the move is free",
    { plan: "metered" },
    [day(1), switchToPlan("free"), hold(100), settle(100), expectTotal("0")],
  ],
  [
    "a plan that is deleted and created again keeps its earlier price",
    { plan: "metered" },
    [
      ...during(
        switchToPlan(null),
        callOperatorApi("DELETE /plans/metered"),
        callOperatorApi("PUT /plans/metered", { name: "New", limits: {} }),
      ),
      expectTotal("2500.00"),
    ],
  ],
  [
    "a job that outlasts its cycle has that cycle's included units",
    endsOn("starter"),
    [
      spendTokens(5000),
      ...acrossEnd(800),
      expectTotal("200.00"),
      expectTotal("20.00", "2026-12"),
      expectUsage({ included: { units: 1000, usedUnits: 0 } }),
    ],
  ],
  [
    "it pays for what that cycle has already given",
    endsOn("starter"),
    [spendTokens(19_500), ...acrossEnd(800), expectTotal("35.00", "2026-12")],
  ],
  [
    "it has its new plan's included units if those are more",
    { ...endsOn("big"), plan: "starter" },
    [spendTokens(1000), ...acrossEnd(800), expectTotal("200.00", "2026-12")],
  ],
  [
    "usage that misses the lease gets no second allowance",
    endsOn(null),
    [
      spendTokens(20_000),
      day(30, -10),
      hold(800),
      day(30, 900),
      settleLate(800),
      expectTotal("40.00", "2026-12"),
    ],
  ],
  [
    "a fee covers several jobs only up to its plan's limit",
    { plan: "metered" },
    [
      day(15),
      hold(10_000),
      hold(10_000),
      switchToPlan("flat"),
      settle(10_000),
      async ({ jobs }) => jobs.pop(),
      settle(10_000),
      expectTotal("515.00"),
    ],
    flat(10_000),
  ],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));

test("an edit that was deferred before the customer joined changes no payer of a job across the cycle's end", async () => {
  const { operator, service, event, grant, line, jumpTo, ...jobs } = await openPricedProduct(null);
  const plan = { name: "Free", limits: { tokens: 3000 }, included: { tokens: 500 } };
  await operator("PUT /plans/free", plan);
  await jumpTo("2026-11-10T10:00Z");
  await operator("PATCH /plans/free", { includedPerSeat: { tokens: 700 }, effective: "next_cycle" });
  // This overdraft uses up the limit of the plan that follows.
  await event(4000);
  await jumpTo("2026-11-10T11:59:30Z");
  await service("PUT /customers/acme", { plan: "free", seats: 5 });
  await grant("pack", 5000);
  await jumpTo("2026-11-10T11:59:40Z");
  const job = await jobs.hold(2000);
  await jumpTo("2026-11-10T12:00:20Z");
  await jobs.settle(job, 800);
  expect(await line()).toMatchObject({ includedUnits: 0, prepaidUnits: 800 });
});

test.each([
  ["raises its included units", { includedPerSeat: { tokens: 700 } }],
  ["cuts its included units", { included: { tokens: 100 } }],
  ["cuts its limit", { limits: { tokens: 1000 } }],
  ["gives it a price", { currency: "USD", prices: { tokens: "0.05" } }],
])("a job beyond the limit spends the grant that it held, if the next cycle's plan %s", async (_, edit) => {
  const { operator, service, event, grant, line, jumpTo, ...jobs } = await openPricedProduct(null);
  await operator("PUT /plans/free", { name: "Free", limits: { tokens: 3000 }, included: { tokens: 500 } });
  await jumpTo("2026-11-10T10:00Z");
  // This overdraft uses up the limit of the plan that follows.
  await event(4000);
  await jumpTo("2026-11-10T11:59:20Z");
  await service("PUT /customers/acme", { plan: "free", seats: 5 });
  await grant("pack", 5000);
  await jumpTo("2026-11-10T11:59:30Z");
  expect(await operator("PATCH /plans/free", { ...edit, effective: "next_cycle" })).toMatchObject({
    status: 200,
  });
  await jumpTo("2026-11-10T11:59:40Z");
  const job = await jobs.hold(2000);
  await jumpTo("2026-11-10T12:00:20Z");
  await jobs.settle(job, 800);
  expect(await line()).toMatchObject({ includedUnits: 0, prepaidUnits: 800 });
});
