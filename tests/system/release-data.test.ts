// Each archive was written by its release on a test clock, with throw-away secrets. It holds a data directory whose stack was
// killed with two clicks in the spool, a backup of that directory, and the API's responses from just before the kill.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

import { UsageFiles } from "../../lib/server/gateway/usage-files.ts";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { clockFile, replaceClock } from "../../scripts/stack/test-clock.ts";
import { openReceiver, resultStatuses } from "../helpers/product.ts";
import { findRemovedNames, RELEASES, SURFACE, unpack } from "../release/releases.ts";
import { recordedReferrers } from "../scripts/clicking.ts";
import { sizeForRun } from "../helpers/size.ts";

type Responses = Readonly<Record<string, object>>;

/** A local customer on a priced plan, with 70 packed entries and a webhook whose first attempt failed. */
interface Product {
  readonly serviceKey: string;
  readonly customer: string;
  readonly operatorResponses: Responses;
  readonly customerResponses: Responses;
  readonly serviceResponses: Readonly<Record<string, { usage?: object[] }>>;
  readonly webhook: { port: number; secret: string; id: string; body: string };
}

interface Recorded {
  readonly stoppedAtMs: number;
  readonly apiKey: string;
  readonly code: string;
  readonly runningJobId: string;
  readonly accounts: object;
  /** Jobs, reminders and billing events, by API path. */
  readonly responses: Responses;
  /** Only in release dd609f6e. `tests/release/billing.test.ts` checks the local customers of later releases. */
  readonly product?: Product;
  /** Only in release ff699ed6: a blocked short link, and a short link of a blocked account. */
  readonly blockedCodes?: readonly string[];
  /**
   * Only in release ff699ed6: a model call that ended while the database was unavailable, and a key of the call's
   * customer.
   */
  readonly spooledUsage?: { readonly apiKey: string; readonly usedUnits: number };
}

/**
 * For each archive, its Kinde customer's token limit and the clicks that have no referrer. Those clicks are HEAD
 * requests or clicks on a blocked link.
 */
const EXPECTED: Readonly<Record<string, { limitUnits: number; bareClicks: null[]; hasBackupMarker?: true }>> =
  {
    "89bf7d2": { limitUnits: 100_000, bareClicks: [] },
    dd609f6e: { limitUnits: 10_000, bareClicks: [null] },
    "5cf0195e": { limitUnits: 100_000, bareClicks: [null] },
    "6b028155": { limitUnits: 100_000, bareClicks: [null] },
    "99a81782": { limitUnits: 100_000, bareClicks: [null] },
    ff699ed6: { limitUnits: 100_000, bareClicks: [null, null] },
    ab7ad5e3: { limitUnits: 100_000, bareClicks: [null] },
    "148021f2": { limitUnits: 100_000, bareClicks: [null], hasBackupMarker: true },
    f5b9140a: { limitUnits: 100_000, bareClicks: [null], hasBackupMarker: true },
    b35cf7bc: { limitUnits: 100_000, bareClicks: [null], hasBackupMarker: true },
    "8d27c030": { limitUnits: 100_000, bareClicks: [null], hasBackupMarker: true },
    "598e9478": { limitUnits: 100_000, bareClicks: [null], hasBackupMarker: true },
    "83277f86": { limitUnits: 10_000, bareClicks: [null], hasBackupMarker: true },
    "45faa5c5": { limitUnits: 10_000, bareClicks: [null], hasBackupMarker: true },
  };
const SOURCES = ["backup", "data directory"];
const REFERRERS = ["recorded", "spooled-1", "spooled-2"].map((name) => `https://${name}.example.com/`);

function readArchive(commit: string, source: string): Recorded & { dataDir: string } {
  const folder = unpack(`${commit}-data.tar.gz`);
  const dataDir = join(folder, source === "backup" ? "restored" : "data");
  if (source === "backup") {
    const flags = [`--from=${join(folder, "backup")}`, `--data-dir=${dataDir}`];
    execFileSync(process.execPath, ["scripts/restore.ts", ...flags]);
  }
  return { ...(JSON.parse(readFileSync(join(folder, "recorded.json"), "utf8")) as Recorded), dataDir };
}

type Call = (path: string, key: string, body?: object, customer?: string) => Promise<unknown>;

async function expectProduct(call: Call, operatorKey: string, product: Product): Promise<void> {
  const { serviceKey, customer } = product;
  for (const [path, response] of Object.entries(product.operatorResponses))
    expect(await call(path, operatorKey)).toMatchObject(response);
  for (const [path, response] of Object.entries(product.customerResponses))
    expect(await call(path, serviceKey, undefined, customer)).toMatchObject(response);
  for (const [path, { usage = [], ...response }] of Object.entries(product.serviceResponses)) {
    const current = (await call(path, serviceKey)) as { usage?: object[] };
    expect(current).toMatchObject(response);
    // A customer's usage may now list more features than it did in that release.
    for (const feature of usage) expect(current.usage).toContainEqual(expect.objectContaining(feature));
  }
  const events = ["image-0", "new"].map((key) => ({
    key,
    customer,
    feature: "images",
    units: 3,
    metadata: { member: "u0" },
  }));
  const recorded = (await call("/usage/events", serviceKey, { events })) as Parameters<
    typeof resultStatuses
  >[0];
  expect(resultStatuses(recorded)).toEqual(["duplicate", "recorded"]);
  expect(await call("/usage/statement", serviceKey, undefined, customer)).toMatchObject({
    amount: "53.31",
    currency: "EUR",
  });
}

/** Scrapes the metrics, and returns each one's type and the labels of its first sample. */
async function readMetrics({ url, operatorKey }: TempStack): Promise<Record<string, string[]>> {
  const headers = { accept: "text/plain", authorization: `Bearer ${operatorKey}` };
  const text = await (await fetch(`${url}/api/metrics`, { headers })).text();
  const families = [...text.matchAll(/^# TYPE (\w+) (\w+)\n(.*)/gm)];
  return Object.fromEntries(
    families.map(([, name, type, sample]) => [name, [type, ...(sample!.match(/\w+(?==")/g) ?? [])]]),
  );
}

test.each(
  // Every release's data is opened. The short run alternates between the data directory and the backup.
  RELEASES.flatMap(({ commit }, index) =>
    sizeForRun([SOURCES[index % 2]!], SOURCES).map((source) => [source, commit] as const),
  ),
)(
  "a %s of %s opens intact and its pending work completes",
  { timeout: 10 * MINUTE_MS },
  async (source, commit) => {
    const archive = readArchive(commit, source);
    const { dataDir, stoppedAtMs, apiKey, code, runningJobId, accounts, responses, product } = archive;
    const { blockedCodes = [], spooledUsage } = archive;
    const { limitUnits, bareClicks, hasBackupMarker = false } = EXPECTED[commit]!;
    // Listen on the port that the archive's stored webhook endpoint points to.
    const receiver = await openReceiver(product?.webhook.port);
    // Freeze the clock `afterMs` after the time when the archived stack was killed, so that today's date and the
    // machine's speed do not matter.
    const setClock = (afterMs: number): void =>
      replaceClock(clockFile(dataDir), {
        anchorVirtualMs: stoppedAtMs + afterMs,
        anchorRealMs: Date.now(),
        rate: 0,
      });
    setClock(0);
    // Since release f5b9140a, an archive has customers on Kinde plans that the default catalogue lacks.
    const catalogue = join(dataDir, "../kinde-catalogue.json");
    const env = { KINDE_EMULATOR_CATALOGUE: existsSync(catalogue) ? catalogue : "" };
    const stack = await startTempStack(dataDir, { more: ["--test-clock"], env });
    onTestFinished(async () => {
      await stack.stop();
    });
    const call = async (path: string, key = apiKey, body?: object, customer?: string): Promise<unknown> => {
      const headers = {
        authorization: `Bearer ${key}`,
        "content-type": "application/json",
        ...(customer === undefined ? {} : { "holdfast-customer": customer }),
      };
      const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
      return await (await fetch(`${stack.url}/api/v1${path}`, { headers, ...post })).json();
    };

    expect(await call("/accounts", stack.operatorKey)).toMatchObject(accounts);
    for (const [path, response] of Object.entries(responses))
      expect(await call(path)).toMatchObject(response);
    if (product) await expectProduct(call, stack.operatorKey, product);
    expect(await call("/usage")).toMatchObject({
      usedUnits: 250,
      heldUnits: 100,
      freeUnits: limitUnits - 350,
    });
    expect((await recordedReferrers(stack.url, apiKey, REFERRERS)).toSorted()).toEqual([
      ...REFERRERS,
      ...bareClicks,
    ]);
    const click = await fetch(`${stack.url}/${code}`, { redirect: "manual" });
    expect(click.headers.get("location")).toBe("https://example.com/released");
    for (const blocked of blockedCodes)
      expect((await fetch(`${stack.url}/${blocked}`, { redirect: "manual" })).status).toBe(410);
    await expect.poll(() => new UsageFiles(join(dataDir, "spool")).jobIds()).toEqual([]);
    for (const { apiKey: key, usedUnits } of spooledUsage ? [spooledUsage] : [])
      expect(await call("/usage", key)).toMatchObject({ usedUnits, heldUnits: 0 });

    expect(await call("/jobs", apiKey, { key: "running", units: 100 })).toMatchObject({
      job: { id: runningJobId },
    });
    await call(`/jobs/${runningJobId}/settle`, apiKey, { outcome: "completed", usedUnits: 60, fence: 1 });
    expect(await call("/usage")).toMatchObject({ usedUnits: 310, heldUnits: 0 });

    setClock(30 * MINUTE_MS);
    await expect.poll(() => call("/reminders")).toMatchObject({ reminders: [{ status: "delivered" }] });
    const pending = product ? [product.webhook] : [];
    await expect
      .poll(() => receiver.requests)
      .toMatchObject(pending.map(({ id, body }) => ({ body, headers: { "webhook-id": id } })));
    for (const { secret } of pending)
      expect(receiver.events(secret)).toMatchObject([{ data: { threshold: 80, usedUnits: 210 } }]);
    // The cached limit has expired, so this admission reads the plan from the emulator's stored state. If that
    // read takes more than 1.5 seconds, the admission is refused with `limit_unknown`, and a client repeats it.
    await expect
      .poll(() => call("/jobs", apiKey, { key: "new", units: 1 }))
      .toMatchObject({ job: { status: "running" } });
    expect(await call("/usage")).toMatchObject({
      limit: { limitUnits, readAtMs: stoppedAtMs + 30 * MINUTE_MS },
    });

    const metrics = await readMetrics(stack);
    // Since release 148021f2, a backup leaves a marker in the data directory. A restore always does.
    expect("holdfast_last_backup_timestamp_seconds" in metrics).toBe(hasBackupMarker || source === "backup");
    for (const [name, shape] of Object.entries(SURFACE.metrics))
      expect.soft([name, findRemovedNames(shape.split(" "), metrics[name] ?? [])]).toEqual([name, []]);
  },
);
