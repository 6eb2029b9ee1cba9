import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../helpers/running-stack.ts";

const UNIT = readFileSync("deploy/systemd/holdfast@.service", "utf8");
const NAME = "holdfast@3000.service";
const setting = (name: string): string | undefined => new RegExp(`^${name}=(.*)`, "m").exec(UNIT)?.[1];

/** Runs the unit's ExecStop with a stand-in for systemctl. Returns whether it reset the unit's count of starts. */
function resetsStartCount(folder: string, mainPid: string): boolean {
  // Without the "+", the command would run as the service's user, who may not change a unit.
  const command = /^-?\+(.*)/.exec(setting("ExecStop") ?? "")?.[1];
  if (command === undefined) return false;
  const called = join(folder, "called");
  rmSync(called, { force: true });
  writeFileSync(join(folder, "systemctl"), `#!/bin/sh\necho "$@" > ${called}\n`, { mode: 0o700 });
  execFileSync("/bin/sh", ["-c", command.replaceAll("%n", NAME).replaceAll("$$", "$")], {
    env: { NODE_ENV: "test", PATH: folder, MAINPID: mainPid },
  });
  return existsSync(called) && readFileSync(called, "utf8") === `reset-failed ${NAME}\n`;
}

/**
 * Whether the server runs after a boot and these events, all within StartLimitIntervalSec. systemd counts every start,
 * whether it follows a crash or a command. It may run ExecStop after a crash too, but then without MAINPID.
 */
function runsAfter(events: readonly string[]): boolean {
  const folder = tempFolder();
  let starts = 1;
  for (const event of events) {
    if (resetsStartCount(folder, event === "restart" ? "1234" : "")) starts = 0;
    if (++starts > Number(setting("StartLimitBurst"))) return false;
  }
  return true;
}

test.each([
  ["crash restart", true],
  ["crash restart restart", true],
  ["crash crash restart crash", true],
  ["restart restart restart restart restart restart", true],
  ["crash crash crash", false],
  ["restart crash crash crash", false],
])("after a boot and '%s', whether systemd keeps the server running is %s", (events, runs) => {
  expect(runsAfter(events.split(" "))).toBe(runs);
});
