import { expect, test } from "vitest";
import { quotaWarning } from "../../../app/app/quota-warning.ts";
import type { Doc } from "../../../convex/_generated/dataModel";
import { featureBlockOf } from "../../../lib/rules/dashboard/blocks.ts";
import { refusalText } from "../../../lib/rules/gate/refusal-text.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripeShop, PLANS as SOLD } from "../../helpers/stripe-shop.ts";
import {
  answering,
  updateCustomer,
  day,
  resolveLateReview,
  deleteCustomer,
  patchPlan,
  fee,
  grant,
  hold,
  FROM_NEXT_CYCLE,
  switchToPlan,
  msOfDay,
  openStory,
  callOperatorApi,
  refund,
  refusalMatching,
  CORRECT_MISTAKE,
  runStory,
  settle,
  type Step,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  expectUsage,
  spendTokens,
  withWarnings,
} from "./story.ts";

const perDay = (units: number) => ({ includedPerDay: forTokensFeature(units) });
const unlimited = { limits: forTokensFeature(null) };
const capped = { ...unlimited, ...perDay(5), maxOverage: forTokensFeature(0) };
const paid = { ...unlimited, currency: "USD", prices: forTokensFeature("1"), ...perDay(10) };
const PLANS = {
  credits: { ...capped, included: forTokensFeature(100) },
  rolling: { ...capped, included: forTokensFeature(100), rollover: forTokensFeature(1) },
  capped,
  cappedTwin: capped,
  paid,
  twin: paid,
  mixed: { ...paid, included: forTokensFeature(100) },
  large: { ...paid, ...fee("30"), ...perDay(50) },
  edge: { ...paid, ...fee("5"), ...perDay(10_000), prices: forTokensFeature("0.000011") },
};
const on = (plan: string) => ({ plan });
const free = (freeUnits: number) => expectUsage({ freeUnits });
const today = (units: number, usedUnits: number) =>
  expectUsage({ included: { today: { units, usedUnits } } });
const restart =
  (plan: string): Step =>
  async (story) => {
    await switchToPlan(plan, { restartCycle: true })(story);
    await expectUsage({ cycle: { startMs: story.shop.now() } })(story);
  };
const ownEvent =
  (units: number, atMs: number): Step =>
  async ({ shop, accountId }) => {
    const { secret } = await shop.operator(`POST /accounts/${accountId}/keys`);
    expect(await shop.event(units, { atMs }, shop.client(secret))).toMatchObject({ status: "recorded" });
  };
const refusal =
  (units: number, resetsAtMs: number | undefined): Step =>
  async ({ shop, own }) => {
    const result = await shop.event(units, { enforce: true }, own);
    expect([result.refusal.code, result.refusal.resetsAtMs]).toEqual(["limit_reached", resetsAtMs]);
  };

const STORIES: Story[] = [
  [
    "daily units are used first, and renew at midnight",
    on("credits"),
    [
      free(105),
      spendTokens(45),
      expectUsage({
        freeUnits: 60,
        included: { units: 100, usedUnits: 40, today: { units: 5, usedUnits: 5, resetsAtMs: msOfDay(1) } },
      }),
      day(1, -1),
      free(60),
      day(1),
      free(65),
      day(9),
      free(65),
    ],
  ],
  ["daily units do not roll over", on("rolling"), [spendTokens(45), day(30), free(165)]],
  [
    "daily units take nothing from what rolls over",
    on("rolling"),
    [
      spendTokens(5),
      day(1),
      spendTokens(5),
      day(30),
      expectUsage({ included: { units: 200, rolledUnits: 100 } }),
    ],
  ],
  [
    "daily units do not count as spent rolled units",
    on("rolling"),
    [
      day(31),
      spendTokens(25),
      updateCustomer(on("credits"), { warnings: [{ message: expect.stringMatching(/loses 80 /) }] }),
      free(100),
    ],
  ],
  ["usage beyond the day's units is billed", on("edge"), [day(3), spendTokens(200_000), expectTotal("7.09")]],
  [
    "the statement counts daily units as included",
    on("paid"),
    [
      spendTokens(14),
      day(1),
      spendTokens(3),
      async ({ statement }) =>
        expect((await statement()).lines).toMatchObject([{ units: 4, includedUnits: 13 }]),
    ],
  ],
  [
    "the projection expects daily units on each remaining day",
    on("paid"),
    [
      ...[0, 1, 2].flatMap((number) => [day(number), spendTokens(12)]),
      day(3),
      async ({ statement }) => expect((await statement()).projectedAmount).toBe("60"),
    ],
  ],
  ["seats do not multiply daily units", { plan: "paid", seats: 4 }, [spendTokens(40), expectTotal("30.00")]],
  ["a day on the plan is not prorated", on("free"), [day(29.9), switchToPlan("rolling"), today(5, 0)]],
  [
    "a customer's own included units leave daily ones",
    { plan: "credits", included: forTokensFeature(7) },
    [free(12)],
  ],
  [
    "daily units are part of the limit",
    on("paid"),
    [
      patchPlan("paid", { limits: forTokensFeature(15) }),
      spendTokens(10),
      day(1),
      free(5),
      spendTokens(5),
      refusal(1, undefined),
      expectTotal("0.00"),
    ],
  ],
  [
    "daily units pay before grants",
    on("paid"),
    [
      grant(100),
      spendTokens(14),
      day(1),
      spendTokens(10),
      expectUsage({ prepaidUnits: 96 }),
      expectTotal("0.00"),
    ],
  ],
  [
    "overage stays capped while each day renews",
    on("paid"),
    [
      patchPlan("paid", { maxOverage: forTokensFeature(20) }),
      spendTokens(30),
      free(0),
      day(1),
      free(10),
      spendTokens(10),
      expectTotal("20.00"),
    ],
  ],
  ["usage beyond the limit does not block the next day", on("capped"), [spendTokens(500), day(1), free(5)]],
  [
    "a refusal names midnight if the request fits then",
    on("capped"),
    [
      expectUsage({ included: { units: 0 } }),
      spendTokens(5),
      refusal(5, msOfDay(1)),
      refusal(6, undefined),
      expectUsage({ limitResetsAtMs: msOfDay(1) }),
    ],
  ],
  [
    "on a cycle's last day, a refusal does not name midnight if the request never fits",
    on("capped"),
    [day(29.5), spendTokens(3), refusal(5, msOfDay(30)), refusal(6, undefined)],
  ],
  [
    "a refusal does not name midnight if a new cycle renews the limit sooner",
    { plan: "capped", cycleAnchor: "2026-10-05T12:00:00Z", limits: forTokensFeature(5) },
    [spendTokens(5), day(4.2), refusal(1, undefined), day(4.6), free(5)],
  ],

  [
    "the service's backdated event uses its own day",
    on("paid"),
    [day(2), spendTokens(12, 0.5), today(10, 0), spendTokens(1, 0.6), expectTotal("3.00")],
  ],
  [
    "a customer's key gets no daily units for an earlier day",
    on("paid"),
    [day(2), ownEvent(8, msOfDay(0.5)), today(10, 0), expectTotal("8.00")],
  ],
  [
    "a customer's key can date an event earlier today",
    on("paid"),
    [day(2.5), ownEvent(8, msOfDay(2.1)), today(10, 8)],
  ],
  [
    "an event that is in transit at midnight keeps its day",
    on("paid"),
    [day(1, 2), ownEvent(8, msOfDay(1) - 1), today(10, 0), expectTotal("0.00")],
  ],

  [
    "a job uses the day of its settlement",
    on("capped"),
    [day(1, -10), hold(5), free(0), day(1, 10), free(0), settle(4), today(5, 4)],
  ],
  [
    "a repeated settlement takes nothing from the next day",
    on("capped"),
    [day(1, -10), hold(5), settle(5), day(1, 10), settle(5), today(5, 0), free(5)],
  ],
  [
    "a job that outlasts its cycle uses that cycle's last day",
    on("paid"),
    [
      day(30, -10),
      spendTokens(4),
      hold(9),
      day(30, 10),
      settle(9),
      today(10, 0),
      expectTotal("3.00", "2026-12"),
    ],
  ],
  [
    "a later plan gives nothing for the last day of a job's cycle",
    on("paid"),
    [day(30, -10), hold(40), day(30, 10), switchToPlan("large"), settle(40), expectTotal("60.00", "2026-12")],
  ],
  [
    "a job that fits the new plan's daily units is not billed under the old plan",
    on("metered"),
    [hold(5), switchToPlan("fixed"), settle(5), expectTotal("10.00")],
    { fixed: { ...capped, currency: "USD", ...fee("10") } },
  ],

  [
    "a refund on a later day returns only the cycle's units",
    on("credits"),
    [spendTokens(45), day(1), refund(0), free(105)],
  ],
  [
    "a refund on the same day returns the daily units",
    on("credits"),
    [spendTokens(45), refund(0), free(105), today(5, 0)],
  ],
  [
    "a repeated refund returns the daily units once",
    on("capped"),
    [
      spendTokens(5),
      refund(0),
      spendTokens(5),
      async ({ own, events }) =>
        expect(await own("POST /usage/refunds", { eventKey: events[0] })).toMatchObject({ replayed: true }),
      today(5, 5),
    ],
  ],
  [
    "the day's other usage keeps the daily units of a refund",
    on("credits"),
    [
      spendTokens(4),
      spendTokens(3),
      refund(0),
      expectUsage({ included: { usedUnits: 0, today: { usedUnits: 3 } } }),
    ],
  ],
  [
    "refunded daily units pay for the overage of their day",
    on("paid"),
    [
      spendTokens(10),
      spendTokens(13),
      day(1),
      refund(0),
      expectTotal("3.00"),
      refund(1),
      expectTotal("0.00"),
      today(10, 0),
    ],
  ],
  [
    "refunded daily units do not pay for another day",
    on("paid"),
    [
      spendTokens(10),
      day(1),
      spendTokens(30),
      refund(0),
      expectTotal("20.00"),
      refund(1),
      expectTotal("0.00"),
    ],
  ],
  [
    "refunded units of the cycle pay for another day",
    on("mixed"),
    [spendTokens(110), day(1), spendTokens(130), expectTotal("120.00"), refund(0), expectTotal("20.00")],
  ],
  [
    "refunds under two plans of one day return what each charged",
    on("paid"),
    [
      spendTokens(10),
      switchToPlan("twin"),
      spendTokens(10),
      day(1),
      spendTokens(10),
      refund(0),
      expectTotal("10.00"),
      refund(1),
      expectTotal("0.00"),
    ],
  ],
  [
    "daily units return to their day if the price has become 0",
    on("mixed"),
    [
      spendTokens(110),
      day(1),
      spendTokens(10),
      spendTokens(10),
      patchPlan("mixed", { prices: forTokensFeature("0") }),
      refund(1),
      expectUsage({ included: { usedUnits: 100, today: { usedUnits: 0 } } }),
    ],
  ],
  [
    "usage that took over daily units returns them after the price has become 0",
    on("mixed"),
    [
      spendTokens(200),
      day(1),
      spendTokens(10),
      spendTokens(10),
      refund(1),
      patchPlan("mixed", { prices: forTokensFeature("0") }),
      refund(2),
      expectUsage({ included: { usedUnits: 100, today: { usedUnits: 0 } } }),
    ],
  ],
  [
    "daily units do not pass to usage behind a later Stripe link",
    on("mixed"),
    [
      spendTokens(110),
      day(1),
      spendTokens(10),
      day(1.5),
      updateCustomer({ stripeCustomerId: "cus_own" }),
      spendTokens(10),
      refund(1),
      expectUsage({ included: { usedUnits: 100, today: { usedUnits: 0 } } }),
    ],
  ],
  [
    "daily units of a day with written-off usage do not roll over",
    on("mixed"),
    [
      spendTokens(110),
      day(1),
      spendTokens(10),
      day(31),
      spendTokens(10, 1.5),
      resolveLateReview("write_off"),
      refund(1),
      expectUsage({ included: { units: 100 } }),
    ],
    { mixed: { ...PLANS.mixed, rollover: forTokensFeature(1) } },
  ],
  [
    "refunded daily units do not roll over",
    on("rolling"),
    [spendTokens(45), day(30), refund(0), free(205), day(31), free(205)],
  ],

  [
    "a plan change does not renew the day",
    on("paid"),
    [
      spendTokens(10),
      switchToPlan("metered"),
      switchToPlan("paid"),
      today(10, 10),
      switchToPlan("large"),
      today(50, 10),
      spendTokens(41),
      expectTotal("31.00"),
    ],
  ],
  [
    "a downgrade keeps no daily units",
    on("large"),
    [spendTokens(20), switchToPlan("paid"), spendTokens(1), day(1), spendTokens(11), expectTotal("32.00")],
  ],
  [
    "a plan without daily units still has all its own",
    on("paid"),
    [
      spendTokens(10),
      switchToPlan("starter"),
      expectUsage({ included: { units: 1000, usedUnits: 0 } }),
      spendTokens(1000),
      expectTotal("20.00"),
    ],
  ],
  [
    "a restart does not renew the day",
    on("capped"),
    [
      day(3.2),
      spendTokens(3),
      restart("cappedTwin"),
      free(2),
      day(3.4),
      spendTokens(2),
      restart("capped"),
      free(0),
      day(4),
      free(5),
    ],
  ],
  [
    "a day in which a cycle ends gives its units once",
    { plan: "capped", cycleAnchor: "2026-10-05T12:00:00Z" },
    [day(4.2), spendTokens(5), refusal(1, msOfDay(5)), day(4.6), free(0), day(5), free(5)],
  ],
  [
    "a backdated event finds the units that the next cycle used on its day",
    on("paid"),
    [day(3.5), restart("twin"), spendTokens(8), spendTokens(8, 3.2), expectTotal("6.00")],
  ],
  [
    "a running job keeps its daily units after a restart",
    on("capped"),
    [day(3.5), hold(4), restart("cappedTwin"), free(1), settle(3), free(2)],
  ],
  [
    "a running job from a plan without daily units reserves none",
    on("capped"),
    [
      hold(1),
      settle(1),
      switchToPlan("free"),
      day(3.5),
      hold(4),
      restart("capped"),
      free(5),
      spendTokens(5),
      settle(4),
      today(5, 5),
    ],
  ],
  [
    "a running job keeps the daily units of a mistaken plan after a restart",
    on("free"),
    [
      day(3.5),
      switchToPlan("capped"),
      hold(4),
      switchToPlan("free", CORRECT_MISTAKE),
      restart("capped"),
      free(1),
    ],
  ],
  [
    "a running job keeps only the daily units that its cycle's overage cannot replace",
    { plan: "paid", maxOverage: forTokensFeature(20) },
    [spendTokens(15), day(3.5), hold(18), restart("twin"), free(27), spendTokens(7), settle(18), free(20)],
  ],
  [
    "a running job with room for overage does not make the next cycle pay for daily units",
    { plan: "paid", cycleAnchor: "2026-10-05T12:00:00Z", maxOverage: forTokensFeature(1000) },
    [day(4.5, -10), hold(50), day(4.5, 10), spendTokens(10), settle(0), today(10, 10), expectTotal("0.00")],
  ],

  [
    "an edit applies from today",
    on("paid"),
    [
      spendTokens(15),
      patchPlan("paid", perDay(20), answering(/gets it now/)),
      spendTokens(10),
      day(1),
      spendTokens(20),
      expectTotal("5.00"),
    ],
  ],
  [
    "a backdated event has the amount of its time",
    on("paid"),
    [day(2), patchPlan("paid", perDay(99)), spendTokens(15, 1), expectTotal("5.00")],
  ],
  [
    "a deferred edit waits for the next cycle",
    on("paid"),
    [
      day(1),
      patchPlan("paid", { ...perDay(2), ...FROM_NEXT_CYCLE }),
      day(29),
      today(10, 0),
      day(30),
      today(2, 0),
    ],
  ],
  [
    "a correction leaves given units given",
    on("paid"),
    [
      day(1),
      patchPlan("paid", perDay(2000)),
      spendTokens(500),
      patchPlan("paid", { ...perDay(20), ...CORRECT_MISTAKE }),
      today(20, 500),
      spendTokens(1),
      expectTotal("1.00"),
    ],
  ],
  [
    "a correction lists a closed cycle that gave too many daily units",
    on("paid"),
    [
      day(1),
      patchPlan("paid", perDay(2000)),
      spendTokens(500),
      day(31),
      patchPlan(
        "paid",
        { ...perDay(20), ...CORRECT_MISTAKE },
        { correction: { statements: [{ hasWrongIncluded: true }] } },
      ),
    ],
  ],
  [
    "a correction does not list a closed cycle that stayed within the right amount",
    on("paid"),
    [
      day(1),
      patchPlan("paid", perDay(2000)),
      spendTokens(15),
      day(31),
      patchPlan("paid", { ...perDay(20), ...CORRECT_MISTAKE }, { correction: { statements: [] } }),
    ],
  ],
  [
    "a correction lists a closed cycle that lost its daily units after their first use",
    on("paid"),
    [
      spendTokens(10),
      day(1),
      patchPlan("paid", { includedPerDay: null }),
      spendTokens(10),
      day(31),
      patchPlan(
        "paid",
        { ...perDay(10), ...CORRECT_MISTAKE },
        { correction: { statements: [{ hasWrongIncluded: true }] } },
      ),
    ],
  ],
  [
    "a correction does not list two cycles that shared a day's units",
    { plan: "paid", cycleAnchor: "2026-10-05T12:00:00Z" },
    [
      day(1),
      patchPlan("paid", { rollover: forTokensFeature(1) }),
      day(4.2),
      spendTokens(10),
      day(4.6),
      spendTokens(4),
      day(36),
      patchPlan("paid", { rollover: null, ...CORRECT_MISTAKE }, { correction: { statements: [] } }),
    ],
  ],
  [
    "usage before a first price stays free",
    on("later"),
    [
      spendTokens(30),
      patchPlan("later", { currency: "USD", prices: forTokensFeature("1") }),
      spendTokens(2),
      expectTotal("2.00"),
    ],
    { later: { ...unlimited, ...perDay(10) } },
  ],
  [
    "a deleted customer owes only its overage",
    on("paid"),
    [spendTokens(12), day(1), spendTokens(10), deleteCustomer, expectTotal("2.00")],
  ],
  [
    "a plan warns of daily units that cannot be used or rolled over",
    on("free"),
    [
      callOperatorApi(
        "PUT /plans/capped",
        { name: "capped", limits: forTokensFeature(4) },
        withWarnings("included_above_limit"),
      ),
      patchPlan("paid", { rollover: forTokensFeature(1) }, withWarnings("rollover_without_included")),
    ],
  ],
];

test.each(toTestRows(STORIES))("%s", (_title, [title, customer, steps, plans]) =>
  runStory([title, customer, steps, { ...PLANS, ...plans }]),
);

test("daily units are refused on a customer, a quantity and clicks, and nothing is saved", async () => {
  const { shop } = await openStory(on("paid"), PLANS);
  await shop.operator("PUT /features/projects", { name: "Projects", kind: "quantity" });
  const read = async () => [
    (await shop.operator("GET /plans/paid")).plan,
    (await shop.service("GET /customers/own")).customer,
  ];
  const before = await read();
  for (const includedPerDay of [
    { projects: 1 },
    { clicks: 1 },
    { unknown: 1 },
    forTokensFeature(-1),
    forTokensFeature(0.5),
  ])
    expect(await shop.operator("PATCH /plans/paid", { includedPerDay, name: "New" })).toMatchObject(
      refusalMatching(/includedPerDay/),
    );
  expect(await shop.service("PUT /customers/own", { ...perDay(1), seats: 3 })).toMatchObject(
    refusalMatching(/includedPerDay.*plan/),
  );
  expect(await read()).toEqual(before);
});

test("a cycle that starts on a used-up day is at its limit until midnight, and not without an allowance", async () => {
  const story = await openStory({ plan: "capped", cycleAnchor: "2026-10-05T12:00:00Z" }, PLANS);
  const { shop, own, accountId } = story;
  for (const step of [day(4.2), spendTokens(5), day(4.6)]) await step(story);
  const midnight = expect.stringContaining(String(msOfDay(5)));
  const current = await own("GET /usage");
  expect(featureBlockOf(current)).toMatchObject({ reason: "limit", untilMs: msOfDay(5) });
  for (const prepaidUsedUnits of [0, 7])
    expect(quotaWarning({ ...current, prepaidUsedUnits, running: [] }, String, true)).toMatchObject({
      next: midnight,
    });
  const { refusal: refusalMatching } = await shop.event(5, { enforce: true }, own);
  for (const prepaidUnits of [undefined, 0])
    expect(refusalText({ ...refusalMatching, prepaidUnits }, String)).toMatchObject({ next: midnight });
  expect(
    await dashboardHelpers(shop.backend()).query("dashboard/customerUsage:standing", { accountId }),
  ).toMatchObject({
    status: "at_limit",
  });
});

test.each([
  ["capped", 0, "active", 0, 5],
  ["capped", 4, "near_limit", 4, 5],
  ["capped", 5, "at_limit", 5, 5],
  ["bounded", 0, "near_limit", 25, 28],
])(
  "after five full days, %s with %i used today is %s",
  async (plan, units, status, usedUnits, limitUnits) => {
    const story = await openStory(
      { plan },
      { ...PLANS, bounded: { ...capped, limits: forTokensFeature(28) } },
    );
    for (let each = 1; each <= 5; each++) for (const step of [spendTokens(5), day(each)]) await step(story);
    if (units > 0) await spendTokens(units)(story);
    const { shop, own, accountId } = story;
    expect(
      await dashboardHelpers(shop.backend()).query("dashboard/customerUsage:standing", { accountId }),
    ).toMatchObject({
      status,
    });
    const words = quotaWarning({ ...(await own("GET /usage")), running: [] }, String, false);
    expect(words?.detail).toBe(
      status === "active" ? undefined : `${usedUnits} used and 0 held of ${limitUnits} tokens.`,
    );
  },
);

test("rows have days only under a plan with daily units", async () => {
  const story = await openStory(on("starter"));
  for (const step of [spendTokens(1200), hold(5), settle(5), refund(0)]) await step(story);
  const rows = [
    ...(await story.shop.backend().readAll("budgets")),
    ...(await story.shop.backend().readAll("entries")),
  ];
  expect(rows).toHaveLength(4);
  expect(rows.filter((row) => "days" in row || "day" in row)).toEqual([]);
});

test("a Stripe trial stops at its included and daily units, and Stripe gets neither", async () => {
  const shop = await openStripeShop();
  await shop.ok(shop.operator("PATCH /plans/pro", perDay(50)));
  const buyer = await shop.signUp();
  await buyer.subscribe("pro", { trialDays: 14 });
  await shop.deliver();
  const freeUnits = async () => (await buyer.own("GET /usage")).freeUnits;
  expect(await freeUnits()).toBe(1050);
  await buyer.use(1050);
  expect(await freeUnits()).toBe(0);
  await shop.days(1);
  expect(await freeUnits()).toBe(50);
  await shop.days(14);
  await buyer.use(1070);
  await shop.days(1);
  await buyer.use(50);
  await shop.report();
  expect(await buyer.statement()).toMatchObject({ amount: "0.2", lines: [{ units: 20, providerUnits: 20 }] });
});

test("a price list sets daily units, and the hosted page offers them", async () => {
  const shop = await openStripeShop();
  const plans = { ...SOLD, pro: { ...SOLD.pro, ...perDay(50) } };
  await shop.ok(shop.operator("PUT /price-list", { plans }));
  await dashboardHelpers(shop.backend).sell({ plans: ["pro"], packs: [] });
  await shop.signUp();
  const { url } = await shop.service("POST /customers/acme/portal-sessions", { allowPurchases: true });
  const portal = shop.client(new URL(url).hash.slice(1));
  expect((await portal("GET /portal/offers")).plans).toMatchObject([{ plan: perDay(50) }]);
});

test("the audit rebuilds a budget's days, also from a checkpoint", async () => {
  const story = await openStory(on("credits"), PLANS);
  const { shop } = story;
  for (const step of [
    ...Array.from({ length: 22 }, () => spendTokens(1)),
    day(1),
    callOperatorApi("POST /ops/audit"),
    spendTokens(4),
    spendTokens(3),
    refund(22),
  ])
    await step(story);
  expect(await shop.backend().readAll("entrySums")).toMatchObject([{ days: [{ dailyUnits: 5 }] }]);
  const [budget] = await shop.backend().readAll<Doc<"budgets">>("budgets");
  shop.allowRepairs();
  await shop.backend().patchRow(budget!._id, { days: [] });
  expect(await shop.operator("POST /ops/audit")).toMatchObject({ repaired: 1 });
  expect(await shop.backend().readAll("budgets")).toEqual([budget]);
  await free(85)(story);
});
