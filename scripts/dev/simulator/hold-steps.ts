/** Simulates jobs that are kept for a provider's webhook, and model calls on typical holds. */
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import type { RandomChoices } from "./chance.ts";
import {
  admit,
  callGateWithLimitRefresh,
  type GateResult,
  type JobRequest,
  simulateJob,
  type Tenant,
} from "./job-life.ts";
import { hasAttempts, hasKeptAndTypicalHolds } from "./seeds.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

/** Longer than any lease, and short enough for every hold to end before the final checks. */
const KEEP_MS_MAX = 6 * MINUTE_MS;

type Worker = (
  world: SimulatedWorld,
  tenant: Tenant,
  request: JobRequest,
  chance: RandomChoices,
) => Promise<void>;

export function pickWorker(world: SimulatedWorld, chance: RandomChoices): Worker {
  if (hasAttempts(world) && chance.happens(0.3)) return simulateDeliveries;
  return hasKeptAndTypicalHolds(world) && chance.happens(0.2) ? simulateKeptJob : simulateJob;
}

/** A queue delivers one message several times, whatever became of the earlier deliveries, and not always in order. */
const simulateDeliveries: Worker = async (world, tenant, request, chance) => {
  world.coverage.add("retried keys");
  const deliver = async (attempt: number): Promise<void> => {
    const own = chance.fork(`attempt ${attempt}`);
    await world.server.machine.sleep(own.below(attempt * (own.happens(0.2) ? request.leaseMs : 6_000)));
    await simulateJob(world, tenant, { ...request, attempt }, own);
  };
  await Promise.all(Array.from({ length: chance.between(2, 4) }, (_, index) => deliver(index + 1)));
};

/** Holds units without heartbeats. The webhook comes once, twice, too late or never. */
const simulateKeptJob: Worker = async (world, tenant, request, chance) => {
  const keepForMs = chance.between(1, KEEP_MS_MAX);
  const job = await start(world, tenant, { ...request, keepForMs });
  // A repeat of the request without `keepForMs` can arrive first.
  if (job?.keptUntilMs === undefined) return;
  world.coverage.add("kept jobs");
  if (chance.happens(0.3))
    await world.server
      .as(tenant.keyHash, tenant.onBehalfOf)
      .mutation("gate:heartbeat", { jobId: job.id, fence: job.fence });
  const usedUnits = chance.below(Math.ceil(job.heldUnits * 1.2));
  await world.server.machine.sleep(chance.below(keepForMs * 1.3));
  for (let deliveries = chance.pick([0, 1, 1, 1, 2]); deliveries > 0; deliveries -= 1) {
    const ended = await settle(world, tenant, job, usedUnits);
    if (ended === undefined) continue;
    const ageMs = ended.endedAtMs! - ended.startedAtMs;
    if (ended.status === "completed" && ageMs > request.leaseMs)
      world.coverage.add("settlements after a lease");
    if (ended.status !== "expired") continue;
    world.coverage.add("late settlements");
    checkInvariant(ageMs >= keepForMs, "a kept job does not expire early", () => JSON.stringify(ended));
  }
};

/** A model call that can use up to its full hold. Like the SDK, it extends its hold as far as it can, and then settles. */
export const simulateTypicalCall: Worker = async (world, tenant, request, chance) => {
  const typicalUnits = request.units;
  const units = typicalUnits * chance.between(1, 12);
  const sent = { ...request, units, wait: { belowUnits: units, typicalUnits, willRetry: true } };
  const job = await start(world, tenant, sent);
  if (job === undefined) return;
  world.coverage.add("typical holds");
  const { id: jobId, heldUnits, fence } = job;
  checkInvariant(
    job.holds === "typical" && heldUnits <= Math.max(typicalUnits, Math.ceil(units / 8)),
    "a typical hold is the typical cost, or an eighth of the full hold",
    () => JSON.stringify([sent, job]),
  );
  const repeat = chance.happens(0.3) ? await admit(world, tenant, sent) : null;
  checkInvariant(repeat?.refusal?.code !== "key_conflict", "a typical hold can be retried", () =>
    JSON.stringify(repeat),
  );
  await world.server.machine.sleep(chance.below(3_000));
  const usedUnits = chance.between(1, chance.happens(0.4) ? units : typicalUnits);
  if (usedUnits > heldUnits) {
    world.coverage.add("exceeded typical holds");
    const extend = (added: number): Promise<GateResult | null> =>
      callGateWithLimitRefresh(world, tenant, "gate:extend", { jobId, units: added, heldUnits, fence });
    const freeUnits = (await extend(usedUnits - heldUnits))?.refusal?.freeUnits;
    if (freeUnits) await extend(freeUnits);
  }
  await settle(world, tenant, job, usedUnits);
};

async function start(
  world: SimulatedWorld,
  tenant: Tenant,
  request: JobRequest,
): Promise<JobView | undefined> {
  const result = await admit(world, tenant, request);
  world.trace.note(`${request.key} ${result?.kind ?? "unanswered"} ${request.units}`);
  if (result?.job === undefined) return undefined;
  world.checks.expectDurable("jobs", "_id", result.job.id);
  world.checks.history.jobs.set(result.job.id, { stepUnits: [], settledUnits: 0 });
  return result.job;
}

async function settle(
  { server, checks, trace }: SimulatedWorld,
  tenant: Tenant,
  { id: jobId, key }: JobView,
  usedUnits: number,
): Promise<JobView | undefined> {
  checks.history.jobs.get(jobId)!.settledUnits = usedUnits;
  const result = await server
    .as(tenant.keyHash, tenant.onBehalfOf)
    .mutation<GateResult>("gate:settle", { jobId, outcome: "completed", usedUnits });
  const job = result?.job;
  trace.note(`${key} settle ${job?.status ?? "unanswered"}`);
  if (job === undefined) return undefined;
  if (job.usedUnits > 0) checks.expectDurable("entries", "key", jobId);
  checkInvariant(
    job.usedUnits + job.overCapUnits + job.lateUnits === usedUnits,
    "a settlement accounts for every unit",
    () => JSON.stringify(job),
  );
  return job;
}
