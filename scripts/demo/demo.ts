// `--demo`: runs the scripted model, the Stripe emulator and the tour in the supervisor's process.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { stop as stopBundler } from "esbuild";
import { fileClock } from "../../lib/shared/clock.ts";
import type { StripeServer } from "../../lib/emulators/stripe/server.ts";
import { ENGINE_FILE } from "../backup/files.ts";
import type { DemoHooks, RunningStack, SupervisorOptions } from "../stack/options.ts";
import { requireSqlite } from "../stack/preflight.ts";
import { clockFile, prepareClock } from "../stack/test-clock.ts";
import { ROOT } from "../support/root.ts";
import { claimDataDir, maskedModelVariables, refuseRealSettings } from "./guards.ts";
import { connectToDemo, keepDeliveringStripeEvents } from "./live.ts";
import { respondToChat } from "./model.ts";
import { KINDE_PLANS, MODEL, demoModelSettings } from "./sample-business.ts";
import { seedDemoData } from "./seed.ts";
import { gatewayErrorResponse, type Routes, serveRoutes } from "./server.ts";
import { choosePort, startSavedStripeEmulator } from "./state.ts";
import { applyEvents } from "./time.ts";
import { createTour } from "./tour.ts";
import { addDemoUser } from "./user.ts";

/** Throws CliError if the settings or the data directory belong to a real installation. */
export function createDemo(options: SupervisorOptions): DemoHooks {
  const { dataDir } = options;
  refuseRealSettings(options, process.env);
  claimDataDir(dataDir);
  Object.assign(process.env, maskedModelVariables(ROOT));
  if (!process.env["KINDE_EMULATOR_CATALOGUE"])
    process.env["HOLDFAST_KINDE_PLANS"] ||= JSON.stringify(KINDE_PLANS);
  process.env["HOLDFAST_COUNTRY_HEADER"] ||= "CF-IPCountry";
  const nowMs = (): number => fileClock(clockFile(dataDir)).nowMs();
  const cleanups: (() => unknown)[] = [];
  const routes: Routes = new Map();
  let turn = 0;
  routes.set("/v1/chat/completions", (body) => respondToChat(body, turn++, nowMs()));
  const tourPath = `/tour/${randomBytes(24).toString("hex")}`;
  routes.set(tourPath, () => gatewayErrorResponse(503, "The demo is starting. Try again in a few seconds."));
  let prepared: { payments: StripeServer; modelPort: number; signal: AbortSignal };

  return {
    async prepare(signal) {
      requireSqlite();
      prepareClock(dataDir, true, Date.now());
      const model = await choosePort(dataDir, "model");
      cleanups.push(await serveRoutes(model, routes));
      const stripe = await choosePort(dataDir, "stripe");
      if (!existsSync(join(dataDir, ENGINE_FILE)))
        await seedDemoData(dataDir, { model, stripe }, nowMs(), signal);
      const payments = await startSavedStripeEmulator(dataDir, stripe, nowMs);
      cleanups.push(payments.close);
      // The stack's processes inherit this environment.
      Object.assign(process.env, payments.env, { HOLDFAST_DEMO_URL: `http://127.0.0.1:${model}${tourPath}` });
      prepared = { payments, modelPort: model, signal };
    },
    async open(running) {
      // In a checkout, seeding starts the bundler's process, which would keep its memory for as long as the demo runs.
      await stopBundler();
      const { payments, modelPort, signal } = prepared;
      const world = await connectToDemo(dataDir, running, payments);
      await world.operator("putModel", demoModelSettings(modelPort));
      if (!options.apiOnly) await addDemoUser(dataDir, running, world);
      payments.afterPageAction(() => applyEvents(world));
      routes.set(tourPath, createTour(world, running));
      void keepDeliveringStripeEvents(world, signal);
      return welcome(options, running, world.serviceKey);
    },
    async close() {
      for (const cleanup of cleanups) await cleanup();
    },
  };
}

/**
 * Builds the demo's welcome text. Unlike a real server, the demo prints its keys: they unlock only simulated local
 * data.
 */
function welcome(
  { dataDir, apiOnly }: SupervisorOptions,
  { kinde, secrets }: RunningStack,
  serviceKey: string,
): string {
  return [
    "",
    "Holdfast runs. This is the demo: its data, model and payments are simulated.",
    ...(apiOnly ? [] : [`  start here    ${kinde.siteUrl}/ops/demo`]),
    `  API           ${kinde.siteUrl}/api/v1`,
    `  gateway       ${kinde.siteUrl}/api/gateway/v1, model ${MODEL}`,
    `  operator key  ${secrets.operatorKey}`,
    `  service key   ${serviceKey}`,
    `  data          ${dataDir}, with the files operator-key and service-key`,
    "  Press Ctrl-C to stop. To reset the demo, delete its data directory.",
    "",
  ].join("\n");
}
