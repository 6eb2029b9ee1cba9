/** Changes to the terms of customers: plan edits, plan changes, overrides and Stripe links. */
import { FEATURE_TOKENS } from "../billing/features.ts";
import type { Chance } from "./chance.ts";
import { FEATURES } from "./features.ts";
import type { Allowances, CapSetting, CustomerRequest, PlanRequest } from "./judge/operations.ts";
import type { Actor, Scene } from "./perform.ts";
import { pickCustomer } from "./pricing-acts.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "./server.ts";
import type { World } from "./world.ts";

export const LOCAL_PLANS = ["pro", "metered", "free"] as const;
/** The one customer that is linked to Stripe. */
export const STRIPE_CUSTOMER = "team";

/** Prices repeat, so that usage can often be carried over. */
const PRICES = ["0.01", "0.01", "0.01", "0.05", "0", undefined] as const;

/**
 * Included units and caps that a run reaches. Caps keep their keys, so a change resizes, adds or removes them. The judge
 * does not model windows that open at their first use, so a local customer's cap on the plan's units runs per cycle.
 */
export function pickAllowances(chance: Chance, isLocal: boolean): Allowances {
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
  const included = FEATURES.filter(() => chance.strikes(0.5)).map((key) => [key, chance.below(2_500)]);
  return { included: Object.fromEntries(included), caps: caps.filter(() => chance.strikes(0.5)) };
}

/** Replaces a whole plan, so prices are changed, added and removed, alone or together with included units. */
export async function editPlan(world: World, key: string, chance: Chance): Promise<void> {
  const byFeature = <Value>(values: readonly Value[]): Record<string, Exclude<Value, undefined>> =>
    Object.fromEntries(
      FEATURES.map((feature) => [feature, chance.pick(values)]).filter(([, value]) => value !== undefined),
    );
  const request: PlanRequest = {
    key,
    limits: byFeature([null, null, 3_000, 10_000]),
    ...(chance.strikes(key === "free" ? 0.3 : 0.85) && { prices: byFeature(PRICES) }),
    ...pickAllowances(chance, true),
  };
  const { plans } = world.checks.history;
  const name = `edit ${plans.size}`;
  plans.set(name, request);
  await world.server.as(OPERATOR_KEY_HASH).mutation("catalog:putPlan", { ...request, name, currency: "USD" });
  world.trace.note(`plan ${JSON.stringify(request)}`);
}

/** The arguments of a change to a customer. Its name tells the history which request a commit belongs to. */
export function customerArgs(
  world: World,
  externalId: Actor["externalId"],
  request: CustomerRequest,
): object {
  const { customers } = world.checks.history;
  const name = `change ${customers.size}`;
  customers.set(name, request);
  return { ...request, externalId, name };
}

export function changeLocalPlan(world: World, { externalId }: Actor, chance: Chance): Promise<void> {
  const plan = chance.strikes(0.15) ? null : chance.pick(LOCAL_PLANS);
  return changeCustomer(world, externalId, { plan });
}

export function changePricing(scene: Scene, chance: Chance): Promise<void> {
  const { world } = scene;
  if (chance.strikes(0.25)) {
    const stripeCustomerId = chance.strikes(0.25) ? null : `cus_${chance.uint32()}`;
    return changeCustomer(world, STRIPE_CUSTOMER, { stripeCustomerId });
  }
  const { externalId, customer } = pickCustomer(scene, chance);
  const isLocal = customer === null;
  const limits: Allowances["limits"] = chance.strikes(0.3)
    ? { [FEATURE_TOKENS]: chance.pick([0, 2_000, null]) }
    : {};
  const allowances = chance.strikes(0.4) ? { included: null, caps: null } : pickAllowances(chance, isLocal);
  return changeCustomer(world, externalId, { ...allowances, ...(isLocal && { limits }) });
}

async function changeCustomer(
  world: World,
  externalId: Actor["externalId"],
  request: CustomerRequest,
): Promise<void> {
  await world.server.as(SERVICE_KEY_HASH).mutation("customers:put", customerArgs(world, externalId, request));
  world.trace.note(`customer ${externalId} ${JSON.stringify(request)}`);
}
