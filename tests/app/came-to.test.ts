import { expect, test } from "vitest";
import { cameTo, type EventView } from "../../app/app/events/came-to.ts";

const event = (result: string | null): EventView =>
  ({ status: "applied", type: "customer.plan_changed", planKey: "customer_pro_plan", result }) as EventView;

test("a plan change that came late is not said to have set the plan", () => {
  expect(cameTo(event(null))).toBe("Plan set to Pro.");
  expect(cameTo(event("a newer plan change is already stored"))).toBe(
    "Credits adjusted for Pro. The plan did not change. A newer plan change is already stored.",
  );
});
