import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { HOUR_MS } from "../../../lib/shared/durations.ts";
import { openStripe, RUN_ALL_WORKERS_OPTIONS } from "../../helpers/stripe.ts";
import { listenToStatements } from "./announcements.ts";
import { END_MS, openShop, type Shop } from "./shop.ts";

/** Tokens have a limit but no price. */
const STUDIO = {
  currency: "USD",
  fee: { amount: "20" },
  limits: { images: null, tokens: 5_000_000 },
  included: { images: 500 },
  prices: { images: "0.04" },
};

async function openStudio(plan: object, customer: object, images: number): Promise<Shop> {
  const shop = await openShop({}, RUN_ALL_WORKERS_OPTIONS);
  await shop.put("studio", { ...STUDIO, ...plan });
  await shop.change({ plan: "studio", ...customer });
  if (images > 0) await shop.use(images, { feature: "images" });
  await shop.use(1, { key: "token" });
  return shop;
}

test.each([
  ["beside a fee and overage", {}, {}, 600, "24.00", "USD"],
  ["beside a fee", {}, {}, 0, "20.00", "USD"],
  ["beside overage", { fee: null }, {}, 600, "4.00", "USD"],
  ["alone", { fee: null }, {}, 0, "0", null],
  ["at a Stripe meter", {}, { stripeCustomerId: "cus_acme" }, 600, null, null],
])("the total of usage without a price %s", async (_title, plan, customer, images, total, currency) => {
  const shop = await openStudio(plan, customer, images);
  expect(await shop.acme("GET /usage/statement")).toMatchObject({
    total,
    currency,
    amount: null,
    projectedAmount: null,
  });
  await shop.nextCycle();
  const months = await shop.backend().readAll<Doc<"monthRollups">>("monthRollups");
  expect(months.find(({ month }) => month === "2026-10")?.totals.counts["unpriced"]).toBe(
    total === null ? "1" : undefined,
  );
});

const lateImages = (shop: Shop) => shop.use(10, { feature: "images", atMs: END_MS - HOUR_MS });
const refundToken = (shop: Shop) => shop.refund("token");

test.each([
  ["late usage", {}, lateImages, "24.40", { total: "0.40", currency: "USD" }],
  ["a refund of the unpriced unit", {}, refundToken, "24.00", { total: "0.00" }],
  [
    "a refund of a unit that Stripe priced",
    { stripeCustomerId: "cus_acme" },
    refundToken,
    "24.00",
    { total: null },
  ],
])(
  "a statement that closed without a total is corrected only by %s",
  async (_title, customer, step, total, difference) => {
    const shop = await openStudio({}, customer, 600);
    const backend = shop.backend();
    const announced = await listenToStatements(shop);
    await shop.nextCycle();
    for (const { _id } of await backend.readAll("closedStatements"))
      await backend.patchRow(_id, { total: null, currency: null });
    for (const { _id } of await backend.readAll("meters"))
      await backend.patchRow(_id, { isAnnounced: undefined });
    expect(await announced()).toHaveLength(1);
    await step(shop);
    expect(await announced()).toMatchObject([{ revision: 1 }, { revision: 2, total, difference }]);
  },
);

test("a refund of usage that Stripe billed leaves earlier free usage outside the spending cap", async () => {
  const { operator, service, as, link, use, refund } = await openStripe();
  await operator("PUT /plans/open", { name: "Open", limits: { tokens: null } });
  await service("PUT /customers/acme", { plan: "open", maxOverage: { tokens: 500 } });
  await use("acme", 1000);
  await link("acme", { plan: "open" });
  await refund("acme", await use("acme", 200));
  expect(await as("acme")("GET /usage")).toMatchObject({ freeUnits: 500 });
});

test.each([
  ["no refund", [], [], 100],
  ["a refund of the sent usage before the event name", ["linked", "more"], [], 500],
  ["a refund of it afterwards", [], ["linked", "more"], 500],
  ["a refund of the usage from before the link", ["unlinked"], [], 100],
  ["a refund of some of the sent usage", [], ["more"], 200],
])(
  "usage that a new event name sends to Stripe counts toward the spending cap, with %s",
  async (_, refundedBefore, refundedAfter, freeUnits) => {
    const { operator, service, as, link, use, refund, pass } = await openStripe();
    await operator("PUT /features/tokens", { stripeEventName: null });
    await operator("PUT /plans/open", { name: "Open", limits: { tokens: null } });
    await service("PUT /customers/acme", { plan: "open", maxOverage: { tokens: 500 } });
    const keys: Record<string, string> = { unlinked: await use("acme", 1000) };
    await pass(1000);
    await link("acme", { plan: "open" });
    keys.linked = await use("acme", 300);
    keys.more = await use("acme", 100);
    for (const name of refundedBefore) await refund("acme", keys[name]!);
    await operator("PUT /features/tokens", { stripeEventName: "api_tokens" });
    for (const name of refundedAfter) await refund("acme", keys[name]!);
    expect(await as("acme")("GET /usage")).toMatchObject({ freeUnits });
  },
);
