import { expect, test } from "vitest";
import { yearlyTermAt } from "../../../lib/rules/pricing/term.ts";
import { waitsForRenewal } from "../../../lib/rules/pricing/versions.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { listenToStatements } from "./announcements.ts";
import {
  answering,
  updateCustomer,
  CORRECT_FEE,
  dateOfDay,
  day,
  deleteCustomer,
  patchPlan,
  expectIncluded,
  FROM_NEXT_CYCLE,
  switchToPlan,
  msOfDay,
  callOperatorApi,
  refusalMatching,
  CORRECT_MISTAKE,
  runStory,
  type Step,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  spendTokens,
  withWarnings,
} from "./story.ts";

/* The yearly term runs for 365 days from 1 November 2026. On day 219, 146 days are left, and the cycle is 2027-06. */

const metered = {
  currency: "USD",
  limits: forTokensFeature(null),
  prices: forTokensFeature("0.05"),
  included: forTokensFeature(1000),
};
const yearly = (amount: string, perSeat?: boolean) => ({ fee: { amount, perSeat, per: "year" } });
const plans = {
  starter: { fee: { amount: "25" } },
  year: { ...metered, ...yearly("250") },
  large: { ...metered, ...yearly("615"), included: forTokensFeature(5000) },
  seats: { ...metered, ...yearly("120", true), includedPerSeat: forTokensFeature(100) },
  premium: { ...metered, ...yearly("200", true) },
  contract: { ...metered, ...yearly("2000"), included: forTokensFeature(20_000) },
  euros: { ...metered, ...yearly("900"), currency: "EUR" },
};

/** Returns a step that checks the fee lines of every cycle that has any, from November 2026 on. */
const fees =
  (expected: Record<string, string[]>): Step =>
  async ({ shop, statement }) => {
    const found: typeof expected = {};
    for (let month = 10; Date.UTC(2026, month) <= shop.now(); month += 1) {
      const cycle = new Date(Date.UTC(2026, month)).toISOString().slice(0, 7);
      const amounts = (await statement(cycle)).fees.map(({ amount }: { amount: string }) => amount);
      if (amounts.length > 0) found[cycle] = amounts;
    }
    expect(found).toEqual(expected);
  };
const next = (plan: string | null, fields = {}) => ({ nextPlan: { plan, at: "term_end", ...fields } });
const offersCorrection =
  (owesHigherFee: boolean): Step =>
  async ({ shop, accountId }) => {
    const args = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY), accountId };
    expect(await shop.backend().query("dashboard/customer:details", args)).toMatchObject({ owesHigherFee });
  };
const YEAR = { plan: "year" };
const TEN_SEATS = { plan: "seats", seats: 10 };
const tiers = (first: string, second: string) => ({
  prices: forTokensFeature({
    tiers: [
      { upTo: 100, price: first },
      { upTo: null, price: second },
    ],
  }),
});
const FIRST = { "2026-11": ["250.00"] };

const STORIES: Story[] = [
  [
    "the first statement has the whole fee, and overage stays monthly",
    YEAR,
    [
      day(70),
      spendTokens(1080),
      day(366),
      fees({ ...FIRST, "2027-11": ["250.00"] }),
      expectTotal("0", "2026-12"),
      expectTotal("4.00", "2027-01"),
      expectIncluded(1000),
    ],
  ],
  [
    "the line runs to the end of the term, which the customer shows",
    YEAR,
    [
      updateCustomer({}, { customer: { termEndMs: msOfDay(365) } }),
      async ({ statement }) =>
        expect((await statement()).fees).toMatchObject([
          { per: "year", untilMs: msOfDay(365), monthlyAmount: "20.83333333333333", amount: "250.00" },
        ]),
    ],
  ],
  [
    "a third seat is prorated over the year",
    { plan: "seats", seats: 2 },
    [
      day(219),
      updateCustomer({ seats: 3 }),
      day(366),
      fees({ "2026-11": ["240.00"], "2027-06": ["48.00"], "2027-11": ["360.00"] }),
    ],
  ],
  [
    "joining is prorated to the anniversary",
    { plan: "free" },
    [day(219), switchToPlan("year"), day(366), fees({ "2027-06": ["100.00"], "2027-11": ["250.00"] })],
  ],
  [
    "a restart begins a full year, also when it is sent twice",
    { plan: "free" },
    [
      day(219),
      switchToPlan("year", { restartCycle: true }),
      switchToPlan("year", { restartCycle: true }),
      expectTotal("250.00", "2027-06.2"),
      day(366),
      expectTotal("0", "2027-10"),
      day(586),
      expectTotal("250.00", "2028-06"),
    ],
  ],
  [
    "an earlier anchor prorates the first year",
    { plan: "year", cycleAnchor: dateOfDay(-219) },
    [expectTotal("100.00", "2026-10")],
  ],
  [
    "a move from a monthly plan owes both fees",
    { plan: "starter" },
    [day(219), switchToPlan("year"), expectTotal("125.00", "2027-06"), day(250), expectTotal("0", "2027-07")],
  ],
  [
    "a move from a monthly plan is not a lowered fee, also when it replaces a mistake",
    { plan: "starter" },
    [
      day(219),
      updateCustomer({ plan: "large" }, withWarnings()),
      offersCorrection(false),
      updateCustomer({ plan: "year", ...CORRECT_MISTAKE }, withWarnings()),
      offersCorrection(false),
      expectTotal("125.00", "2027-06"),
    ],
  ],
  [
    "a move to a lower monthly plan is a lowered fee",
    { plan: "big" },
    [day(3), updateCustomer({ plan: "starter" }, withWarnings("fee_still_owed")), offersCorrection(true)],
  ],
  [
    "an upgrade at the first instant of a cycle pays only the rise",
    YEAR,
    [day(30), switchToPlan("large"), fees({ ...FIRST, "2026-12": ["335.00"] })],
  ],
  [
    "an upgrade at the first instant of a term replaces the renewal",
    YEAR,
    [day(365), switchToPlan("large"), fees({ ...FIRST, "2027-11": ["615.00"] })],
  ],
  [
    "an edit charges nothing until the renewal",
    YEAR,
    [
      day(1),
      patchPlan("year", { fee: { amount: "270" }, dryRun: true }, { preview: { maxAdditionalFee: "0.00" } }),
      patchPlan("year", { fee: { amount: "270" } }),
      day(100),
      patchPlan(
        "year",
        { fee: { amount: "300" }, ...FROM_NEXT_CYCLE },
        { plan: { fee: { amount: "300", per: "year" } } },
      ),
      day(366),
      fees({ ...FIRST, "2027-11": ["300.00"] }),
    ],
  ],
  [
    "a term keeps its included units and prices through a deferred edit",
    { plan: "contract" },
    [
      day(5),
      patchPlan(
        "contract",
        { included: forTokensFeature(10_000), prices: forTokensFeature("0.10"), ...FROM_NEXT_CYCLE },
        answering(/next yearly renewal/),
      ),
      day(40),
      spendTokens(20_000),
      expectTotal("0.00", "2026-12"),
      day(364),
      spendTokens(20_100),
      expectTotal("5.00", "2027-10"),
      day(366),
      spendTokens(10_100),
      expectTotal("2010.00", "2027-11"),
      expectTotal("5.00", "2027-10"),
    ],
  ],
  [
    "an immediate edit reaches a term without the deferred one, also in later cycles",
    { plan: "contract" },
    [
      day(5),
      patchPlan("contract", { included: forTokensFeature(10_000), ...FROM_NEXT_CYCLE }),
      day(70),
      patchPlan("contract", { prices: forTokensFeature("0.04") }, answering(/also for its usage so far/)),
      day(219),
      spendTokens(20_100),
      expectTotal("4.00", "2027-06"),
    ],
  ],
  [
    "a correction defers a price edit from an earlier cycle of the term",
    YEAR,
    [
      day(5),
      patchPlan("year", { prices: forTokensFeature("0.10") }),
      day(40),
      spendTokens(2000),
      day(70),
      spendTokens(2000),
      patchPlan(
        "year",
        { prices: forTokensFeature("0.10"), ...FROM_NEXT_CYCLE, ...CORRECT_MISTAKE },
        { correction: { statements: [{ cycle: "2026-12", amount: "-50.00" }] } },
      ),
      expectTotal("50.00", "2027-01"),
      spendTokens(100),
      day(366),
      spendTokens(2000),
      expectTotal("100.00", "2026-12"),
      expectTotal("55.00", "2027-01"),
      expectTotal("350.00", "2027-11"),
    ],
  ],
  [
    "an edit that would bring a deferred tier forward is refused months later",
    YEAR,
    [
      patchPlan("year", tiers("0.05", "0.04")),
      day(5),
      patchPlan("year", { ...tiers("0.09", "0.04"), ...FROM_NEXT_CYCLE }),
      day(219),
      patchPlan("year", tiers("0.09", "0.03"), refusalMatching(/next term/)),
      day(366),
      patchPlan("year", tiers("0.09", "0.03")),
    ],
  ],
  [
    "a customer that joins gets the newest version",
    { plan: "free" },
    [
      patchPlan("year", { included: forTokensFeature(10), ...FROM_NEXT_CYCLE }, withWarnings()),
      day(5),
      switchToPlan("year"),
      day(70),
      expectIncluded(10),
    ],
  ],
  [
    "an upgrade charges the rise from the fee that was paid",
    TEN_SEATS,
    [
      // The second term has 366 days.
      day(375),
      patchPlan("seats", { fee: { amount: "190" } }, answering(/next yearly renewal/)),
      day(365 + 41),
      switchToPlan("premium"),
      fees({ "2026-11": ["1200.00"], "2027-11": ["1200.00"], "2027-12": ["710.38"] }),
    ],
  ],
  [
    "an added seat costs the term's fee, and the renewal the listed one",
    TEN_SEATS,
    [
      day(10),
      patchPlan("seats", { fee: { amount: "190" } }),
      day(182.5),
      updateCustomer({ seats: 11 }),
      day(366),
      fees({ "2026-11": ["1200.00"], "2027-05": ["60.00"], "2027-11": ["2090.00"] }),
    ],
  ],
  [
    "a move below the fee that was paid is refused, though the list has fallen",
    { plan: "large" },
    [
      patchPlan("large", { fee: { amount: "200" } }),
      day(70),
      updateCustomer(YEAR, refusalMatching(/615.*250/, 409)),
    ],
  ],
  [
    "a corrected move is compared with the fee that was paid, not the listed one",
    TEN_SEATS,
    [
      day(10),
      patchPlan("seats", { fee: { amount: "190" } }),
      patchPlan("premium", { fee: { amount: "150" } }),
      day(41),
      switchToPlan("contract"),
      switchToPlan("premium", CORRECT_MISTAKE),
      fees({ "2026-11": ["1200.00"], "2026-12": ["266.30"] }),
    ],
  ],
  ...(
    [
      ["repeated return", []],
      ["second return", [day(76), switchToPlan("large"), day(77)]],
    ] as const
  ).map(([situation, steps]): Story => [
    `an edit warns about the version that a ${situation} has restored`,
    YEAR,
    [
      day(5),
      patchPlan("year", { included: forTokensFeature(400), ...FROM_NEXT_CYCLE }),
      day(10),
      switchToPlan("starter", CORRECT_FEE),
      day(75),
      switchToPlan("year"),
      ...steps,
      switchToPlan("year", CORRECT_FEE),
      day(100),
      expectIncluded(1000),
      patchPlan("year", { included: forTokensFeature(300) }, answering(/from 1,000 to 300/)),
    ],
  ]),
  [
    "correctFee does not restore a version of a plan that the customer left just before the term",
    YEAR,
    [
      day(365 - 20 / 86_400),
      switchToPlan("large"),
      day(370),
      patchPlan("year", { fee: { amount: "980" }, included: forTokensFeature(9000), ...FROM_NEXT_CYCLE }),
      day(400),
      switchToPlan("year", CORRECT_FEE),
      day(440),
      expectIncluded(9000),
    ],
  ],
  [
    "a return with correctFee in a later cycle has the term's version for the rest of it",
    YEAR,
    [
      day(5),
      patchPlan("year", { included: forTokensFeature(10), ...FROM_NEXT_CYCLE }),
      day(41),
      switchToPlan("large"),
      day(100),
      switchToPlan("year", CORRECT_FEE),
      expectIncluded(1000),
      day(140),
      expectIncluded(1000),
    ],
  ],
  ...(
    [
      ["joined later", "free", [switchToPlan("year")], {}],
      ["joined later with correctFee", "free", [switchToPlan("year", CORRECT_FEE)], {}],
      ["repeated its later join", "free", [switchToPlan("year"), switchToPlan("year", CORRECT_FEE)], {}],
      [
        "returned by a correction",
        "year",
        [switchToPlan("large"), switchToPlan("year", CORRECT_FEE)],
        refusalMatching(/next term/),
      ],
    ] as const
  ).map(([situation, plan, steps, expected]): Story => [
    `an edit beside a deferred tier respects the version of a customer that ${situation}`,
    { plan },
    [
      patchPlan("year", tiers("0.05", "0.04")),
      day(5),
      patchPlan("year", { ...tiers("0.09", "0.04"), ...FROM_NEXT_CYCLE }),
      day(70),
      ...steps,
      day(100),
      patchPlan("year", tiers("0.09", "0.03"), expected),
    ],
  ]),
  [
    "undoing a move restores the fee that was paid",
    TEN_SEATS,
    [
      day(10),
      patchPlan("seats", { fee: { amount: "190" } }),
      day(41),
      switchToPlan("premium"),
      updateCustomer(CORRECT_MISTAKE, { customer: TEN_SEATS }),
      fees({ "2026-11": ["1200.00"] }),
    ],
  ],
  ...[10, 40].flatMap((days) =>
    (
      [
        [["150!"], "48.00"],
        [["100!"], "40.00"],
        [["1!", "100!"], "40.00"],
        [["1!", "120!"], "48.00"],
        [["100", "100!"], "40.00"],
        [["100", "100!", "110!"], "44.00"],
        [["190", "100!"], "48.00"],
        [["60", "600", "60!"], "48.00"],
        [["60", "600", "60!", "60!"], "48.00"],
        [["60", "600", "60", "60!"], "48.00"],
        [["600", "6!", "60!"], "48.00"],
        [["100!", "190", "110!"], "40.00"],
      ] as const
    ).map(([edits, owed]): Story => [
      `on a term at 120, a seat costs ${owed} after the fees ${edits.join(", ")} on day ${days}, where ! is correctFee`,
      TEN_SEATS,
      [
        day(days),
        ...edits.flatMap((edit, index) => [
          patchPlan("seats", { fee: { amount: edit.replace("!", "") }, correctFee: edit.endsWith("!") }),
          patchPlan("seats", { flags: { beta: index % 2 === 0 } }),
        ]),
        day(219),
        updateCustomer({ seats: 11 }),
        fees({ "2026-11": [days < 30 ? (Number(owed) * 25).toFixed(2) : "1200.00"], "2027-06": [owed] }),
      ],
    ]),
  ),
  [
    "lowering a yearly fee warns only that it waits, and correctFee does not claim an earlier fee",
    TEN_SEATS,
    [
      day(40),
      patchPlan("seats", { fee: { amount: "110" } }, answering(/next yearly renewal/)),
      patchPlan(
        "seats",
        { fee: { amount: "100" }, ...CORRECT_FEE },
        withWarnings("fee_still_owed", "higher_fee_kept"),
      ),
    ],
  ],
  [
    "correctFee names a mistaken fee that it does not reach, and reaches it once that fee is saved again",
    { plan: "free" },
    [
      patchPlan("year", { fee: { amount: "2500" } }),
      switchToPlan("year"),
      day(1),
      patchPlan("year", { fee: { amount: "205" } }),
      ...[true, false, false].map((dryRun) =>
        patchPlan(
          "year",
          { fee: { amount: "250" }, ...CORRECT_FEE, dryRun },
          {
            warnings: [
              { code: "fee_still_owed" },
              { code: "higher_fee_kept", message: expect.stringContaining("$2,500.00") },
            ],
          },
        ),
      ),
      updateCustomer({ ...YEAR, ...CORRECT_FEE }),
      expectTotal("2500.00"),
      patchPlan("year", { fee: { amount: "2500" } }),
      patchPlan("year", { fee: { amount: "250" }, ...CORRECT_FEE }, withWarnings("fee_still_owed")),
      expectTotal("250.00"),
    ],
  ],
  [
    "correctFee does not name a higher fee whose terms have all renewed",
    YEAR,
    [
      patchPlan("year", { fee: { amount: "200" } }),
      day(367),
      patchPlan("year", { fee: { amount: "100" }, ...CORRECT_FEE }, withWarnings("fee_still_owed")),
    ],
  ],
  ...[CORRECT_FEE, CORRECT_MISTAKE].map((option): Story => [
    `undoing an upgrade with ${Object.keys(option).join()} in a later cycle restores the term's version`,
    TEN_SEATS,
    [
      day(10),
      patchPlan("seats", { fee: { amount: "190" }, ...tiers("0.09", "0.04"), ...FROM_NEXT_CYCLE }),
      day(41),
      switchToPlan("premium"),
      day(70),
      patchPlan("seats", { includedPerSeat: forTokensFeature(40), ...FROM_NEXT_CYCLE }),
      day(100),
      switchToPlan("seats", option),
      patchPlan("seats", tiers("0.09", "0.03"), refusalMatching(/next term/)),
      day(219),
      expectIncluded(2000),
      updateCustomer({ seats: 11 }),
      expectTotal("48.00", "2027-06"),
      day(366),
      expectIncluded(1440),
    ],
  ]),
  [
    "an ordinary return to a plan buys its newest version, which a later correction of seats keeps",
    { plan: "year" },
    [
      day(10),
      patchPlan("year", { fee: { amount: "980" }, included: forTokensFeature(9000), ...FROM_NEXT_CYCLE }),
      day(219),
      switchToPlan("large"),
      switchToPlan("year"),
      fees({ ...FIRST, "2027-06": ["146.00", "146.00"] }),
      day(250),
      updateCustomer({ seats: 3 }),
      updateCustomer({ seats: 2, ...CORRECT_FEE }),
      expectIncluded(9000),
      day(300),
      expectIncluded(9000),
    ],
  ],
  [
    "a change at the end of the term can lower the fee",
    { plan: "seats", seats: 5 },
    [
      updateCustomer(next("seats", { seats: 2 }), {
        customer: { nextPlan: { at: dateOfDay(365), seats: 2 } },
      }),
      day(366),
      updateCustomer(next(null), { customer: { seats: 2 } }),
      day(732),
      fees({ "2026-11": ["600.00"], "2027-11": ["240.00"] }),
    ],
  ],
  [
    "a scheduled year starts without a write",
    { plan: "starter" },
    [
      updateCustomer({ nextPlan: { plan: "year", at: "cycle_end" } }),
      day(31),
      updateCustomer({}, { customer: { termEndMs: msOfDay(365) } }),
    ],
  ],
  [
    "nextPlan changes the seats of a monthly plan within a cycle",
    { plan: "team", seats: 1 },
    [
      updateCustomer({ nextPlan: { plan: "team", seats: 3, at: dateOfDay(15) } }),
      day(16),
      expectTotal("38.00"),
      expectIncluded(2000),
    ],
  ],
  [
    "a deletion credits nothing, and ends the renewals",
    YEAR,
    [day(40), deleteCustomer, day(366), fees(FIRST)],
  ],
  ...[CORRECT_FEE, CORRECT_MISTAKE].flatMap((option): Story[] => {
    const [name] = Object.keys(option);
    return [
      [
        `${name} replaces a mistaken year by the monthly plan`,
        YEAR,
        [day(3), switchToPlan("starter", option), expectTotal("25.00")],
      ],
      [
        `${name} replaces a mistaken month by the year`,
        { plan: "starter" },
        [day(3), switchToPlan("year", option), expectTotal("250.00")],
      ],
      [
        `${name} takes back mistaken seats`,
        { plan: "seats", seats: 2 },
        [
          day(219),
          updateCustomer({ seats: 30 }),
          day(220),
          updateCustomer({ seats: 3, ...option }),
          fees({ "2026-11": ["240.00"], "2027-06": ["48.00"] }),
        ],
      ],
      [
        `${name} repairs a mistaken fee of the plan`,
        YEAR,
        [
          day(364),
          patchPlan("year", { fee: { amount: "2700" } }),
          day(366),
          patchPlan("year", { fee: { amount: "270" }, ...option }),
          expectTotal("270.00", "2027-11"),
        ],
      ],
    ];
  }),
  [
    "a mistyped correction that is replaced charges no seat twice",
    { plan: "seats", seats: 5 },
    [
      day(3),
      updateCustomer({ seats: 1, ...CORRECT_FEE }),
      updateCustomer({ seats: 4, ...CORRECT_FEE }),
      expectTotal("480.00"),
    ],
  ],
  [
    "a mistyped correction that is replaced charges no second year",
    YEAR,
    [day(40), switchToPlan("free", CORRECT_FEE), switchToPlan("year", CORRECT_FEE), fees(FIRST)],
  ],
  [
    "undoing a move pays for the year of a plan that has become yearly since",
    { plan: "starter" },
    [
      day(219),
      switchToPlan("free"),
      patchPlan("starter", yearly("250")),
      updateCustomer(CORRECT_MISTAKE, { customer: { plan: "starter" } }),
      expectTotal("125.00", "2027-06"),
    ],
  ],
  [
    "correctFee repairs a mistaken anchor before the first usage",
    { plan: "year", cycleAnchor: dateOfDay(-219) },
    [updateCustomer({ cycleAnchor: dateOfDay(0), ...CORRECT_FEE }), day(1), expectTotal("250.00")],
  ],
  [
    "a correction to the year in a later cycle pays for the rest of it",
    { plan: "starter" },
    [
      day(31),
      updateCustomer({ plan: "year", ...CORRECT_FEE }, withWarnings("fee_still_owed")),
      expectTotal("229.45", "2026-12"),
    ],
  ],
  [
    "correcting a plan's fee in a later cycle keeps the earlier statement, and says so",
    YEAR,
    [
      day(40),
      patchPlan("year", { fee: { amount: "25" }, ...CORRECT_FEE }, withWarnings("fee_still_owed")),
      fees(FIRST),
    ],
  ],
  [
    "a mistaken anchor is replaced after the first usage",
    { plan: "year", cycleAnchor: dateOfDay(-181) },
    [
      spendTokens(10),
      day(2),
      switchToPlan(null, CORRECT_FEE),
      switchToPlan("year", { cycleAnchor: dateOfDay(2), restartCycle: true }),
      async ({ statement }) => expect((await statement("2026-10")).fees).toEqual([]),
      expectTotal("250.00"),
    ],
  ],
  [
    "an edit between a mistyped correction and its replacement makes no seat free",
    { plan: "seats", seats: 1 },
    [
      day(219),
      updateCustomer({ seats: 3, ...CORRECT_FEE }),
      patchPlan("seats", { prices: forTokensFeature("0.04") }),
      updateCustomer({ seats: 5, ...CORRECT_FEE }),
      fees({ "2026-11": ["120.00"], "2027-06": ["192.00"] }),
    ],
  ],
  [
    "repeating a correction that adds seats does not delay their charge",
    { plan: "seats", seats: 1 },
    [
      day(219),
      updateCustomer({ seats: 3, ...CORRECT_FEE }),
      patchPlan("seats", { prices: forTokensFeature("0.04") }),
      day(219, 3000),
      updateCustomer({ seats: 3, ...CORRECT_FEE }),
      fees({ "2026-11": ["120.00"], "2027-06": ["96.00"] }),
    ],
  ],
  [
    "a mistyped correction that was repeated is still replaced",
    { plan: "seats", seats: 5 },
    [
      day(3),
      updateCustomer({ seats: 1, ...CORRECT_FEE }),
      patchPlan("seats", { prices: forTokensFeature("0.04") }),
      updateCustomer({ seats: 1, ...CORRECT_FEE }),
      updateCustomer({ seats: 4, ...CORRECT_FEE }),
      expectTotal("480.00"),
    ],
  ],
  [
    "leaving early keeps the earlier statement, and says so",
    YEAR,
    [
      day(40),
      updateCustomer({ plan: "starter", ...CORRECT_FEE }, withWarnings("fee_still_owed")),
      fees({ ...FIRST, "2026-12": ["25.00"] }),
    ],
  ],
  ...(
    [
      [219, ["year_billed_again"], "100.00", "2027-06"],
      [365, [], "250.00", "2027-11"],
    ] as const
  ).map(([days, codes, owed, cycle]): Story => [
    `a return on day ${days} after leaving early owes the rest of the term, with the warnings [${codes.join()}]`,
    YEAR,
    [
      day(40),
      switchToPlan("free", CORRECT_FEE),
      day(days),
      updateCustomer(YEAR, withWarnings(...codes)),
      expectTotal(owed, cycle),
      updateCustomer({ plan: "large" }, withWarnings()),
    ],
  ]),
  [
    "undoing that correction charges no second year",
    YEAR,
    [
      day(40),
      switchToPlan("starter", CORRECT_FEE),
      day(41),
      updateCustomer(CORRECT_MISTAKE, { customer: YEAR }),
      fees(FIRST),
    ],
  ],
  [
    "a correction of an earlier cycle names its statement",
    YEAR,
    [
      day(40),
      updateCustomer(
        { plan: "starter", ...CORRECT_MISTAKE },
        { correction: { statements: [{ amount: "-225.00" }] } },
      ),
    ],
  ],
  [
    "a plan without customers can change its interval",
    { plan: "free" },
    [
      patchPlan("year", { fee: { per: "month" } }, { warnings: [] }),
      switchToPlan("year"),
      day(31),
      expectTotal("250.00", "2026-12"),
    ],
  ],
];

test.each(toTestRows(STORIES))("%s", (_title, [title, customer, steps]) =>
  runStory([title, customer, steps, plans]),
);

test.each([
  ["fewer seats", { seats: 2 }],
  ["a lower fee", { plan: "year", seats: 1 }],
  ["a monthly plan with a higher fee", { plan: "big" }],
  ["no plan", { plan: null }],
  ["another currency", { plan: "euros" }],
  ["a restart", { plan: "large", restartCycle: true }],
  ["a new anchor", { cycleAnchor: dateOfDay(3) }],
  ["a change at the cycle's end", { nextPlan: { plan: null, at: "cycle_end" } }],
  ["a change that is already due", { nextPlan: { plan: "seats", seats: 1, at: dateOfDay(2) } }],
  ["a correction of another change that also leaves the plan", { plan: "starter", ...CORRECT_MISTAKE }],
])("%s is refused within a term, and nothing is written", (_title, request) =>
  runStory([
    "",
    { plan: "seats", seats: 3 },
    [
      day(5),
      updateCustomer({ seats: 4 }),
      async ({ shop }) => {
        const before = await shop.service("GET /customers/own");
        expect(await shop.service("PUT /customers/own", request)).toMatchObject({
          code: "customer_conflict",
          ...refusalMatching(/term_end/, 409),
        });
        expect((await shop.service("GET /customers/own")).customer).toEqual(before.customer);
      },
    ],
    plans,
  ]),
);

test.each([
  ["PATCH /plans/year", { fee: { per: "month" } }, /from a yearly one.*"own"/],
  ["PATCH /plans/year", { fee: null, ...FROM_NEXT_CYCLE }, /from a yearly one/],
  ["PATCH /plans/starter", { fee: { per: "year" } }, /to a yearly one.*scheduled/],
  [
    "PATCH /plans/year",
    { currency: "EUR", prices: forTokensFeature("0.05"), fee: { amount: "250" } },
    /currency/,
  ],
  ["PATCH /plans/large", { fee: { per: "month" }, ...CORRECT_MISTAKE }, /ordinary edit/],
  ["PATCH /plans/big", { fee: { per: "year" }, ...FROM_NEXT_CYCLE }, /ordinary edit/],
  ["PATCH /plans/large", { isDefault: true }, /cannot be the default/],
  ["PATCH /plans/large", { fee: { amount: "0" } }, /yearly fee must be above 0/],
])("%s with %j is refused", (request, body, cause) =>
  runStory([
    "",
    { ...YEAR, ...next("starter") },
    [callOperatorApi(request, body, refusalMatching(cause))],
    plans,
  ]),
);

test("a correction that cannot reach the yearly fee advises only correctFee", () =>
  runStory([
    "",
    YEAR,
    [
      day(1),
      updateCustomer({ limits: forTokensFeature(5000) }),
      updateCustomer({ plan: "starter" }, refusalMatching(/"correct": true/, 409)),
      updateCustomer(
        { plan: "starter", ...CORRECT_MISTAKE },
        refusalMatching(/^(?!.*"correct": true).*"correctFee": true/, 409),
      ),
      switchToPlan("starter", CORRECT_FEE),
      expectTotal("25.00"),
    ],
    plans,
  ]));

test("correcting a mistaken restart leaves the fee of the cycle that it ended", () =>
  runStory([
    "",
    { plan: "starter" },
    [
      day(3),
      switchToPlan("year", { restartCycle: true }),
      switchToPlan("starter", CORRECT_MISTAKE),
      expectTotal("25.00"),
      expectTotal("25.00", "2026-11.2"),
    ],
    plans,
  ]));

test("an anchor on February 29 renews on the last day of each February", () => {
  const anchorMs = Date.parse("2028-02-29T12:00Z");
  const ends = [2028, 2029, 2030, 2031].map((year) => yearlyTermAt(anchorMs, Date.UTC(year, 5)).endMs);
  expect(ends).toEqual(
    ["2029-02-28", "2030-02-28", "2031-02-28", "2032-02-29"].map((date) => Date.parse(`${date}T12:00Z`)),
  );
  for (const endMs of ends) expect(yearlyTermAt(anchorMs, endMs).startMs).toBe(endMs);
});

test("a scheduled year that is due shows its term before it is written", async () => {
  const inject = { timesOut: (path: string) => path.endsWith(":applyNextPlan") };
  const {
    backend,
    operator: callOperatorApi,
    service,
  } = await openPricedProduct({ limits: forTokensFeature(1000) }, {}, { inject });
  await callOperatorApi("PUT /plans/year", { name: "Year", ...plans.year });
  const at = new Date(backend.nowMs() + 1000).toISOString();
  await service("PUT /customers/acme", { nextPlan: { plan: "year", at } });
  await backend.advanceMs(2000);
  expect((await service("GET /customers/acme")).customer).toMatchObject({
    plan: "year",
    termEndMs: expect.any(Number),
  });
});

test("term_end needs a yearly fee", () =>
  runStory(["", { plan: "starter" }, [updateCustomer(next(null), refusalMatching(/cycle_end/))], plans]));

test("the renewal is announced after eleven empty statements", { tags: ["slow"] }, () =>
  runStory([
    "",
    YEAR,
    [
      async (story) => {
        const announced = await listenToStatements(story.shop);
        // Old events are deleted by retention, so collect them as the clock advances.
        const totals = new Map();
        for (let days = 31; days < 430; days += 30) {
          await day(days)(story);
          for (const { cycle, total: expectTotal } of await announced()) totals.set(cycle, expectTotal);
        }
        expect([...totals]).toEqual([
          ["2026-11", "250.00"],
          ["2027-11", "250.00"],
        ]);
      },
    ],
    plans,
  ]),
);

test("the CSV marks a yearly fee", () => {
  const csv: Step = async ({ own }) =>
    expect((await own("GET /usage/statement?format=csv")).text).toContain(
      ",fee,,250.00,Yearly fee until 2027-11-01T00:00:00.000Z,\r\n",
    );
  return runStory(["", YEAR, [csv], plans]);
});

test("a term's waiting edit is kept for as long as the term's units can roll over", () =>
  runStory([
    "",
    { plan: "year" },
    [
      day(1),
      patchPlan("year", { included: forTokensFeature(2000), ...FROM_NEXT_CYCLE }),
      day(520),
      ({ shop }) => shop.backend().action("retention:run", {}),
      // The cycle's own units, and those of the previous 12 cycles, of which 7 are in the first term.
      expectIncluded(2000 + 7 * 1000 + 5 * 2000),
    ],
    { year: { ...plans.year, rollover: forTokensFeature(12) } },
  ]));

test.each([
  ["a new fee", {}, {}, true],
  [
    "a fee correction that keeps the listed fee",
    { fee: { amount: "250", per: "year" } },
    { correctsFee: true },
    true,
  ],
  ["an edit from an earlier release", {}, { ruleset: 2 }, false],
  ["a monthly fee", { fee: { amount: "300" } }, {}, false],
  ["another currency", { currency: "EUR" }, {}, false],
] as const)("on a yearly plan, %s (%j, %j) waits for the renewal: %s", (_, fields, edit, waits) => {
  const before = { limits: {}, currency: "USD", fee: { amount: "250", per: "year" } } as const;
  const terms = { ...before, fee: { ...before.fee, amount: "300" }, ...fields };
  expect(waitsForRenewal(before, { terms, ruleset: 3, ...edit })).toBe(waits);
});
