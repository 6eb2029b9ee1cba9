/** Changes to the terms of customers: plan edits, plan changes, overrides and Stripe links. */
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { ADD_ONS, pickAddOn, pickAddOnChange, pickAddOnCounts, withFixedFee } from "./add-on-steps.ts";
import type { RandomChoices } from "./chance.ts";
import { FEATURES } from "./features.ts";
import type { QuotaSettings, CapSetting, CustomerRequest, PlanRequest } from "./judge/operations.ts";
import type { SimulatedAccount, SimulationState } from "./perform.ts";
import { withMembers, withOptions } from "./plan-options.ts";
import { mutate, pickCustomer } from "./pricing-steps.ts";
import { hasAddOns, hasMembers, hasYearlyPlans, omitsOptions, sendsTermEnd } from "./seeds.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "./server.ts";
import type { SimulatedWorld } from "./world.ts";

const LOCAL_PLANS = ["pro", "metered", "free"] as const;
export const catalogKeysOf = (world: SimulatedWorld): readonly string[] =>
  hasAddOns(world) ? [...LOCAL_PLANS, ...ADD_ONS] : LOCAL_PLANS;
/** The one customer that is linked to Stripe. */
export const STRIPE_CUSTOMER = "team";

/**
 * In one of every eight seeds, plans can include units per day. A run starts three minutes before midnight, so it
 * covers a change of day.
 */
const hasDailyUnits = ({ seed }: SimulatedWorld): boolean => seed % 8 === 3;

function withYearlyFee(request: PlanRequest): PlanRequest {
  const { amount, perSeat } = request.fee ?? { amount: "900", perSeat: true };
  return { ...request, fee: { amount: String(12 * Number(amount)), perSeat, per: "year" } };
}

/** "0.01" is repeated so that it is picked more often, because usage can be carried over only if its price is unchanged. */
const FLAT_PRICES = ["0.01", "0.01", "0.01", "0.05", "0", undefined] as const;
const TIERS = [
  { upTo: 300, price: "0.05" },
  { upTo: 1_500, price: "0.02" },
  { upTo: null, price: "0.01" },
];
const PRICES = [
  ...FLAT_PRICES,
  { tiers: TIERS },
  { tiers: TIERS, mode: "volume" },
  { price: "0.9", perUnits: 250 },
] as const;
/** The fees are large enough for the last minutes of a cycle to cost a few cents. */
const FEES = [
  null,
  null,
  { amount: "500", perSeat: true },
  { amount: "900", perSeat: false },
  { amount: "3000", perSeat: false },
];

/**
 * Picks included units and caps that are small enough for a run to reach. The caps always use the same keys, so a later
 * pick resizes, adds or removes them. For a local customer, the "session" cap is per cycle, because the billing model
 * in judge/ does not support windows that open on first use.
 */
export function pickAllowances(chance: RandomChoices, isLocal: boolean): QuotaSettings {
  const size = (): number => chance.between(1_000, 8_000);
  const feature = FEATURE_TOKENS;
  const caps: CapSetting[] = [
    { key: "daily", feature, units: 3 * size(), per: "day" },
    { key: "session", feature, units: size(), per: isLocal ? "cycle" : "1h", counts: "plan" },
    {
      key: "member",
      feature,
      units: 2 * size(),
      per: isLocal ? "cycle" : "day",
      by: "member",
      overrides: [{ value: "bob", units: size() }],
    },
    { key: "hourly", feature: "images", units: chance.between(300, 2_000), per: "1h", by: "member" },
  ];
  const included = FEATURES.filter(() => chance.happens(0.5)).map((key) => [key, chance.below(2_500)]);
  return { included: Object.fromEntries(included), caps: caps.filter(() => chance.happens(0.5)) };
}

const editing = new WeakSet<SimulatedWorld>();

/** The share of changes that are sent as a mistake and then corrected, and the longest delay before the correction. */
const MISTAKE_SHARE = 0.3;
const MISTAKE_MS_MAX = 12_000;

/**
 * The number of changes in flight for each customer. Infinity blocks other changes while a mistake awaits its
 * correction.
 */
const changing = new WeakMap<SimulatedWorld, Map<SimulatedAccount["externalId"], number>>();

function changesOf(world: SimulatedWorld): Map<SimulatedAccount["externalId"], number> {
  if (!changing.has(world)) changing.set(world, new Map());
  return changing.get(world)!;
}

/** Replaces a whole plan, so prices are changed, added and removed, alone or together with included units. */
export async function editPlan(world: SimulatedWorld, key: string, chance: RandomChoices): Promise<void> {
  // Run one edit at a time, because a deferred edit copies from the stored plan, which must not change meanwhile.
  if (editing.has(world)) return;
  editing.add(world);
  await editOrCorrect(world, key, chance).finally(() => editing.delete(world));
}

async function editOrCorrect(world: SimulatedWorld, key: string, chance: RandomChoices): Promise<void> {
  const stored = [...world.checks.mirror.rows("plans").values()].find((row) => row["key"] === key) as
    | PlanRequest
    | undefined;
  const request = pickEdit(world, key, stored, chance);
  const hasNoFee = hasAddOns(world) && key === "free";
  if (stored === undefined || hasNoFee || !chance.happens(MISTAKE_SHARE)) {
    await sendEdit(world, stored, request, omitsOptions(world) ? chance : null);
    return;
  }
  // Give the mistaken edit a unique fee, so that it is certain to change the plan. A correction replaces the latest
  // edit, and that must be this one.
  const fee = { amount: String(5_000 + world.checks.history.plans.size), perSeat: false };
  if (!(await sendEdit(world, stored, { ...pickEdit(world, key, stored, chance), fee, correctFee: false })))
    return;
  await world.server.machine.sleep(chance.below(MISTAKE_MS_MAX));
  await sendEdit(world, stored, { ...request, correctFee: false, correct: true });
}

function pickEdit(
  world: SimulatedWorld,
  key: string,
  stored: PlanRequest | undefined,
  chance: RandomChoices,
): PlanRequest {
  if (ADD_ONS.includes(key)) return pickAddOn(key, stored !== undefined, chance);
  const byFeature = <Value>(values: readonly Value[]): Record<string, Exclude<Value, undefined>> =>
    Object.fromEntries(
      FEATURES.map((feature) => [feature, chance.pick(values)]).filter(([, value]) => value !== undefined),
    );
  // A deferred edit keeps the stored limits and caps, because the admission checks read them from the plan's row as if
  // they were already in effect.
  const isDeferred = stored !== undefined && chance.happens(0.3);
  return {
    key,
    limits: byFeature([null, null, 3_000, 10_000]),
    ...(chance.happens(key === "free" ? 0.3 : 0.85) && {
      prices: byFeature(chance.pick([FLAT_PRICES, PRICES])),
    }),
    ...pickAllowances(chance, true),
    fee: chance.pick(FEES),
    includedPerSeat: byFeature([undefined, undefined, 300]),
    ...(hasDailyUnits(world) && { includedPerDay: byFeature([undefined, 200, 900, 4_000]) }),
    maxOverage: byFeature([undefined, undefined, undefined, undefined, 0, 4_000]),
    prorateIncluded: chance.happens(0.2),
    rollover: chance.happens(0.5) ? byFeature([undefined, 1, 2, 2]) : {},
    correctFee: stored !== undefined && !isDeferred && chance.happens(0.2),
    ...(isDeferred && { effective: "next_cycle", limits: stored.limits, caps: stored.caps }),
  };
}

/** Returns whether the edit is known to be saved. With `chance`, it omits some options. */
async function sendEdit(
  world: SimulatedWorld,
  stored: PlanRequest | undefined,
  picked: PlanRequest,
  chance: RandomChoices | null = null,
): Promise<boolean> {
  const monthly = hasAddOns(world) ? withFixedFee(picked) : picked;
  const whole = hasYearlyPlans(world) && picked.key !== "free" ? withYearlyFee(monthly) : monthly;
  const { expected: request, sent } = withOptions(
    stored,
    hasMembers(world) ? withMembers(whole) : whole,
    chance,
  );
  const { plans } = world.checks.history;
  const name = `edit ${plans.size}`;
  plans.set(name, request);
  // While a deferred edit is pending, the product may reject an immediate edit that it cannot apply separately.
  const isPending = stored !== undefined && "deferredAtMs" in stored && !request.effective;
  const refusals = isPending ? ["invalid"] : [];
  const result = await mutate(
    world,
    OPERATOR_KEY_HASH,
    "catalog:putPlan",
    { ...sent, name, currency: "USD" },
    refusals,
  );
  world.trace.note(`${result === "invalid" ? "refused " : ""}plan ${JSON.stringify(sent)}`);
  const isSaved = typeof result === "object" && result !== null;
  if (isSaved && request.isDefaultTime)
    world.coverage.add("effective" in result ? "edits that waited" : "edits that applied at once");
  return isSaved;
}

/** Builds the arguments of a customer change. Its unique `name` lets the history match the commit to this request. */
export function customerArgs(
  world: SimulatedWorld,
  externalId: SimulatedAccount["externalId"],
  request: CustomerRequest,
): object {
  const { customers } = world.checks.history;
  const name = `change ${customers.size}`;
  customers.set(name, request);
  return { ...request, externalId, name };
}

export function changeLocalPlan(
  world: SimulatedWorld,
  { externalId }: SimulatedAccount,
  chance: RandomChoices,
): Promise<void> {
  const plan = chance.happens(0.15) ? null : chance.pick(LOCAL_PLANS);
  const soon = new Date(world.clock.nowMs() + chance.between(-5, 40) * 1_000).toISOString();
  if (hasAddOns(world) && chance.happens(0.6)) {
    const at = hasYearlyPlans(world) ? "term_end" : chance.pick([soon, "cycle_end"]);
    return chance.happens(MISTAKE_SHARE) && !changesOf(world).get(externalId)
      ? mistakeAndCorrect(world, externalId, { addOns: pickAddOnCounts(chance), nextPlan: null }, chance)
      : changeCustomer(world, externalId, pickAddOnChange(plan, at, chance));
  }
  const seats = chance.between(1, 5);
  const requests: CustomerRequest[] = [
    { plan },
    { plan },
    { plan, seats },
    { seats },
    { plan, seats, correctFee: true },
    {
      nextPlan: { plan, at: chance.pick([soon, soon, "cycle_end"]), ...(hasYearlyPlans(world) && { seats }) },
    },
    // Never restart the billing cycle of the customer linked to Stripe. Doing so could create a cycle shorter than a
    // minute, and Stripe's events cannot be assigned to a cycle that short.
    { plan, restartCycle: externalId !== STRIPE_CUSTOMER },
  ];
  const request =
    sendsTermEnd(world) && chance.happens(0.5) ? pickTermChange(plan, seats, chance) : chance.pick(requests);
  return chance.happens(MISTAKE_SHARE) && !changesOf(world).get(externalId)
    ? mistakeAndCorrect(world, externalId, { plan, seats, nextPlan: null }, chance)
    : changeCustomer(world, externalId, request);
}

/** Picks a request that schedules a plan, seats or a cancellation for the end of the yearly term, or takes that back. */
function pickTermChange(plan: string | null, seats: number, chance: RandomChoices): CustomerRequest {
  const at = "term_end";
  return chance.pick<CustomerRequest>([
    { nextPlan: { plan, at } },
    { nextPlan: { plan, seats, at } },
    { nextPlan: { plan: null, at } },
    { plan, nextPlan: { plan, seats, at } },
    { plan, seats, nextPlan: { plan: chance.pick(LOCAL_PLANS), seats: chance.between(1, 5), at } },
    { nextPlan: null },
  ]);
}

async function mistakeAndCorrect(
  world: SimulatedWorld,
  externalId: SimulatedAccount["externalId"],
  right: CustomerRequest,
  chance: RandomChoices,
): Promise<void> {
  changesOf(world).set(externalId, Infinity);
  // Give the mistaken change a unique count, so that it is certain to change the customer. A correction replaces
  // the latest change, and that must be this one.
  const count = 6 + world.checks.history.customers.size;
  const wrong = right.addOns
    ? { ...right, addOns: { [chance.pick(ADD_ONS)]: count } }
    : { ...right, plan: chance.pick(LOCAL_PLANS), seats: count };
  if (await sendChange(world, externalId, wrong)) {
    await world.server.machine.sleep(chance.below(MISTAKE_MS_MAX));
    await sendChange(world, externalId, { ...right, correct: true });
  }
  changesOf(world).delete(externalId);
}

export function changePricing(scene: SimulationState, chance: RandomChoices): Promise<void> {
  const { world } = scene;
  if (chance.happens(0.25)) {
    const stripeCustomerId = chance.happens(0.25) ? null : `cus_${chance.uint32()}`;
    return changeCustomer(world, STRIPE_CUSTOMER, { stripeCustomerId });
  }
  const { externalId, customer } = pickCustomer(scene, chance);
  const isLocal = customer === null;
  const limits: QuotaSettings["limits"] = chance.happens(0.3)
    ? { [FEATURE_TOKENS]: chance.pick([0, 2_000, null]) }
    : {};
  const allowances = chance.happens(0.4) ? { included: null, caps: null } : pickAllowances(chance, isLocal);
  const maxOverage: QuotaSettings["maxOverage"] = chance.happens(0.2)
    ? { [FEATURE_TOKENS]: chance.pick([0, 3_000]) }
    : {};
  return changeCustomer(world, externalId, { ...allowances, ...(isLocal && { limits, maxOverage }) });
}

async function changeCustomer(
  world: SimulatedWorld,
  externalId: SimulatedAccount["externalId"],
  request: CustomerRequest,
): Promise<void> {
  const counts = changesOf(world);
  if (counts.get(externalId) === Infinity) return;
  counts.set(externalId, (counts.get(externalId) ?? 0) + 1);
  await sendChange(world, externalId, request);
  counts.set(externalId, counts.get(externalId)! - 1);
}

/** Returns whether the change is known to be saved. */
async function sendChange(
  world: SimulatedWorld,
  externalId: SimulatedAccount["externalId"],
  request: CustomerRequest,
): Promise<boolean> {
  const args = customerArgs(world, externalId, request);
  const account = [...world.checks.mirror.rows("accounts").values()].find(
    (row) => row["externalId"] === externalId,
  );
  const result = await world.checks.refusals.watch(account!._id, request, () =>
    mutate(world, SERVICE_KEY_HASH, "customers:put", args, ["customer_conflict", "invalid"]),
  );
  const isSaved = typeof result === "object" && result !== null;
  if (typeof result === "string") world.coverage.add("predicted refusals");
  if (isSaved && request.nextPlan?.at === "term_end") world.coverage.add("scheduled changes");
  world.trace.note(
    `customer ${externalId} ${JSON.stringify(request)}${typeof result === "string" ? ` ${result}` : ""}`,
  );
  return isSaved;
}
