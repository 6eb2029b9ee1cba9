import { Holdfast } from "../../lib/sdk/index.ts";
import { DAY_MS } from "../../lib/shared/durations.ts";
import { createApiClient, mustCall } from "../support/api-client.mjs";
import type { TempStack } from "../support/temp/stack.ts";

const DAYS = 28;

const PLANS = [
  { key: "pro", name: "Pro", limits: { tokens: 20e6, images: 500 }, included: { tokens: 2e6 } },
  { key: "scale", name: "Scale", limits: { tokens: 300e6, images: 5_000 }, included: { tokens: 20e6 } },
];

/** Placeholder companies, each with its plan and its usage in the cycle. */
const CUSTOMERS = [
  { name: "Acme", plan: "scale", tokens: 182e6, images: 2_400 },
  { name: "Globex", plan: "scale", tokens: 121e6, images: 4_700 },
  { name: "Initech", plan: "scale", tokens: 74e6, images: 900 },
  { name: "Northwind", plan: "pro", tokens: 20e6, images: 310 },
  { name: "Contoso", plan: "pro", tokens: 17.5e6, images: 120 },
  { name: "Fabrikam", plan: "pro", tokens: 8e6, images: 500 },
  { name: "Tailspin", plan: "pro", tokens: 3e6, images: 40 },
] as const;

/** Splits a total over the days, growing from week to week and lower on two days of each. */
function spread(total: number): number[] {
  const weights = Array.from({ length: DAYS }, (_, day) => (20 + day) * (day % 7 > 4 ? 0.5 : 1));
  const sum = weights.reduce((a, b) => a + b);
  let weightSoFar = 0;
  const totals = weights.map((weight) => Math.round((total * (weightSoFar += weight)) / sum));
  return totals.map((soFar, day) => soFar - (totals[day - 1] ?? 0));
}

/** Fills a server through its API with two plans and four weeks of usage. */
export async function addSampleBusiness(stack: TempStack, nowMs: number): Promise<{ portalUrl: string }> {
  const client = createApiClient({ url: stack.url, connections: 1, timeoutMs: 30_000 });
  const operator = (method: "PUT" | "POST", path: string, body: object): Promise<{ secret: string }> =>
    mustCall(client, { method, path, body, token: stack.operatorKey });
  await operator("PUT", "/features/images", { name: "Images" });
  const prices = { currency: "USD", prices: { tokens: "0.000003", images: "0.04" } };
  for (const plan of PLANS) await operator("PUT", `/plans/${plan.key}`, { ...plan, ...prices });
  const { secret } = await operator("POST", "/service-keys", { name: "Backend" });
  client.close();
  const service = new Holdfast({ baseUrl: stack.url, apiKey: secret });
  const firstMs = nowMs - (DAYS - 1) * DAY_MS - 1;
  await Promise.all(
    CUSTOMERS.map(async ({ name, plan, ...usage }) => {
      const customer = name.toLowerCase();
      await service.customers.upsert(customer, { name, plan, cycleAnchor: new Date(firstMs).toISOString() });
      const events = Object.entries(usage).flatMap(([feature, total]) =>
        spread(total).map((units, day) => ({
          key: `${feature}-${day}`,
          customer,
          feature,
          units,
          atMs: firstMs + day * DAY_MS,
        })),
      );
      await service.events.record(events.filter(({ units }) => units > 0));
    }),
  );
  for (const [index, { name }] of CUSTOMERS.slice(0, 3).entries()) {
    const job = await service.start({
      customer: name.toLowerCase(),
      kind: "model",
      units: 20_000,
      metadata: { member: "support-bot" },
    });
    const tokens = { input: 4_200 * (index + 1), cacheRead: 0, cacheWrite: 0, output: 650, reasoning: 0 };
    job.report(tokens.input + tokens.output, {
      model: { name: "llama3.2", tokens, cost: `0.00${4 + index}1` },
    });
    await job.settle("completed");
  }
  await service.grants.create("acme", { key: "top-up", units: 25e6 });
  await service.events.record([{ key: "refused", customer: "northwind", units: 4_000, enforce: true }]);
  return { portalUrl: (await service.customers.createPortalSession("acme")).url };
}
