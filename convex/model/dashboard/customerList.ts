import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { type Infer, type ObjectType, v } from "convex/values";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import {
  type CustomerStatus,
  limitUsageValidator,
  STATUS_GROUPS,
  statusValidator,
} from "../../../lib/rules/dashboard/limit-status";
import {
  normalizeSearchText,
  indexedTermPrefix,
  searchTermsOf,
} from "../../../lib/rules/dashboard/search-terms";
import { amountsValidator } from "../../../lib/rules/dashboard/totals";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readBoundedPage } from "../../lib/pagination";
import schema from "../../schema";
import { accountsWithoutSubscription } from "../customers/withoutSubscription";
import { overdueValidator, readOverdue } from "../gate/overdue";
import { accountName } from "../records/displayNames";
import { findAccountsByIdOrEmail } from "../records/idSearch";
import { findRollup } from "../records/customerIndex";

/** Customers with their rolled-up figures: sorted, filtered and searched through indexes. */

type Reader = Pick<QueryCtx, "db">;
type Rollup = Doc<"customerRollups">;

/**
 * The maximum number of search terms read per page. Each term costs up to two further reads, and Convex allows 4,096
 * per function.
 */
export const TERMS_READ_MAX = 1_000;
/** The highest code point. A prefix followed by it is the upper bound of a prefix search. */
const LAST_CHARACTER = "\u{10FFFF}";

const SORTS = {
  newest: { fields: ["createdAtMs"], order: "desc" },
  name: { fields: ["sortName"], order: "asc" },
  charges: { fields: ["amount", "usedUnits"], order: "desc" },
  limit: { fields: ["share"], order: "desc" },
} as const;

const nullableString = v.union(v.string(), v.null());

export const customerRowValidator = v.object({
  id: v.string(),
  name: v.string(),
  email: nullableString,
  externalId: nullableString,
  planKey: nullableString,
  canChangePlan: v.boolean(),
  createdAtMs: v.number(),
  /** Null until the first rollup of the customer. */
  status: v.union(statusValidator, v.null()),
  gauge: v.union(limitUsageValidator, v.null()),
  charges: amountsValidator,
  isUnpriced: v.boolean(),
  usedUnits: v.number(),
  overdue: v.optional(overdueValidator.pick("debt", "blocksAtMs")),
});
export type CustomerRow = Infer<typeof customerRowValidator>;

export const listArgs = {
  text: v.optional(v.string()),
  only: v.optional(
    v.union(
      v.literal("blocked"),
      v.literal("near"),
      v.literal("overdue"),
      v.literal("no_plan"),
      v.literal("no_subscription"),
      v.literal("uninvoiced"),
      v.literal("deleted"),
    ),
  ),
  plan: v.optional(v.string()),
  sort: v.optional(v.union(v.literal("newest"), v.literal("name"), v.literal("charges"), v.literal("limit"))),
  cursor: nullableString,
};

export function viewRows(ctx: Reader, rows: readonly Rollup[]): Promise<CustomerRow[]> {
  return Promise.all(
    rows.map(async (row) =>
      viewRow(ctx, must(await ctx.db.get(row.accountId), `${row._id} has no account`), row),
    ),
  );
}

async function viewRow(ctx: Reader, account: Doc<"accounts">, row: Rollup | null): Promise<CustomerRow> {
  const { _id: id, email, externalId = null, createdAtMs } = account;
  const { planKey = null, gauge = null, usedUnits = 0 } = row ?? {};
  const { charges = {}, counts = {} } = row?.totals ?? {};
  const status = row === null || Object.keys(counts).every((key) => key === "failed") ? null : row.status;
  const figures = { status, gauge, charges, isUnpriced: "unpriced" in counts, usedUnits };
  // Neither the debt nor the time of the stop depends on the present time.
  const overdue = await readOverdue(ctx, account, 0);
  const canChangePlan = externalId !== null && !hasExternalProvider(account);
  return {
    id,
    name: accountName(account),
    email,
    externalId,
    planKey,
    canChangePlan,
    createdAtMs,
    ...figures,
    overdue: overdue === null ? undefined : { debt: overdue.debt, blocksAtMs: overdue.blocksAtMs },
  };
}

export function sortedRollups(
  ctx: Reader,
  statuses: readonly CustomerStatus[],
  sort: keyof typeof SORTS,
  planKey?: string,
): QueryStream<Rollup> {
  const { fields, order } = SORTS[sort];
  const streams = statuses.map((status) => {
    const rows = stream(ctx.db, schema).query("customerRollups");
    return planKey === undefined
      ? rows.withIndex(`by_${sort}`, (q) => q.eq("status", status)).order(order)
      : rows.withIndex(`by_plan_${sort}`, (q) => q.eq("planKey", planKey).eq("status", status)).order(order);
  });
  return mergedStream(streams, [...fields, "_creationTime", "_id"]);
}

/**
 * Streams the accounts that have a search term starting with `text`, each once. They are sorted by term, so exact
 * matches come first.
 */
export function matchingAccounts(ctx: Reader, text: string): QueryStream<Doc<"accounts">> {
  const start = normalizeSearchText(text);
  const from = indexedTermPrefix(start);
  return stream(ctx.db, schema)
    .query("customerTerms")
    .withIndex("by_term", (q) => q.gte("term", from).lt("term", from + LAST_CHARACTER))
    .map(async ({ accountId, term }) => {
      const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
      const [first] = searchTermsOf(account)
        .filter((each) => each.startsWith(start))
        .toSorted();
      return first !== undefined && term === indexedTermPrefix(first) ? account : null;
    });
}

/** Lists customers without a subscription. It reads accounts instead of rollups, so it supports only one sort order. */
async function listWithoutSubscription(
  ctx: Reader,
  { only, text, plan }: { only: "no_subscription" | "uninvoiced"; text: string; plan: string | undefined },
  size: { cursor: string | null; numItems: number },
): Promise<{ customers: CustomerRow[]; cursor: string | null }> {
  const accounts = await accountsWithoutSubscription(ctx, only, plan);
  if (accounts === null) return { customers: [], cursor: null };
  const start = normalizeSearchText(text);
  const rows = accounts.map(async (account) =>
    searchTermsOf(account).some((term) => term.startsWith(start))
      ? await viewRow(ctx, account, await findRollup(ctx, account._id))
      : null,
  );
  const page = await readBoundedPage(rows, { ...size, maximumRowsRead: TERMS_READ_MAX });
  return { customers: page.rows, cursor: page.cursor };
}

export async function listCustomers(
  ctx: Reader,
  { text = "", only, plan, sort = "newest", cursor }: ObjectType<typeof listArgs>,
  numItems: number,
): Promise<{ customers: CustomerRow[]; cursor: string | null }> {
  if (only === "no_subscription" || only === "uninvoiced")
    return await listWithoutSubscription(ctx, { only, text, plan }, { cursor, numItems });
  const statuses: readonly CustomerStatus[] = STATUS_GROUPS[only ?? "all"];
  if (text.trim() === "") {
    const page = await readBoundedPage(sortedRollups(ctx, statuses, sort, plan), { cursor, numItems });
    return { customers: await viewRows(ctx, page.rows), cursor: page.cursor };
  }
  const wanted = async (account: Doc<"accounts">): Promise<CustomerRow | null> => {
    const row = await findRollup(ctx, account._id);
    const hasStatus = only === undefined || (row !== null && statuses.includes(row.status));
    return hasStatus && (plan === undefined || row?.planKey === plan)
      ? await viewRow(ctx, account, row)
      : null;
  };
  const matches = matchingAccounts(ctx, text).map(wanted);
  const page = await readBoundedPage(matches, { cursor, numItems, maximumRowsRead: TERMS_READ_MAX });
  if (page.rows.length > 0 || cursor !== null) return { customers: page.rows, cursor: page.cursor };
  // If the search found nothing, look for an exact account id, provider id or email. This also finds deleted, merged
  // and lab accounts.
  const named = await Promise.all((await findAccountsByIdOrEmail(ctx, text)).map(wanted));
  return { customers: named.filter((row) => row !== null), cursor: page.cursor };
}
