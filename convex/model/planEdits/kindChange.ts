import { type Effect, lossEffect } from "../../../lib/rules/dashboard/edit-answer";
import { offers } from "../../../lib/rules/pricing/kept-terms";
import type { Kind } from "../../../lib/rules/usage/kinds";
import { formatNamedAmount } from "../../../lib/shared/unit-text";
import type { QueryCtx } from "../../_generated/server";
import { readUnits } from "../catalog/features";
import { CUSTOMERS_READ_MAX } from "../catalog/pendingEdits";
import { listPlans } from "../catalog/plans";

type Rate = Pick<Kind, "units" | "per">;

/** Says from how many customers a kind's higher rate takes something, at once or from `fromMs`. A rate has no versions. */
export async function kindEffects(
  ctx: Pick<QueryCtx, "db">,
  before: Kind | undefined,
  after: Rate & { readonly fromMs?: number },
  customersMax: number = CUSTOMERS_READ_MAX,
): Promise<Effect[]> {
  if (before === undefined || after.units / after.per <= before.units / before.per) return [];
  const accounts = await ctx.db.query("accounts").take(customersMax + 1);
  const without = (await listPlans(ctx)).flatMap((plan) => (offers(plan, before.feature) ? [] : plan.key));
  const { length: count } = accounts
    .slice(0, customersMax)
    .filter(
      ({ deletedAtMs, source, localPlanKey = "" }) =>
        deletedAtMs === null && source !== "lab" && !without.includes(localPlanKey),
    );
  const isExact = accounts.length <= customersMax;
  if (count === 0 && isExact) return [];
  const unit = (await readUnits(ctx))(before.feature);
  const textOf = ({ units, per }: Rate): string =>
    `${formatNamedAmount(units, unit)}${per === 1 ? "" : ` per ${per.toLocaleString("en-US")}`}`;
  const when = after.fromMs === undefined ? undefined : `from ${new Date(after.fromMs).toISOString()}`;
  return [
    lossEffect(count, isExact, `rate of ${before.name} from ${textOf(before)} to ${textOf(after)}`, when),
  ];
}
