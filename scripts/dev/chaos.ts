/**
 * Kills and restarts the real stack's processes at random times under mixed load. It then checks that everything the
 * stack acknowledged is in the final data.
 *
 *   npm run chaos -- --kills 20 --seed 7
 */
import { checkReplicaUrl } from "../backup/replica.ts";
import { formatChaosResult } from "./chaos/report.ts";
import { runChaos } from "./chaos/run.ts";
import { runCommand } from "../support/cli.ts";
import { RESULT_OPTIONS, saveRun, createRunStamp } from "../support/results.ts";

const OPTIONS = {
  kills: { type: "integer", minimum: 0, maximum: 10_000, default: 20, help: "number of kills" },
  seed: {
    type: "integer",
    maximum: 1_999_999_999,
    default: 1,
    help: "random seed for the target and timing of kills",
  },
  quiet: { type: "boolean", help: "do not log each kill" },
  "keep-data": { type: "boolean", help: "keep the data directory even if the run passes" },
  "replica-url": {
    type: "string",
    help: "replicate to this empty replica, kill Litestream too, and check the replica",
  },
  ...RESULT_OPTIONS,
} as const;

const USAGE = `npm run chaos -- [options]: kills and restarts Holdfast's processes at random under mixed load.
Exits with 1 if any acknowledged write is lost, duplicated or incorrect.`;

/** The maximum number of findings to print. One bug can cause hundreds of findings. */
const SHOWN_MAX = 50;

await runCommand("chaos", USAGE, OPTIONS, async (options) => {
  const stamp = createRunStamp();
  const result = await runChaos({
    kills: options.kills,
    seed: options.seed,
    keepsData: options["keep-data"],
    replicaUrl: options["replica-url"] && checkReplicaUrl(options["replica-url"]),
    say: options.quiet ? () => undefined : (line) => console.log(line),
  });
  console.log(formatChaosResult(result));
  for (const { kind, what, id, detail } of result.findings.slice(0, SHOWN_MAX)) {
    console.error(`${kind}: ${what} ${id}: ${detail}`);
  }
  const unshown = result.findings.length - SHOWN_MAX;
  if (unshown > 0) console.error(`and ${unshown} more; use --json to see all`);
  if (options.save) saveRun("chaos", { ...stamp, ...result });
  if (options.json) console.log(JSON.stringify(result));
  return result.findings.length === 0 ? 0 : 1;
});
