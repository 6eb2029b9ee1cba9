// `npm run bench:restart`: measures the API's downtime when a standalone server with many customers is restarted.
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../../lib/shared/assert.ts";
import { ENGINE_FILE } from "../../backup/files.ts";
import { runInParallel } from "../../load/jobs.ts";
import { type Parsed, runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { median, rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { nextKey, type ApiSender, createApiSender } from "./gate-load.ts";
import { BENCH_CONCURRENCY } from "./measure.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";

const OPTIONS = {
  customers: {
    type: "integer",
    minimum: 1,
    maximum: 1_000_000,
    default: 20_000,
    help: "number of customers",
  },
  rounds: { ...ROUNDS_OPTION, default: 5 },
  "data-dir": { type: "string", help: "keep the customers here, and reuse them in the next run" },
  ...RESULT_OPTIONS,
} as const;

const USAGE =
  "npm run bench:restart -- [options]: measures the time from SIGTERM to the restarted server's first job";
const RETRY_MS = 25;
const WAIT_MS_MAX = 5 * 60_000;

await runCommand("bench:restart", USAGE, OPTIONS, async (options) => {
  const figures = await withTempFolder((folder) => measure(resolve(options["data-dir"] ?? folder), options));
  reportBench("restart", figures, options);
  return 0;
});

async function measure(dataDir: string, { customers, rounds }: Parsed<typeof OPTIONS>): Promise<object> {
  const isFilled = existsSync(join(dataDir, ENGINE_FILE));
  const more = ["--standalone"];
  let stack = await startTempStack(dataDir, { more });
  try {
    const { url, ports, operatorKey } = stack;
    const { secret } = await createApiSender(url, operatorKey)<{ secret: string }>("/service-keys", {
      name: "Benchmark",
    });
    const customer = (index: number): ApiSender => createApiSender(url, secret, `customer-${index}`);
    await runInParallel(isFilled ? 0 : customers, BENCH_CONCURRENCY, async (index) => {
      const send = customer(index);
      await send(`/customers/customer-${index}`, { limits: { tokens: 1e9 } }, "PUT");
      await send("/usage/events", { events: [{ key: nextKey(), units: 1 }] });
    });
    const times: { stop: number; total: number }[] = [];
    for (let round = 0; round < rounds; round++) {
      const startMs = performance.now();
      await stack.stop();
      const stop = performance.now() - startMs;
      const admitted = firstAdmissionMs(customer(0));
      stack = await startTempStack(dataDir, { more, ports });
      times.push({ stop, total: (await admitted) - startMs });
    }
    const totals = times.map(({ total }) => total / 1_000);
    return {
      "stopping, median s": rounded(median(times.map(({ stop }) => stop / 1_000))),
      "SIGTERM to the first admission, median s": rounded(median(totals)),
      "SIGTERM to the first admission, longest s": rounded(Math.max(...totals)),
    };
  } finally {
    await stack.stop();
  }
}

async function firstAdmissionMs(send: ApiSender): Promise<number> {
  const job = { key: nextKey(), units: 1 };
  const untilMs = performance.now() + WAIT_MS_MAX;
  for (;;) {
    const failure = await send("/jobs", job).then(() => null, String);
    if (failure === null) return performance.now();
    assert(performance.now() < untilMs, `no job was admitted: ${failure}`);
    await sleep(RETRY_MS, undefined, { ref: false });
  }
}
