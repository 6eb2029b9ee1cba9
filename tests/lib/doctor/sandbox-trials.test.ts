import { expect, test } from "vitest";
import { checkTrials } from "../../../lib/doctor/sandbox-trials.ts";
import { openSandbox, type Quirk } from "../../helpers/stripe-sandbox.ts";

test.each<[string, Quirk, string[]]>([
  ["behaves as assumed", () => undefined, ["ok", "ok"]],
  ["ends a trial whose payment fails", (_, form) => form.delete("payment_behavior"), ["failed", "ok"]],
  [
    "drops usage when a trial is added",
    ({ readings }) => (readings.addedTrialDropsUsage = true),
    ["ok", "failed"],
  ],
])("the trial checks report on a sandbox that %s", async (_title, quirk, kinds) => {
  const { stripe, run, steps } = openSandbox(quirk);
  await checkTrials(run, stripe.addMeter("check").id);
  expect(steps.map(({ kind }) => kind)).toEqual(kinds);
});
