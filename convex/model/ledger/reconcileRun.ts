import { type Infer, v } from "convex/values";
import { isLostConflict } from "../../../lib/gate/conflict-retry";
import { SEND_LEASE_MS } from "../../../lib/ledger/report-state";
import { atOnce } from "../../../lib/shared/at-once";
import { MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import type { MeterTarget } from "./meterTarget";
import { lookAtTotal, readTotal } from "../providers/providers";
import type { Judged, Result } from "./reconcile";
import { attemptWrite } from "./reportRun";
import { beginRun, finishRun, lastStartedAtMs, noteProgress } from "../../lib/runs";
import { checkShards, FIRST_SHARD, type ShardsPlace, shardsPlaceValidator } from "./shardCheck";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { isAtProvider as providerHas } from "../../../lib/billing/provider";

export const NAME = "reconciler";
const ACCOUNTS_AT_ONCE = 5;
/** So many meters without an answer and none with one, and the provider is taken to be down. */
const SILENT_MAX = 10;
/** Below the ten minutes of an action, with room for what is under way: a page of rows, or a meter being read. */
const HAND_ON_AFTER_MS = 5 * MINUTE_MS;
const PROGRESS_EVERY_MS = SECOND_MS;
/** After a failed run, from the page where it failed. Together less than the day after which the cron runs anyway. */
const RETRY_WAITS_MS = [1, 5, 15, 30, 60, 120, 240, 480].map((minutes) => minutes * MINUTE_MS);
/** A meter that is being sent to is looked at again after this, as long as such a send may take. */
const LOOK_AGAIN_MS = 250;
const LOOKS_MAX = SEND_LEASE_MS / LOOK_AGAIN_MS;
/** Meters that one answer lists. */
const LISTED_MAX = 500;

const meterResultValidator = v.object({
  meterId: v.id("meters"),
  accountName: v.string(),
  feature: v.string(),
  cycle: v.string(),
  agreementId: v.union(v.string(), v.null()),
  /** False: the account has no customer there, and what is called the meter is our own copy of the total. */
  isAtProvider: v.boolean(),
  ledgerUnits: v.number(),
  /** The last confirmed total, what the meter showed before a repair, and what was read back after one. */
  sentUnits: v.union(v.number(), v.null()),
  meterUnits: v.union(v.number(), v.null()),
  readBackUnits: v.union(v.number(), v.null()),
  verdict: verdictValidator,
  status: evidenceStatusValidator,
  cause: v.union(v.string(), v.null()),
  error: v.union(v.string(), v.null()),
});
type MeterResult = Infer<typeof meterResultValidator>;

export const reconciledValidator = v.object({
  kind: v.literal("ran"),
  /** "running" when a continuation was scheduled. */
  status: v.union(v.literal("good"), v.literal("failed"), v.literal("running")),
  counts: v.record(v.string(), v.number()),
  /** Of one account all meters; of all accounts those that were not simply proven. 500 at most. */
  meters: v.array(meterResultValidator),
});
export type Reconciled = Infer<typeof reconciledValidator>;

const accountPlaceValidator = v.object({
  accountId: v.id("accounts"),
  /** The meter to go on with; null for the first. */
  at: v.union(v.object({ meterId: v.id("meters"), shards: shardsPlaceValidator }), v.null()),
});
type AccountPlace = Infer<typeof accountPlaceValidator>;

const startValidator = v.object({
  /** What is left of the page before the cursor. */
  left: v.array(accountPlaceValidator),
  cursor: v.union(v.string(), v.null()),
  counts: v.record(v.string(), v.number()),
});
/** Where a run begins or goes on, and what it had counted by then. */
type Start = Infer<typeof startValidator>;

export const placeValidator = v.object({
  ...startValidator.fields,
  /** Where the first meter that could not be read, or not be repaired and confirmed, was among those ahead. */
  failedAt: v.union(startValidator, v.null()),
  /** How often the run was tried before. */
  retries: v.number(),
});
type Place = Infer<typeof placeValidator>;

export const BEGINNING: Place = { left: [], cursor: null, counts: {}, failedAt: null, retries: 0 };

export function insist({ status, counts: { errors, unread } }: Reconciled): void {
  if (status !== "failed") return;
  throw new Error(`meters without a confirmed repair: ${errors}; unreadable meters: ${unread}`);
}

/** One run on demand, for all accounts. */
export async function reconcile(ctx: ActionCtx): Promise<Reconciled> {
  await beginRun(ctx, NAME);
  return await drive(ctx, BEGINNING);
}

/** One account on demand. Not a run of its own: its marks would hide that the last whole run failed or never came. */
export async function reconcileOne(ctx: ActionCtx, accountId: Id<"accounts">): Promise<Reconciled> {
  const work = new Run(ctx, BEGINNING, null);
  await work.account({ accountId, at: null });
  return work.ran(statusOf(work));
}

/** Runs until it is done or its time is up. `onPause` receives the place to resume from. */
export async function drive(
  ctx: ActionCtx,
  place: Place,
  onPause: (next: Place) => unknown = (next) =>
    ctx.scheduler.runAfter(0, internal.reconciler.goOn, { place: next }),
): Promise<Reconciled> {
  const startMs = performance.now();
  const isTimeUp = (): boolean => performance.now() - startMs >= HAND_ON_AFTER_MS;
  const work = new Run(ctx, place, { isTimeUp, onProgress: (counts) => noteProgress(ctx, NAME, counts) });
  try {
    // What the last run counted is not this one's progress.
    await noteProgress(ctx, NAME, work.counts);
    for (let isDone = false; !isDone;) {
      if (isTimeUp()) {
        await onPause(work.place);
        return work.ran("running");
      }
      isDone = await work.nextPage();
      await noteProgress(ctx, NAME, work.counts);
    }
  } catch (error) {
    await fail(ctx, work.place);
    throw error;
  }
  const status = statusOf(work);
  if (status === "failed") await fail(ctx, work.place);
  else await finishRun(ctx, NAME, status, work.counts);
  return work.ran(status);
}

/** Marks the run, and has it tried again from where it failed: later each time, in the end by the cron. */
async function fail(ctx: ActionCtx, place: Place): Promise<void> {
  const failedRunStartedAtMs = await lastStartedAtMs(ctx, NAME);
  await finishRun(ctx, NAME, "failed", place.counts);
  const waitMs = RETRY_WAITS_MS[place.retries];
  if (waitMs === undefined || failedRunStartedAtMs === null) return;
  const { left, cursor, counts } = place.failedAt ?? place;
  await ctx.scheduler.runAfter(waitMs, internal.reconciler.retry, {
    place: { left, cursor, counts, failedAt: null, retries: place.retries + 1 },
    failedRunStartedAtMs,
  });
}

interface AccountsPage {
  accountIds: Id<"accounts">[];
  cursor: string | null;
}

function statusOf({ counts }: Run): "good" | "failed" {
  return counts["errors"] === 0 && counts["unread"] === 0 ? "good" : "failed";
}

interface Look {
  target: MeterTarget;
  accountName: string;
  version: number;
  isBusy: boolean;
  isClosed: boolean;
  isGone: boolean;
  isVerified: boolean;
}

/** What a whole run keeps to. */
interface Whole {
  isTimeUp(): boolean;
  onProgress(counts: Record<string, number>): Promise<void>;
}

/** One run: how far it has come, what it has counted, and the meters that its answer lists. */
class Run {
  readonly counts: Record<string, number>;
  private at: Omit<Place, "counts">;
  /** Meters at the provider since the last page of which it answered about any: those without an answer. */
  private silent = 0;
  /** Those of this page that it answered about. */
  private answered = 0;
  private readonly meters: MeterResult[] = [];
  private shownAtMs = performance.now();

  constructor(
    private readonly ctx: ActionCtx,
    { counts, ...at }: Place,
    /** Null for one account, which has no progress to show, hands nothing on and lists all its meters. */
    private readonly whole: Whole | null,
  ) {
    const found = { accounts: 0, meters: 0, rows: 0, rebuilt: 0, evidence: 0 };
    this.counts = { ...found, repaired: 0, errors: 0, unread: 0, ...counts };
    this.at = at;
  }

  get place(): Place {
    return { ...this.at, counts: { ...this.counts } };
  }

  /** A page, or as much of one as there is time for. Whether it was the last one. */
  async nextPage(): Promise<boolean> {
    const { left: before, cursor } = this.at;
    const start: Start = { left: before, cursor, counts: { ...this.counts } };
    const since = (name: string): number => (this.counts[name] ?? 0) - (start.counts[name] ?? 0);
    this.answered = 0;
    const page = before.length > 0 ? { accounts: before, cursor } : await this.list(cursor);
    const left: AccountPlace[] = [];
    await atOnce(page.accounts, ACCOUNTS_AT_ONCE, async (account) => {
      const rest = await this.account(account);
      if (rest !== null) left.push(rest);
    });
    const hasFailed = since("errors") > 0 || since("unread") > 0;
    this.at = {
      ...this.at,
      left,
      cursor: page.cursor,
      failedAt: this.at.failedAt ?? (hasFailed ? start : null),
    };
    // Then the provider is down, and the rest would wait for it one by one. Meters may fail for reasons of their own, and
    // keep nobody behind them from being proven.
    if (this.answered > 0) this.silent = 0;
    const isDown = this.silent >= SILENT_MAX;
    return isDown || (left.length === 0 && page.cursor === null);
  }

  private async list(cursor: string | null): Promise<{ accounts: AccountPlace[]; cursor: string | null }> {
    const page: AccountsPage = await this.ctx.runQuery(internal.model.ledger.reconcile.listAccounts, {
      cursor,
    });
    return { accounts: page.accountIds.map((accountId) => ({ accountId, at: null })), cursor: page.cursor };
  }

  /** Where to go on when the time is up before all its meters were looked at; else null. */
  async account({ accountId, at }: AccountPlace): Promise<AccountPlace | null> {
    const meterIds: Id<"meters">[] = await this.ctx.runQuery(internal.model.ledger.reconcile.listMeters, {
      nowMs: Date.now(),
      accountId,
    });
    const first = at === null ? 0 : meterIds.indexOf(at.meterId);
    for (const meterId of meterIds.slice(Math.max(0, first))) {
      try {
        const shards = await this.meter(meterId, at?.meterId === meterId ? at.shards : FIRST_SHARD);
        if (shards !== null) return { accountId, at: { meterId, shards } };
      } catch (error) {
        // One broken meter does not keep the others from being proven. One that others kept changing is not broken: the
        // run has failed, and its next try takes the meter again.
        this.add("errors");
        if (isLostConflict(error)) continue;
        const detail = error instanceof Error ? error.message : String(error);
        await this.ctx.runMutation(internal.model.ledger.reconcile.noteBroken, { meterId, detail });
      }
    }
    this.add("accounts");
    await this.show();
    return null;
  }

  /** Where to go on when the time is up before it was judged; else null. */
  private async meter(meterId: Id<"meters">, from: ShardsPlace): Promise<ShardsPlace | null> {
    const { rebuilt, place } = await checkShards(this.ctx, meterId, from, {
      isTimeUp: () => this.isTimeUp(),
      onRows: (rows) => this.onRows(rows),
    });
    this.add("rebuilt", rebuilt);
    if (place.shard !== null) return place;
    for (let looks = 0; looks < LOOKS_MAX; looks += 1) {
      const look: Look = await this.ctx.runQuery(internal.model.ledger.reconcile.look, {
        nowMs: Date.now(),
        meterId,
      });
      if (look.target.agreementId === null) {
        await this.ctx.runMutation(internal.model.ledger.unbilledUsage.review, { meterId });
        this.add("unmetered");
        return null;
      }
      // Reading a closed meter takes more pages every day. Reconciling a single account still reads it.
      if (look.isVerified && this.whole !== null && place.rebuiltUnits === 0) {
        for (const name of ["meters", "match"]) this.add(name);
        return null;
      }
      const result = look.isBusy ? null : await this.judge(look, place.rebuiltUnits);
      if (result !== null) {
        this.note(look, result);
        return null;
      }
      await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS));
    }
    throw new Error("another worker kept reporting to this meter");
  }

  /** Null when somebody sent to the meter meanwhile. */
  private async judge(look: Look, rebuiltUnits: number): Promise<Result | null> {
    const { target, version, isClosed, isGone } = look;
    const { meterId } = target;
    const { reading, fault } = await lookAtTotal(this.ctx, target, isClosed);
    const judged: Judged = await this.ctx.runMutation(internal.model.ledger.reconcile.judge, {
      meterId,
      version,
      wasClosed: isClosed,
      rebuiltUnits,
      reading,
    });
    if (judged.kind === "moved") return null;
    // A provider that forgot a deleted customer, or tells no total of a closed meter, has answered: a run later the
    // answer would be the same. What is not known stays on the meter, as unreadable.
    const isAnswered = fault === null || fault === "untold" || (fault === "refused" && isGone);
    if (!isAnswered) this.add("unread");
    if (fault === "no_answer") this.silent += 1;
    else if (providerHas(target)) this.answered += 1;
    return judged.kind === "judged" ? judged.result : await this.repair(target, judged);
  }

  /** Writes, reads back and settles under one claim, so that no report comes between. */
  private async repair(
    target: MeterTarget,
    { facts, totalUnits, version, startBeforeMs }: Extract<Judged, { kind: "repair" }>,
  ): Promise<Result> {
    const { outcome } = await attemptWrite(this.ctx, target, totalUnits, startBeforeMs);
    const mayBeThere = outcome.kind === "confirmed" || outcome.kind === "unknown";
    const readSentAtMs = Date.now();
    const reading = mayBeThere ? await readTotal(this.ctx, target, false) : null;
    const args = { meterId: target.meterId, version, totalUnits, facts, outcome, readSentAtMs, reading };
    return await this.ctx.runMutation(internal.model.ledger.reconcile.settleRepair, args);
  }

  private note({ target, accountName }: Look, result: Result): void {
    const { ledgerUnits, sentUnits, readBackUnits, verdict, status, cause, error } = result;
    this.add("meters");
    // A match with our own copy is no proof, and is counted by its own name.
    if (status !== "kept_here") this.add(verdict);
    if (status === "kept_here") this.add("kept_here");
    if (status === "repaired_and_confirmed") this.add("repaired");
    if (status === "error") this.add("errors");
    if (result.isNew) this.add("evidence");
    const isAsExpected = status === "proven" || status === "kept_here";
    if (this.meters.length >= LISTED_MAX || (this.whole !== null && isAsExpected)) return;
    const { meterId, feature, cycle, agreementId } = target;
    const numbers = { ledgerUnits, sentUnits, meterUnits: result.providerUnits, readBackUnits };
    const isAtProvider = providerHas(target);
    const identity = { meterId, accountName, feature, cycle, agreementId, isAtProvider };
    this.meters.push({ ...identity, ...numbers, verdict, status, cause, error });
  }

  private add(name: string, count = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + count;
  }

  private async onRows(rows: number): Promise<void> {
    this.add("rows", rows);
    await this.show();
  }

  /** How far it has come, not more often than somebody can follow. */
  private async show(): Promise<void> {
    if (this.whole === null || performance.now() - this.shownAtMs < PROGRESS_EVERY_MS) return;
    this.shownAtMs = performance.now();
    await this.whole.onProgress(this.counts);
  }

  private isTimeUp(): boolean {
    return this.whole?.isTimeUp() === true;
  }

  ran(status: Reconciled["status"]): Reconciled {
    return { kind: "ran", status, counts: this.counts, meters: this.meters };
  }
}
