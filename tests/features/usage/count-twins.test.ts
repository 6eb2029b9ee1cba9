// One customer sends counts, and its twin sends the same work in units. Nothing about their money may differ.
import fc from "fast-check";
import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations.ts";
import { openProduct } from "../../helpers/product.ts";
import { sizeForRun } from "../../helpers/size.ts";

const PLAN = {
  name: "Pro",
  currency: "USD",
  limits: { tokens: 900 },
  included: { tokens: 300 },
  prices: { tokens: "0.01" },
  caps: [{ key: "day", per: "day", units: 600 }],
};
const step = fc.record({
  action: fc.constantFrom(
    "hold",
    "hold",
    "settle",
    "settle",
    "event",
    "enforce",
    "refund",
    "grant",
    "rate",
    "wait",
  ),
  count: fc.integer({ min: 1, max: 12 }),
  units: fc.integer({ min: 1, max: 90 }),
  per: fc.constantFrom(1, 3, 7),
});
const HISTORIES = fc.sample(fc.array(step, { minLength: 30, maxLength: 30 }), {
  seed: 900,
  numRuns: sizeForRun(6, 200),
});

test.each(HISTORIES.map((steps, index) => ({ index, steps })))(
  "history $index in counts equals its twin in units",
  async ({ steps }) => {
    const { operator, service, customer, backend } = await openProduct();
    let rate = { units: 40, per: 1 };
    const unitsOf = (count: number, at = rate) => Math.ceil((count * at.units) / at.per);
    await operator("PUT /price-list", {
      plans: { pro: PLAN },
      kinds: { image: { feature: "tokens", ...rate } },
    });
    const [counted, twin] = [
      await customer("counted", { plan: "pro" }),
      await customer("twin", { plan: "pro" }),
    ];
    const running: { ids: string[]; at: typeof rate }[] = [];
    const eventKeys: string[] = [];

    for (const [index, { action, count, units, per }] of steps.entries()) {
      const key = `k${index}`;
      const [inCount, inUnits] = [{ count }, { units: unitsOf(count) }].map((amount) => ({
        key,
        kind: "image",
        ...amount,
      }));
      if (action === "hold") {
        const jobs = [
          await counted("POST /jobs", { ...inCount, keepForMs: DAY_MS }),
          await twin("POST /jobs", { ...inUnits, keepForMs: DAY_MS }),
        ];
        if (jobs.every(({ job }) => job)) running.push({ ids: jobs.map(({ job }) => job.id), at: rate });
      } else if (action === "settle" && running.length > 0) {
        const { ids, at } = running.shift()!;
        await counted(`POST /jobs/${ids[0]}/settle`, { outcome: "completed", usedCount: count });
        await twin(`POST /jobs/${ids[1]}/settle`, { outcome: "completed", usedUnits: unitsOf(count, at) });
      } else if (action === "event" || action === "enforce") {
        const enforce = action === "enforce";
        await counted("POST /usage/events", { events: [{ ...inCount, enforce }] });
        await twin("POST /usage/events", { events: [{ ...inUnits, enforce }] });
        eventKeys.push(key);
      } else if (action === "refund" && eventKeys.length > 0) {
        const eventKey = eventKeys.pop();
        for (const each of [counted, twin]) await each("POST /usage/refunds", { eventKey });
      } else if (action === "grant") {
        for (const id of ["counted", "twin"]) await service(`PUT /customers/${id}/grants/${key}`, { units });
      } else if (action === "rate") {
        rate = { units, per };
        await operator("PUT /kinds/image", { feature: "tokens", ...rate });
      } else if (action === "wait") {
        backend.clock.setMs(backend.nowMs() + count * per * 10 * HOUR_MS);
        await backend.engine.settled();
      }
      const [own, expected] = [await stateOf(counted), await stateOf(twin)];
      expect(own, `after step ${index}, ${action}`).toEqual(expected);
    }
    expect(await backend.readAll("entries")).not.toHaveLength(0);
  },
);

async function stateOf(client: Awaited<ReturnType<typeof openProduct>>["service"]) {
  const { usedUnits, heldUnits, freeUnits, prepaidUnits, lateUnits, overCapUnits, included, caps } =
    await client("GET /usage");
  const { total } = await client("GET /usage/statement");
  return { usedUnits, heldUnits, freeUnits, prepaidUnits, lateUnits, overCapUnits, included, caps, total };
}
