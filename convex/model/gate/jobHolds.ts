import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { type Claim, staysSince } from "../../../lib/rules/gate/free-stays";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import type { HoldPortion } from "../../../lib/rules/gate/quota";
import { slicesOf, splitSlices, sumSlices, wholeHoldUnits } from "../../../lib/rules/gate/slices";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import type { Doc } from "../../_generated/dataModel";
import { type Terms, termsAt } from "../pricing/terms";
import type { GateState } from "./state";

/** Tells apart the units that a job held on the plan that admitted it, and those that it added after its terms changed. */

type Job = Doc<"jobs">;

/** The usage of one settlement, by the hold that it fills. Usage fills the holds in the order in which they were placed. */
export interface HeldUsage {
  /** The usage that was held in the budget on the first plan. */
  readonly firstUnits: number;
  /** The same, with the usage that was held in grants. */
  readonly earlyUnits: number;
  readonly holds: Claim["holds"];
  /** Whether some of the usage was held after a plan change. */
  readonly isExtended: boolean;
  /** The usage that was held after a plan change, at no price. */
  readonly laterFreeUnits: number;
  /** The last local plan that held some of `laterFreeUnits`. */
  readonly freeBy: string | undefined;
  /** For each amount of the cycle's included units, the usage that had been held at a price after a plan change by then. */
  readonly laterPriced: readonly { readonly units: number; readonly includedUnits: number }[];
  /** If some of the usage was held after a plan change at a price, the plan or billing agreement that held it. */
  readonly pricedBy: string | undefined;
}

/** Returns a job's `laterHolds` after an extension by `portions`. */
export async function laterHoldsAfter(
  state: GateState,
  job: Job,
  portions: readonly HoldPortion[],
): Promise<Job["laterHolds"]> {
  const terms = await termsAt(state, job.feature);
  const isExternal = hasExternalProvider(state.account);
  const isPriced = await terms.isPriced();
  const isMoved = isExternal
    ? isPriced === (job.isUnpriced ?? false)
    : terms.planKey !== (job.planKey ?? null) || (isPriced && !(await hasSameOffer(state, job, terms)));
  if (!isMoved && job.laterHolds === undefined) return undefined;
  const later = job.laterHolds ?? { firstUnits: wholeHoldUnits(job), freeUnits: 0 };
  if (!isPriced) {
    const { heldUnits } = sumSlices(portions).budget;
    if (heldUnits === 0) return later;
    return { ...later, freeUnits: later.freeUnits + heldUnits, freeBy: terms.planKey ?? undefined };
  }
  const pricedBy = isExternal ? agreementAt(await state.agreements(), state.nowMs) : terms.planKey;
  const { includedUnits = 0, beforeCuts } = job.laterHolds ?? {};
  const cut = { includedUnits, untilUnits: wholeHoldUnits(job) };
  return {
    ...later,
    pricedBy: pricedBy ?? undefined,
    includedUnits: terms.includedUnits ?? undefined,
    beforeCuts: (terms.includedUnits ?? 0) < includedUnits ? [...(beforeCuts ?? []), cut] : beforeCuts,
  };
}

/**
 * Whether the job's plan had a price and the same included units when it admitted the job, and no more daily units.
 * The offer also differs if there has been work on a free plan since then.
 */
async function hasSameOffer(
  state: GateState,
  job: Job,
  { includedUnits, dailyUnits = 0 }: Terms,
): Promise<boolean> {
  if ((includedUnits ?? 0) !== (job.admittedIncludedUnits ?? 0)) return false;
  const { freeStays } = await state.budget(job.feature, job.cycle);
  if (staysSince(freeStays, termsStartMs(job)).length > 0) return false;
  if (dailyUnits < (job.admittedDailyUnits ?? 0)) return false;
  return await (await termsAt(state, job.feature, job.startedAtMs)).isPriced();
}

/** Divides the `units` that a job settles, or reports after its end. A run's children fill the run's holds. */
export async function heldUsageOf({ ctx }: GateState, job: Job, units: number): Promise<HeldUsage> {
  const {
    laterHolds,
    stayHolds = [],
    children,
  } = (job.parentJobId && (await ctx.db.get(job.parentJobId))) ?? job;
  const { firstUnits = Infinity, freeUnits = 0, freeBy, pricedBy, includedUnits = 0 } = laterHolds ?? {};
  const ownUnits = job.status === "running" ? 0 : job.usedUnits;
  // A run's total already has the usage of an ended child.
  const fromUnits = (children?.usedUnits ?? 0) + (job.parentJobId ? 0 : ownUnits);
  const unitsBelow = (bound: number): number => Math.max(0, Math.min(units, bound - fromUnits));
  const amounts = [...(laterHolds?.beforeCuts ?? []), { includedUnits, untilUnits: Infinity }];
  const { taken } = splitSlices(splitSlices(slicesOf(job), ownUnits).rest, unitsBelow(firstUnits));
  return {
    firstUnits: sumSlices(taken).budget.heldUnits,
    earlyUnits: unitsBelow(firstUnits),
    holds: [
      {
        atMs: termsStartMs(job),
        units: unitsBelow(Math.min(firstUnits, stayHolds[0]?.fromUnits ?? Infinity)),
      },
      ...stayHolds.map((hold) => ({
        atMs: hold.atMs,
        units: unitsBelow(hold.untilUnits) - unitsBelow(hold.fromUnits),
      })),
    ],
    isExtended: unitsBelow(firstUnits) < units,
    laterFreeUnits: unitsBelow(firstUnits + freeUnits) - unitsBelow(firstUnits),
    freeBy,
    laterPriced: amounts.map((amount) => ({
      units: unitsBelow(amount.untilUnits) - unitsBelow(firstUnits + freeUnits),
      includedUnits: amount.includedUnits,
    })),
    pricedBy: unitsBelow(firstUnits) < units ? pricedBy : undefined,
  };
}
