import { expect, test } from "vitest";
import { naiveWords, type Run, type Side, type Step } from "../../app/ops/engine-room/words.ts";

const FREE = { planKey: "customer_free_plan", balanceUnits: 50 };
const PRO = { planKey: "customer_pro_plan", balanceUnits: 50 };

/** The deliveries of a run, each with what the naive handler made of it. */
function runOf(...deliveries: readonly [Step["event"], Side, stops?: boolean][]): Run {
  const steps = deliveries.map(([event, naive, stops = false]) => ({ event, naive, stops }));
  return { start: FREE, planKey: PRO.planKey, upgradeUnits: 450, steps } as unknown as Run;
}

test("a cancellation that undoes half of a plan change is told as wrong, though plan and balance are as before", () => {
  const run = runOf(
    ["payment", FREE],
    ["plan_changed", PRO, true],
    ["cancellation", FREE],
    ["payment", FREE],
  );
  expect(naiveWords(run, 0).verdict.isWrong).toBe(false);
  expect(naiveWords(run, 0).deed).toContain("The plan change has not arrived");
  expect(naiveWords(run, 2).verdict).toEqual({
    isWrong: true,
    text: "Wrong plan: the customer pays for Pro.",
  });
  const late = runOf(["plan_changed", PRO, true], ["cancellation", FREE], ["payment", FREE]);
  expect(naiveWords(late, 2).deed).toContain("The account is no longer on Pro");
});
