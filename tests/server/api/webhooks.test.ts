import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openProduct, openReceiver } from "../../helpers/product.ts";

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
  return { ...product, receiver, endpoint, acme, use, events: () => receiver.events(secret) };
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
  const { use, receiver, endpoint, operator, backend } = await subscribe({
    events: ["usage.threshold_reached"],
    thresholds: [50],
  });
  const list = async () => (await operator(`GET /webhook-endpoints/${endpoint.id}/deliveries`)).deliveries;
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
