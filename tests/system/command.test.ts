import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { processTree } from "../../scripts/dev/bench/peak-memory.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";

const holdfast = (...args: string[]) =>
  spawnSync(join(ROOT, "scripts/holdfast.mjs"), args, { cwd: tmpdir(), encoding: "utf8" });

test.each(["start", "doctor", "env", "push", "backup", "restore", "export", "load", "lab", "kinde-sandbox"])(
  "holdfast %s runs from any directory",
  (command) => {
    expect(holdfast(command, "--help")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining(`holdfast ${command} `),
    });
  },
);

test("an unknown command is a usage error, and --env-file reaches Holdfast instead of Node", () => {
  expect(holdfast("strat").status).toBe(2);
  expect(holdfast("doctor", "--env-file", "missing.env").stderr).toMatch(/^doctor: .*missing\.env/);
});

test("a started server keeps no bundler running", { timeout: 120_000 }, async () => {
  const { pid } = await runStack(tempFolder(), ["--api-only"]);
  const commands = () => processTree(pid).map(({ command }) => basename(command.split(" ")[0]!));
  await expect.poll(commands).toEqual(Array(3).fill(basename(process.execPath)));
});
