import { type Infer, v } from "convex/values";
import {
  limitsValidator,
  pickFields,
  type PlanTerms,
  storedFieldValidators,
} from "../../../lib/rules/pricing/fields";
import { leavesPlan } from "../../../lib/rules/subscriptions/renewal";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findStripeReadState } from "../../lib/lookups";
import { boughtVersionOf, keptVersionsOf, listedVersionOf, termsOfVersion } from "./keptTerms";
import { customersOf, CUSTOMERS_READ_MAX } from "./pendingEdits";

const SHOWN_FIELDS = [
  "currency",
  "fee",
  "prices",
  "included",
  "includedPerSeat",
  "includedPerDay",
  "rollover",
] as const;

export const planVersionsValidator = v.object({
  versions: v.array(
    v.object({
      version: v.number(),
      isListed: v.boolean(),
      ...storedFieldValidators(SHOWN_FIELDS),
      limits: limitsValidator,
      subscribers: v.number(),
    }),
  ),
  /** False if the plan has more customers than were counted. */
  isExact: v.boolean(),
});
export type PlanVersions = Infer<typeof planVersionsValidator>;

/** Lists a plan's versions, newest first, each with the units that its subscribers have. */
export async function planVersionsOf(ctx: Pick<QueryCtx, "db">, plan: Doc<"plans">): Promise<PlanVersions> {
  const { customers, hasMore } = await customersOf(ctx, plan, CUSTOMERS_READ_MAX);
  const bought = customers.slice(0, CUSTOMERS_READ_MAX).map((account) => boughtVersionOf(account, plan));
  const listed = listedVersionOf(plan);
  const kept = (await keptVersionsOf(ctx, plan)).map(
    (row) =>
      [row.version, { ...termsOfVersion(plan, row, 1), prices: row.paidPrices ?? row.prices }] as const,
  );
  const versions = [...new Map<number, PlanTerms>([...kept, [listed, plan]])].map(([version, terms]) => ({
    version,
    isListed: version === listed,
    ...pickFields(SHOWN_FIELDS, terms),
    limits: terms.limits,
    subscribers: bought.filter((each) => each === version).length,
  }));
  return { versions: versions.toSorted((a, b) => b.version - a.version), isExact: !hasMore };
}

/** The most subscribers whose scheduled move is looked up, because each one is a read of its own. */
const MOVES_READ_MAX = 500;

export const scheduledMovesValidator = v.array(
  v.object({ version: v.number(), moves: v.number(), isExact: v.boolean() }),
);

/** Counts each version's subscribers that renew at other prices of the plan. The oldest versions are read first. */
export async function scheduledMovesOf(
  ctx: Pick<QueryCtx, "db">,
  plan: Doc<"plans">,
): Promise<Infer<typeof scheduledMovesValidator>> {
  const { customers, hasMore } = await customersOf(ctx, plan, CUSTOMERS_READ_MAX);
  const isMoving = async ({
    stripeCustomerId = "",
    stripeSubscription,
  }: Doc<"accounts">): Promise<boolean> => {
    const { subscriptionId, wanted } = (await findStripeReadState(ctx, stripeCustomerId))?.renewal ?? {};
    return subscriptionId === stripeSubscription?.id && wanted?.move !== undefined && !leavesPlan(wanted);
  };
  const bought = customers.map((account) => boughtVersionOf(account, plan));
  const counts: Infer<typeof scheduledMovesValidator> = [];
  let readsLeft = MOVES_READ_MAX;
  for (const version of [...new Set(bought)].filter((each) => each !== undefined).toSorted((a, b) => a - b)) {
    const subscribers = customers.filter((_, index) => bought[index] === version);
    const read = await Promise.all(subscribers.slice(0, readsLeft).map(isMoving));
    readsLeft -= read.length;
    counts.push({
      version,
      moves: read.filter(Boolean).length,
      isExact: !hasMore && read.length === subscribers.length,
    });
  }
  return counts;
}
