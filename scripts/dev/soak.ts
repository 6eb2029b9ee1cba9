// `npm run soak -- --minutes 15 --scale 7200`: runs the real stack under mixed load for weeks of simulated time. It
// measures resource growth and checks the totals at the end. Exits with 1 on a leak or a wrong total.
import { withStack } from "./chaos/launch.ts";
import { createChaosAccounts } from "./chaos/accounts.ts";
import { runCommand } from "../support/cli.ts";
import { RESULT_OPTIONS, saveRun } from "../support/results.ts";
import { growthTable, soakSummaryLines, formatRetentionLines } from "./soak/report.ts";
import { SoakTest } from "./soak/run.ts";
import { requireProcFilesystem } from "./soak/watch.ts";

const OPTIONS = {
  minutes: { type: "number", minimum: 0.1, maximum: 24 * 60, default: 15, help: "duration in real minutes" },
  scale: {
    type: "integer",
    minimum: 60,
    maximum: 21_600,
    default: 7_200,
    help: "simulated seconds per real second; the clock advances between rounds",
  },
  ...RESULT_OPTIONS,
} as const;

/** The heap limit, which is several times what each process needs. A process that leaks reaches it and crashes. */
const HEAP_MB_MAX = 160;

const USAGE =
  "npm run soak -- [options]: runs weeks of simulated load and checks for leaks and incorrect totals";

await runCommand("soak", USAGE, OPTIONS, async (options) => {
  requireProcFilesystem();
  console.log("starting Holdfast");
  // Without a heap limit, garbage that Node has not collected yet looks like a leak.
  const env = { NODE_OPTIONS: `--max-old-space-size=${HEAP_MB_MAX}` };
  const result = await withStack(
    "soak",
    { hasTestClock: true, env },
    async (stack) => await new SoakTest(stack, await createChaosAccounts(stack), options).run(),
    ({ faults }) => faults.length > 0,
  );
  console.log(growthTable(result.growth));
  console.log([...formatRetentionLines(result.overdueHours), ...soakSummaryLines(result)].join("\n"));
  for (const review of result.reviews) console.log(`review: ${review}`);
  for (const error of result.faults) console.error(`soak: ${error}`);
  if (options.save) saveRun("soak", result);
  if (options.json) console.log(JSON.stringify(result));
  return result.faults.length === 0 ? 0 : 1;
});
