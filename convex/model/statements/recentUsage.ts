import { mergedStream, stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";
import { displayValidator } from "../../../lib/rules/billing/display";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { usageOf } from "../../../lib/rules/ledger/parts";
import { findKindName, type KindName } from "../../../lib/rules/usage/kind-names";
import { must } from "../../../lib/shared/assert";
import type { Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readBoundedPage } from "../../lib/pagination";
import schema from "../../schema";
import { listFeatures } from "../catalog/features";
import { readHostedPage } from "../catalog/hostedPage";
import { findKind } from "../catalog/kinds";
import { labelUsage } from "../ledger/summaries";

const PAGE = 25;
/** With up to three more reads for each label, a page stays below the 500 documents at which a read must take turns. */
const ROWS_READ_MAX = 250;

/** Anyone who has a usage link reads this, so it must gain no idempotency key, metadata, model detail or cost. */
export const recentUsageValidator = v.object({
  entries: v.array(
    v.object({
      feature: v.object({ key: v.string(), name: v.string(), display: v.optional(displayValidator) }),
      atMs: v.number(),
      units: v.number(),
      isRefund: v.boolean(),
      label: v.union(v.string(), v.null()),
      /** These two are set only if the label is a kind. */
      name: v.optional(v.string()),
      usedCount: v.optional(v.number()),
    }),
  ),
  cursor: v.union(v.string(), v.null()),
});

/** Reads a page of the customer's jobs, events and refunds, newest first and across cycles. */
export async function readRecentUsage(
  ctx: QueryCtx,
  accountId: Id<"accounts">,
  cursor: string | null,
): Promise<Infer<typeof recentUsageValidator>> {
  const { breakdownBy } = await readHostedPage(ctx);
  const features = (await listFeatures(ctx)).filter(({ key }) => key !== FEATURE_CLICKS);
  const byFeature = features.map(({ key }) =>
    stream(ctx.db, schema)
      .query("entries")
      .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId).eq("feature", key))
      .order("desc"),
  );
  // A move between meters counts against no budget.
  const rows = mergedStream(byFeature, ["cycle", "atMs", "_creationTime"]).filterWith((row) =>
    Promise.resolve(row.budgetCycle !== null && usageOf(row) !== 0),
  );
  const page = await readBoundedPage(rows, { cursor, numItems: PAGE, maximumRowsRead: ROWS_READ_MAX });
  // The entry's time already says its day.
  const hasLabel = breakdownBy !== undefined && breakdownBy !== "day";
  const labels = hasLabel
    ? await Promise.all(page.rows.map(async (row) => (await labelUsage(ctx, row)).labels.get(breakdownBy)))
    : [];
  const kinds = breakdownBy === "kind" ? await findKinds(ctx, labels) : null;
  const entries = page.rows.map((row, index) => {
    const label = labels[index];
    const isRefund = row.origin.kind === "take_back";
    const { key, name, display } = must(
      features.find((each) => each.key === row.feature),
      `unknown feature ${row.feature}`,
    );
    return {
      feature: { key, name, display },
      atMs: row.atMs,
      units: usageOf(row),
      isRefund,
      label: label ?? null,
      ...(kinds !== null &&
        label !== undefined && { name: findKindName(kinds, label), usedCount: row.count }),
    };
  });
  return { entries, cursor: page.cursor };
}

/** Reads each kind once, because most rows of a page share a few. */
async function findKinds(ctx: QueryCtx, keys: readonly (string | undefined)[]): Promise<KindName[]> {
  const distinct = [...new Set(keys)].filter((key) => key !== undefined);
  return (await Promise.all(distinct.map((key) => findKind(ctx, key)))).filter((kind) => kind !== null);
}
