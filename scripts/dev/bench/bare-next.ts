import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../../support/cli.ts";
import { freePort } from "../../stack/ports.ts";
import { ROOT } from "../../support/root.ts";

const NEXT = join(ROOT, "node_modules/next/dist/bin/next");
const APP = join(ROOT, "scripts/dev/bench/bare-next");
const START_TIMEOUT_MS = 60_000;

/** Runs `next build` and `next start` on a minimal app whose only route returns a constant 302. */
export async function startBareNext(): Promise<{ port: number; stop(): Promise<void> }> {
  const env = { ...process.env, NODE_ENV: "production" as const, NEXT_TELEMETRY_DISABLED: "1" };
  execFileSync(process.execPath, [NEXT, "build", APP], {
    cwd: APP,
    env,
    stdio: ["ignore", "ignore", "inherit"],
  });
  const port = await freePort();
  const argv = [NEXT, "start", APP, "--hostname", "127.0.0.1", "--port", String(port)];
  const child = spawn(process.execPath, argv, { cwd: APP, env, stdio: "ignore" });
  const ended = once(child, "close");
  const stop = async () => {
    child.kill("SIGKILL");
    await ended;
  };
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  while (!(await redirects(port))) {
    if (child.exitCode === null && performance.now() < deadlineMs) await sleep(100);
    else {
      await stop();
      throw new CliError("the bare Next.js app is not responding");
    }
  }
  return { port, stop };
}

async function redirects(port: number): Promise<boolean> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/code`, { redirect: "manual" });
    return response.status === 302;
  } catch {
    return false;
  }
}
