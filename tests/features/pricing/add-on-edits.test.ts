import { test } from "vitest";
import {
  ADD_ON_PLANS,
  type AddOnStory,
  DECEMBER,
  expectAddOns,
  pro,
  setAddOns,
  tokens,
} from "./add-on-story.ts";
import {
  answering,
  CORRECT_FEE,
  CORRECT_MISTAKE,
  day,
  expectIncluded,
  expectTotal,
  fee,
  FROM_NEXT_CYCLE,
  patchPlan,
  runStory,
  spendTokens,
  switchToPlan,
  updateCustomer,
  withWarnings,
} from "./story.ts";

const EDITS: AddOnStory[] = [
  [
    "a higher fee is prorated, and previewed",
    pro({ premium: 2 }),
    [
      day(15),
      patchPlan(
        "premium",
        { ...fee("49"), dryRun: true },
        {
          preview: { customers: 1, affectedCustomers: 1, hasMoreCustomers: false, maxAdditionalFee: "10.00" },
        },
      ),
      patchPlan("premium", fee("49")),
      expectTotal("287.00"),
    ],
  ],
  [
    "an edit charges nothing for a removed add-on",
    pro({ sso: 1 }),
    [day(1), setAddOns(null), day(15), patchPlan("sso", fee("900")), expectTotal("499.00")],
  ],
  [
    "new included units apply in full",
    pro({ premium: 2 }),
    [day(15), patchPlan("premium", tokens(5000), answering(/gets it now/)), expectIncluded(11_000)],
  ],
  [
    "a lower fee takes back no units, also after a removal",
    pro({ premium: 1 }),
    [
      day(1),
      setAddOns(null),
      day(2),
      patchPlan("premium", { ...fee("10"), ...tokens(100) }),
      expectIncluded(4900),
      expectTotal("238.00"),
    ],
  ],
  [
    "a deferred edit waits, also if the add-on is removed and added again",
    pro({ premium: 1 }),
    [
      day(1),
      patchPlan("premium", { ...fee("78"), ...tokens(9000), ...FROM_NEXT_CYCLE }),
      day(2),
      setAddOns(null),
      day(3),
      setAddOns({ premium: 1 }),
      expectTotal("238.00"),
      expectIncluded(4900),
      day(31),
      expectTotal("277.00", DECEMBER),
      expectIncluded(10_000),
    ],
  ],
  [
    "a customer that adds it after a deferred edit gets the new version",
    pro(),
    [
      day(1),
      patchPlan("sso", { ...fee("600"), ...FROM_NEXT_CYCLE }),
      day(15),
      setAddOns({ sso: 1 }),
      expectTotal("499.00"),
    ],
  ],
  [
    "correctFee on the add-on lowers its fee",
    pro({ sso: 1 }),
    [day(15), patchPlan("sso", { ...fee("30"), ...CORRECT_FEE }), expectTotal("229.00")],
  ],
  [
    "a corrected edit lists the closed statement of a customer that has removed the add-on",
    pro({ sso: 1 }),
    [
      day(15),
      patchPlan("sso", fee("3000")),
      day(20),
      setAddOns(null),
      day(31),
      patchPlan(
        "sso",
        { ...fee("400"), ...CORRECT_MISTAKE },
        { correction: { isCountExact: true, statements: [{ cycle: "2026-11", amount: "-1300.00" }] } },
      ),
    ],
  ],
  [
    "corrected units name the overage that the edit caused",
    pro({ premium: 1 }),
    [
      day(1),
      patchPlan("premium", tokens(39)),
      spendTokens(2039),
      patchPlan(
        "premium",
        { ...tokens(3900), ...CORRECT_MISTAKE },
        { correction: { statements: [{ isOpen: true, amount: "-50.00" }] } },
      ),
    ],
  ],
];

const CORRECTIONS: AddOnStory[] = [
  [
    "200 domains typed for 2",
    pro(),
    [
      day(15),
      setAddOns({ domain: 200 }),
      day(16),
      setAddOns({ domain: 2 }, CORRECT_MISTAKE),
      expectTotal("201.00"),
    ],
  ],
  [
    "a plain undo removes the fee and the units",
    pro(),
    [
      day(15),
      setAddOns({ premium: 2 }),
      updateCustomer(CORRECT_MISTAKE),
      expectAddOns(undefined),
      expectTotal("199.00"),
      expectIncluded(1000),
    ],
  ],
  [
    "a count that was too low names the overage that it caused",
    pro({ premium: 1 }),
    [
      spendTokens(8900),
      day(1),
      setAddOns({ premium: 10 }, CORRECT_MISTAKE, {
        ...withWarnings("overage_kept"),
        correction: { statements: [{ isOpen: true, amount: "-200.00" }] },
      }),
    ],
  ],
  [
    "a closed statement is listed, and keeps its amount",
    pro(),
    [
      day(15),
      setAddOns({ domain: 200 }),
      day(31),
      setAddOns({ domain: 2 }, CORRECT_MISTAKE, {
        correction: { statements: [{ cycle: "2026-11", amount: "-198.00" }] },
      }),
      expectTotal("399.00"),
      expectTotal("203.00", DECEMBER),
    ],
  ],
  [
    "correcting a move that ended the add-ons restores them",
    pro({ sso: 1 }),
    [
      day(15),
      switchToPlan("free"),
      switchToPlan("max", CORRECT_MISTAKE),
      expectAddOns({ sso: 1 }),
      expectTotal("599.00"),
    ],
  ],
  [
    "correcting that move to another plan without a fee does not",
    pro({ sso: 1 }),
    [day(15), switchToPlan("free"), switchToPlan("metered", CORRECT_MISTAKE), expectAddOns(undefined)],
  ],
  [
    "a customer's correctFee never reaches an add-on",
    { plan: "max", addOns: { sso: 1 } },
    [day(15), switchToPlan("pro", { addOns: {}, ...CORRECT_FEE }), expectTotal("499.00")],
  ],
];

test.each([...EDITS, ...CORRECTIONS])("%s", (...story) => runStory([...story, ADD_ON_PLANS]));
