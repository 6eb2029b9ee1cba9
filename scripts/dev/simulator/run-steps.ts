/** Simulates an agent's run: a parent job whose children start, charge, extend, die and settle concurrently. */
import type { RandomChoices } from "./chance.ts";
import { pickWorker, simulateTypicalCall } from "./hold-steps.ts";
import { type JobRequest, simulateJob, type Tenant } from "./job-life.ts";
import { hasReferenceBill } from "./judge/compare.ts";
import type { SimulatedAccount } from "./perform.ts";
import { pickMember } from "./pricing-steps.ts";
import { hasKeptAndTypicalHolds } from "./seeds.ts";
import { SERVICE_KEY_HASH } from "./server.ts";
import type { SimulatedWorld } from "./world.ts";

const CHILDREN_MAX = 8;

export async function simulateRun(
  world: SimulatedWorld,
  account: SimulatedAccount & { readonly externalId: string },
  request: JobRequest,
  chance: RandomChoices,
): Promise<void> {
  const service: Tenant = { ...account, keyHash: SERVICE_KEY_HASH, onBehalfOf: account.externalId };
  const isTypical = hasKeptAndTypicalHolds(world) && chance.happens(0.5);
  const child = async (parentJobId: string, key: string): Promise<void> => {
    const own = chance.fork(key);
    await world.server.machine.sleep(own.below(own.happens(0.2) ? request.leaseMs * 1.5 : 4_000));
    const units = own.between(1, Math.ceil(request.units / 2));
    const childRequest = {
      key,
      units,
      parentJobId,
      feature: request.feature,
      // The billing model assumes that a child counts in its parent's cap windows.
      metadata: hasReferenceBill(account) ? {} : pickMember(own),
      leaseMs: own.between(10, 60) * 1_000,
      ...(own.happens(0.3) && { acceptUnits: 1 }),
    };
    const simulate = isTypical && own.happens(0.7) ? simulateTypicalCall : pickWorker(world, own);
    await simulate(world, service, childRequest, own);
  };
  const keep = (jobId: string): Promise<unknown> =>
    world.server.as(service.keyHash, service.onBehalfOf).mutation("gate:createKey", {
      jobId,
      keyHashNew: `key of ${request.key}`,
      keepForMs: chance.fork("keep").below(200_000),
    });

  const started: Promise<unknown>[] = [];
  const run: JobRequest = isTypical ? { ...request, holds: "typical" } : request;
  await simulateJob(world, service, run, chance.fork("parent"), (parentJobId) => {
    if (chance.happens(0.3)) started.push(keep(parentJobId));
    for (let count = chance.between(1, CHILDREN_MAX); count > 0; count -= 1)
      started.push(child(parentJobId, `${request.key}-child-${count}`));
    // Handle a rejection now, because it can occur before the parent has finished.
    Promise.all(started).catch(() => undefined);
  });
  await Promise.all(started);
}
