import { v } from "convex/values";
import { FEATURE_CLICKS } from "../lib/rules/billing/features";
import { type CheckedClick, CLICKS_MAX, checkClick } from "../lib/rules/links/click";
import { serverMutation } from "./lib/functions";
import { withNewKeys } from "./model/ledger/entries";
import { recordUsage } from "./model/ledger/ledger";
import { meteredAccount } from "./model/ledger/meters";
import { AccountReader } from "./model/pricing/reader";
import { survivorOf } from "./lib/lookups";
import { refused, findLink, headOf, countClicks } from "./model/links/clicks";
import { randomShard } from "./model/links/counters";
import { addStats } from "./model/links/stats";
import { mayBeArchived } from "./model/records/archiveCut";

export const experimental_reuseContext = true;

/** Clicks on their way into the ledger. */

/** Only that it is an object of the right fields; lib/rules/links/click.ts judges them, so that a bad one is refused for good. */
const sentClick = v.object({
  key: v.string(),
  linkId: v.string(),
  accountId: v.string(),
  atMs: v.number(),
  served: v.string(),
  class: v.string(),
  rule: v.string(),
  referrer: v.union(v.string(), v.null()),
  agent: v.union(v.string(), v.null()),
});

/**
 * Writes clicks of one link: entries, counters, stats and the mark of the meter, in one transaction. A key that is
 * there adds nothing, whatever else comes with it. `count` clicks at the head of the batch are in the ledger now; fewer
 * than all when the next one belongs to another meter. `refused`: none of them can ever be written as they are.
 */
export const record = serverMutation({
  args: { linkId: v.string(), accountId: v.string(), clicks: v.array(sentClick) },
  returns: v.union(
    v.object({ kind: v.literal("written"), count: v.number() }),
    v.object({ kind: v.literal("refused"), reason: v.string() }),
  ),
  handler: async (ctx, args) => {
    const link = await findLink(ctx, args.linkId);
    if (link === null) return refused("link not found");
    // The account of the link counts, not the one that a cache remembers.
    const account = await survivorOf(ctx, await ctx.db.get(link.accountId));
    if (account === null) return refused("the link has no account");
    if (args.clicks.length < 1 || args.clicks.length > CLICKS_MAX) {
      return refused(`a batch must have 1 to ${CLICKS_MAX} clicks`);
    }
    const clicks: CheckedClick[] = [];
    for (const sent of args.clicks) {
      const click = sent.linkId === args.linkId ? checkClick(sent) : null;
      if (click === null) return refused("the batch contains an invalid click or a click on another link");
      if (await mayBeArchived(ctx, click.atMs, Date.now()))
        return refused("the batch contains a click from an archived day, which may already be counted");
      clicks.push(click);
    }
    const reader = new AccountReader(ctx, account, Date.now());
    const head = headOf(await meteredAccount(ctx, account, () => reader.agreements()), clicks);
    await recordUsage(
      reader,
      FEATURE_CLICKS,
      await countClicks(ctx, link, account, await withNewKeys(ctx, head)),
    );
    return { kind: "written" as const, count: head.length };
  },
});

/** Counts clicks beyond the per-client limit. They get no ledger entry and are never billed. */
export const tallyThrottled = serverMutation({
  args: { linkId: v.string(), count: v.number() },
  returns: v.null(),
  handler: async (ctx, { linkId, count }) => {
    const link = await findLink(ctx, linkId);
    if (link !== null)
      await addStats(ctx, link._id, randomShard(), [{ atMs: Date.now(), class: "throttled", count }]);
    return null;
  },
});
