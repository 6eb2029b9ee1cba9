import type { Account } from "./account.ts";
import { closeOutUsage, feeLines, prorationLine } from "./lines.ts";
import type { Item, Line, Subscription, TrialChange } from "./objects.ts";
import type { UpdateParams } from "./params.ts";
import { periodAt, SECONDS_PER_DAY } from "./periods.ts";
import { isMetered } from "./prices.ts";
import { Refusal } from "./wire.ts";

const TRIAL_SECONDS_MAX = 730 * SECONDS_PER_DAY;

/** The result of an update, before any of it is applied. `lines` is null if the update creates no invoice. */
export interface TrialUpdate {
  readonly fields: TrialChange;
  readonly items: Item[];
  readonly lines: Line[] | null;
}

/** Plans an update with `trial_end`, which also moves the billing cycle anchor. `items` are those after the update. */
export function planTrialEnd(
  account: Account,
  subscription: Subscription,
  items: readonly Item[],
  { trial_end: wanted, proration_behavior: proration }: UpdateParams,
): TrialUpdate | undefined {
  const [now, isTrial] = [account.now(), subscription.status === "trialing"];
  if (wanted === undefined || (wanted === "now" && !isTrial)) return undefined;
  if (subscription.schedule !== null) throw new Refusal("The subscription is managed by a schedule");
  const end = wanted === "now" ? now : wanted;
  if (wanted !== "now" && (end <= now || end > subscription.billing_cycle_anchor + TRIAL_SECONDS_MAX))
    throw new Refusal("trial_end must be in the future, and at most two years from billing_cycle_anchor");
  const keepsStart = isTrial || subscription.billing_mode.type === "classic";
  const moved = items.map((item) => ({
    ...item,
    current_period_start: isTrial && end > now ? item.current_period_start : now,
    current_period_end: end > now ? end : periodAt(now, item.price.recurring, now).end,
    internal: undefined,
  }));
  const fields: TrialChange = {
    status: end > now ? "trialing" : "active",
    billing_cycle_anchor: end,
    trial_start: (keepsStart ? subscription.trial_start : null) ?? now,
    trial_end: end,
    cancel_at: subscription.cancel_at_period_end
      ? Math.min(...moved.map((item) => item.current_period_end))
      : subscription.cancel_at,
  };
  if (isTrial && end > now) return { fields, items: moved, lines: null };
  const closing = (isTrial ? [] : subscription.items.data).flatMap((item) => {
    if (isMetered(item.price))
      return account.readings.addedTrialDropsUsage ? [] : closeOutUsage(account, subscription, item);
    return proration === "none" ? [] : prorationLine(account, subscription, item, "Unused", now);
  });
  const fees = feeLines(account, { ...subscription, ...fields, items: { data: moved } });
  return { fields, items: moved, lines: [...closing, ...fees] };
}
