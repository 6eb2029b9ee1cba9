import { v } from "convex/values";

import {
  fixedProvider,
  type LimitProvider,
  type TotalRead,
  type TotalWrite,
  type AgreementsRead,
  fixedAgreement,
  type ProviderName,
} from "../../../lib/billing/provider";
import type { Reading } from "../../../lib/ledger/report-outcome";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery, type QueryCtx } from "../../_generated/server";
import type { CustomerDirectory } from "./directory";
import { kindeOf, readKindeAgreements } from "./kinde/billing";
import { kindeDirectory } from "./kinde/directory";
import type { MeterTarget } from "./meterTarget";
import { providerValidator } from "../../../lib/gate/validators";
import { limitUnitsValidator } from "../../tables/validators";
import { findFixedLimit } from "../../lib/lookups";
import { prefetchedAccount } from "./prefetch";
import { stripeMeter } from "./stripe/adapter";

/** Which provider an account is on, and the rows of ours that stand in for one. */

interface ProviderAdapter {
  /** Limits and totals. `meterId` is null when only limits are read. */
  connect(ctx: ActionCtx, accountId: Id<"accounts">, meterId: Id<"meters"> | null): LimitProvider;
  readAgreements(
    ctx: ActionCtx,
    accountId: Id<"accounts">,
    needsAnchor: boolean,
  ): Promise<AgreementsRead | null>;
  /** Absent when Holdfast manages the customers and plans itself. */
  readonly directory?: CustomerDirectory;
}

/** The only dispatch on the provider. A new provider does not compile until it has an entry. */
export const ADAPTERS: Readonly<Record<ProviderName, ProviderAdapter>> = {
  kinde: { connect: kindeOf, readAgreements: readKindeAgreements, directory: kindeDirectory },
  fixed: {
    connect: fixedOf,
    readAgreements: async (_ctx, accountId) => ({
      sentAtMs: Date.now(),
      listed: [fixedAgreement(accountId)],
      anchorMs: null,
    }),
  },
};

export function directoryOf(provider: ProviderName): CustomerDirectory {
  return must(ADAPTERS[provider].directory, `the ${provider} provider has no customer directory`);
}

/** The directory of the provider that signs users and organizations in. */
export function ownerDirectory(): CustomerDirectory {
  return directoryOf("kinde");
}

/** The limits of an account. */
export async function limitProvider(ctx: ActionCtx, accountId: Id<"accounts">): Promise<LimitProvider> {
  const name: ProviderName =
    prefetchedAccount(ctx, accountId)?.provider ??
    (await ctx.runQuery(internal.model.providers.providers.nameOf, { accountId }));
  return ADAPTERS[name].connect(ctx, accountId, null);
}

function meterProvider(
  ctx: ActionCtx,
  { provider, accountId, meterId }: MeterTarget,
): Omit<LimitProvider, "readLimit"> {
  if (provider === "stripe") return stripeMeter(ctx, meterId);
  return ADAPTERS[provider].connect(ctx, accountId, meterId);
}

function fixedOf(ctx: ActionCtx, accountId: Id<"accounts">, meterId: Id<"meters"> | null): LimitProvider {
  const lookUp = (_account: string, feature: string): Promise<{ limitUnits: number | null } | null> =>
    ctx.runQuery(internal.model.providers.providers.fixedLimit, { accountId, feature });
  if (meterId === null) return fixedProvider(lookUp);
  return fixedProvider(lookUp, {
    read: () => ctx.runQuery(internal.model.providers.providers.readFixedTotal, { meterId }),
    write: async (_meter, totalUnits) => {
      await ctx.runMutation(internal.model.providers.providers.writeFixedTotal, { meterId, totalUnits });
    },
  });
}

/**
 * Sets the total of a meter, unless the write could not start before `startBeforeMs`. Never throws: what a deployment
 * without settings or a lost database connection throws is a failure like any other.
 */
export async function writeTotal(
  ctx: ActionCtx,
  target: MeterTarget,
  totalUnits: number,
  startBeforeMs: number,
): Promise<TotalWrite> {
  try {
    return await meterProvider(ctx, target).setTotal(target, totalUnits, startBeforeMs);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return { kind: "failed", reason, retryAfterMs: null, committed: "unknown", isRefused: false };
  }
}

/** Reads the total of a meter: of the cycle under way, or of one that has closed. */
export async function readTotal(ctx: ActionCtx, target: MeterTarget, isClosed: boolean): Promise<Reading> {
  return (await lookAtTotal(ctx, target, isClosed)).reading;
}

export interface Look {
  readonly reading: Reading;
  /** Of an unreadable meter: whether the provider did not answer, would not have the question, or could not tell. */
  readonly fault: "no_answer" | "refused" | "untold" | null;
}

/** The same with the reason why nothing was read. Never throws. */
export async function lookAtTotal(ctx: ActionCtx, target: MeterTarget, isClosed: boolean): Promise<Look> {
  try {
    const provider = meterProvider(ctx, target);
    const read = await (isClosed ? provider.readClosedTotal(target) : provider.readTotal(target));
    if (read.kind === "read") return { reading: read, fault: null };
    return { reading: { kind: "unreadable", error: read.reason }, fault: faultOf(read) };
  } catch (thrown) {
    const error = thrown instanceof Error ? thrown.message : String(thrown);
    return { reading: { kind: "unreadable", error }, fault: "no_answer" };
  }
}

function faultOf(read: Exclude<TotalRead, { kind: "read" }>): Look["fault"] {
  if (read.kind !== "failed") return "untold";
  return read.isRefused ? "refused" : "no_answer";
}

export const nameOf = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: providerValidator,
  handler: async (ctx, { accountId }) =>
    must(await ctx.db.get(accountId), `account ${accountId} is gone`).provider,
});

export const fixedLimit = internalQuery({
  args: { accountId: v.id("accounts"), feature: v.string() },
  returns: v.union(v.object({ limitUnits: limitUnitsValidator }), v.null()),
  handler: async (ctx, { accountId, feature }) => {
    const row = await findFixedLimit(ctx, accountId, feature);
    return row === null ? null : { limitUnits: row.limitUnits };
  },
});

export const readFixedTotal = internalQuery({
  args: { meterId: v.id("meters") },
  returns: v.union(v.number(), v.null()),
  handler: async (ctx, { meterId }) => (await findFixedTotal(ctx, meterId))?.totalUnits ?? null,
});

export const writeFixedTotal = internalMutation({
  args: { meterId: v.id("meters"), totalUnits: v.number() },
  returns: v.null(),
  handler: async (ctx, { meterId, totalUnits }) => {
    const row = await findFixedTotal(ctx, meterId);
    const written = { totalUnits, writtenAtMs: Date.now() };
    if (row === null) await ctx.db.insert("fixedTotals", { meterId, ...written });
    else await ctx.db.patch(row._id, written);
    return null;
  },
});

function findFixedTotal(ctx: Pick<QueryCtx, "db">, meterId: Id<"meters">) {
  return ctx.db
    .query("fixedTotals")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .unique();
}
