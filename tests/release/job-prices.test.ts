// Settles the jobs that release f5b9140a left running, and refunds its entries. Each amount is what that release gives.
import { expect, test } from "vitest";
import {
  costs,
  extend,
  meterHas,
  packHas,
  refundEvent,
  refundJob,
  type Row,
  runRows,
  settle,
  switchAtKinde,
  switchTo,
  thenStarterCosts,
  use,
} from "./steps.ts";
import { billOf, type Fields, upgrade } from "./upgrade.ts";

/*
 * Metered costs $0.05 a unit. Starter includes 1,000 units, Big 20,000 and Daily 500 a day, and then they cost the same.
 * Tiered has a free tier of 1,000. The other plans have no price: Free has a limit of 100, Roomy of 2,000 and Flat of
 * 10,000, and Over has a `maxOverage` of 1,000.
 */
const RUNNING: Row[] = [
  ["free-priced", "100 on Free, then Metered", settle(100), costs(0), ...thenStarterCosts(0)],
  ["flat-priced", "3,000 on Flat, then Metered", settle(3000), costs(0)],
  ["priced-free", "50,000 on Metered, then Free", settle(50_000), costs(2500), refundJob, costs(0)],
  ["included-priced", "1,200 on Starter, then Metered", settle(1200), costs(10), ...thenStarterCosts(60)],
  ["tiers-priced", "1,200 on Tiered, then Metered", settle(1200), costs(10)],
  ["daily-priced", "600 on Daily, then Metered", settle(600), costs(5)],
  ["priced-usage", "800 on Starter, an event of 500, then Metered", settle(800), costs(15)],
  ["plan-edited", "1,000 included units, then the plan is cut to 400", settle(1000), costs(0)],
  ["free-usage", "500 on Starter, then 900 used on Roomy", settle(500), costs(0), ...thenStarterCosts(50)],
  [
    "two-free-plans",
    "1,000 on Starter with a cap of 0, 400 used on Over, 500 on Roomy",
    settle(1000),
    costs(0),
  ],
  ["two-jobs", "600 twice on Starter, then 800 used on Roomy", settle(600), settle(600, 1), costs(10)],
  [
    "refunded-free-usage",
    "500 on Starter, then 900 used on Roomy",
    refundEvent(0),
    settle(500),
    costs(0),
    ...thenStarterCosts(25),
  ],
  ["stay-extension", "500 on Starter, then on Roomy 800 used and 300 more held", settle(800), costs(0)],
  ["pack-upgrade", "1,300 on Starter with a pack of 500, then Big", settle(1300), costs(0), packHas(500)],
  ["pack-stays", "1,300 on Starter with a pack of 500, then Metered", settle(1300), costs(0), packHas(200)],
  ["pack-free", "400 on Free with a pack of 500, then Metered", settle(400), costs(0), packHas(200)],
  ["priced-extension", "1 on Free, then 1,000 more on Metered", settle(1001), costs(50)],
  ["free-extension", "1,000 on Metered, then 500 more on Roomy", settle(1500), costs(50)],
  ["included-extension", "100 on Free, then 1,200 more on Starter", settle(1300), costs(10)],
  ["extended-later", "100 on Free, then Metered", extend(400), settle(500), costs(20)],
  ["free-unchanged", "100 on Free", switchTo("metered"), settle(100), costs(0)],
  ["included-unchanged", "1,200 on Starter", switchTo("metered"), settle(1200), costs(10)],
  ["free-usage-later", "500 on Starter", switchTo("roomy"), use(900), settle(500), costs(0)],
  [
    "run-included",
    "a run of 1,200 on Starter, a child used 300, then a child of 800 on Metered",
    settle(800, 2),
    settle(100),
    costs(10),
    refundJob,
    costs(0),
  ],
  [
    "run-free",
    "a run of 1,000 on Roomy, then on Metered a child used 300 and one holds 400",
    settle(400, 2),
    settle(300),
    costs(0),
  ],
  [
    "run-free-usage",
    "a run of 500 with a child of 400 on Starter, then 900 used on Over",
    settle(400, 1),
    settle(100),
    costs(0),
  ],
  ["end-upgrade", "20,000 on Starter, then a new cycle on Big", settle(20_000), use(20_000), costs(0)],
  [
    "end-downgrade",
    "5,000 used and 800 held on Big, then a new cycle on Starter",
    settle(800),
    use(1100),
    costs(5),
  ],
  ["end-flat", "8,000 on Flat, then a new cycle on Metered", settle(8000), costs(0)],
  ["end-priced", "1,200 on Starter, then a new cycle on Metered", settle(1200), costs(10)],
];

const REGAINED = "a job of 500 on Starter, settled after 900 were used on Roomy";
const SETTLED: Row[] = [
  [
    "settled-included",
    "1,200 on Starter, settled on Metered",
    costs(10),
    refundJob,
    costs(0),
    ...thenStarterCosts(0),
  ],
  [
    "settled-free",
    "100 on Free, settled with 1,200 more on Starter",
    costs(10),
    refundJob,
    costs(0),
    use(1100),
    costs(5),
  ],
  [
    "settled-pack",
    "1,300 on Starter with a pack of 500, settled on Metered",
    packHas(200),
    refundJob,
    packHas(500),
    ...thenStarterCosts(0),
    packHas(500),
  ],
  [
    "settled-tiers",
    "1,200 on Tiered, settled on Metered",
    costs(10),
    refundJob,
    switchTo("tiered"),
    use(1000),
    costs(0),
  ],
  ["settled-downgrade", "1,200 on Starter, settled on Daily", costs(0), refundJob, ...thenStarterCosts(0)],
  [
    "regained-priced",
    "1,100 on Starter, 800 used on Roomy, settled on Metered",
    costs(5),
    refundJob,
    costs(0),
    ...thenStarterCosts(0),
  ],
  ["regained-job", REGAINED, refundJob, ...thenStarterCosts(25)],
  ["regained-event", REGAINED, refundEvent(0), ...thenStarterCosts(25)],
  ["regained-both", REGAINED, refundEvent(0), refundJob, ...thenStarterCosts(0)],
  [
    "overage-phases",
    "1,400 used on Starter, then 2,000 are included, and 500 and 700 are used",
    costs(30),
    refundEvent(1),
    costs(20),
    refundEvent(2),
    costs(20),
    refundEvent(0),
    costs(0),
  ],
];

test.each(["f5b9140a", "b35cf7bc", "8d27c030", "598e9478", "83277f86", "45faa5c5"])(
  "%s: its jobs and statements are unchanged",
  async (commit) => {
    const { recorded, as, statement } = await upgrade(commit);
    for (const [id, { accountId, jobs, statement: released }] of Object.entries<Fields>(
      recorded.billing.customers,
    )) {
      expect.soft(await statement(accountId, released.cycle.name), id).toMatchObject(billOf(released));
      for (const job of jobs) expect.soft(await as(id)(`GET /jobs/${job.id}`), id).toMatchObject({ job });
    }
  },
);

test.each([
  ["running jobs settle", RUNNING],
  ["entries are refunded", SETTLED],
])("f5b9140a: its %s with the same amounts", async (_what, rows) => {
  const product = await upgrade("f5b9140a");
  await runRows(product, rows);
  expect(await product.operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
});

/** Free and Priced have a limit of 10,000. A unit costs one cent on Priced, and two on Dearer. */
const AT_KINDE: Row[] = [
  ["kinde-free-priced", "5,000 on Free, then Priced", settle(5000), costs(0), meterHas(0)],
  ["kinde-priced-free", "5,000 on Priced, then Free", settle(5000), costs(50)],
  ["kinde-dearer", "5,000 on Priced, then Dearer", settle(5000), costs(100), meterHas(5000)],
  [
    "kinde-priced-extension",
    "5,000 on Free, then 1,000 more on Priced",
    settle(6000),
    costs(10),
    meterHas(1000),
  ],
  ["kinde-free-extension", "5,000 on Priced, then 1,000 more on Free", settle(6000), costs(50)],
  ["kinde-pack", "11,000 on Free with a pack of 3,000, then Dearer", settle(11_000), costs(0), packHas(2000)],
  [
    "kinde-included",
    "1,500 on Priced with 1,000 included, then Dearer",
    settle(1500),
    costs(10),
    meterHas(500),
  ],
  ["kinde-unchanged", "5,000 on Free", switchAtKinde("priced"), settle(5000), costs(0)],
  [
    "kinde-settled",
    "5,000 on Free, settled with 1,000 more on Priced",
    use(200),
    meterHas(1200),
    refundJob,
    costs(2),
    meterHas(200),
  ],
  [
    "kinde-reported",
    "the seller reported 6,000, and Holdfast 1,000",
    meterHas(7000),
    use(500),
    meterHas(7500),
    refundEvent(0),
    meterHas(6500),
  ],
  [
    "kinde-linked",
    "the seller reported 6,000, and Holdfast nothing",
    meterHas(6000),
    use(500),
    costs(65),
    meterHas(6500),
  ],
];

test("f5b9140a: its Kinde customers' jobs, refunds and earlier totals give the same amounts", async () => {
  const product = await upgrade("f5b9140a");
  await runRows(product, AT_KINDE);
  expect(await product.operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
  // Usage on an agreement that has ended needs a decision.
  const { reviews } = await product.operator("GET /ops/reviews?status=open");
  // The fixture's plans are not in `HOLDFAST_KINDE_PLANS`, so it already has `unknown_plan` reviews.
  const opened = reviews.filter(({ kind }: Fields) => kind !== "unknown_plan");
  expect(opened.map(({ externalId, kind }: Fields) => `${externalId} ${kind}`).toSorted()).toEqual([
    "kinde-free-extension late_usage",
    "kinde-priced-free late_usage",
  ]);
});
