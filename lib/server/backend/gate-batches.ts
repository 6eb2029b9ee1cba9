import { getFunctionName } from "convex/server";
import { GATE_BATCH_MAX } from "../../gate/batch.ts";
import { BackendError, QUEUE_WAIT_MS_MAX, type Caller, type ConvexGateway } from "./convex.ts";
import { convexApi, type Answered, type PublicFunction, type Sent } from "./convex-functions.ts";
import { processValue } from "../process-value.ts";

/** Calls that wait for one key. Past it the account is asked for more than its one budget row can take. */
export const WAITING_MAX = 1_000;

type GateCall = Sent<typeof convexApi.gateBatch.run>["calls"][number];

const GATE_CALLS: Readonly<Record<string, GateCall["call"]>> = {
  "gate:admit": "admit",
  "gate:charge": "charge",
  "gate:heartbeat": "heartbeat",
  "gate:extend": "extend",
  "gate:settle": "settle",
};

/** Of this process, since its start. */
export interface BatchCounts {
  /** Writes that went alone. */
  single: number;
  batches: number;
  /** Writes that went in one of them. */
  batched: number;
  /** Writes that were told to come again before they were sent. */
  turnedAway: number;
}

export const NO_BATCHES: Readonly<BatchCounts> = { single: 0, batches: 0, batched: 0, turnedAway: 0 };

const kept = processValue<BatchCounts>("gate-batches");

export function batchCounts(): BatchCounts {
  return kept.get() ?? kept.set({ ...NO_BATCHES });
}

interface Waiting {
  readonly call: GateCall;
  readonly sinceMs: number;
  /** Sends the call alone. */
  readonly send: () => Promise<unknown>;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * A gateway on which writes of one key to the gate travel together. The first goes at once and alone; those that come
 * while it is on its way are gathered and sent as one transaction (`gateBatch:run`) when it is back. They would have
 * met at the budget row of the account in any case: together they neither conflict nor pay for a transaction each.
 * Every caller has the answer that its call would have had alone. Other calls pass through.
 * @param defer delays the results of a batch until the next one is sent, so the backend works while responses are written
 */
export function gatherGateCalls(
  gateway: ConvexGateway,
  nowMs: () => number,
  defer: (deliver: () => void) => void = queueMicrotask,
): ConvexGateway {
  /** By key hash and customer, or by account; an entry is here while one of its calls is on its way. */
  const waitingByKey = new Map<string, Waiting[]>();

  const run = async (queue: string, caller: Caller, first: () => Promise<unknown>): Promise<void> => {
    const waiting: Waiting[] = [];
    waitingByKey.set(queue, waiting);
    await first().catch(ignore);
    while (waiting.length > 0) await sendBatch(gateway, caller, takeBatch(waiting, nowMs()), nowMs, defer);
    waitingByKey.delete(queue);
  };

  return {
    query: (...call) => gateway.query(...call),
    action: (...call) => gateway.action(...call),
    mutation<F extends PublicFunction<"mutation">>(ref: F, args: Sent<F>, caller?: Caller) {
      const name = GATE_CALLS[getFunctionName(ref)];
      const send = () => gateway.mutation(ref, args, caller);
      if (name === undefined || (caller?.kind !== "key" && caller?.kind !== "account")) return send();
      const queue = caller.kind === "key" ? caller.keyHash + (caller.customer ?? "") : caller.accountId;
      const waiting = waitingByKey.get(queue);
      if (waiting === undefined) {
        const answer = send();
        batchCounts().single += 1;
        void run(queue, caller, () => answer);
        return answer;
      }
      if (waiting.length >= WAITING_MAX) return Promise.reject(tooMany());
      return new Promise<Answered<F>>((resolve, reject) => {
        const call = { call: name, ...args } as unknown as GateCall;
        waiting.push({ call, sinceMs: nowMs(), send, resolve, reject });
      });
    },
  };
}

/**
 * Consecutive settlements, and consecutive admissions, read and write their common rows once. Admissions come last, so that
 * they can use the units that settlements release.
 */
const ORDER: Readonly<Record<GateCall["call"], number>> = {
  charge: 0,
  heartbeat: 0,
  extend: 0,
  settle: 1,
  admit: 2,
};

/** The calls of the next transaction. All late calls are rejected now: if the backend hangs, this one will be as slow. */
function takeBatch(waiting: Waiting[], nowMs: number): Waiting[] {
  const inTime = withoutLate(waiting.splice(0), nowMs);
  const batch = inTime.splice(0, GATE_BATCH_MAX);
  waiting.push(...inTime);
  return batch.toSorted((a, b) => ORDER[a.call.call] - ORDER[b.call.call]);
}

/** Those that may still be sent. The others are told that they were not: nothing is known of a backend this slow. */
function withoutLate(calls: readonly Waiting[], nowMs: number): Waiting[] {
  return calls.filter((each) => {
    const isLate = nowMs - each.sinceMs > QUEUE_WAIT_MS_MAX;
    if (isLate) {
      batchCounts().turnedAway += 1;
      each.reject(
        new BackendError("unreachable", `not sent: timed out after ${QUEUE_WAIT_MS_MAX} ms in the queue`),
      );
    }
    return !isLate;
  });
}

/** Settles every call of the batch. Never rejects. */
async function sendBatch(
  gateway: ConvexGateway,
  caller: Caller,
  batch: readonly Waiting[],
  nowMs: () => number,
  defer: (deliver: () => void) => void,
): Promise<void> {
  if (batch.length <= 1) return await sendAlone(batch);
  try {
    const calls = batch.map(({ call }) => call);
    const answers = await gateway.mutation(convexApi.gateBatch.run, { calls }, caller);
    const counts = batchCounts();
    counts.batches += 1;
    counts.batched += batch.length;
    defer(() => {
      for (const [index, each] of batch.entries()) each.resolve(answers[index]);
    });
  } catch (error) {
    const fault = error instanceof BackendError ? error.fault : undefined;
    // Nothing was committed and one call may be the cause: each finds out for itself.
    if (fault === "refused" || fault === "failed" || fault === "contract") {
      return await sendAlone(withoutLate(batch, nowMs()));
    }
    for (const each of batch) each.reject(error);
  }
}

async function sendAlone(batch: readonly Waiting[]): Promise<void> {
  batchCounts().single += batch.length;
  await Promise.all(batch.map(({ send, resolve, reject }) => send().then(resolve, reject)));
}

/** A call that was not sent has changed nothing: like a conflict, it may be repeated. */
function tooMany(): BackendError {
  batchCounts().turnedAway += 1;
  return new BackendError("conflict", `too many calls for one key: ${WAITING_MAX} are queued`);
}

const ignore = (): void => undefined;
