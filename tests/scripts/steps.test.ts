import { execFileSync } from "node:child_process";
import { expect, test, vi } from "vitest";
import { firstSeedForCommit } from "../../scripts/dev/simulate/fresh-seeds.ts";
import { runSteps, selectSteps, type Step } from "../../scripts/support/steps.ts";
import { withTempFolder } from "../../scripts/support/temp/engine.ts";

const step = (name: string, program = "true"): Step => ({ name, command: [program] });
const build = step("build");
const GROUPS = { static: [step("lint")], system: [build, step("system")], browser: [build, step("browser")] };

test.each([
  [undefined, ["lint", "build", "system", "browser"]],
  ["browser", ["build", "browser"]],
  ["system,static", ["build", "system", "lint"]],
])("--only %s selects %j", (list, names) => {
  expect(selectSteps(GROUPS, list).map(({ name }) => name)).toEqual(names);
});

test.each(["", "static,typo", "constructor"])("--only %j is refused", (list) => {
  expect(() => selectSteps(GROUPS, list)).toThrow("static, system, browser");
});

test.each([
  [undefined, "system", ["lint", "build", "browser"]],
  ["system,static", "system,browser", ["lint"]],
])("--only %s with --skip %s selects %j", (only, skip, names) => {
  expect(selectSteps(GROUPS, only, skip).map(({ name }) => name)).toEqual(names);
});

test.each([
  ["typo", "static, system, browser"],
  ["static,system,browser", "no group"],
])("--skip %j is refused", (skip, reason) => {
  expect(() => selectSteps(GROUPS, undefined, skip)).toThrow(reason);
});

test("a failed step fails the run, and later steps still run", async () => {
  vi.spyOn(console, "log").mockReturnValue();
  const onFailure = vi.fn<() => Promise<void>>();
  const failing = { ...step("failing", "false"), onFailure };
  expect([await runSteps("run", [build]), await runSteps("run", [failing, failing, build])]).toEqual([0, 1]);
  expect(onFailure).toHaveBeenCalledTimes(2);
});

test("fresh seeds change with the commit, and not with the time", () =>
  withTempFolder(async (cwd) => {
    const env = { NODE_ENV: "test", PATH: process.env["PATH"], EMAIL: "test@example.com" } as const;
    const git = (...args: string[]) =>
      execFileSync("git", ["-c", "user.name=Test", ...args], { cwd, env, stdio: "pipe" });
    git("init");
    git("commit", "--allow-empty", "-m", "first");
    const seed = firstSeedForCommit(cwd);
    vi.setSystemTime(0);
    expect(firstSeedForCommit(cwd)).toBe(seed);
    git("commit", "--allow-empty", "-m", "second");
    expect(firstSeedForCommit(cwd)).not.toBe(seed);
  }));
