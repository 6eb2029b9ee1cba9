/** @module-tag slow */
import { beforeAll, expect, test } from "vitest";

import { MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { checkFinalState } from "../../../scripts/dev/simulator/final-checks.ts";
import { runOperatorAction } from "../../../scripts/dev/simulator/operator-steps.ts";
import { createSimulationState } from "../../../scripts/dev/simulator/scene.ts";
import { waitForIdleWorkers } from "../../../scripts/dev/simulator/drain.ts";
import { SimulatedWorld, type BuiltFunctions } from "../../../scripts/dev/simulator/world.ts";
import { builtFunctions, withInjectedBug } from "./functions.ts";

/* Workers start on a schedule, so one may be running at the moment the simulator checks the final state. */

let functions: BuiltFunctions;
beforeAll(async () => {
  functions = await builtFunctions();
});

const statusOf = (world: SimulatedWorld, name: string): unknown =>
  [...world.checks.mirror.rows("runs").values()].find((row) => row["name"] === name)?.["status"];

/** Runs `work` in a fresh world whose sweeper has just started. Returns the violation that `work` throws, or null. */
async function whileSweeping(
  deployed: BuiltFunctions,
  work: (scene: Awaited<ReturnType<typeof createSimulationState>>) => Promise<void>,
): Promise<Error | null> {
  const world = new SimulatedWorld(1, deployed);
  try {
    await world.run(async () => {
      const scene = await createSimulationState(world);
      await world.server.machine.sleep(MINUTE_MS);
      void runOperatorAction(world, "ops:sweep");
      while (statusOf(world, "sweeper") !== "running") await world.server.machine.sleep(0.2);
      await work(scene);
    });
    return world.violation;
  } finally {
    world.close();
  }
}

test("the final check waits for a run in progress, which must succeed", async () => {
  let status: unknown;
  const violation = await whileSweeping(functions, async (scene) => {
    expect(statusOf(scene.world, "sweeper")).toBe("running");
    await waitForIdleWorkers(scene.world);
    status = statusOf(scene.world, "sweeper");
    checkFinalState(scene);
  });
  expect(violation).toBeNull();
  expect(status).toBe("good");
});

test("a run that never finishes is detected, however often the next one starts", async () => {
  const endless = withInjectedBug(
    functions,
    "{ status, counts, lastFinishedAtMs: nowMs, ...good }",
    "{ counts }",
  );
  let waitedMs = 0;
  const violation = await whileSweeping(endless, async ({ world }) => {
    const beganMs = world.turns.elapsedMs;
    await waitForIdleWorkers(world).finally(() => (waitedMs = world.turns.elapsedMs - beganMs));
  });
  expect(violation).toMatchObject({ rule: "all runs eventually end" });
  expect(waitedMs).toBeLessThan(15 * SECOND_MS);
});
