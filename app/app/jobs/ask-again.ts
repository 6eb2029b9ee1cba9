import type { Refusal } from "../../../lib/rules/gate/types.ts";
import { lookAgainAtMs } from "../../components/look-again.ts";

const EVERY_MS = 10_000;

/**
 * When a question that was refused is to be asked again, as an instant at or before `nowMs`: some reasons pass with time
 * alone, and no row changes then. Null as long as only a change of rows can help, which asks by itself.
 */
export function askAgainAtMs(refusal: Refusal, nowMs: number): number | null {
  switch (refusal.code) {
    case "limit_reached":
      return lookAgainAtMs(refusal.resetsAtMs ?? refusal.nextCycleStartMs, nowMs);
    case "rate_limited":
    case "too_many_running_jobs":
    case "limit_unknown":
      return nowMs - (nowMs % EVERY_MS);
    default:
      return null;
  }
}
