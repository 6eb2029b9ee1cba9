// Starts the temporary stack of a crash or soak test, and reaches its emulator and its databases.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EMULATOR_FILE, ENGINE_FILE } from "../../backup/files.ts";
import { ensureBuilt } from "../../build/next-build.ts";
import { ChildProcesses } from "../../stack/children.ts";
import { backupKeyOf } from "../../stack/processes.ts";
import { onStopSignal } from "../../stack/stop-signals.ts";
import { CliError } from "../../support/cli.ts";
import { ROOT } from "../../support/root.ts";
import { ChaosStack, STACK_PROCESS_NAMES, type StackOptions } from "./stack.ts";

/** Runs `work` on a temporary stack. The data directory is kept if `work` throws or `keepsData` returns true. */
export async function withStack<Result>(
  name: string,
  options: StackOptions,
  work: (stack: ChaosStack) => Promise<Result>,
  keepsData: (result: Result) => boolean,
): Promise<Result> {
  await ensureBuilt(ROOT, new ChildProcesses(ROOT));
  const dataDir = mkdtempSync(join(tmpdir(), `holdfast-${name}-`));
  const stack = await ChaosStack.prepare(dataDir, options);
  let isKept = true;
  const endListening = onStopSignal((exitCode) => {
    void stack.abort().then(() => {
      rmSync(dataDir, { recursive: true, force: true });
      process.exit(exitCode);
    });
  });
  try {
    stack.start(STACK_PROCESS_NAMES);
    await stack.ready(STACK_PROCESS_NAMES);
    if (options.replicaUrl !== undefined) stack.start(["litestream"]);
    const result = await work(stack);
    isKept = keepsData(result);
    return result;
  } finally {
    await stack.stop();
    endListening();
    if (isKept) console.error(`the run's data is in ${dataDir}`);
    else rmSync(dataDir, { recursive: true, force: true });
  }
}

/** Calls the emulator's control API once. */
export function callEmulatorControl(
  { kindeUrl, secrets }: ChaosStack,
  path: string,
  body: object,
): Promise<unknown> {
  return post(`${kindeUrl}/control${path}`, secrets.kindeControlKey, body);
}

/** Asks the running processes to copy their databases, which they keep locked. Returns the folder of the copies. */
export async function copyDatabases(stack: ChaosStack): Promise<string> {
  const folder = join(stack.dataDir, "copies");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  await post(`${stack.convexUrl}/api/backup`, backupKeyOf(stack.secrets), {
    file: join(folder, ENGINE_FILE),
  });
  await callEmulatorControl(stack, "/backup", { file: join(folder, EMULATOR_FILE) });
  return folder;
}

async function post(url: string, key: string, body: object): Promise<unknown> {
  const response = await fetch(url, {
    method: "POST",
    headers: { authorization: `Bearer ${key}`, "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new CliError(`${url} returned ${response.status}: ${await response.text()}`);
  return await response.json();
}
