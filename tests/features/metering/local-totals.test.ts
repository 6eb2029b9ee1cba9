import { describe, expect, test, vi } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { openStripe } from "../../helpers/stripe.ts";

const AS_OPERATOR = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };
const END_MS = Date.UTC(2026, 10, 10, 12);

/** Opens a shop with the customer `local`, which has no provider. Its local meter total is 5 tokens behind the ledger. */
async function openBehind() {
  const shop = await openStripe();
  const backend = shop.backend();
  const { customer } = await shop.service("PUT /customers/local", { plan: "pro" });
  await shop.use("local", 5);
  return {
    ...shop,
    backend,
    accountId: customer.accountId as string,
    copies: async () =>
      (await backend.readAll<Doc<"fixedTotals">>("fixedTotals")).map(({ totalUnits }) => totalUnits),
    marks: () => backend.readAll("marks"),
    /** Jumps to just before the cycle's end. The nightly reconciliation runs on the way. */
    approachEnd: () => shop.pass(END_MS - 30 * SECOND_MS - backend.nowMs()),
    statusOf: async (worker: string) =>
      (await backend.readAll<Doc<"runs">>("runs")).find(({ name }) => name === worker)?.status,
  };
}
type Behind = Awaited<ReturnType<typeof openBehind>>;

/** Runs `before` ahead of each call of the Convex function at `path`. Returns a function that removes the hook. */
function intercept({ backend }: Behind, path: string, before: () => Promise<void>): () => void {
  const { functions } = backend.engine.runtime.modules;
  const original = functions.get(path)!;
  functions.set(path, { ...original, invoke: (...args) => before().then(() => original.invoke(...args)) });
  return () => void functions.set(path, original);
}
const CLAIM = "model/metering/reports.js:claim";

describe("a local meter total that is behind the ledger", () => {
  test("triggers no report, and counts as neither backlog nor failure", async () => {
    const shop = await openBehind();
    const { backend, use, link, copies, as } = shop;
    await link("acme");
    const claimed = vi.fn<() => Promise<void>>(async () => undefined);
    intercept(shop, CLAIM, claimed);
    for (let minute = 0; minute < 20; minute++) {
      await use("local", 1);
      await use("local", 1, { feature: "images" });
      // This feature has no event name, so Stripe does not count it.
      await use("acme", 1, { feature: "images" });
      await backend.advanceMs(MINUTE_MS);
    }
    expect(claimed).not.toHaveBeenCalled();
    expect(await copies()).toEqual([]);
    expect(await backend.query("health:backlog", AS_OPERATOR)).toMatchObject({
      reporting: { pendingMeters: 0, failingMeters: 0, lagMs: 0 },
      reviews: { open: 0 },
    });
    expect([await shop.statusOf("reporter"), await shop.statusOf("localTotals")]).toEqual(["good", "good"]);
    expect((await as("local")("GET /usage/statement")).lines).toContainEqual(
      expect.objectContaining({ units: 25, reconciliation: "kept_here" }),
    );
  });

  test.each([
    { path: "report", isOne: false, counts: { keptHere: 1, sent: 0 } },
    { path: "report", isOne: true, counts: { keptHere: 1, sent: 0 } },
    { path: "reconcile", isOne: false, counts: { kept_here: 1, errors: 0 } },
    { path: "reconcile", isOne: true, counts: { kept_here: 1, errors: 0 } },
  ])("is current after POST /ops/$path (one account: $isOne)", async ({ path, isOne, counts }) => {
    const { operator, accountId, copies, backend } = await openBehind();
    expect(await operator(`POST /ops/${path}`, isOne ? { accountId } : {})).toMatchObject({ counts });
    expect(await copies()).toEqual([5]);
    expect(await backend.readAll("evidence")).toMatchObject(path === "report" ? [] : [{ verdict: "match" }]);
    expect(await backend.readAll("reports")).toMatchObject([{ leaseExpiresAtMs: null }]);
  });

  test("gets its final total when the cycle closes, and late usage gets its review within a minute", async () => {
    const { approachEnd, use, backend, copies, marks, reviews } = await openBehind();
    await approachEnd();
    await use("local", 2);
    await backend.advanceMs(90 * SECOND_MS);
    expect([await copies(), await marks(), await reviews()]).toEqual([[7], [], []]);
    await use("local", 3, { atMs: END_MS - SECOND_MS });
    await backend.advanceMs(MINUTE_MS);
    expect(await reviews()).toMatchObject([{ kind: "late_usage", late: { sentUnits: 7, lateUnits: 3 } }]);
  });

  test.each([
    CLAIM,
    "reporter.js:closeLocalTotals",
    "model/metering/dueMeters.js:listOwnCopies",
    "lib/runs.js:begin",
  ])("is closed by the next run after %s times out", async (path) => {
    const shop = await openBehind();
    await shop.approachEnd();
    await shop.use("local", 2);
    const restore = intercept(shop, path, () => Promise.reject(new Error("Function execution timed out")));
    await shop.backend.advanceMs(90 * SECOND_MS);
    expect(await shop.copies()).toEqual([5]);
    restore();
    await shop.backend.advanceMs(MINUTE_MS);
    expect([await shop.copies(), await shop.marks(), await shop.reviews()]).toEqual([[7], [], []]);
    expect(await shop.statusOf("localTotals")).toBe("good");
  });

  test("is left out of the reporter's runs and flushes even when it is due", async () => {
    const { backend, link, use, copies, marks, stripe } = await openBehind();
    const [mark] = await marks();
    await backend.patchRow(mark!._id, { dueAtMs: backend.nowMs() - HOUR_MS });
    await link("acme");
    for (const path of ["reporter:run", "reporter:flush"]) {
      await use("acme", 4);
      await backend.action(path);
    }
    expect([stripe.total("cus_acme"), await copies()]).toEqual([8, []]);
    await backend.action("reporter:closeLocalTotals");
    expect(await copies()).toEqual([5]);
  });

  test("stays out of Stripe while the customer is linked and unlinked", async () => {
    const { link, use, backend, stripe, operator, copies, reviews, pass } = await openBehind();
    await backend.advanceMs(SECOND_MS);
    await link("local");
    await use("local", 40);
    await use("local", 3, { feature: "images" });
    await backend.advanceMs(MINUTE_MS);
    expect(stripe.total("cus_local")).toBe(40);
    await link("local", { stripeCustomerId: null });
    await use("local", 1);
    await pass(DAY_MS);
    expect(await operator("POST /ops/reconcile", {})).toMatchObject({ counts: { errors: 0 } });
    expect([stripe.total("cus_local"), await reviews()]).toEqual([40, []]);
    expect((await copies()).toSorted((a, b) => a - b)).toEqual([3, 6]);
  });

  test("goes to Stripe within a minute once its feature has an event name, and also after the name is removed", async () => {
    const { link, use, backend, stripe, operator } = await openBehind();
    stripe.addMeter("api_images");
    await link("acme");
    await use("acme", 3, { feature: "images" });
    await operator("PUT /features/images", { name: "Images", stripeEventName: "api_images" });
    await backend.advanceMs(MINUTE_MS);
    expect(stripe.total("cus_acme")).toBe(3);
    await operator("PUT /features/images", { name: "Images", stripeEventName: null });
    await use("acme", 4, { feature: "images" });
    await backend.advanceMs(MINUTE_MS);
    expect(stripe.total("cus_acme")).toBe(7);
  });

  test("gets the review of late usage within a minute if the link to Stripe has closed its meter early", async () => {
    const { link, use, backend, copies, reviews } = await openBehind();
    await link("acme");
    await use("acme", 3, { feature: "images" });
    const atMs = backend.nowMs() + SECOND_MS;
    await backend.advanceMs(2 * MINUTE_MS);
    await link("acme", { stripeCustomerId: null });
    await use("acme", 4, { feature: "images", atMs });
    await backend.advanceMs(MINUTE_MS);
    expect(await copies()).toEqual([3]);
    expect(await reviews()).toMatchObject([{ kind: "late_usage", late: { sentUnits: 3, lateUnits: 4 } }]);
  });

  test("no longer counts as failing once it is written", async () => {
    const { operator, use, backend, copies } = await openBehind();
    await operator("POST /ops/report", {});
    const [{ _id, state }] = (await backend.readAll<Doc<"reports">>("reports")) as [Doc<"reports">];
    await backend.patchRow(_id, {
      state: { ...state, attempts: 2, lastOutcome: "failed", error: "timed out" },
    });
    await use("local", 2);
    await operator("POST /ops/report", {});
    expect(await copies()).toEqual([7]);
    expect(await backend.readAll("reports")).toMatchObject([{ state: { attempts: 0, error: null } }]);
  });

  test("of a deleted customer is closed without a review", async () => {
    const { service, pass, copies, marks, reviews, backend } = await openBehind();
    expect((await service("DELETE /customers/local")).status).toBe(200);
    await pass(END_MS + MINUTE_MS - backend.nowMs());
    expect([await copies(), await marks(), await reviews()]).toEqual([[5], [], []]);
  });

  test("is written by the reporter if an earlier release marked it", async () => {
    const { backend, copies, marks } = await openBehind();
    const [mark] = await marks();
    await backend.patchRow(mark!._id, { dueAtMs: backend.nowMs(), isOwnCopy: undefined });
    await backend.advanceMs(MINUTE_MS);
    expect([await copies(), await marks()]).toEqual([[5], []]);
  });
});

test("a requested report updates more local totals than fit in one round", { tags: ["slow"] }, async () => {
  const shop = await openBehind();
  const ids = Array.from({ length: 120 }, (_, index) => `c${index}`);
  for (const id of ids) {
    await shop.service(`PUT /customers/${id}`, { plan: "pro" });
    await shop.use(id, 1);
  }
  expect(await shop.operator("POST /ops/report", {})).toMatchObject({ counts: { keptHere: 121 } });
  expect(await shop.marks()).toEqual([]);
});

test("an audit takes no more function calls for more features, and repairs each of them", async () => {
  const { backend, operator, use } = await openBehind();
  const audit = async (): Promise<{ calls: number; budgets: number; repaired: number }> => {
    const before = backend.functionCalls();
    const counts = await backend.action<{ budgets: number; repaired: number }>("ops:audit", AS_OPERATOR);
    return { ...counts, calls: backend.functionCalls() - before };
  };
  const { calls } = await audit();
  const features = ["zebras", "images", "audio"];
  for (const feature of features) await operator(`PUT /features/${feature}`, { name: feature });
  await operator("PATCH /plans/pro", { limits: { zebras: null, audio: null } });
  for (const feature of features) await use("local", 2, { feature });
  await backend.engine.settled();
  expect(await audit()).toMatchObject({ calls, budgets: 4, repaired: 0 });
  for (const { _id, feature } of await backend.readAll<Doc<"budgets">>("budgets"))
    if (feature === "audio" || feature === "zebras") await backend.patchRow(_id, { usedUnits: 9 });
  expect(await audit()).toMatchObject({ budgets: 4, repaired: 2 });
});
