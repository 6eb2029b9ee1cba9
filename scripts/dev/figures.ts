// `npm run figures`: runs the two labs, and writes the results that the landing page quotes to app/(site)/figures.json.
// A test reruns the labs and compares, so the page cannot drift from the product's behaviour.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../support/cli.ts";
import { ROOT } from "../support/root.ts";

const USAGE = `npm run figures: runs both labs.
Writes their results to app/(site)/figures.json for the landing page.`;

const FILE = join(ROOT, "app/(site)/figures.json");

/** Runs a script with --json, and parses the last line of its output. */
function runForJson(script: string): unknown {
  const output = execFileSync(process.execPath, [join(ROOT, script), "--json"], {
    cwd: ROOT,
    encoding: "utf8",
  });
  return JSON.parse(output.trim().split("\n").at(-1)!);
}

function main(): number {
  const figures = {
    lab: runForJson("scripts/lab.ts"),
    engineRoom: runForJson("scripts/engine-room.ts"),
  };
  writeFileSync(FILE, `${JSON.stringify(figures, null, 2)}\n`);
  console.log(`written: ${FILE}`);
  return 0;
}

await runCommand("figures", USAGE, {}, main);
