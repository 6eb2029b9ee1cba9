// `npm run clock -- --advance 10m --rate 60`: moves the time of a stack that was started with --test-clock.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { moveClock, parseClockState, CLOCK_RATE_MAX, virtualNowMs } from "../lib/shared/clock.ts";
import { lockOwner } from "../lib/shared/file-lock.ts";
import { CliError, runCommand } from "./support/cli.ts";
import { requireDataOwner } from "./stack/data-dir.ts";
import { clockFile, replaceClock } from "./stack/test-clock.ts";

const OPTIONS = {
  advance: { type: "duration", help: "advance by this duration; the clock cannot go back" },
  rate: {
    type: "number",
    minimum: 0,
    maximum: CLOCK_RATE_MAX,
    help: "simulated seconds per real second; 1 is normal speed, 0 pauses",
  },
  "data-dir": { type: "string", default: ".holdfast", help: "data directory of the running server" },
} as const;

const USAGE = "npm run clock -- [options]: adjusts the test clock, or shows it if no option is given";

await runCommand("clock", USAGE, OPTIONS, async (options) => {
  const dataDir = resolve(options["data-dir"]);
  const isChange = options.advance !== undefined || options.rate !== undefined;
  if (isChange) requireDataOwner(dataDir);
  if (lockOwner(join(dataDir, "supervisor.lock"))?.note["testClock"] !== true) {
    throw new CliError(`no server is running with --test-clock on ${dataDir}`);
  }
  const path = clockFile(dataDir);
  const before = parseClockState(readFileSync(path, "utf8"));
  const realMs = Date.now();
  const after = moveClock(before, realMs, { advanceMs: options.advance, rate: options.rate });
  if (isChange) replaceClock(path, after);
  console.log(`${new Date(virtualNowMs(after, realMs)).toISOString()} at rate ${after.rate}`);
  return 0;
});
