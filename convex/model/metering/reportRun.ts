import { type TotalWrite, isAtProvider } from "../../../lib/billing/provider";
import { outcomeOf, type SendOutcome } from "../../../lib/ledger/report-outcome";
import { RUN_MS, SENDS_AT_ONCE } from "../../../lib/ledger/report-state";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import { prefetch } from "../providers/prefetch";
import { type Learnt, learnAgreements } from "../providers/learnAgreements";
import { readTotal, writeTotal } from "../providers/providers";
import type { Started } from "./reportRounds";
import type { Claimed } from "./reports";
import { finishRun } from "../../lib/runs";

const NAME = "reporter";

export interface ReportCounts extends Record<string, number> {
  /** Meters that were looked at. */
  readonly meters: number;
  /** Totals that a provider has confirmed. */
  readonly sent: number;
  /** Totals of accounts without a customer at a provider: written to our own copy, which proves nothing of a provider. */
  readonly keptHere: number;
  readonly failed: number;
  /** Of those that failed, the ones that the provider answered and would not have. */
  readonly refused: number;
  /** Attempts without an answer. */
  readonly unknown: number;
  readonly readBack: number;
  readonly waiting: number;
  readonly unmetered: number;
  readonly reviews: number;
}

const NO_COUNTS: ReportCounts = {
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

/** One run for all accounts. */
export async function report(ctx: ActionCtx, started?: Started): Promise<ReportCounts> {
  const { start, next } = internal.model.metering.reportRounds;
  const { due, hadFailed }: Started = started ?? (await ctx.runMutation(start, { isPeriodic: false }));
  try {
    return await sendRounds(ctx, due, (round) => ctx.runMutation(next, { ...round, hadFailed }));
  } catch (error) {
    await finishRun(ctx, NAME, "failed", {});
    throw error;
  }
}

/** For one account, or for all between two runs. It leaves the run's row alone, so that a backlog stays visible. */
export async function reportOne(ctx: ActionCtx, accountId: Id<"accounts"> | null): Promise<ReportCounts> {
  const list = async (nowMs: number | null): Promise<Id<"meters">[]> =>
    nowMs === null ? [] : await ctx.runQuery(internal.model.metering.reports.listDue, { nowMs, accountId });
  return await sendRounds(ctx, await list(Date.now()), ({ dueAtMs }) => list(dueAtMs));
}

type Count = Exclude<keyof ReportCounts, number>;

async function sendRounds(
  ctx: ActionCtx,
  first: Id<"meters">[],
  next: (round: {
    counts: ReportCounts;
    hasError: boolean;
    dueAtMs: number | null;
  }) => Promise<Id<"meters">[]>,
): Promise<ReportCounts> {
  const startMs = performance.now();
  const isTimeLeft = (): boolean => performance.now() - startMs < RUN_MS;
  const counts: Record<string, number> & ReportCounts = { ...NO_COUNTS };
  const sender = new Sender(ctx, (name) => {
    (counts as Record<string, number>)[name] = (counts[name] ?? 0) + 1;
  });
  // A meter that cannot be handled keeps its mark; it is left to the next run, and keeps no other from its turn.
  const broken = new Map<Id<"meters">, unknown>();
  let meterIds = first;
  do {
    const queue = meterIds.values();
    const work = async (): Promise<void> => {
      for (const meterId of queue) {
        if (!isTimeLeft()) return;
        await sender.handle(meterId).catch(async (error: unknown) => {
          broken.set(meterId, error);
          await ctx
            .runMutation(internal.model.metering.reports.noteBelowZero, { meterId })
            .catch(() => undefined);
        });
      }
    };
    await Promise.all(Array.from({ length: SENDS_AT_ONCE }, work));
    const due = await next({ counts, hasError: broken.size > 0, dueAtMs: isTimeLeft() ? Date.now() : null });
    meterIds = due.filter((meterId) => !broken.has(meterId));
  } while (meterIds.length > 0);
  // If any meter threw, the run fails with the first error.
  for (const error of broken.values()) throw error;
  return counts;
}

/** Takes meters one by one and remembers of whose agreements it has asked the provider in this run. */
class Sender {
  private readonly learnt = new Map<Id<"accounts">, Promise<Learnt>>();

  constructor(
    private readonly ctx: ActionCtx,
    private readonly count: (name: Count) => void,
  ) {}

  async handle(meterId: Id<"meters">): Promise<void> {
    this.count("meters");
    let claimed: Claimed = await this.ctx.runMutation(internal.model.metering.reports.claim, {
      meterId,
      learnt: null,
    });
    if (claimed.kind === "learn") {
      const learnt = await this.learnOnce(claimed.accountId);
      claimed = await this.ctx.runMutation(internal.model.metering.reports.claim, { meterId, learnt });
    }
    switch (claimed.kind) {
      case "send":
        return await this.send(claimed);
      case "send_delta":
        return await this.sendDelta(claimed);
      case "read_back":
        return await this.readBack(claimed);
      case "wait":
        return this.count("waiting");
      case "unmetered":
        return this.count("unmetered");
      case "review":
        return this.count("reviews");
      case "done":
      case "learn":
        return;
    }
  }

  private async send(claimed: Extract<Claimed, { kind: "send" }>): Promise<void> {
    const { target, totalUnits, version, startBeforeMs } = claimed;
    prefetch(this.ctx, { token: claimed.token });
    const { outcome, isRefused } = await attemptWrite(this.ctx, target, totalUnits, startBeforeMs);
    await this.ctx.runMutation(internal.model.metering.reports.settleSend, {
      meterId: target.meterId,
      version,
      outcome,
    });
    if (outcome.kind === "confirmed") this.count(isAtProvider(target) ? "sent" : "keptHere");
    else this.count(outcome.kind === "unknown" ? "unknown" : "failed");
    if (isRefused) this.count("refused");
    // What the provider will not have may be under an agreement that has ended: learnt now, it is moved or put before
    // a person; not learnt, it would be refused for ever.
    if (isRefused) await this.learnOnce(target.accountId);
  }

  private async sendDelta({ meterId, event }: Extract<Claimed, { kind: "send_delta" }>): Promise<void> {
    const delivery = await this.ctx.runAction(internal.stripe.send, { meterId, event });
    this.count(({ accepted: "sent", rejected: "failed", unknown: "unknown" } as const)[delivery.kind]);
    if (delivery.kind === "rejected" && delivery.isInvalid) this.count("refused");
  }

  private async readBack({ target, version }: Extract<Claimed, { kind: "read_back" }>): Promise<void> {
    const sentAtMs = Date.now();
    const reading = await readTotal(this.ctx, target, false);
    const args = { meterId: target.meterId, version, sentAtMs, reading };
    await this.ctx.runMutation(internal.model.metering.reports.settleReadBack, args);
    this.count("readBack");
  }

  private learnOnce(accountId: Id<"accounts">): Promise<Learnt> {
    const learning = this.learnt.get(accountId) ?? learnAgreements(this.ctx, accountId);
    this.learnt.set(accountId, learning);
    return learning;
  }
}

/** One write, and what is known of it afterwards. The reconciler repairs through it as well. */
export async function attemptWrite(
  ctx: ActionCtx,
  target: Extract<Claimed, { kind: "send" }>["target"],
  totalUnits: number,
  startBeforeMs: number,
): Promise<{ outcome: SendOutcome; isRefused: boolean }> {
  if (Date.now() >= startBeforeMs) return { outcome: { kind: "not_started" }, isRefused: false };
  const write = await writeTotal(ctx, target, totalUnits, startBeforeMs);
  const outcome = outcomeOf(answerOf(write));
  const isRefused = write.kind === "failed" && write.isRefused;
  const isZeroRejected = isRefused && totalUnits === 0 && outcome.kind === "failed";
  return { outcome: isZeroRejected ? { ...outcome, isZeroRejected } : outcome, isRefused };
}

function answerOf(write: TotalWrite): Parameters<typeof outcomeOf>[0] {
  if (write.kind === "set") return { kind: "written" };
  const { reason: message } = write;
  if (write.kind === "no_meter") return { kind: "failed", committed: "no", retryAfterMs: null, message };
  const { committed, retryAfterMs } = write;
  return { kind: "failed", committed, retryAfterMs, message };
}
