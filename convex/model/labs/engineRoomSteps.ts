import { type Infer, v } from "convex/values";
import { applyNaively } from "../../../lib/rules/inbox/naive";
import { must } from "../../../lib/shared/assert";
import { SECOND_MS } from "../../../lib/shared/durations";
import { sha256Hex } from "../../../lib/shared/sha256";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import type { ActionCtx, MutationCtx, QueryCtx } from "../../_generated/server";
import { planAndBalance } from "./engineRoomState";
import { type planAndBalanceValidator, scenarioStepFields } from "../../tables/inboxValidators";
import { attemptEvent } from "../inbox/worker";

/**
 * A step polls at this interval while another worker holds its event. It waits up to 40 seconds, which is longer than a
 * lease.
 */
const POLL_MS = 100;
const POLLS_MAX = (40 * SECOND_MS) / POLL_MS;

export const scriptedDeliveryValidator = v.object({ ...scenarioStepFields, payload: v.string() });
export type ScriptedDelivery = Infer<typeof scriptedDeliveryValidator>;

export const deliveryResultValidator = v.object({
  inboxEventId: v.id("inboxEvents"),
  isCopy: v.boolean(),
  /** The fence of the claim. Null if the event needs no processing, or another worker has claimed it. */
  fence: v.union(v.number(), v.null()),
});
type Delivered = Infer<typeof deliveryResultValidator>;

export async function runScenarioStep(
  ctx: ActionCtx,
  runId: Id<"engineRoomRuns">,
  { payload, stops }: ScriptedDelivery,
): Promise<void> {
  const payloadHash = await sha256Hex(payload);
  const delivery = { runId, payload, payloadHash };
  const delivered: Delivered = await ctx.runMutation(internal.engineRoomSteps.deliver, delivery);
  const { inboxEventId, isCopy, fence } = delivered;
  if (stops) {
    await stopHalfWay(ctx, runId, {
      inboxEventId,
      isCopy,
      fence: must(fence, "the first delivery was not claimed"),
    });
    return;
  }
  if (fence !== null) await attemptEvent(ctx, { inboxEventId, fence });
  for (let polls = 0; polls < POLLS_MAX; polls += 1) {
    const done: boolean = await ctx.runMutation(internal.engineRoomSteps.record, {
      runId,
      inboxEventId,
      isCopy,
      hasClaimed: fence !== null,
    });
    if (done) return;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new Error("another worker did not release its lease on the event");
}

/** Simulates a worker that crashes after writing the first effects, so that its transaction is rolled back. */
async function stopHalfWay(
  ctx: ActionCtx,
  runId: Id<"engineRoomRuns">,
  { inboxEventId, isCopy, fence }: Delivered & { fence: number },
): Promise<void> {
  try {
    await ctx.runMutation(internal.engineRoomSteps.applyHalf, { inboxEventId, fence });
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    const stopped = { inboxEventId, fence, error: message };
    await ctx.runMutation(internal.engineRoomSteps.recordStop, { runId, isCopy, ...stopped });
    return;
  }
  throw new Error("the simulated crash did not happen");
}

export async function recordStep(
  ctx: MutationCtx,
  runId: Id<"engineRoomRuns">,
  { status, result, error }: Doc<"inboxEvents">,
  delivery: { isCopy: boolean; hasClaimed: boolean },
): Promise<void> {
  const run = await loadRun(ctx, runId);
  const step = must(run.script[run.steps.length], "the scenario has no such delivery");
  const naive = applyNaiveHandler(run, step);
  const pipeline = await planAndBalance(ctx, run);
  const done = { ...step, naive, pipeline, ...delivery, status, result, error };
  await ctx.db.patch(runId, { naive, steps: [...run.steps, done] });
}

function applyNaiveHandler(
  { naive, planKey, upgradeUnits, start: { planKey: freePlanKey } }: Doc<"engineRoomRuns">,
  step: Parameters<typeof applyNaively>[1],
): Infer<typeof planAndBalanceValidator> {
  const plan = naive.planKey === planKey ? "pro" : "free";
  const after = applyNaively({ plan, balance: naive.balanceUnits }, step, upgradeUnits);
  return { planKey: after.plan === "pro" ? planKey : freePlanKey, balanceUnits: after.balance };
}

export async function loadRun(ctx: Pick<QueryCtx, "db">, runId: Id<"engineRoomRuns">) {
  return must(await ctx.db.get(runId), `Engine Room run ${runId} is gone`);
}

export async function loadEvent(ctx: Pick<QueryCtx, "db">, inboxEventId: Id<"inboxEvents">) {
  return must(await ctx.db.get(inboxEventId), `event ${inboxEventId} is missing`);
}
