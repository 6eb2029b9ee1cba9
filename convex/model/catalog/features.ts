import {
  BUILT_IN_FEATURES,
  type Feature,
  FEATURE_CLICKS,
  FEATURE_TOKENS,
  FEATURES_MAX,
  KEY_PATTERN,
  KEY_RULE,
} from "../../../lib/billing/features";
import { checkUnits } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { recordAct } from "../records/auditLog";

/** Built-in and added features, sorted by key. */
export async function listFeatures(ctx: Pick<QueryCtx, "db">): Promise<Feature[]> {
  const rows = await ctx.db.query("features").take(FEATURES_MAX);
  const byKey = new Map([...BUILT_IN_FEATURES, ...rows].map(({ key, name }) => [key, { key, name }]));
  return [...byKey.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
}

/** The keys of every feature, or only `wanted`. Throws `invalid` if that one is unknown. */
export async function meteredFeatures(ctx: Pick<QueryCtx, "db">, wanted?: string): Promise<string[]> {
  const keys = (await listFeatures(ctx)).map(({ key }) => key);
  if (wanted === undefined) return keys;
  return keys.includes(wanted) ? [wanted] : refuse("invalid", unknownFeature(wanted, keys));
}

/** The features that have limits and budgets. */
export async function gatedFeatures(ctx: Pick<QueryCtx, "db">): Promise<string[]> {
  return (await meteredFeatures(ctx)).filter((key) => key !== FEATURE_CLICKS);
}

/** Why a job, event or limit cannot use this feature, or null. The default feature costs no read. */
export async function featureError(ctx: Pick<QueryCtx, "db">, key: string): Promise<string | null> {
  if (key === FEATURE_TOKENS) return null;
  if (key === FEATURE_CLICKS) return 'The feature "clicks" is metered by short links only and has no limit';
  return (await findFeature(ctx, key)) === null ? unknownFeature(key, await gatedFeatures(ctx)) : null;
}

/** The feature of a request, `tokens` by default. Throws `invalid`. */
export async function requireFeature(
  ctx: Pick<QueryCtx, "db">,
  key: string = FEATURE_TOKENS,
): Promise<string> {
  const error = await featureError(ctx, key);
  return error === null ? key : refuse("invalid", error);
}

export async function checkLimits(ctx: Pick<QueryCtx, "db">, limits: Doc<"plans">["limits"]): Promise<void> {
  for (const [feature, units] of Object.entries(limits)) {
    await requireFeature(ctx, feature);
    const error = units === null ? null : checkUnits(`limits.${feature}`, units);
    if (error !== null) refuse("invalid", error.message);
  }
}

/** Creates or renames a feature. */
export async function saveFeature(
  ctx: MutationCtx,
  feature: Feature,
  actor: string,
  nowMs: number,
): Promise<void> {
  checkKeyAndName(feature);
  const keys = await meteredFeatures(ctx);
  if (!keys.includes(feature.key) && keys.length >= FEATURES_MAX)
    refuse("invalid", `An installation can have at most ${FEATURES_MAX} features`);
  const row = await findFeature(ctx, feature.key);
  if (row?.name === feature.name) return;
  if (row === null) await ctx.db.insert("features", feature);
  else await ctx.db.patch(row._id, feature);
  const before = row && { key: row.key, name: row.name };
  await recordAct(ctx, {
    actor,
    action: "feature_saved",
    accountId: null,
    details: { ...feature },
    before,
    nowMs,
  });
}

const NAME_LENGTH_MAX = 200;

export function checkKeyAndName({ key, name }: Feature): void {
  if (!KEY_PATTERN.test(key)) refuse("invalid", `key ${KEY_RULE}`);
  if (name.trim() === "" || name.length > NAME_LENGTH_MAX)
    refuse("invalid", `name must have 1 to ${NAME_LENGTH_MAX} characters`);
}

export function findFeature(ctx: Pick<QueryCtx, "db">, key: string): Promise<Doc<"features"> | null> {
  return ctx.db
    .query("features")
    .withIndex("by_key", (q) => q.eq("key", key))
    .unique();
}

function unknownFeature(key: string, known: readonly string[]): string {
  return `Unknown feature ${JSON.stringify(key)}. Known features: ${known.join(", ")}`;
}
