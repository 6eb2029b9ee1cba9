import { LRUCache } from "lru-cache";
import { MINUTE_MS } from "../../shared/durations.ts";
import { convexApi } from "../backend/convex-functions.ts";
import type { BackendError, Caller, ConvexGateway } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import { sharedShutdownDrain } from "../drain.ts";

const RECORD_EVERY_MS = MINUTE_MS;
const KEYS_MAX = 10_000;

/**
 * Keeps "Last used" current for a key that only reads. A mutation records its key's use itself. After a successful
 * query or action, this sends one mutation per key and minute, for which only a shutdown waits.
 */
export function recordKeyReads(
  gateway: ConvexGateway,
  { nowMs, log }: Pick<ServerDeps, "nowMs" | "log">,
): ConvexGateway {
  const recordedAtMs = new LRUCache<string, number>({ max: KEYS_MAX });

  async function recordAfter<Result>(call: Promise<Result>, caller: Caller | undefined): Promise<Result> {
    const result = await call;
    if (caller?.kind !== "key") return result;
    const hash = caller.keyHash;
    if (Math.abs(nowMs() - (recordedAtMs.get(hash) ?? -Infinity)) < RECORD_EVERY_MS) return result;
    recordedAtMs.set(hash, nowMs());
    const recorded = gateway
      .mutation(convexApi.access.keys.recordUse, { hash })
      .catch(({ fault }: BackendError) => log({ event: "key_use_not_recorded", fault }));
    sharedShutdownDrain().track(recorded);
    return result;
  }

  return {
    query: (ref, args, caller) => recordAfter(gateway.query(ref, args, caller), caller),
    mutation: (ref, args, caller) => gateway.mutation(ref, args, caller),
    action: (ref, args, caller) => recordAfter(gateway.action(ref, args, caller), caller),
  };
}
