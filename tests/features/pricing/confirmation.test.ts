import { expect, test } from "vitest";
import {
  answering,
  updateCustomer,
  CORRECT_FEE,
  day,
  patchPlan,
  fee,
  FROM_NEXT_CYCLE,
  switchToPlan,
  refusalMatching,
  runStory,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  withWarnings,
} from "./story.ts";

const starter = { plan: "starter" };
const says = (code: string, text: RegExp) => ({ warnings: [{ code, message: expect.stringMatching(text) }] });
const tenSeats = { plan: "team", seats: 10 };

const STORIES: Story[] = [
  [
    "an edit of a price names both values, in a dry run too",
    starter,
    [{ dryRun: true }, {}].map((more) =>
      patchPlan("starter", { prices: forTokensFeature("5"), ...more }, answering(/\$0\.05 each to \$5 each/)),
    ),
  ],
  [
    "so does an edit of included units or rollover",
    starter,
    [
      patchPlan("starter", { included: forTokensFeature(1_000_000) }, answering(/1,000 -> 1,000,000/)),
      patchPlan("starter", { includedPerSeat: forTokensFeature(5) }, answering(/none -> 5/)),
      patchPlan("starter", { rollover: forTokensFeature(12) }, answering(/none -> 12/)),
      patchPlan(
        "starter",
        { currency: "EUR", ...fee("20"), prices: forTokensFeature("0.05") },
        answering(/USD to EUR/),
      ),
      patchPlan(
        "starter",
        { rollover: null, prorateIncluded: true },
        answering(/at once: rollover cycles of tokens from 12 to none/),
      ),
    ],
  ],
  [
    "a deferred edit has no warning, nor has an edit of a plan without customers",
    starter,
    [
      patchPlan("starter", { prices: forTokensFeature("5"), ...FROM_NEXT_CYCLE }, withWarnings()),
      patchPlan("big", { prices: forTokensFeature("5") }, withWarnings()),
    ],
  ],
  ...(["month", "year"] as const).flatMap((per) =>
    (["includedPerSeat", "limits"] as const).map((field): Story => {
      const units = (count: number, more = {}) => ({ [field]: forTokensFeature(count), ...more });
      const isReplaced = (expected: boolean) => ({
        effects: expect.toSatisfy(
          (effects: { code: string; message: string }[]) =>
            effects.some((each) => each.code === "takes_away" && /9,000 to 5,000/.test(each.message)) ===
            expected,
        ),
      });
      return [
        `softening a deferred cut of ${field} names what customers have this ${per}`,
        { plan: "seats" },
        [
          patchPlan("seats", units(4000, FROM_NEXT_CYCLE)),
          day(per === "year" ? 200 : 20),
          patchPlan("seats", units(5000, { dryRun: true }), isReplaced(true)),
          patchPlan("seats", units(5000, { dryRun: true, ...FROM_NEXT_CYCLE }), isReplaced(false)),
          day(per === "year" ? 366 : 31),
          patchPlan("seats", units(5000), isReplaced(false)),
        ],
        {
          seats: {
            currency: "USD",
            fee: { amount: "120", per },
            limits: forTokensFeature(null),
            prices: forTokensFeature("0.05"),
            ...units(9000),
          },
        },
      ];
    }),
  ),
  [
    "a PATCH keeps the fee per seat",
    tenSeats,
    [patchPlan("team", { fee: { amount: "21" } }, withWarnings()), expectTotal("210.00")],
  ],
  [
    "perSeat: false removes it, and warns",
    tenSeats,
    [
      patchPlan(
        "team",
        { fee: { perSeat: false } },
        { plan: { fee: { amount: "19" } }, ...withWarnings("fee_still_owed") },
      ),
      day(31),
      expectTotal("19.00", "2026-12"),
    ],
  ],
  [
    "perSeat alone needs a fee in the plan's currency",
    starter,
    [
      patchPlan("metered", { fee: { perSeat: true } }, refusalMatching(/fee\.amount/)),
      patchPlan(
        "starter",
        { currency: "EUR", prices: forTokensFeature("1"), fee: {} },
        refusalMatching(/fee\.amount/),
      ),
    ],
  ],
  [
    "a move that keeps an own setting warns, unless it sends that setting",
    { ...starter, included: forTokensFeature(500) },
    [
      updateCustomer({ plan: "big", dryRun: true }, says("own_settings_kept", /included tokens \(500\)/)),
      updateCustomer({ seats: 2 }, withWarnings()),
      updateCustomer({ plan: "big", included: forTokensFeature(1500) }, withWarnings()),
      updateCustomer({ flags: { sso: true }, included: null }),
      updateCustomer({ plan: "team", seats: 99 }, says("own_settings_kept", /flag sso/)),
    ],
  ],
  [
    "correctFee warns when it lowers a customer's fee from before its latest change",
    { plan: "team", seats: 50 },
    [
      day(27),
      updateCustomer({ seats: 1 }),
      updateCustomer({ seats: 10, ...CORRECT_FEE }, withWarnings("earlier_fee_lowered")),
    ],
  ],
  [
    "and a plan's fee from before its latest edit",
    starter,
    [
      day(1),
      patchPlan("starter", fee("2000")),
      patchPlan("starter", { ...fee("15"), ...CORRECT_FEE }, withWarnings("earlier_fee_lowered")),
    ],
  ],
  [
    "but not when it lowers only the latest",
    starter,
    [day(1), switchToPlan("big"), updateCustomer({ ...starter, ...CORRECT_FEE }, withWarnings())],
  ],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));
