import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { RUN_ALL_WORKERS_OPTIONS } from "../../helpers/stripe.ts";
import {
  updateCustomer,
  CORRECT_FEE,
  day,
  deleteCustomer,
  patchPlan,
  fee,
  expectIncluded,
  FROM_NEXT_CYCLE,
  switchToPlan,
  openStory,
  callOperatorApi,
  refusalMatching,
  runStory,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  spendTokens,
  withWarnings,
} from "./story.ts";

const typo = [day(1), patchPlan("starter", fee("2000")), day(1, 60)];
const fix = patchPlan("starter", { ...fee("20"), ...CORRECT_FEE }, withWarnings());
const fixEarlier = patchPlan(
  "starter",
  { ...fee("20"), ...CORRECT_FEE },
  withWarnings("earlier_fee_lowered"),
);
const list = (amount: string) => ({
  plans: { starter: { name: "Starter", currency: "USD", limits: {}, ...fee(amount) } },
});

const STORIES: Story[] = [
  [
    "a plan's mistaken fee is corrected",
    { plan: "starter" },
    [...typo, expectTotal("1934.00"), fix, expectTotal("20.00")],
  ],
  [
    "a plain revert warns, and can still be corrected",
    { plan: "starter" },
    [
      ...typo,
      patchPlan("starter", fee("20"), withWarnings("fee_still_owed")),
      expectTotal("1934.00"),
      patchPlan("starter", CORRECT_FEE),
      fix,
      expectTotal("20.00"),
    ],
  ],
  [
    "a later rise is charged from the corrected fee",
    { plan: "starter" },
    [...typo, fix, day(15), patchPlan("starter", fee("40")), expectTotal("30.00")],
  ],
  [
    "a plan's correction reaches a customer that has left",
    { plan: "starter" },
    [...typo, day(15), switchToPlan("big"), fix, expectTotal("110.00")],
  ],
  [
    "a plan's correction reaches a deleted customer",
    { plan: "starter" },
    [
      ...typo,
      deleteCustomer,
      day(2),
      patchPlan("starter", { ...fee("30"), ...CORRECT_FEE }),
      expectTotal("29.67"),
    ],
  ],
  [
    "a plan's correction leaves the fees of other plans",
    { plan: "big" },
    [switchToPlan("starter"), ...typo, fix, expectTotal("200.00")],
  ],
  [
    "a plan's correction leaves closed cycles",
    { plan: "starter" },
    [...typo, day(31), fix, expectTotal("1934.00"), expectTotal("20.00", "2026-12")],
  ],
  [
    "a fee that was added by mistake is removed",
    { plan: "metered" },
    [
      day(1),
      patchPlan("metered", fee("50")),
      patchPlan("metered", { fee: null, ...CORRECT_FEE }),
      expectTotal("0"),
    ],
  ],
  [
    "a corrected fee keeps no included units",
    { plan: "starter" },
    [
      day(1),
      patchPlan("starter", { ...fee("200"), included: forTokensFeature(9000) }),
      patchPlan("starter", { ...fee("20"), included: forTokensFeature(1000) }),
      expectIncluded(9000),
      fixEarlier,
      expectIncluded(1000),
    ],
  ],
  [
    "correcting a plan that was left takes its kept units back",
    { plan: "big" },
    [
      day(1),
      switchToPlan("starter"),
      patchPlan("big", { ...fee("20"), ...CORRECT_FEE }),
      expectTotal("20.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "correcting a plan that was left can make the move to it a downgrade, which keeps units",
    { plan: "big" },
    [
      patchPlan("starter", fee("200")),
      patchPlan("team", fee("200")),
      day(1),
      switchToPlan("starter"),
      day(2),
      switchToPlan("team"),
      patchPlan("starter", { ...fee("20"), ...CORRECT_FEE }),
      expectIncluded(20_000),
    ],
  ],
  [
    "a pushed price list corrects the plans that it names",
    { plan: "starter" },
    [
      ...typo,
      callOperatorApi(
        "PUT /price-list",
        { ...list("20"), correctFee: ["startr"] },
        refusalMatching(/startr/),
      ),
      callOperatorApi("PUT /price-list", { ...list("20"), correctFee: ["starter"] }),
      expectTotal("20.00"),
    ],
  ],
  [
    "a plan's correction cannot be deferred, or pass a deferred fee",
    { plan: "starter" },
    [
      ...typo,
      patchPlan("starter", { ...CORRECT_FEE, ...FROM_NEXT_CYCLE }, refusalMatching(/correctFee/)),
      patchPlan("starter", { ...fee("20"), ...FROM_NEXT_CYCLE }),
      patchPlan("starter", CORRECT_FEE, refusalMatching(/waiting for the next cycle/)),
      patchPlan("starter", { ...fee("2000"), ...FROM_NEXT_CYCLE }),
      fixEarlier,
      expectTotal("20.00"),
    ],
  ],
  [
    "500 seats that were typed for 5",
    { plan: "team", seats: 4 },
    [
      day(1),
      updateCustomer({ seats: 500 }),
      expectTotal("9185.87"),
      day(2),
      updateCustomer({ seats: 5, ...CORRECT_FEE }, withWarnings()),
      expectTotal("94.37"),
      expectIncluded(4967),
    ],
  ],
  [
    "the wrong plan, and later a real upgrade",
    { plan: "starter" },
    [
      day(1),
      switchToPlan("big"),
      expectTotal("194.00"),
      switchToPlan("starter", CORRECT_FEE),
      expectTotal("20.00"),
      expectIncluded(1000),
      day(15),
      switchToPlan("big"),
      expectTotal("110.00"),
    ],
  ],
  [
    "a customer's plain revert warns, and can still be corrected",
    { plan: "starter" },
    [
      day(1),
      switchToPlan("big"),
      updateCustomer({ plan: "starter" }, withWarnings("fee_still_owed")),
      updateCustomer(CORRECT_FEE),
      expectTotal("20.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "a customer that was created by mistake",
    { plan: "big" },
    [day(1), switchToPlan(null, CORRECT_FEE), deleteCustomer, expectTotal("0")],
  ],
  [
    "a repeat does not reach an earlier rise",
    { plan: "starter" },
    [
      day(15),
      switchToPlan("big"),
      day(16),
      switchToPlan("team", { seats: 99 }),
      switchToPlan("starter", CORRECT_FEE),
      updateCustomer(CORRECT_FEE, withWarnings("fee_still_owed")),
      updateCustomer(CORRECT_FEE),
      expectTotal("110.00"),
    ],
  ],
  [
    "a correction never raises a fee",
    { plan: "starter" },
    [day(15), switchToPlan("big", CORRECT_FEE), updateCustomer(CORRECT_FEE), expectTotal("110.00")],
  ],
  [
    "units that were given stay given, and backdating gets no more",
    { plan: "starter" },
    [
      day(1),
      switchToPlan("big"),
      spendTokens(5000),
      day(3),
      switchToPlan("starter", CORRECT_FEE),
      expectTotal("20.00"),
      spendTokens(100, 2),
      expectTotal("25.00"),
    ],
  ],
  [
    "a customer's correction cannot restart the cycle",
    { plan: "big" },
    [
      updateCustomer({ plan: "starter", restartCycle: true, ...CORRECT_FEE }, refusalMatching(/correctFee/)),
      expectTotal("200.00"),
    ],
  ],
  [
    "a plan's mistyped correction is replaced by the next",
    { plan: "starter" },
    [
      ...typo,
      day(15),
      patchPlan("starter", { ...fee("2"), ...CORRECT_FEE }),
      day(15, 3600),
      fix,
      expectTotal("20.00"),
    ],
  ],
  [
    "after an hour, a correction is final",
    { plan: "starter" },
    [...typo, fix, day(15), patchPlan("starter", { ...fee("40"), ...CORRECT_FEE }), expectTotal("30.00")],
  ],
  [
    "a customer's mistyped correction is replaced by the next",
    { plan: "starter" },
    [day(15), switchToPlan(null, CORRECT_FEE), switchToPlan("starter", CORRECT_FEE), expectTotal("20.00")],
  ],
  [
    "the correction of another mistake replaces none",
    { plan: "starter" },
    [
      day(1),
      switchToPlan("team", { seats: 9 }),
      switchToPlan("starter", CORRECT_FEE),
      switchToPlan("big"),
      switchToPlan("starter", CORRECT_FEE),
      expectTotal("20.00"),
    ],
  ],
  [
    "a correction does not create a deleted customer again",
    { plan: "big" },
    [deleteCustomer, updateCustomer({ plan: null, ...CORRECT_FEE }, refusalMatching(/adjustment/, 404))],
  ],
  [
    "kept units end with a correction although seats were removed first",
    { plan: "team", seats: 9 },
    [
      day(1),
      updateCustomer({ seats: 1 }),
      switchToPlan("starter"),
      expectIncluded(9000),
      patchPlan("team", { ...fee("1", true), ...CORRECT_FEE }),
      expectIncluded(1000),
    ],
  ],
  [
    "a mistake and its correction leave a deferred edit waiting",
    { plan: "starter" },
    [
      day(1),
      patchPlan("starter", {
        ...fee("50"),
        included: forTokensFeature(500),
        prices: forTokensFeature("0.1"),
        ...FROM_NEXT_CYCLE,
      }),
      day(2),
      switchToPlan("big"),
      switchToPlan("starter", CORRECT_FEE),
      spendTokens(1100),
      expectTotal("25.00"),
      day(31),
      expectTotal("50.00", "2026-12"),
    ],
  ],
  [
    "a typo below the cycle's highest fee does not erase that fee",
    { plan: "team", seats: 10 },
    [
      day(20),
      updateCustomer({ seats: 2 }),
      day(21),
      updateCustomer({ seats: 8 }),
      updateCustomer({ seats: 3, ...CORRECT_FEE }),
      expectTotal("190.00"),
    ],
  ],
  [
    "a real rise after a revert does not hide the mistake",
    { plan: "team", seats: 4 },
    [
      day(1),
      ...[500, 4, 5].map((seats) => updateCustomer({ seats })),
      updateCustomer(CORRECT_FEE),
      expectTotal("94.37"),
    ],
  ],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));

test("a subscriber's fee is corrected in Stripe", async () => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await acme.subscribe("pro");
  await shop.deliver();
  expect(await acme.put(CORRECT_FEE)).toMatchObject(refusalMatching(/correctFee/, 409));
});

test("corrections are audited once, and reach the rollup of a customer that has left the plan", async () => {
  const story = await openStory({ plan: "starter" }, {}, RUN_ALL_WORKERS_OPTIONS);
  const backend = story.shop.backend();
  for (const step of [...typo, switchToPlan("free"), day(2), day(3), fix, fix, day(4), day(5)])
    await step(story);
  expect(await backend.readAll("statementRollups")).toMatchObject([{ amount: 20 }]);
  for (const step of [updateCustomer(CORRECT_FEE), updateCustomer(CORRECT_FEE)]) await step(story);
  const audit = await backend.readAll<Doc<"audit">>("audit");
  expect(audit.filter(({ details }) => details["correctFee"]).map(({ action }) => action)).toEqual([
    "plan_saved",
    "customer_saved",
  ]);
});
