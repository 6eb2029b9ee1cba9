import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import {
  updateCustomer,
  CORRECT_FEE,
  dateOfDay,
  day,
  resolveLateReview,
  deleteCustomer,
  patchPlan,
  fee,
  hold,
  expectIncluded,
  FROM_NEXT_CYCLE,
  switchToPlan,
  msOfDay,
  openStory,
  callOperatorApi,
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

const starter = { plan: "starter" };
const price = (amount: string) => ({ prices: forTokensFeature(amount) });
const units = (count: number) => ({ included: forTokensFeature(count) });
const fix = (plan: string, fields: object, expected?: object) =>
  patchPlan(plan, { ...fields, ...CORRECT_MISTAKE }, expected);
const redo = (fields: object, expected?: object) =>
  updateCustomer({ ...fields, ...CORRECT_MISTAKE }, expected);
const tiers = (first: string, rest: string) => ({
  prices: forTokensFeature({
    tiers: [
      { upTo: 1000, price: first },
      { upTo: null, price: rest },
    ],
  }),
});
const toAdjust = (...amounts: (string | null)[]) => ({
  correction: {
    statementsToAdjust: amounts.length,
    isCountExact: true,
    statements: amounts.map((amount) => ({ amount })),
  },
});
const replaces = (onDay: number, text: RegExp) => ({
  correction: { replaces: { atMs: msOfDay(onDay), description: expect.stringMatching(text) } },
});
const announced: Step = async ({ shop, accountId }) =>
  expect(await shop.backend().readAll("closedStatements")).toContainEqual(
    expect.objectContaining({ accountId }),
  );
const rolling = { starter: { rollover: forTokensFeature(1) } };

const PLAN_STORIES: Story[] = [
  [
    "included units that were wrong over a cycle's end do not roll",
    starter,
    [
      day(20),
      patchPlan("starter", units(1_000_000)),
      day(31),
      hold(1),
      expectIncluded(2_000_000),
      fix("starter", units(1000), toAdjust()),
      expectIncluded(2000),
    ],
    rolling,
  ],
  [
    "what rolls is what the right units would have left",
    starter,
    [
      day(20),
      patchPlan("starter", units(1_000_000)),
      spendTokens(600),
      day(31),
      spendTokens(1),
      fix("starter", units(1000)),
      expectIncluded(1400),
    ],
    rolling,
  ],
  [
    "also if the customer has left that plan",
    { ...starter, nextPlan: { plan: "big", at: "cycle_end" } },
    [
      day(20),
      patchPlan("starter", units(9000)),
      day(31),
      spendTokens(1),
      expectIncluded(29_000),
      fix("starter", {}),
      expectIncluded(21_000),
    ],
    { ...rolling, big: rolling.starter },
  ],
  [
    "a downgrade keeps the right included units",
    starter,
    [
      day(1),
      patchPlan("starter", units(1_000_000)),
      day(2),
      switchToPlan("metered"),
      fix("starter", units(1000)),
      expectIncluded(1000),
    ],
  ],
  [
    "a customer that has left the plan gets the right price, for usage before and after the mistake",
    { plan: "metered" },
    [
      spendTokens(600),
      day(1),
      patchPlan("metered", price("5")),
      spendTokens(400),
      day(2),
      switchToPlan("free"),
      expectTotal("5000.00"),
      fix("metered", price("0.05"), replaces(1, /price of tokens from 0\.05 each to 5 each/)),
      expectTotal("50.00"),
    ],
  ],
  [
    "so does a deleted one",
    { plan: "metered" },
    [
      spendTokens(1000),
      day(1),
      patchPlan("metered", price("5")),
      day(2),
      deleteCustomer,
      fix("metered", price("0.04")),
      expectTotal("40.00"),
    ],
  ],
  [
    "a second mistake does not reach the first",
    starter,
    [
      day(1),
      patchPlan("starter", fee("2000")),
      day(27),
      fix("starter", fee("20")),
      expectTotal("20.00"),
      patchPlan("starter", fee("500")),
      fix("starter", fee("50")),
      expectTotal("23.00"),
    ],
  ],
  [
    "a correction is replaced by the next, however much later",
    starter,
    [
      day(15),
      patchPlan("starter", fee("2000")),
      fix("starter", fee("400")),
      day(29),
      fix("starter", fee("40")),
      expectTotal("30.00"),
    ],
  ],
  [
    "a fee that was too low rises from the mistake, and the preview says so",
    starter,
    [
      day(15),
      patchPlan("starter", fee("4")),
      day(29),
      fix(
        "starter",
        { ...fee("40"), dryRun: true },
        { preview: { maxAdditionalFee: "18.00" }, ...replaces(15, /fee/) },
      ),
      expectTotal("20.00"),
      fix("starter", fee("40")),
      expectTotal("30.00"),
    ],
  ],
  [
    "a correction can change another field than the mistake did, and warns of what it undoes",
    starter,
    [
      day(15),
      patchPlan("starter", units(40)),
      day(29),
      fix("starter", fee("40"), withWarnings("change_reverted")),
      expectTotal("30.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "an edit that should have waited for the next cycle",
    starter,
    [
      spendTokens(1100),
      day(15),
      patchPlan("starter", { ...fee("40"), ...price("1") }),
      spendTokens(100),
      expectTotal("230.00"),
      fix("starter", { ...fee("40"), ...price("1"), ...FROM_NEXT_CYCLE }),
      spendTokens(100),
      expectTotal("35.00"),
      day(31),
      spendTokens(1001),
      expectTotal("41.00", "2026-12"),
    ],
  ],
  [
    "usage is then carried over at the price from before that edit",
    { plan: "metered" },
    [
      day(31),
      patchPlan("metered", price("1")),
      fix("metered", { ...price("1"), ...FROM_NEXT_CYCLE }),
      spendTokens(100, 20),
      day(32),
      resolveLateReview("carry_over"),
      expectTotal("5.00", "2026-12"),
    ],
  ],
  [
    "a customer that joins again gets a corrected deferred price at once",
    { plan: "metered" },
    [
      day(1),
      patchPlan("metered", { ...price("9"), ...FROM_NEXT_CYCLE }),
      fix("metered", { ...price("1"), ...FROM_NEXT_CYCLE }),
      switchToPlan("free"),
      switchToPlan("metered"),
      spendTokens(10),
      patchPlan("metered", fee("0")),
      expectTotal("10.00"),
    ],
  ],
  [
    "an edit that should not have waited",
    starter,
    [
      day(15),
      patchPlan("starter", { ...fee("40"), ...FROM_NEXT_CYCLE }),
      day(29),
      fix("starter", fee("40"), withWarnings("change_reverted")),
      expectTotal("30.00"),
    ],
  ],
  [
    "a plan's first terms",
    starter,
    [
      day(20),
      fix("starter", fee("2"), { correction: { replaces: { description: expect.stringMatching(/first/) } } }),
      expectTotal("2.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "a rename is not the latest edit",
    starter,
    [
      day(1),
      patchPlan("starter", fee("2000")),
      patchPlan("starter", { name: "S" }),
      fix("starter", {}, { plan: { name: "S" } }),
      expectTotal("20.00"),
    ],
  ],
  [
    "a mistaken correctFee is taken back, with or without its fee",
    { plan: "big" },
    [
      day(27),
      patchPlan("big", fee("20")),
      patchPlan("big", { ...fee("100"), ...CORRECT_FEE }),
      expectTotal("100.00"),
      fix("big", fee("100")),
      expectTotal("200.00"),
      fix("big", {}),
      expectTotal("200.00"),
    ],
  ],
  [
    "a correction of another plan leaves a rolled balance that is over a year old",
    starter,
    [
      ...Array.from({ length: 14 }, (_, month) => [day(45 + 30.4 * month), spendTokens(1000)]).flat(),
      fix("big", fee("9")),
      expectIncluded(2000),
    ],
    rolling,
  ],
  [
    "usage that was carried over from under the mistake gets the right price",
    { plan: "metered" },
    [
      day(1),
      patchPlan("metered", price("5")),
      day(31),
      spendTokens(100, 20),
      resolveLateReview("carry_over"),
      fix("metered", {}),
      expectTotal("5.00", "2026-12"),
    ],
  ],
  [
    "a wrong fee does not count as wrong included units",
    { plan: "team" },
    [
      day(1),
      patchPlan("team", fee("49", true)),
      spendTokens(1500),
      day(15),
      updateCustomer({ seats: 2 }),
      day(31),
      fix("team", {}, { correction: { statements: [{ amount: "-44.00", hasWrongIncluded: false }] } }),
    ],
  ],
  [
    "a plan's first terms cannot be deferred",
    { plan: "metered" },
    [
      spendTokens(1000),
      fix("metered", { ...price("1"), ...FROM_NEXT_CYCLE }, refusalMatching(/effective/)),
      expectTotal("50.00"),
    ],
  ],
  [
    "a fee that was forgotten is owed by a customer that has left",
    { plan: "metered" },
    [
      day(15),
      patchPlan("metered", units(5)),
      day(16),
      switchToPlan("free"),
      fix("metered", fee("30")),
      expectTotal("15.00"),
      day(32),
      announced,
    ],
  ],
  [
    "closed statements keep their amounts, and the response lists their adjustments",
    starter,
    [
      day(1),
      patchPlan("starter", { ...fee("2000"), ...price("5") }),
      spendTokens(1010),
      day(62),
      switchToPlan("free"),
      ...[{ dryRun: true }, {}, {}].map((more) => fix("starter", more, toAdjust("-1963.50", "-1980.00"))),
      expectTotal("1984.00"),
      expectTotal("2000.00", "2026-12"),
      expectTotal("20.00", "2027-01"),
    ],
  ],
  [
    "late usage in a closed cycle has the right price",
    { plan: "metered" },
    [
      day(1),
      patchPlan("metered", price("5")),
      spendTokens(10),
      day(31),
      fix("metered", {}),
      spendTokens(100, 20),
      expectTotal("55.00"),
    ],
  ],
  [
    "a closed cycle that billed included units needs an adjustment",
    starter,
    [
      day(1),
      patchPlan("starter", units(100)),
      spendTokens(500),
      day(31),
      fix("starter", {}, { correction: { statements: [{ amount: "0.00", hasWrongIncluded: true }] } }),
      expectTotal("40.00"),
    ],
  ],
  [
    "a cycle that a restart closed in the same millisecond keeps its amounts",
    { plan: "metered" },
    [
      spendTokens(10),
      day(1),
      patchPlan("metered", price("5")),
      day(2),
      switchToPlan("big", { restartCycle: true }),
      fix("metered", {}, toAdjust("-49.50")),
      expectTotal("50.00"),
    ],
  ],
  [
    "a pushed price list corrects the plans that it names",
    starter,
    [
      day(1),
      patchPlan("starter", fee("2000")),
      day(2),
      callOperatorApi("PUT /price-list", { plans: {}, correct: ["starter"] }, refusalMatching(/starter/)),
      callOperatorApi(
        "PUT /price-list",
        {
          plans: { starter: { name: "S", currency: "USD", limits: {}, ...fee("20") } },
          correct: ["starter"],
        },
        { changes: [replaces(1, /fee/)] },
      ),
      expectTotal("20.00"),
    ],
  ],
  [
    "invalid corrections write nothing",
    starter,
    [
      day(1),
      patchPlan("starter", fee("2000")),
      fix("starter", CORRECT_FEE, refusalMatching(/correct or correctFee/)),
      fix("starter", { ...fee("20"), included: { tokns: 1 } }, refusalMatching(/tokns/)),
      callOperatorApi(
        "PUT /plans/new",
        { name: "New", limits: {}, ...CORRECT_MISTAKE },
        refusalMatching(/correct/, 404),
      ),
      expectTotal("1934.00"),
    ],
  ],
];

const CUSTOMER_STORIES: Story[] = [
  [
    "seats that were typed too low do not erase the earlier fee",
    { plan: "team", seats: 50 },
    [
      day(27),
      updateCustomer({ seats: 1 }),
      redo(
        { seats: 10, dryRun: true },
        { ...replaces(27, /seats from 50 to 1/), preview: { totalAfter: "950.00" } },
      ),
      redo({ seats: 10 }, withWarnings("fee_still_owed")),
      expectTotal("950.00"),
    ],
  ],
  [
    "500 seats that were typed for 5, corrected twice",
    { plan: "team", seats: 4 },
    [
      day(1),
      updateCustomer({ seats: 500 }),
      day(2),
      redo({ seats: 50 }),
      day(9),
      redo({ seats: 5 }),
      redo({ seats: 5 }),
      expectTotal("94.37"),
      expectIncluded(4967),
    ],
  ],
  ...[CORRECT_MISTAKE, CORRECT_FEE].map((option): Story => [
    `after a move with ${Object.keys(option)[0]}, a deferred rise of a tier still waits`,
    { plan: "metered" },
    [
      spendTokens(2000),
      day(1),
      patchPlan("metered", { ...tiers("0.04", "0.01"), ...FROM_NEXT_CYCLE }),
      day(2),
      switchToPlan("big"),
      switchToPlan("metered", option),
      patchPlan("metered", tiers("0.04", "0"), refusalMatching(/price of tokens/)),
      expectTotal("30.00"),
    ],
    { metered: tiers("0.02", "0.01") },
  ]),
  [
    "a customer's creation",
    { plan: "team", seats: 500 },
    [day(9), redo({ seats: 50 }), redo({ seats: 5 }), expectTotal("95.00")],
  ],
  [
    "a customer that was created by mistake",
    { plan: "big" },
    [day(1), redo({ plan: null }), deleteCustomer, expectTotal("0")],
  ],
  [
    "what a correction omits is undone, with a warning",
    starter,
    [
      day(15),
      switchToPlan("team", { seats: 500 }),
      redo({ seats: 5 }, { customer: starter, ...withWarnings("change_reverted") }),
      expectTotal("20.00"),
    ],
  ],
  [
    "a correction of a flag does not reach an earlier upgrade",
    starter,
    [
      day(15),
      switchToPlan("big"),
      updateCustomer({ flags: { a: true } }),
      redo({ flags: { b: true } }, { customer: { plan: "big" } }),
      expectTotal("110.00"),
    ],
  ],
  [
    "nor does that of a limit that an operator set",
    starter,
    [
      day(15),
      switchToPlan("big"),
      ({ shop, accountId }) => shop.operator(`PUT /accounts/${accountId}/limits`, { limitUnits: 1 }),
      redo({}),
      expectUsage({ freeUnits: null }),
      expectTotal("110.00"),
    ],
  ],
  [
    "nor that of a rate that an operator set",
    starter,
    [
      day(15),
      switchToPlan("big"),
      ({ shop, accountId }) => shop.operator(`PATCH /accounts/${accountId}`, { jobsPerMinute: 1 }),
      redo({ jobsPerMinute: 100 }),
      expectTotal("110.00"),
    ],
  ],
  [
    "a mistaken correctFee is taken back",
    { plan: "team", seats: 50 },
    [
      day(27),
      updateCustomer({ seats: 1 }),
      updateCustomer({ seats: 10, ...CORRECT_FEE }),
      expectTotal("190.00"),
      redo({ seats: 10 }),
      expectTotal("950.00"),
      redo({}),
      expectTotal("950.00"),
    ],
  ],
  [
    "also one that changed nothing else",
    { plan: "team", seats: 50 },
    [
      day(27),
      updateCustomer({ seats: 1 }),
      updateCustomer(CORRECT_FEE),
      expectTotal("19.00"),
      redo({}),
      redo({}),
      expectTotal("950.00"),
    ],
  ],
  [
    "a plan that did not exist at the mistake is refused",
    { plan: "big" },
    [
      day(15),
      ({ shop }) => shop.put("custom", { limits: {} }),
      redo({ plan: "custom" }, refusalMatching(/created after/)),
    ],
  ],
  [
    "a change that should have been a move counts from its time",
    starter,
    [
      day(15),
      updateCustomer(units(5)),
      day(29),
      redo({ plan: "big" }),
      expectTotal("110.00"),
      expectIncluded(20_000),
    ],
  ],
  [
    "undoing a move restores the scheduled cancellation",
    { ...starter, nextPlan: { plan: null, at: "cycle_end" } },
    [day(1), switchToPlan("big"), redo({}), day(31), expectTotal("20.00"), expectTotal("0", "2026-12")],
  ],
  [
    "unless its time has passed",
    { ...starter, nextPlan: { plan: null, at: dateOfDay(5) } },
    [
      day(1),
      switchToPlan("big"),
      day(6),
      redo({}, refusalMatching(/nextPlan/)),
      redo({ nextPlan: null }),
      expectTotal("20.00"),
    ],
  ],
  [
    "a scheduled change that has taken effect",
    { ...starter, nextPlan: { plan: "big", at: dateOfDay(15) } },
    [
      day(20),
      redo({}, refusalMatching(/cannot be undone/)),
      redo({ plan: "team", seats: 2 }, replaces(15, /big/)),
      expectTotal("29.00"),
    ],
  ],
  [
    "own included units that were wrong over a cycle's end do not roll",
    starter,
    [
      day(20),
      updateCustomer(units(1_000_000)),
      spendTokens(600),
      day(31),
      spendTokens(1),
      redo(units(2000)),
      expectIncluded(3400),
    ],
    rolling,
  ],
  [
    "a move in a closed cycle",
    starter,
    [
      spendTokens(600),
      day(15),
      switchToPlan("big"),
      day(31),
      spendTokens(1),
      redo(starter, toAdjust("-90.00")),
      expectTotal("110.00"),
      expectTotal("20.00", "2026-12"),
      expectIncluded(1400),
    ],
    rolling,
  ],
  [
    "a job that started under the mistake is billed under the right plan",
    { plan: "metered" },
    [
      day(31),
      switchToPlan("free"),
      day(32),
      switchToPlan("big"),
      hold(80),
      redo({}),
      settle(80),
      expectTotal("0", "2026-12"),
    ],
  ],
  [
    "a restart can be repeated, but not added",
    starter,
    [
      day(1),
      updateCustomer({ seats: 2 }),
      redo({ plan: "big", restartCycle: true }, refusalMatching(/restartCycle/)),
      redo({ cycleAnchor: dateOfDay(3) }, refusalMatching(/cycleAnchor/)),
      day(2),
      switchToPlan("big", { restartCycle: true }),
      day(3),
      redo({ plan: "team", restartCycle: true }),
      expectTotal("20.00"),
      expectTotal("38.00", "2026-11.2"),
    ],
  ],
  [
    "invalid corrections write nothing",
    starter,
    [
      day(1),
      switchToPlan("big"),
      redo(CORRECT_FEE, refusalMatching(/correct or correctFee/)),
      redo({ stripeCustomerId: "cus_1" }, refusalMatching(/stripeCustomerId/)),
      redo({ plan: "gold" }, refusalMatching(/gold/)),
      expectTotal("194.00"),
      deleteCustomer,
      redo({}, refusalMatching(/adjustment/, 404)),
    ],
  ],
];

test.each(toTestRows(PLAN_STORIES))("plan: %s", (_, story) => runStory(story));
test.each(toTestRows(CUSTOMER_STORIES))("customer: %s", (_, story) => runStory(story));

test.each(
  toTestRows([
    [
      "a customer that returned before a deferred correction has the corrected price",
      { plan: "metered" },
      [
        day(1),
        patchPlan("metered", price("9")),
        switchToPlan("free"),
        switchToPlan("metered"),
        spendTokens(100),
        fix("metered", { ...price("1"), ...FROM_NEXT_CYCLE }),
        expectTotal("100.00"),
      ],
    ],
    [
      "a customer that returned with correctFee before a deferred correction keeps its price",
      { plan: "metered" },
      [
        day(1),
        switchToPlan("free"),
        day(2),
        patchPlan("metered", price("9")),
        day(3),
        switchToPlan("metered", CORRECT_FEE),
        spendTokens(100),
        fix("metered", { ...price("1"), ...FROM_NEXT_CYCLE }),
        expectTotal("5.00"),
      ],
    ],
    [
      "usage from before leaving and after returning shares its tiers",
      { plan: "metered" },
      [
        day(1),
        patchPlan("metered", tiers("0.1", "0.01")),
        spendTokens(1000),
        switchToPlan("free"),
        switchToPlan("metered"),
        spendTokens(1000),
        expectTotal("110.00"),
      ],
    ],
  ]),
)("plan: %s", (_, story) => runStory(story));

test("a subscriber's own settings can be corrected, but not its plan", async () => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await acme.subscribe("pro");
  await shop.deliver();
  expect(await acme.put({ plan: "max", ...CORRECT_MISTAKE })).toMatchObject(
    refusalMatching(/subscription/, 409),
  );
  await shop.ok(acme.put(units(9)));
  expect(await acme.put({ ...units(90), ...CORRECT_MISTAKE })).toMatchObject({
    customer: { plan: "pro", ...units(90) },
  });
});

test(
  "beyond 25 closed statements, the rest are counted without a comparison",
  { tags: ["slow"] },
  async () => {
    const story = await openStory(starter);
    for (let index = 0; index < 26; index += 1) await story.shop.service(`PUT /customers/c${index}`, starter);
    for (const step of [day(1), patchPlan("starter", fee("2000")), day(31)]) await step(story);
    const { correction } = await story.shop.operator("PATCH /plans/starter", CORRECT_MISTAKE);
    expect(correction).toMatchObject({
      statementsToAdjust: 27,
      isCountExact: false,
      statements: { length: 25 },
    });
  },
);

test("a correction is audited once, and a deletion erases the values that it could restore", async () => {
  const story = await openStory({ ...starter, flags: { a: true } });
  const steps = [
    patchPlan("starter", fee("9")),
    fix("starter", {}),
    fix("starter", {}),
    switchToPlan("big"),
    redo({}),
    redo({}),
  ];
  for (const step of [day(1), ...steps, deleteCustomer]) await step(story);
  const backend = story.shop.backend();
  const audit = await backend.readAll<Doc<"audit">>("audit");
  expect(audit.filter(({ details }) => details["correct"]).map(({ action }) => action)).toEqual([
    "plan_saved",
    "customer_saved",
  ]);
  expect((await backend.readAll<Doc<"accounts">>("accounts")).filter((each) => each.latestChange)).toEqual(
    [],
  );
});
