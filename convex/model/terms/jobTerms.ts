import { cycleByName } from "../../../lib/billing/cycle";
import { cyclesBetween } from "../../../lib/business/months";
import { periodsOfJob } from "../../../lib/pricing/job-plan";
import type { Period } from "../../../lib/pricing/timeline";
import type { Doc } from "../../_generated/dataModel";
import { allowanceAfterMove, allowanceIn } from "./allowance";
import { termsTimeline } from "./history";
import type { AccountReader } from "./reader";
import { currentPurchase, readTerms, type Terms, termsAt } from "./terms";

/** The terms under which a job is settled. */

type Job = Doc<"jobs">;

/** What gives the customer its plan now. */
export function planSourceOf({ account, nowMs }: AccountReader): Job["planSource"] {
  const { localPlanKey, stripeSubscription: current } = account;
  if (localPlanKey === undefined) return undefined;
  return current?.planKey && nowMs < (current.cancelAtMs ?? Infinity) ? "subscription" : "local";
}

/** The plan of a subscription that ended while a job ran. A scheduled cancellation counts before it is read from Stripe. */
export function endedPlanOf({ account, nowMs }: AccountReader, job: Job): string | null {
  const { stripeSubscription: current, endedSubscription, planChangedAtMs = 0 } = account;
  const cancelAtMs = current?.cancelAtMs ?? Infinity;
  if (current !== undefined && cancelAtMs > nowMs) return null;
  const ended = current === undefined ? endedSubscription : { ...current, atMs: cancelAtMs };
  if (ended === undefined || planChangedAtMs > ended.atMs) return null;
  return job.planSource === "subscription" || ended.atMs > job.startedAtMs ? ended.planKey : null;
}

/** The terms of now. If the job's plan was removed while it ran, that plan applies, so cancelling does not make it free. */
export async function termsOfJob(reader: AccountReader, job: Job): Promise<Terms> {
  const { account, nowMs } = reader;
  const earlier = await earlierPeriodOf(reader, job);
  const started = job.cycle === reader.cycle.name ? null : cycleByName(account, job.cycle);
  if (earlier === undefined && started === null) return await termsAt(reader, job.feature);
  const [{ feature }, budgetCycle] = [job, started ?? reader.cycle];
  const purchase = earlier ?? (await currentPurchase(reader));
  const isOfCycle = earlier !== undefined && (await termsTimeline(reader, budgetCycle)).includes(earlier);
  const amounts = [
    isOfCycle
      ? await allowanceIn(reader, budgetCycle, feature, earlier, nowMs)
      : await allowanceAfterMove(reader, feature, purchase, budgetCycle, Infinity),
    // A job that has outlasted its cycle still has the included units that the cycle ended with.
    started && (await allowanceIn(reader, started, feature)),
  ].filter((amount) => amount !== null);
  const includedUnits = amounts.length === 0 ? null : Math.max(...amounts);
  return await readTerms(reader, purchase, { feature, atMs: nowMs, budgetCycle, includedUnits });
}

async function earlierPeriodOf(reader: AccountReader, job: Job): Promise<Period | undefined> {
  const { localPlanKey, planChangedAtMs = -Infinity } = reader.account;
  const ended = endedPlanOf(reader, job);
  if (ended !== null) return (await readPeriods(reader, job)).findLast(({ planKey }) => planKey === ended);
  if (localPlanKey !== undefined || (!job.planSource && planChangedAtMs < job.startedAtMs)) return undefined;
  return (await readPeriods(reader, job)).findLast(({ planKey }) => planKey !== null);
}

async function readPeriods(reader: AccountReader, job: Job): Promise<Period[]> {
  const { account } = reader;
  const cycles = cyclesBetween(account, job.cycle, reader.cycle.name).flatMap(
    (name) => cycleByName(account, name) ?? [],
  );
  return periodsOfJob(await Promise.all(cycles.map((cycle) => termsTimeline(reader, cycle))), {
    startedAtMs: job.startedAtMs,
    order: job._creationTime,
    matches: ({ planKey }) => job.planSource === undefined || planKey !== null,
  });
}
