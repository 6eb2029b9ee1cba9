import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

test("included.threshold_reached follows the included units of an unlimited feature, and then its overage", async () => {
  const plan = {
    limits: { tokens: null, images: null },
    included: { tokens: 1000 },
    maxOverage: { tokens: 1e6 },
  };
  const { listen, use, event, operator, service, jumpTo } = await openPricedProduct(plan);
  const received = await listen("included.threshold_reached");
  const [{ id }] = (await operator("GET /webhook-endpoints")).endpoints;
  await operator(`PATCH /webhook-endpoints/${id}`, { thresholds: [80, 200] });
  const seen = async () =>
    (await received()).map((data) => [data.threshold, data.usedUnits, data.includedUnits]);
  await use(799);
  await use(5000, { feature: "images" });
  expect(await seen()).toEqual([]);
  await event(1);
  await use(1199);
  expect(await received()).toMatchObject([{ customer: "acme", feature: "tokens", cycle: "2026-10" }]);
  await use(1);
  expect(await seen()).toEqual([
    [80, 800, 1000],
    [200, 2000, 1000],
  ]);

  // The 1,000 units that were already billed do not count against the larger allowance.
  await service("PUT /customers/acme", { included: { tokens: 2000 } });
  await use(599);
  expect(await seen()).toHaveLength(2);
  await use(1);
  expect((await seen()).slice(2)).toEqual([[80, 1600, 2000]]);
  await jumpTo("2026-11-11");
  await use(1600);
  expect((await received()).slice(3)).toMatchObject([{ cycle: "2026-11", threshold: 80 }]);
});

test("the limit and the included units have their own events, even at the same size", async () => {
  const { listen, use } = await openPricedProduct({ limits: { tokens: 100 }, included: { tokens: 100 } });
  const listeners = [await listen("usage.threshold_reached"), await listen("included.threshold_reached")];
  await use(80);
  for (const received of listeners)
    expect(await received()).toMatchObject([{ threshold: 80, balanceUnits: 0 }]);
});

test("a threshold event has the prepaid balance that its usage has left", async () => {
  const { listen, use, grant } = await openPricedProduct({
    limits: { tokens: 60 },
    included: { tokens: 60 },
  });
  const listeners = [await listen("usage.threshold_reached"), await listen("included.threshold_reached")];
  await grant("first", 1000);
  await grant("second", 50);
  for (const units of [48, 22]) await use(units);
  for (const received of listeners)
    expect(await received()).toMatchObject([
      { threshold: 80, balanceUnits: 1050 },
      { threshold: 100, balanceUnits: 1040 },
    ]);
});

test("thresholds ignore daily units, and exhausted daily units are reported once per day", async () => {
  const plan = {
    limits: { tokens: null },
    included: { tokens: 100 },
    includedPerDay: { tokens: 500 },
    maxOverage: { tokens: 0 },
  };
  const { listen, use, hold, jumpTo } = await openPricedProduct(plan);
  const [ofLimit, ofIncluded] = [
    await listen("usage.threshold_reached"),
    await listen("included.threshold_reached"),
  ];
  const reached = await listen("usage.limit_reached");
  await use(579);
  expect([await ofLimit(), await ofIncluded()]).toEqual([[], []]);
  await use(1);
  expect(await ofLimit()).toMatchObject([{ threshold: 80, usedUnits: 80, limitUnits: 100 }]);
  await hold(21);
  await jumpTo("2026-10-12");
  await use(500);
  await hold(21);
  expect(await ofLimit()).toHaveLength(1);
  expect(await ofIncluded()).toMatchObject([{ threshold: 80, usedUnits: 80, includedUnits: 100 }]);
  expect(await reached()).toMatchObject([
    { resetsAtMs: Date.UTC(2026, 9, 11) },
    { resetsAtMs: Date.UTC(2026, 9, 13) },
  ]);
});

type Product = Awaited<ReturnType<typeof openPricedProduct>>;
const revoke = (p: Product, key: string) => p.service(`DELETE /customers/acme/grants/${key}`);
const setLow = (p: Product, tokens: number) => p.service("PUT /customers/acme", { lowBalance: { tokens } });
const expiring = (p: Product) => p.grant("c", 500, { expiresAtMs: p.backend.nowMs() + MINUTE_MS });

/* The plan's threshold is 200. The customer starts with the grants a, of 900, and b, of 100. */
test.each<[string, steps: (p: Product) => Promise<unknown>, balances: number[]]>([
  ["is not sent at the threshold", (p) => p.use(800), []],
  ["is not sent for a hold", (p) => p.hold(1000), []],
  ["is sent once", async (p) => [await p.use(801), await p.event(199), await p.hold(1)], [199]],
  [
    "is sent again after a top-up",
    async (p) => [await p.use(900), await p.grant("c", 500), await p.use(400), await p.use(50)],
    [100, 150],
  ],
  [
    "is sent again after a top-up that is too small",
    async (p) => [await p.use(900), await p.grant("c", 10), await p.use(1), await p.use(1)],
    [100, 109],
  ],
  [
    "is not sent again after a repeated grant",
    async (p) => [await p.use(900), await p.grant("b", 100), await p.use(1)],
    [100],
  ],
  [
    "is not sent again after a refund",
    async (p) => [
      await p.acme("POST /usage/refunds", { jobId: (await p.use(900)).job.id }),
      await p.use(950),
    ],
    [100],
  ],
  ["follows a revocation", async (p) => [await revoke(p, "b"), await revoke(p, "a")], [0]],
  [
    "follows an expiry",
    async (p) => [
      await revoke(p, "b"),
      await expiring(p),
      await revoke(p, "a"),
      await p.backend.advanceMs(MINUTE_MS),
    ],
    [0],
  ],
  [
    "follows an expiry at the next refusal if the threshold came later",
    async (p) => [
      await setLow(p, 0),
      await expiring(p),
      await revoke(p, "a"),
      await setLow(p, 200),
      await p.backend.advanceMs(MINUTE_MS),
      await p.hold(101),
    ],
    [100],
  ],
  ["follows a raised threshold", async (p) => [await setLow(p, 2000), await p.use(1)], [999]],
  [
    "is sent again only for a lower threshold",
    async (p) => [
      await p.use(850),
      await setLow(p, 300),
      await p.use(1),
      await setLow(p, 100),
      await p.use(1),
      await p.use(49),
    ],
    [150, 99],
  ],
  ["is turned off by 0", async (p) => [await setLow(p, 0), await p.use(1000)], []],
])("balance.low %s", async (_name, steps, balances) => {
  const product = await openPricedProduct({ limits: { tokens: 0 }, lowBalance: { tokens: 200 } });
  const received = await product.listen("balance.low");
  await product.grant("a", 900);
  await product.grant("b", 100);
  await steps(product);
  expect((await received()).map(({ balanceUnits }) => balanceUnits)).toEqual(balances);
});

test("balance.low is per feature, and needs a grant", async () => {
  const plan = { limits: { tokens: 10, images: 0 }, lowBalance: { tokens: 5, images: 5 } };
  const { listen, use, grant } = await openPricedProduct(plan, { lowBalance: { tokens: 7 } });
  const received = await listen("balance.low");
  await grant("a", 5, { feature: "images" });
  await use(10);
  await use(1, { feature: "images" });
  expect(await received()).toMatchObject([
    { customer: "acme", feature: "images", balanceUnits: 4, thresholdUnits: 5 },
  ]);
});
