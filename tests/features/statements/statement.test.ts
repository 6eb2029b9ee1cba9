import { expect, onTestFinished, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";
import type { Statement } from "../../../convex/model/statements/statement.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openKindeLedger } from "../../helpers/kinde-ledger.ts";
import { openProduct } from "../../helpers/product.ts";

const plan = { name: "Pro", limits: { tokens: null, images: 4 }, currency: "eur" };
const events = [
  { key: "a", feature: "tokens", units: 1001 },
  { key: "b", feature: "images", units: 3 },
];

test("a local plan prices and projects a cycle, and a later price change leaves it alone", async () => {
  const product = await openProduct({ startMs: Date.UTC(2026, 9, 30) });
  await product.operator("PUT /plans/pro", { ...plan, prices: { tokens: "0.000003", images: "0.10" } });
  const ada = await product.customer("ada", { plan: "pro" });
  await ada("POST /usage/events", { events });
  expect(await ada("GET /usage/statement")).toMatchObject({
    currency: "EUR",
    amount: "0.303003",
    projectedAmount: "0.496096",
    lines: [
      { feature: "images", units: 3, amount: "0.3", projectedUnits: 4 },
      { feature: "tokens", amount: "0.003003", projectedUnits: 32 * 1001 },
    ],
  });

  await product.backend.advanceMs(2 * MINUTE_MS);
  product.backend.clock.setMs(product.backend.nowMs() + 31 * DAY_MS);
  await product.backend.engine.settled();
  await product.operator("PUT /plans/pro", {
    ...plan,
    limits: { ...plan.limits, tokens: 1e6 },
    prices: { images: "2" },
    effective: "now",
  });
  await ada("POST /usage/events", { events: events.map((event) => ({ ...event, key: `${event.key}2` })) });
  expect(await ada("GET /usage/statement")).toMatchObject({
    amount: null,
    lines: [{ amount: "6" }, { units: 1001, amount: null }],
  });
  expect(await ada("GET /usage/statement?cycle=2026-10")).toMatchObject({
    isOpen: false,
    amount: "0.303003",
  });
  const { text } = await ada("GET /usage/statement?cycle=2026-10&format=csv");
  expect(text.split("\r\n")[1]).toBe(
    "2026-10,images,pro,3,0,EUR,0.1,0.3,0,3,0.3,kept_here,,0,0,usage,,0.30,,0",
  );
});

test("invalid prices are rejected", async () => {
  const { operator } = await openProduct();
  for (const change of [
    { prices: { tokens: "1,5" } },
    { prices: { tokens: "-1" } },
    { prices: { nope: "1" } },
    { prices: { clicks: "1" }, currency: undefined },
    { currency: "€" },
  ]) {
    expect(await operator("PUT /plans/pro", { ...plan, ...change })).toMatchObject({ status: 400 });
  }
});

test("each Kinde agreement keeps its price, so its late usage cannot be carried to another", async () => {
  const kinde = await openKindeLedger();
  onTestFinished(() => kinde.close());
  const { ledger, accountId } = kinde;
  const switchTo = async (planKey: string): Promise<void> => {
    await kinde.advance(1_000);
    await kinde.changePlan(planKey);
    await kinde.advance(1_000);
    await kinde.signIn();
  };
  await switchTo("customer_starter_plan");
  await ledger.clicks(accountId, 7);
  await ledger.report();
  await ledger.clicks(accountId, 2);
  await switchTo("customer_pro_plan");
  await ledger.clicks(accountId, 3);
  await ledger.report();
  const review = (await ledger.reviews()).find(({ kind }) => kind === "late_usage");
  const decide = (decision: string) =>
    ledger.operator.mutation("reviews:decide", { reviewId: review?._id, decision });
  expect(await decide("carry_over")).toMatchObject({ kind: "refused", code: "price_differs" });
  await decide("write_off");
  await ledger.report();
  await ledger.reconcile();
  expect(
    await kinde.backend.as({ subject: kinde.customer.userId }).query<Statement>("usage:statement", {}),
  ).toMatchObject({
    currency: "USD",
    amount: "0.017",
    lines: [
      { units: 7, correctionUnits: -2, unitPrice: "0.002", correctionAmount: "-0.004", projectedUnits: 7 },
      { units: 3, correctionUnits: 0, unitPrice: "0.001", reconciliation: "proven", providerUnits: 3 },
    ],
  });
  await ledger.operator.action("rollups:refresh", {});
  expect(await ledger.operator.query("dashboard/overview:business", {})).toMatchObject({
    charges: { USD: "0.01" },
    days: [{ units: { clicks: "12" } }],
    top: [{ planKey: "customer_pro_plan", gauge: { feature: "tokens", limitUnits: 100_000 } }],
  });
});

test("each CSV of a statement ends with the scale of its usage line", async () => {
  const { operator, service, acme, use } = await openPricedProduct({
    limits: { tokens: null },
    currency: "USD",
    prices: { tokens: "0.00002" },
  });
  await operator("PUT /features/tokens", { display: { decimals: 2 } });
  await use(200_700);
  const files = [
    acme("GET /usage/statement?format=csv"),
    service(`GET /accounts/${acme.accountId}/statement?format=csv`),
    service("GET /statements?format=csv"),
  ];
  for (const { text } of await Promise.all(files)) expect(text).toMatch(/,decimals\r\n.*,200700,.*,2\r\n$/);
});
