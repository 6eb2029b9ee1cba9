import { UNITS_MAX } from "../../shared/units.ts";
import { sum } from "../billing/money.ts";
import type { Metadata } from "../usage/metadata.ts";
import { sumUnits } from "./audit.ts";
import { leaseHasEnded } from "./lease.ts";
import {
  type CapWindow,
  decideQuota,
  type Quota,
  type QuotaRefusal,
  type QuotaRequest,
  remainingUnits,
} from "./quota.ts";
import type { AdmissionRequest } from "./request.ts";
import { holdFieldsOf, mergeSlices, slicesOf, splitSlices, wholeHoldUnits } from "./slices.ts";
import type { Job, QuotaNumbers, Slice } from "./types.ts";

/**
 * A run is a job whose hold is the budget of its child jobs. A child takes slices from the front of its parent's hold,
 * and returns those that it does not spend. The customer's budget and grants do not change when slices move.
 */

/** The maximum number of children that run at once under one parent. It bounds the reads of a customer's running jobs. */
export const RUNNING_CHILDREN_MAX = 1_000;
/** The maximum number of keys per job. The transaction that ends the job deletes them all. */
export const JOB_KEYS_MAX = 100;
/** A typical hold is at least this part of the full hold, which bounds a run's real cost at about eight budgets. */
const TYPICAL_SHARE_MIN = 1 / 8;
/** A run's last calls start on this part of a typical hold, because cached input costs far less than it holds. */
const TYPICAL_SHARE_ACCEPTED = 1 / 4;

type Children = NonNullable<Job["children"]>;
type ParentPatch = Partial<Pick<Job, "heldUnits" | "slices">> & { readonly children: Children };
export type Parent = Job & { readonly _id: string };

const NO_CHILDREN: Children = { count: 0, runningCount: 0, heldUnits: 0, usedUnits: 0, lentUnits: 0 };

export function isRunning(job: Job, nowMs: number): boolean {
  return job.status === "running" && !leaseHasEnded(job, nowMs);
}

/**
 * Returns a child's labels. The parent's labels win, so that a child cannot leave a cap. `model` is not inherited,
 * because it marks a job as a model call.
 */
export function childMetadata(parent: Job, own: Metadata | undefined): Metadata | undefined {
  if (parent.metadata === undefined) return own;
  const { model: _model, ...inherited } = parent.metadata;
  return { ...own, ...inherited };
}

/**
 * In a run with typical holds, shrinks a model call's request to its typical cost. The call keeps its whole output cap,
 * so it can use more than the run has left. A call of uncertain cost, which has `safeUnits`, keeps its full hold.
 */
export function withTypicalHold({ holds }: Job, request: AdmissionRequest): AdmissionRequest {
  const { wait, units: fullUnits } = request;
  if (holds === undefined || wait?.typicalUnits === undefined || wait.safeUnits !== undefined) return request;
  const units = Math.min(fullUnits, Math.max(wait.typicalUnits, Math.ceil(fullUnits * TYPICAL_SHARE_MIN)));
  const acceptUnits = Math.min(request.acceptUnits ?? units, Math.ceil(units * TYPICAL_SHARE_ACCEPTED));
  return { ...request, holds, units, acceptUnits, wait: { ...wait, belowUnits: units } };
}

/** Returns the run's figures for a refusal. */
export function runNumbers(
  parent: Parent,
): Pick<QuotaNumbers, "usedUnits" | "heldUnits" | "limitUnits" | "parentJobId"> {
  const { heldUnits, lentUnits } = parent.children ?? NO_CHILDREN;
  const usedUnits = parent.usedUnits + lentUnits - heldUnits;
  return { usedUnits, heldUnits, limitUnits: wholeHoldUnits(parent), parentJobId: parent._id };
}

export type LoanDecision =
  | { readonly kind: "granted"; readonly taken: Slice[]; readonly rest: Slice[] }
  | { readonly kind: "refused"; readonly refusal: QuotaRefusal };

/**
 * Decides how much of its parent's hold a child gets, by the same rules as a customer's quota.
 * @param windows the cap windows that count the child but not its parent, such as the window of the child's model
 */
export function decideLoan(
  parent: Parent,
  request: QuotaRequest,
  windows: readonly CapWindow[],
  { nowMs, nextCycleStartMs }: { nowMs: number; nextCycleStartMs: number },
): LoanDecision {
  const numbers = runNumbers(parent);
  if (!isRunning(parent, nowMs)) {
    const requestedUnits = request.acceptUnits ?? request.units;
    return {
      kind: "refused",
      refusal: { code: "limit_reached", requestedUnits, freeUnits: 0, nextCycleStartMs, ...numbers },
    };
  }
  const slices = slicesOf(parent);
  // The parent's own charges come out of the end of its hold.
  const lendable = splitSlices(slices, parent.heldUnits - parent.usedUnits).taken;
  // Grants are listed apart, because a cap that counts only the plan's units does not restrict them.
  const grants = lendable.flatMap(({ grantId: id, units }) =>
    id === undefined ? [] : [{ id, units, usedUnits: 0, heldUnits: 0, isOpen: true }],
  );
  const quota: Quota = {
    limitUnits: numbers.limitUnits - sumUnits(grants),
    budget: numbers,
    includedUnits: null,
    isPriced: false,
    grants,
    windows,
  };
  const decision = decideQuota(quota, asRunRequest(request), nextCycleStartMs);
  if (decision.kind === "refused")
    return { kind: "refused", refusal: { ...decision.refusal, ...numbers, prepaidUnits: undefined } };
  const planWindows = windows.filter(({ cap }) => cap.counts === "plan");
  const planUnits = Math.min(...planWindows.map((window) => remainingUnits(window.units, window)));
  return { kind: "granted", ...splitSlices(slices, sumUnits(decision.portions), planUnits) };
}

/** In a run's quota, all holds of children count toward its budget, whichever grant they are in. */
function asRunRequest({ ownSlices = [], others, ...request }: QuotaRequest): QuotaRequest {
  const inBudget = (slices: readonly Slice[]): Slice[] =>
    slices.map(({ units, windowIds }) => ({ units, windowIds }));
  return {
    ...request,
    ownSlices: inBudget(ownSlices),
    others: others && { ...others, lastingSlices: inBudget(others.lastingSlices) },
  };
}

/** Returns a parent's fields after it has lent everything but `rest`, to a new child or to one that extends its hold. */
export function afterLoan(parent: Job, rest: readonly Slice[], isNewChild: boolean): ParentPatch {
  const before = parent.children ?? NO_CHILDREN;
  const hold = holdFieldsOf(rest);
  const [units, added] = [parent.heldUnits - hold.heldUnits, isNewChild ? 1 : 0];
  const children = {
    ...before,
    count: before.count + added,
    runningCount: before.runningCount + added,
    heldUnits: before.heldUnits + units,
    lentUnits: before.lentUnits + units,
  };
  return { ...hold, children };
}

/** Returns a parent's fields after a child has ended and returned these slices. */
export function afterChildEnd(parent: Job, child: Job, returned: readonly Slice[]): ParentPatch {
  const before = parent.children ?? NO_CHILDREN;
  const children = {
    ...withChildCost(before, child.modelCost),
    runningCount: before.runningCount - 1,
    heldUnits: before.heldUnits - child.heldUnits,
    usedUnits: before.usedUnits + child.usedUnits,
    lentUnits: before.lentUnits - sumUnits(returned),
  };
  if (child.overCapUnits > 0)
    children.overCapUnits = Math.min(UNITS_MAX, (before.overCapUnits ?? 0) + child.overCapUnits);
  if (returned.length === 0) return { children };
  return { ...holdFieldsOf(mergeSlices([...returned, ...slicesOf(parent)])), children };
}

/** `units` is negative if late usage was billed as an event after all. */
export function withChildLateUnits({ lateUnits = 0, ...children }: Children, units: number): Children {
  const total = Math.min(UNITS_MAX, lateUnits + units);
  return total > 0 ? { ...children, lateUnits: total } : children;
}

export function withChildCost(children: Children, cost: string | undefined): Children {
  return cost === undefined ? children : { ...children, cost: sum([children.cost ?? "0", cost]) };
}

/**
 * Whether a parent's own charge exceeds its hold while children hold units. Capping the parent now would release what
 * they return instead of billing it, even if only part of the charge would fit.
 */
export function isHeldByChildren({ heldUnits, usedUnits, children }: Job, units: number): boolean {
  return units > heldUnits - usedUnits && (children?.heldUnits ?? 0) > 0;
}
