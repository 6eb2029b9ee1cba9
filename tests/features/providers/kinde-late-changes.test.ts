import { expect, test } from "vitest";
import { HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { FREE, PRO } from "../../helpers/inbox.ts";
import { openSeller } from "./kinde-seller.ts";

const STARTER = "customer_starter_plan";

test.each([
  [PRO, FREE, "50.00", ["late_usage"]],
  [FREE, PRO, "0.00", ["late_usage"]],
  [PRO, STARTER, "100.00", []],
])(
  "a job that ends before Holdfast learns of a move from %s to %s costs %s",
  async (planKey, next, total, reviews) => {
    const seller = await openSeller({ planKey, tokenCents: { [PRO]: 1, [STARTER]: 2 } });
    await seller.link();
    await seller.wait(HOUR_MS);
    const { job } = await seller.api("POST /jobs", { key: "k", units: 5000, keepForMs: HOUR_MS });
    await seller.wait(2 * MINUTE_MS);
    await seller.changePlan(next, async () => {
      await seller.wait(2 * MINUTE_MS);
      await seller.api(`POST /jobs/${job.id}/settle`, { usedUnits: 5000, outcome: "completed" });
    });
    await seller.checkDrift();
    await seller.report();
    expect([(await seller.api("GET /usage/statement")).total, await seller.openReviews()]).toEqual([
      total,
      reviews,
    ]);
    // The new agreement's meter has the job only if the new plan bills it.
    expect((await seller.totals()).at(-1) ?? 0).toBe(next === STARTER ? 5000 : 0);
  },
);

test("a customer with a job on its own limit cannot be linked, so Kinde never bills that job", async () => {
  const seller = await openSeller({ tokenCents: { [PRO]: 1 } });
  await seller.product().service("PUT /customers/acme", { limits: { tokens: 100 } });
  expect(await seller.api("POST /jobs", { key: "k", units: 100 })).toHaveProperty("job");
  expect(await seller.link()).toMatchObject({ code: "customer_conflict" });
});
