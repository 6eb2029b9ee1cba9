import { expect, test, vi } from "vitest";
import { BackendError } from "../../../lib/server/backend/convex.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { formatPushReport } from "../../../scripts/push/report.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

/* A correction commits first, and a query then lists the statements to adjust. */

const planWith = (includedUnits: number) => ({
  name: "Pro",
  limits: { tokens: null },
  currency: "USD",
  prices: { tokens: "1" },
  included: { tokens: includedUnits },
});
const RIGHT = { ...planWith(1000), correct: true };
const events = (count: number, units: number, prefix = "e") => ({
  events: Array.from({ length: count }, (_, index) => ({ key: `${prefix}${index}`, units })),
});
const overageWarning = ({ warnings }: { warnings: { code: string; message: string }[] }) =>
  warnings.find(({ code }) => code === "overage_kept")?.message;

test.each([
  ["all 60", 0, 25, /Credit each of 25 customers.*\. 35 customers were not checked.*To find what/],
  ["only the last 35", 25, 0, /^35 customers were not checked.*To find what/],
])("if %s customers have overage, a correction counts the unchecked ones", async (_, first, listed, text) => {
  const { operator, customer, acme } = await openPricedProduct(planWith(100));
  const customers = [acme];
  while (customers.length < 60) customers.push(await customer(`c${customers.length}`, { plan: "pro" }));
  for (const each of customers.slice(first)) await each("POST /usage/events", events(1, 500));
  const push = (dryRun: boolean) =>
    operator("PUT /price-list", { plans: { pro: planWith(1000) }, correct: ["pro"], dryRun });
  expect(overageWarning(await operator("PUT /plans/pro", { ...RIGHT, dryRun: true }))).toMatch(text);
  for (const dryRun of [true, false])
    expect(
      formatPushReport(await push(dryRun), "url")
        .split("plan pro: ")
        .at(-1),
    ).toMatch(text);
  const retried = await operator("PATCH /plans/pro", { included: RIGHT.included, correct: true });
  expect(overageWarning(retried)).toMatch(text);
  expect(retried.correction).toMatchObject({ statementsToAdjust: listed, isCountExact: false });
});

test("a customer is unchecked if earlier ones have used up the entries that may be read", async () => {
  const { operator, customer, acme, backend } = await openPricedProduct(planWith(5000));
  const [second] = [await customer("second", { plan: "pro" }), await customer("idle", { plan: "pro" })];
  await backend.advanceMs(1);
  await operator("PUT /plans/pro", planWith(0));
  for (let batch = 0; batch < 21; batch += 1) await acme("POST /usage/events", events(100, 1, `${batch}-`));
  await second("POST /usage/events", events(1, 7));
  const corrected = await operator("PUT /plans/pro", { ...planWith(5000), correct: true });
  expect(corrected.correction.statements).toMatchObject([{ name: "acme", amount: null }]);
  expect(overageWarning(corrected)).toContain(". 1 customer was not checked");
});

const REQUESTS = [
  ["operator", "PUT /plans/pro", RIGHT],
  ["operator", "PATCH /plans/pro", { included: RIGHT.included, correct: true }],
  ["operator", "PUT /price-list", { plans: { pro: planWith(1000) }, correct: ["pro"] }],
  ["service", "PUT /customers/acme", { included: RIGHT.included, correct: true }],
] as const;
const OPEN_CREDIT = { statements: [{ cycle: "2026-10", isOpen: true, amount: "-400.00" }] };
// oxlint-disable-next-line typescript/no-explicit-any -- tests assert the shapes
const correctionOf = (response: any) => (response.changes?.[0] ?? response).correction;

async function openMistake() {
  const world = await openPricedProduct(planWith(100));
  await world.event(500);
  return world;
}

test.each(REQUESTS)("if the report fails, the %s's %s says that it was saved", async (key, line, body) => {
  const world = await openMistake();
  const log = vi.spyOn(world.deps, "log").mockReturnValue();
  vi.spyOn(world.convex, "query").mockRejectedValueOnce(new BackendError("unreachable", "timed out"));
  const response = await world[key](line, body);
  expect(response).toMatchObject({
    status: 200,
    warnings: expect.arrayContaining([expect.objectContaining({ code: "statements_unchecked" })]),
  });
  expect(correctionOf(response)).toMatchObject({ isCountExact: false, statements: [] });
  expect(log).toHaveBeenCalledWith(expect.objectContaining({ event: "backend_failed" }));
  expect(await world.usage()).toMatchObject({ included: { units: 1000 } });

  const retried = await world[key](line, body);
  expect(correctionOf(retried)).toMatchObject(OPEN_CREDIT);
  expect(JSON.stringify(retried)).not.toContain("pendingReport");
});

test("a report describes the time of the write, even if the cycle has ended since", async () => {
  const { backend, customer } = await openMistake();
  const { keys, query } = dashboardHelpers(backend);
  const change = { ...keys, ...RIGHT, key: "pro", reportLater: true };
  const { pendingReport } = await backend.mutation<{ pendingReport: object }>("catalog:putPlan", change);
  backend.clock.setMs(backend.nowMs() + 40 * DAY_MS);
  for (let index = 0; index < 25; index += 1) await customer(`later${index}`, { plan: "pro" });
  expect((await query("corrections:report", pendingReport)).correction).toMatchObject({
    ...OPEN_CREDIT,
    isCountExact: true,
  });
  const future = await query("corrections:report", {
    ...pendingReport,
    savedAtMs: backend.nowMs() + 400 * DAY_MS,
  });
  expect(future.correction.statements).toMatchObject([{ cycle: "2026-10", hasWrongIncluded: true }]);
  expect(future.correction.statementsToAdjust).toBe(1);
});

test("a caller of an earlier release gets the report from the mutation", async () => {
  const { backend } = await openMistake();
  const change = { ...dashboardHelpers(backend).keys, ...RIGHT, key: "pro" };
  expect(await backend.mutation("catalog:putPlan", change)).toMatchObject({
    correction: OPEN_CREDIT,
    warnings: [{ code: "overage_kept", feature: "" }],
  });
});
