/** What the developer's backend does with its service key: prices, grants and refunds. */
import { ConvexError } from "convex/values";
import { FEATURE_TOKENS } from "../billing/features.ts";
import type { Cap } from "../gate/types.ts";
import { correctionKeyPrefix } from "../ledger/corrections.ts";
import { usageOf } from "../ledger/parts.ts";
import { eventKeyOf } from "../usage/event.ts";
import type { Chance } from "./chance.ts";
import { ADDED_LIMITS, FEATURES } from "./features.ts";
import type { EntryRow } from "./gate-rows.ts";
import type { Actor, Scene } from "./perform.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "./server.ts";
import { check } from "./violation.ts";
import type { World } from "./world.ts";

export const LOCAL_PLAN = "team";

const MEMBERS = [{ member: "ann" }, { member: "bob" }, {}] as const;

/** The metadata that member caps count by. Some requests name no member. */
export function pickMember(chance: Chance): { member?: string } {
  return chance.pick(MEMBERS);
}

/** Included units and caps that a run reaches. Caps keep their keys, so a change resizes, adds or removes them. */
export function pickPricing(chance: Chance): { included: Record<string, number>; caps: Cap[] } {
  const size = (): number => chance.between(1_000, 8_000);
  const feature = FEATURE_TOKENS;
  const caps: Cap[] = [
    { key: "daily", feature, units: 2 * size(), per: "day" },
    { key: "session", feature, units: size(), per: "1h", counts: "plan" },
    {
      key: "member",
      feature,
      units: size(),
      per: "day",
      by: "member",
      overrides: [{ value: "bob", units: size() }],
    },
    { key: "hourly", feature: "images", units: chance.between(300, 2_000), per: "1h", by: "member" },
  ];
  const included = FEATURES.filter(() => chance.strikes(0.6)).map((key) => [key, chance.below(2_500)]);
  return { included: Object.fromEntries(included), caps: caps.filter(() => chance.strikes(0.7)) };
}

export async function putLocalPlan({ server }: World, chance: Chance): Promise<void> {
  await server.as(OPERATOR_KEY_HASH).mutation("catalog:putPlan", {
    key: LOCAL_PLAN,
    name: LOCAL_PLAN,
    limits: { ...ADDED_LIMITS, [FEATURE_TOKENS]: chance.pick([null, 3_000, 10_000]) },
    currency: "USD",
    prices: { [chance.pick(FEATURES)]: "0.01" },
    ...pickPricing(chance),
  });
}

export async function changePricing(scene: Scene, chance: Chance): Promise<void> {
  const { world } = scene;
  if (chance.strikes(0.3)) return await putLocalPlan(world, chance);
  if (chance.strikes(0.2)) {
    const link = { externalId: "team", stripeCustomerId: `cus_${chance.uint32()}` };
    await world.server.as(SERVICE_KEY_HASH).mutation("customers:put", link);
    return world.trace.note(`Stripe link: ${JSON.stringify(link)}`);
  }
  const { externalId } = pickCustomer(scene, chance);
  const pricing = chance.strikes(0.2) ? { included: null, caps: null } : pickPricing(chance);
  await world.server.as(SERVICE_KEY_HASH).mutation("customers:put", { externalId, ...pricing });
  world.trace.note(`pricing of ${externalId}: ${JSON.stringify(pricing)}`);
}

/** A top-up that is sent twice at once, and sometimes again with another amount. */
export async function grant(world: World, { externalId }: Actor, key: string, chance: Chance): Promise<void> {
  const args = {
    externalId,
    key,
    feature: chance.strikes(0.5) ? FEATURE_TOKENS : chance.pick(FEATURES),
    units: chance.between(1, 4_000),
    expiresAtMs: chance.strikes(0.5) ? Math.floor(world.clock.nowMs()) + chance.between(5, 90) * 1_000 : null,
  };
  // The grant can expire before the request arrives.
  const put = (units: number) =>
    asService<{ created: boolean }>(world, "grants:put", { ...args, units }, ["invalid", "key_conflict"]);
  const answers = await Promise.all([put(args.units), put(args.units)]);
  const describe = (): string => `grant ${key}: ${JSON.stringify(answers)}`;
  world.trace.note(describe());
  const saved = answers.filter((answer) => answer !== null && typeof answer === "object");
  const isOnce = saved.filter(({ created }) => created).length <= 1 && !answers.includes("key_conflict");
  check(isOnce, "a payment grants once", describe);
  if (saved.length === 0) return;
  world.checks.promise("grants", "key", key);
  if (!chance.strikes(0.3)) return;
  const changed = await put(args.units + 1);
  check(changed === null || changed === "key_conflict", "a payment grants once", () =>
    JSON.stringify(changed),
  );
}

export async function revokeGrant(scene: Scene, chance: Chance): Promise<void> {
  const { world } = scene;
  const { externalId, accountId } = pickCustomer(scene, chance);
  const grants = [...world.checks.mirror.rows("grants").values()].filter(
    (row) => row["accountId"] === accountId,
  );
  if (grants.length === 0) return;
  // A crash can lose a grant that was not yet acknowledged.
  const args = { externalId, key: chance.pick(grants)["key"] };
  const answer = await asService(world, "grants:revoke", args, ["not_found"]);
  world.trace.note(`revoke: ${JSON.stringify(answer)}`);
}

/** Refunds a job or event twice at once. Entries that were already moved or refunded are preferred. */
export async function refund({ world, actors }: Scene, chance: Chance): Promise<void> {
  const customers = new Map(actors.map(({ accountId, externalId }) => [accountId, externalId]));
  const rows = [...world.checks.mirror.rows("entries").values()] as EntryRow[];
  const corrected = new Set(rows.map(({ correctsEntryId }) => correctsEntryId));
  const all = rows.filter(
    ({ accountId, origin }) => customers.get(accountId) && ["job", "event"].includes(origin.kind),
  );
  const preferred = all.filter(({ _id }) => corrected.has(_id));
  if (all.length === 0) return;
  const entry = chance.pick(preferred.length > 0 && chance.strikes(0.4) ? preferred : all);
  const args = {
    onBehalfOf: customers.get(entry.accountId),
    ...(entry.origin.kind === "job" ? { jobId: entry.key } : { eventKey: eventKeyOf(entry.key) }),
  };
  const send = () => asService<Refunded>(world, "usage:refund", args, ["not_found", "job_running"]);
  const answers = (await Promise.all([send(), send()])).filter((answer) => answer !== null);
  const moved = rows.some((row) => row.correctsEntryId === entry._id && row.budgetCycle === null);
  const describe = (): string => `refund of ${moved ? "moved " : ""}${entry.key}: ${JSON.stringify(answers)}`;
  world.trace.note(describe());
  // A crash can lose an entry that was not yet acknowledged.
  if (answers.length === 0 || !world.checks.mirror.rows("entries").has(entry._id)) return;
  const whole = answers
    .filter((answer) => typeof answer === "object")
    .filter((answer) => answer.refund.refundedUnits === usageOf(entry));
  const isOnce = whole.length === answers.length && whole.filter(({ replayed }) => !replayed).length <= 1;
  check(isOnce, "a refund returns the whole amount once", describe);
  world.checks.promise("entries", "key", `${correctionKeyPrefix(entry._id)}refund`);
}

/** An account that the service key can address. The others stay plain. */
export function pickCustomer({ actors }: Scene, chance: Chance): Actor {
  return chance.pick(actors.filter(({ externalId }) => externalId !== null));
}

interface Refunded {
  readonly refund: { readonly refundedUnits: number };
  readonly replayed: boolean;
}

/** The response, the code of an expected refusal, or null if no response arrived. */
async function asService<Answer extends object>(
  { server }: World,
  path: string,
  args: object,
  expectedCodes: readonly string[],
): Promise<Answer | string | null> {
  try {
    return await server.as(SERVICE_KEY_HASH).mutation<Answer>(path, args);
  } catch (error) {
    const code = error instanceof ConvexError ? (error.data as { code: string }).code : "";
    if (expectedCodes.includes(code)) return code;
    throw error;
  }
}
