import { expect, test } from "vitest";
import { ADD_ON_PLANS, addOn, type AddOnStory, expectLines, setAddOns, yearly } from "./add-on-story.ts";
import {
  CORRECT_FEE,
  CORRECT_MISTAKE,
  day,
  expectIncluded,
  expectTotal,
  refusalMatching,
  runStory,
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
      setAddOns({ boost: 3 }, CORRECT_FEE, refusalMatching(/correctFee/)),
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
      setAddOns({ domain: 1 }, CORRECT_FEE, refusalMatching(/correctFee/)),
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
