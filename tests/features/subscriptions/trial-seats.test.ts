import { expect, test } from "vitest";
import { monthlyAllowance } from "../../../lib/rules/pricing/allowance.ts";
import type { StoredRow } from "../../helpers/backend.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

test.each([
  [undefined, 500, 10_000],
  [25, 500, 25_000],
  [undefined, 3, 3000],
])("with trialSeats %s, a trial of %i seats has %i units until it ends", async (trialSeats, seats, units) => {
  const { ok, operator, signUp, deliver, days } = await openStripeShop();
  await ok(operator("PATCH /plans/team", { includedPerSeat: { tokens: 1000 }, trialSeats }));
  const acme = await signUp();
  await acme.subscribe("team", { seats, trialDays: 1 });
  await deliver();
  expect(await acme.own("GET /usage")).toMatchObject({ included: { units }, freeUnits: units });
  await days(2);
  expect(await acme.own("GET /usage")).toMatchObject({ included: { units: seats * 1000 } });
});

test.each([
  [true, 10_000],
  [undefined, 500_000],
] as const)("a whole month of 500 seats with isTrial %s has %i units", (isTrial, units) => {
  const terms = { limits: {}, includedPerSeat: { tokens: 1000 } };
  expect(monthlyAllowance({ terms, seats: 500, isTrial }, "tokens")).toBe(units);
});

test.each([
  [2, 500],
  [3, 10],
])(
  "a trial under the rules version %i has the units of %i seats in its second cycle",
  async (ruleset, seats) => {
    const { signUp, deliver, days, backend } = await openStripeShop();
    const acme = await signUp();
    await acme.subscribe("team", { seats: 500, trialDays: 45 });
    await deliver();
    for (const { _id } of await backend.readAll("priceTerms")) await backend.patchRow(_id, { ruleset });
    // Those releases gave a long trial a cycle for each month.
    const [account] = await backend.readAll<StoredRow & { cycleRestarts: object[] }>("accounts");
    await backend.patchRow(account!._id, {
      cycleRestarts: [{ ...account!.cycleRestarts[0], endMs: undefined }],
    });
    await days(40);
    expect(await acme.own("GET /usage")).toMatchObject({ included: { units: seats * 100 } });
  },
);
