import { expect, test } from "vitest";
import type { Doc } from "../../../../convex/_generated/dataModel";
import { DAY_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";
import { countDocumentsRead } from "../../links/clicking.ts";
import { openCreditShop } from "../../subscriptions/credit.ts";

type Product = Pick<Awaited<ReturnType<typeof openPricedProduct>>, "backend" | "service">;
type Filter = Record<string, string | number>;

/** Lists a filter's customers, after checking that the dashboard, the API and its CSV agree. */
async function found({ backend, service }: Product, filter: Filter): Promise<string> {
  const path = `GET /customers?${Object.entries(filter)
    .map((pair) => pair.join("="))
    .join("&")}`;
  const [shown, listed] = [await dashboardHelpers(backend).list(filter), await service(path)].map(
    ({ customers }) => customers.map(({ externalId }: { externalId: string }) => externalId),
  );
  const lines: string[] = (await service(`${path}&format=csv`)).text.trim().split("\r\n").slice(1);
  expect([listed, lines.map((line) => line.split(",")[1])]).toEqual([shown, shown]);
  return shown.toSorted().join(" ");
}

test("each filter finds its subscribers, also in the rows of an earlier release", async () => {
  const shop = await openCreditShop();
  const { acme, backend, operator, service, stripe, ok, deliver, signUp } = shop;
  const { refresh } = dashboardHelpers(backend);
  const buy = async (id: string, fields: object = {}) => {
    const buyer = await signUp(id);
    const subscription = await buyer.subscribe("pro", fields);
    await deliver();
    return { ...buyer, subscription };
  };
  await buy("old");
  await ok((await buy("leaving")).cancel());
  stripe.cancel((await buy("left")).subscription);
  await ok(operator("PATCH /plans/pro", { fee: { amount: "30" } }));
  await ok(operator("POST /plans/pro/stripe-sync"));
  await (await buy("new")).use(950);
  await (await buy("trial", { trialDays: 7 })).use(1_000);
  await ok((await buy("tried", { trialDays: 7 })).cancel());
  await acme.use(90);
  await deliver();
  await refresh();

  const cases: [Filter, string][] = [
    [{ only: "trial" }, "trial tried"],
    [{ only: "canceled" }, "leaving left tried"],
    [{ only: "canceled", plan: "free" }, "left"],
    [{ only: "canceled", plan: "pro", version: 1 }, "leaving"],
    [{ plan: "pro", version: 1 }, "leaving old"],
    [{ plan: "pro", version: 2 }, "new trial tried"],
    [{ plan: "pro", version: 2, only: "blocked" }, "trial"],
    [{ only: "running_out" }, "acme new"],
    [{ only: "near" }, "acme"],
    [{ only: "overdue" }, ""],
  ];
  for (const [filter, ids] of cases) expect([filter, await found(shop, filter)]).toEqual([filter, ids]);
  expect((await service("GET /customers?query=tri")).customers).toMatchObject([
    { status: "at_limit", stage: "trial", planVersion: 2 },
    { status: "active", stage: "trial_canceling", planVersion: 2 },
  ]);
  const { stripeCustomerId } = (await backend.readAll<Doc<"accounts">>("accounts")).find(
    ({ externalId }) => externalId === "old",
  )!;
  for (const [plan, customers] of Object.entries({ pro: [{ externalId: "old" }], free: [] }))
    expect(await service(`GET /customers?query=${stripeCustomerId}&plan=${plan}`)).toMatchObject({
      customers,
    });
  expect((await service("GET /customers?query=new&format=csv")).text).toMatch(
    /createdAt,stage,planVersion,includedUnits\r\n.*,pro,near_included,tokens,950,,,.*Z,,2,1000\r\n$/,
  );

  for (const { _id } of await backend.readAll("customerRollups"))
    await backend.patchRow(_id, { stage: undefined, planVersion: undefined, status: "active" });
  await backend.patchRow((await backend.readAll("rollupState"))[0]!._id, { rulesVersion: 3 });
  await backend.advanceMs(2 * MINUTE_MS);
  for (const [filter, ids] of cases) expect([filter, await found(shop, filter)]).toEqual([filter, ids]);
});

test("a customer leaves each filter when it no longer matches, and time alone stops it", async () => {
  const shop = await openCreditShop();
  const { acme, backend, stripe, subscribe, failRenewal, days, ok } = shop;
  const filters = async (): Promise<string[]> => {
    await backend.advanceMs(2 * MINUTE_MS);
    const matching: string[] = [];
    for (const only of ["trial", "canceled", "overdue", "stopped"])
      if ((await found(shop, { only })) !== "") matching.push(only);
    return matching;
  };
  const subscription = await subscribe("pro", { trialDays: 7 });
  expect(await filters()).toEqual(["trial"]);
  await days(7);
  await days(0.1);
  expect(await filters()).toEqual([]);
  const debt = await failRenewal(subscription);
  backend.clock.setMs(backend.nowMs() + 13.5 * DAY_MS);
  expect(await filters()).toEqual(["overdue"]);
  backend.clock.setMs(backend.nowMs() + DAY_MS);
  expect(await filters()).toEqual(["overdue", "stopped"]);
  stripe.declining.clear();
  stripe.pay(debt);
  stripe.cancel(subscription);
  await days(0);
  expect(await filters()).toEqual(["canceled"]);
  await ok(acme.put({ plan: "pro", isContract: true }));
  expect(await filters()).toEqual([]);
});

const PRO = { limits: { tokens: 100 }, currency: "USD", fee: { amount: "20" } };

test("a customer on statements cancels by moving to no plan, and a deleted one is not listed", async () => {
  const product = await openPricedProduct(PRO);
  const { backend, service, customer, jumpTo } = product;
  const { refresh } = dashboardHelpers(backend);
  const stages = async () => {
    await refresh();
    return (await service("GET /customers?only=canceled")).customers.map((each: Filter) => each["stage"]);
  };
  await customer("prepaid", {});
  await service("PUT /customers/acme", { nextPlan: { plan: null, at: "cycle_end" } });
  expect(await stages()).toEqual(["canceling"]);
  await jumpTo("2026-11-11T00:00Z");
  expect(await stages()).toEqual(["canceled"]);
  await service("DELETE /customers/acme");
  expect(await found(product, { only: "canceled" })).toBe("");
});

test.each(["version=1", "plan=pro&version=0", "plan=pro&version=x", "only=deleted", "only=trial&cursor=x"])(
  "%s is invalid",
  async (query) => {
    const { service } = await openPricedProduct(PRO);
    for (const format of ["json", "csv"])
      expect(await service(`GET /customers?${query}&format=${format}`)).toMatchObject({ code: "invalid" });
  },
);

test("a filter pages through its matches, and reads no other customer", async () => {
  const { backend, service } = await openPricedProduct(PRO);
  const { list, refresh } = dashboardHelpers(backend);
  for (let index = 0; index < 12; index += 1) await service(`PUT /customers/c${index}`, { plan: "pro" });
  await refresh();
  const rows = await backend.readAll<Doc<"customerRollups">>("customerRollups");
  const marks = [{ stage: "trial" }, { stage: "trial_canceling" }, { stage: "trial", status: "stopped" }];
  for (const [index, mark] of marks.entries())
    await backend.patchRow(rows[index + 1]!._id, { ...mark, planVersion: 1 });
  const readsOf = (filter: Filter) => countDocumentsRead(() => list(filter));
  const baseReads = await readsOf({ only: "near" });
  // Each match is a rollup and an account.
  for (const filter of [
    { only: "trial" },
    { only: "trial", plan: "pro" },
    { plan: "pro", version: 1 },
  ] as Filter[])
    expect(await readsOf(filter)).toBe(baseReads + 6);
  expect(await readsOf({ only: "stopped", plan: "pro", version: 1 })).toBe(baseReads + 2);
  for (const query of ["only=trial", "plan=pro&version=1"]) {
    const first = await service(`GET /customers?${query}&limit=2`);
    const second = await service(`GET /customers?${query}&limit=2&cursor=${first.cursor}`);
    expect([...first.customers, ...second.customers].map((each) => each.externalId)).toEqual([
      "c2",
      "c1",
      "c0",
    ]);
  }
});
