import { type Infer, v } from "convex/values";
import { CYCLE_NAME_PATTERN, cyclesOfMonth } from "../../../lib/billing/cycle";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { nextCursor } from "../../lib/lookups";
import { listFeatures } from "../catalog/features";
import { readStatement, statementValidator } from "./statement";

/** Statements with their customers, for billing systems. */

/** A function has 4,096 reads. A statement needs a few, and more for each feature that was used. */
const READS_MAX = 3_600;
const READS_PER_STATEMENT = 4;
const READS_PER_FEATURE = 36;

const nullableString = v.union(v.string(), v.null());

export const customerStatementValidator = v.object({
  accountId: v.string(),
  /** Null for an account without one, and after deletion. */
  externalId: nullableString,
  deletedAtMs: v.union(v.number(), v.null()),
  ...statementValidator.fields,
});
type CustomerStatement = Infer<typeof customerStatementValidator>;

export async function readCustomerStatement(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  cycle: string | undefined,
  nowMs: number,
): Promise<CustomerStatement> {
  const { _id: accountId, externalId = null, deletedAtMs } = await withOwnerId(ctx, account);
  return { accountId, externalId, deletedAtMs, ...(await readStatement(ctx, account, cycle, nowMs)) };
}

/** Oldest account first. One without usage or fees is listed only if it existed during the cycle, so a page can be short. */
export async function listStatements(
  ctx: Pick<QueryCtx, "db">,
  { cycle, cursor, limit }: { cycle?: string; cursor: string | null; limit: number },
  nowMs: number,
): Promise<{ statements: CustomerStatement[]; cursor: string | null }> {
  const readsEach = READS_PER_STATEMENT + READS_PER_FEATURE * (await listFeatures(ctx)).length;
  const page = await ctx.db
    .query("accounts")
    .withIndex("by_throw_away", (q) => q.eq("isThrowAway", undefined))
    .paginate({ numItems: Math.min(limit, Math.floor(READS_MAX / readsEach)), cursor });
  const statements = await Promise.all(
    page.page.flatMap((account) =>
      namesOf(account, cycle).map(async (name) => {
        const statement = await readCustomerStatement(ctx, account, name, nowMs);
        const { startMs, endMs } = statement.cycle;
        const existed =
          account.mergedIntoAccountId === null &&
          account.createdAtMs < endMs &&
          (account.deletedAtMs ?? Infinity) >= startMs;
        return existed || statement.lines.length + statement.fees.length > 0 ? [statement] : [];
      }),
    ),
  );
  return { statements: statements.flat(), cursor: nextCursor(page) };
}

/** A month stands for all of an account's cycles that start in it. */
function namesOf(account: Doc<"accounts">, cycle: string | undefined): (string | undefined)[] {
  if (cycle === undefined || !CYCLE_NAME_PATTERN.test(cycle)) return [cycle];
  return cyclesOfMonth(account, cycle).flatMap(({ name }) => (name.startsWith(cycle) ? name : []));
}

/** An account that was linked to Kinde can still owe a fee, but its external id has moved to the other account. */
export async function withOwnerId(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<Doc<"accounts">> {
  if (account.mergedIntoAccountId === null || !account.hadFee) return account;
  return { ...account, externalId: (await ctx.db.get(account.mergedIntoAccountId))?.externalId };
}
