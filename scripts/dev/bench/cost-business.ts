// A sample business for the cost benchmarks. It runs the real gateway and functions in this process, with a manual
// clock and the Stripe emulator.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { apiServer } from "../../../lib/rules/archive/api-server.ts";
import { ArchiveFolder } from "../../../lib/rules/archive/folder.ts";
import { runArchive } from "../../../lib/rules/archive/run.ts";
import { SHARD_COUNT } from "../../../lib/rules/ledger/shard.ts";
import { ManualClock } from "../../../lib/local-convex/clock.ts";
import type { Engine } from "../../../lib/local-convex/engine.ts";
import { type Call, createCall } from "../../../lib/sdk/api.ts";
import { forEachConcurrently } from "../../../lib/shared/concurrently.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { serveStripe } from "../../../lib/emulators/stripe/server.ts";
import { connectStripe } from "../../../lib/providers/stripe/client.ts";
import { startInstance } from "../../../lib/testing/instance.ts";
import { sendDemoChat } from "../../demo/history.ts";
import { demoModelSettings } from "../../demo/sample-business.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { createApiSender } from "./gate-load.ts";

export interface BenchBusiness {
  readonly engine: Engine;
  readonly clock: ManualClock;
  readonly baseUrl: string;
  readonly service: Call;
  /** Makes one gateway call as the customer with this index. */
  readonly call: (customer: number) => Promise<void>;
  /** Lets another job hold all of the first customer's quota. Returns a function that makes a call, which waits in vain. */
  readonly holdQuota: () => Promise<() => Promise<void>>;
  /** Makes one gateway call per customer, and records one event for each of the other features. */
  readonly useAll: () => Promise<void>;
  /** Lets the reporter finish, and throws unless Stripe has every call exactly once. */
  readonly checkBilled: () => Promise<void>;
  readonly archive: (keepDays: number) => Promise<void>;
}

const USAGE = { prompt_tokens: 20, completion_tokens: 10, total_tokens: 30 };
const ANSWER = JSON.stringify({
  choices: [{ index: 0, message: { role: "assistant", content: "A tower." }, finish_reason: "stop" }],
  usage: USAGE,
});
const CUSTOMERS_AT_ONCE = 20;
/** The clock starts just after the nightly reconciliation, so that the next reconciliation covers a whole day. */
const START_MS = Date.UTC(2026, 9, 10, 4);

interface Options {
  readonly isLinked: boolean;
  /** The number of metered features, including tokens. */
  readonly features: number;
}

export function withBenchBusiness<T>(
  customers: number,
  work: (business: BenchBusiness) => Promise<T>,
  options: Options = { isLinked: true, features: 1 },
): Promise<T> {
  return withTempFolder(async (folder) => {
    const cleanups: (() => unknown)[] = [];
    try {
      return await work(await open(folder, customers, options, cleanups));
    } finally {
      for (const cleanup of cleanups.toReversed()) await cleanup();
    }
  });
}

async function open(
  folder: string,
  customers: number,
  { isLinked, features }: Options,
  cleanups: (() => unknown)[],
): Promise<BenchBusiness> {
  const clock = new ManualClock(START_MS);
  const nowMs = (): number => clock.nowMs();
  const payments = await serveStripe(nowMs);
  const model = createServer((_, response) =>
    response.setHeader("content-type", "application/json").end(ANSWER),
  );
  cleanups.push(payments.close, () => model.close().closeAllConnections());
  await once(model.listen(0, "127.0.0.1"), "listening");
  // Turn off webhooks, so that Holdfast only reports usage to Stripe and does not look up subscriptions.
  const env = { ...payments.env, HOLDFAST_STRIPE_WEBHOOK_SECRET: "" };
  const { engine, baseUrl, operatorKey } = await startInstance(folder, clock, env, cleanups);
  const operator = createCall({ baseUrl, apiKey: operatorKey });
  const { secret: serviceKey } = await operator("createServiceKey", { name: "Benchmark" });
  const service = createCall({ baseUrl, apiKey: serviceKey });
  payments.stripe.addMeter("api_tokens");
  await operator("putModel", demoModelSettings((model.address() as AddressInfo).port));
  const others = Array.from({ length: features - 1 }, (_, index) => `feature_${index}`);
  const forEach = <Value>(value: Value): Record<string, Value> =>
    Object.fromEntries(["tokens", ...others].map((key) => [key, value]));
  await operator("pushPriceList", {
    features: {
      ...Object.fromEntries(others.map((key) => [key, { name: key }])),
      tokens: { stripeEventName: "api_tokens" },
    },
    plans: { pro: { name: "Pro", limits: forEach(null), currency: "USD", prices: forEach("0.00001") } },
  });

  const linked: { stripeCustomerId: string | undefined; calls: number }[] = [];
  const call = async (customer: number): Promise<void> => {
    const response = await sendDemoChat(
      { baseUrl, serviceKey },
      `c${customer}`,
      "Describe a lighthouse.",
      false,
    );
    assert.equal(response.status, 200, await response.text());
    linked[customer]!.calls += 1;
  };
  for (let index = 0; index < customers; index++) {
    const stripeCustomerId = isLinked ? (await connectStripe(payments.env).customers.create()).id : undefined;
    const fields = { externalId: `c${index}`, plan: "pro", stripeCustomerId, jobsPerMinute: 1_000 };
    const { customer } = await service("putCustomer", fields);
    linked.push({ stripeCustomerId, calls: 0 });
    await call(index);
    await addCounters(engine, customer.accountId, nowMs());
  }
  return {
    engine,
    clock,
    baseUrl,
    service,
    call,
    async holdQuota() {
      await service("putCustomer", { externalId: "c0", limits: { tokens: 10_000 } });
      await service("startJob", { customer: "c0", key: "all", units: 10_000, acceptUnits: 1 });
      return async () => {
        const response = await sendDemoChat({ baseUrl, serviceKey }, "c0", "Describe a lighthouse.", false);
        assert.equal(response.status, 429, await response.text());
      };
    },
    useAll: () =>
      forEachConcurrently([...linked.keys()], CUSTOMERS_AT_ONCE, async (customer) => {
        await call(customer);
        if (others.length === 0) return;
        const events = others.map((feature) => ({ key: `${feature}-${nowMs()}`, feature, units: 1 }));

        const { results } = await service("recordUsageEvents", { customer: `c${customer}`, events });
        assert(
          results.every(({ status }) => status === "recorded"),
          JSON.stringify(results),
        );
      }),
    async checkBilled() {
      await engine.advance(clock, MINUTE_MS);
      for (const { stripeCustomerId, calls } of linked)
        if (stripeCustomerId !== undefined)
          assert.equal(payments.stripe.total(stripeCustomerId), calls * USAGE.total_tokens);
    },
    async archive(keepDays) {
      const server = apiServer((method, path, body) =>
        createApiSender(baseUrl, operatorKey)(path, body, method),
      );
      const files = new ArchiveFolder(join(folder, "archive"));
      const lock = await files.lock();
      await runArchive(server, files, { keepDays, nowMs }).finally(() => lock.release());
    },
  };
}

/**
 * Creates all the counter shards of the account's meter, because each usage report has to read them. At the benchmark's
 * load, real traffic would create them all by day 4 of a cycle.
 */
async function addCounters(engine: Engine, accountId: string, nowMs: number): Promise<void> {
  const { executor, catalog } = engine.runtime;
  const due = await engine.query("model/metering/dueMeters:list", { accountId, nowMs });
  const [meterId] = JSON.parse(due.valueText) as string[];
  assert(meterId !== undefined, "the first call created no meter");
  await executor.mutation(async (tx) => {
    for (let shard = 1; shard < SHARD_COUNT; shard++)
      tx.insert(catalog.findOrCreate("shards"), { meterId, shard, units: 0 });
  });
}
