import { Stripe } from "stripe";
import {
  type CheckoutRequest,
  type Session,
  createPackCheckout,
  createPlanCheckout,
} from "../providers/stripe/checkout.ts";
import { CHECKOUT_DEFAULTS } from "../providers/stripe/checkout-settings.ts";
import { failureOf } from "../providers/stripe/client.ts";
import { findPromotionCodeId } from "../providers/stripe/promotion-codes.ts";
import type { Pack } from "../providers/stripe/packs.ts";
import { failed, type CheckFinding, ok } from "./report.ts";
import {
  checkAssumption,
  createPrice,
  runCheck,
  type SandboxFinding,
  type SandboxRun,
} from "./sandbox-run.ts";

/**
 * Opens Checkout for a plan, Checkout for a pack, and the billing portal. Holdfast turns Managed Payments off in each
 * Checkout Session, and Stripe does not document whether every account allows that.
 */
export async function checkCheckout(run: SandboxRun, meterId: string): Promise<void> {
  const { stripe, name } = run;
  const items = [
    { price: await createPrice(run, 1000), quantity: 1 },
    { price: await createPrice(run, 1, meterId), meterId },
  ];
  const pack = { key: name, name, feature: "tokens", units: 1, amount: "10", currency: "USD" };
  const { id: customer } = await stripe.customers.create({ name });
  const checkout = {
    accountId: name,
    customer,
    successUrl: "https://example.com/",
    settings: CHECKOUT_DEFAULTS,
  };
  try {
    await runCheck(run, "Checkout for a plan", () =>
      opens(run, createPlanCheckout(stripe, checkout, { items, needsCard: true })),
    );
    await runCheck(run, "Checkout for a pack", () => opens(run, createPackCheckout(stripe, checkout, pack)));
    await runCheck(run, "promotion code", () => appliesCode(run, checkout, pack));
    await runCheck(run, "portal", () => opensPortal(run, customer, checkout.successUrl));
  } finally {
    await stripe.customers.del(customer);
  }
}

async function opens({ stripe }: SandboxRun, opening: Promise<Session>): Promise<CheckFinding> {
  await stripe.checkout.sessions.expire((await opening).id);
  return ok("Stripe opened a session without Managed Payments");
}

async function appliesCode(
  { stripe, name }: SandboxRun,
  checkout: CheckoutRequest,
  pack: Pack,
): Promise<SandboxFinding> {
  const { id: coupon } = await stripe.coupons.create({ name, percent_off: 50, duration: "forever" });
  try {
    await stripe.promotionCodes.create({ code: name, promotion: { type: "coupon", coupon } });
    const promotionCodeId = await findPromotionCodeId(stripe, name.toUpperCase(), checkout.customer);
    if (promotionCodeId === null) return checkAssumption(false, "Stripe did not find the code in upper case");
    const { id } = await createPackCheckout(stripe, { ...checkout, promotionCodeId }, pack);
    const { amount_total: total } = await stripe.checkout.sessions.expire(id);
    return checkAssumption(
      total === 500,
      `with a 50% code, the session is for ${total} cents (expected 500)`,
    );
  } finally {
    await stripe.coupons.del(coupon);
  }
}

async function opensPortal(
  { stripe }: SandboxRun,
  customer: string,
  returnUrl: string,
): Promise<CheckFinding> {
  try {
    await stripe.billingPortal.sessions.create({ customer, return_url: returnUrl });
    return ok("Stripe opened a session");
  } catch (thrown) {
    if (!(thrown instanceof Stripe.errors.StripeInvalidRequestError)) throw thrown;
    return failed(
      "stripe_portal_missing",
      failureOf(thrown).error,
      "save the customer portal's settings in Stripe",
    );
  }
}
