/** Simulation steps at the provider: plan changes, payments, sign-ins and meter writes by a third party. */
import { SYSTEM_CALLER } from "../../../lib/local-convex/invocation.ts";
import type { RandomChoices } from "./chance.ts";
import { FEATURES } from "./features.ts";
import type { SimulationState } from "./perform.ts";
import type { Customer } from "./provider.ts";
import { type Server, SERVER_SECRET } from "./server.ts";

const DELTA_MAX = 40;

function customersOf({ actors }: SimulationState): Customer[] {
  return actors.flatMap(({ customer }) => customer ?? []);
}

/** Signs in as this customer, and calls an action. Returns null if the retries run out. */
export async function callSignedIn<Result>(
  server: Server,
  { userId }: Customer,
  path: string,
): Promise<Result | null> {
  const session = { serverSecret: SERVER_SECRET, kindeUserId: userId, sessionId: userId, previousId: userId };
  const sessionId = await server.call<string>("mutation", "sessions:open", session);
  if (sessionId === null) return null;
  const identity = {
    tokenIdentifier: `simulated|${userId}`,
    issuer: "simulated",
    subject: userId,
    permissions: [],
  };
  return await server.call("action", path, { sessionId }, { ...SYSTEM_CALLER, admin: false, identity });
}

function pickSubscriber(scene: SimulationState, chance: RandomChoices): Customer {
  return chance.pick(
    customersOf(scene).filter((customer) => scene.world.provider.current(customer) !== null),
  );
}

export async function changePlan(scene: SimulationState, chance: RandomChoices): Promise<void> {
  const { world } = scene;
  const { provider } = world;
  const customer = chance.pick(customersOf(scene));
  const before = provider.current(customer)?.planKey;
  const { key } = chance.pick(provider.catalogue.plans.filter((plan) => plan.key !== before));
  world.trace.note(`${customer.givenName} changes to ${key}`);
  provider.startAgreement(customer, key);
}

export async function simulatePayment(scene: SimulationState, chance: RandomChoices): Promise<void> {
  scene.world.provider.pay(pickSubscriber(scene, chance));
}

/** Simulates a customer returning from the provider's plan page, or signing in again. */
export async function refreshOrSignIn(scene: SimulationState, chance: RandomChoices): Promise<void> {
  const { server, trace } = scene.world;
  const customer = chance.pick(customersOf(scene));
  const path = chance.pick(["limits:refreshNow", "signIn:enter"]);
  const result = await callSignedIn<{ kind?: string }>(server, customer, path);
  trace.note(`${customer.givenName} ${path} ${result?.kind ?? ""}`);
}

/** Simulates a third party writing to a customer's meter at the provider. */
export async function simulateThirdPartyMeterWrite(
  scene: SimulationState,
  chance: RandomChoices,
): Promise<void> {
  const { provider, trace } = scene.world;
  const customer = pickSubscriber(scene, chance);
  const agreement = provider.current(customer)!;
  const feature = chance.pick(["clicks", ...FEATURES]);
  const refusal = provider.write(agreement, feature, { units: chance.between(1, DELTA_MAX), type: "delta" });
  trace.note(`second writer at ${customer.givenName}'s ${feature}: ${refusal?.code ?? "done"}`);
}
