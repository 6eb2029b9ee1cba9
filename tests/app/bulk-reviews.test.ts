import { expect, test } from "vitest";
import { formatInstant } from "../../app/components/ui/format.ts";
import { summarizeReview } from "../../app/ops/reviews/amounts.ts";
import { decideAllReviews, readReviewBatch } from "../../app/ops/reviews/bulk.ts";
import { detailOf } from "../../lib/rules/reviews/kinds.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { SERVER_SECRET } from "../helpers/backend.ts";
import { dashboardHelpers } from "../helpers/dashboard.ts";
import { openPricedProduct } from "../helpers/pricing.ts";
import { PRODUCT_OPERATOR_KEY } from "../helpers/product.ts";

/** Each customer uses 100 tokens in October's cycle, and `lateUnits` more arrive after it has closed. */
async function openLate(price: unknown, count: number, lateUnits: number) {
  const product = await openPricedProduct({
    limits: { tokens: null },
    currency: "USD",
    prices: { tokens: price },
  });
  const { backend, service, jumpTo } = product;
  const ids = Array.from({ length: count }, (_, index) => `c${index}`);
  const record = async (key: string, units: number, customers = ids) => {
    const atMs = Math.min(backend.nowMs(), Date.parse("2026-11-09T00:00Z"));
    await service("POST /usage/events", {
      events: customers.map((customer) => ({ key, customer, units, atMs })),
    });
    await backend.advanceMs(3 * MINUTE_MS);
  };
  for (const id of ids) await service(`PUT /customers/${id}`, { plan: "pro" });
  await record("on time", 100);
  await jumpTo("2026-11-11T00:00Z");
  await record("late", lateUnits);
  const { query } = dashboardHelpers(backend);
  const batch = () =>
    readReviewBatch((cursor) =>
      query("dashboard/reviews:list", { status: "open", kind: "late_usage", cursor }),
    );
  return { ...product, record, batch };
}

test.each([
  ["a unit price", "0.000012", 120_000, { USD: "1.44" }],
  [
    "graduated tiers",
    {
      tiers: [
        { upTo: 120, price: "1" },
        { upTo: null, price: "0.5" },
      ],
    },
    30,
    { USD: "25" },
  ],
  [
    "volume tiers",
    {
      mode: "volume",
      tiers: [
        { upTo: 120, price: "1" },
        { upTo: null, price: "0.5" },
      ],
    },
    30,
    { USD: "-35" },
  ],
  ["a started package", { price: "5", perUnits: 1_000 }, 30, {}],
])("late usage at %s is worth what it adds to the statement", async (_name, price, units, amounts) => {
  const { reviews } = await (await openLate(price, 1, units)).batch();
  expect(reviews.map(({ difference }) => difference)).toEqual([
    { feature: "tokens", cycle: "2026-10", units, amounts },
  ]);
});

test("a review of late usage and a refund at another price names both", async () => {
  const plan = (tokens: string) => ({ limits: { tokens: null }, currency: "USD", prices: { tokens } });
  const { backend, operator, service, acme, event, jumpTo } = await openPricedProduct(plan("3"));
  await operator("PUT /plans/cheap", { name: "Cheap", ...plan("1") });
  await event(50, { key: "dear" });
  await backend.advanceMs(3 * MINUTE_MS);
  await service("PUT /customers/acme", { plan: "cheap" });
  await jumpTo("2026-11-11T00:00Z");
  await event(100, { atMs: Date.parse("2026-11-09T00:00Z") });
  await acme("POST /usage/refunds", { eventKey: "dear" });
  await backend.advanceMs(3 * MINUTE_MS);
  const { reviews } = await dashboardHelpers(backend).query("dashboard/reviews:list", {
    status: "open",
    cursor: null,
  });
  expect(summarizeReview(reviews[0], String)).toMatch(/100 units are late, and 50 .* refunded.*\$50\.00/);
});

test(
  "a bulk decision that is sent twice bills once, and reports the reviews that failed",
  { tags: ["slow"] },
  async () => {
    const { backend, operator, record, batch } = await openLate("0.01", 25, 30);
    const { reviews } = await batch();
    expect(reviews).toHaveLength(25);
    await record("even later", 5, ["c3"]);
    const keys = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };
    const lostId = reviews.find(({ account }) => account?.name === "c7")!.id;
    const decide: Parameters<typeof decideAllReviews>[0]["decide"] = async (args) => {
      if (args.reviewId === lostId) throw new Error("connection lost");
      return await backend.mutation("reviews:decide", { ...keys, ...args });
    };
    const request = { decision: "carry_over", note: null } as const;
    const runs = await Promise.all(
      [1, 2].map(() =>
        decideAllReviews({ decide, correct: () => expect.unreachable() }, reviews, request, () => undefined),
      ),
    );
    for (const failures of runs)
      expect(
        Object.fromEntries(failures.map(({ review, reason }) => [review.account?.name, reason])),
      ).toEqual({
        c3: expect.stringContaining("changed from 130 to 135"),
        c7: expect.stringContaining("failed"),
      });
    const { statements } = await operator("GET /statements?cycle=2026-11&limit=100");
    expect(statements.map(({ total }: { total: string }) => total).filter(Number)).toEqual(
      Array(23).fill("0.30"),
    );
    expect((await batch()).reviews).toHaveLength(2);
  },
);

const AT = "2026-12-11T20:38:00.000Z";
const LOCAL_TIME = formatInstant(Date.parse(AT));

test.each([
  [detailOf("long_overdue", { since: AT }), `overdue since ${LOCAL_TIME}, and`],
  [`Started at ${AT}, not at ${AT}.`, `at ${LOCAL_TIME}, not at ${LOCAL_TIME}.`],
  [
    "tokens 2026-12, of pro until 2026-12-11 20:38 UTC, has closed",
    `tokens (Dec 2026), of pro until ${LOCAL_TIME}, has`,
  ],
  ["Paid until 2027-11-01.", new Date(2027, 10, 1).toLocaleDateString(undefined, { dateStyle: "medium" })],
  ["The event import-2026-12-11 failed", "import-2026-12-11"],
  ['The adjustment "fee 2026-12" failed', '"fee 2026-12"'],
  [
    detailOf("earlier_total_lowered", {
      meter: "tokens 2027-01",
      providerUnits: 50_000,
      earlierUnits: 60_000,
    }),
    "tokens (Jan 2027) shows 50,000, but 60,000",
  ],
  [detailOf("overdraft", { feature: "tokens", cycle: "2027-01.2", units: 5 }), "In Jan 2027 (2nd), the"],
  [
    detailOf("closed_cycle_drift", { meter: "tokens 2027-01", providerUnits: null, ledgerUnits: 1_200 }),
    "no total, the ledger 1,200",
  ],
  [
    detailOf("archived_usage_not_moved", { day: "2026-11-01" }),
    new Date(2026, 10, 1).toLocaleDateString(undefined, { dateStyle: "medium" }),
  ],
])("the review %j is shown with %j", (detail, shown) => {
  expect(summarizeReview({ summary: detail, difference: null, late: null }, String)).toContain(shown);
});

test.each([
  [
    detailOf("missed_webhooks", { change: "changed this customer's plan from free to pro" }),
    "from FREE to PRO to match",
  ],
  [detailOf("own_limits", { planKey: "pro", overrides: ["limit"] }), "the plan PRO, but"],
  [detailOf("stripe_upgrade_unfinished", { subscriptionId: "sub_1", planKey: "pro" }), "fee of PRO, but"],
  [
    "The customer has the plan pro of sub_1, but also pays for sub_2 (free).",
    "PRO of sub_1, but also pays for sub_2 (FREE)",
  ],
  [detailOf("unknown_plan", { planKey: "pro" }), 'the plan "pro"'],
  ["The period is meant to be free.", "be free"],
])("the review %j names its plans with %j", (summary, shown) => {
  const planName = (key: string): string => (["free", "pro"].includes(key) ? key.toUpperCase() : key);
  expect(summarizeReview({ summary, difference: null, late: null }, String, planName)).toContain(shown);
});
