import { afterEach, expect, test, vi } from "vitest";
import { hashApiKey } from "../../../../lib/server/auth/api-keys.ts";
import {
  BackendError,
  type ConvexGateway,
  createConvexGateway,
} from "../../../../lib/server/backend/convex.ts";
import { toResponse } from "../../../../lib/server/http/messages.ts";
import { metricsResponse } from "../../../../lib/server/observability/metrics.ts";
import { resetRequestCounts } from "../../../../lib/server/observability/request-counts.ts";
import { processDeps } from "../../../../lib/server/process-deps.ts";
import { DAY_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { freePort } from "../../../../scripts/stack/ports.ts";
import { openArchive } from "../../../features/archive/archive-world.ts";
import { PRODUCT_OPERATOR_KEY, openProduct, openReceiver } from "../../../helpers/product.ts";
import { parseScrape } from "../../../helpers/prometheus.ts";
import { openStripe } from "../../../helpers/stripe.ts";

afterEach(() => void vi.unstubAllEnvs());

async function scrape(convex: ConvexGateway, key = PRODUCT_OPERATOR_KEY) {
  const deps = processDeps({
    NODE_ENV: "test",
    CONVEX_URL: "http://unused",
    HOLDFAST_SERVER_SECRET: "unused",
  });
  const headers = { accept: "text/plain", authorization: `Bearer ${key}` };
  const request = new Request(`http://localhost/api/metrics`, { headers });
  const response = toResponse(await metricsResponse(request, { ...deps, convex, log: () => undefined }));
  return { status: response.status, ...parseScrape(await response.text()) } as Record<string, number>;
}

test("an idle server exports zeros, and a failing endpoint shows until it recovers", async () => {
  const { operator, customer, backend, convex } = await openProduct();
  const receiver = await openReceiver();
  receiver.state.status = 500;
  const { endpoint } = await operator("POST /webhook-endpoints", {
    url: receiver.url,
    events: ["usage.threshold_reached"],
    thresholds: [100],
  });
  const label = `{endpoint="${endpoint.id}"}`;
  const deliveries = (pending: number, ageSeconds: number) => ({
    [`holdfast_deliveries_pending${label}`]: pending,
    [`holdfast_deliveries_oldest_pending_seconds${label}`]: expect.closeTo(ageSeconds, 0),
    [`holdfast_deliveries_failed${label}`]: 0,
    'holdfast_deliveries_pending{endpoint="alert_url"}': 0,
  });
  expect(await scrape(convex)).toMatchObject({
    holdfast_database_up: 1,
    holdfast_reviews_open: 0,
    holdfast_reporting_lag_seconds: 0,
    'holdfast_worker_healthy{name="sweeper"}': 1,
    ...deliveries(0, 0),
  });

  const acme = await customer("acme", { limits: { images: 10 } });
  await acme("POST /usage/events", { events: [{ key: "a", feature: "images", units: 10 }] });
  await backend.advanceMs(2 * MINUTE_MS);
  expect(await scrape(convex)).toMatchObject(deliveries(1, 120));

  receiver.state.status = 200;
  await backend.advanceMs(15 * MINUTE_MS);
  const gone = `holdfast_deliveries_endpoint_gone${label}`;
  expect(await scrape(convex)).toMatchObject({ ...deliveries(0, 0), [gone]: 0 });

  receiver.state.status = 410;
  const other = await customer("other", { limits: { images: 10 } });
  await other("POST /usage/events", { events: [{ key: "a", feature: "images", units: 10 }] });
  await backend.advanceMs(MINUTE_MS);
  expect(await scrape(convex)).toMatchObject({
    [gone]: 1,
    [`holdfast_deliveries_failed${label}`]: 1,
    [`holdfast_deliveries_newest_failed_timestamp_seconds${label}`]: expect.closeTo(
      (backend.nowMs() - MINUTE_MS) / 1000,
      0,
    ),
  });
});

test("a provider that keeps failing shows as reporting lag and then as a review", async () => {
  const { stripe, link, use, pass, convex, reviews } = await openStripe();
  await link("acme");
  await use("acme", 5);
  await pass(MINUTE_MS);
  // An idle hour before the failure must not count as lag.
  await pass(60 * MINUTE_MS);
  stripe.fault = () => "429";
  await use("acme", 7);
  for (let round = 0; round < 12; round++) await pass(20 * MINUTE_MS);
  const [review] = await reviews();
  expect(review).toMatchObject({ kind: "repeated_failure", externalId: "acme" });
  const failing = await scrape(convex());
  expect(failing).toMatchObject({
    holdfast_reporting_pending_meters: 1,
    holdfast_reporting_failing_meters: 1,
    holdfast_reporting_lag_seconds: expect.closeTo(12 * 20 * 60, 0),
    holdfast_reviews_open: 1,
  });
  expect(failing["holdfast_reviews_oldest_open_seconds"]).toBeGreaterThanOrEqual(20 * 60);

  stripe.fault = () => null;
  await pass(20 * MINUTE_MS);
  expect(await scrape(convex())).toMatchObject({
    holdfast_reporting_lag_seconds: 0,
    holdfast_reviews_open: 0,
  });
});

test(
  "refused jobs and events are counted by code, and queues are counted up to 100",
  { tags: ["slow"] },
  async () => {
    const { service, as, link, use, secret, convex } = await openStripe();
    await service("PUT /customers/acme", { limits: { images: 10 } });
    const acme = as("acme");
    resetRequestCounts();
    await acme("POST /jobs", { key: "job", feature: "images", units: 11 });
    await acme("POST /usage/events", {
      events: [{ key: "event", feature: "images", units: 11, enforce: true }],
    });
    for (let index = 0; index < 101; index++) {
      await link(`c${index}`);
      await use(`c${index}`, 1);
    }
    expect(await scrape(convex())).toMatchObject({
      'holdfast_refusals_total{code="limit_reached"}': 2,
      'holdfast_refusals_total{code="no_plan"}': 0,
      holdfast_reporting_pending_meters: 100,
    });
    expect(await scrape(convex(), secret())).toEqual({ status: 403 });
  },
);

test.each([
  {
    name: "the operator key gets the process metrics",
    hash: hashApiKey(PRODUCT_OPERATOR_KEY),
    key: PRODUCT_OPERATOR_KEY,
    status: 200,
  },
  {
    name: "another key is rejected",
    hash: hashApiKey(PRODUCT_OPERATOR_KEY),
    key: "hf_op_other",
    status: 403,
  },
  {
    name: "a server without the key's hash is unavailable",
    hash: "",
    key: PRODUCT_OPERATOR_KEY,
    status: 503,
  },
])("while the database is down, $name", async ({ hash, key, status }) => {
  vi.stubEnv("HOLDFAST_OPERATOR_KEY_HASH", hash);
  const down = createConvexGateway({ url: `http://127.0.0.1:${await freePort()}`, serverSecret: "secret" });
  const samples = await scrape(down, key);
  expect(samples["status"]).toBe(status);
  expect(samples["holdfast_database_up"]).toBe(status === 200 ? 0 : undefined);
  expect(samples["holdfast_reviews_open"]).toBeUndefined();
});

test("a read-only key collects metrics, also during an outage, until it is revoked", async () => {
  const { operator, convex } = await openProduct();
  const { secret, operatorKey } = await operator("POST /operator-keys", {
    name: "Prometheus",
    role: "read_only",
  });
  vi.stubEnv("HOLDFAST_OPERATOR_KEY_HASH", hashApiKey(PRODUCT_OPERATOR_KEY));
  const down = { ...convex, query: () => Promise.reject(new BackendError("unreachable", "down")) };
  expect(await scrape(convex, secret)).toMatchObject({ holdfast_database_up: 1, holdfast_reviews_open: 0 });
  expect(await scrape(down, secret)).toMatchObject({ holdfast_database_up: 0 });
  await operator(`DELETE /operator-keys/${operatorKey.id}`);
  expect([await scrape(convex, secret), await scrape(down, secret)]).toEqual([
    { status: 403 },
    { status: 403 },
  ]);
});

test("archiving that stops or fails becomes overdue, unless it never ran or has nothing to do", async () => {
  const { convex, events, passDays, archive } = await openArchive();
  const firstDayMs = Date.UTC(2026, 9, 10);
  const days = async () => {
    const samples = await scrape(convex);
    const inDays = (name: string) =>
      Math.round((samples[`holdfast_archive_${name}_seconds`]! * 1000) / DAY_MS);
    const last = inDays("last_day_timestamp");
    return {
      last: last === 0 ? null : last - firstDayMs / DAY_MS,
      pending: inDays("pending_age"),
      overdue: inDays("overdue"),
    };
  };
  for (const gapDays of [1, 10, 30]) await events(1).then(() => passDays(gapDays));
  expect(await days()).toEqual({ last: null, pending: 41, overdue: 0 });
  await archive();
  expect(await days()).toEqual({ last: 0, pending: 40, overdue: 0 });

  await passDays(3);
  expect(await days()).toEqual({ last: 0, pending: 43, overdue: 2 });
  await expect(archive({}, { remove: () => Promise.reject(new Error("killed")) })).rejects.toThrow("killed");
  await passDays(2);
  expect(await days()).toEqual({ last: 0, pending: 45, overdue: 2 });

  await archive();
  await passDays(5);
  expect(await days()).toEqual({ last: 1, pending: 40, overdue: 0 });
});
