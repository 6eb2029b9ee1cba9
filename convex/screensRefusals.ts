import { stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";

import type { Id } from "./_generated/dataModel";
import type { QueryCtx } from "./_generated/server";
import { accountQuery, operatorQuery } from "./lib/functions";
import { livePage } from "./lib/pagination";
import schema from "./schema";
import { findAccount, hidesLabels } from "./lib/lookups";
import { refusalValidator } from "../lib/rules/gate/validators";

export const experimental_reuseContext = true;

/** Refused jobs, for the screen that shows them after the answer itself is gone. */

const PAGE = 10;

const refusedValidator = v.object({
  id: v.string(),
  key: v.string(),
  kind: v.string(),
  /** An enforced usage event instead of a job. */
  isEvent: v.optional(v.boolean()),
  requestedUnits: v.number(),
  /** With the numbers of that moment, for lib/rules/gate/refusal-text.ts. */
  refusal: refusalValidator,
  /** Of the last one, when the row stands for several. */
  atMs: v.number(),
  /** Refusals of that minute that the row stands for; the numbers are of the last. */
  times: v.number(),
});
export type RefusedView = Infer<typeof refusedValidator>;

const pageReturns = v.object({
  refused: v.array(refusedValidator),
  cursor: v.union(v.string(), v.null()),
});

/** The account's refused jobs, the newest first. Those of the last month; older ones are not kept. */
export const recent = accountQuery({
  scope: "jobs:read",
  args: { cursor: v.union(v.string(), v.null()) },
  returns: pageReturns,
  handler: (ctx, { cursor }) => readPage(ctx, ctx.principal.accountId, cursor),
});

/** The same of any account, for an operator whom its customer asks why. */
export const ofAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), cursor: v.union(v.string(), v.null()) },
  returns: pageReturns,
  handler: async (ctx, { accountId, cursor }) => {
    const account = await findAccount(ctx, accountId);
    return account === null ? { refused: [], cursor: null } : await readPage(ctx, account._id, cursor);
  },
});

async function readPage(ctx: QueryCtx, accountId: Id<"accounts">, cursor: string | null) {
  const all = stream(ctx.db, schema)
    .query("refusals")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .order("desc");
  const page = await livePage(all, { numItems: PAGE, cursor });
  const isHidden = await hidesLabels(ctx, accountId);
  const refused = page.rows.map(({ _id: id, key, kind, isEvent, requestedUnits, refusal, atMs, times }) => {
    const shown =
      isHidden && "cap" in refusal && refusal.cap
        ? { ...refusal, cap: { ...refusal.cap, value: undefined } }
        : refusal;
    return { id, key, kind, isEvent, requestedUnits, refusal: shown, atMs, times };
  });
  return { refused, cursor: page.cursor };
}
