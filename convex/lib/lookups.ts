import type { NamedTableInfo, Query } from "convex/server";
import { STATUSES_THAT_TELL_COST } from "../../lib/rules/gate/estimates";
import { type JobView, viewJob } from "../../lib/rules/gate/job-view";
import { RUNNING_LISTED_MAX } from "../../lib/rules/gate/running";
import type { DataModel, Doc, Id } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";

/** Look-ups that several features share, each one read of one index, and what their lists have in common. */

/** Running jobs of all features that are scanned for those of one. */
const RUNNING_READ_MAX = 2_000;

type Reader = Pick<QueryCtx, "db">;

/** Where the page after this one begins; null after the last. Convex gives a cursor behind the last page as well. */
export function nextCursor(page: {
  readonly isDone: boolean;
  readonly continueCursor: string;
}): string | null {
  return page.isDone ? null : page.continueCursor;
}

/** The account with an id that came from outside; null for a text that is none. */
export async function findAccount(ctx: Reader, accountId: string): Promise<Doc<"accounts"> | null> {
  const id = ctx.db.normalizeId("accounts", accountId);
  return id === null ? null : await ctx.db.get(id);
}

/** The account itself, or the one that it was merged into. */
export async function survivorOf(
  ctx: Reader,
  account: Doc<"accounts"> | null,
): Promise<Doc<"accounts"> | null> {
  const mergedInto = account?.mergedIntoAccountId ?? null;
  return mergedInto === null ? account : await ctx.db.get(mergedInto);
}

/** Whom an operator means by an id that may be older than a merge. */
export async function findSurvivor(ctx: Reader, accountId: string): Promise<Doc<"accounts"> | null> {
  return await survivorOf(ctx, await findAccount(ctx, accountId));
}

/** Labels can name people and their rows are kept, so every reader that an operator can reach hides a deleted customer's. */
export async function hidesLabels(ctx: Reader, accountId: Id<"accounts"> | null): Promise<boolean> {
  return accountId !== null && typeof (await ctx.db.get(accountId))?.deletedAtMs === "number";
}

/** The jobs of an account that run, for its screens: those whose lease ends first. */
export async function runningJobs(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature?: string,
): Promise<JobView[]> {
  const running = ctx.db
    .query("jobs")
    .withIndex("by_account_status_lease", (q) => q.eq("accountId", accountId).eq("status", "running"));
  const listed: JobView[] = [];
  let read = 0;
  for await (const job of running) {
    if (feature === undefined || job.feature === feature) listed.push(viewJob(job._id, job));
    read += 1;
    if (listed.length === RUNNING_LISTED_MAX || read === RUNNING_READ_MAX) break;
  }
  return listed;
}

/** The account of a signed-in user. One that was merged into another is never found. */
export function findAccountOfUser(ctx: Reader, kindeUserId: string): Promise<Doc<"accounts"> | null> {
  return ctx.db
    .query("accounts")
    .withIndex("by_kinde_user", (q) => q.eq("kindeUserId", kindeUserId))
    .unique();
}

export function findOrganization(ctx: Reader, code: string): Promise<Doc<"organizations"> | null> {
  return ctx.db
    .query("organizations")
    .withIndex("by_code", (q) => q.eq("code", code))
    .unique();
}

/** The account of a customer of the billing provider. */
export function findAccountOfCustomer(ctx: Reader, customerId: string): Promise<Doc<"accounts"> | null> {
  return ctx.db
    .query("accounts")
    .withIndex("by_customer", (q) => q.eq("customerId", customerId))
    .unique();
}

export function findCustomerAccount(ctx: Reader, externalId: string): Promise<Doc<"accounts"> | null> {
  return ctx.db
    .query("accounts")
    .withIndex("by_external_id", (q) => q.eq("externalId", externalId))
    .unique();
}

/** Keys of an account that are not revoked. */
export function liveKeysOf(
  ctx: Reader,
  accountId: Id<"accounts"> | null,
): Query<NamedTableInfo<DataModel, "apiKeys">> {
  return ctx.db
    .query("apiKeys")
    .withIndex("by_account", (q) => q.eq("accountId", accountId).eq("revokedAtMs", null));
}

/** The service and the customer have separate keys, so a customer cannot take a key before the service uses it. */
export async function findJobByKey(
  ctx: Reader,
  accountId: Id<"accounts">,
  key: string,
  isService: boolean,
): Promise<Doc<"jobs"> | null> {
  const jobs = await ctx.db
    .query("jobs")
    .withIndex("by_account_key", (q) => q.eq("accountId", accountId).eq("key", key))
    .take(2);
  return jobs.find((job) => (job.startedByService ?? false) === isService) ?? null;
}

/** A job by the id a caller sent, only when it belongs to the account. Anything else is null, never an error. */
export async function findOwnJob(
  ctx: Reader,
  accountId: Id<"accounts">,
  jobId: string,
): Promise<Doc<"jobs"> | null> {
  const id = ctx.db.normalizeId("jobs", jobId);
  const job = id === null ? null : await ctx.db.get(id);
  return job?.accountId === accountId ? job : null;
}

export function findBilling(ctx: Reader, accountId: Id<"accounts">): Promise<Doc<"billing"> | null> {
  return ctx.db
    .query("billing")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .unique();
}

export function findLimit(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature: string,
): Promise<Doc<"limits"> | null> {
  return ctx.db
    .query("limits")
    .withIndex("by_account_feature", (q) => q.eq("accountId", accountId).eq("feature", feature))
    .unique();
}

export function findFixedLimit(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature: string,
): Promise<Doc<"fixedLimits"> | null> {
  return ctx.db
    .query("fixedLimits")
    .withIndex("by_account_feature", (q) => q.eq("accountId", accountId).eq("feature", feature))
    .unique();
}

export function findBudget(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature: string,
  cycle: string,
): Promise<Doc<"budgets"> | null> {
  return ctx.db
    .query("budgets")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", accountId).eq("feature", feature).eq("cycle", cycle),
    )
    .unique();
}

export function findRunningJobs(
  ctx: Reader,
  accountId: Id<"accounts">,
  countMax: number,
): Promise<Doc<"jobs">[]> {
  return ctx.db
    .query("jobs")
    .withIndex("by_account_status_lease", (q) => q.eq("accountId", accountId).eq("status", "running"))
    .take(countMax);
}

/** Running jobs of an account whose lease is over, the longest over first. */
export function findLapsedJobs(
  ctx: Reader,
  accountId: Id<"accounts">,
  nowMs: number,
  countMax: number,
): Promise<Doc<"jobs">[]> {
  return ctx.db
    .query("jobs")
    .withIndex("by_account_status_lease", (q) =>
      q.eq("accountId", accountId).eq("status", "running").lte("leaseExpiresAtMs", nowMs),
    )
    .take(countMax);
}

/**
 * The newest jobs, by their leases, that ran to an end of their own. Read by status, so that a job that is still
 * running, and changes at each step, is not among what was read.
 */
export async function findJobsThatTellCost(
  ctx: Reader,
  accountId: Id<"accounts">,
  sinceMs: number,
  countMax: number,
): Promise<Doc<"jobs">[]> {
  const jobs: Doc<"jobs">[] = [];
  for (const status of STATUSES_THAT_TELL_COST) {
    const ended = await ctx.db
      .query("jobs")
      .withIndex("by_account_status_lease", (q) =>
        q.eq("accountId", accountId).eq("status", status).gte("leaseExpiresAtMs", sinceMs),
      )
      .order("desc")
      .take(countMax);
    jobs.push(...ended);
  }
  return jobs.toSorted((a, b) => b.leaseExpiresAtMs - a.leaseExpiresAtMs).slice(0, countMax);
}

/** Whether one of some texts has a part, whatever its case. */
export function hasPart(texts: readonly (string | null | undefined)[], part: string | undefined): boolean {
  if (part === undefined || part === "") return true;
  const wanted = part.toLowerCase();
  return texts.some((text) => text?.toLowerCase().includes(wanted) === true);
}

/** Each plan change at a provider, and each link to one, makes an agreement. */
const AGREEMENTS_MAX = 1_000;

/** Newest first. */
export function agreementsOf(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
): Promise<Doc<"agreements">[]> {
  return ctx.db
    .query("agreements")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .order("desc")
    .take(AGREEMENTS_MAX);
}

export function findStripeAccount(ctx: Reader, stripeCustomerId: string): Promise<Doc<"accounts"> | null> {
  return ctx.db
    .query("accounts")
    .withIndex("by_stripe_customer", (q) => q.eq("stripeCustomerId", stripeCustomerId))
    .first();
}

export async function findHostedPurchase(
  ctx: Reader,
  accountId: Id<"accounts">,
): Promise<Doc<"hostedPurchases"> | null> {
  return await ctx.db
    .query("hostedPurchases")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .unique();
}

export function lastEvidence(ctx: Reader, meterId: Id<"meters">): Promise<Doc<"evidence"> | null> {
  return ctx.db
    .query("evidence")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .order("desc")
    .first();
}
