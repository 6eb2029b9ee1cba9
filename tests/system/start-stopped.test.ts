import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { probePort } from "../../scripts/stack/ports.ts";
import { freePorts, type Ports } from "../../scripts/support/temp/stack.ts";

/** The timeout is long because the tests start real processes, which is slow on a busy machine. */
const TIMEOUT_MS = 2 * 60_000;

let root = "";
let ports: Ports;
let running: ChildProcess | null = null;
beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "holdfast-stopped-"));
  ports = await freePorts();
});
afterEach(() => {
  // The supervisor's children exit when it dies.
  running?.kill("SIGKILL");
  rmSync(root, { recursive: true, force: true });
});

/** Starts the stack as `npm run dev` does, so that no build runs before the first process. */
function start(env: Record<string, string>, ...more: string[]) {
  const { port, convexPort, kindePort } = ports;
  const options = {
    "data-dir": join(root, "data"),
    port,
    "convex-port": convexPort,
    "kinde-port": kindePort,
  };
  const argv = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const child = spawn(process.execPath, ["scripts/start.ts", "--dev", ...argv, ...more], {
    env: { ...process.env, CONVEX_URL: "", KINDE_ISSUER_URL: "", ...env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  running = child;
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += String(chunk)));
  const ended = new Promise((resolve) => child.once("close", (code) => resolve({ code, output })));
  return { child, ended };
}

async function expectNothingRuns(): Promise<void> {
  for (const port of Object.values(ports)) expect(await probePort("127.0.0.1", port)).toBe("free");
  expect(existsSync(join(root, "data", "convex.sqlite"))).toBe(false);
  expect(existsSync(join(root, "data", "supervisor.lock"))).toBe(false);
}

test(
  "if the first process dies during startup, the start exits with 1 and launches no other process",
  async () => {
    const crash = join(root, "crash.cjs");
    writeFileSync(crash, 'if (process.argv[1]?.endsWith("emulators/kinde/main.ts")) process.exit(1);');
    const { ended } = start({ NODE_OPTIONS: `--require ${crash}` });
    expect(await ended).toEqual({
      code: 1,
      output: expect.stringMatching(/"holdfast: kinde .*\(exit code 1\).*\n$/),
    });
    await expectNothingRuns();
  },
  TIMEOUT_MS,
);

test.each([
  { by: "SIGTERM", end: (child: ChildProcess) => child.kill("SIGTERM") },
  {
    by: "a Ctrl-C that is forwarded a second time",
    end: (child: ChildProcess) => {
      child.kill("SIGINT");
      // Use SIGTERM for the second signal, because two identical pending signals merge into one. Delaying a second
      // SIGINT would not work either, because it might arrive after the process has exited.
      child.kill("SIGTERM");
    },
  },
  { by: "the exit of its parent", end: (child: ChildProcess) => child.stdin?.end() },
])(
  "$by before the first process is ready aborts the start, and no other process is launched",
  async ({ end }) => {
    const held = join(root, "held");
    const hold = join(root, "hold.cjs");
    // Block the emulator before its own code runs.
    writeFileSync(
      hold,
      `if (process.argv[1]?.endsWith("emulators/kinde/main.ts")) {
      require("node:fs").writeFileSync(${JSON.stringify(held)}, "");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    }`,
    );
    const { child, ended } = start({ NODE_OPTIONS: `--require ${hold}` }, "--exit-with-parent");
    while (!existsSync(held)) await sleep(20);
    end(child);
    expect(await ended).toEqual({ code: 0, output: expect.stringMatching(/"stopped"\}\n$/) });
    await expectNothingRuns();
  },
  TIMEOUT_MS,
);
