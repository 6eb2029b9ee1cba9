// `npm run soak -- --minutes 15 --scale 7200`: the real stack for weeks of its own time, under mixed load. Measures what
// grows, and compares the books at the end. Exit 1: something grew that should not, or the books are wrong.
import { join } from "node:path";
import { runCommand } from "./support/cli.mjs";
import { RESULT_OPTIONS, saveRun } from "./support/results.ts";
import { withTempFolder } from "./support/temp/engine.ts";
import { startTempStack } from "./support/temp/stack.ts";
import { growthTable, headline, overdueLines, type SoakResult } from "./soak/report.ts";
import { Soak } from "./soak/run.ts";
import { requireProc } from "./soak/watch.ts";

const OPTIONS = {
  minutes: { type: "integer", minimum: 1, maximum: 24 * 60, default: 15, help: "duration in real minutes" },
  scale: {
    type: "integer",
    minimum: 60,
    maximum: 21_600,
    default: 7_200,
    help: "simulated seconds per real second; the clock advances between rounds",
  },
  ...RESULT_OPTIONS,
} as const;

/** Several times what each process of the stack needs. A leak ends one. */
const HEAP_MB_MAX = 160;

const USAGE =
  "npm run soak -- [options]: runs weeks of simulated load and checks for leaks and incorrect totals";

await runCommand("soak", USAGE, OPTIONS, async (options) => {
  requireProc();
  return await withTempFolder(async (folder) => {
    const dataDir = join(folder, "data");
    console.log("starting Holdfast");
    // Node collects when it has to: without a limit a busy machine lets garbage lie, and it looks like a leak.
    const env = { NODE_OPTIONS: `--max-old-space-size=${HEAP_MB_MAX}` };
    const stack = await startTempStack(dataDir, { more: ["--test-clock"], env });
    let result: SoakResult;
    try {
      result = await new Soak(stack, dataDir, options).run();
    } finally {
      await stack.stop();
    }
    console.log(growthTable(result.growth));
    console.log([...overdueLines(result.overdueHours), ...headline(result)].join("\n"));
    for (const review of result.reviews) console.log(`review: ${review}`);
    for (const fault of [...result.answered.faults, ...result.faults]) console.error(`soak: ${fault}`);
    if (options.save) saveRun("soak", result);
    if (options.json) console.log(JSON.stringify(result));
    return result.faults.length === 0 ? 0 : 1;
  });
});
