/** @module-tag slow */
import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openProduct } from "../../helpers/product.ts";

const daily = (units: number) => [{ key: "daily", per: "day", units }];
const PLAN = {
  caps: daily(100),
  models: ["large", "small"],
  maxRunningJobs: 5,
  jobsPerMinute: 5,
  flags: { sso: true, export: false },
};
const BEFORE = { models: PLAN.models, flags: PLAN.flags, secondJob: "admitted" };

test.each([
  [{ caps: daily(15) }, { secondJob: "limit_reached" }],
  [{ maxRunningJobs: 1 }, { secondJob: "too_many_running_jobs" }],
  [{ jobsPerMinute: 1 }, { secondJob: "rate_limited" }],
  [{ models: ["small"] }, { models: ["small"] }],
  [{ flags: { sso: false } }, { flags: { sso: false, export: true } }],
])("the deferred edit %j waits for the next cycle, also after an immediate edit", async (edit, after) => {
  const { operator, customer, backend } = await openProduct();
  for (const name of PLAN.models)
    await operator(`PUT /models/${name}`, {
      protocol: "openai",
      baseUrl: "https://models.example/v1",
      maxOutputTokens: 100,
    });
  await operator("PUT /plans/pro", { name: "Pro", limits: { tokens: null }, ...PLAN });
  const acme = await customer("acme", { plan: "pro" });
  const accessAfter = async (days: number): Promise<object> => {
    backend.clock.advanceMs(days * DAY_MS);
    await backend.engine.settled();
    const { models, flags } = await acme("GET /entitlements");
    expect(await acme("POST /jobs", { key: `first ${days}`, units: 1 })).toMatchObject({ status: 201 });
    const { code = "admitted" } = await acme("POST /jobs", { key: `second ${days}`, units: 20 });
    return { models, flags, secondJob: code };
  };

  await operator("PATCH /plans/pro", { ...edit, effective: "next_cycle" });
  expect(await accessAfter(1)).toEqual(BEFORE);
  await operator("PATCH /plans/pro", { flags: { export: true } });
  const edited = { ...BEFORE, flags: { sso: true, export: true } };
  expect(await accessAfter(2)).toEqual(edited);
  expect(await accessAfter(29)).toEqual({ ...edited, ...after });
});
