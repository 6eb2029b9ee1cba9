import type { Cycle } from "../billing/cycle.ts";
import { addUnits, checkUnits } from "../shared/units.ts";
import { refuseRoom, type HeldRefusal } from "./admit.ts";
import { phaseOf, reactionTo } from "./job-state.ts";
import { emptyLimitRow, grantRefresh, judgeLimit, type LimitRow } from "./limit-cache.ts";
import { decideRoom, placeHold } from "./room.ts";
import type { Budget, Job, PaymentOverdue, Refusal } from "./types.ts";
import type { ProviderName } from "../billing/provider.ts";

/** Whether the job may ask for more at all, judged before anything else is read. */
export type ExtendPermission = "apply" | "expire" | "lease_lost" | "not_running";

export interface ExtendRequest {
  /** More than the hold has. */
  readonly units: number;
  /** The hold that `units` are added to, as the caller knows it. Null: whatever it is. */
  readonly heldUnits: number | null;
}

export interface ExtendState {
  readonly nowMs: number;
  readonly provider: ProviderName;
  readonly limit: LimitRow | null;
  /** The budget of the cycle that admitted the job: its hold lives there to the end. */
  readonly budget: Budget;
  /** The cycle of this instant. */
  readonly cycle: Cycle;
  /** Set while an overdue invoice blocks the account. */
  readonly block?: PaymentOverdue | null;
}

export type ExtendDecision =
  | { readonly kind: "extend"; readonly heldUnits: number; readonly budget: Budget }
  /** The hold has these units: the same was asked before, and only the answer was lost. */
  | { readonly kind: "replay" }
  | { readonly kind: "refresh"; readonly row: LimitRow }
  | { readonly kind: "pending"; readonly retryAfterMs: number }
  | { readonly kind: "refused"; readonly refusal: Refusal | HeldRefusal };

export function permitExtend(job: Job, fence: number, nowMs: number): ExtendPermission {
  const reaction = reactionTo(phaseOf(job, nowMs), "extend");
  if (reaction === "expire") return "expire";
  if (reaction === "stored_outcome") return "not_running";
  return reaction === "lease_lost" || fence !== job.fence ? "lease_lost" : "apply";
}

/**
 * Adds `units` to the hold of a running job, in the same check-and-hold as an admission: the whole of it or nothing,
 * and never past the limit. It does not renew the lease and does not count as a new job. A request that names the hold it
 * adds to may be sent again, since what it asks for is a size: no copy of it makes the hold larger than that.
 */
export function decideExtend(job: Job, request: ExtendRequest, state: ExtendState): ExtendDecision {
  const fromUnits = request.heldUnits ?? job.heldUnits;
  const unknownHold = checkUnits("heldUnits", fromUnits, { minimum: 1, maximum: job.heldUnits });
  if (unknownHold !== null) return { kind: "refused", refusal: unknownHold };
  const units = request.units - (job.heldUnits - fromUnits);
  if (units <= 0) return { kind: "replay" };
  if (state.block) return { kind: "refused", refusal: state.block };
  // A job may run on over the border with what it holds. More of the old limit would be spent beside all of the new one.
  if (job.cycle !== state.cycle.name) {
    return { kind: "refused", refusal: { code: "cycle_ended", cycle: job.cycle } };
  }

  const judged = judgeLimit(state.limit, state.nowMs);
  if (judged.kind === "refresh") {
    return { kind: "refresh", row: grantRefresh(state.limit ?? emptyLimitRow(state.provider), state.nowMs) };
  }
  if (judged.kind === "pending") return judged;
  if (judged.kind === "unknown") return { kind: "refused", refusal: judged.refusal };

  const { limitUnits } = judged.limit;
  const { budget } = state;
  const ownUnits = job.heldUnits;
  const room = decideRoom({ limitUnits, budget, requestedUnits: units, acceptUnits: null, ownUnits });
  if (room.kind !== "room") {
    return { kind: "refused", refusal: refuseRoom(room, units, limitUnits, budget, state.cycle.endMs) };
  }
  return {
    kind: "extend",
    heldUnits: addUnits(job.heldUnits, units),
    budget: placeHold(budget, units, limitUnits),
  };
}
