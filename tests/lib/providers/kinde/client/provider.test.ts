import { beforeEach, describe, expect, test } from "vitest";
import { fixedProvider, type MeterRef, NO_PLAN_REASON } from "../../../../../lib/rules/billing/provider.ts";
import { kindeProvider } from "../../../../../lib/providers/kinde/provider.ts";
import {
  AGREEMENTS_PATH,
  ENTITLEMENTS_PATH,
  METER_PATH,
  OK,
  START_MS,
  emptyEntitlements,
  entitlementRow,
  useClientFixture,
} from "./fixtures.ts";
import { dropConnection, json } from "./scripted-server.ts";

const bench = useClientFixture();
beforeEach(() => {
  bench.store.token = { accessToken: "good", expiresAtMs: START_MS + 3_600_000 };
});
const provider = (customerId: string | null = "customer_1") =>
  kindeProvider(bench.client({ attemptsMax: 1 }), {
    customerIdOf: async (id) => (id === "account_1" ? customerId : null),
  });
const meter: MeterRef = {
  accountId: "account_1",
  feature: "clicks",
  agreementId: "agreement_1",
  cycle: "2026-10",
  cycleStartMs: Date.UTC(2026, 9, 1),
  cycleEndMs: Date.UTC(2026, 10, 1),
  hasBegun: true,
};
const LATER_MS = START_MS + 60_000;

test.each<[name: string, entitlements: object[], limitUnits: number | null]>([
  ["a maximum", [entitlementRow("e1", "tokens", 30_000), entitlementRow("e2", "clicks", 5)], 30_000],
  ["no maximum", [entitlementRow("e1", "tokens", null)], null],
  ["no entitlement to the feature", [entitlementRow("e1", "clicks", null)], 0],
  ["nothing at all", [], 0],
])("reads the limit of a customer with %s", async (_name, entitlements, limitUnits) => {
  bench.server.script(ENTITLEMENTS_PATH, { ...emptyEntitlements, entitlements });
  expect(await provider().readLimit("account_1", "tokens")).toMatchObject({ kind: "read", limitUnits });
  expect(bench.server.seen[0]!.query["customer_id"]).toBe("customer_1");
});

test("reading an account without a customer fails without sending a request", async () => {
  expect(await provider(null).readLimit("account_1", "tokens")).toEqual({
    kind: "failed",
    reason: NO_PLAN_REASON,
  });
});

test("a read fails if the provider is unreachable", async () => {
  bench.server.script(ENTITLEMENTS_PATH, dropConnection);
  expect(await provider().readLimit("account_1", "tokens")).toEqual({
    kind: "failed",
    reason: `GET ${ENTITLEMENTS_PATH}: the connection was lost`,
  });
});

test("a total is written to and read from the agreement's meter", async () => {
  bench.server.script(METER_PATH, OK, { ...OK, current_usage: 7, meter_usages: [] });
  expect(await provider().setTotal(meter, 7, LATER_MS)).toEqual({ kind: "set" });
  expect(await provider().readTotal(meter)).toEqual({ kind: "read", totalUnits: 7 });
  expect(JSON.parse(bench.server.seen[0]!.body)).toMatchObject({
    customer_agreement_id: "agreement_1",
    billing_feature_code: "clicks",
    meter_value: "7",
  });
});

test("a total that already exists counts as set", async () => {
  bench.server.script(METER_PATH, json(409, {}));
  expect(await provider().setTotal(meter, 7, LATER_MS)).toEqual({ kind: "set" });
});

test("a failed write reports when to retry and whether it may have been committed", async () => {
  bench.server.script(METER_PATH, json(429, {}, { "ratelimit-reset": "9" }), dropConnection);
  expect(await provider().setTotal(meter, 7, LATER_MS)).toMatchObject({
    kind: "failed",
    retryAfterMs: 9_000,
    committed: "no",
  });
  expect(await provider().setTotal(meter, 7, LATER_MS)).toMatchObject({
    kind: "failed",
    committed: "unknown",
  });
});

describe("the first total of a cycle", () => {
  const first = { ...meter, hasBegun: false };
  beforeEach(() => bench.server.script(AGREEMENTS_PATH, { ...OK, has_more: false, agreements: [] }));
  const listed = (usedAt: string) => ({
    ...OK,
    current_usage: 8_457,
    meter_usages: [{ id: "r1", meter_usage_timestamp: usedAt, current_cycle_absolute_usage: 8_457 }],
  });

  test("is not written while the provider's current cycle still has records from before the cycle", async () => {
    bench.server.script(METER_PATH, listed("2026-09-30T23:58:59Z"));
    expect(await provider().setTotal(first, 1, LATER_MS)).toMatchObject({
      kind: "failed",
      committed: "no",
      reason: expect.stringContaining("not started cycle 2026-10"),
    });
    expect(bench.server.seen.map(({ method }) => method)).toEqual(["GET", "GET"]);
  });

  test.each([
    ["lists nothing", { ...OK, current_usage: 0, meter_usages: [] }],
    ["began the cycle a minute early", listed("2026-09-30T23:59:00Z")],
    ["forbids the read", json(403, {})],
  ])("is written if the provider %s", async (_name, answer) => {
    bench.server.script(METER_PATH, answer, OK);
    expect(await provider().setTotal(first, 1, LATER_MS)).toEqual({ kind: "set" });
  });

  test("is not written if reading the provider's cycle fails with 503", async () => {
    bench.server.script(METER_PATH, json(503, {}));
    expect(await provider().setTotal(first, 1, LATER_MS)).toMatchObject({ kind: "failed", committed: "no" });
  });
});

const periodEndingAt = (endMs: number) => ({
  ...OK,
  has_more: false,
  agreements: [{ id: "agreement_1", plan_code: "pro", current_period_end: new Date(endMs).toISOString() }],
});

test.each([
  ["cannot be read", json(503, {}), 30_000],
  ["should have been renewed", periodEndingAt(START_MS - 1), 70_000],
  ["ends within a second", periodEndingAt(START_MS + 1_000), 30_000],
])("a total near a cycle's end is not written if Kinde's period %s", async (_name, answer, leftMs) => {
  bench.server.script(AGREEMENTS_PATH, answer);
  const cycleEndMs = START_MS + leftMs;
  const written = await provider().setTotal({ ...meter, cycleEndMs }, 7, START_MS + 25_000);
  expect(written).toMatchObject({ kind: "failed", committed: "no" });
  expect(bench.server.seen.map(({ method }) => method)).toEqual(["GET"]);
});

test("a total that was never written is not read if Kinde's period cannot be", async () => {
  bench.server.script(AGREEMENTS_PATH, json(503, {}));
  expect(await provider().readTotal({ ...meter, hasBegun: false })).toMatchObject({ kind: "failed" });
  // The meter could show the previous cycle's total, so it is not requested.
  expect(bench.server.seen).toHaveLength(1);
});

test("a write is not sent if its deadline has been reached", async () => {
  expect(await provider().setTotal(meter, 7, START_MS)).toMatchObject({ kind: "failed", committed: "no" });
  expect(bench.server.seen).toEqual([]);
});

test("a permanent rejection is distinguished from a retryable failure", async () => {
  bench.server.script(METER_PATH, json(400, {}), json(404, {}), json(503, {}));
  for (const isRefused of [true, true, false]) {
    expect(await provider().setTotal(meter, 7, LATER_MS)).toMatchObject({ kind: "failed", isRefused });
  }
});

describe("a feature without a price, whose meter the provider does not find", () => {
  const refusal = json(400, { errors: [{ code: "METER_NOT_FOUND", message: "Meter not found" }] });

  test("counts as set if the provider stored the total despite the error", async () => {
    bench.server.script(METER_PATH, refusal, { ...OK, current_usage: 7, meter_usages: [] });
    expect(await provider().setTotal(meter, 7, LATER_MS)).toEqual({ kind: "set" });
  });

  test("is retried after an hour if the provider did not store the total", async () => {
    bench.server.script(
      METER_PATH,
      refusal,
      { ...OK, current_usage: 3, meter_usages: [] },
      refusal,
      json(404, {}),
    );
    const failed = { kind: "failed", committed: "no", isRefused: true, retryAfterMs: 3_600_000 };
    expect(await provider().setTotal(meter, 7, LATER_MS)).toMatchObject(failed);
    expect(await provider().setTotal(meter, 7, LATER_MS)).toMatchObject(failed);
  });
});

test("an account without an agreement has no meter", async () => {
  const none = { ...meter, agreementId: null };
  const expected = { kind: "no_meter", reason: "the account has no agreement to meter clicks under" };
  expect(await provider().setTotal(none, 7, LATER_MS)).toEqual(expected);
  expect(await provider().readTotal(none)).toEqual(expected);
});

test("a limit includes the most recently started plan and the earliest subscription date", async () => {
  const plans = [
    { code: "customer_pro_plan", subscribed_on: "2026-03-05T09:00:00+11" },
    { code: "customer_free_plan", subscribed_on: "2026-02-03" },
    { code: "customer_old_plan" },
  ];
  bench.server.script(ENTITLEMENTS_PATH, { ...emptyEntitlements, plans });
  expect(await provider().readLimit("account_1", "tokens")).toMatchObject({
    planKey: "customer_pro_plan",
    subscribedAtMs: Date.UTC(2026, 1, 3),
  });
});

test("the fixed provider stores totals if it is given a store", async () => {
  const totals = new Map<string, number>();
  const fixed = fixedProvider(async () => null, {
    read: async ({ feature, cycle }) => totals.get(`${feature} ${cycle}`) ?? null,
    write: async ({ feature, cycle }, totalUnits) => void totals.set(`${feature} ${cycle}`, totalUnits),
  });
  expect(await fixed.readTotal(meter)).toEqual({ kind: "read", totalUnits: 0 });
  expect(await fixed.setTotal(meter, 12, LATER_MS)).toEqual({ kind: "set" });
  expect(await fixed.readTotal(meter)).toEqual({ kind: "read", totalUnits: 12 });
});

test("the fixed provider returns no_meter if it has no store", async () => {
  const fixed = fixedProvider(async () => ({ limitUnits: 1 }));
  expect(await fixed.setTotal(meter, 12, LATER_MS)).toMatchObject({ kind: "no_meter" });
  expect(await fixed.readTotal(meter)).toMatchObject({ kind: "no_meter" });
});

test.each([
  [0, ["GET"]],
  [5, ["GET", "POST"]],
])("setting a total of 0 on a meter that reads %i sends the requests %j", async (current_usage, methods) => {
  bench.server.script(METER_PATH, ...methods.map(() => ({ ...OK, current_usage, meter_usages: [] })));
  expect(await provider().setTotal(meter, 0, LATER_MS)).toEqual({ kind: "set" });
  expect(bench.server.seen.map(({ method }) => method)).toEqual(methods);
});
