import type { StepKind } from "./scenario.ts";

/** The account as the naive handler stores it: a plan and a balance, which it changes as each event arrives. */
export interface NaiveAccount {
  readonly plan: "free" | "pro";
  readonly balance: number;
}

/** The additional credits of Pro over Free. */
const UPGRADE_UNITS = 490;

/**
 * Applies an event as webhook tutorials do, for comparison with the inbox in the Engine Room. It assumes that every
 * event arrives once and in order, and is processed completely. It increments the balance instead of deriving it, and
 * uses two writes. `stops` simulates a crash between them. `upgradeUnits` is the additional credits of Pro over Free.
 */
export function applyNaively(
  account: NaiveAccount,
  { event, stops }: { readonly event: StepKind; readonly stops: boolean },
  upgradeUnits = UPGRADE_UNITS,
): NaiveAccount {
  switch (event) {
    case "plan_changed": {
      const changed: NaiveAccount = { ...account, plan: "pro" };
      return stops ? changed : { ...changed, balance: changed.balance + upgradeUnits };
    }
    case "payment":
      return account.plan === "pro" ? { ...account, balance: account.balance + upgradeUnits } : account;
    case "cancellation":
      return { ...account, plan: "free" };
  }
}
