import type { Stripe } from "stripe";
import { requireListData } from "./client.ts";

/**
 * Returns the id of the active promotion code that a buyer knows as `code`, or null. Several customers can each have
 * their own code with one text, and then no unrestricted code has it. Checkout enforces the other restrictions.
 */
export async function findPromotionCodeId(
  stripe: Stripe,
  code: string,
  customer: string | undefined,
): Promise<string | null> {
  const query = { code, active: true, limit: 1 };
  const [newest] = requireListData(await stripe.promotionCodes.list(query));
  if (newest?.customer === null) return newest.id;
  if (newest === undefined || customer === undefined) return null;
  return requireListData(await stripe.promotionCodes.list({ ...query, customer }))[0]?.id ?? null;
}
