import { expect, test } from "vitest";
import { sizeForRun } from "../../helpers/size.ts";
import { sampleIfQuick } from "../../helpers/slow.ts";
import {
  CORRECT_FEE,
  CORRECT_MISTAKE,
  day,
  forTokensFeature,
  FROM_NEXT_CYCLE,
  openStory,
  patchPlan,
  spendTokens,
  type Step,
  switchToPlan,
} from "./story.ts";

/* Compares a customer whose plan had a mistaken edit with a twin whose plan got the right edit in its place. */

const price = (rule: unknown) => ({ prices: forTokensFeature(rule) });
const STEPS: Record<string, Step> = {
  leave: switchToPlan("other"),
  return: switchToPlan("metered"),
  undo: switchToPlan("metered", CORRECT_FEE),
  earlier: patchPlan("metered", price("0.3")),
  deferred: patchPlan("metered", { ...price("0.4"), ...FROM_NEXT_CYCLE }),
};

/** `undo` returns with `correctFee`. `month` passes a cycle's end. */
const HISTORIES = [
  "edit leave return",
  "leave edit return",
  "edit leave undo",
  "leave edit undo",
  "leave return edit",
  "edit leave return leave undo",
  "leave edit undo leave return",
  "earlier leave return edit",
  "earlier leave edit undo",
  "deferred leave edit undo",
  "deferred edit leave return",
  "edit month leave return",
  "edit leave return month",
  "leave edit month undo",
];
const yearly = (amount: string) => ({ currency: "USD", fee: { amount, per: "year" } });
const limits = forTokensFeature(100);
const PLANS = {
  monthly: { other: { limits } },
  yearly: { metered: yearly("120"), other: { limits, ...yearly("120") } },
};
const RIGHT = { ...price("1"), ...FROM_NEXT_CYCLE };
const EDITS: [string, object, object][] = [
  ["a wrong price is deferred", price("9"), RIGHT],
  ["a deferred price becomes immediate", RIGHT, price("1")],
];

/** Returns the open cycle's total. Each step on the plan is followed by its own amount of usage. */
async function totalAfter(history: string, plans: Record<string, object>, edit: object, correction?: object) {
  const story = await openStory({ plan: "metered" }, plans);
  let [days, isOnPlan] = [0, true];
  for (const [index, name] of ["start", ...history.split(" "), "correct"].entries()) {
    await day((days += name === "month" ? 30 : 1))(story);
    const fields = { edit, correct: correction && { ...correction, ...CORRECT_MISTAKE } }[name];
    await (fields ? patchPlan("metered", fields) : STEPS[name])?.(story);
    if (["leave", "return", "undo"].includes(name)) isOnPlan = name !== "leave";
    if (isOnPlan) await spendTokens(3 ** index)(story);
  }
  return (await story.own("GET /usage/statement")).total;
}

const CASES = Object.entries(PLANS).flatMap(([interval, plans]) =>
  sizeForRun(EDITS.slice(0, 1), EDITS).flatMap(([title, wrong, right]) =>
    HISTORIES.map((history) => [title, interval, history, plans, wrong, right] as const),
  ),
);

test.each(sampleIfQuick(5, CASES))(
  "%s on a %s plan: %s",
  async (_title, _interval, history, plans, wrong, right) => {
    expect(await totalAfter(history, plans, wrong, right)).toBe(await totalAfter(history, plans, right));
  },
);

test.each(["edit leave return", "edit month"])(
  "a wrong limit becomes a deferred price: %s",
  { tags: ["slow"] },
  async (history) => {
    const wrong = { limits: forTokensFeature(99_999) };
    expect(await totalAfter(history, PLANS.monthly, wrong, RIGHT)).toBe(
      await totalAfter(history, PLANS.monthly, RIGHT),
    );
  },
);
