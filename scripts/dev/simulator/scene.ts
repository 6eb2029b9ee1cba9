import { callSignedIn } from "./customer-steps.ts";
import type { SimulatedShortLink } from "./clicks.ts";
import { ADDED_FEATURE_LIMITS, MEMBERS } from "./features.ts";
import type { CustomerRequest } from "./judge/operations.ts";
import { arriveWithEarlierTotals } from "./kinde-switch.ts";
import type { SimulatedAccount, SimulationState } from "./perform.ts";
import { catalogKeysOf, customerArgs, editPlan, pickAllowances, STRIPE_CUSTOMER } from "./plan-steps.ts";
import { grant } from "./pricing-steps.ts";
import type { Customer } from "./provider.ts";
import { hasMembers, hasYearlyPlans } from "./seeds.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "./server.ts";
import { scope } from "../../../lib/server/api/response-schemas.ts";
import { must } from "../../../lib/shared/assert.ts";
import type { SimulatedWorld } from "./world.ts";
import { STRIPE_FEATURES } from "./stripe.ts";

/** The customers' sign-up times, chosen so that their cycles end one after another during the run. */
const SIGNED_UP_MS = [
  Date.UTC(2026, 7, 31, 23, 58, 20),
  Date.UTC(2026, 8, 1, 0, 0, 40),
  Date.UTC(2026, 0, 1, 0, 2, 30),
];
const SIGNED_UP_WITHOUT_PLAN_MS = Date.UTC(2026, 9, 15);
/**
 * The customers on local plans. Their cycles end during the run, and the Stripe customer's ends in the middle of a
 * minute.
 */
const LOCAL_CUSTOMERS: Readonly<Record<string, CustomerRequest>> = {
  [STRIPE_CUSTOMER]: { plan: "pro", stripeCustomerId: "cus_team", cycleAnchor: "2026-01-01T00:01:10Z" },
  solo: { plan: "metered", cycleAnchor: "2026-01-01T00:00:00Z" },
  prepaid: { cycleAnchor: "2026-01-01T00:02:00Z" },
};
const FIRST_GRANTS = 2;
const FIXED_ACCOUNTS = 2;
const LINKS = 2;

/** Starts a fresh deployment and creates its accounts, before any faults are injected. */
export async function createSimulationState(world: SimulatedWorld): Promise<SimulationState> {
  await world.deployment.start();
  const actors: SimulatedAccount[] = [];
  const operator = world.server.as(OPERATOR_KEY_HASH);
  for (const key of Object.keys(ADDED_FEATURE_LIMITS))
    await operator.mutation("catalog:putFeature", { key, name: key });
  if (hasMembers(world)) await operator.mutation("catalog:putFeature", { key: MEMBERS, kind: "quantity" });
  for (const key of STRIPE_FEATURES)
    await operator.mutation("catalog:putFeature", { key, stripeEventName: key });
  for (let number = 1; number <= FIXED_ACCOUNTS; number += 1) {
    const name = `tenant ${number}`;
    const made = await operator.mutation<{ account: { id: string } }>("accounts:create", {
      name,
      limitUnits: 10_000,
      jobsPerMinute: 30,
      cycleAnchor: "2026-01-01T00:00:00Z",
    });
    for (const [feature, limitUnits] of Object.entries(ADDED_FEATURE_LIMITS)) {
      await operator.mutation("accounts:setLimit", {
        accountId: requireResult(made).account.id,
        feature,
        limitUnits,
      });
    }
    actors.push(await setUpActor(world, name, requireResult(made).account.id, null, actors.length + 1));
  }
  for (const [index, signedUpAtMs] of SIGNED_UP_MS.entries()) {
    const name = `customer-${index + 1}`;
    const customer = world.provider.signUp(name, signedUpAtMs, true);
    const made = await arriveWithEarlierTotals(world, customer, () =>
      callSignedIn<{ accountId: string }>(world.server, customer, "signIn:enter"),
    );
    actors.push(await setUpActor(world, name, requireResult(made).accountId, customer, actors.length + 1));
  }
  actors.push(...(await addPricedCustomers(world, actors.length + 1)));
  return { world, actors, startedAtMs: Math.ceil(world.clock.nowMs()), requests: [], reminders: [] };
}

/** Creates the customers that have grants, included units and caps: local and provider-billed, with and without a plan. */
async function addPricedCustomers(world: SimulatedWorld, firstNumber: number): Promise<SimulatedAccount[]> {
  const { server, provider } = world;
  const chance = world.chance.fork("pricing");
  const key = { keyHashNew: SERVICE_KEY_HASH, prefix: "hf_svc_test", name: "simulated" };
  await server.as(OPERATOR_KEY_HASH).mutation("apiKeys:createService", key);
  for (const plan of catalogKeysOf(world)) await editPlan(world, plan, chance);
  const service = server.as(SERVICE_KEY_HASH);
  const kinds = [
    ...Object.keys(LOCAL_CUSTOMERS).map((externalId) => ({ externalId, hasPlan: false, signedUpAtMs: null })),
    { externalId: "subscriber", hasPlan: true, signedUpAtMs: SIGNED_UP_MS[0]! },
    { externalId: "trial", hasPlan: false, signedUpAtMs: SIGNED_UP_WITHOUT_PLAN_MS },
  ];
  const actors: SimulatedAccount[] = [];
  for (const { externalId, hasPlan, signedUpAtMs } of kinds) {
    const customer = signedUpAtMs === null ? null : provider.signUp(externalId, signedUpAtMs, hasPlan);
    const args = customerArgs(world, externalId, {
      ...(LOCAL_CUSTOMERS[externalId] ?? pickAllowances(chance, false)),
      // Count this customer's cycles from a year earlier, so that its yearly term ends during the run.
      ...(externalId === "solo" && hasYearlyPlans(world) && { cycleAnchor: "2025-11-01T00:00:00Z" }),
    });
    const saved = await (customer === null
      ? service.mutation<Saved>("customers:put", args)
      : arriveWithEarlierTotals(world, customer, () =>
          service.action<Saved>("customers:putLinked", { ...args, ownerId: customer.userId }),
        ));
    const { accountId } = requireResult(saved).customer;
    // These customers get no short links, because grants never pay for clicks.
    const actor = {
      ...(await setUpActor(world, externalId, accountId, customer, firstNumber + actors.length, 0)),
      externalId,
    };
    for (let count = 0; count < FIRST_GRANTS; count += 1)
      await grant(world, actor, `${externalId}-${count}`, chance);
    actors.push(actor);
  }
  return actors;
}

interface Saved {
  readonly customer: { readonly accountId: string };
}

async function setUpActor(
  { server, clock }: SimulatedWorld,
  name: string,
  accountId: string,
  customer: Customer | null,
  number: number,
  linkCount: number = LINKS,
): Promise<SimulatedAccount> {
  const keyHash = number.toString(16).padStart(64, "0");
  await server.as(OPERATOR_KEY_HASH).mutation("apiKeys:create", {
    accountId,
    keyHashNew: keyHash,
    prefix: "hf_live_test",
    name: "simulated",
    scopes: scope.options,
  });
  const links: SimulatedShortLink[] = [];
  for (let count = 0; count < linkCount; count += 1) {
    const made = await server
      .as(keyHash)
      .mutation<{ link: { id: string } }>("links:create", { target: "https://example.com/" });
    links.push({ linkId: requireResult(made).link.id, accountId, sinceMs: Math.ceil(clock.nowMs()) });
  }
  return { name, accountId, keyHash, customer, links, externalId: null };
}

function requireResult<Result>(result: Result | null): Result {
  return must(result, "every call succeeds before faults are injected");
}
