import { test } from "vitest";
import {
  ADD_ON_PLANS,
  type AddOnStory,
  DECEMBER,
  expectAddOns,
  expectLines,
  pro,
  setAddOns,
  tokens,
  yearly,
} from "./add-on-story.ts";
import {
  answering,
  CORRECT_FEE,
  CORRECT_MISTAKE,
  day,
  deleteCustomer,
  expectIncluded,
  expectTotal,
  expectUsage,
  forTokensFeature,
  FROM_NEXT_CYCLE,
  hold,
  patchPlan,
  runStory,
  settle,
  spendTokens,
  switchToPlan,
  updateCustomer,
  withWarnings,
} from "./story.ts";

const annual = (count = 1) => ({ plan: "annual", addOns: { "sso-yearly": count } });
const schedule = (fields: object) => updateCustomer({ nextPlan: { at: "cycle_end", ...fields } });
const expectLimit = (limitUnits: number) => expectUsage({ limit: { limitUnits } });

const FEES: AddOnStory[] = [
  [
    "an add-on after 15 days is prorated",
    pro(),
    [day(15), setAddOns({ sso: 1 }), expectTotal("349.00"), day(31), expectTotal("499.00", DECEMBER)],
  ],
  [
    "removing and adding again charges once and gives the units once",
    pro(),
    [
      day(15),
      setAddOns({ premium: 2 }),
      day(16),
      setAddOns({}, {}, withWarnings("fee_still_owed")),
      expectIncluded(4900),
      day(20),
      setAddOns({ premium: 2 }),
      expectTotal("238.00"),
      expectIncluded(4900),
      expectLines("premium", [[2, "39.00"]]),
    ],
  ],
  [
    "a removal at the instant of the creation keeps the fee and its units",
    pro({ premium: 1 }),
    [setAddOns(null), expectTotal("238.00"), expectIncluded(4900)],
  ],
  [
    "a swap credits nothing",
    pro({ sso: 1 }),
    [day(15), setAddOns({ premium: 1 }), expectTotal("518.50"), day(31), expectTotal("238.00", DECEMBER)],
  ],
  [
    "a move keeps add-ons and charges them once",
    pro({ sso: 1 }),
    [day(15), switchToPlan("max"), expectTotal("599.00"), expectAddOns({ sso: 1 })],
  ],
  [
    "a move to a plan without a fee ends them",
    pro({ sso: 1 }),
    [
      day(15),
      switchToPlan("free"),
      expectAddOns(undefined),
      switchToPlan("pro"),
      expectAddOns(undefined),
      setAddOns({ sso: 1 }),
      expectTotal("499.00"),
    ],
  ],
  [
    "a count of 0 removes an add-on",
    pro({ sso: 1, domain: 2 }),
    [setAddOns({ sso: 0, domain: 2 }), expectAddOns({ domain: 2 })],
  ],
  [
    "a restarted cycle has its own fee and units, as for seats",
    pro({ premium: 1 }),
    [
      day(15),
      switchToPlan("max", { restartCycle: true }),
      expectTotal("238.00"),
      expectTotal("438.00", "2026-11.2"),
      expectIncluded(5900),
    ],
  ],
  [
    "a deleted customer owes its last cycle only",
    pro({ sso: 1 }),
    [day(15), deleteCustomer, day(31), expectTotal("499.00"), expectTotal("0", DECEMBER)],
  ],
];

const UNITS: AddOnStory[] = [
  [
    "units are used before overage, and stay until the cycle ends",
    pro({ premium: 1 }),
    [day(2), setAddOns(null), spendTokens(5000), expectTotal("243.00"), day(31), expectIncluded(1000)],
  ],
  [
    "units raise a finite limit",
    { plan: "capped" },
    [
      day(15),
      setAddOns({ premium: 2 }),
      expectLimit(4900),
      setAddOns(null),
      expectLimit(4900),
      day(31),
      expectLimit(1000),
    ],
  ],
  [
    "units add to the customer's own limit",
    { plan: "capped", addOns: { premium: 1 }, limits: forTokensFeature(50) },
    [expectLimit(3950)],
  ],
  [
    "units add to the customer's own included units",
    { ...pro({ premium: 1 }), ...tokens(7) },
    [expectIncluded(3907)],
  ],
  [
    "units raise the limit that maxOverage implies",
    { ...pro({ premium: 1 }), maxOverage: forTokensFeature(0) },
    [expectLimit(4900)],
  ],
  [
    "unused units never roll over",
    { plan: "rolling", addOns: { premium: 1 } },
    [spendTokens(400), day(31), expectIncluded(1000 + 600 + 3900)],
  ],
  [
    "usage beyond the plan's units leaves no debt to the next cycle",
    { plan: "rolling", addOns: { premium: 1 } },
    [spendTokens(3000), day(31), expectIncluded(4900)],
  ],
  [
    "a late event has the add-on's units after the next cycle has spent what rolled",
    { plan: "rolling", addOns: { premium: 1 } },
    [
      day(15),
      updateCustomer(tokens(3000)),
      day(31),
      spendTokens(6000),
      spendTokens(4000, 2),
      expectTotal("243.00"),
    ],
  ],
  [
    "usage that is dated before an add-on does not get its units",
    pro(),
    [day(15), setAddOns({ premium: 2 }), spendTokens(1100, 14), expectTotal("243.00")],
  ],
  [
    "a job keeps the units of the cycle in which it started",
    pro({ premium: 1 }),
    [
      schedule({ plan: "pro", addOns: {} }),
      day(30, -10),
      hold(4900),
      day(30, 10),
      settle(4900),
      expectTotal("238.00"),
      expectTotal("199.00", DECEMBER),
    ],
  ],
];

const SCHEDULES: AddOnStory[] = [
  [
    "a scheduled decrease applies to the whole next cycle",
    pro({ premium: 3 }),
    [
      schedule({ plan: "pro", addOns: { premium: 1 } }),
      day(31),
      expectAddOns({ premium: 1 }),
      expectTotal("238.00", DECEMBER),
      expectIncluded(4900),
    ],
  ],
  [
    "a scheduled move keeps add-ons",
    pro({ sso: 1 }),
    [
      updateCustomer(
        { nextPlan: { plan: "max", at: "cycle_end" } },
        { customer: { nextPlan: { addOns: { sso: 1 } } } },
      ),
      day(31),
      expectTotal("699.00", DECEMBER),
    ],
  ],
  [
    "a scheduled cancellation ends them",
    pro({ sso: 1 }),
    [schedule({ plan: null }), day(31), expectAddOns(undefined), expectTotal("0", DECEMBER)],
  ],
  [
    "a scheduled count does not undo a later change",
    pro({ domain: 10 }),
    [
      schedule({ plan: "max", addOns: { domain: 8 } }),
      setAddOns({ domain: 15 }, { nextPlan: { plan: "max", at: "cycle_end" } }),
      day(31),
      expectAddOns({ domain: 15 }),
    ],
  ],
  [
    "new seats replace the scheduled seats, and keep the scheduled add-ons",
    { plan: "team", seats: 10, addOns: { sso: 1 } },
    [
      schedule({ plan: "team", seats: 8, addOns: {} }),
      updateCustomer({ seats: 15 }),
      day(31),
      expectTotal("285.00", DECEMBER),
    ],
  ],
  [
    "a scheduled move to a yearly plan swaps the add-ons",
    pro({ sso: 1 }),
    [
      schedule(annual()),
      day(31),
      expectLines("sso", [], DECEMBER),
      expectLines("sso-yearly", [[1, "2753.42"]], DECEMBER),
    ],
  ],
];

const YEARS: AddOnStory[] = [
  [
    "146 of 365 days cost their share, once",
    { plan: "annual" },
    [
      day(219),
      setAddOns({ "sso-yearly": 1 }),
      expectTotal("1200.00", "2027-06"),
      day(250),
      expectTotal("0", "2027-07"),
      day(366),
      expectTotal("4990.00", "2027-11"),
    ],
  ],
  [
    "an upgrade does not charge the add-on again",
    annual(),
    [day(73), switchToPlan("annual-max"), expectTotal("1600.00", "2027-01")],
  ],
  [
    "a decrease at the term's end applies to the renewal",
    annual(3),
    [
      schedule({ ...annual(1), at: "term_end" }),
      day(366),
      expectLines("sso-yearly", [[1, "3000.00"]], "2027-11"),
    ],
  ],
  [
    "a term keeps its fee and units",
    annual(),
    [
      day(10),
      patchPlan(
        "sso-yearly",
        { ...yearly("6000"), ...tokens(100), ...FROM_NEXT_CYCLE },
        answering(/next yearly renewal/),
      ),
      day(219),
      expectIncluded(600),
      setAddOns({ "sso-yearly": 2 }),
      expectTotal("1200.00", "2027-06"),
      day(366),
      expectIncluded(200),
      expectLines("sso-yearly", [[2, "12000.00"]], "2027-11"),
    ],
  ],
  [
    "a count is owed only for the term of a new anchor",
    { ...annual(), cycleAnchor: "2025-12-01T00:00:00Z" },
    [
      day(1),
      switchToPlan(null, CORRECT_FEE),
      updateCustomer({ ...annual(), cycleAnchor: "2026-10-15T00:00:00Z", restartCycle: true }),
      expectLines("sso-yearly", []),
      expectLines("sso-yearly", [[1, "2852.05"]], "2026-11.2"),
    ],
  ],
  [
    "a count is owed once after a restart that keeps the term",
    annual(),
    [
      day(1),
      switchToPlan(null, CORRECT_FEE),
      updateCustomer({ ...annual(), cycleAnchor: "2026-11-01T00:00:00Z", restartCycle: true }),
      expectLines("sso-yearly", []),
      expectLines("sso-yearly", [[1, "2991.78"]], "2026-11.2"),
    ],
  ],
  [
    "a mistaken count is corrected within the term",
    annual(),
    [
      day(219),
      setAddOns({ "sso-yearly": 200 }),
      setAddOns({ "sso-yearly": 2 }, CORRECT_MISTAKE),
      expectTotal("1200.00", "2027-06"),
    ],
  ],
];

test.each([...FEES, ...UNITS, ...SCHEDULES, ...YEARS])("%s", (...story) =>
  runStory([...story, ADD_ON_PLANS]),
);
