// `npm run bench:workers`: the share of the engine's thread that the workers take while every customer is active.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { CronSpec } from "../../../lib/local-convex/modules.ts";
import { REPORTER_RUN_MS } from "../../../lib/rules/metering/report-state.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { CliError, runCommand } from "../../support/cli.ts";
import { rounded } from "../../support/statistics.ts";
import { reportBench } from "./results.ts";
import { type LargeBenchBusiness, withLargeBenchBusiness } from "./workers-business.ts";

const OPTIONS = {
  customers: { type: "integer", minimum: 2, maximum: 100_000, help: "one size instead of 1,000 and 10,000" },
  "stripe-percent": {
    type: "integer",
    minimum: 0,
    maximum: 100,
    default: 0,
    help: "share of the customers that are linked to Stripe",
  },
  "stripe-delay-ms": {
    type: "integer",
    minimum: 0,
    maximum: 2_000,
    default: 0,
    help: "how long Stripe takes to answer a usage report",
  },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
  save: { type: "boolean", help: "write the result to test-reports/runs" },
} as const;

const SIZES = [1_000, 10_000];
/**
 * The length of a round. Each customer has one usage event per round, so half of the customers are active in each
 * minute.
 */
const ROUND_MINUTES = 2;

const USAGE = "npm run bench:workers -- [options]: measures the CPU time of the background workers";

await runCommand("bench:workers", USAGE, OPTIONS, async (options) => {
  if (process.platform !== "linux") throw new CliError("this benchmark reads /proc, so it needs Linux");
  const figures: Record<string, object> = {};
  for (const size of options.customers === undefined ? SIZES : [options.customers]) {
    const linked = Math.round((size * options["stripe-percent"]) / 100);
    figures[`${size} customers`] = await withLargeBenchBusiness(size, linked, (each) =>
      measure(each, size, linked, options["stripe-delay-ms"]),
    );
  }
  reportBench("workers", figures, options);
  return 0;
});

/** Returns the CPU time of this process's main thread, in which the engine runs. */
function threadCpuMs(): number {
  return Number.parseInt(readFileSync(`/proc/self/task/${process.pid}/schedstat`, "utf8"), 10) / 1e6;
}

function intervalMsOf({ schedule }: CronSpec): number {
  if (schedule.type !== "interval") return DAY_MS;
  const { seconds = 0, minutes = 0, hours = 0 } = schedule;
  return seconds * SECOND_MS + minutes * MINUTE_MS + hours * HOUR_MS;
}

async function measure(
  business: LargeBenchBusiness,
  size: number,
  linked: number,
  stripeDelayMs: number,
): Promise<object> {
  const { local } = business;
  const { crons } = local.engine.runtime.modules;
  const samples = new Map(crons.map((cron): [CronSpec, number[]] => [cron, []]));
  let reportingMs = 0;
  const sample = async (cron: CronSpec): Promise<void> => {
    const [beforeMs, startMs] = [threadCpuMs(), performance.now()];
    await business.runCron(cron);
    let shareOfOneRun = 1;
    if (cron.name.includes("reporter")) {
      while (await business.hasUnreportedUsage()) await business.runCron(cron);
      const elapsedMs = performance.now() - startMs;
      reportingMs += elapsedMs;
      // A minute has one run. If the reports needed more, count only the work that fits in one run's time.
      shareOfOneRun = Math.min(1, REPORTER_RUN_MS / elapsedMs);
    }
    samples.get(cron)?.push((threadCpuMs() - beforeMs) * shareOfOneRun);
  };
  const runRound = async (run: (cron: CronSpec) => Promise<void>): Promise<void> => {
    for (let minute = 1; minute <= ROUND_MINUTES; minute++) {
      await business.advanceMs(MINUTE_MS / 2);
      await business.use([...Array(size).keys()].filter((index) => (index + minute) % ROUND_MINUTES === 0));
      await business.advanceMs(MINUTE_MS / 2);
      for (const cron of crons) if ((minute * MINUTE_MS) % intervalMsOf(cron) === 0) await run(cron);
    }
  };

  // The warm-up creates each customer's meter and first rollups.
  await runRound(sample);
  await local.action("rollups:refresh", local.operator);
  for (const times of samples.values()) times.length = 0;
  reportingMs = 0;
  const warmUpReports = await business.countReports();
  await business.delayStripe(stripeDelayMs);
  await runRound(sample);
  const reportsPerMinute =
    (((await business.countReports()) - warmUpReports) * REPORTER_RUN_MS) / reportingMs;
  for (const cron of crons) if (intervalMsOf(cron) > ROUND_MINUTES * MINUTE_MS) await sample(cron);
  await business.checkBilled();
  const { runs } = await local.query<{ runs: { status: string }[] }>("health:forOperators", local.operator);
  assert.deepEqual(
    runs.filter(({ status }) => status !== "good"),
    [],
  );

  const shares = [...samples].map(([cron, times]): [string, number] => [
    cron.name,
    (100 * times.reduce((sum, ms) => sum + ms)) / times.length / intervalMsOf(cron),
  ]);
  const total = shares.reduce((sum, [, percent]) => sum + percent, 0);
  const rows = [...shares, ["all workers", total] as const];
  return {
    "% of the thread": Object.fromEntries(rows.map(([name, percent]) => [name, rounded(percent, 2)])),
    ...(linked > 0 && {
      reporter: {
        "reports per minute, at most": Math.round(reportsPerMinute),
        "minutes between a busy subscriber's reports": rounded(Math.max(1, linked / reportsPerMinute), 1),
      },
    }),
  };
}
