import { expect, test } from "vitest";
import {
  ADD_ON_PLANS,
  addOn,
  type AddOnStory,
  expectLines,
  setAddOns,
  tokens,
  yearly,
} from "./add-on-story.ts";
import {
  CORRECT_FEE,
  CORRECT_MISTAKE,
  day,
  expectIncluded,
  expectTotal,
  FROM_NEXT_CYCLE,
  patchPlan,
  refusalMatching,
  runStory,
  type Step,
  switchToPlan,
  updateCustomer,
} from "./story.ts";

/* `correctFee` and yearly add-ons on statements. The plan costs $1,990, SSO $3,000 and a boost $365. */

const PLANS = { ...ADD_ON_PLANS, boost: addOn(yearly("365")) };
const BOTH = { plan: "annual", addOns: { boost: 1, "sso-yearly": 1 } };
const boosts = (boost: number) => ({ plan: "annual", addOns: { boost } });
const leave = switchToPlan(null, CORRECT_FEE);
const owed = (...texts: string[]) => ({
  warnings: texts.map((text) => ({ code: "fee_still_owed", message: expect.stringMatching(text) })),
});

test.each<AddOnStory>([
  [
    "leaving in the first cycle takes back the fees and units of add-ons",
    BOTH,
    [
      day(15),
      updateCustomer({ plan: "pro", addOns: {}, ...CORRECT_FEE }, owed()),
      expectTotal("199.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "a return in that cycle owes the rest of the term once",
    boosts(1),
    [day(15), leave, updateCustomer(boosts(1)), expectLines("boost", [[1, "350.00"]])],
  ],
  [
    "leaving later names each unused fee, which a return owes again",
    BOTH,
    [
      day(219),
      updateCustomer(
        { plan: null, ...CORRECT_FEE },
        owed("yearly fee", "boost.*\\$146", "sso-yearly.*\\$1,200"),
      ),
      day(292),
      updateCustomer(BOTH),
      expectTotal("1071.00", "2027-08"),
    ],
  ],
  [
    "a count from before the exit is not paid",
    boosts(200),
    [
      day(219),
      leave,
      updateCustomer(boosts(2)),
      day(292),
      setAddOns({ boost: 200 }),
      expectLines("boost", [[200, "14454.00"]], "2027-08"),
    ],
  ],
  ...(
    [
      ["an ordinary return", {}, "438.00"],
      ["a return with correctFee", CORRECT_FEE, "219.00"],
    ] as const
  ).map(([title, option, amount]): AddOnStory => [
    `${title} in a later cycle, after the add-on's fee has doubled, owes $${amount}`,
    boosts(1),
    [
      day(15),
      leave,
      day(100),
      patchPlan("boost", { fee: { amount: "730" } }),
      day(146),
      updateCustomer({ ...boosts(1), ...option }),
      expectLines("boost", [[1, amount]], "2027-03"),
    ],
  ]),
  ...(
    [
      ["100", "120.00"],
      ["730", "876.00"],
    ] as const
  ).map(([fee, amount]): AddOnStory => [
    `a corrected count keeps the fee of $${fee} that an ordinary return bought`,
    boosts(1),
    [
      day(15),
      leave,
      day(100),
      patchPlan("boost", { fee: { amount: fee } }),
      day(146),
      updateCustomer(boosts(3)),
      setAddOns({ boost: 2 }, CORRECT_FEE),
      expectLines("boost", [[2, amount]], "2027-03"),
    ],
  ]),
  [
    "an exit that a second correction replaces costs nothing",
    BOTH,
    [day(219), leave, updateCustomer({ ...BOTH, ...CORRECT_FEE }), expectTotal("0", "2027-06")],
  ],
  [
    "a mistyped count is corrected after another change, and the plan's fee stays",
    { plan: "annual" },
    [
      day(15),
      setAddOns({ boost: 200 }),
      day(20),
      updateCustomer({ flags: { beta: true } }),
      setAddOns({ boost: 2 }, CORRECT_MISTAKE, refusalMatching(/"correctFee": true/, 409)),
      setAddOns({ boost: 2 }, CORRECT_FEE, owed()),
      expectTotal("2690.00"),
      setAddOns({ boost: 2 }, CORRECT_FEE),
      expectTotal("2690.00"),
      setAddOns({ boost: 3 }, CORRECT_FEE, refusalMatching(/does not reach add-ons/)),
    ],
  ],
  [
    "correcting a count, even twice, leaves the fee of an earlier plan alone",
    { plan: "pro" },
    [
      day(15),
      updateCustomer({ plan: "annual" }),
      day(16),
      setAddOns({ boost: 200 }),
      day(17),
      setAddOns({ boost: 2 }, CORRECT_FEE),
      expectTotal("2805.22"),
      setAddOns({ boost: 2 }, CORRECT_FEE),
      expectTotal("2805.22"),
    ],
  ],
  [
    "a count from an earlier statement is corrected with a credit",
    boosts(200),
    [day(219), setAddOns({ boost: 2 }, CORRECT_FEE, owed("\\$28,908")), expectTotal("0", "2027-06")],
  ],
  [
    "a count that this cycle has renewed needs no credit",
    boosts(200),
    [day(370), setAddOns({ boost: 2 }, CORRECT_FEE, owed()), expectTotal("2720.00", "2027-11")],
  ],
  [
    "a monthly count is never corrected, even together with the plan",
    { plan: "pro", addOns: { domain: 3 } },
    [
      day(15),
      setAddOns({ domain: 1 }, CORRECT_FEE, refusalMatching(/does not reach add-ons/)),
      updateCustomer({ plan: null, ...CORRECT_FEE }),
      expectTotal("6.00"),
    ],
  ],
  [
    "each monthly add-on that is removed is named with its fee",
    { plan: "pro", addOns: { domain: 3, sso: 1 } },
    [day(15), setAddOns({}, {}, owed("domain.*\\$6", "sso.*\\$300"))],
  ],
])("%s", (...story) => runStory([...story, PLANS]));

const sso = (count: number) => ({ "sso-yearly": count });
const removeSso = setAddOns({}, CORRECT_FEE);
const addSso = setAddOns(sso(1));
const KEPT = { units: 600, secondFee: "600.00" };
const NEWEST = { units: 900, secondFee: "1200.00" };

test.each<[string, Step[], typeof KEPT]>([
  ["in the first cycle", [day(2), removeSso, day(3), addSso], KEPT],
  ["in a later cycle", [day(40), removeSso, day(41), addSso], KEPT],
  ["after another change", [day(2), removeSso, switchToPlan("annual-max"), day(3), addSso], KEPT],
  ["with its plan", [day(2), leave, day(3), updateCustomer({ plan: "annual", addOns: sso(1) })], KEPT],
  ["a cycle after its removal", [day(2), removeSso, day(40), addSso], NEWEST],
  ["and again a cycle later", [day(2), removeSso, addSso, day(3), removeSso, day(40), addSso], NEWEST],
  ["after a removal at the cycle's first instant", [day(30), removeSso, day(40), addSso], NEWEST],
])("an add-on that returns %s has one version until the term ends", (title, steps, { units, secondFee }) =>
  runStory([
    title,
    { plan: "annual", addOns: sso(1) },
    [
      day(1),
      patchPlan("sso-yearly", { ...yearly("6000"), ...tokens(900), ...FROM_NEXT_CYCLE }),
      ...steps,
      day(292),
      expectIncluded(units),
      setAddOns(sso(2)),
      expectLines("sso-yearly", [[2, secondFee]], "2027-08"),
      day(370),
      expectIncluded(1800),
    ],
    PLANS,
  ]),
);
