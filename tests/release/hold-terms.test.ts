// Settles the jobs that release b35cf7bc left running, and adds clicks to its limits. Each amount is what that release gives.
import { expect, test } from "vitest";
import { recordClicks, visitorOf } from "../features/links/clicking.ts";
import {
  call,
  costs,
  meterHas,
  packHas,
  refundJob,
  type Row,
  runRows,
  settle,
  type Step,
  thenStarterCosts,
} from "./steps.ts";
import { upgrade } from "./upgrade.ts";

/* The plans are those of job-prices.test.ts. Small has a limit of 500, and Limited is Metered with a limit of 1,000. */
const JOBS: Row[] = [
  ["free-priced", "100 on Free, then Metered", settle(100), costs(0), ...thenStarterCosts(0)],
  ["priced-free", "50,000 on Metered, then Free", settle(50_000), costs(2500), refundJob, costs(0)],
  ["included-priced", "1,200 on Starter, then Metered", settle(1200), costs(10), ...thenStarterCosts(60)],
  ["tiers-priced", "1,200 on Tiered, then Metered", settle(1200), costs(10)],
  ["daily-priced", "600 on Daily, then Metered", settle(600), costs(5)],
  ["overage-priced", "1,000 on Over, then Metered", settle(1000), costs(0)],
  ["rolled", "1,500 on Starter with 400 rolled, then Metered", settle(1500), costs(5)],
  ["free-usage", "500 on Starter, then 900 used on Roomy", settle(500), costs(0), ...thenStarterCosts(50)],
  ["replaced", "500 twice on Starter, 900 used on Roomy, and one settled", settle(500, 1), costs(0)],
  ["pack-stays", "1,300 on Starter with a pack of 500, then Metered", settle(1300), costs(0), packHas(200)],
  ["priced-extension", "1 on Free, then 1,000 more on Metered", settle(1001), costs(50)],
  ["free-extension", "1,000 on Metered, then 500 more on Roomy", settle(1500), costs(50)],
  [
    "run-included",
    "a run of 1,200 on Starter, a child used 300, then a child of 800 on Metered",
    settle(800, 2),
    settle(100),
    costs(10),
  ],
  [
    "member-pack",
    "a pack of 500, and a member holds its cap of 1,000 and uses 500",
    settle(1000),
    packHas(0),
  ],
  ["ended-pack", "1,300 on Starter with a pack of 500, which has expired", settle(1300), costs(0)],
  [
    "end-pack",
    "500 held and 500 used on Small with a pack of 500, then a new cycle",
    settle(500),
    packHas(0),
  ],
  ["end-overspent", "the same, and 1,000 used in the new cycle", settle(500), costs(0), packHas(0)],
  [
    "end-included",
    "1,000 held and 500 used on Starter with a pack of 500, then a new cycle",
    settle(1000),
    costs(0),
    packHas(0),
  ],
  [
    "end-priced-pack",
    "1,500 on Limited with a pack of 500, then 500 used in a new cycle",
    settle(1500),
    costs(75),
  ],
  ["kinde-free-priced", "5,000 on Free, then Priced", settle(5000), costs(0), meterHas(0)],
  ["kinde-dearer", "5,000 on Priced, then Dearer", settle(5000), costs(100), meterHas(5000)],
];

/** Checks the response to a visit, adds 20 clicks, and checks the cycle's billed clicks. */
const clicksReach =
  (status: number, usedUnits: number): Step =>
  async (customer) => {
    const { product, id, label } = customer;
    expect.soft(await visitorOf(product)(id), label).toMatchObject({ status });
    await recordClicks(product.backend, (await call(customer, "GET /links")).links[0].id, 20);
    expect.soft(await call(customer, "GET /usage?feature=clicks"), label).toMatchObject({ usedUnits });
  };

const CLICKS: Row[] = [
  ["plan-limit", "12 clicks under a plan's limit of 10", clicksReach(429, 10), costs(10)],
  ["own-limit", "12 clicks under its own limit of 15", clicksReach(302, 15), costs(15)],
  ["spending-cap", "2 clicks under a spending cap of 4", clicksReach(302, 4), costs(4)],
  ["kinde-limit", "12 clicks under Kinde's limit of 10", clicksReach(429, 10)],
  ["kinde-free-clicks", "8 free clicks at Kinde, with a spending cap of 5", clicksReach(302, 29)],
];

test.each([
  ["running jobs settle with the same amounts", JOBS],
  ["click limits stop at the same totals", CLICKS],
])("b35cf7bc: its %s", async (_what, rows) => {
  const product = await upgrade("b35cf7bc");
  await runRows(product, rows);
  expect(await product.operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
});
