import { expect, test } from "vitest";

import { refusalText } from "../../lib/gate/refusal-text.ts";
import { decideQuota, remainingUnits } from "../../lib/gate/quota.ts";
import { makeSources } from "./fixtures.ts";
import type { LimitUnknown, Refusal } from "../../lib/gate/types.ts";

const room = {
  requestedUnits: 40_000,
  usedUnits: 20_000,
  heldUnits: 60_000,
  limitUnits: 100_000,
  freeUnits: 20_000,
  nextCycleStartMs: 5,
};
const text = (refusal: Refusal | LimitUnknown) => refusalText(refusal, (instantMs) => `<${instantMs}>`);

interface Room {
  readonly asked: number;
  readonly limit: number;
  readonly used: number;
  readonly held: number;
}

test("a plan without a feature is refused with that feature's name", () => {
  const refusal = { ...room, code: "limit_reached", feature: "images", limitUnits: 0 } as const;
  expect(refusalText(refusal, String, 0)).toMatchObject({
    title: "The plan has no images",
    next: "No other plan includes images.",
  });
});

test.each([
  [100_050, true],
  [100_051, false],
])("with prepaid units, a request of %i fits after the reset: %s", (requestedUnits, fits) => {
  const { next } = text({ ...room, code: "limit_reached", requestedUnits, prepaidUnits: 50 });
  expect(next.includes("<5>")).toBe(fits);
});

const COUNTABLE = "9,007,199,254,740,991";
test("A23: an account without a limit is told what cannot be counted, and of no larger plan", () => {
  const unlimited = { ...room, limitUnits: 2 ** 53 - 1, requestedUnits: 1, freeUnits: 0 };
  expect(
    text({
      code: "held_by_running_jobs",
      ...unlimited,
      usedUnits: 0,
      heldUnits: 2 ** 53 - 1,
      earliestLeaseExpiresAtMs: 9,
    }),
  ).toEqual({
    title: "Your running jobs are holding the remaining quota",
    detail: `You requested 1; 0 of ${COUNTABLE} are available and ${COUNTABLE} are held by running jobs.`,
    next: "Wait for a job to end.",
  });
  expect(text({ code: "limit_reached", ...unlimited, usedUnits: 2 ** 53 - 1, heldUnits: 0 })).toEqual({
    title: "The request exceeds the maximum usage per cycle",
    detail: `You requested 1; 0 of ${COUNTABLE} are available (${COUNTABLE} used, 0 held).`,
    next: "Wait for the reset on <5>.",
  });
  expect(
    text({
      code: "limit_reached",
      ...unlimited,
      requestedUnits: 9,
      usedUnits: 2 ** 53 - 6,
      freeUnits: 5,
      heldUnits: 0,
    }).next,
  ).toBe("Request at most 5, or wait for the reset on <5>.");
});

const DETAIL = "You requested 40,000; 20,000 of 100,000 are available (20,000 used, 60,000 held).";
test("a refusal tells the numbers it was made from", () => {
  expect(text({ code: "limit_reached", ...room }).detail).toBe(DETAIL);
});

test.each<[name: string, numbers: Room, title: string, next: string]>([
  [
    "all of it used",
    { asked: 1, limit: 100, used: 100, held: 0 },
    "Usage limit reached",
    "Choose a larger plan, or wait for the reset on <5>.",
  ],
  [
    "more used than a smaller plan has, and a job still running",
    { asked: 1, limit: 100, used: 130, held: 20 },
    "Usage limit reached",
    "Choose a larger plan, or wait for the reset on <5>.",
  ],
  [
    "room left, but less than was asked for",
    { asked: 1_500, limit: 10_000, used: 9_000, held: 0 },
    "Not enough quota remaining",
    "Request at most 1,000, choose a larger plan, or wait for the reset on <5>.",
  ],
  [
    "room left beside a hold, and too little even without it",
    { asked: 90, limit: 100, used: 20, held: 30 },
    "Not enough quota remaining",
    "Request at most 50, choose a larger plan, or wait for the reset on <5>.",
  ],
  [
    "the rest held, and too little even without the hold",
    { asked: 90, limit: 100, used: 20, held: 80 },
    "Not enough quota remaining",
    "Request at most 80 once your running jobs have ended, choose a larger plan, or wait for the reset on <5>.",
  ],
  [
    "a job larger than the whole limit, with room for a smaller one",
    { asked: 101, limit: 100, used: 20, held: 30 },
    "The job exceeds the total limit",
    "Request at most 50, or choose a larger plan.",
  ],
  [
    "a job larger than the whole limit, which is held",
    { asked: 101, limit: 100, used: 0, held: 100 },
    "The job exceeds the total limit",
    "Request at most 100 once your running jobs have ended, or choose a larger plan.",
  ],
  [
    "a job larger than the whole limit, which is used up",
    { asked: 101, limit: 100, used: 100, held: 0 },
    "The job exceeds the total limit",
    "Request at most 100 after the reset on <5>, or choose a larger plan.",
  ],
  [
    "a plan without tokens",
    { asked: 1, limit: 0, used: 0, held: 0 },
    "The plan has no tokens",
    "Choose a larger plan.",
  ],
])("limit reached: %s", (_name, numbers, title, next) => {
  expect(text({ code: "limit_reached", ...roomOf(numbers) })).toMatchObject({ title, next });
  const [, offered] = /^Request at most ([\d,]+)(?:,| or)/.exec(next) ?? [];
  // A suggestion that the gate would refuse at the same moment is none.
  expect(offered === undefined ? "room" : gateOn(numbers, Number(offered.replace(",", "")))).toBe("room");
});

test.each<[name: string, numbers: Room, next: string]>([
  [
    "some of it free",
    { asked: 40, limit: 100, used: 20, held: 60 },
    "Wait for a job to end, or request at most 20.",
  ],
  ["nothing free", { asked: 40, limit: 100, used: 20, held: 80 }, "Wait for a job to end."],
])("room that running jobs hold is not a reason to upgrade: %s", (_name, numbers, next) => {
  const held = { code: "held_by_running_jobs", earliestLeaseExpiresAtMs: 7 } as const;
  const answer = text({ ...held, ...roomOf(numbers) });
  expect(answer).toMatchObject({ title: "Your running jobs are holding the remaining quota", next });
  expect(JSON.stringify(answer)).not.toContain("plan");
});

test.each<[name: string, numbers: Room, next: string]>([
  [
    "some of it free",
    { asked: 40, limit: 100, used: 10, held: 70 },
    "Request at most 20, choose a larger plan, or end the job and start another for the rest.",
  ],
  [
    "nothing free",
    { asked: 1, limit: 100, used: 0, held: 100 },
    "Continue within the hold, choose a larger plan, or end the job and start another for the rest.",
  ],
  [
    "no limit of a plan",
    { asked: 1, limit: 2 ** 53 - 1, used: 0, held: 2 ** 53 - 1 },
    "Continue within the hold, or end the job and start another for the rest.",
  ],
])(
  "a job that holds the room itself is not told to wait for others or the reset: %s",
  (_name, numbers, next) => {
    const title = "This job is holding the remaining quota";
    expect(text({ code: "limit_reached", ...roomOf(numbers) })).toMatchObject({ title, next });
  },
);

/** What the gate says to a request for `units` at the same moment. */
function gateOn({ limit, used, held }: Room, units: number) {
  const decision = decideQuota({ ...makeSources(used, held), limitUnits: limit }, { units }, 5);
  return decision.kind === "granted" ? "room" : decision.refusal.code;
}

function roomOf({ asked, limit, used, held }: Room) {
  const budget = { usedUnits: used, heldUnits: held };
  const freeUnits = remainingUnits(limit, budget);
  return { requestedUnits: asked, limitUnits: limit, freeUnits, nextCycleStartMs: 5, ...budget };
}

test.each<[Refusal | LimitUnknown, string]>([
  [{ code: "limit_unknown", retryAfterMs: 1 }, "Try again in 1 second."],
  [{ code: "rate_limited", limitPerMinute: 120, retryAfterMs: 30_001 }, "Try again in 31 seconds."],
  [{ code: "rate_limited", limitPerMinute: 0, retryAfterMs: 60_000 }, "Ask the operator to resume new jobs."],
  [
    { code: "out_of_range", field: "units", minimum: 1, maximum: 9, message: "units is too large" },
    "Enter a whole number from 1 to 9.",
  ],
  [
    { code: "cycle_ended", cycle: "2026-10" },
    "Continue within the hold, or end the job and start another for the rest.",
  ],
  [
    { code: "payment_overdue", overdueSinceMs: 7, blockedSinceMs: 8 },
    "Pay the invoice. New jobs can start as soon as the payment is confirmed.",
  ],
  [
    { code: "key_conflict", message: "another amount" },
    "Use a new key for a new job, or retry with the original values.",
  ],
])("%o says what to do next", (refusal, next) => {
  expect(text(refusal).next).toBe(next);
});

test("whoever has the largest plan is told of no larger one", () => {
  const next = (numbers: Partial<typeof room>, largestUnits: number) =>
    refusalText({ code: "limit_reached", ...room, ...numbers }, () => "<reset>", largestUnits).next;
  const cases: readonly [Partial<typeof room>, has: string, hasNot: string][] = [
    [
      { usedUnits: 100_000, heldUnits: 0, freeUnits: 0 },
      "Choose a larger plan, or wait for the reset on <reset>.",
      "Wait for the reset on <reset>.",
    ],
    [
      { usedUnits: 70_000, heldUnits: 10_000 },
      "Request at most 20,000, choose a larger plan, or wait for the reset on <reset>.",
      "Request at most 20,000, or wait for the reset on <reset>.",
    ],
    [
      { requestedUnits: 200_000 },
      "Request at most 20,000, or choose a larger plan.",
      "Request at most 20,000.",
    ],
    [
      {},
      "Request at most 20,000, choose a larger plan, or end the job and start another for the rest.",
      "Request at most 20,000, or end the job and start another for the rest.",
    ],
    [{ limitUnits: 0 }, "Choose a larger plan.", "No other plan includes tokens."],
  ];
  for (const [numbers, has, hasNot] of cases) {
    expect(next(numbers, 100_001)).toBe(has);
    expect(next(numbers, numbers.limitUnits ?? 100_000)).toBe(hasNot);
  }
});

test.each([
  [4000, 250, 183, "Request at most 67."],
  [4000, 250, 250, "Request at most 250 after the reset on <7>."],
  [100, 250, 183, "Request at most 67, or wait for the reset on <7>."],
  [100, 250, 250, "Wait for the reset on <7>."],
  [1, 0, 0, "Ask for a higher cap."],
])("a request for %i under a cap of %i with %i used suggests what fits", (asked, units, usedUnits, next) => {
  const cap = { key: "daily", per: "day", counts: "all", units, usedUnits, heldUnits: 0 } as const;
  const numbers = { ...room, requestedUnits: asked, freeUnits: units - usedUnits, resetsAtMs: 7 };
  expect(text({ code: "limit_reached", ...numbers, cap }).next).toBe(next);
});
