// The archive was written by 89bf7d2 on a test clock, with throw-away secrets. It holds a data directory whose stack was
// killed with two clicks in the spool, a backup of that directory, and the API's responses from just before the kill.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { clockFile, replaceClock } from "../../scripts/stack/test-clock.ts";
import { recordedReferrers } from "../scripts/clicking.ts";

interface Recorded {
  readonly stoppedAtMs: number;
  readonly apiKey: string;
  readonly code: string;
  readonly runningJobId: string;
  readonly accounts: object;
  /** Jobs, reminders and billing events, by API path. */
  readonly responses: Readonly<Record<string, object>>;
}

const ARCHIVE = join(import.meta.dirname, "../release/89bf7d2-data.tar.gz");
const REFERRERS = ["recorded", "spooled-1", "spooled-2"].map((name) => `https://${name}.example.com/`);

async function unpack(source: string): Promise<Recorded & { dataDir: string }> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-release-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  execFileSync("tar", ["-xzf", ARCHIVE, "-C", folder]);
  const dataDir = join(folder, source === "backup" ? "restored" : "data");
  if (source === "backup") {
    const flags = [`--from=${join(folder, "backup")}`, `--data-dir=${dataDir}`];
    execFileSync(process.execPath, ["--import", "tsx", "scripts/restore.ts", ...flags]);
  }
  return { ...(JSON.parse(readFileSync(join(folder, "recorded.json"), "utf8")) as Recorded), dataDir };
}

test.each(["data directory", "backup"])(
  "a %s of 89bf7d2 opens whole and its pending work completes",
  { timeout: 10 * MINUTE_MS },
  async (source) => {
    const { dataDir, stoppedAtMs, apiKey, code, runningJobId, accounts, responses } = await unpack(source);
    // The clock resumes at the kill and stands still, so today's date and the machine's speed do not matter.
    const setClock = (afterMs: number): void =>
      replaceClock(clockFile(dataDir), {
        anchorVirtualMs: stoppedAtMs + afterMs,
        anchorRealMs: Date.now(),
        rate: 0,
      });
    setClock(0);
    const stack = await startTempStack(dataDir, { more: ["--test-clock"] });
    onTestFinished(async () => void (await stack.stop()));
    const call = async (path: string, key = apiKey, body?: object): Promise<unknown> => {
      const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
      const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
      return await (await fetch(`${stack.url}/api/v1${path}`, { headers, ...post })).json();
    };

    expect(await call("/accounts", stack.operatorKey)).toMatchObject(accounts);
    for (const [path, response] of Object.entries(responses))
      expect(await call(path)).toMatchObject(response);
    expect(await call("/usage")).toMatchObject({ usedUnits: 250, heldUnits: 100, freeUnits: 99_650 });
    expect((await recordedReferrers(stack.url, apiKey, REFERRERS)).toSorted()).toEqual(REFERRERS);
    const click = await fetch(`${stack.url}/${code}`, { redirect: "manual" });
    expect(click.headers.get("location")).toBe("https://example.com/released");

    expect(await call("/jobs", apiKey, { key: "running", units: 100 })).toMatchObject({
      job: { id: runningJobId },
    });
    await call(`/jobs/${runningJobId}/settle`, apiKey, { outcome: "completed", usedUnits: 60, fence: 1 });
    expect(await call("/usage")).toMatchObject({ usedUnits: 310, heldUnits: 0 });

    setClock(30 * MINUTE_MS);
    await expect.poll(() => call("/reminders")).toMatchObject({ reminders: [{ status: "delivered" }] });
    // The cached limit has expired, so this admission reads the plan from the emulator's stored state.
    expect(await call("/jobs", apiKey, { key: "new", units: 1 })).toMatchObject({
      job: { status: "running" },
    });
    expect(await call("/usage")).toMatchObject({
      limit: { limitUnits: 100_000, readAtMs: stoppedAtMs + 30 * MINUTE_MS },
    });
  },
);
