// `npm run engine-room`: sends nine webhook deliveries of three billing events through a naive handler and through the
// inbox, on a temporary database. Exits with 1 unless the inbox ends with the Pro plan and 500 credits.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError, type Parsed, runCommand } from "./support/cli.ts";
import { formatTable } from "./support/progress.ts";
import { openEngine, withTempFolder, type LocalEngine } from "./support/temp/engine.ts";

const OPTIONS = {
  shuffle: {
    type: "integer",
    minimum: 0,
    maximum: 2 ** 32 - 1,
    help: "shuffle the deliveries with this seed",
  },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
} as const;

interface Side {
  readonly planKey: string;
  readonly balanceUnits: number;
}

interface Step {
  readonly event: "payment" | "plan_changed" | "cancellation";
  readonly stops: boolean;
  readonly naive: Side;
  readonly pipeline: Side;
  readonly isCopy: boolean;
  readonly status: string;
  readonly result: string | null;
  readonly error: string | null;
}

type Counts = Readonly<Record<"receipts" | "stored" | "copies" | "grants" | "ignored", number>>;

interface Run {
  readonly status: "running" | "finished" | "failed" | "stopped";
  readonly failure: string | null;
  readonly start: Side;
  readonly steps: readonly Step[];
  readonly naive: Side;
  readonly pipeline: Side & Counts;
}

const POLL_INTERVAL_MS = 50;
const WAIT_MS = 60_000;

/** The inbox's expected result, for any order of the webhook deliveries. */
const EXPECTED: Side & Counts = {
  planKey: "customer_pro_plan",
  balanceUnits: 500,
  receipts: 9,
  stored: 3,
  copies: 6,
  grants: 1,
  ignored: 1,
};

const EVENT_NAMES: Readonly<Record<Step["event"], string>> = {
  payment: "payment",
  plan_changed: "plan change to Pro",
  cancellation: "old cancellation",
};

async function main(options: Parsed<typeof OPTIONS>): Promise<number> {
  const run = await withTempFolder(async (folder) => {
    const engine = await openEngine(join(folder, "engine-room.sqlite")).catch((error: Error) => {
      throw new CliError(`the engine failed to start: ${error.message}`, { cause: error });
    });
    try {
      return await runScenario(engine, options.shuffle);
    } finally {
      await engine.close();
    }
  });
  console.log(report(run, options.shuffle));
  if (options.json) console.log(JSON.stringify(summary(run)));
  const wrong = differences(run.pipeline);
  if (wrong.length === 0) return 0;
  console.error(`engine-room: unexpected pipeline result: ${wrong.join(", ")}`);
  return 1;
}

async function runScenario(engine: LocalEngine, seed: number | undefined): Promise<Run> {
  const { runId } = await engine.mutation<{ runId: string }>("engineRoom:start", {
    ...engine.operator,
    ...(seed === undefined ? {} : { seed }),
  });
  const deadline = performance.now() + WAIT_MS;
  while (performance.now() < deadline) {
    const run = await engine.query<Run | null>("engineRoom:get", { ...engine.operator, runId });
    if (run?.status === "finished") return run;
    if (run?.status === "failed") throw new CliError(`the run ended early: ${run.failure}`);
    if (run?.status === "stopped") throw new CliError("the engine stopped during the run");
    await sleep(POLL_INTERVAL_MS);
  }
  throw new CliError("the run timed out");
}

function report(run: Run, seed: number | undefined): string {
  const order = seed === undefined ? "" : `, shuffled with seed ${seed}`;
  const rows = [
    ["", "delivery", "naive handler", "pipeline", "pipeline action"],
    ["", "initial state", short(run.start), short(run.start), ""],
    ...run.steps.map((step, index) => {
      const name = `${EVENT_NAMES[step.event]}${step.stops ? " *" : ""}`;
      const before = run.steps.slice(0, index).findLast(({ event }) => event === step.event);
      return [String(index + 1), name, short(step.naive), short(step.pipeline), describeAction(step, before)];
    }),
  ];
  const { receipts, stored, copies, grants, ignored } = run.pipeline;
  return [
    `Nine deliveries of three events for a customer on Free with 10 credits${order}`,
    "",
    formatTable(rows, Infinity),
    "",
    "  * the worker crashes between its two writes",
    `  pipeline: ${receipts} receipts, ${stored} events stored, ${copies} duplicates, ${grants} Pro grant, ${ignored} event ignored`,
    "",
    `naive: ${sentence(run.naive)} credits`,
    `pipeline: ${sentence(run.pipeline)} credits`,
  ].join("\n");
}

function describeAction({ status, stops, isCopy, result, error }: Step, before: Step | undefined): string {
  if (status === "failed") return stops ? "stored; rolled back, retry scheduled" : `failed: ${error}`;
  const outcome = result === null ? status : `${status}: ${result}`;
  if (!isCopy) return outcome;
  return before?.status === "failed"
    ? `duplicate completes the interrupted event: ${outcome}`
    : "duplicate recorded";
}

function summary({ steps, naive, pipeline }: Run): object {
  const { receipts, stored, copies, grants, ignored } = pipeline;
  return {
    naive: { ...plain(naive), afterEach: steps.map((step) => plain(step.naive)) },
    pipeline: { ...plain(pipeline), receipts, stored, copies, grants, ignored },
  };
}

function differences(pipeline: Run["pipeline"]): string[] {
  const names = Object.keys(EXPECTED) as (keyof typeof EXPECTED)[];
  return names
    .filter((name) => pipeline[name] !== EXPECTED[name])
    .map((name) => `${name} is ${pipeline[name]}, expected ${EXPECTED[name]}`);
}

/** Extracts the name from a built-in plan's key, such as "pro" from `customer_pro_plan`. */
function planOf({ planKey }: Side): string {
  return /^customer_(\w+)_plan$/.exec(planKey)?.[1] ?? planKey;
}

function plain(side: Side): { plan: string; balance: number } {
  return { plan: planOf(side), balance: side.balanceUnits };
}

function titled(side: Side): string {
  const plan = planOf(side);
  return plan.charAt(0).toUpperCase() + plan.slice(1);
}

function short(side: Side): string {
  return `${titled(side).padEnd(4)} ${side.balanceUnits.toLocaleString("en-US").padStart(5)}`;
}

function sentence(side: Side): string {
  return `${titled(side)} with ${side.balanceUnits.toLocaleString("en-US")}`;
}

await runCommand(
  "engine-room",
  "npm run engine-room -- [options]: compares a naive webhook handler with the inbox",
  OPTIONS,
  main,
);
