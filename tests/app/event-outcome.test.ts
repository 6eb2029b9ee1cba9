import { expect, test } from "vitest";
import {
  describeEventOutcome,
  describeReplay,
  type EventView,
} from "../../app/components/billing/event-outcome.ts";
import { planNameLookup } from "../../app/components/billing/plans.ts";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";
import { replayEffectOf } from "../../lib/rules/inbox/worker.ts";

const names = planNameLookup(DEFAULT_KINDE_PLANS);

const event = (result: string | null): EventView =>
  ({ status: "applied", type: "customer.plan_changed", planKey: "customer_pro_plan", result }) as EventView;

test("a plan change that arrived after a newer one is not described as setting the plan", () => {
  expect(describeEventOutcome(event(null), names)).toBe("Plan set to Pro.");
  expect(describeEventOutcome(event("a newer plan change is already stored"), names)).toBe(
    "Credits adjusted for Pro. The plan did not change. A newer plan change is already stored.",
  );
});

test.each([
  ["an applied event", { appliedAtMs: 1 }, "applied", /nothing changed The event was already applied\.$/],
  [
    "an applied event of Stripe",
    { appliedAtMs: 1, provider: "stripe" },
    "applied",
    /^Replayed .*read from Stripe/,
  ],
  ["an event that had failed", { appliedAtMs: null }, "applied", /applied Plan set to Pro\.$/],
  ["an event that is ignored", { appliedAtMs: null }, "ignored", /nothing changed/],
  ["an event that fails", { appliedAtMs: 1 }, "dead", /Processing failed/],
  ["an event that still waits", { appliedAtMs: 1 }, "received", /^Replaying/],
] as const)("the replay of %s", (_name, before, status, text) => {
  const { title, children } = describeReplay(replayEffectOf(before), { ...event(null), status }, names);
  expect(`${title} ${children}`).toMatch(text);
});
