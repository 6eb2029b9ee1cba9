import { EVENTS_MAX } from "../../rules/usage/event.ts";
import type { convexApi, CallArgs } from "./convex-functions.ts";
import type { Caller } from "./convex.ts";

/**
 * The maximum number of waiting calls per lane. A lane is one caller's sub-queue within an account's queue. Limiting
 * each lane stops one API key from filling the whole queue.
 */
export const QUEUED_CALLS_MAX = 1_000;

export type BatchedCall = CallArgs<typeof convexApi.gateBatch.runForAccount>["calls"][number]["args"];
/** A page of a job's refund takes a turn in the queue, but never joins a batch. */
export type GateCall = BatchedCall | { readonly call: "refund" };

export interface QueuedCall {
  readonly caller: Extract<Caller, { kind: "key" | "account" }>;
  /** A string that identifies the caller. */
  readonly callerName: string;
  readonly call: GateCall;
  readonly sinceMs: number;
  /** Set if a batch declined to run this call, so that it must be sent alone. */
  readonly isAlone?: true;
  /** Sends the call through its own Convex function instead of a batch. */
  readonly sendAlone: () => Promise<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The order of calls within a batch. Events and admissions come last, so that they can use the units that settlements
 * release.
 */
const ORDER: Readonly<Record<GateCall["call"], number>> = {
  refund: 0,
  charge: 0,
  heartbeat: 0,
  extend: 0,
  settle: 1,
  record: 2,
  admit: 3,
};

/**
 * Chooses a call's lane, its sub-queue within the account's queue. Each caller has separate lanes for events, refunds,
 * new jobs and running jobs. The gateway is a single caller, so its admissions get a lane per customer key.
 */
function laneOf({ call, callerName }: QueuedCall): string {
  if (call.call === "admit") return `admit ${call.assumed?.key.keyHash ?? callerName}`;
  return call.call === "record" || call.call === "refund" ? `${call.call} ${callerName}` : callerName;
}

/**
 * The queued writes of one account. Each caller has its own sub-queues, called lanes, which are served in turn. A flood
 * of calls from a customer's key therefore cannot delay settlements from a service key.
 */
export class CallQueue {
  readonly #lanes = new Map<string, QueuedCall[]>();

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  /** False if the caller has too many calls waiting. */
  add(queued: QueuedCall): boolean {
    const name = laneOf(queued);
    const waiting = this.#lanes.get(name) ?? [];
    if (waiting.length >= QUEUED_CALLS_MAX) return false;
    waiting.push(queued);
    this.#lanes.set(name, waiting);
    return true;
  }

  retain(isKept: (queued: QueuedCall) => boolean): void {
    for (const [name, waiting] of this.#lanes) {
      const kept = waiting.filter(isKept);
      if (kept.length === 0) this.#lanes.delete(name);
      else this.#lanes.set(name, kept);
    }
  }

  /** Removes the calls of the next transaction. */
  take(callsMax: number): QueuedCall[] {
    const batch: QueuedCall[] = [];
    let events = 0;
    for (const [name, waiting] of this.#lanes) {
      const { call } = waiting[0]!;
      if (batch.length === callsMax || batch[0]?.call.call === "refund") break;
      // A skipped lane becomes the first, so its refund is sent next.
      if (call.call === "refund" && batch.length > 0) continue;
      const added = call.call === "record" ? call.events.length : 0;
      if (events + added > EVENTS_MAX && batch.length > 0) continue;
      events += added;
      batch.push(waiting.shift()!);
      // Deleting and re-adding this sub-queue moves it to the end of the map, where the loop reaches it again.
      this.#lanes.delete(name);
      if (waiting.length > 0) this.#lanes.set(name, waiting);
    }
    return batch.toSorted((a, b) => ORDER[a.call.call] - ORDER[b.call.call]);
  }
}
