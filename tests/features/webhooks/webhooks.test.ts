import { expect, test } from "vitest";
import { EVENT_SCHEMAS, eventSchemaName } from "../../../lib/server/api/webhooks/event-schemas.ts";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations.ts";
import { PRODUCT_OPERATOR_KEY, openProduct, openReceiver } from "../../helpers/product.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { type Backend, SERVER_SECRET } from "../../helpers/backend.ts";

/** Returns what the overview lists as needing attention. */
const waiting = (backend: Pick<Backend, "query">) =>
  backend.query("dashboard/overview:waiting", {
    serverSecret: SERVER_SECRET,
    keyHash: hashApiKey(PRODUCT_OPERATOR_KEY),
  });

async function subscribe(fields: object = {}) {
  const product = await openProduct();
  const receiver = await openReceiver();
  const { endpoint, secret } = await product.operator("POST /webhook-endpoints", {
    url: receiver.url,
    ...fields,
  });
  const acme = await product.customer("acme", { limits: { tokens: 100 } });
  let sent = 0;
  const use = async (units: number) => {
    await acme("POST /usage/events", { events: [{ key: `e${sent++}`, units }] });
    await product.backend.advanceMs(0);
  };
  const path = `/webhook-endpoints/${endpoint.id}`;
  const list = async () => (await product.operator(`GET ${path}/deliveries`)).deliveries;
  return {
    ...product,
    receiver,
    endpoint,
    signingSecret: secret,
    path,
    list,
    acme,
    use,
    events: () => {
      const events = receiver.events(secret);
      // Parsing drops unknown fields, so this also finds a field that the OpenAPI document lacks.
      expect(events.map((event) => EVENT_SCHEMAS[eventSchemaName(event.type)]?.parse(event))).toEqual(events);
      return events;
    },
  };
}

test("each threshold is sent once per limit, for events and jobs alike", async () => {
  const { use, events, service, acme } = await subscribe();
  await use(79);
  expect(events()).toEqual([]);
  await use(1);
  await use(1);
  const { job } = await acme("POST /jobs", { key: "k", units: 19 });
  await acme(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 19 });
  for (const tokens of [100, 125, 100]) {
    await service("PUT /customers/acme", { limits: { tokens } });
    await use(1);
  }
  expect(events().map(({ data }) => data)).toMatchObject([
    { customer: "acme", feature: "tokens", threshold: 80, usedUnits: 80, limitUnits: 100 },
    { threshold: 100, usedUnits: 100 },
    { threshold: 80, limitUnits: 125 },
  ]);
});

test("expired jobs, plan changes, reminders and reviews are sent", async () => {
  const { events, service, operator, acme, backend } = await subscribe();
  await operator("PUT /plans/pro", { name: "Pro", limits: {} });
  await service("PUT /customers/acme", { plan: "pro" });
  await service("PUT /customers/acme", { plan: "pro" });
  await acme("POST /jobs", { key: "k", units: 1, leaseMs: 10_000 });
  await acme("POST /reminders", { key: "r", text: "Renew", dueAtMs: backend.nowMs() + 90_000 });
  await acme("POST /usage/events", { events: [{ key: "late", units: 99, atMs: backend.nowMs() - DAY_MS }] });
  await backend.advanceMs(130_000);
  expect(events().toSorted((a, b) => a.type.localeCompare(b.type))).toMatchObject([
    { type: "job.expired", data: { customer: "acme", job: { key: "k", status: "expired" } } },
    { type: "plan.changed", data: { plan: "pro", previousPlan: null } },
    { type: "reminder.due", data: { reminder: { text: "Renew" } } },
    { type: "review.opened", data: { kind: "late_usage" } },
    { type: "statement.closed", data: { cycle: "2026-09", lines: [{ units: 99 }] } },
  ]);
  expect(await operator("GET /ops/alerts")).toMatchObject({ alerts: [] });
});

test("a delivery is retried, listed and replayed under one id, until its endpoint is deleted", async () => {
  const { use, receiver, endpoint, list, operator, backend } = await subscribe({
    events: ["usage.threshold_reached"],
    thresholds: [50],
  });
  receiver.state.status = 500;
  await use(100);
  const [delivery] = await list();
  expect(delivery).toMatchObject({ status: "pending", attempts: 1 });
  receiver.state.status = 204;
  await backend.advanceMs(5_000);
  expect(await list()).toMatchObject([{ status: "delivered", attempts: 2 }]);

  receiver.state.status = 500;
  await operator(`POST /webhook-deliveries/${delivery.id}/replay`);
  await backend.advanceMs(0);
  expect(await operator("GET /webhook-endpoints")).toEqual({ status: 200, endpoints: [endpoint] });
  await operator(`DELETE /webhook-endpoints/${endpoint.id}`);
  await backend.advanceMs(60_000);
  expect(await list()).toMatchObject([{ status: "failed" }]);
  expect(receiver.requests.map(({ headers }) => headers["webhook-id"])).toEqual([
    delivery.id,
    delivery.id,
    delivery.id,
  ]);
  expect(await operator("POST /webhook-endpoints", { url: "not a url" })).toMatchObject({ status: 400 });
});

test.each<[string, (object | undefined)[], number, boolean[]]>([
  ["both secrets sign for a day", [undefined], DAY_MS - 1, [true, true]],
  ["the old secret ends after a day", [{}], DAY_MS, [false, true]],
  ["the old secret can end at once", [{ expirePrevious: true }], 0, [false, true]],
  ["a repeated request keeps the secret that the receiver has", [{}, {}], 0, [true, true, true]],
  ["ending at once ends every old secret", [{}, { expirePrevious: true }], 0, [false, false, true]],
])("in a rotation, %s", async (_name, bodies, laterMs, expected) => {
  const { operator, path, signingSecret, receiver, backend, endpoint } = await subscribe();
  const secrets = [signingSecret];
  for (const body of bodies) {
    const rotated = await operator(`POST ${path}/rotate`, body);
    expect(rotated).toMatchObject({ status: 200, endpoint });
    secrets.push(rotated.secret);
  }
  await backend.advanceMs(laterMs);
  await operator(`POST ${path}/test`);
  await backend.advanceMs(0);
  const verifies = (secret: string) =>
    Promise.try(() => receiver.events(secret).length === 1).catch(() => false);
  expect(await Promise.all(secrets.map(verifies))).toEqual(expected);
  const audit = await backend.readAll("audit");
  expect(audit).toContainEqual(expect.objectContaining({ action: "webhook_secret_rotated" }));
  expect(JSON.stringify([audit, await operator("GET /webhook-endpoints")])).not.toContain("whsec_");
});

test("a rotation is refused while five old secrets sign, unless it ends them", async () => {
  const { operator, path } = await subscribe();
  const statuses = [];
  for (const body of [{}, {}, {}, {}, {}, {}, { expirePrevious: true }])
    statuses.push((await operator(`POST ${path}/rotate`, body)).status);
  expect(statuses).toEqual([200, 200, 200, 200, 200, 400, 200]);
  expect(await operator("POST /webhook-endpoints/none/rotate")).toMatchObject({ status: 404 });
});

test("a receiver that is down for two hours still gets the event", { tags: ["slow"] }, async () => {
  const { use, receiver, list, backend } = await subscribe({ thresholds: [50] });
  receiver.state.status = 503;
  await use(50);
  await backend.advanceMs(2 * HOUR_MS);
  expect(await list()).toMatchObject([{ status: "pending", attempts: 6 }]);
  expect(await waiting(backend)).toMatchObject({ failingEndpointIds: [expect.any(String)] });
  receiver.state.status = 204;
  await backend.advanceMs(HOUR_MS);
  expect(await waiting(backend)).toMatchObject({ failingEndpointIds: [] });
  expect(await list()).toMatchObject([{ status: "delivered", attempts: 7 }]);
});

test("410 disables the endpoint, and what it missed can be replayed once it is enabled", async () => {
  const { use, receiver, path, list, operator, backend, events } = await subscribe({
    thresholds: [10, 20, 30],
  });
  receiver.state.status = 500;
  await use(10);
  receiver.state.status = 410;
  await use(10);
  const disabled = { reason: "gone", atMs: backend.nowMs() };
  await use(10);
  await backend.advanceMs(60_000);
  expect(receiver.requests).toHaveLength(2);
  expect(await operator("GET /webhook-endpoints")).toMatchObject({ endpoints: [{ disabled }] });
  expect(await waiting(backend)).toMatchObject({ failingEndpointIds: [expect.any(String)] });
  const missed = await list();
  expect(missed).toMatchObject([
    { status: "failed", attempts: 0, error: expect.stringContaining("disabled") },
    { status: "failed", attempts: 1, error: expect.stringContaining("410") },
    { status: "failed", attempts: 1, error: expect.stringContaining("disabled") },
  ]);
  expect((await backend.readAll("audit")).at(-1)).toMatchObject({ action: "webhook_endpoint_disabled" });
  const replay = () => operator(`POST /webhook-deliveries/${missed[0].id}/replay`);
  expect([await replay(), await operator(`POST ${path}/test`)]).toMatchObject([
    { status: 400 },
    { status: 400 },
  ]);
  expect(await operator(`PATCH ${path}`, { thresholds: [5] })).toMatchObject({ endpoint: { disabled } });

  receiver.state.status = 200;
  expect(await operator(`PATCH ${path}`, { enabled: true })).toMatchObject({ endpoint: { disabled: null } });
  await replay();
  await backend.advanceMs(0);
  expect(events().slice(2)).toMatchObject([{ data: { threshold: 30 } }]);
});

test("an edited endpoint keeps its secret, and its pending deliveries go to the new URL", async () => {
  const { use, receiver, endpoint, path, operator, backend, signingSecret } = await subscribe();
  receiver.state.status = 500;
  await use(80);
  const moved = await openReceiver();
  const change = { url: moved.url, thresholds: [90] };
  expect(await operator(`PATCH ${path}`, change)).toEqual({
    status: 200,
    endpoint: { ...endpoint, ...change },
  });
  await backend.advanceMs(5_000);
  await use(10);
  expect(moved.events(signingSecret).map(({ data }) => data["threshold"])).toEqual([80, 90]);

  for (const invalid of [
    { url: "http://example.com/" },
    { events: [] },
    { thresholds: [0] },
    { secret: "x" },
  ])
    expect(await operator(`PATCH ${path}`, invalid)).toMatchObject({ status: 400 });
  expect(await operator("PATCH /webhook-endpoints/unknown", {})).toMatchObject({ status: 404 });
  expect(await operator(`PATCH ${path}`, { enabled: false })).toMatchObject({
    endpoint: { ...change, disabled: { reason: "operator" } },
  });
});

test.each([
  { responds: 204, status: "delivered" },
  { responds: 500, status: "failed" },
])("a test event is signed and attempted once: $status", async ({ responds, status }) => {
  const { receiver, endpoint, path, list, operator, backend, events } = await subscribe({
    events: ["job.expired"],
  });
  receiver.state.status = responds;
  const { delivery } = await operator(`POST ${path}/test`);
  await backend.advanceMs(60_000);
  expect(events()).toMatchObject([
    { type: "webhook.test", data: { customer: null, endpointId: endpoint.id } },
  ]);
  expect(await list()).toMatchObject([{ id: delivery.id, status, attempts: 1 }]);
});

test.each([
  [200, { "content-encoding": "br" }],
  [204, { "content-encoding": "br" }],
  [200, { "content-length": "1000" }],
])("a %i with %o is a delivery, and its body is not read", async (status, headers) => {
  const { use, receiver, list } = await subscribe();
  Object.assign(receiver.state, { status, headers, body: "anything" });
  await use(80);
  expect(await list()).toMatchObject([{ status: "delivered" }]);
});

test("a delivery follows no redirect, and does not keep its connection", async () => {
  const { use, receiver, list } = await subscribe();
  const elsewhere = await openReceiver();
  Object.assign(receiver.state, { status: 307, headers: { location: elsewhere.url } });
  await use(80);
  expect(await list()).toMatchObject([{ status: "pending", attempts: 1 }]);
  expect([receiver.requests, elsewhere.requests]).toMatchObject([[{ headers: { connection: "close" } }], []]);
});
