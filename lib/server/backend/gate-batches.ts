import { getFunctionName } from "convex/server";
import { LRUCache } from "lru-cache";
import { GATE_BATCH_MAX } from "../../rules/gate/batch.ts";
import { processSingleton } from "../process-value.ts";
import {
  type BatchedCall,
  CallQueue,
  type GateCall,
  type QueuedCall,
  QUEUED_CALLS_MAX,
} from "./call-queue.ts";
import { type CallResult, convexApi } from "./convex-functions.ts";
import { BackendError, type ConvexGateway, QUEUE_WAIT_MS_MAX, redactApiKeys } from "./convex.ts";

/**
 * The maximum number of calls per batch on the embedded engine. The engine runs one transaction at a time, so a larger
 * batch would delay other accounts.
 */
export const EMBEDDED_BATCH_MAX = 32;
/**
 * The pause between an account's batches on a backend that several servers share. It is not randomized: once a conflict
 * has put two servers out of step, equal pauses keep them taking turns, while random pauses would make them collide
 * again.
 */
const PAUSE_MS = 120;
/**
 * How long usage events and refunds may stay queued, as long as the backend keeps responding. It is longer than for
 * other calls, because one such request can fill a whole transaction, and parallel ones must wait their turn.
 */
const BULK_WAIT_MS_MAX = 10_000;
const KNOWN_CALLERS_MAX = 20_000;

const GATE_CALLS: Readonly<Record<string, GateCall["call"]>> = {
  "gate:admit": "admit",
  "gate:charge": "charge",
  "gate:heartbeat": "heartbeat",
  "gate:extend": "extend",
  "gate:settle": "settle",
  "usage:record": "record",
  "usage:refund": "refund",
};

/** This process's counts since it started. */
export interface BatchCounts {
  /** Writes that were sent alone. */
  single: number;
  batches: number;
  /** Writes that were sent in a batch. */
  batched: number;
  /** Writes that were rejected with a retryable error before they were sent. */
  turnedAway: number;
}

export const ZERO_BATCH_COUNTS: Readonly<BatchCounts> = { single: 0, batches: 0, batched: 0, turnedAway: 0 };

const kept = processSingleton<BatchCounts>("gate-batches");

export function batchCounts(): BatchCounts {
  return kept.get() ?? kept.set({ ...ZERO_BATCH_COUNTS });
}

export interface BatchOptions {
  /** Delays the results of a batch until the next one is sent, so the backend works while responses are written. */
  readonly defer?: (deliver: () => void) => void;
  /** Set for a backend that other servers may share. If `shared` is omitted, the backend is the embedded engine. */
  readonly shared?: {
    readonly isEmbedded: () => boolean;
    readonly sleep: (ms: number) => Promise<void>;
  };
}

/**
 * Queues the gate's writes and usage events by account. All of them update the account's budget row, so separate
 * transactions would conflict. If an account has no write in flight, its write is sent at once. Writes that arrive in
 * the meantime are sent next, in one transaction. Other calls pass through.
 */
export function batchGateCalls(
  gateway: ConvexGateway,
  nowMs: () => number,
  options: BatchOptions = {},
): ConvexGateway {
  const queues = new AccountQueues(gateway, nowMs, options);
  return {
    query: (...call) => gateway.query(...call),
    action: (...call) => gateway.action(...call),
    mutation(ref, args, caller) {
      const name = GATE_CALLS[getFunctionName(ref)];
      const sendAlone = () => gateway.mutation(ref, args, caller);
      if (name === undefined || (caller?.kind !== "key" && caller?.kind !== "account")) return sendAlone();
      const callerName =
        caller.kind === "key" ? `${caller.keyHash} ${caller.customer ?? ""}` : caller.accountId;
      const call = { call: name, ...args } as unknown as GateCall;
      return new Promise((resolve, reject) => {
        const queued = { caller, callerName, call, sinceMs: nowMs(), sendAlone, resolve, reject };
        if (name === "refund") void queues.addRefund(queued);
        else queues.add(queued);
      });
    },
  };
}

type Outcome = CallResult<typeof convexApi.gateBatch.runForAccount>["outcomes"][number];

class AccountQueues {
  /** The queues by account, or by caller until its account is known. Only a busy account has a queue. */
  readonly #queues = new Map<string, CallQueue>();
  /**
   * Each caller's account, from the results of batches. The account only selects a queue, and the backend still
   * authorizes every call.
   */
  readonly #accountIds = new LRUCache<string, string>({ max: KNOWN_CALLERS_MAX });
  private readonly gateway: ConvexGateway;
  private readonly nowMs: () => number;
  private readonly options: BatchOptions;

  constructor(gateway: ConvexGateway, nowMs: () => number, options: BatchOptions) {
    this.gateway = gateway;
    this.nowMs = nowMs;
    this.options = options;
  }

  add(queued: QueuedCall): void {
    const accountId = this.#accountOf(queued);
    const name = (queued.isAlone ? "alone " : "") + (accountId ?? queued.callerName);
    const queue = this.#queues.get(name);
    if (queue === undefined) return void this.#drain(name, queued);
    if (accountId === undefined && queue.isEmpty && this.#shared) void this.#moveToAccount(queued, queue);
    if (!queue.add(queued))
      rejectUnsent(queued, "conflict", `too many calls for one key: ${QUEUED_CALLS_MAX} are queued`);
  }

  /**
   * On Convex, a page of a run's refund is slower than a job, and would lose every conflict with the account's jobs. It
   * therefore takes a turn among them, even if they come from another key. Other refunds are short.
   */
  async addRefund(queued: QueuedCall): Promise<void> {
    if (!this.#shared || !("jobId" in queued.call)) {
      await sendAlone(queued);
      return;
    }
    // If the lookup fails, the refund is sent from the caller's own queue.
    if (this.#accountOf(queued) === undefined) await Promise.allSettled([this.#run([], [queued])]);
    this.add(queued);
  }

  get #shared(): BatchOptions["shared"] {
    const { shared } = this.options;
    return shared?.isEmbedded() === false ? shared : undefined;
  }

  /**
   * Looks up a new caller's account, and moves the caller's waiting calls to that account's queue. After a server
   * restart, a busy key's first call can keep failing with write conflicts for seconds. The key's other calls must not
   * wait for that call.
   */
  async #moveToAccount(queued: QueuedCall, queue: CallQueue): Promise<void> {
    // If the lookup fails, the calls stay in the caller's queue and are sent from there.
    await Promise.allSettled([this.#run([], [queued])]);
    if (this.#accountOf(queued) === undefined) return;
    while (!queue.isEmpty) for (const waiting of queue.take(GATE_BATCH_MAX)) this.add(waiting);
  }

  #accountOf({ caller, callerName }: QueuedCall): string | undefined {
    return caller.kind === "account" ? caller.accountId : this.#accountIds.get(callerName);
  }

  async #drain(name: string, first: QueuedCall): Promise<void> {
    const queue = new CallQueue();
    this.#queues.set(name, queue);
    let sentAtMs = this.nowMs();
    await this.#send([first]);
    while (!queue.isEmpty) {
      // Reject every call that has waited too long at once. If the backend is hanging, the next transaction would be
      // just as slow.
      const isResponding = this.nowMs() - sentAtMs <= QUEUE_WAIT_MS_MAX;
      queue.retain((queued) => this.#isInTime(queued, isResponding));
      sentAtMs = this.nowMs();
      const shared = this.#shared;
      const batch = queue.take(first.isAlone ? 1 : shared ? GATE_BATCH_MAX : EMBEDDED_BATCH_MAX);
      const isRefused = (await this.#send(batch)) === "refused";
      // Pause between batches. Otherwise other servers and background workers would lose every write conflict on this
      // account. Refunds are not batched, so with a pause after each, a burst of them would time out.
      const isBusy = batch[0]?.call.call !== "refund" && (batch.length > 1 || !queue.isEmpty);
      if (shared && !isRefused && isBusy) await shared.sleep(PAUSE_MS);
    }
    this.#queues.delete(name);
  }

  /** Rejects a call that has waited too long. */
  #isInTime(queued: QueuedCall, isResponding: boolean): boolean {
    const isBulk = queued.call.call === "record" || queued.call.call === "refund";
    const waitMsMax = isResponding && isBulk ? BULK_WAIT_MS_MAX : QUEUE_WAIT_MS_MAX;
    const isLate = this.nowMs() - queued.sinceMs > waitMsMax;
    if (isLate) rejectUnsent(queued, "unreachable", `not sent: timed out after ${waitMsMax} ms in the queue`);
    return !isLate;
  }

  /**
   * Sends a batch, and resolves or rejects every call in it. It never rejects itself. A new caller's first call is sent
   * as a batch of one, whose result names the account.
   */
  #send(batch: readonly QueuedCall[]): Promise<"refused" | void> {
    const [first] = batch;
    if (first === undefined) return Promise.resolve();
    const isAlone = first.isAlone ?? first.call.call === "refund";
    if (isAlone || (batch.length === 1 && this.#accountOf(first) !== undefined)) return sendAlone(first);
    return this.#sendTogether(batch).catch((error: unknown) => this.#recover(batch, error));
  }

  /** Runs a batch and remembers the accounts of its callers. */
  async #run(batch: readonly QueuedCall[], callers: readonly QueuedCall[] = batch): Promise<Outcome[]> {
    const byName = new Map(callers.map(({ callerName, caller }) => [callerName, caller]));
    const names = [...byName.keys()];
    const { accountIds, outcomes } = await this.gateway.mutation(convexApi.gateBatch.runForAccount, {
      callers: [...byName.values()].map((caller) =>
        caller.kind === "key"
          ? { keyHash: caller.keyHash, onBehalfOf: caller.customer }
          : { asAccount: caller.accountId },
      ),
      calls: batch.map(({ callerName, call }) => ({
        caller: names.indexOf(callerName),
        args: call as BatchedCall,
      })),
    });
    // A refused caller has no account id, and setting undefined removes it from the cache.
    for (const [index, name] of names.entries())
      if (byName.get(name)?.kind === "key") this.#accountIds.set(name, accountIds[index] ?? undefined);
    return outcomes;
  }

  async #sendTogether(batch: readonly QueuedCall[]): Promise<void> {
    const outcomes = await this.#run(batch);
    const counts = batchCounts();
    if (batch.length > 1) counts.batches += 1;
    counts[batch.length > 1 ? "batched" : "single"] += batch.length;
    (this.options.defer ?? queueMicrotask)(() => {
      for (const [index, queued] of batch.entries()) this.#deliver(queued, outcomes[index]!);
    });
  }

  /**
   * Handles a failed batch. If the function threw, nothing was committed, so the batch is retried in halves to isolate
   * a bad call or to fit Convex's limits.
   */
  async #recover(batch: readonly QueuedCall[], error: unknown): Promise<void> {
    const hasThrown =
      error instanceof BackendError && ["refused", "failed", "contract"].includes(error.fault);
    if (!hasThrown) return batch.forEach(({ reject }) => reject(error));
    if (batch.length === 1) {
      await sendAlone(batch[0]!);
      return;
    }
    const middle = Math.ceil(batch.length / 2);
    for (const half of [batch.slice(0, middle), batch.slice(middle)])
      await this.#send(half.filter((queued) => this.#isInTime(queued, true)));
  }

  #deliver(queued: QueuedCall, outcome: Outcome): void {
    if (outcome.kind === "send_alone") this.add({ isAlone: true, ...queued });
    else if (outcome.kind === "error")
      queued.reject(
        new BackendError("refused", redactApiKeys(outcome.message), { refusedCode: outcome.code }),
      );
    else queued.resolve(outcome);
  }
}

function sendAlone(queued: QueuedCall): Promise<"refused" | void> {
  batchCounts().single += 1;
  return queued.sendAlone().then(queued.resolve, (error: unknown) => {
    queued.reject(error);
    return error instanceof BackendError && error.fault === "refused" ? "refused" : undefined;
  });
}

function rejectUnsent({ reject }: QueuedCall, fault: "conflict" | "unreachable", message: string): void {
  batchCounts().turnedAway += 1;
  reject(new BackendError(fault, message, { isUnsent: true }));
}
