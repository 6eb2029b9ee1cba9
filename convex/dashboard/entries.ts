import { v } from "convex/values";
import { FEATURE_CLICKS } from "../../lib/rules/billing/features";
import { breakdownOf } from "../../lib/rules/links/breakdown";
import { entryViewValidator } from "../model/statements/entryViews";
import { accountQuery, operatorQuery } from "../lib/functions";
import { findAccount } from "../lib/lookups";
import { requireCycle } from "../model/ledger/cycles";
import { cyclesBackTo, firstCycleOf, filterArgs, readPage } from "../model/statements/entrySearch";
import { archiveCutoffFields } from "../model/records/archiveCut";

export const experimental_reuseContext = true;

/** Queries for the ledger screen. They list the newest entries first, unlike `entries.list` in the API. */

/** Lists the cycles before `cycle`, newest first, back to the first with any usage. */
export const earlierCycles = accountQuery({
  scope: "usage:read",
  args: { cycle: v.string() },
  returns: v.array(v.string()),
  handler: async (ctx, { cycle }) => {
    const { account } = ctx.principal;
    const { startMs } = requireCycle(account, cycle, Date.now());
    return cyclesBackTo(account, await firstCycleOf(ctx, account._id), startMs)
      .slice(1)
      .map(({ name }) => name);
  },
});

const pageReturns = v.object({
  cycle: v.object({ name: v.string(), startMs: v.number(), endMs: v.number() }),
  entries: v.array(entryViewValidator),
  ...archiveCutoffFields,
  cursor: v.union(v.string(), v.null()),
});

export const recent = accountQuery({
  scope: "usage:read",
  args: filterArgs,
  returns: pageReturns,
  handler: (ctx, filter) => readPage(ctx, ctx.principal.account, filter),
});

const CLICKS_PER_PAGE = 10;

/** Lists a link's clicks, each with the names that its referrer and browser have in the link's sources. */
export const ofLink = accountQuery({
  scope: "usage:read",
  args: { linkId: v.string(), cycle: filterArgs.cycle, cursor: filterArgs.cursor },
  returns: pageReturns.omit("entries").extend({
    entries: v.array(
      entryViewValidator.extend({ referrer: v.optional(v.string()), browser: v.optional(v.string()) }),
    ),
  }),
  handler: async (ctx, args) => {
    const filter = { ...args, all: true, feature: FEATURE_CLICKS };
    const page = await readPage(ctx, ctx.principal.account, filter, CLICKS_PER_PAGE);
    const entries = page.entries.map((entry) => {
      const { referrers, browsers } = breakdownOf(entry.origin.kind === "click" ? [entry.origin] : []);
      return { ...entry, referrer: referrers[0]?.name, browser: browsers[0]?.name };
    });
    return { ...page, entries };
  },
});

/** Like `recent`, for an operator viewing any account. */
export const ofAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...filterArgs },
  returns: pageReturns.omit("cycle"),
  handler: async (ctx, { accountId, ...filter }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return { entries: [], cursor: null };
    const { entries, cursor, archivedBeforeMs } = await readPage(ctx, account, filter);
    return { entries, cursor, archivedBeforeMs };
  },
});
