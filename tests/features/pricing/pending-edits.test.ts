import { expect, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";
import {
  day,
  patchPlan,
  fee,
  FROM_NEXT_CYCLE,
  callOperatorApi,
  refusalMatching,
  runStory,
  type Step,
  type Story,
  toTestRows,
  forTokensFeature,
  expectTotal,
  expectUsage,
  spendTokens,
} from "./story.ts";

const tiers = (first: string, second: string) => ({
  prices: forTokensFeature({
    tiers: [
      { upTo: 100, price: first },
      { upTo: null, price: second },
    ],
  }),
});
const caps = (daily: number, weekly: number) => ({
  caps: [
    { key: "daily", per: "day", units: daily },
    { key: "weekly", per: "week", units: weekly },
  ],
});
const addModels = ["a", "b", "c"].map((name) =>
  callOperatorApi(`PUT /models/${name}`, {
    protocol: "openai",
    baseUrl: "http://127.0.0.1:9/v1",
    maxOutputTokens: 100,
  }),
);
const models =
  (...names: string[]): Step =>
  async ({ own }) =>
    expect((await own("GET /entitlements")).models).toEqual(names);
const deferRise = [
  day(1),
  spendTokens(200),
  patchPlan("metered", { ...tiers("2", "0.5"), ...FROM_NEXT_CYCLE }),
];
const tiered = { metered: tiers("1", "0.5") };

const STORIES: Story[] = [
  [
    "an edit of another tier is refused while a tier's rise is deferred",
    { plan: "metered" },
    [
      ...deferRise,
      patchPlan("metered", tiers("2", "0.1"), refusalMatching(/price of tokens/)),
      expectTotal("150.00"),
    ],
    tiered,
  ],
  [
    "restoring the deferred value lets both edits apply now",
    { plan: "metered" },
    [
      ...deferRise,
      patchPlan("metered", { ...tiers("1", "0.5"), ...FROM_NEXT_CYCLE }),
      patchPlan("metered", tiers("2", "0.1")),
      expectTotal("210.00"),
    ],
    tiered,
  ],
  [
    "the edit is accepted once every customer has the deferred one",
    { plan: "metered" },
    [...deferRise, day(30.5), patchPlan("metered", tiers("2", "0.1")), expectTotal("150.00")],
    tiered,
  ],
  [
    "adding a model leaves the removal of another deferred",
    { plan: "starter" },
    [
      ...addModels,
      patchPlan("starter", { models: ["a", "b"] }),
      patchPlan("starter", { models: ["a"], ...FROM_NEXT_CYCLE }),
      patchPlan("starter", { models: ["a", "c"] }),
      models("a", "b", "c"),
      day(31),
      models("a", "c"),
    ],
  ],
  [
    "resizing a cap leaves the edit of another deferred",
    { plan: "starter" },
    [
      patchPlan("starter", { ...caps(5, 700), ...FROM_NEXT_CYCLE }),
      patchPlan("starter", caps(5, 900)),
      expectUsage(caps(100, 900)),
    ],
    { starter: caps(100, 700) },
  ],
  [
    "a new amount does not release a deferred fee per seat",
    { plan: "starter", seats: 9 },
    [
      patchPlan("starter", { ...fee("20", true), ...FROM_NEXT_CYCLE }),
      patchPlan("starter", fee("18", true), refusalMatching(/fee/)),
      expectTotal("20.00"),
    ],
  ],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));

test.each([
  ["repeats a return restores the earlier version", 2, "40.00", 400],
  ["changes seats after a return keeps the newest version", 1, "40.00", 200],
])("a correctFee that %s", async (_, seats, total, status) => {
  const terms = (amount: string) => ({
    currency: "USD",
    limits: { tokens: 1000 },
    fee: { amount, perSeat: true },
  });
  const { operator, service, acme, backend } = await openPricedProduct(terms("20"));
  await operator("PUT /plans/big", { name: "Big", ...terms("500") });
  await operator("PATCH /plans/pro", { ...terms("40"), ...FROM_NEXT_CYCLE });
  for (const change of [{ plan: "big" }, { plan: "pro", seats: 2 }, { seats, correctFee: true }]) {
    await backend.advanceMs(1000);
    await service("PUT /customers/acme", change);
  }
  expect(await acme("GET /usage/statement")).toMatchObject({ total });
  // A plan's fee cannot be corrected while an edit of it waits for a customer.
  expect(await operator("PATCH /plans/pro", { ...terms("30"), correctFee: true })).toMatchObject({ status });
});
