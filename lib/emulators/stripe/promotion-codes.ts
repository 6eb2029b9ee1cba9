import { z } from "zod";
import type { Account } from "./account.ts";
import { type Handler, matchesFilter, route } from "./handler.ts";
import { findOrThrow, flag, integer, listPage, optionalFieldsSchema, paging, Refusal, text } from "./wire.ts";

const promotionCodeParams = optionalFieldsSchema({
  customer: text,
  expires_at: integer,
  max_redemptions: integer,
  restrictions: z.strictObject({ first_time_transaction: flag }),
}).extend({ code: text, promotion: z.strictObject({ type: z.literal("coupon"), coupon: text }) });
type PromotionCodeParams = z.output<typeof promotionCodeParams>;

export interface PromotionCodeOptions extends Omit<PromotionCodeParams, "code" | "promotion"> {
  readonly percentOff: number;
  readonly months?: number;
}

export interface PromotionCode extends Omit<PromotionCodeParams, "customer"> {
  id: string;
  object: "promotion_code";
  customer: string | null;
  times_redeemed: number;
}

export function createPromotionCode(account: Account, params: PromotionCodeParams): PromotionCode {
  findOrThrow(account.discounts, "coupon", params.promotion.coupon);
  const code: PromotionCode = {
    ...params,
    id: account.id("promo"),
    object: "promotion_code",
    customer: params.customer ?? null,
    times_redeemed: 0,
  };
  account.promotionCodes.push(code);
  return code;
}

const isActive = (account: Account, code: PromotionCode): boolean =>
  account.now() < (code.expires_at ?? Infinity) && code.times_redeemed < (code.max_redemptions ?? Infinity);

/** Returns the code, or throws if its restrictions exclude the customer. */
export function requireRedeemable(account: Account, id: string, customer: string): PromotionCode {
  const code = findOrThrow(account.promotionCodes, "promotion code", id);
  if (!isActive(account, code) || !matchesFilter(customer, code.customer ?? undefined))
    throw new Refusal("This promotion code cannot be redeemed.");
  const hasBought = account.sessions.some((each) => each.customer === customer && each.status === "complete");
  if (code.restrictions?.first_time_transaction && (hasBought || account.invoicesOf(customer).length > 0))
    throw new Refusal(
      "This promotion code cannot be redeemed because the associated customer has prior transactions.",
    );
  return code;
}

/** Counts a redemption, and returns its coupon. */
export function redeem(account: Account, id: string, customer: string): Account["discounts"][number] {
  const code = requireRedeemable(account, id, customer);
  code.times_redeemed += 1;
  return couponOf(account, code);
}

export const couponOf = (account: Account, { promotion }: PromotionCode): Account["discounts"][number] =>
  findOrThrow(account.discounts, "coupon", promotion.coupon);

export const PROMOTION_CODE_ROUTES: Readonly<Record<string, Handler<unknown>>> = {
  "POST promotion_codes": route(promotionCodeParams, createPromotionCode),
  "GET promotion_codes": route(
    optionalFieldsSchema({ ...paging, active: flag, code: text, customer: text }),
    (account, params) =>
      listPage(
        account.promotionCodes
          .map((each) => ({ ...each, active: isActive(account, each) }))
          .filter(
            ({ active, code, customer }) =>
              matchesFilter(active, params.active) &&
              matchesFilter(code.toLowerCase(), params.code?.toLowerCase()) &&
              matchesFilter(customer, params.customer),
          )
          .toReversed(),
        params,
      ),
  ),
};
