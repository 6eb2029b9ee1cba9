import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ChildProcesses, describeExit } from "../../scripts/stack/children.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-children-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Returns Node arguments for a program that writes its process id to the file `name`, and then runs `code`. */
function program(name: string, code: string): string[] {
  return [
    "-e",
    `require("node:fs").writeFileSync(${JSON.stringify(join(folder, name))}, String(process.pid)); ${code}`,
  ];
}

async function started(name: string): Promise<number> {
  return until(() => {
    const path = join(folder, name);
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    return text === "" ? null : Number(text);
  });
}

/** Polls until the result is not null. Only the test's timeout limits the wait. */
async function until<T>(ask: () => T | null): Promise<T> {
  for (;;) {
    const answer = ask();
    if (answer !== null) return answer;
    await sleep(10);
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

const FOREVER = "setInterval(() => {}, 1000);";

describe("child processes", () => {
  test("that exit on their own report how they ended", async () => {
    const children = new ChildProcesses(process.cwd());
    expect(await children.start({ name: "a", args: ["-e", "process.exit(7)"] })).toEqual({
      name: "a",
      code: 7,
      signal: null,
    });
    const killed = await children.start({ name: "b", args: ["-e", "process.kill(process.pid, 'SIGKILL')"] });
    expect(describeExit(killed)).toBe("signal SIGKILL");
  });

  test("are all stopped with SIGTERM, including their own children", async () => {
    const children = new ChildProcesses(process.cwd());
    const helper = JSON.stringify(program("helper", FOREVER));
    void children.start({
      name: "a",
      args: program("a", `require("node:child_process").spawn(process.execPath, ${helper}); ${FOREVER}`),
    });
    void children.start({ name: "b", args: program("b", FOREVER) });
    const pids = [await started("a"), await started("b"), await started("helper")];
    await children.stopAll();
    expect(children.stopping).toBe(true);
    await until(() => (pids.some(isRunning) ? null : true));
  });

  test("are not started once shutdown has begun", async () => {
    const children = new ChildProcesses(process.cwd());
    const stopped = children.stopAll();
    const exit = await children.start({ name: "a", args: program("a", "") });
    expect(exit).toEqual({ name: "a", code: null, signal: "SIGTERM" });
    await stopped;
    expect(existsSync(join(folder, "a"))).toBe(false);
  });

  test("that ignore SIGTERM are killed after five seconds", async () => {
    const children = new ChildProcesses(process.cwd());
    const exit = children.start({
      name: "a",
      // The handler must be in place before the program says that it has started.
      args: ["-e", `process.on("SIGTERM", () => {}); ${program("a", FOREVER)[1]}`],
    });
    await started("a");
    await children.stopAll();
    expect(await exit).toMatchObject({ signal: "SIGKILL" });
  });

  test("with exit-with-parent keep running when a helper that inherits the module has no stdin", async () => {
    const children = new ChildProcesses(process.cwd());
    const helper = join(folder, "helper.cjs");
    writeFileSync(helper, program("helper", FOREVER)[1]!);
    const forked = `require("node:child_process").fork(${JSON.stringify(helper)}, {
      stdio: ["ignore", "ignore", "ignore", "ipc"] }); ${FOREVER}`;
    const args = ["--import", "./scripts/stack/exit-with-parent.mjs", ...program("a", forked)];
    const exit = children.start({ name: "a", args });
    const pids = [await started("a"), await started("helper")];
    // Wait 500 ms. If the helper wrongly watched its closed stdin, it would notice at its first check, well within that
    // time.
    expect(await Promise.race([exit, sleep(500, "goes on")])).toBe("goes on");
    expect(pids.every(isRunning)).toBe(true);
    await children.stopAll();
    await until(() => (pids.some(isRunning) ? null : true));
  });

  test("with exit-with-parent exit when their supervisor is killed", async () => {
    const child = program("child", FOREVER);
    const spec = { name: "a", args: ["--import", "./scripts/stack/exit-with-parent.mjs", ...child] };
    const code = `import { ChildProcesses } from "./scripts/stack/children.ts";
      void new ChildProcesses(process.cwd()).start(${JSON.stringify(spec)});`;
    const script = join(folder, "supervisor.mts");
    writeFileSync(script, code.replace("./scripts", join(process.cwd(), "scripts")));
    const supervisor = spawn(process.execPath, [script], { stdio: "ignore" });
    const pid = await started("child");
    expect(isRunning(pid)).toBe(true);
    supervisor.kill("SIGKILL");
    await until(() => (isRunning(pid) ? null : true));
  });
});
