import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { literals } from "convex-helpers/validators";
import { type Infer, type ObjectType, v } from "convex/values";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { CUSTOMER_FILTERS, selectionOf, stageValidator } from "../../../lib/rules/dashboard/customer-filters";
import {
  type CustomerStatus,
  limitUsageValidator,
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
import { refuse } from "../../lib/refuse";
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
  stage: v.optional(stageValidator),
  planVersion: v.optional(v.number()),
  gauge: v.union(limitUsageValidator, v.null()),
  charges: amountsValidator,
  isUnpriced: v.boolean(),
  usedUnits: v.number(),
  overdue: v.optional(overdueValidator.pick("debt", "blocksAtMs")),
});
export type CustomerRow = Infer<typeof customerRowValidator>;

export const listArgs = {
  text: v.optional(v.string()),
  only: v.optional(literals(...CUSTOMER_FILTERS, "deleted")),
  plan: v.optional(v.string()),
  version: v.optional(v.number()),
  sort: v.optional(v.union(v.literal("newest"), v.literal("name"), v.literal("charges"), v.literal("limit"))),
  cursor: nullableString,
};
type Filter = Omit<ObjectType<typeof listArgs>, "cursor">;

export const customerPageValidator = v.object({
  customers: v.array(customerRowValidator),
  cursor: nullableString,
});

interface Listed {
  readonly account: Doc<"accounts">;
  readonly row: Rollup | null;
}

export function viewRows(ctx: Reader, rows: readonly Rollup[]): Promise<CustomerRow[]> {
  return Promise.all(
    rows.map(async (row) =>
      viewRow(ctx, must(await ctx.db.get(row.accountId), `${row._id} has no account`), row),
    ),
  );
}

export function standingOf(row: Rollup | null): Pick<CustomerRow, "status" | "stage" | "planVersion"> {
  if (row === null || Object.keys(row.totals.counts).every((key) => key === "failed"))
    return { status: null };
  return { status: row.status, stage: row.stage, planVersion: row.planVersion };
}

async function viewRow(ctx: Reader, account: Doc<"accounts">, row: Rollup | null): Promise<CustomerRow> {
  const { _id: id, email, externalId = null, createdAtMs } = account;
  const { planKey = null, gauge = null, usedUnits = 0 } = row ?? {};
  const { charges = {}, counts = {} } = row?.totals ?? {};
  const figures = { ...standingOf(row), gauge, charges, isUnpriced: "unpriced" in counts, usedUnits };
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

/** Streams the rollups of the narrowest index for a filter. Only a stage beside a version leaves rows to be skipped. */
function indexedRollups(ctx: Reader, { only, plan, version, sort = "newest" }: Filter): QueryStream<Rollup> {
  const { statuses, stages } = selectionOf(only);
  const rows = stream(ctx.db, schema).query("customerRollups");
  const ofStages = stages?.map((stage) =>
    plan === undefined
      ? rows.withIndex("by_stage", (q) => q.eq("stage", stage))
      : rows.withIndex("by_plan_stage", (q) => q.eq("planKey", plan).eq("stage", stage)),
  );
  if (ofStages === undefined && version === undefined) return sortedRollups(ctx, statuses, sort, plan);
  const streams =
    ofStages ??
    statuses.map((status) =>
      rows.withIndex("by_plan_version", (q) =>
        q
          .eq("planKey", plan ?? null)
          .eq("planVersion", version)
          .eq("status", status),
      ),
    );
  return mergedStream(
    streams.map((each) => each.order("desc")),
    ["createdAtMs", "_creationTime", "_id"],
  );
}

function isMatch(row: Rollup | null, { only, plan, version }: Filter): boolean {
  const { statuses, stages } = selectionOf(only);
  return (
    (only === undefined || (row !== null && statuses.includes(row.status))) &&
    (stages === undefined || stages.some((stage) => stage === row?.stage)) &&
    (plan === undefined || row?.planKey === plan) &&
    (version === undefined || row?.planVersion === version)
  );
}

export async function listedIfMatch(
  ctx: Reader,
  account: Doc<"accounts">,
  filter: Filter,
): Promise<Listed | null> {
  const row = await findRollup(ctx, account._id);
  return isMatch(row, filter) ? { account, row } : null;
}

/** Streams the customers that match a filter. Null if none can. Throws `invalid` for a version without a plan. */
export async function filteredCustomers(ctx: Reader, filter: Filter): Promise<QueryStream<Listed> | null> {
  const { text = "", only, plan, version } = filter;
  if (version !== undefined && plan === undefined) refuse("invalid", "version needs a plan", "version");
  if (only === "no_subscription" || only === "uninvoiced") {
    const start = normalizeSearchText(text);
    const accounts = await accountsWithoutSubscription(ctx, only, plan);
    const ifNamed = async (account: Doc<"accounts">): Promise<Listed | null> =>
      searchTermsOf(account).some((term) => term.startsWith(start))
        ? await listedIfMatch(ctx, account, { version })
        : null;
    return accounts?.map(ifNamed) ?? null;
  }
  if (text.trim() !== "") return matchingAccounts(ctx, text).map((each) => listedIfMatch(ctx, each, filter));
  return indexedRollups(ctx, filter).map(async (row) =>
    isMatch(row, filter)
      ? { account: must(await ctx.db.get(row.accountId), `${row._id} has no account`), row }
      : null,
  );
}

export async function listCustomers(
  ctx: Reader,
  { cursor, ...filter }: ObjectType<typeof listArgs>,
  numItems: number,
): Promise<Infer<typeof customerPageValidator>> {
  const matches = await filteredCustomers(ctx, filter);
  if (matches === null) return { customers: [], cursor: null };
  const page = await readBoundedPage(matches, { cursor, numItems, maximumRowsRead: TERMS_READ_MAX });
  const { text = "", only } = filter;
  // If the search found nothing, look for an exact account id, provider id or email. This also finds deleted, merged
  // and lab accounts.
  const isUnfound = text.trim() !== "" && page.rows.length === 0 && cursor === null;
  const named =
    isUnfound && only !== "no_subscription" && only !== "uninvoiced"
      ? await findAccountsByIdOrEmail(ctx, text)
      : [];
  const found = [...page.rows, ...(await Promise.all(named.map((each) => listedIfMatch(ctx, each, filter))))];
  const customers = found.flatMap((each) => (each === null ? [] : viewRow(ctx, each.account, each.row)));
  return { customers: await Promise.all(customers), cursor: page.cursor };
}
