import { expect, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";

async function openRun(units: number, fields: object = { holds: "typical" }) {
  const product = await openPricedProduct({ limits: { tokens: 100_000 } });
  const run = await product.hold(units, { key: "run", ...fields });
  /** Starts a model call whose full hold is 8,000 units. */
  const call = (wait: object, more: object = {}) =>
    product.hold(8_000, {
      parentJobId: run.job.id,
      metadata: { model: "gpt" },
      acceptUnits: 900,
      wait: { belowUnits: 8_000, willRetry: true, ...wait },
      ...more,
    });
  return { ...product, run, call };
}

test.each([
  ["its typical cost", 20_000, { typicalUnits: 2_000 }, 2_000, "typical"],
  ["at least an eighth of its full hold", 20_000, { typicalUnits: 10 }, 1_000, "typical"],
  ["the rest of the run, down to a quarter", 500, { typicalUnits: 2_000 }, 500, "typical"],
  ["the rest of the run, down to its own minimum", 900, { typicalUnits: 6_000 }, 900, "typical"],
  ["nothing if less is left", 499, { typicalUnits: 2_000 }, undefined, undefined],
  ["everything without typicalUnits", 20_000, {}, 8_000, undefined],
  ["everything if its cost is uncertain", 20_000, { typicalUnits: 10, safeUnits: 8_000 }, 8_000, undefined],
])("a call holds %s", async (_name, budget, wait, heldUnits, holds) => {
  const { job, status } = await (await openRun(budget)).call(wait);
  expect([status, job?.heldUnits, job?.holds]).toEqual([heldUnits ? 201 : 402, heldUnits, holds]);
});

test("typicalUnits changes nothing in an ordinary run, or outside runs", async () => {
  const { call } = await openRun(20_000, {});
  for (const more of [{}, { parentJobId: undefined }])
    expect((await call({ typicalUnits: 10 }, more)).job.heldUnits).toBe(8_000);
});

test("a retry of a call is a replay, and a run's key conflicts if holds differs", async () => {
  const { call, hold } = await openRun(20_000);
  const send = () => call({ typicalUnits: 2_000 }, { key: "call" });
  const { job } = await send();
  expect(await send()).toMatchObject({ replayed: true, job });
  expect(await hold(20_000, { key: "run", holds: "typical" })).toMatchObject({ replayed: true });
  expect(await hold(20_000, { key: "run" })).toMatchObject({ code: "key_conflict" });
});

test.each([
  ["holds", {}, { holds: "typical" }],
  ["holds", {}, { holds: "small", parentJobId: undefined }],
  ["wait.typicalUnits", { typicalUnits: 0 }, {}],
  ["wait.typicalUnits", { typicalUnits: 8_001 }, {}],
])("an invalid %s is a 400 that holds nothing: %j %j", async (field, wait, more) => {
  const { call, backend } = await openRun(20_000);
  expect(await call(wait, more)).toMatchObject({ status: 400, detail: expect.stringContaining(field) });
  expect(await backend.readAll("jobs")).toHaveLength(1);
});
