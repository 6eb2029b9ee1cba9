import { expect, test } from "vitest";

import manifest from "../../package.json" with { type: "json" };
import { RELEASES } from "../release/releases.ts";
import { runScript } from "../scripts/run-script.ts";

const scripts: Readonly<Record<string, string>> = manifest.scripts;

const commands = new Set(RELEASES.flatMap(({ flags }) => Object.keys(flags)));

test.each([...commands])("%s keeps its released flags", async (command) => {
  const flags = RELEASES.flatMap((release) => release.flags[command]?.split(" ") ?? []);
  const args = scripts[command]?.split(" ").slice(1) ?? [command];
  // The help text is generated from the options that the command parses.
  const { status, stdout } = await runScript([...args, "--help"]);
  const listed: readonly string[] = stdout.match(/(?<=^ {2})--[\w-]+/gm) ?? [];
  expect(status).toBe(0);
  expect(flags.filter((flag) => !listed.includes(flag))).toEqual([]);
});

test("holdfast keeps its released commands", async () => {
  const { stdout } = await runScript(["scripts/holdfast.mjs", "--help"]);
  const released = RELEASES.flatMap(({ subcommands = [] }) => subcommands);
  expect(stdout.match(/(?<=^ {2})[\w-]+/gm)).toEqual(expect.arrayContaining(released));
});
