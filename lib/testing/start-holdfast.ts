// The entry point of `holdfast/testing`. The build bundles it, because Node and test runners do not compile packages.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildFunctions, type FunctionsBuild } from "../local-convex/bundle.ts";
import { ManualClock } from "../local-convex/clock.ts";
import { createEngine, type Engine } from "../local-convex/engine.ts";
import { startServer } from "../local-convex/server.ts";
import { createCall } from "../sdk/api.ts";
import { requireInteger } from "../sdk/errors.ts";
import { createOperatorKey } from "../server/auth/api-keys.ts";
import { Drain } from "../server/drain.ts";
import { GATEWAY_PREFIX } from "../server/gateway/handler.ts";
import { gatewaySettingsOf } from "../server/gateway/settings.ts";
import { createWebServer } from "../server/http/node-http.ts";
import { logLine, processDeps } from "../server/process-deps.ts";
import { MINUTE_MS } from "../shared/durations.ts";
import { serveStripe } from "../stripe-emulator/server.ts";
import type { TestHoldfast, TestHoldfastOptions, TestStripe } from "./public.d.ts";
import { testFrontDoor } from "./front-door.ts";
import { advanceWithStripe, connectTestStripe, refuseRealStripe } from "./stripe.ts";

/** This file and its bundle are both two folders below the package's root. */
const FUNCTIONS_DIR = join(import.meta.dirname, "../../convex");
const HOST = "127.0.0.1";
/** Links can be managed, but their redirects are not served. */
const SHORT_URL = "https://links.invalid";
/** A month has 170,000 runs of the most frequent worker, so a long advance jumps and workers catch up. */
const JUMPS_MAX = 8;
/** The end of an advance runs in full, so that workers that wake each other finish what the last jump started. */
const EXACT_MS = 5 * MINUTE_MS;

let build: Promise<FunctionsBuild> | undefined;

export function startHoldfast(
  options: TestHoldfastOptions & { stripe: true },
): Promise<TestHoldfast & { stripe: TestStripe }>;
export function startHoldfast(options?: TestHoldfastOptions): Promise<TestHoldfast>;
export async function startHoldfast(options: TestHoldfastOptions = {}): Promise<TestHoldfast> {
  const { startMs = Date.now(), stripe: hasStripe = false } = options;
  const env = { ...options.env };
  requireInteger("startMs", startMs);
  if (typeof hasStripe !== "boolean") throw new TypeError("stripe must be true or false");
  if (hasStripe) refuseRealStripe(env);
  const settings = gatewaySettingsOf(env);
  const [problem] = Object.entries(settings.problems);
  if (problem !== undefined) throw new TypeError(`env.${problem.join(" ")}`);

  const cleanups: (() => unknown)[] = [];
  const close = async (): Promise<void> => {
    while (cleanups.length > 0) await cleanups.pop()?.();
  };
  try {
    const folder = mkdtempSync(join(tmpdir(), "holdfast-testing-"));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    const clock = new ManualClock(startMs);
    const stripe = hasStripe ? await serveStripe(() => clock.nowMs()) : undefined;
    cleanups.push(() => stripe?.close());
    Object.assign(env, stripe?.env);
    const serverSecret = randomBytes(32).toString("base64url");
    const operator = createOperatorKey();
    const engine = await createEngine({
      dataFile: join(folder, "data.sqlite"),
      functionsDir: FUNCTIONS_DIR,
      build: await (build ??= buildFunctions(FUNCTIONS_DIR)),
      env: {
        HOLDFAST_SHORT_URL: SHORT_URL,
        ...env,
        HOLDFAST_SERVER_SECRETS: serverSecret,
        HOLDFAST_OPERATOR_KEY_HASH: operator.keyHash,
      },
      clock,
      onReport: (source, message) => logLine({ event: "engine_report", source, message }),
    });
    cleanups.push(() => engine.close());
    const engineServer = await startServer(engine, { host: HOST, port: 0 });
    cleanups.push(() => engineServer.close());

    const deps = processDeps({
      ...env,
      NODE_ENV: "test",
      CONVEX_URL: `http://${HOST}:${engineServer.port}`,
      HOLDFAST_SERVER_SECRET: serverSecret,
    });
    const drain = new Drain();
    const server = createWebServer(testFrontDoor(deps, settings, drain, env));
    await once(server.listen(0, HOST), "listening");
    cleanups.push(
      () => server.close().closeAllConnections(),
      () => drain.run(0),
    );
    const baseUrl = `http://${HOST}:${(server.address() as AddressInfo).port}`;

    const call = createCall({ baseUrl, apiKey: operator.secret });
    const { secret: apiKey } = await call("createServiceKey", { name: "Tests" });
    let advanced: Promise<unknown> = Promise.resolve();
    const move = (ms: number): Promise<void> => advance(engine, clock, ms);
    const advanceMs = async (ms: number): Promise<void> => {
      requireInteger("ms", ms);
      // One at a time: concurrent tests would otherwise move the clock past each other's target.
      const done = advanced.then(() => (stripe ? advanceWithStripe(stripe, baseUrl, move, ms) : move(ms)));
      advanced = Promise.allSettled([done]);
      await done;
    };
    return {
      baseUrl,
      gatewayUrl: baseUrl + GATEWAY_PREFIX,
      apiKey,
      operatorKey: operator.secret,
      nowMs: () => clock.nowMs(),
      advanceMs,
      ...(stripe && { stripe: connectTestStripe(stripe, createCall({ baseUrl, apiKey }), advanceMs) }),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

async function advance(engine: Engine, clock: ManualClock, ms: number): Promise<void> {
  const targetMs = clock.nowMs() + ms;
  const exactFromMs = targetMs - EXACT_MS;
  const jumpMs = Math.max(EXACT_MS, Math.ceil(ms / JUMPS_MAX));
  while (clock.nowMs() < exactFromMs) {
    await engine.settled();
    clock.setMs(Math.min(clock.nowMs() + jumpMs, exactFromMs));
  }
  await engine.advance(clock, targetMs - clock.nowMs());
}
