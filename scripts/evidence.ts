// `npm run evidence`: collects the saved results of the benchmarks, the simulator, and the crash and soak tests.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { helpText, parseOptions, runMain } from "./support/cli.mjs";
import { ROOT } from "./support/root.ts";

const USAGE = "npm run evidence: collects the runs saved with --save into test-reports/evidence.json.";
const FILE = join(ROOT, "test-reports/evidence.json");

/** Null when the tool has no saved run. */
function readSaved(path: string): unknown {
  const file = join(ROOT, "scripts", path);
  if (!existsSync(file)) return null;
  const text = readFileSync(file, "utf8");
  return path.endsWith(".json") ? JSON.parse(text) : text;
}

await runMain("evidence", (argv) => {
  if (parseOptions({}, argv).help) {
    console.log(helpText(USAGE, {}));
    return Promise.resolve(0);
  }
  const evidence = {
    bench: readSaved("bench/results.json"),
    simulate: readSaved("simulate/results.json"),
    chaos: readSaved("chaos/results.json"),
    soak: readSaved("soak/RESULTS.md"),
  };
  mkdirSync(dirname(FILE), { recursive: true });
  writeFileSync(FILE, `${JSON.stringify(evidence, null, 2)}\n`);
  console.log(`written: ${FILE}`);
  return Promise.resolve(0);
});
