// `npm run bench:servers`: one busy customer on several web servers, against a model of Convex.
import { join } from "node:path";
import { must } from "../../../lib/shared/assert.ts";
import { runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { quantile, rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { type ClickLoad, measureClicks } from "./click-model.ts";
import { reportBench } from "./results.ts";
import {
  withSimulatedServers,
  type SimulatedServers,
  OPERATOR_KEY,
  type SimulatedApiSender,
} from "./server-model.ts";

const OPTIONS = {
  seconds: { type: "integer", minimum: 1, maximum: 600, default: 20, help: "virtual seconds per row" },
  seed: { type: "integer", minimum: 1, maximum: 1_000_000, default: 1, help: "seed of the random choices" },
  only: { type: "string", default: "", help: "run only the rows whose name contains this text" },
  ...RESULT_OPTIONS,
} as const;

const USAGE =
  "npm run bench:servers -- [options]: models one busy customer on several web servers and Convex";
const KEYS = 10;

type Load = readonly [
  work: "jobs" | "children" | "events",
  servers: number,
  callers: number,
  queues?: "no queues",
];

const LOADS: readonly Load[] = [
  ["jobs", 2, 1],
  ["jobs", 2, 6],
  ["jobs", 1, 50],
  ["jobs", 2, 50],
  ["jobs", 4, 50],
  ["jobs", 2, 50, "no queues"],
  ["children", 1, 50],
  ["children", 2, 50],
  ["children", 4, 50],
  ["events", 2, 50],
  ["events", 2, 50, "no queues"],
];

const CLICK_LOADS = (["unlimited", "limited"] as const).flatMap((limit): ClickLoad[] => [
  [limit, 1, 50, 12],
  [limit, 1, 50, 100],
  [limit, 4, 50, 12],
  [limit, 1, 1000, 12],
]);
/** A longer flood would overflow the writer's queue, because the model has no spool. */
const CLICK_SECONDS_MAX = 10;

await runCommand("bench:servers", USAGE, OPTIONS, async (options) => {
  const figures: Record<string, object> = {};
  const addRow = async (name: string, work: (model: SimulatedServers) => Promise<object>): Promise<void> => {
    if (name.includes(options.only))
      figures[name] = await withTempFolder((folder) =>
        withSimulatedServers(join(folder, "model.sqlite"), options.seed, work),
      );
  };
  for (const load of LOADS) {
    const [work, servers, callers, queues = "queues"] = load;
    const name = `model: ${work}, ${servers} servers, ${callers} callers, ${queues}`;
    await addRow(name, (model) => measure(model, load, options.seconds));
  }
  for (const load of CLICK_LOADS) {
    const [limit, servers, perSecond, linkCount] = load;
    const name = `model: ${limit} clicks, ${servers} servers, ${perSecond} a second, ${linkCount} links`;
    await addRow(name, (model) => measureClicks(model, load, Math.min(options.seconds, CLICK_SECONDS_MAX)));
  }
  reportBench("servers", figures, options);
  return 0;
});

async function createKeys(send: SimulatedApiSender): Promise<{ service: string; keys: string[] }> {
  const create = async (key: string, path: string, body?: object): Promise<string> =>
    must(await send<{ secret: string }>(key, `POST ${path}`, body), `${path} returned 503`).secret;
  const service = await create(OPERATOR_KEY, "/service-keys");
  await send(service, "PUT /customers/busy", { limits: { tokens: 1e12 }, jobsPerMinute: 1e6 });
  const keys: string[] = [];
  while (keys.length < KEYS)
    keys.push(await create(service, "/customers/busy/keys", { scopes: ["jobs:write", "usage:read"] }));
  return { service, keys };
}

/** Each request goes to a random server, and a caller does not retry. */
async function measure(
  model: SimulatedServers,
  [work, servers, callers, queues]: Load,
  seconds: number,
): Promise<object> {
  const sends = Array.from({ length: servers }, () => model.addServer(queues === undefined));
  const { service, keys } = await createKeys(sends[0]!);
  const run =
    work === "children"
      ? await sends[0]!<{ job: { id: string } }>(service, "POST /jobs", { key: "run", units: 1e9 }, "busy")
      : null;
  // Only a service key can start children.
  const customer = run === null ? undefined : "busy";
  if (run !== null) await sends[0]!(service, `POST /jobs/${run.job.id}/keys`, {}, customer);
  const latencies: number[] = [];
  const counts = { started: 0, done: 0, failed: 0 };
  const post = async <Body>(key: string, path: string, body: object): Promise<Body | null> => {
    const sentMs = model.nowMs();
    const response = await sends[Math.floor(model.random() * servers)]!<Body>(
      key,
      `POST ${path}`,
      body,
      customer,
    );
    latencies.push(model.nowMs() - sentMs);
    if (response === null) counts.failed += 1;
    return response;
  };
  const useUnit = async (key: string): Promise<unknown> => {
    const unit = { key: String(counts.started++), units: 1 };
    if (work === "events") return await post(key, "/usage/events", { events: [unit] });
    const admitted = await post<{ job: { id: string } }>(key, "/jobs", { ...unit, parentJobId: run?.job.id });
    return (
      admitted && (await post(key, `/jobs/${admitted.job.id}/settle`, { outcome: "completed", usedUnits: 1 }))
    );
  };

  const startMs = model.nowMs();
  await Promise.all(
    Array.from({ length: callers }, async (_, index) => {
      while (model.nowMs() - startMs < seconds * 1000)
        if (await useUnit(run === null ? keys[index % KEYS]! : service)) counts.done += 1;
    }),
  );
  const elapsedMs = model.nowMs() - startMs;
  const usage = await sends[0]!<{ usedUnits: number }>(keys[0]!, "GET /usage");
  if (usage?.usedUnits !== counts.done)
    throw new Error(`${counts.done} units succeeded, but the usage is ${usage?.usedUnits}`);
  return {
    "per second": rounded((1000 * counts.done) / elapsedMs, 0),
    "503, percent of requests": rounded((100 * counts.failed) / latencies.length, 2),
    "conflicts per 100 requests": rounded((100 * model.conflicts()) / latencies.length, 1),
    "request, median ms": rounded(quantile(latencies, 0.5) ?? 0, 0),
    "request, p99 ms": rounded(quantile(latencies, 0.99) ?? 0, 0),
  };
}
