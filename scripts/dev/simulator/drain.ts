import { MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { callSignedIn } from "./customer-steps.ts";
import { runOperatorAction } from "./operator-steps.ts";
import { checkReporter } from "./final-checks.ts";
import type { SimulationState } from "./perform.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

/**
 * The longest wait for webhooks. A webhook can be delayed by minutes, and after a crash its retries are two minutes
 * apart.
 */
const WEBHOOK_WAIT_MS_MAX = 15 * MINUTE_MS;
/**
 * How far to advance the clock to skip all delays. It exceeds every retry delay, and `FACT_FRESH_MS`, during which the
 * drift check trusts a newly stored plan.
 */
const DELAY_MS_MAX = 16 * MINUTE_MS;
/**
 * The longest that a worker's run may take. Without faults a run takes well under a second, and the next sweep starts
 * only after 15 seconds.
 */
const RUN_MS_MAX = 5 * SECOND_MS;
const RUN_POLL_MS = 10;
/**
 * The time between the two drift checks. They repair a plan only after two provider readings at least five minutes
 * apart.
 */
const DRIFT_APART_MS = 6 * MINUTE_MS;

/** Turns faults off, and runs the crons and every repair check until no work is pending. */
export async function drainPendingWork(scene: SimulationState): Promise<void> {
  const { world } = scene;
  const { machine } = world.server;
  world.stopFaults();
  for (let waitedMs = 0; world.webhookSender.inFlight > 0; waitedMs += SECOND_MS) {
    checkInvariant(
      waitedMs < WEBHOOK_WAIT_MS_MAX,
      "webhooks are eventually delivered",
      () => `${world.webhookSender.inFlight} are in flight`,
    );
    await machine.sleep(SECOND_MS);
  }
  await machine.sleep(2 * MINUTE_MS);
  await skipDelays(world, 2);
  await runOperatorAction(world, "drift:check");
  world.clock.step(DRIFT_APART_MS);
  await machine.sleep(30 * SECOND_MS);
  await runOperatorAction(world, "drift:check");
  for (const { customer, keyHash } of scene.actors) {
    if (customer !== null) await callSignedIn(world.server, customer, "limits:refreshNow");
    await world.server.as(keyHash).mutation("credits:ensure");
  }
  // Skip the delays again, because the repairs above may have scheduled more work.
  await skipDelays(world, 2);
  checkReporter(scene);
  await runOperatorAction(world, "ops:reconcile");
  await machine.sleep(2 * MINUTE_MS);
  await runOperatorAction(world, "ops:reconcile");
  await runOperatorAction(world, "ops:audit");
  // Wait for the reporter's next run. If a Stripe meter differs from the ledger, the reconciler leaves the fix to the
  // reporter.
  await machine.sleep(MINUTE_MS + 10 * SECOND_MS);
  await waitForIdleWorkers(world);
}

/**
 * Waits for a moment at which no worker is running, because crons can start one at any time. Faults are off, so a run
 * that exceeds `RUN_MS_MAX` is reported as stuck.
 */
export async function waitForIdleWorkers({ checks, clock, server }: SimulatedWorld): Promise<void> {
  for (;;) {
    const running = [...checks.mirror.rows("runs").values()].filter(({ status }) => status === "running");
    if (running.length === 0) return;
    for (const run of running) {
      checkInvariant(
        clock.nowMs() - (run["lastStartedAtMs"] as number) < RUN_MS_MAX,
        "all runs eventually end",
        () => JSON.stringify(run),
      );
    }
    await server.machine.sleep(RUN_POLL_MS);
  }
}

/** Advances the clock past every pending delay and lets the crons run, `rounds` times. */
async function skipDelays({ clock, server }: SimulatedWorld, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    clock.step(DELAY_MS_MAX);
    await server.machine.sleep(MINUTE_MS + 10 * SECOND_MS);
  }
}
