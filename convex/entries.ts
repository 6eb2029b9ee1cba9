import { v } from "convex/values";
import { checkPageSize } from "./lib/pagination";
import { entryViewValidator, whyFactsValidator } from "./model/statements/entryViews";
import { accountQuery, operatorQuery } from "./lib/functions";
import { findLinkByCode } from "./model/links/counters";
import { findEntry, explain, readPage } from "./model/statements/entryPages";
import { afterArgs } from "./tables/validators";
import { cutFields } from "./model/records/archiveCut";

export const experimental_reuseContext = true;

/** The ledger as its account sees it: the rows of a cycle in time order, and why one of them was billed. */

/** Rows of a page of an export. A row is under 2 KB, and each may need one more read for its job. */
const EXPORT_PAGE = 500;

const listArgs = {
  /** The name of a cycle. Left out: the current one. */
  cycle: v.optional(v.string()),
  feature: v.optional(v.string()),
  /** Also the rows that count for nothing. */
  all: v.optional(v.boolean()),
  cursor: v.union(v.string(), v.null()),
  nowMs: v.optional(v.number()),
  ...afterArgs,
};

const pageValidator = v.object({
  cycle: v.object({ name: v.string(), startMs: v.number(), endMs: v.number() }),
  entries: v.array(entryViewValidator),
  ...cutFields,
  /** Null after the last page. A page may be short, or even empty, and have a next one. */
  cursor: v.union(v.string(), v.null()),
});

export const list = accountQuery({
  scope: "usage:read",
  args: { ...listArgs, limit: v.number() },
  returns: pageValidator,
  handler: async (ctx, { limit, ...args }) => {
    checkPageSize(limit);
    return await readPage(ctx, ctx.principal, args, limit);
  },
});

/** The same rows in larger pages, for a caller that takes them all. */
export const exportPage = accountQuery({
  scope: "usage:read",
  args: listArgs,
  returns: pageValidator.extend({ hasCostColumn: v.optional(v.literal(true)) }),
  handler: async (ctx, args) => ({
    ...(await readPage(ctx, ctx.principal, args, EXPORT_PAGE)),
    hasCostColumn: ctx.principal.seesCosts,
  }),
});

const whyReturns = v.union(v.object({ entry: entryViewValidator, facts: whyFactsValidator }), v.null());

/** The facts behind one entry of the account, for lib/rules/statements/why.ts. Null when the account has no such entry. */
export const why = accountQuery({
  scope: "usage:read",
  args: { entryId: v.string() },
  returns: whyReturns,
  handler: async (ctx, { entryId }) => {
    const entry = await findEntry(ctx, entryId);
    return entry?.accountId === ctx.principal.accountId ? await explain(ctx, entry, ctx.principal) : null;
  },
});

/** The same of any account, for an operator whom its customer asks why. */
export const whyForOperator = operatorQuery({
  allowReadOnly: true,
  args: { entryId: v.string() },
  returns: whyReturns,
  handler: async (ctx, { entryId }) => {
    const entry = await findEntry(ctx, entryId);
    return entry === null ? null : await explain(ctx, entry, { seesCosts: true });
  },
});

/** Whose link a code is: for an operator who only knows the code. Null when nobody ever had it. */
export const ownerOfCode = operatorQuery({
  allowReadOnly: true,
  args: { code: v.string() },
  returns: v.union(v.object({ accountId: v.string(), linkId: v.string() }), v.null()),
  handler: async (ctx, { code }) => {
    const link = await findLinkByCode(ctx, code);
    return link === null ? null : { accountId: link.accountId, linkId: link._id };
  },
});
