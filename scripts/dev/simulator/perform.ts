import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import type { RandomChoices } from "./chance.ts";
import { changeClickLimit, floodClickLimit } from "./click-limits.ts";
import { refundClicks } from "./click-refunds.ts";
import { recordClicks, type SimulatedShortLink } from "./clicks.ts";
import { FEATURES } from "./features.ts";
import { admit, type JobRequest, type Tenant } from "./job-life.ts";
import { changeMembers } from "./member-steps.ts";
import type { Row } from "./mirror.ts";
import {
  changeLimit,
  crashEngine,
  decideReview,
  runOperatorAction,
  reconcile,
  replayEvent,
  shiftWallClock,
} from "./operator-steps.ts";
import {
  refreshOrSignIn,
  changePlan,
  simulatePayment,
  simulateThirdPartyMeterWrite,
} from "./customer-steps.ts";
import { changeShortLink, createOrCancelReminders } from "./tenant-steps.ts";
import { catalogKeysOf, changeLocalPlan, changePricing, editPlan } from "./plan-steps.ts";
import { refundWholeMeter, reportAsSeller } from "./kinde-switch.ts";
import { grant, pickCustomer, pickLocalCustomer, pickMember, refund, revokeGrant } from "./pricing-steps.ts";
import type { Step } from "./steps.ts";
import type { Customer } from "./provider.ts";
import { sendDatedEvents, sendUsageEvents } from "./usage-events.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";
import { pickWorker } from "./hold-steps.ts";
import { simulateRun } from "./run-steps.ts";
import { hasRuns } from "./seeds.ts";

/** A simulated account that steps act on. */
export interface SimulatedAccount extends Tenant {
  readonly links: readonly SimulatedShortLink[];
  /** Null for an account that is not billed by the provider. */
  readonly customer: Customer | null;
  /** Null for a plain account, which has no grants, included units, caps or refunds. */
  readonly externalId: string | null;
}

/** The state that all steps of a run share. */
export interface SimulationState {
  readonly world: SimulatedWorld;
  readonly actors: readonly SimulatedAccount[];
  /** The time at which all accounts had been created. */
  readonly startedAtMs: number;
  readonly requests: { readonly tenant: Tenant; readonly request: JobRequest }[];
  /** The reminders created so far, each with its tenant. */
  readonly reminders: { readonly tenant: Tenant; readonly reminderId: string }[];
}

/** Runs one step. It may finish long after the next step has started. */
export async function performStep(scene: SimulationState, step: Step): Promise<void> {
  const { world } = scene;
  const chance = world.chance.fork(`step ${step.number}`);
  switch (step.what) {
    case "job":
      return job(scene, chance.pick(scene.actors), `job-${step.number}`, chance);
    case "job_across_change":
      return jobAcrossChange(scene, `job-${step.number}`, chance);
    case "job_burst":
      return jobBurst(scene, step, chance);
    case "job_again":
      return jobAgain(scene, chance);
    case "usage_events":
      return sendUsageEvents(world, chance.pick(scene.actors), step.number, chance);
    case "dated_events":
      return sendDatedEvents(scene, pickLocalCustomer(scene, chance), step.number, chance);
    case "plan_edit":
      return editPlan(world, chance.pick(catalogKeysOf(world)), chance);
    case "local_plan_change":
      return changeLocalPlan(world, pickLocalCustomer(scene, chance), chance);
    case "member_change":
      return changeMembers(scene, chance);
    case "grant":
      return grant(world, pickCustomer(scene, chance), `payment-${step.number}`, chance);
    case "grant_revocation":
      return revokeGrant(scene, chance);
    case "refund":
      return refund(scene, chance);
    case "pricing_change":
      return changePricing(scene, chance);
    case "clicks":
      return recordClicks(
        world,
        chance.pick(scene.actors.flatMap(({ links }) => links)),
        step.number,
        chance,
      );
    case "meter_refund":
      return refundWholeMeter(scene, chance);
    case "click_refund":
      return refundClicks(world, chance);
    case "click_limit":
      return changeClickLimit(scene, chance);
    case "click_flood":
      return floodClickLimit(scene, step.number, chance);
    case "link_change":
      return changeShortLink(scene, chance);
    case "reminder":
      return createOrCancelReminders(scene, step, chance);
    case "plan_change":
      return changePlan(scene, chance);
    case "payment":
      return simulatePayment(scene, chance);
    case "come_back":
      return refreshOrSignIn(scene, chance);
    case "seller_report":
      return reportAsSeller(scene, chance);
    case "second_writer":
      return simulateThirdPartyMeterWrite(scene, chance);
    case "limit_change":
      return changeLimit(scene, chance);
    case "decide":
      return decideReview(scene, chance);
    case "replay":
      return replayEvent(world, chance);
    case "clock_step":
      return shiftWallClock(world, chance);
    case "engine_crash":
      return crashEngine(world, chance);
    case "reconcile":
      return reconcile(scene, chance);
    case "drift_check":
      return runOperatorAction(world, "drift:check");
    case "report":
    case "sweep":
    case "audit":
      return runOperatorAction(world, `ops:${step.what}`);
  }
}

async function job(
  scene: SimulationState,
  tenant: SimulatedAccount,
  key: string,
  chance: RandomChoices,
): Promise<void> {
  const { world } = scene;
  const units = chance.happens(0.2) ? chance.between(1, 9_000) : chance.between(1, 1_500);
  const request = {
    key,
    units,
    feature: chance.happens(0.3) ? chance.pick(FEATURES) : FEATURE_TOKENS,
    metadata: pickMember(chance),
    leaseMs: chance.between(10, 120) * 1_000,
    ...(chance.happens(0.3) ? { acceptUnits: Math.ceil(units / 3) } : {}),
  };
  const { externalId } = tenant;
  if (hasRuns(world) && externalId !== null && chance.happens(0.3))
    return await simulateRun(world, { ...tenant, externalId }, request, chance);
  scene.requests.push({ tenant, request });
  await pickWorker(world, chance)(world, tenant, request, chance);
}

async function jobAcrossChange(scene: SimulationState, key: string, chance: RandomChoices): Promise<void> {
  const { world } = scene;
  const actor = pickLocalCustomer(scene, chance);
  const running = job(scene, actor, key, chance.fork(key));
  const changed = world.server.machine
    .sleep(chance.below(2_000))
    .then(() => changeLocalPlan(world, actor, chance));
  await Promise.all([running, changed]);
}

const BURST_MAX = 10;

async function jobBurst(scene: SimulationState, step: Step, chance: RandomChoices): Promise<void> {
  const tenant = chance.pick(scene.actors);
  const keys = Array.from(
    { length: chance.between(3, BURST_MAX) },
    (_, index) => `job-${step.number}-${index}`,
  );
  await Promise.all(keys.map((key) => job(scene, tenant, key, chance.fork(key))));
}

async function jobAgain({ world, requests }: SimulationState, chance: RandomChoices): Promise<void> {
  if (requests.length === 0) return;
  const { tenant, request } = chance.pick(requests);
  const again = chance.happens(0.4) ? { ...request, units: request.units + 1 } : request;
  const jobsOfKey = (): Row[] =>
    [...world.checks.mirror.rows("jobs").values()].filter(({ key }) => key === request.key);
  const known = jobsOfKey();
  const before = known.at(-1);
  const result = await admit(world, tenant, again);
  world.trace.note(`${request.key} again with ${again.units}: ${result?.kind ?? "unanswered"}`);
  if (before === undefined || result === null) return;
  // A crash can lose an admission that was not flushed, which frees its key for any request.
  if (!world.checks.mirror.rows("jobs").has(before._id)) return;
  const code = (result as { refusal?: { code: string } }).refusal?.code;
  const isSame = before["requestedUnits"] === again.units;
  // A key with attempts replays its latest job, and another one may have started since.
  const replayable = jobsOfKey().filter(
    ({ _id }) => _id === before._id || !known.some((job) => job._id === _id),
  );
  const isRight = isSame ? replayable.some(({ _id }) => _id === result.job?.id) : code === "key_conflict";
  const describe = (): string => `${request.key}: ${JSON.stringify(before)}, then ${JSON.stringify(result)}`;
  checkInvariant(isRight, "retrying an admitted key gives a consistent response", describe);
}
