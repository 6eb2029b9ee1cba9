import { stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";
import {
  type StatementCost,
  statementCostOf,
  statementCostValidator,
} from "../../../lib/rules/dashboard/margin";
import { MONTH_PATTERN } from "../../../lib/rules/dashboard/months";
import { amountsValidator, totalsValidator } from "../../../lib/rules/dashboard/totals";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { readBoundedPage } from "../../lib/pagination";
import schema from "../../schema";
import { cycleValidator } from "../../tables/validators";
import { accountName } from "../records/displayNames";
import { findAccountsByIdOrEmail } from "../records/idSearch";
import { matchingAccounts, TERMS_READ_MAX } from "./customerList";
import { findSummary } from "./statementRollups";

/** Reads the months and their statements from the rollups, so the cost does not grow with the number of customers. */

type Reader = Pick<QueryCtx, "db">;

const MONTHS_MAX = 240;
const PAGE = 25;

const nullableString = v.union(v.string(), v.null());

export const monthValidator = v.object({
  month: v.string(),
  ...totalsValidator.pick("charges", "fees", "adjustments", "packs").fields,
  statements: v.number(),
  open: v.number(),
  unpriced: v.number(),
  hasCalls: v.optional(v.literal(true)),
});
export type Month = Infer<typeof monthValidator>;

/** The months that have statements, newest first. */
export async function listMonths(ctx: Reader): Promise<Month[]> {
  const rows = await ctx.db.query("monthRollups").withIndex("by_month").order("desc").take(MONTHS_MAX);
  return rows.map(({ month, totals: { charges, fees, adjustments, packs, counts, models } }) => {
    const count = (key: string): number => Number(counts[key] ?? 0);
    return {
      month,
      charges,
      fees,
      adjustments,
      packs,
      statements: count("statements"),
      open: count("open"),
      unpriced: count("unpriced"),
      hasCalls: models && true,
    };
  });
}

const statementRowValidator = v.object({
  account: v.object({ id: v.string(), name: v.string(), email: nullableString, externalId: nullableString }),
  cycle: cycleValidator,
  planKeys: v.array(v.string()),
  charges: amountsValidator,
  packs: v.optional(amountsValidator),
  models: v.optional(statementCostValidator),
  isOpen: v.boolean(),
  isUnpriced: v.boolean(),
});
export type StatementRow = Infer<typeof statementRowValidator>;

export const monthPageValidator = v.object({
  statements: v.array(statementRowValidator),
  cursor: nullableString,
});

/**
 * Reads a page of a month's statements, sorted by currency and then by amount, largest first, or by margin, lowest first.
 * Search results are sorted by the text that matched instead.
 */
export async function readMonthPage(
  ctx: Reader,
  {
    month,
    text = "",
    sort,
    cursor,
  }: { month: string; text?: string; sort?: "total" | "margin"; cursor: string | null },
): Promise<Infer<typeof monthPageValidator>> {
  if (!MONTH_PATTERN.test(month)) refuse("invalid", "month must be a month, such as 2026-10");
  if (text.trim() === "") {
    const rows = stream(ctx.db, schema)
      .query("statementRollups")
      .withIndex(sort === "margin" ? "by_loss" : "by_month", (q) => q.eq("month", month))
      .order("desc");
    const page = await readBoundedPage(rows, { cursor, numItems: PAGE });
    return { statements: await viewRows(ctx, page.rows), cursor: page.cursor };
  }
  const rowsOf = ({ _id }: Doc<"accounts">): Promise<Doc<"statementRollups">[]> =>
    ctx.db
      .query("statementRollups")
      .withIndex("by_account", (q) => q.eq("accountId", _id).gte("cycle", month).lte("cycle", `${month}.9`))
      .collect();
  const matches = matchingAccounts(ctx, text).map(async (account) => {
    const rows = await rowsOf(account);
    return rows.length === 0 ? null : { rows };
  });
  const page = await readBoundedPage(matches, { cursor, numItems: PAGE, maximumRowsRead: TERMS_READ_MAX });
  // If the search found nothing, try the text as an exact id or email. A deleted customer has no search terms, and can
  // be found only this way.
  const isExact = page.rows.length === 0 && cursor === null;
  const found = isExact
    ? await Promise.all((await findAccountsByIdOrEmail(ctx, text)).map(rowsOf))
    : page.rows.map(({ rows }) => rows);
  return { statements: await viewRows(ctx, found.flat()), cursor: page.cursor };
}

/** Adds a statement's cost and margin, as of the last rollup. */
export async function withModelCost<Each extends { accountId: string; cycle: { name: string } }>(
  ctx: Reader,
  statement: Each,
): Promise<Each & { models?: StatementCost }> {
  const accountId = ctx.db.normalizeId("accounts", statement.accountId);
  const row = accountId && (await findSummary(ctx, accountId, statement.cycle.name));
  return { ...statement, models: row ? statementCostOf(row.totals) : undefined };
}

function viewRows(ctx: Reader, rows: readonly Doc<"statementRollups">[]): Promise<StatementRow[]> {
  return Promise.all(
    rows.map(async ({ accountId: id, cycle: name, startMs, endMs, planKeys, totals }) => {
      const { charges, packs, counts } = totals;
      const account = must(await ctx.db.get(id), `account ${id} is missing`);
      return {
        account: {
          id,
          name: accountName(account),
          email: account.email,
          externalId: account.externalId ?? null,
        },
        cycle: { name, startMs, endMs },
        planKeys,
        charges,
        packs,
        models: statementCostOf(totals),
        isOpen: "open" in counts,
        isUnpriced: "unpriced" in counts,
      };
    }),
  );
}
