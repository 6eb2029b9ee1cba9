import { defineTable } from "convex/server";
import { v } from "convex/values";
// scripts/stack/release.ts loads this file in Node, which needs the extensions.
import { stageValidator } from "../../lib/rules/dashboard/customer-filters.ts";
import { limitUsageValidator, statusValidator } from "../../lib/rules/dashboard/limit-status.ts";
import { callCountValidator } from "../../lib/rules/dashboard/margin.ts";
import { totalsValidator, usageDayValidator } from "../../lib/rules/dashboard/totals.ts";

const nullableNumber = v.union(v.number(), v.null());
const nullableString = v.union(v.string(), v.null());

/** What the rollup computes for one customer. */
export const figureFields = {
  status: statusValidator,
  stage: v.optional(stageValidator),
  /** The version of its plan that a Stripe subscriber has. */
  planVersion: v.optional(v.number()),
  gauge: v.union(limitUsageValidator, v.null()),
  /** The customer's part of the installation's totals. */
  totals: totalsValidator,
  /**
   * This field and the next three are sort keys: the largest charge's currency and amount, the usage of all features,
   * and the used share of the customer's most used limit.
   */
  currency: nullableString,
  amount: v.number(),
  usedUnits: v.number(),
  share: v.number(),
};

/** A running count of a cycle's model calls. For each feature, it covers the entries created up to the time in `until`. */
export const callTallyValidator = v.object({
  cycle: v.string(),
  until: v.record(v.string(), v.number()),
  count: callCountValidator,
});

/** What the rollup computes for one statement. */
export const statementFigureFields = {
  startMs: v.number(),
  endMs: v.number(),
  planKeys: v.array(v.string()),
  /**
   * The statement's contribution to its month: the rounded fees and lines, the model calls, and the counts `statements`, `open` and
   * `unpriced`.
   */
  totals: totalsValidator,
  /** For sorting: the largest charge and its currency. */
  currency: nullableString,
  amount: v.number(),
  /** For sorting: the negated margin. Absent without a margin, which sorts last. */
  loss: v.optional(v.number()),
  callTally: v.optional(callTallyValidator),
};

/** Which of a customer's statements the rollup has to read again. */
export const cycleProgressValidator = v.object({
  /**
   * A fingerprint of the customer's cycle anchor (the time from which cycles are counted) and billing agreements
   * (subscriptions). If it changes, any of the customer's statements can have changed.
   */
  basis: v.string(),
  /** The cycle that was current at the last computation. */
  open: v.string(),
  /**
   * The other cycles that still need a new summary, because they have new entries or the last computation had no room
   * for them.
   */
  outdated: v.array(v.string()),
});

/** For each table that the rollup scans, the time of the last row that the rollup has processed. */
export const cursorsValidator = v.object({
  entries: v.number(),
  refusals: v.number(),
  audit: v.number(),
  planChanges: v.number(),
  limits: v.number(),
});

/** Derived tables behind the overview and the customer list, written by model/dashboard. The gate never reads them. */
export const dashboardTables = {
  /** One row per account, except lab accounts. */
  customerRollups: defineTable({
    accountId: v.id("accounts"),
    sortName: v.string(),
    planKey: nullableString,
    createdAtMs: v.number(),
    ...figureFields,
    /** When the figures must be computed again: after a change, or when time alone changes them. */
    dueAtMs: nullableNumber,
    /** Increases with every write, so that figures computed from an older version of the row are discarded. */
    version: v.number(),
    /** Absent until the customer's statements are first summarized. */
    progress: v.optional(cycleProgressValidator),
    callTally: v.optional(callTallyValidator),
  })
    .index("by_account", ["accountId"])
    .index("by_due", ["dueAtMs"])
    .index("by_currency", ["currency", "amount", "usedUnits"])
    // One index per sort order of the list, with and without a plan filter, so that no filter needs a scan.
    .index("by_newest", ["status", "createdAtMs"])
    .index("by_name", ["status", "sortName"])
    .index("by_charges", ["status", "amount", "usedUnits"])
    .index("by_limit", ["status", "share"])
    .index("by_plan_newest", ["planKey", "status", "createdAtMs"])
    .index("by_plan_name", ["planKey", "status", "sortName"])
    .index("by_plan_charges", ["planKey", "status", "amount", "usedUnits"])
    .index("by_plan_limit", ["planKey", "status", "share"])
    // These filters have one order, because every write updates every index.
    .index("by_stage", ["stage", "createdAtMs"])
    .index("by_plan_stage", ["planKey", "stage", "createdAtMs"])
    .index("by_plan_version", ["planKey", "planVersion", "status", "createdAtMs"]),

  /** One row per statement whose cycle has usage, fees or packs. */
  statementRollups: defineTable({
    accountId: v.id("accounts"),
    cycle: v.string(),
    month: v.string(),
    ...statementFigureFields,
  })
    .index("by_account", ["accountId", "cycle"])
    .index("by_month", ["month", "currency", "amount"])
    .index("by_loss", ["month", "loss"]),

  /** The sum of a month's rows in `statementRollups`. */
  monthRollups: defineTable({ month: v.string(), totals: totalsValidator }).index("by_month", ["month"]),

  /** The search terms of customers. Written in the transaction that changes a customer's name, email or external id. */
  customerTerms: defineTable({ accountId: v.id("accounts"), term: v.string() })
    .index("by_account", ["accountId"])
    .index("by_term", ["term"]),

  /** The hash and revision of each customer's last published state. Written by model/customers/state.ts. */
  customerStates: defineTable({
    accountId: v.id("accounts"),
    revision: v.number(),
    digest: v.string(),
  }).index("by_account", ["accountId"]),

  /** The usage of all customers by day, from the entries up to the rollup's cursor. */
  usageDays: defineTable(usageDayValidator).index("by_day", ["dayMs"]),

  /** The rollup's totals and progress, in a single row. */
  rollupState: defineTable({
    totals: totalsValidator,
    cursors: cursorsValidator,
    /** Usage by day from the entries after the cursor, which are not in `usageDays` yet. Each run replaces it. */
    recentDays: v.array(usageDayValidator),
    /**
     * The sweep in progress, which queues accounts for recomputation. It resumes with the accounts created after
     * `after`, and covers the plans in `planKeys`, or all accounts if that is null.
     */
    sweep: v.union(
      v.object({ after: v.number(), planKeys: v.union(v.array(v.string()), v.null()) }),
      v.null(),
    ),
    /** The figures include every change before this time. Null until the first run has finished. */
    asOfMs: nullableNumber,
    /**
     * Set once a sweep has begun to fill `monthRollups` and the call tallies. Absent in data from releases that had
     * neither.
     */
    hasMonths: v.optional(v.literal(true)),
    /** The `RULES_VERSION` of the last sweep of all customers. Absent in data from version 0.3 and earlier. */
    rulesVersion: v.optional(v.number()),
    /** The time of the last restore that a sweep has followed. Absent if there was none. */
    restoredAtMs: v.optional(v.number()),
  }),
};
