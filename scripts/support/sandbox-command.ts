// What `stripe-sandbox` and `kinde-sandbox` share: their variables, their output and their exit code.
import { setTimeout as sleep } from "node:timers/promises";
import { stepText } from "../../lib/doctor/report.ts";
import type { CheckRunner } from "../../lib/doctor/sandbox-run.ts";
import { readEnvFile } from "../stack/env-file.ts";

/** Runs the checks and prints each result. Returns the exit code. */
export async function runSandboxChecks(
  options: { readonly "env-file": string | undefined; readonly wait: number },
  check: (runner: CheckRunner, env: Readonly<Record<string, string | undefined>>) => Promise<void>,
): Promise<number> {
  const file = options["env-file"];
  const env = file === undefined ? process.env : { ...process.env, ...readEnvFile(file) };
  let hasFailed = false;
  const onStep: CheckRunner["onStep"] = (step) => {
    hasFailed ||= step.kind === "failed";
    console.log(stepText(step));
  };
  await check({ waitMs: options.wait, nowMs: Date.now, sleep, onStep }, env);
  return hasFailed ? 1 : 0;
}
