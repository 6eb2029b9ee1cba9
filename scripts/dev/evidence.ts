import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { runCommand } from "../support/cli.ts";
import { savedRuns } from "../support/results.ts";
import { ROOT } from "../support/root.ts";

const USAGE = "npm run evidence: collects the runs saved with --save into test-reports/evidence.json.";
const FILE = join(ROOT, "test-reports/evidence.json");

await runCommand("evidence", USAGE, {}, () => {
  mkdirSync(dirname(FILE), { recursive: true });
  writeFileSync(FILE, `${JSON.stringify(savedRuns(), null, 2)}\n`);
  console.log(`written: ${FILE}`);
  return 0;
});
