import { appendFileSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, inject, onTestFinished, test } from "vitest";
import { ArchiveFolder } from "../../../lib/rules/archive/folder.ts";
import { growthSteps } from "../../../lib/doctor/growth.ts";
import { handleApi } from "../../../lib/server/api/router.ts";
import { createRequestListener } from "../../../lib/server/http/fast-path.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { dayName } from "../../../lib/shared/instant.ts";
import { PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { runScript } from "../../scripts/run-script.ts";
import { openArchive } from "./archive-world.ts";

test(
  "holdfast archive moves a day to its file, verifies the file, and reports why a run stops",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const startMs = Date.now() - 42 * DAY_MS;
    const { deps, events, passDays, path, live, expectWhole } = await openArchive({ startMs });
    await events(250);
    await passDays(42);
    const handle = (request: Parameters<typeof handleApi>[0]) => handleApi(request, deps);
    const server = createServer(
      createRequestListener({ routes: [{ matches: () => true, handle }], siteUrl: undefined, headers: {} }),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void server.close());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const expectRun = async (flags: string, status: number, text: string, to = path) => {
      const args = ["scripts/holdfast.mjs", "archive", "--url", url, "--to", to, ...flags.split(" ")];
      const run = await runScript(args, { HOLDFAST_OPERATOR_KEY: PRODUCT_OPERATOR_KEY });
      expect([run.status, run.stdout + run.stderr]).toEqual([status, expect.stringContaining(text)]);
    };
    const name = `${dayName(startMs)}.ndjson.gz`;
    writeFileSync(join(path, `${name}.partial`), "left by a kill");

    await expectRun("--keep-days 39", 2, "40");
    await expectRun("--keep-days 40 --dry-run", 0, "250 to archive");
    await expectRun("--keep-days 40", 1, "(ENOTDIR", join(path, `${name}.partial`, "below"));
    const lock = await new ArchiveFolder(path).lock();
    await expectRun("--keep-days 40", 1, "another run");
    lock.release();
    expect(await live()).toHaveLength(250);
    await expectRun("--keep-days 40", 0, "250 deleted");
    expect([await live(), readdirSync(path)]).toEqual([[], [name]]);
    await expectWhole();
    await expectRun("--verify", 0, "1 of 1");
    appendFileSync(join(path, name), "x");
    await expectRun("--verify", 1, "has changed");
  },
);

test("the doctor's growth per day leaves out freed pages", async () => {
  const file = join(inject("runFolder"), "growth.sqlite");
  new Database(file)
    .exec("CREATE TABLE a AS SELECT zeroblob(4e6); CREATE TABLE b AS SELECT zeroblob(2e6); DROP TABLE b")
    .close();
  expect(await growthSteps(file, 0, 2 * DAY_MS)).toMatchObject([
    { detail: expect.stringContaining("2.0 MB a day") },
  ]);
  expect(await growthSteps(file, 0, DAY_MS / 2)).toEqual([]);
});
