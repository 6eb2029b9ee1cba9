import { expect, test } from "vitest";
import { planCardText } from "../../../../lib/providers/stripe/offer-text.ts";

const PRO = {
  currency: "USD",
  fee: { amount: "20" },
  limits: { tokens: null, images: 500 },
  included: { tokens: 4e6 },
  prices: { tokens: "0.000004", images: "0.04" },
};
const TEAM = { currency: "USD", fee: { amount: "30", perSeat: true }, limits: { tokens: null } };
const DAILY_CAP = { key: "daily", feature: "tokens", units: 20, per: "day", counts: "all" } as const;

test.each([
  [PRO, 1, "$20.00 a month", ["4M tokens included, then $4 per million", "Images at $0.04 each, up to 500"]],
  [TEAM, 1, "$30.00 a month for 1 seat", ["Unlimited tokens"]],
  [TEAM, 8, "$240.00 a month for 8 seats", ["$30 per seat a month", "Unlimited tokens"]],
  [
    { limits: { tokens: 900 }, caps: [DAILY_CAP] },
    1,
    "Free",
    ["Up to 900 tokens", "At most 20 tokens per day"],
  ],
])("a plan's card has its price once, and one line for each feature: %#", (plan, seats, price, lines) => {
  expect(planCardText({ plan, seats }, String)).toEqual({ price, lines, note: "" });
});
