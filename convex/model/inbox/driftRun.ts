import { type Infer, v } from "convex/values";
import { type DriftReading, READS_APART_MS, readingOf } from "../../../lib/inbox/drift";
import { newestPeriodStartMs } from "../../../lib/kinde/agreements";
import { isNotFound } from "../../../lib/kinde/customers";
import type { Failure } from "../../../lib/kinde/failure";
import { atOnce } from "../../../lib/shared/at-once";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import { learnAgreements } from "../providers/learnAgreements";
import { ACCOUNTS_PAGE, type AccountsPage, type CheckedAccount, type Judged } from "./driftFindings";
import { kindeClient, learnCustomer } from "../providers/kinde/client";
import { finishRun, lastStartedAtMs, noteProgress } from "../../lib/runs";
import type { Entitlement } from "../../../lib/billing/entitlements";

export const NAME = "drift";
const ACCOUNTS_AT_ONCE = 5;
/** Below the ten minutes of an action, with room for the page under way. */
const HAND_ON_AFTER_MS = 5 * MINUTE_MS;
/** After a failed run, from where it failed. Together less than the hour after which the cron runs anyway. */
const RETRY_WAITS_MS = [MINUTE_MS, 4 * MINUTE_MS, 16 * MINUTE_MS];
/** A page with fewer accounts tells nothing of the provider. */
const SILENT_MIN = 10;
/** A run ends with so many that could not be read. */
const FAILED_MAX = 500;
/** Accounts that one answer lists. */
const LISTED_MAX = 200;
const ERROR_LENGTH_MAX = 500;
/** Where the site takes webhooks, whatever its address. */
const WEBHOOK_PATH = "/api/webhooks/kinde";

const outcomeValidator = v.object({
  accountId: v.string(),
  outcome: v.union(
    v.literal("same"),
    v.literal("sighted"),
    v.literal("waiting"),
    v.literal("repaired"),
    v.literal("skipped"),
    /** The provider contradicts itself, as it may while a plan changes. */
    v.literal("unclear"),
    /** The provider has the user under another customer, which is the account's from now on. */
    v.literal("moved"),
    /** The provider does not have the customer any more. A state, with a review; no later run would find another. */
    v.literal("gone"),
    v.literal("failed"),
  ),
  beforePlanKey: v.union(v.string(), v.null()),
  providerPlanKey: v.union(v.string(), v.null()),
  /** Why nothing was compared. */
  error: v.union(v.string(), v.null()),
});
type Outcome = Infer<typeof outcomeValidator>;

export const ranValidator = v.object({
  kind: v.literal("ran"),
  /** "running" when a continuation was scheduled. */
  status: v.union(v.literal("good"), v.literal("failed"), v.literal("running")),
  counts: v.record(v.string(), v.number()),
  /** Of one account what came of it; of all accounts those that are not the same. 200 at most. */
  accounts: v.array(outcomeValidator),
});
export type Ran = Infer<typeof ranValidator>;

export const placeValidator = v.object({
  /** Accounts to look at after the last page: those that an earlier try could not read. */
  left: v.array(v.id("accounts")),
  cursor: v.union(v.string(), v.null()),
  counts: v.record(v.string(), v.number()),
  newestSubscribedAtMs: v.union(v.number(), v.null()),
  /** Accounts that could not be read. */
  failed: v.array(v.id("accounts")),
  /** How often the run was tried before. */
  retries: v.number(),
});
/** Where a run begins or goes on, and what it had found by then. */
type Place = Infer<typeof placeValidator>;

export const BEGINNING: Place = {
  left: [],
  cursor: null,
  counts: {},
  newestSubscribedAtMs: null,
  failed: [],
  retries: 0,
};

export async function checkAccount(ctx: ActionCtx, accountId: Id<"accounts">): Promise<Ran> {
  const work = new Run(ctx, BEGINNING);
  const account: CheckedAccount | null = await ctx.runQuery(internal.driftRows.accountOf, { accountId });
  const outcome =
    account === null ? outcomeOf(accountId, { outcome: "skipped" }) : await work.account(account);
  const status = outcome.outcome === "failed" ? "failed" : "good";
  return { kind: "ran", status, counts: work.place.counts, accounts: [outcome] };
}

/** Runs until it is done or its time is up. `onPause` receives the place to resume from. */
export async function drive(
  ctx: ActionCtx,
  place: Place,
  onPause: (next: Place) => unknown = (next) =>
    ctx.scheduler.runAfter(0, internal.drift.goOn, { place: next }),
): Promise<Ran> {
  const work = new Run(ctx, place);
  const startMs = performance.now();
  try {
    let isDone = false;
    while (!isDone) {
      if (performance.now() - startMs >= HAND_ON_AFTER_MS) {
        await onPause(work.place);
        return work.ran("running");
      }
      isDone = await work.nextPage();
      await noteProgress(ctx, NAME, work.place.counts);
    }
    await work.judgeWebhooks();
  } catch (error) {
    await fail(ctx, work.place);
    throw error;
  }
  if (work.place.failed.length > 0) {
    await fail(ctx, work.place);
    return work.ran("failed");
  }
  await finishRun(ctx, NAME, "good", work.place.counts);
  return work.ran("good");
}

/**
 * Marks the run, and has what it did not get done tried again: later each time, in the end by the cron. One customer who
 * cannot be read does not have all others read again.
 */
async function fail(ctx: ActionCtx, place: Place): Promise<void> {
  const failedRunStartedAtMs = await lastStartedAtMs(ctx, NAME);
  await finishRun(ctx, NAME, "failed", place.counts);
  const waitMs = RETRY_WAITS_MS[place.retries];
  if (waitMs === undefined || failedRunStartedAtMs === null) return;
  const { failed, counts } = place;
  const accounts = (counts["accounts"] ?? 0) - failed.length;
  await ctx.scheduler.runAfter(waitMs, internal.drift.retry, {
    place: {
      ...place,
      left: [...place.left, ...failed],
      counts: { ...counts, accounts, failed: 0 },
      failed: [],
      retries: place.retries + 1,
    },
    failedRunStartedAtMs,
  });
}

/** What a customer may be of whom nothing was read. */
type Unread = "failed" | "unclear" | "moved" | "gone";
type Found = Pick<Outcome, "outcome"> & Partial<Outcome>;

/** One run: how far it has come, and the accounts that its answer lists. */
class Run {
  private readonly listed: Outcome[] = [];
  /** Whether the provider has told anything. */
  private hasRead = false;

  place: Place;

  constructor(
    private readonly ctx: ActionCtx,
    from: Place,
  ) {
    this.place = { ...from, counts: { ...from.counts } };
  }

  /** Whether it was the last one. */
  async nextPage(): Promise<boolean> {
    const { cursor } = this.place;
    // Last of all: those of a whole page may fail for reasons of their own, and keep nobody behind them from being looked at.
    const leftCount = cursor === null ? ACCOUNTS_PAGE : 0;
    const left = this.place.left.slice(0, leftCount);
    const rest = this.place.left.slice(leftCount);
    const page: AccountsPage = await this.ctx.runQuery(internal.driftRows.listAccounts, { left, cursor });
    const failed: Id<"accounts">[] = [];
    await atOnce(page.accounts, ACCOUNTS_AT_ONCE, async (account) => {
      const found = await this.account(account);
      if (found.outcome === "failed") failed.push(account.accountId);
      if (found.outcome !== "same" && this.listed.length < LISTED_MAX) this.listed.push(found);
    });
    this.place = {
      ...this.place,
      left: rest,
      cursor: page.cursor,
      failed: [...this.place.failed, ...failed],
    };
    // Where nobody of a page can be read the provider is down, and the rest would wait for it one by one.
    const isDown = failed.length >= SILENT_MIN && failed.length === page.accounts.length;
    const isLast = rest.length === 0 && page.cursor === null;
    return isLast || isDown || this.place.failed.length >= FAILED_MAX;
  }

  async account({ accountId, customerId }: CheckedAccount): Promise<Outcome> {
    const found = await this.compare(accountId, customerId);
    const { counts } = this.place;
    for (const name of ["accounts", found.outcome]) counts[name] = (counts[name] ?? 0) + 1;
    return found;
  }

  private async compare(accountId: Id<"accounts">, customerId: string): Promise<Outcome> {
    try {
      const read = await this.read(accountId, customerId);
      if (read.kind === "gone") {
        await this.ctx.runMutation(internal.driftRows.noteGone, { accountId });
      }
      if (read.kind !== "read") return outcomeOf(accountId, { outcome: read.kind, error: read.reason });
      const { reading, periodStartMs, entitlements } = read;
      const args = {
        accountId,
        periodStartMs,
        entitlements,
        reading: { ...reading, inForceIds: [...reading.inForceIds] },
      };
      const judged: Judged = await this.ctx.runMutation(internal.driftRows.judge, args);
      const { kind: outcome, beforePlanKey, providerPlanKey, hasMoreToTell } = judged;
      if (hasMoreToTell) await learnAgreements(this.ctx, accountId);
      return outcomeOf(accountId, { outcome, beforePlanKey, providerPlanKey });
    } catch (error) {
      // One account that cannot be checked does not keep the others from it.
      const reason = error instanceof Error ? error.message : String(error);
      return outcomeOf(accountId, { outcome: "failed", error: reason.slice(0, ERROR_LENGTH_MAX) });
    }
  }

  private async read(
    accountId: Id<"accounts">,
    customerId: string,
  ): Promise<
    | { kind: "read"; reading: DriftReading; periodStartMs: number | null; entitlements: Entitlement[] }
    | { kind: Unread; reason: string }
  > {
    const client = kindeClient(this.ctx);
    const entitlements = await client.readEntitlements({ customerId });
    if (entitlements.kind === "failed") return await this.whyNot(accountId, entitlements);
    const agreements = await client.readAgreements({ customerId });
    if (agreements.kind === "failed") return { kind: "failed", reason: agreements.message };
    this.hasRead = true;
    const read = readingOf(entitlements, agreements);
    if (read.kind !== "read") return read;
    this.noteSubscription(read.reading.subscribedAtMs);
    const { sentAtMs } = agreements;
    const inForce = agreements.agreements.filter(
      ({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > sentAtMs,
    );
    return {
      ...read,
      periodStartMs: newestPeriodStartMs(inForce),
      entitlements: [...entitlements.entitlements],
    };
  }

  /**
   * A customer who is not found is gone if the user is not found either; one word of the provider is not enough. A user who
   * has another customer by now takes the account along: under the old one no limit could be read any more.
   */
  private async whyNot(
    accountId: Id<"accounts">,
    failure: Failure,
  ): Promise<{ kind: Unread; reason: string }> {
    const reason = failure.message;
    if (!isNotFound(failure)) return { kind: "failed", reason };
    const { kindeUserId: userId, customerId: before } = await this.ctx.runQuery(
      internal.model.providers.kinde.client.providerIds,
      {
        accountId,
      },
    );
    if (userId === null) return { kind: "gone", reason };
    const user = await kindeClient(this.ctx).findCustomer({ userId });
    if (user.kind === "failed") return { kind: "failed", reason: user.message };
    if (user.kind !== "found") return { kind: "gone", reason };
    if (user.customerId === null || user.customerId === before) {
      return { kind: "unclear", reason: `${reason}, but the user still exists` };
    }
    const after = await learnCustomer(this.ctx, accountId, userId, user);
    if (after !== user.customerId) {
      return {
        kind: "unclear",
        reason: `${reason}, and the user's customer ${user.customerId} is linked to another account`,
      };
    }
    // Not at once: a provider that names two customers in turn would be asked without a pause.
    await this.ctx.scheduler.runAfter(READS_APART_MS, internal.drift.checkOne, { accountId });
    return { kind: "moved", reason: `the user's customer changed from ${before} to ${after}` };
  }

  private noteSubscription(atMs: number | null): void {
    const { newestSubscribedAtMs } = this.place;
    // What begins later has not been told of yet.
    if (atMs === null || atMs > Date.now() || atMs < (newestSubscribedAtMs ?? 0)) return;
    this.place = { ...this.place, newestSubscribedAtMs: atMs };
  }

  /** Whether our endpoint is still on, and whether it should have heard something. What cannot be read is not known. */
  async judgeWebhooks(): Promise<void> {
    if (!this.hasRead) return;
    const read = await kindeClient(this.ctx).readWebhooks();
    const webhooks = read.kind === "read" ? read.webhooks : [];
    const ours = webhooks.filter(({ url }) => URL.canParse(url) && new URL(url).pathname === WEBHOOK_PATH);
    const isDisabled = ours.length > 0 && ours.every((endpoint) => endpoint.isDisabled === true);
    const { newestSubscribedAtMs } = this.place;
    await this.ctx.runMutation(internal.driftRows.judgeWebhooks, { newestSubscribedAtMs, isDisabled });
  }

  ran(status: Ran["status"]): Ran {
    return { kind: "ran", status, counts: this.place.counts, accounts: this.listed };
  }
}

function outcomeOf(accountId: Id<"accounts">, found: Found): Outcome {
  return { beforePlanKey: null, providerPlanKey: null, error: null, ...found, accountId };
}
