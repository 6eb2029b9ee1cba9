// Runs the steps of `npm run check` and `npm run test:long`. It continues after a failed step, so one run shows every
// failure.
import { spawn } from "node:child_process";
import { usageError } from "./cli.ts";
import { ROOT } from "./root.ts";

export interface Step {
  readonly name: string;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly onFailure?: () => Promise<void>;
}

export type StepGroups = Readonly<Record<string, readonly Step[]>>;

export function npmRun(script: string, ...args: string[]): string[] {
  return ["npm", "run", "--silent", script, "--", ...args];
}

/**
 * The steps of the groups in `only`, or of all groups, except those in `skip`. Both are comma-separated lists. A step
 * that several groups need runs once.
 */
export function selectSteps(groups: StepGroups, only: string | undefined, skip?: string): Step[] {
  const known = Object.keys(groups);
  const skipped = skip === undefined ? [] : parseGroups("--skip", skip, known);
  const chosen = only === undefined ? known : parseGroups("--only", only, known);
  const names = chosen.filter((name) => !skipped.includes(name));
  if (names.length === 0) throw usageError("--skip leaves no group to run");
  return [...new Set(names.flatMap((name) => groups[name]!))];
}

function parseGroups(option: string, list: string, known: readonly string[]): string[] {
  const names = list.split(",");
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw usageError(`${option} has no "${unknown}": choose from ${known.join(", ")}`);
  return names;
}

/** Runs every step in order, and returns the exit code. */
export async function runSteps(title: string, steps: readonly Step[]): Promise<number> {
  const failed: string[] = [];
  for (const step of steps) {
    const startedAtMs = performance.now();
    console.log(`\n> ${step.name}`);
    const ok = await succeeds(step);
    if (!ok) {
      failed.push(step.name);
      await step.onFailure?.();
    }
    const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1);
    console.log(`< ${step.name}: ${ok ? "ok" : "FAILED"} in ${seconds} s`);
  }
  console.log(failed.length === 0 ? `\n${title}: all passed` : `\n${title}: failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
}

function succeeds({ command: [program = "", ...args], env }: Step): Promise<boolean> {
  return new Promise((resolve) => {
    const child = spawn(program, args, {
      cwd: ROOT,
      stdio: ["ignore", "inherit", "inherit"],
      env: { ...process.env, NEXT_TELEMETRY_DISABLED: "1", ...env },
    });
    child.once("error", (error) => {
      console.error(error.message);
      resolve(false);
    });
    child.once("close", (code) => resolve(code === 0));
  });
}
