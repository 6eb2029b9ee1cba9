import { outcomeOf, type SendOutcome } from "../../../lib/rules/metering/report-outcome";
import { REPORTER_RUN_MS, SEND_CONCURRENCY } from "../../../lib/rules/metering/report-state";
import { forEachConcurrently } from "../../../lib/shared/concurrently";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import { finishRun } from "../../lib/runs";
import { readBeforeWrite, syncAgreements } from "../providers/syncAgreements";
import { type DeltaSender, sendDelta } from "../providers/meters";
import type { MeterReportingContext } from "../providers/meterTarget";
import { prefetch } from "../providers/prefetch";
import { readTotal, writeTotal } from "../providers/providers";
import { listClosingMeters } from "./closingMeters";
import type { StartedReport } from "./reportRounds";
import type { Claim } from "./reports";

/** The reporter's action. It claims each due meter, calls its provider and records the response. */

export type ReportCounts = {
  /** Meters that were examined. */
  meters: number;
  /** Reports that a provider confirmed. */
  sent: number;
  /** The number of updated meter totals that Holdfast stores and reports to no provider. */
  keptHere: number;
  failed: number;
  /** The failed reports that the provider received and rejected. */
  refused: number;
  /** Reports without a response. */
  unknown: number;
  readBack: number;
  waiting: number;
  unmetered: number;
  reviews: number;
};

interface Round {
  readonly counts: ReportCounts;
  readonly hasError: boolean;
  /** Null ends the run. */
  readonly dueAtMs: number | null;
}

/**
 * How many closed meters without a provider have their final total stored at the same time. The work is not urgent, so
 * the number is low to leave capacity for other calls.
 */
const CLOSING_CONCURRENCY = 2;

/** A periodic run over the reporter's queue. */
export function reportDueMeters(
  ctx: ActionCtx,
  started: StartedReport,
  sender: DeltaSender,
): Promise<ReportCounts> {
  return recordRun(ctx, new Reporter(ctx, sender), started, false);
}

/**
 * Runs the reporter on request. After draining the reporter's queue, it also updates every outdated local total (the
 * total of a meter that is reported to no provider).
 */
export async function runReporterOnRequest(ctx: ActionCtx): Promise<ReportCounts> {
  const { start } = internal.model.metering.reportRounds;
  return await recordRun(ctx, new Reporter(ctx), await ctx.runMutation(start, { isPeriodic: false }), true);
}

async function recordRun(
  ctx: ActionCtx,
  reporter: Reporter,
  { due, hadFailed }: StartedReport,
  updatesLocalTotals: boolean,
): Promise<ReportCounts> {
  const { next } = internal.model.metering.reportRounds;
  try {
    const first = await withClosingFirst(ctx, due);
    await reporter.drain(first, (round) => ctx.runMutation(next, { ...round, hadFailed }));
    if (updatesLocalTotals) await reporter.drainList(() => listOwnCopies(ctx));
    return reporter.result();
  } catch (error) {
    await finishRun(ctx, "reporter", "failed", {});
    throw error;
  }
}

/** Puts the closing meters ahead of a run's first round, unless that round is small enough to be sent all at once. */
async function withClosingFirst(ctx: ActionCtx, due: Id<"meters">[]): Promise<Id<"meters">[]> {
  if (due.length <= SEND_CONCURRENCY) return due;
  return [...new Set([...(await listClosingMeters(ctx, Date.now())), ...due])];
}

/** Stores the final total of each closed meter that is reported to no provider, and opens reviews of late usage. */
export async function finalizeLocalTotals(ctx: ActionCtx, sender: DeltaSender): Promise<ReportCounts> {
  const reporter = new Reporter(ctx, sender, CLOSING_CONCURRENCY);
  await reporter.drainList((nowMs) => listOwnCopies(ctx, nowMs));
  return reporter.result();
}

function listOwnCopies(ctx: ActionCtx, closedAtMs?: number): Promise<Id<"meters">[]> {
  return ctx.runQuery(internal.model.metering.dueMeters.listOwnCopies, { closedAtMs });
}

/**
 * Reports one account's due meters outside the periodic run. If `accountId` is null, as in a flush just before meters
 * close, it reports all due meters. No run is recorded, so this cannot hide that the periodic reporter has fallen
 * behind.
 */
export async function reportNow(
  ctx: ActionCtx,
  accountId: Id<"accounts"> | null,
  sender?: DeltaSender,
): Promise<ReportCounts> {
  const reporter = new Reporter(ctx, sender);
  const list = (nowMs: number): Promise<Id<"meters">[]> =>
    ctx.runQuery(internal.model.metering.dueMeters.list, { nowMs, accountId });
  const due = await list(Date.now());
  if (due.length > 0)
    await reporter.drainList(list, accountId === null ? await withClosingFirst(ctx, due) : due);
  return reporter.result();
}

/**
 * Makes one attempt to write a total to the provider, unless `startBeforeMs` has passed. The reconciler also uses it
 * for repairs.
 */
export async function attemptWrite(
  ctx: ActionCtx,
  target: MeterReportingContext,
  totalUnits: number,
  startBeforeMs: number,
): Promise<{ outcome: SendOutcome; isRefused: boolean }> {
  if (Date.now() >= startBeforeMs) return { outcome: { kind: "not_started" }, isRefused: false };
  const write = await writeTotal(ctx, target, totalUnits, startBeforeMs);
  if (write.kind === "set") return { outcome: { kind: "confirmed" }, isRefused: false };
  if (write.kind === "deferred") return { outcome: write, isRefused: false };
  const failure = { committed: "no", retryAfterMs: null, isRefused: false, ...write } as const;
  const outcome = outcomeOf({ ...failure, kind: "failed", message: write.reason });
  const isZeroRejected = failure.isRefused && totalUnits === 0 && outcome.kind === "failed";
  return { outcome: isZeroRejected ? { ...outcome, isZeroRejected } : outcome, isRefused: failure.isRefused };
}

class Reporter {
  private readonly counts: ReportCounts = {
    meters: 0,
    sent: 0,
    keptHere: 0,
    failed: 0,
    refused: 0,
    unknown: 0,
    readBack: 0,
    waiting: 0,
    unmetered: 0,
    reviews: 0,
  };
  /** Each account's billing agreements are read at most once per run, except before a feature's first write. */
  private readonly agreementReads = new Map<Id<"accounts">, Promise<boolean>>();
  /**
   * The meters that this run has already reported. New usage queues a busy meter again at once, and the meter is then
   * left for the next run.
   */
  private readonly reported = new Set<Id<"meters">>();
  private readonly errors = new Map<Id<"meters">, unknown>();
  private readonly startMs = performance.now();
  private readonly ctx: ActionCtx;
  private readonly sender?: DeltaSender;
  private readonly concurrency: number;

  constructor(ctx: ActionCtx, sender?: DeltaSender, concurrency: number = SEND_CONCURRENCY) {
    this.ctx = ctx;
    this.sender = sender;
    this.concurrency = concurrency;
  }

  /**
   * Returns the counts, or throws the first error that a meter caused. Errors are deferred until here so that they do
   * not delay other meters. A meter that threw stays queued for the next run.
   */
  result(): ReportCounts {
    for (const error of this.errors.values()) throw error;
    return this.counts;
  }

  async drainList(list: (nowMs: number) => Promise<Id<"meters">[]>, first?: Id<"meters">[]): Promise<void> {
    await this.drain(first ?? (await list(Date.now())), async ({ dueAtMs }) =>
      dueAtMs === null ? [] : await list(dueAtMs),
    );
  }

  async drain(first: Id<"meters">[], nextRound: (round: Round) => Promise<Id<"meters">[]>): Promise<void> {
    const { ctx, counts, errors } = this;
    const hasTime = (): boolean => performance.now() - this.startMs < REPORTER_RUN_MS;
    let meterIds = first;
    do {
      await forEachConcurrently(meterIds, this.concurrency, async (meterId) => {
        try {
          if (hasTime()) await this.reportMeter(meterId);
        } catch (error) {
          errors.set(meterId, error);
          await ctx
            .runMutation(internal.model.metering.brokenMeters.review, { meterId })
            .catch((cause: unknown) =>
              errors.set(meterId, new AggregateError([error, cause], String(error))),
            );
        }
      });
      const round = { counts, hasError: errors.size > 0 };
      const due = await nextRound({ ...round, dueAtMs: hasTime() ? Date.now() : null });
      meterIds = due.filter((meterId) => !errors.has(meterId) && !this.reported.has(meterId));
      if (due.length > 0 && meterIds.length === 0) await nextRound({ ...round, dueAtMs: null });
    } while (meterIds.length > 0);
  }

  private async reportMeter(meterId: Id<"meters">): Promise<void> {
    const { ctx, counts } = this;
    const { claim, settleReadBack } = internal.model.metering.reports;
    counts.meters += 1;
    let claimed: Claim = await ctx.runMutation(claim, { meterId });
    if (claimed.kind === "read_agreements") {
      const read = claimed.isMeterDue
        ? await readBeforeWrite(ctx, claimed.accountId, meterId)
        : { areAgreementsRead: await this.readAgreements(claimed.accountId) };
      claimed = await ctx.runMutation(claim, { meterId, read });
    }
    if (
      claimed.kind === "send" ||
      claimed.kind === "kept_here" ||
      (claimed.kind === "send_delta" && !claimed.isRetry)
    )
      this.reported.add(meterId);
    if (claimed.kind === "send") await this.sendTotal(claimed);
    else if (claimed.kind === "kept_here") counts.keptHere += 1;
    else if (claimed.kind === "send_delta") this.countAttempt(await sendDelta(ctx, claimed, this.sender));
    else if (claimed.kind === "read_back") {
      const sentAtMs = Date.now();
      const { reading } = await readTotal(ctx, claimed.target, false);
      await ctx.runMutation(settleReadBack, { meterId, version: claimed.version, sentAtMs, reading });
      counts.readBack += 1;
    } else if (claimed.kind === "wait") counts.waiting += 1;
    else if (claimed.kind === "unmetered") counts.unmetered += 1;
    else if (claimed.kind === "review") counts.reviews += 1;
  }

  private async sendTotal(claimed: Extract<Claim, { kind: "send" }>): Promise<void> {
    const { ctx } = this;
    const { target, totalUnits, version, startBeforeMs, token } = claimed;
    prefetch(ctx, { token });
    const { outcome, isRefused } = await attemptWrite(ctx, target, totalUnits, startBeforeMs);
    await ctx.runMutation(internal.model.metering.reports.settleSend, {
      meterId: target.meterId,
      version,
      outcome,
    });
    this.countAttempt({ kind: outcome.kind, isRefused });
    // A rejection may mean that the billing agreement has ended. Read the agreements again, or every retry would be
    // rejected too.
    if (isRefused) await this.readAgreements(target.accountId);
  }

  private countAttempt(attempt: { kind: SendOutcome["kind"]; isRefused: boolean }): void {
    const names = {
      confirmed: "sent",
      unknown: "unknown",
      failed: "failed",
      not_started: "failed",
      deferred: "waiting",
    } as const;
    this.counts[names[attempt.kind]] += 1;
    if (attempt.isRefused) this.counts.refused += 1;
  }

  private readAgreements(accountId: Id<"accounts">): Promise<boolean> {
    const read = this.agreementReads.get(accountId) ?? syncAgreements(this.ctx, accountId);
    this.agreementReads.set(accountId, read);
    return read;
  }
}
