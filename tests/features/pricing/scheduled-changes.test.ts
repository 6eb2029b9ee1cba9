import { expect, test } from "vitest";
import {
  CORRECT_FEE,
  CORRECT_MISTAKE,
  dateOfDay,
  day,
  expectTotal,
  forTokensFeature,
  refusalMatching,
  runStory,
  spendTokens,
  type Story,
  toTestRows,
  updateCustomer,
  withWarnings,
} from "./story.ts";

const team = (seats: number) => ({ plan: "team", seats });
const schedule = (plan: string | null, seats?: number) => ({ nextPlan: { plan, seats, at: "cycle_end" } });
const correct = (fields: object, expected?: object) =>
  updateCustomer({ ...fields, ...CORRECT_MISTAKE }, expected);
const renewsAs = (customer: object) => [day(31), updateCustomer({}, { customer })];
const scheduleEight = [day(1), updateCustomer(schedule("team", 8)), day(2)];
const mistypeSeats = [day(1), updateCustomer({ seats: 500 })];
const cancellation = { nextPlan: { plan: null, at: dateOfDay(30) } };
const cap = { maxOverage: forTokensFeature(0) };

const SEAT_STORIES: Story[] = [
  ...[
    [15, 15],
    [11, 11],
    [10, 8],
    [9, 8],
    [8, 8],
    [7, 7],
  ].map(([seats, renewed]): Story => [
    `ten seats that schedule 8 and then become ${seats} renew with ${renewed}`,
    team(10),
    [
      ...scheduleEight,
      updateCustomer(
        { seats },
        withWarnings(
          ...(renewed === 8 ? [] : ["next_seats_removed"]),
          ...(seats! < 10 ? ["fee_still_owed"] : []),
        ),
      ),
      ...renewsAs(team(renewed!)),
    ],
  ]),
  ...[
    [500, 9, 8],
    [500, 15, 15],
    [500, undefined, 8],
    [9, 10, 8],
    [9, 15, 15],
  ].map(([mistake, seats, renewed]): Story => [
    `ten seats that schedule 8, and correct ${mistake} to ${seats ?? "nothing"}, renew with ${renewed}`,
    team(10),
    [
      ...scheduleEight,
      updateCustomer({ seats: mistake }),
      correct({ seats }, { customer: { nextPlan: renewed === 8 ? { seats: 8 } : null } }),
      correct({ seats }),
      ...renewsAs(team(renewed!)),
    ],
  ]),
  [
    "correctFee names the scheduled seats that the mistake removed, until they are sent again",
    team(10),
    [
      ...scheduleEight,
      updateCustomer({ seats: 500 }),
      updateCustomer(cap),
      ...[1, 2].map(() =>
        updateCustomer(
          { seats: 10, ...CORRECT_FEE },
          {
            warnings: [
              { code: "next_plan_not_restored", message: expect.stringMatching(/of 8.*schedule it again/) },
            ],
          },
        ),
      ),
      updateCustomer({ seats: 10, ...CORRECT_FEE, ...schedule("team", 8) }, withWarnings()),
      updateCustomer({ seats: 10, ...CORRECT_FEE }, withWarnings()),
      ...renewsAs(team(8)),
    ],
  ],
  [
    "correctFee names the cancellation that a mistaken plan removed",
    { ...team(10), ...schedule(null) },
    [
      day(1),
      updateCustomer({ plan: "big" }),
      updateCustomer({ plan: "team", ...CORRECT_FEE }, withWarnings("next_plan_not_restored")),
    ],
  ],
  ...Object.entries({
    "was withdrawn before the mistake": [updateCustomer({ nextPlan: null }), updateCustomer({ seats: 500 })],
    "was withdrawn after the mistake": [updateCustomer({ seats: 500 }), updateCustomer({ nextPlan: null })],
    "has passed": [updateCustomer({ seats: 500 }), day(31)],
    "has the corrected seats": [updateCustomer(schedule("team", 11)), updateCustomer({ seats: 500 })],
  }).map(([situation, steps]): Story => [
    `correctFee does not name a scheduled change that ${situation}`,
    team(10),
    [...scheduleEight, ...steps, updateCustomer({ seats: 11, ...CORRECT_FEE }, withWarnings())],
  ]),
  [
    "a step toward a scheduled increase keeps it",
    { ...team(10), ...schedule("team", 20) },
    [day(1), updateCustomer({ seats: 15 }, withWarnings()), ...renewsAs(team(20))],
  ],
  ...["big", null].map((plan): Story => [
    `a scheduled move to ${plan} outlasts its scheduled seats`,
    { ...team(10), ...schedule(plan, 8) },
    [
      day(1),
      updateCustomer({ seats: 15 }, withWarnings("next_seats_removed")),
      ...renewsAs({ plan, seats: 15 }),
    ],
  ]),
  [
    "seats that are sent with the schedule keep it",
    team(10),
    [...scheduleEight, updateCustomer({ seats: 15, ...schedule("team", 8) }), ...renewsAs(team(8))],
  ],
];

const WRONG_CHANGE_STORIES: Story[] = [
  [
    "too few seats before a spending cap need an adjustment, and correctFee says that it lowers nothing",
    team(1),
    [
      day(1),
      spendTokens(8000),
      updateCustomer(cap),
      correct({ seats: 10 }, refusalMatching(/too low.*adjustment/, 409)),
      ...[1, 2].map(() => updateCustomer({ seats: 10, ...CORRECT_FEE }, withWarnings("no_fee_lowered"))),
      expectTotal("534.30"),
    ],
  ],
  [
    "a correctFee that lowers a fee does not warn, and neither does its repeat",
    team(4),
    [
      ...mistypeSeats,
      day(2),
      ...[1, 2].map(() => updateCustomer({ seats: 5, ...CORRECT_FEE }, withWarnings())),
    ],
  ],
  [
    "a correction of seats after a cancellation is refused, and correctFee keeps the cancellation",
    team(4),
    [
      ...mistypeSeats,
      updateCustomer(schedule(null)),
      correct({ seats: 5 }, refusalMatching(/scheduled change.*correctFee/, 409)),
      expectTotal("9185.87"),
      updateCustomer({ seats: 5, ...CORRECT_FEE }, { customer: cancellation }),
      expectTotal("94.37"),
    ],
  ],
  ...[{ plan: "free" }, { plan: null }, { plan: "free", seats: 1 }, { plan: "starter" }].map(
    (move): Story => [
      `a correction of seats after a move to ${JSON.stringify(move)} is refused, and correctFee lowers the fee`,
      team(4),
      [
        ...mistypeSeats,
        updateCustomer(move),
        correct({ seats: 5 }, refusalMatching(/set the plan.*correctFee/, 409)),
        expectTotal("9185.87"),
        updateCustomer({ ...team(5), ...CORRECT_FEE }),
        updateCustomer(move),
        expectTotal("94.37"),
      ],
    ],
  ),
  ...[{ plan: "free" }, { plan: "basic" }].map((move): Story => [
    `a correction after a move from a plan without a fee to ${move.plan} is refused`,
    { plan: "metered" },
    [day(1), updateCustomer(move), correct({ seats: 5 }, refusalMatching(/set the plan/, 409))],
    { basic: { currency: "USD", limits: {}, fee: { amount: "1" }, isDefault: true } },
  ]),
  ...[team(5), {}].map((fields): Story => [
    `a correction with ${JSON.stringify(fields)} replaces a move to a free plan`,
    team(4),
    [day(1), updateCustomer({ plan: "free" }), correct(fields, { customer: { ...team(4), ...fields } })],
  ]),
  [
    "a correction of seats replaces an upgrade, and can be retried",
    team(4),
    [
      day(1),
      updateCustomer({ plan: "big" }),
      ...[1, 2].map(() => correct({ seats: 5 }, { customer: team(5) })),
    ],
  ],
  [
    "a correction of seats after a spending cap is refused",
    team(4),
    [
      ...mistypeSeats,
      updateCustomer(cap),
      correct({ seats: 5 }, refusalMatching(/maximum overage.*correctFee/, 409)),
    ],
  ],
  [
    "a correction does not bring back a cancellation that was withdrawn",
    { ...team(4), ...schedule(null) },
    [
      ...mistypeSeats,
      updateCustomer({ nextPlan: null }),
      correct({ seats: 5 }, refusalMatching(/nextPlan/, 409)),
    ],
  ],
  [
    "a correction that sends the field replaces the change",
    team(4),
    [
      updateCustomer(schedule(null)),
      correct({ seats: 5, nextPlan: null }, { customer: { seats: 5, nextPlan: null } }),
    ],
  ],
  [
    "a correction that sends another field of the change replaces it",
    team(4),
    [
      day(1),
      updateCustomer({ seats: 500, ...cap }),
      correct({ seats: 5 }, withWarnings("change_reverted")),
      expectTotal("94.37"),
    ],
  ],
  [
    "a plain undo takes back a cancellation",
    team(4),
    [updateCustomer(schedule(null)), correct({}, { customer: { nextPlan: null } })],
  ],
  [
    "a move that only removed a cancellation can be replaced by any change",
    { ...team(4), ...schedule(null) },
    [
      day(1),
      updateCustomer({ plan: "big" }),
      correct({ seats: 5 }, { customer: { ...team(5), ...cancellation } }),
    ],
  ],
];

test.each(toTestRows([...SEAT_STORIES, ...WRONG_CHANGE_STORIES]))("%s", (_title, story) => runStory(story));
