import { expect, test } from "vitest";

import manifest from "../../package.json" with { type: "json" };
import released from "../release/89bf7d2.json" with { type: "json" };
import { runScript } from "../scripts/run-script.ts";

const scripts: Readonly<Record<string, string>> = manifest.scripts;

test.each(Object.entries(released.flags))("%s keeps its released flags", async (command, flags) => {
  const args = scripts[command]?.split(" ").slice(1) ?? [command];
  // The help text is generated from the options that the command parses.
  const { status, stdout } = await runScript([...args, "--help"]);
  const listed: readonly string[] = stdout.match(/(?<=^ {2})--[\w-]+/gm) ?? [];
  expect(status).toBe(0);
  expect(flags.split(" ").filter((flag) => !listed.includes(flag))).toEqual([]);
});
