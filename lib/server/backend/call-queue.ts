import { EVENTS_MAX } from "../../rules/usage/event.ts";
import type { convexApi, Sent } from "./convex-functions.ts";
import type { Caller } from "./convex.ts";

/** Per lane, so that one key cannot fill the queue of its whole account. */
export const WAITING_MAX = 1_000;

export type GateCall = Sent<typeof convexApi.gateBatch.runForAccount>["calls"][number]["args"];

export interface QueuedCall {
  readonly caller: Extract<Caller, { kind: "key" | "account" }>;
  /** Equal for equal callers. */
  readonly callerName: string;
  readonly call: GateCall;
  readonly sinceMs: number;
  /** A batch has declined to run it. */
  readonly isAlone?: true;
  /** Calls the write's own function. */
  readonly sendAlone: () => Promise<unknown>;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** Events and admissions come last, so that they can use the units that settlements release. */
const ORDER: Readonly<Record<GateCall["call"], number>> = {
  charge: 0,
  heartbeat: 0,
  extend: 0,
  settle: 1,
  record: 2,
  admit: 3,
};

/** A caller's events, new jobs and running jobs wait apart. The gateway is one caller, so its admissions wait by key. */
function laneOf({ call, callerName }: QueuedCall): string {
  if (call.call === "admit") return `admit ${call.assumed?.key.keyHash ?? callerName}`;
  return call.call === "record" ? `record ${callerName}` : callerName;
}

/** The writes that wait for one account. Lanes take turns, so a customer's flood cannot delay the service's settlements. */
export class CallQueue {
  readonly #lanes = new Map<string, QueuedCall[]>();

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  /** False if the caller has too many calls waiting. */
  add(queued: QueuedCall): boolean {
    const name = laneOf(queued);
    const waiting = this.#lanes.get(name) ?? [];
    if (waiting.length >= WAITING_MAX) return false;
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
      if (batch.length === callsMax) break;
      const added = call.call === "record" ? call.events.length : 0;
      if (events + added > EVENTS_MAX && batch.length > 0) continue;
      events += added;
      batch.push(waiting.shift()!);
      // This moves the lane to the end of the map, where the loop reaches it again.
      this.#lanes.delete(name);
      if (waiting.length > 0) this.#lanes.set(name, waiting);
    }
    return batch.toSorted((a, b) => ORDER[a.call.call] - ORDER[b.call.call]);
  }
}
