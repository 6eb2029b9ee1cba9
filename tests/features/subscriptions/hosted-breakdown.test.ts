import { expect, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";

const EMPTY = { status: 200, groups: [], otherUnits: 0 };

async function openPage() {
  const product = await openPricedProduct({
    limits: { tokens: null },
    currency: "USD",
    fee: { amount: "20" },
    included: { tokens: 2_000 },
    prices: { tokens: "0.01" },
  });
  const { url } = await product.service("POST /customers/acme/portal-sessions", {});
  return {
    ...product,
    page: product.client(new URL(url).hash.slice(1)),
    update: (changes: object) => product.operator("PATCH /ops/hosted-page", changes),
  };
}

test("the breakdown shows what a run's credits paid for, and drops what was refunded", async () => {
  const { page, update, hold, use, settle, acme, event } = await openPage();
  const run = await hold(2_500);
  const make = (count: number, units: number, kind: string) =>
    Promise.all(Array.from({ length: count }, () => use(units, { kind, parentJobId: run.job.id })));
  await make(25, 40, "Images");
  const videos = await make(3, 500, "Videos");
  await settle(run, 0);
  expect(await page("GET /portal/breakdown")).toEqual(EMPTY);

  await update({ breakdownBy: "kind" });
  const images = { key: "Images", units: 1_000, count: 25 };
  expect((await page("GET /portal/breakdown")).groups).toEqual([
    { key: "Videos", units: 1_500, count: 3 },
    images,
  ]);
  expect((await page("GET /portal/statement")).total).toBe("25.00");
  for (const { job } of videos) await acme("POST /usage/refunds", { jobId: job.id });
  await event(7);
  expect(await page("GET /portal/breakdown")).toEqual({ status: 200, groups: [images], otherUnits: 7 });
  expect((await page("GET /portal/statement")).total).toBe("20.00");
});

test("a link sees no cost, cannot choose the dimension, and gets no error for clicks", async () => {
  const { page, update, event } = await openPage();
  await update({ breakdownBy: "model" });
  await event(7, {
    model: {
      name: "gpt",
      cost: "0.5",
      tokens: { input: 6, cacheRead: 0, cacheWrite: 0, output: 1, reasoning: 0 },
    },
  });
  expect((await page("GET /portal/breakdown")).groups).toEqual([{ key: "gpt", units: 7, count: 1 }]);
  expect(await page("GET /portal/breakdown?groupBy=kind")).toMatchObject({ status: 400 });
  expect(await page("GET /portal/breakdown?feature=clicks")).toEqual(EMPTY);
});

test("concurrent updates keep each other's fields, null clears the breakdown, and the log has it", async () => {
  const { update, operator, backend } = await openPage();
  const changes = [
    { name: "Studio" },
    { plans: ["pro"] },
    { breakdownBy: "kind" },
    { offersAutoTopUp: true },
  ];
  await Promise.all(changes.map(update));
  expect(await operator("GET /ops/hosted-page")).toMatchObject(Object.assign({}, ...changes));
  expect(JSON.stringify(await backend.readAll("audit"))).toContain("breakdownBy");
  const cleared = { breakdownBy: null, offersAutoTopUp: false };
  expect(await update(cleared)).toMatchObject({ name: "Studio", plans: ["pro"], ...cleared });
});

test.each([
  [{ breakdownBy: "cost" }, "breakdownBy"],
  [{ returnUrl: "example" }, "returnUrl"],
  [{ name: " " }, "name"],
  [{ plans: ["gone"] }, "gone"],
  [{ packs: ["gone"] }, "gone"],
])("the update %j is a 400 that changes nothing", async (changes, cause) => {
  const { update, backend } = await openPage();
  expect(await update(changes)).toMatchObject({
    status: 400,
    detail: expect.stringContaining(cause),
    errors: [{ path: Object.keys(changes)[0] }],
  });
  expect(await backend.readAll("hostedPage")).toEqual([]);
});
