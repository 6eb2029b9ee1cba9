import { isApiError } from "../errors.ts";

/** How long a call waits for other jobs by default. Proxies often close a silent connection after 60 seconds. */
export const WAIT_MS_DEFAULT = 30_000;
/** In a run, calls of a minute or more take turns. The gateway waits less, because its clients time out and retry. */
const RUN_WAIT_MS_DEFAULT = { middleware: 900_000, gateway: 180_000 };
/**
 * The first and the longest interval between a waiting call's retries. Polling is needed because a job that expires, or
 * that ends in another process, does not wake the call.
 */
const POLL_FIRST_MS = 500;
const POLL_MAX_MS = 4_000;

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns how long a call in a run waits by default. A host with a time limit would kill a call that waited long. */
export function defaultRunWaitMs(
  caller: keyof typeof RUN_WAIT_MS_DEFAULT,
  env: Environment = (globalThis as { process?: { env?: Environment } }).process?.env ?? {},
): number {
  return env["VERCEL"] || env["AWS_LAMBDA_FUNCTION_NAME"] ? WAIT_MS_DEFAULT : RUN_WAIT_MS_DEFAULT[caller];
}

/** The quota that a call draws on: a customer's, or that of one of the customer's runs. */
export interface QuotaOwner {
  readonly customer?: string;
  readonly parentJobId?: string;
}

export interface HoldAttempts<Result> {
  readonly maxWaitMs: number;
  readonly attempt: (willRetry: boolean) => Promise<Result>;
  /** Whether other jobs hold the quota. */
  readonly isHeld: (result: Result) => boolean;
  /** How long to sleep, if no earlier attempt can succeed. */
  readonly delayMs?: (result: Result) => number | undefined;
  readonly isAbandoned: () => boolean;
}

/** The maximum numbers of waiting calls. A customer's calls inside runs and outside them are counted apart. */
export interface QueueLimits {
  readonly perCustomer: number;
  readonly perCustomerInRuns: number;
  readonly total: number;
}

interface Waiter {
  isWoken: boolean;
  /** The call waits for a time and not for quota, so the end of another call does not wake it. */
  isDelayed?: boolean;
  resume?: () => void;
}

function wakeWaiter(waiter: Waiter): void {
  waiter.isWoken = true;
  waiter.resume?.();
}

const queueName = ({ customer, parentJobId }: QuotaOwner): string => `${parentJobId ?? ""} ${customer ?? ""}`;
const groupName = ({ customer, parentJobId }: QuotaOwner): string =>
  `${parentJobId !== undefined} ${customer ?? ""}`;

function addTo(counts: Map<string, number>, name: string, change: number): void {
  const count = (counts.get(name) ?? 0) + change;
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
}

/** The calls of a process that wait for other jobs to release quota. */
export class HoldWaitQueue {
  readonly #limits: QueueLimits | undefined;
  readonly #queues = new Map<string, Set<Waiter>>();
  readonly #waitingByGroup = new Map<string, number>();
  readonly #abandonedByQueue = new Map<string, number>();
  #size = 0;

  constructor(limits?: QueueLimits) {
    this.#limits = limits;
  }

  /**
   * Repeats an attempt while other jobs hold the quota, and returns its last result. The first attempt does not queue,
   * so a small call can overtake larger ones.
   */
  async admit<Result>(owner: QuotaOwner, attempts: HoldAttempts<Result>): Promise<Result> {
    const { maxWaitMs, attempt, isHeld, isAbandoned } = attempts;
    let deadlineMs = performance.now() + maxWaitMs;
    let willRetry = maxWaitMs > 0 && this.#hasCapacity(owner);
    let result = await attempt(willRetry);
    if (!willRetry || !isHeld(result)) return result;
    if (!this.#hasCapacity(owner)) return await attempt(false);

    const name = queueName(owner);
    const waiter: Waiter = { isWoken: false };
    const queue = this.#queues.get(name) ?? new Set();
    this.#queues.set(name, queue.add(waiter));
    this.#count(owner, 1);
    try {
      for (
        let pollMs = POLL_FIRST_MS;
        willRetry && isHeld(result);
        pollMs = Math.min(POLL_MAX_MS, 2 * pollMs)
      ) {
        const delayMs = attempts.delayMs?.(result);
        waiter.isDelayed = delayMs !== undefined;
        const pauseMs = delayMs ?? pollMs * (0.75 + Math.random() / 4);
        await pause(waiter, Math.min(deadlineMs, performance.now() + pauseMs), isAbandoned);
        waiter.isDelayed = false;
        if (isAbandoned()) break;
        if (this.#abandonedByQueue.has(name))
          deadlineMs = performance.now() + Math.max(POLL_FIRST_MS, maxWaitMs);
        willRetry = performance.now() < deadlineMs;
        result = await attempt(willRetry);
      }
      return result;
    } finally {
      this.#count(owner, -1);
      queue.delete(waiter);
      if (queue.size === 0) this.#queues.delete(name);
      // The quota that this call left over may be enough for the next one.
      this.wake(owner);
    }
  }

  /**
   * Keeps the owner's calls waiting past their deadline until an abandoned call has settled. A user who pressed Stop
   * expects the next request to work, but the abandoned call still holds quota.
   */
  async extendUntil(owner: QuotaOwner, settled: Promise<void>): Promise<void> {
    addTo(this.#abandonedByQueue, queueName(owner), 1);
    await settled;
    addTo(this.#abandonedByQueue, queueName(owner), -1);
  }

  /** Wakes the oldest waiting call, after a job has ended. If that call is in an attempt, it tries again at once. */
  wake(owner: QuotaOwner): void {
    for (const waiter of this.#queues.get(queueName(owner)) ?? [])
      if (!waiter.isDelayed) return wakeWaiter(waiter);
  }

  /** Wakes all calls of a run that has ended, so that they get their refusal at once. */
  wakeAll(owner: QuotaOwner): void {
    this.#queues.get(queueName(owner))?.forEach(wakeWaiter);
  }

  #count(owner: QuotaOwner, change: number): void {
    this.#size += change;
    addTo(this.#waitingByGroup, groupName(owner), change);
  }

  #hasCapacity(owner: QuotaOwner): boolean {
    if (this.#limits === undefined) return true;
    const { perCustomer, perCustomerInRuns, total } = this.#limits;
    const waiting = this.#waitingByGroup.get(groupName(owner)) ?? 0;
    return (
      this.#size < total && waiting < (owner.parentJobId === undefined ? perCustomer : perCustomerInRuns)
    );
  }
}

/** Sleeps until `untilMs` or a wake-up. It checks `isAbandoned` at short intervals, which costs no request. */
async function pause(waiter: Waiter, untilMs: number, isAbandoned: () => boolean): Promise<void> {
  while (!waiter.isWoken && !isAbandoned() && performance.now() < untilMs) {
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      waiter.resume = resolve;
      timer = setTimeout(resolve, Math.min(POLL_FIRST_MS, Math.ceil(untilMs - performance.now())));
    });
    clearTimeout(timer);
  }
  waiter.isWoken = false;
}

/** The queue that all of the SDK's clients in this process share. */
export const sdkHoldWaits: HoldWaitQueue = new HoldWaitQueue();

/**
 * Repeats a request of the SDK while running jobs cause its refusal, or in a run, the job rate. Throws the last refusal,
 * or the reason of a signal that has aborted.
 */
export async function retryWhileHeld<Result>(
  owner: QuotaOwner,
  send: (willRetry: boolean) => Promise<Result>,
  { maxWaitMs = WAIT_MS_DEFAULT, signals }: { maxWaitMs?: number; signals: (AbortSignal | undefined)[] },
): Promise<Result> {
  const result = await sdkHoldWaits.admit<{ value: Result } | { refusal: unknown; delayMs?: number }>(owner, {
    maxWaitMs,
    async attempt(willRetry) {
      try {
        return { value: await send(willRetry) };
      } catch (refusal) {
        if (isApiError(refusal, "held_by_running_jobs", "too_many_running_jobs")) return { refusal };
        // A rate of 0 means that the customer is paused.
        if (owner.parentJobId && isApiError(refusal, "rate_limited") && refusal.problem.limitPerMinute > 0)
          return { refusal, delayMs: refusal.problem.retryAfterMs };
        throw refusal;
      }
    },
    isHeld: (outcome) => "refusal" in outcome,
    delayMs: (outcome) => ("refusal" in outcome ? outcome.delayMs : undefined),
    isAbandoned: () => signals.some((signal) => signal?.aborted),
  });
  if ("value" in result) return result.value;
  for (const signal of signals) signal?.throwIfAborted();
  throw result.refusal;
}
