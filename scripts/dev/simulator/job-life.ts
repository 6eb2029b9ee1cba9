import { runAdmission } from "../../../lib/rules/gate/admission-loop.ts";
import type { JobView } from "../../../lib/rules/gate/job-view.ts";
import type { RandomChoices } from "./chance.ts";
import type { JobReports } from "./judge/history.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

export interface Tenant {
  readonly name: string;
  readonly accountId: string;
  readonly keyHash: string;
  /** Set if `keyHash` is the service key. */
  readonly onBehalfOf?: string;
}

export interface JobRequest {
  readonly key: string;
  readonly attempt?: number;
  readonly units: number;
  readonly feature: string;
  readonly acceptUnits?: number;
  readonly leaseMs: number;
  readonly keepForMs?: number;
  readonly holds?: "typical";
  readonly wait?: { belowUnits: number; typicalUnits: number; willRetry: boolean };
  readonly parentJobId?: string;
  readonly metadata: { readonly member?: string };
}

export type GateResult = {
  readonly kind: string;
  readonly job?: JobView;
  readonly refusal?: { code: string; freeUnits?: number };
  readonly results?: readonly { status: string }[];
};
/** Requests an admission, refreshing the limit and retrying as the server does. Returns null if no response came. */
export function admit(
  world: SimulatedWorld,
  tenant: Tenant,
  request: JobRequest,
): Promise<GateResult | null> {
  return callGateWithLimitRefresh(world, tenant, "gate:admit", request);
}

export async function callGateWithLimitRefresh(
  { server, clock }: SimulatedWorld,
  tenant: Tenant,
  path: string,
  args: object,
): Promise<GateResult | null> {
  const account = server.as(tenant.keyHash, tenant.onBehalfOf);
  const result = await runAdmission<GateResult>({
    attempt: async () => (await account.mutation<GateResult>(path, args)) ?? { kind: "no_answer" },
    refresh: (refreshLease) => account.action("limits:refresh", { refreshLease }),
    sleep: (ms) => server.machine.sleep(ms),
    nowMs: () => clock.nowMs(),
  });
  return result.kind === "no_answer" ? null : result;
}

const ENDED = new Set(["lease_lost", "not_running"]);

/**
 * Simulates a worker running one job. The worker may die at any point, which the gate detects only when the lease
 * expires. If `startChildren` is given, the job is a run: it gets the job's id, and the job is never extended.
 */
export async function simulateJob(
  world: SimulatedWorld,
  tenant: Tenant,
  request: JobRequest,
  chance: RandomChoices,
  startChildren?: (parentJobId: string) => void,
): Promise<void> {
  const { server, checks } = world;
  const note = (text: string): void => world.trace.note(`${request.key} ${text}`);
  const admitted = await admit(world, tenant, request);
  note(`${admitted?.kind ?? "unanswered"} ${request.units}`);
  if (admitted?.kind === "refused" && request.parentJobId) world.coverage.add("refused children");
  if (admitted?.kind !== "admitted") return;
  if (admitted.job!.attempt !== request.attempt) {
    checkInvariant(admitted.job!.status === "completed", "only a completed job answers another attempt", () =>
      JSON.stringify([request, admitted]),
    );
    return world.coverage.add("attempts after a completion");
  }
  const account = server.as(tenant.keyHash, tenant.onBehalfOf);
  const { id: jobId, fence } = admitted.job!;
  checks.expectDurable("jobs", "_id", jobId);
  const reports: JobReports = { stepUnits: [], settledUnits: 0 };
  checks.history.jobs.set(jobId, reports);
  startChildren?.(jobId);
  let { heldUnits } = admitted.job!;
  let step = 0;
  let chargedUnits = 0;
  for (let left = chance.below(6); left > 0; left -= 1) {
    await server.machine.sleep(chance.below(chance.happens(0.2) ? request.leaseMs * 1.2 : 3_000));
    const act = chance.weighted({
      charge: 10,
      twice: 2,
      extend: startChildren ? 0 : 2,
      heartbeat: 2,
      die: 1,
    });
    if (act === "die") return note(`worker dies`);
    if (act === "extend" || act === "heartbeat") {
      const units = chance.between(1, request.units);
      const result =
        act === "extend"
          ? await callGateWithLimitRefresh(world, tenant, "gate:extend", { jobId, units, heldUnits, fence })
          : await account.mutation<GateResult>("gate:heartbeat", { jobId, fence });
      note(`${act} ${result?.kind ?? "unanswered"}`);
      if (result === null || ENDED.has(result.kind)) return;
      if (result.kind === "extended") {
        heldUnits += units;
        const { heldUnits: isHeld } = result.job!;
        checkInvariant(
          isHeld === heldUnits,
          "an extension retried after a lost response applies once",
          () => `${request.key}: ${isHeld} held, ${heldUnits} requested`,
        );
      }
      continue;
    }
    step += 1;
    // A parent leaves most of its hold to its children.
    const charge = { jobId, step, units: chance.below(request.units / (startChildren ? 5 : 1)), fence };
    reports.stepUnits.push(charge.units);
    const send = () =>
      account.mutation<GateResult & { chargedUnits: number; capped: boolean }>("gate:charge", charge);
    const results = act === "twice" ? await Promise.all([send(), send()]) : [await send()];
    const charged = results.filter((result) => result?.kind === "charged");
    note(`step ${step} ${results.map((result) => result?.kind ?? "unanswered").join(" ")}`);
    checkInvariant(
      results.every((result) => result?.kind !== "step_conflict"),
      "steps sent in order do not conflict",
      () => `${request.key}: ${JSON.stringify(results)}`,
    );
    if (charged.length === 0) return;
    const amounts = new Set(charged.map((result) => result!.chargedUnits));
    checkInvariant(amounts.size === 1, "a step is charged once, and retries are reported as duplicates", () =>
      JSON.stringify(results),
    );
    chargedUnits += charged[0]!.chargedUnits;
    const used = charged[0]!.job!.usedUnits;
    // Skip the check if a step exceeded the hold. That step settles the job, and the recorded usage can then be less
    // than the sum of the charges.
    if (charged.some((result) => result!.capped)) return;
    checkInvariant(
      used === chargedUnits,
      "a job's usage is the sum of its charges",
      () => `${request.key}: ${chargedUnits} charged, ${used} used`,
    );
  }
  const outcome = chance.weighted({ completed: 6, failed: 1, cancelled: 1, die: 1 });
  if (outcome === "die") return note(`worker dies`);
  const usedUnits = chance.below(Math.ceil(request.units * 1.2));
  reports.settledUnits = usedUnits;
  const settled = await account.mutation<GateResult>("gate:settle", { jobId, outcome, usedUnits });
  if (settled?.kind === "settled" && settled.job!.usedUnits > 0)
    checks.expectDurable("entries", "key", jobId);
  if (settled?.kind === "settled" && settled.job!.status === outcome) {
    const { usedUnits: paidUnits, overCapUnits } = settled.job!;
    checkInvariant(
      paidUnits + overCapUnits === Math.max(chargedUnits, usedUnits),
      "a settlement accounts for every unit",
      () => JSON.stringify(settled),
    );
  }
  note(`settle ${settled?.kind ?? "unanswered"} ${settled?.job?.status ?? ""}`);
}
