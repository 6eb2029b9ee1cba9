import { expect, test } from "vitest";
import { describeEventOutcome, type EventView } from "../../app/components/billing/event-outcome.ts";
import { planNameLookup } from "../../app/components/billing/plans.ts";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";

const names = planNameLookup(DEFAULT_KINDE_PLANS);

const event = (result: string | null): EventView =>
  ({ status: "applied", type: "customer.plan_changed", planKey: "customer_pro_plan", result }) as EventView;

test("a plan change that arrived after a newer one is not described as setting the plan", () => {
  expect(describeEventOutcome(event(null), names)).toBe("Plan set to Pro.");
  expect(describeEventOutcome(event("a newer plan change is already stored"), names)).toBe(
    "Credits adjusted for Pro. The plan did not change. A newer plan change is already stored.",
  );
});
