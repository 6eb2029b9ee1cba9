import { isYearly } from "../../../lib/rules/pricing/fees";
import { withAdvice } from "../../../lib/shared/warning";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { customersOfPlan, findCustomerMovingToPlan } from "./pendingEdits";

type Plan = Pick<Doc<"plans">, "key" | "currency" | "fee" | "isDefault">;

/**
 * Throws `invalid` if a yearly plan would become the default, or if an edit would change the currency or fee interval
 * of a yearly term that a customer has paid for. Statements assume that a customer on a yearly plan has paid for the
 * term.
 */
export async function checkYearlyPlan(
  ctx: Pick<QueryCtx, "db">,
  before: Plan | null,
  after: Plan,
  isOrdinary: boolean,
): Promise<void> {
  if (isYearly(after) && after.isDefault)
    refuse(
      "invalid",
      "A plan with a yearly fee cannot be the default, because a cancellation would then start another year. Make a free or monthly plan the default",
    );
  if (before === null || !(isYearly(before) || isYearly(after))) return;
  const isSameInterval = isYearly(before) === isYearly(after);
  if (isSameInterval && before.currency === after.currency) return;
  const what = isSameInterval
    ? "the currency of a yearly plan"
    : `the fee ${isYearly(after) ? "to" : "from"} a yearly one`;
  const [customer = await findCustomerMovingToPlan(ctx, before.key)] = await customersOfPlan(
    ctx,
    before.key,
    1,
  );
  if (customer !== null)
    refuse(
      "invalid",
      withAdvice(
        `Cannot change ${what} while customers have the plan or are scheduled to, such as ${JSON.stringify(customer.externalId)}. Create another plan, and move them to it`,
        'If this plan was a mistake, move them with "correct": true',
      ),
    );
  // Even without current customers, allow only an ordinary edit. A correction would also affect customers that have
  // left the plan, and a deferred edit would affect customers that a later correction moves back to the plan.
  if (!isOrdinary)
    refuse("invalid", `A correction or a deferred edit cannot change ${what}. Save it as an ordinary edit`);
}
