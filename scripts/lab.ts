// `npm run lab`: the Concurrency Lab without a browser. It runs the same concurrent jobs through a plain limit check
// and through the gate, on a temporary database. Exits with 1 if the gate lets the jobs exceed the limit.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  checkLab,
  LAB_JOBS_MAX,
  LAB_STEP_MS_MAX,
  LAB_STEP_MS_MIN,
  LAB_STEPS_MAX,
} from "../lib/rules/labs/bounds.ts";
import { requireSqlite } from "./stack/preflight.ts";
import { CliError, type Parsed, runCommand, usageError } from "./support/cli.ts";
import { formatTable } from "./support/progress.ts";
import { openEngine, withTempFolder, type LocalEngine } from "./support/temp/engine.ts";

const OPTIONS = {
  jobs: {
    type: "integer",
    minimum: 1,
    maximum: LAB_JOBS_MAX,
    default: 5,
    help: "number of concurrent jobs",
  },
  units: { type: "integer", minimum: 1, default: 40_000, help: "units each job spends" },
  limit: { type: "integer", minimum: 0, default: 100_000, help: "the usage limit" },
  steps: { type: "integer", minimum: 1, maximum: LAB_STEPS_MAX, default: 4, help: "steps per job" },
  "step-ms": {
    type: "integer",
    minimum: LAB_STEP_MS_MIN,
    maximum: LAB_STEP_MS_MAX,
    default: 50,
    help: "duration of each step, in milliseconds",
  },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
} as const;

type Options = Parsed<typeof OPTIONS>;

interface LabRun {
  readonly status: "running" | "finished";
  readonly plain: { readonly started: number; readonly spentUnits: number; readonly overUnits: number };
  readonly held: { readonly started: number; readonly refused: number; readonly spentUnits: number };
  readonly lanes: readonly { readonly refusal: { readonly freeUnits?: number } | null }[];
}

const POLL_INTERVAL_MS = 50;
/** Extra time that the timeout allows beyond the steps' own duration. */
const SPARE_MS = 30_000;

async function main(options: Parsed<typeof OPTIONS>): Promise<number> {
  const { jobs, units, limit: limitUnits, steps } = options;
  const error = checkLab({ jobs, units, limitUnits, steps, stepMs: options["step-ms"] });
  if (error !== null) throw usageError(error.message);
  requireSqlite();
  const run = await withTempFolder(async (folder) => {
    const engine = await openEngine(join(folder, "lab.sqlite"));
    try {
      return await runLab(engine, options);
    } finally {
      await engine.close();
    }
  });
  const { plain, held } = run;
  console.log(table(options, run));
  if (options.json) {
    const result = {
      plain: { started: plain.started, spent: plain.spentUnits },
      held: { started: held.started, refused: held.refused, spent: held.spentUnits },
    };
    console.log(JSON.stringify(result));
  }
  if (held.spentUnits <= options.limit) return 0;
  console.error(`lab: the gate exceeded the limit by ${held.spentUnits - options.limit} units`);
  return 1;
}

async function runLab(engine: LocalEngine, options: Options): Promise<LabRun> {
  const { jobs, units, limit, steps } = options;
  const stepMs = options["step-ms"];
  const { labRunId } = await engine.mutation<{ labRunId: string }>("lab:start", {
    ...engine.operator,
    jobs,
    units,
    limitUnits: limit,
    steps,
    stepMs,
  });
  const deadline = performance.now() + SPARE_MS + steps * stepMs * 2;
  while (performance.now() < deadline) {
    const run = await engine.query<LabRun | null>("lab:get", { ...engine.operator, labRunId });
    if (run?.status === "finished") return run;
    await sleep(POLL_INTERVAL_MS);
  }
  throw new CliError("the lab run timed out");
}

function table({ jobs, units, limit }: Options, { plain, held, lanes }: LabRun): string {
  const number = (value: number) => value.toLocaleString("en-US");
  const rows = [
    ["", "plain check", "gate"],
    ["started", number(plain.started), number(held.started)],
    ["refused", number(jobs - plain.started), number(held.refused)],
    ["spent", number(plain.spentUnits), number(held.spentUnits)],
    ["over the limit", number(plain.overUnits), number(Math.max(0, held.spentUnits - limit))],
  ];
  const title = `${jobs} concurrent jobs of ${number(units)} units, limit ${number(limit)}`;
  const left = new Set(lanes.flatMap(({ refusal }) => refusal?.freeUnits ?? []).map(number));
  const refusalLines =
    left.size === 0 ? [] : [`  remaining units reported in refusals: ${[...left].join(", ")}`, ""];
  return [title, "", formatTable(rows), "", ...refusalLines].join("\n");
}

await runCommand("lab", "npm run lab -- [options]: compares a plain limit check with holds", OPTIONS, main);
