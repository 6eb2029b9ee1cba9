// `npm run bench:cost`: counts what Convex bills (function calls and bytes) and what a click takes on disk. It runs
// the real functions on the embedded engine with a manual clock, against the Kinde and Stripe emulators.
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { join } from "node:path";
import { defaultCatalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import { readConfig } from "../../../lib/emulators/kinde/config.ts";
import { startEmulator } from "../../../lib/emulators/kinde/server.ts";
import { Storage } from "../../../lib/emulators/kinde/storage.ts";
import { ManualClock } from "../../../lib/local-convex/clock.ts";
import { createServiceKey } from "../../../lib/server/auth/api-keys.ts";
import { CLICK_BATCH_MAX } from "../../../lib/server/redirect/click-writer.ts";
import { assert } from "../../../lib/shared/assert.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { runCommand } from "../../support/cli.ts";
import { formatTable } from "../../support/progress.ts";
import {
  engineEnvironment,
  type LocalEngine,
  openEngine,
  withTempFolder,
} from "../../support/temp/engine.ts";
import { countCosts } from "./cost-counter.ts";
import { gatewayCost } from "./cost-gateway.ts";
import { holdsCost } from "./cost-holds.ts";
import { countWorkerCalls } from "./cost-workers.ts";
import { engineAccountClient, type EngineAuth, makeEngineAccount } from "./gate-calls.ts";
import { seededRandomInts } from "./measure.ts";
import { flattenFigures } from "./results.ts";

const OPTIONS = {
  "only-gateway": { type: "boolean", help: "count only a million gateway calls a day" },
  "only-workers": { type: "boolean", help: "count only the workers' calls per active customer" },
  "only-month": { type: "boolean", help: "count only a small deployment's month" },
  "only-holds": { type: "boolean", help: "count only kept jobs and a long wait in a run" },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
} as const;

const SECRET = randomBytes(20).toString("hex");
const KINDE_ENV = {
  KINDE_CLIENT_ID: "app",
  KINDE_CLIENT_SECRET: SECRET,
  KINDE_M2M_CLIENT_ID: "machine",
  KINDE_M2M_CLIENT_SECRET: SECRET,
  KINDE_EMULATOR_CONTROL_KEY: SECRET,
  KINDE_SITE_URL: "http://localhost:3000",
};
const HOURS_PER_MONTH = 31 * 24;
const CLICKS = 20_000;
/** The minutes between one Kinde customer's clicks. Null means no customer. */
const MONTHS = { idle: null, "a click every 10 minutes": 10, "a click every minute": 1 } as const;
const SAMPLE_HOURS = 2;
/** A month's clicks soon create all of a meter's counters, which each report reads. So do these, before the sample. */
const WARM_UP_CLICKS = 600;
const WARM_UP_MINUTES = 10;

const USAGE = "npm run bench:cost -- [options]: counts calls, reads and storage";

await runCommand("bench:cost", USAGE, OPTIONS, async (options) => {
  const { "only-gateway": onlyGateway, "only-workers": onlyWorkers, "only-holds": onlyHolds } = options;
  const isAll = !onlyGateway && !onlyWorkers && !onlyHolds && !options["only-month"];
  const small = !isAll
    ? {}
    : await withTempFolder(async (folder) => ({
        ...(await withKinde(folder, countCalls)),
        "bytes on disk per click": {
          "one link, batches of 100": await bytesPerClick(join(folder, "hundreds.sqlite"), 1, 100),
          "one link, full batches": await bytesPerClick(join(folder, "flood.sqlite"), 1, CLICK_BATCH_MAX),
          "50 accounts, one click at a time": await bytesPerClick(join(folder, "mixed.sqlite"), 50, 1),
        },
      }));
  const figures = {
    ...small,
    ...((options["only-month"] || isAll) && (await countMonths())),
    ...((onlyWorkers || isAll) && (await countWorkerCalls())),
    ...((onlyGateway || isAll) && (await gatewayCost())),
    ...((onlyHolds || isAll) && (await holdsCost())),
  };
  console.log(options.json ? JSON.stringify(figures) : formatTable(flattenFigures(figures)));
  return 0;
});

interface Deployment {
  readonly local: LocalEngine;
  readonly clock: ManualClock;
  readonly issuer: string;
}

async function withKinde<T>(folder: string, work: (deployment: Deployment) => Promise<T>): Promise<T> {
  const clock = new ManualClock(Date.UTC(2026, 9, 10, 12));
  const nowMs = (): number => clock.nowMs();
  const storage = Storage.open(join(folder, "kinde.sqlite"));
  const kinde = await startEmulator({
    config: readConfig(KINDE_ENV),
    catalogue: defaultCatalogue(),
    storage,
    host: "127.0.0.1",
    port: 0,
    wallNowMs: nowMs,
    nowMs,
    report: console.error,
  });
  const local = await openEngine(join(folder, "calls.sqlite"), {
    clock,
    env: { ...engineEnvironment.env, ...KINDE_ENV, KINDE_ISSUER_URL: kinde.issuer },
  });
  try {
    return await work({ local, clock, issuer: kinde.issuer });
  } finally {
    await local.close();
    await kinde.close();
    storage.close();
  }
}

async function countMonths(): Promise<object> {
  const figures: Record<string, object> = {};
  for (const [name, everyMinutes] of Object.entries(MONTHS))
    figures[`31 days, ${name}`] = await withTempFolder((folder) =>
      withKinde(folder, (deployment) => countMonth(deployment, everyMinutes)),
    );
  return figures;
}

/** Scales the calls, and the documents read and written, from a sample to 31 days. */
async function countMonth(
  { local, clock, issuer }: Deployment,
  everyMinutes: number | null,
): Promise<object> {
  const click = everyMinutes && (await clicker(local, await createKindeCustomer(local, issuer)));
  const pass = async (minutes: number): Promise<void> => {
    for (let minute = 0; minute < minutes; minute += 1) {
      if (click && minute % everyMinutes === 0) await click(1, clock.nowMs());
      await local.engine.advance(clock, MINUTE_MS);
    }
  };
  if (click) for (let count = 0; count < WARM_UP_CLICKS; count += 1) await click(1, clock.nowMs());
  await pass(WARM_UP_MINUTES);
  const costs = [...(await countCosts(local.engine.runtime, () => pass(60 * SAMPLE_HOURS))).values()];
  const perMonth = (field: "calls" | "movedBytes"): number =>
    (costs.reduce((sum, cost) => sum + cost[field], 0) * HOURS_PER_MONTH) / SAMPLE_HOURS;
  return { calls: perMonth("calls"), MB: Math.round(perMonth("movedBytes") / 1e6) };
}

async function countCalls({ local, clock, issuer }: Deployment): Promise<object> {
  const { runtime } = local.engine;
  const count = async (ms: number, work?: () => Promise<unknown>): Promise<number> => {
    const before = runtime.functionCalls;
    await work?.();
    await local.engine.advance(clock, ms);
    return runtime.functionCalls - before;
  };
  /**
   * Counts the function calls that `work` causes, by subtracting the calls of an equally long idle interval. The count
   * includes the calls that report the usage to the billing meter. `work` runs once beforehand, because its first run
   * also creates rows.
   */
  const isolated = async (work: () => Promise<unknown>): Promise<number> => {
    await count(3 * MINUTE_MS, work);
    return (await count(2 * MINUTE_MS, work)) - (await count(2 * MINUTE_MS));
  };
  await count(5 * MINUTE_MS);
  const figures: Record<string, object> = {};
  for (const [name, auth] of Object.entries(await createCustomers(local, issuer))) {
    const click = await clicker(local, auth);
    const job = async (): Promise<void> => {
      const { id: jobId, fence } = await engineAccountClient(local, auth).admit(`job-${clock.nowMs()}`, 10);
      await local.mutation("gate:charge", { ...auth, jobId, fence, step: 1, units: 5 });
      await local.mutation("gate:settle", { ...auth, jobId, fence, outcome: "completed" });
    };
    figures[name] = {
      "calls per isolated job": await isolated(job),
      "calls per isolated click": await isolated(() => click(1, clock.nowMs())),
    };
  }
  return figures;
}

type CustomerAuth = EngineAuth & { onBehalfOf?: string };

async function createKindeCustomer(local: LocalEngine, issuer: string): Promise<CustomerAuth> {
  const { keyHash, prefix } = createServiceKey();
  await local.mutation("apiKeys:createService", {
    ...local.operator,
    keyHashNew: keyHash,
    prefix,
    name: "bench",
  });
  const service = { serverSecret: local.serverSecret, keyHash };
  const response = await fetch(`${issuer}/control/organizations`, {
    method: "POST",
    headers: { authorization: `Bearer ${SECRET}`, "content-type": "application/json" },
    body: JSON.stringify({ name: "Bench" }),
  });
  const { organization } = (await response.json()) as { organization: { code: string } };
  await local.action("customers:putLinked", { ...service, externalId: "kinde", ownerId: organization.code });
  return { ...service, onBehalfOf: "kinde" };
}

async function createCustomers(local: LocalEngine, issuer: string): Promise<Record<string, CustomerAuth>> {
  const kinde = await createKindeCustomer(local, issuer);
  const service = { serverSecret: kinde.serverSecret, keyHash: kinde.keyHash };
  await local.mutation("customers:put", { ...service, externalId: "local", limits: { tokens: null } });
  return {
    "Kinde customer": kinde,
    "local customer": { ...service, onBehalfOf: "local" },
    "operator-created account": await makeEngineAccount(local, "bench"),
  };
}

/** Creates a link, and returns a function that looks it up and records clicks from varied browsers and referrers. */
async function clicker(
  local: LocalEngine,
  auth: EngineAuth,
): Promise<(count: number, atMs: number) => Promise<void>> {
  const { serverSecret } = local;
  const { link } = await local.mutation<{ link: { id: string; code: string } }>("links:create", {
    ...auth,
    target: "https://example.com/",
  });
  const { accountId } = await local.query<{ accountId: string }>("gate:usage", { ...auth });
  const pick = seededRandomInts(1_000, randomBytes(2).readUInt16BE());
  const systems = [
    "Windows NT 10.0; Win64; x64",
    "Macintosh; Intel Mac OS X 10_15_7",
    "Linux; Android 10; K",
  ];
  return async (count, atMs) => {
    await local.query("links:resolve", { serverSecret, code: link.code });
    const clicks = Array.from({ length: count }, () => ({
      key: atMs.toString(16).padStart(12, "0") + randomBytes(10).toString("hex"),
      linkId: link.id,
      accountId,
      atMs,
      served: "target",
      class: "billable",
      rule: "no rule against it",
      referrer: `https://site${pick() % 10}.example/item/${pick()}`,
      agent: `Mozilla/5.0 (${systems[pick() % 3]}) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/${130 + (pick() % 12)}.0.0.0 Safari/537.36`,
    }));
    const result = await local.mutation<{ count?: number }>("clicks:record", {
      serverSecret,
      linkId: link.id,
      accountId,
      clicks,
    });
    assert(result.count === count, `the clicks were not recorded: ${JSON.stringify(result)}`);
  };
}

/** Returns the database file's size per click, including indexes, counters and fixed overhead. */
async function bytesPerClick(file: string, accounts: number, batch: number): Promise<number> {
  const local = await openEngine(file);
  let sent = 0;
  try {
    const links = await Promise.all(
      Array.from({ length: accounts }, async () => clicker(local, await makeEngineAccount(local, "bench"))),
    );
    for (; sent < CLICKS; sent += accounts * batch)
      await Promise.all(links.map((click) => click(batch, Date.now())));
  } finally {
    await local.close();
  }
  return Math.round(statSync(file).size / sent);
}
