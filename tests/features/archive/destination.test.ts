/** @module-tag slow */
import { appendFileSync, existsSync, mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import { handleApi } from "../../../lib/server/api/router.ts";
import { createRequestListener } from "../../../lib/server/http/fast-path.ts";
import { tryAcquireLock } from "../../../lib/shared/file-lock.ts";
import { ENGINE_FILE } from "../../../scripts/backup/files.ts";
import { clockFile, replaceClock } from "../../../scripts/stack/test-clock.ts";
import { PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { runScript } from "../../scripts/run-script.ts";
import { openArchive } from "./archive-world.ts";

test("holdfast archive follows a test clock, and deletes nothing if the folder is wrong", async () => {
  const { deps, backend, events, passDays, path, live } = await openArchive();
  for (const days of [1, 41]) {
    await events(1);
    await passDays(days);
  }
  const routes = [
    { matches: () => true, handle: (request: Parameters<typeof handleApi>[0]) => handleApi(request, deps) },
  ];
  const server = createServer(createRequestListener({ routes, siteUrl: undefined, headers: {} }));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());

  const dataDir = mkdtempSync(join(inject("runFolder"), "data-"));
  writeFileSync(join(dataDir, ENGINE_FILE), "");
  writeFileSync(join(dataDir, "operator-key"), PRODUCT_OPERATOR_KEY);
  replaceClock(clockFile(dataDir), { anchorVirtualMs: backend.nowMs(), anchorRealMs: 0, rate: 0 });
  const held = tryAcquireLock(join(dataDir, "supervisor.lock"), { testClock: true });
  if (held.kind === "taken") onTestFinished(() => held.lock.release());
  const place = [
    "--url",
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    "--data-dir",
    dataDir,
  ];
  const run = async (to: string, flags: string, env: Record<string, string> = {}) => {
    const { status, stdout, stderr } = await runScript(
      ["scripts/holdfast.mjs", "archive", ...place, "--to", to, ...flags.split(" ")],
      env,
    );
    return `${status} ${stdout}${stderr}`;
  };

  expect(await run(path, "--keep-days 41")).toMatch(/^0 .*1 deleted/);
  writeFileSync(join(path, "2020-01-01.ndjson.gz"), "");
  expect(await run(path, "--verify")).toMatch(/^1 .*2020-01-01.* not recorded/);
  const [file, typo, link] = [join(path, "2026-10-10.ndjson.gz"), `${path}-typo`, `${path}-link`];
  appendFileSync(file, "x");
  symlinkSync(dataDir, link);
  for (const [to, flags, outcome] of [
    [path, "--keep-days 40", /^1 .*has changed/],
    [typo, "--keep-days 40", /^1 .*is missing/],
    [join(link, "a", "b"), "--keep-days 40 --skip-last-file", /^2 .*outside the data directory/],
    [join(file, "a"), "--keep-days 40 --dry-run", /^1 .*ENOTDIR/],
  ] as const)
    expect(await run(to, flags)).toMatch(outcome);
  // Simulate a file system without hard links, such as exFAT.
  const noLinks = join(dataDir, "no-links.cjs");
  writeFileSync(
    noLinks,
    `require("node:fs").linkSync = () => { throw Object.assign(new Error("EPERM"), { syscall: "link" }); };
    require("node:module").syncBuiltinESMExports();`,
  );
  const env = { NODE_OPTIONS: `--require "${noLinks}"` };
  expect(await run(path, "--keep-days 40 --skip-last-file", env)).toMatch(/^1 .*hard links/);
  expect([(await live()).length, existsSync(typo)]).toEqual([1, false]);
  expect(await run(typo, "--keep-days 40 --skip-last-file")).toMatch(/^0 .*1 deleted/);
}, 120_000);
