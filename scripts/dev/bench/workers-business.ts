// An engine in this process with many customers, for `bench:workers` and `bench:customers`. Its clock advances and its crons run only when
// the benchmark asks.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ManualClock } from "../../../lib/local-convex/clock.ts";
import { SYSTEM_CALLER } from "../../../lib/local-convex/invocation.ts";
import type { CronSpec } from "../../../lib/local-convex/modules.ts";
import { createServiceKey } from "../../../lib/server/auth/api-keys.ts";
import { forEachConcurrently } from "../../../lib/shared/concurrently.ts";
import { connectStripe } from "../../../lib/providers/stripe/client.ts";
import type { Backlog } from "../../../convex/model/operations/backlog.ts";
import {
  engineEnvironment,
  type LocalEngine,
  openEngine,
  withTempFolder,
} from "../../support/temp/engine.ts";
import type { StripeReply, StripeRequest } from "./stripe-process.ts";

export interface LargeBenchBusiness {
  readonly local: LocalEngine;
  /** The arguments that authenticate a call with a service key. */
  readonly service: Service;
  readonly advanceMs: (ms: number) => Promise<void>;
  /** Records one usage event for each of these customers. */
  readonly use: (indexes: readonly number[]) => Promise<void>;
  /** Runs a cron's function, and every function that it schedules to run immediately. */
  readonly runCron: (cron: CronSpec) => Promise<void>;
  readonly hasUnreportedUsage: () => Promise<boolean>;
  /** Makes Stripe take this long to answer each usage report. */
  readonly delayStripe: (ms: number) => Promise<void>;
  /** Returns the number of usage reports that Stripe has received. */
  readonly countReports: () => Promise<number>;
  /** Throws unless Stripe has exactly the usage of the linked customers. */
  readonly checkBilled: () => Promise<void>;
}

const START_MS = Date.UTC(2026, 9, 10, 12);
const EVENT_UNITS = 30;
const CALLS_AT_ONCE = 50;
/** The polling interval is long, because polling uses CPU time on the thread that is being measured. */
const POLL_MS = 50;

/** The first `linked` customers are linked to Stripe. The others have no provider. */
export function withLargeBenchBusiness<T>(
  customers: number,
  linked: number,
  work: (business: LargeBenchBusiness) => Promise<T>,
): Promise<T> {
  return withTempFolder(async (folder) => {
    const clock = new ManualClock(START_MS);
    const child = fork(join(import.meta.dirname, "stripe-process.ts"));
    let delayMs = 0;
    const syncStripe = async (newDelayMs = delayMs): Promise<StripeReply> => {
      delayMs = newDelayMs;
      child.send({ nowMs: clock.nowMs(), delayMs } satisfies StripeRequest);
      return ((await once(child, "message")) as [StripeReply])[0];
    };
    let local: LocalEngine | undefined;
    try {
      // Turn off webhooks, so that Holdfast only reports usage to Stripe and does not look up subscriptions.
      const stripeEnv = { ...(await syncStripe()).env, HOLDFAST_STRIPE_WEBHOOK_SECRET: "" };
      const env = { ...engineEnvironment.env, ...stripeEnv };
      local = await openEngine(join(folder, "data.sqlite"), { clock, env });
      await local.engine.settled();
      local.engine.runtime.crons.stop();
      const service = await createCustomers(local, customers, linked);
      return await work(controlsOf(local, clock, service, linked, syncStripe));
    } finally {
      await local?.close();
      child.disconnect();
    }
  });
}

type Service = LocalEngine["operator"];

async function createCustomers(local: LocalEngine, customers: number, linked: number): Promise<Service> {
  const { keyHash, prefix } = createServiceKey();
  const { operator, serverSecret } = local;
  await local.mutation("apiKeys:createService", { ...operator, keyHashNew: keyHash, prefix, name: "bench" });
  const prices = { currency: "USD", fee: { amount: "20" }, prices: { tokens: "0.00001" } };
  await local.mutation("catalog:push", {
    ...operator,
    features: [{ key: "tokens", stripeEventName: "api_tokens" }],
    plans: [{ key: "pro", name: "Pro", limits: { tokens: 1_000_000 }, ...prices }],
    models: [],
    dryRun: false,
  });
  const stripe = connectStripe(local.engine.runtime.env);
  await forEachConcurrently([...Array(customers).keys()], CALLS_AT_ONCE, async (index) => {
    const link = index < linked && { stripeCustomerId: (await stripe.customers.create()).id };
    await local.mutation("customers:put", {
      serverSecret,
      keyHash,
      externalId: `c${index}`,
      plan: "pro",
      ...link,
    });
  });
  return { serverSecret, keyHash };
}

function controlsOf(
  local: LocalEngine,
  clock: ManualClock,
  service: Service,
  linked: number,
  syncStripe: (delayMs?: number) => Promise<StripeReply>,
): LargeBenchBusiness {
  const { engine } = local;
  const { scheduler } = engine.runtime;
  let linkedUnits = 0;
  const finishScheduled = async (): Promise<void> => {
    while (scheduler.busy || ((await scheduler.nextDueMs()) ?? Infinity) <= clock.nowMs())
      await sleep(POLL_MS);
  };
  return {
    local,
    service,
    async advanceMs(ms) {
      clock.advanceMs(ms);
      await syncStripe();
      await finishScheduled();
    },
    use: (indexes) =>
      forEachConcurrently(indexes, CALLS_AT_ONCE, async (index) => {
        const events = [{ key: `e${clock.nowMs()}`, feature: "tokens", units: EVENT_UNITS }];
        const result = await local.mutation("usage:record", { ...service, onBehalfOf: `c${index}`, events });
        assert.deepEqual(result, { kind: "processed", results: [{ status: "recorded" }] });
        if (index < linked) linkedUnits += EVENT_UNITS;
      }),
    async runCron({ functionPath, args }) {
      await engine.run(functionPath, args, SYSTEM_CALLER);
      await finishScheduled();
    },
    hasUnreportedUsage: async () =>
      (await local.query<Backlog>("health:backlog", local.operator)).reporting.pendingMeters > 0,
    delayStripe: async (ms) => {
      await syncStripe(ms);
    },
    countReports: async () => (await syncStripe()).reports,
    checkBilled: async () => assert.equal((await syncStripe()).units, linkedUnits),
  };
}
