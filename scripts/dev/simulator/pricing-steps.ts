/** Simulation steps that a seller's backend performs with its service key: grants and refunds. */
import { ConvexError } from "convex/values";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { correctionKeyPrefix } from "../../../lib/rules/ledger/corrections.ts";
import { usageOf } from "../../../lib/rules/ledger/parts.ts";
import { eventKeyOf } from "../../../lib/rules/usage/event.ts";
import type { RandomChoices } from "./chance.ts";
import { FEATURES } from "./features.ts";
import type { EntryRow, JobRow } from "./gate-rows.ts";
import { hasReferenceBill } from "./judge/compare.ts";
import type { SimulatedAccount, SimulationState } from "./perform.ts";
import { hasRuns } from "./seeds.ts";
import { SERVICE_KEY_HASH } from "./server.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

const MEMBERS = [{ member: "ann" }, { member: "bob" }, {}] as const;

/** Picks the metadata that per-member caps are keyed by. Some requests name no member. */
export function pickMember(chance: RandomChoices): { member?: string } {
  return chance.pick(MEMBERS);
}

/** Sends the same grant twice at once, and sometimes reuses its key with another amount. */
export async function grant(
  world: SimulatedWorld,
  { externalId }: SimulatedAccount,
  key: string,
  chance: RandomChoices,
): Promise<void> {
  const args = {
    externalId,
    key,
    feature: chance.happens(0.5) ? FEATURE_TOKENS : chance.pick(FEATURES),
    units: chance.between(1, 4_000),
    expiresAtMs: chance.happens(0.5) ? Math.floor(world.clock.nowMs()) + chance.between(5, 90) * 1_000 : null,
  };
  world.checks.history.grants.set(key, args);
  // Allow an `invalid` error, because the grant can expire before the request arrives.
  const put = (units: number) =>
    mutate<{ created: boolean }>(world, SERVICE_KEY_HASH, "grants:put", { ...args, units }, [
      "invalid",
      "key_conflict",
    ]);
  const results = await Promise.all([put(args.units), put(args.units)]);
  const describe = (): string => `grant ${key}: ${JSON.stringify(results)}`;
  world.trace.note(describe());
  const saved = results.filter((result) => result !== null && typeof result === "object");
  const isOnce = saved.filter(({ created }) => created).length <= 1 && !results.includes("key_conflict");
  checkInvariant(isOnce, "a payment grants once", describe);
  if (saved.length === 0) return;
  world.checks.expectDurable("grants", "key", key);
  if (!chance.happens(0.3)) return;
  const changed = await put(args.units + 1);
  checkInvariant(changed === null || changed === "key_conflict", "a payment grants once", () =>
    JSON.stringify(changed),
  );
}

export async function revokeGrant(scene: SimulationState, chance: RandomChoices): Promise<void> {
  const { world } = scene;
  const { externalId, accountId } = pickCustomer(scene, chance);
  const grants = [...world.checks.mirror.rows("grants").values()].filter(
    (row) => row["accountId"] === accountId,
  );
  if (grants.length === 0) return;
  // Allow `not_found`, because a crash can lose a grant that was not yet acknowledged.
  const args = { externalId, key: chance.pick(grants)["key"] };
  const result = await mutate(world, SERVICE_KEY_HASH, "grants:revoke", args, ["not_found"]);
  world.trace.note(`revoke: ${JSON.stringify(result)}`);
}

/** Refunds a job or event twice at once. Runs, and entries that were moved, refunded or reviewed, are preferred. */
export async function refund({ world, actors }: SimulationState, chance: RandomChoices): Promise<void> {
  const customers = new Map(actors.map(({ accountId, externalId }) => [accountId, externalId]));
  const rows = [...world.checks.mirror.rows("entries").values()] as EntryRow[];
  const corrected = new Set(rows.map(({ correctsEntryId }) => correctsEntryId));
  const all = rows.filter(
    ({ accountId, origin, budgetCycle }) =>
      customers.get(accountId) && ["job", "event"].includes(origin.kind) && budgetCycle !== null,
  );
  if (all.length === 0) return;
  const settled = new Set(rows.filter(({ origin }) => origin.reviewId).map(({ meterId }) => meterId));
  // Take the two newest entries of each reviewed meter, because a review's decision affects the newest entries.
  const reviewed = [...settled].flatMap((id) => all.filter(({ meterId }) => meterId === id).slice(-2));
  const runs = all.filter(({ key }) => world.checks.mirror.rows("jobs").get(key)?.["children"]);
  const preferred = chance.pick([
    all,
    reviewed,
    all.filter(({ _id }) => corrected.has(_id)),
    ...(hasRuns(world) ? [runs] : []),
  ]);
  const entry = chance.pick(preferred.length > 0 ? preferred : all);
  const args = {
    onBehalfOf: customers.get(entry.accountId),
    ...(entry.origin.kind === "job" ? { jobId: entry.key } : { eventKey: eventKeyOf(entry.key) }),
  };
  const send = () =>
    mutate<Refunded>(world, SERVICE_KEY_HASH, "usage:refund", args, ["not_found", "job_running"]);
  // A run is refunded with its children, and not while one of them runs.
  const job = (): JobRow | undefined => world.checks.mirror.rows("jobs").get(entry.key) as JobRow | undefined;
  const results = (await Promise.all([send(), send()])).filter(
    (result) => result !== null && (result !== "job_running" || job()?.children === undefined),
  );
  const moved = rows.some((row) => row.correctsEntryId === entry._id && row.budgetCycle === null);
  const label = moved ? "moved " : reviewed.includes(entry) ? "reviewed " : "";
  const describe = (): string => `refund of ${label}${entry.key}: ${JSON.stringify(results)}`;
  world.trace.note(describe());
  // A crash can lose an entry that was not yet acknowledged.
  if (results.length === 0 || !world.checks.mirror.rows("entries").has(entry._id)) return;
  const whole = results
    .filter((result) => typeof result === "object" && result !== null)
    .filter((result) => result.refund.refundedUnits === usageOf(entry) + (job()?.children?.usedUnits ?? 0));
  const isOnce = whole.length === results.length && whole.filter(({ replayed }) => !replayed).length <= 1;
  checkInvariant(isOnce, "a refund returns the whole amount once", describe);
  if (job()?.children && whole.some(({ replayed }) => !replayed)) world.coverage.add("refunds");
  world.checks.expectDurable("entries", "key", `${correctionKeyPrefix(entry._id)}refund`);
}

/**
 * Picks an account with an external ID, which a service key can address. Accounts without one get no grants, caps or
 * refunds.
 */
export function pickCustomer({ actors }: SimulationState, chance: RandomChoices): SimulatedAccount {
  return chance.pick(actors.filter(({ externalId }) => externalId !== null));
}

export function pickLocalCustomer({ actors }: SimulationState, chance: RandomChoices): SimulatedAccount {
  return chance.pick(actors.filter(hasReferenceBill));
}

interface Refunded {
  readonly refund: { readonly refundedUnits: number };
  readonly replayed: boolean;
}

/** Runs a mutation. Returns its result, the error code if it is one of `expectedCodes`, or null if no response arrived. */
export async function mutate<Result extends object>(
  { server }: SimulatedWorld,
  keyHash: string,
  path: string,
  args: object,
  expectedCodes: readonly string[],
): Promise<Result | string | null> {
  try {
    return await server.as(keyHash).mutation<Result>(path, args);
  } catch (error) {
    const code = error instanceof ConvexError ? (error.data as { code: string }).code : "";
    if (expectedCodes.includes(code)) return code;
    throw error;
  }
}
