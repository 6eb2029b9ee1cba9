// `npm run figures`: runs what the landing page quotes and writes app/(site)/figures.json. A test runs the two labs
// again and compares, so the page cannot say what the product does not do.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../support/cli.mjs";
import { ROOT } from "../support/root.ts";

const USAGE = `npm run figures: runs both labs.
Writes their results to app/(site)/figures.json for the landing page.`;

const FILE = join(ROOT, "app/(site)/figures.json");

/** The JSON that a script prints as its last line. */
function lastLine(script: string): unknown {
  const output = execFileSync(process.execPath, ["--import", "tsx", join(ROOT, script), "--json"], {
    cwd: ROOT,
    encoding: "utf8",
  });
  return JSON.parse(output.trim().split("\n").at(-1)!);
}

function main(): number {
  const figures = {
    lab: lastLine("scripts/lab.ts"),
    engineRoom: lastLine("scripts/engine-room.ts"),
  };
  writeFileSync(FILE, `${JSON.stringify(figures, null, 2)}\n`);
  console.log(`written: ${FILE}`);
  return 0;
}

await runCommand("figures", USAGE, {}, main);
