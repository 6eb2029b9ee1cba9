// Creates the demo's database in this process, on a clock that starts three months ago.
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ManualClock } from "../../lib/local-convex/clock.ts";
import { createCall } from "../../lib/sdk/api.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../lib/shared/durations.ts";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { startInstance } from "../../lib/testing/instance.ts";
import { ENGINE_FILE } from "../backup/files.ts";
import { demoFolder } from "./guards.ts";
import { HISTORY_DAYS, createSampleHistory } from "./history.ts";
import { demoModelSettings, PACKS, PAID_PLANS } from "./sample-business.ts";
import { linksPendingFile, replaceFile, serviceKeyFile, stripeFile } from "./state.ts";

/**
 * Creates the demo's data. The database is moved into the data directory last, so if seeding is interrupted, the next
 * start repeats it from the beginning.
 */
export async function seedDemoData(
  dataDir: string,
  ports: { stripe: number; model: number },
  nowMs: number,
  signal: AbortSignal,
): Promise<void> {
  const draft = join(demoFolder(dataDir), "draft");
  const dropDraft = (): void => rmSync(draft, { recursive: true, force: true });
  dropDraft();
  mkdirSync(draft);
  const cleanups: (() => unknown)[] = [dropDraft];
  try {
    // End two hours ago, because reconciliation verifies only usage that was sent over an hour ago.
    const endMs = nowMs - (nowMs % MINUTE_MS) - 2 * HOUR_MS;
    const clock = new ManualClock(endMs - HISTORY_DAYS * DAY_MS);
    const payments = await serveStripe(() => clock.nowMs(), { port: ports.stripe });
    cleanups.push(payments.close);
    const { engine, baseUrl, operatorKey } = await startInstance(draft, clock, payments.env, cleanups);
    const operator = createCall({ baseUrl, apiKey: operatorKey });
    const { secret: serviceKey } = await operator("createServiceKey", { name: "Demo" });
    const service = createCall({ baseUrl, apiKey: serviceKey });
    const jumpTo = async (atMs: number): Promise<void> => {
      await engine.settled();
      signal.throwIfAborted();
      clock.setMs(Math.max(atMs, clock.nowMs()));
      await engine.settled();
    };
    await operator("putModel", demoModelSettings(ports.model));
    await createSampleHistory(
      { baseUrl, serviceKey, operator, service, payments, jumpTo, nowMs: () => clock.nowMs() },
      endMs,
    );
    await operator("updateHostedPage", {
      name: "Demo AI",
      logo: null,
      returnUrl: null,
      plans: [...PAID_PLANS],
      packs: PACKS.map(({ key }) => key),
      offersAutoTopUp: true,
      breakdownBy: "kind",
    });
    await jumpTo(nowMs);
    await operator("reconcile", {});
    await engine.settled();

    await engine.backUp(join(draft, ENGINE_FILE));
    replaceFile(stripeFile(dataDir), payments.snapshot());
    replaceFile(serviceKeyFile(dataDir), `${serviceKey}\n`);
    replaceFile(linksPendingFile(dataDir), "");
    renameSync(join(draft, ENGINE_FILE), join(dataDir, ENGINE_FILE));
  } finally {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  }
}
