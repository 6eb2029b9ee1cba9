import type { PurchaseResult } from "../../../convex/tables/validators.ts";
import type { PortalUsage } from "../../../lib/server/api/subscriptions/portal-routes.ts";
import type { PurchaseChoice } from "./choices.ts";

/** The offer that the buyer confirmed, and the response or an error message. */
export interface Attempt {
  readonly choice: PurchaseChoice;
  readonly result: PurchaseResult | string;
}

export interface PurchaseState {
  /** The offer to show and to confirm. Undefined while there is none. */
  readonly choice: PurchaseChoice | undefined;
  readonly result?: PurchaseResult;
  readonly error?: string;
}

/**
 * Decides what a purchase dialog shows. A response can be lost or outdated, so what the customer has now and the
 * `current` offer outrank it.
 */
export function purchaseStateOf(
  current: PurchaseChoice | undefined,
  attempt: Attempt | undefined,
  { plan, subscription }: Pick<PortalUsage, "plan" | "subscription">,
): PurchaseState {
  if (attempt === undefined) return { choice: current };
  const { choice, result } = attempt;
  if (
    subscription?.trialEndMs === null &&
    choice.gives?.plan === plan &&
    choice.gives.seats === (subscription.seats?.count ?? 1)
  )
    return { choice, result: { outcome: "changed", url: null } };
  if (typeof result !== "string") return { choice, result };
  // The offer states its own refusal.
  if (current?.unavailable !== undefined) return { choice: current };
  // If nothing is left to confirm, the request may have succeeded. Repeating it with its key is safe, and tells.
  return { choice: current?.confirm === undefined ? choice : current, error: result };
}
