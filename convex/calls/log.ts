import { v } from "convex/values";
import { normalizeSearchText, searchTermsOf } from "../../lib/rules/dashboard/search-terms";
import { operatorQuery } from "../lib/functions";
import { findAccount, queryJobsByKey } from "../lib/lookups";
import { matchingAccounts } from "../model/dashboard/customerList";
import { accountName, ownerValidator } from "../model/records/displayNames";
import {
  callValidator,
  isModelJob,
  pageOfCalls,
  pageOfChildren,
  viewCalls,
} from "../model/statements/callLog";
import { archivedBeforeMs, archiveCutoffFields } from "../model/records/archiveCut";
import { type JobView, viewJob } from "../../lib/rules/gate/job-view";
import { jobViewValidator } from "../../lib/rules/gate/validators";

export const experimental_reuseContext = true;

/** The maximum number of customers whose calls one search merges. */
const CUSTOMERS_MAX = 20;
/**
 * The maximum number of index terms that a search reads. Each term costs an account read, and one account can have many
 * matching terms.
 */
const TERMS_READ_MAX = 500;
/**
 * How many jobs `hasAnswer` scans for a model call, first among the oldest jobs and then among the newest. The
 * onboarding checklist uses the result.
 */
const JOBS_CHECKED_MAX = 100;

/**
 * Lists model calls. `text` is a job id, or the start of a customer's name, email or id. With `accountId`, it can also
 * be a job's key. The id of a run lists its children.
 */
export const list = operatorQuery({
  allowReadOnly: true,
  args: {
    accountId: v.optional(v.string()),
    text: v.optional(v.string()),
    cursor: v.union(v.string(), v.null()),
  },
  returns: v.object({
    calls: v.array(callValidator),
    cursor: v.union(v.string(), v.null()),
    /** The customer that `accountId` names. */
    account: ownerValidator,
    /** True if the search may match more customers than it covered. Their calls are not listed. */
    hasMoreCustomers: v.boolean(),
    /** The run that `text` names. */
    run: v.optional(jobViewValidator),
    ...archiveCutoffFields,
  }),
  handler: async (ctx, { accountId, text: typed = "", cursor }) => {
    const text = typed.trim();
    const account = accountId === undefined ? null : await findAccount(ctx, accountId);
    const common = {
      account: account && { id: account._id, name: accountName(account) },
      hasMoreCustomers: false,
      run: undefined as JobView | undefined,
      archivedBeforeMs: await archivedBeforeMs(ctx, account?.createdAtMs),
    };
    const isListed = (id: string): boolean => accountId === undefined || id === accountId;
    const jobId = ctx.db.normalizeId("jobs", text);
    if (jobId !== null) {
      const job = await ctx.db.get(jobId);
      if (job?.children !== undefined && isListed(job.accountId)) {
        const page = await pageOfChildren(ctx, jobId, cursor);
        // Leave out the labels, which must not be shown once the customer is deleted.
        const run = { ...viewJob(jobId, job, { seesCosts: true }), metadata: {} };
        return { ...common, run, calls: await viewCalls(ctx, page.rows, Date.now()), cursor: page.cursor };
      }
      const jobs = job !== null && isModelJob(job) && isListed(job.accountId) ? [job] : [];
      return { ...common, calls: await viewCalls(ctx, jobs, Date.now()), cursor: null };
    }
    let accountIds = accountId === undefined ? null : account === null ? [] : [account._id];
    if (text !== "" && account !== null) {
      const keyed = await Promise.all(
        [true, false].map((isService) => queryJobsByKey(ctx, account._id, text, isService).first()),
      );
      const jobs = keyed.filter((job) => job !== null).filter(isModelJob);
      const start = normalizeSearchText(text);
      if (jobs.length > 0 || !searchTermsOf(account).some((term) => term.startsWith(start)))
        return { ...common, calls: await viewCalls(ctx, jobs, Date.now()), cursor: null };
    } else if (text !== "" && accountId === undefined) {
      const size = { cursor: null, numItems: CUSTOMERS_MAX + 1, maximumRowsRead: TERMS_READ_MAX };
      const { page, isDone } = await matchingAccounts(ctx, text).paginate(size);
      accountIds = page.slice(0, CUSTOMERS_MAX).map(({ _id }) => _id);
      common.hasMoreCustomers = !isDone;
    }
    const page = await pageOfCalls(ctx, accountIds, cursor);
    return { ...common, calls: await viewCalls(ctx, page.rows, Date.now()), cursor: page.cursor };
  },
});

/** Whether any call through the gate has received a response from a model. */
export const hasAnswer = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.boolean(),
  handler: async (ctx) => {
    for (const order of ["asc", "desc"] as const) {
      const jobs = await ctx.db.query("jobs").order(order).take(JOBS_CHECKED_MAX);
      if (jobs.some(({ model, status }) => model !== undefined && status === "completed")) return true;
    }
    return false;
  },
});
