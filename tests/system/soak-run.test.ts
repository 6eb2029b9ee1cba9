import { expect, test } from "vitest";
import { ROWS_PER_PACK } from "../../lib/local-convex/packs.ts";
import { lastLine, runScript } from "../scripts/run-script.ts";

test.skipIf(process.platform !== "linux")(
  "a short soak finishes with matching totals",
  { timeout: 5 * 60_000 },
  async () => {
    const run = await runScript(["scripts/dev/soak.ts", "--minutes", "0.25", "--json"]);
    expect(run).toMatchObject({ stderr: "", status: 0 });
    const { faults, answered } = JSON.parse(lastLine(run.stdout));
    expect(faults).toEqual([]);
    expect(answered).toMatchObject({ repeated: expect.any(Number), failed: 0, faults: [] });
    expect(answered.jobs).toBeGreaterThan(0);
    // The run must record enough entries for the engine to compress some of them into a pack.
    expect(answered.clicks).toBeGreaterThan(ROWS_PER_PACK);
  },
);
