import type { createCall } from "../sdk/api.ts";
import { SECOND_MS } from "../shared/durations.ts";
import type { StripeServer } from "../emulators/stripe/server.ts";
import type { PaymentIntent } from "../emulators/stripe/objects.ts";
import { hasEnded } from "../emulators/stripe/subscriptions.ts";
import { nextTask } from "../emulators/stripe/time.ts";
import { EVENT_BATCH_DELAY_MS } from "../providers/stripe/events.ts";
import type { TestStripe } from "./public.d.ts";

type Advance = (ms: number) => Promise<void>;

const secondsOf = (ms: number): number => Math.floor(ms / SECOND_MS);

export function refuseRealStripe(env: Readonly<Record<string, string>>): void {
  const names = Object.keys(env).flatMap((name) =>
    name.startsWith("HOLDFAST_STRIPE_") && env[name] ? `env.${name}` : [],
  );
  if (process.env["HOLDFAST_STRIPE_KEY"]) names.push("process.env.HOLDFAST_STRIPE_KEY");
  if (names.length > 0)
    throw new TypeError(
      `The Stripe emulator does not start beside real Stripe settings. Unset ${names.join(" and ")}`,
    );
}

/**
 * Advances the clock in steps that stop at each of Stripe's scheduled actions, so that usage is reported before its
 * invoice and events arrive on time.
 */
export async function advanceWithStripe(
  { stripe, deliver }: StripeServer,
  baseUrl: string,
  move: Advance,
  ms: number,
): Promise<void> {
  const targetMs = stripe.nowMs() + ms;
  const send = async (): Promise<boolean> => {
    const statuses = await deliver(baseUrl);
    const refused = statuses.find((status) => status !== 200);
    if (refused !== undefined) throw new Error(`Holdfast answered a Stripe event with status ${refused}`);
    return statuses.length > 0;
  };
  do {
    const appliedMs = (await send()) ? stripe.nowMs() + EVENT_BATCH_DELAY_MS : Infinity;
    const dueMs = (nextTask(stripe)?.[0] ?? Infinity) * SECOND_MS;
    await move(Math.min(appliedMs, dueMs, targetMs) - stripe.nowMs());
  } while (stripe.nowMs() < targetMs);
  await send();
}

export function connectTestStripe(
  server: StripeServer,
  call: ReturnType<typeof createCall>,
  advanceMs: Advance,
): TestStripe {
  const { stripe } = server;
  const apply = (): Promise<void> => advanceMs(EVENT_BATCH_DELAY_MS);
  server.afterPageAction(apply);
  const stripeIdOf = async (externalId: string): Promise<string> => {
    const { stripeCustomerId } = (await call("getCustomer", { externalId })).customer;
    if (!stripeCustomerId)
      throw new Error(`The customer "${externalId}" is not in Stripe yet. Start a Checkout for it first`);
    return stripeCustomerId;
  };
  const idOf = (idOrUrl: string): string => stripe.sessions.find(({ url }) => url === idOrUrl)?.id ?? idOrUrl;
  const chargeOf = (paid: string): PaymentIntent["latest_charge"] => {
    const { status, latest_charge: charge } = stripe.paymentIn(idOf(paid));
    if (status !== "succeeded") throw new Error(`${paid} is not paid`);
    return charge;
  };
  return {
    async completeCheckout(session) {
      stripe.complete(idOf(session));
      await apply();
    },
    async refund(paid, amount) {
      const charge = chargeOf(paid);
      const left = charge.amount - charge.amount_refunded;
      const refunded = amount ?? left;
      if (!Number.isInteger(refunded) || refunded < 1 || refunded > left)
        throw new RangeError(`Cannot refund ${refunded} minor units of ${paid}, which has ${left} left`);
      stripe.refund(idOf(paid), refunded);
      await apply();
    },
    async dispute(paid, outcome) {
      if (!chargeOf(paid).disputed) stripe.dispute(idOf(paid), "needs_response");
      if (outcome !== undefined) stripe.dispute(idOf(paid), outcome);
      await apply();
    },
    async createPromotionCode(code, { percentOff, months, maxRedemptions, expiresAtMs }) {
      if (!(percentOff > 0 && percentOff <= 100))
        throw new RangeError("percentOff must be above 0, and at most 100");
      const limits = { max_redemptions: maxRedemptions, expires_at: expiresAtMs && secondsOf(expiresAtMs) };
      stripe.addPromotionCode(code, { percentOff, months, ...limits });
    },
    async setTrialEnd(customer, endMs) {
      const id = await stripeIdOf(customer);
      const subscription = stripe.subscriptions.find((each) => each.customer === id && !hasEnded(each));
      if (subscription === undefined) throw new Error(`The customer "${customer}" has no subscription`);
      stripe.setTrialEnd(subscription, endMs === "now" ? endMs : secondsOf(endMs));
      await apply();
    },
    async failPayments(customer) {
      stripe.declining.add(await stripeIdOf(customer));
    },
    async payInvoices(customer) {
      const id = await stripeIdOf(customer);
      stripe.declining.delete(id);
      for (const invoice of stripe.invoicesOf(id)) if (invoice.status === "open") stripe.pay(invoice);
      await apply();
    },
    async listInvoices(customer) {
      return stripe.invoicesOf(await stripeIdOf(customer)).map(({ id, status, currency, total, lines }) => ({
        id,
        status,
        currency,
        total,
        lines: lines.data.map(({ description, amount }) => ({ description, amount })),
      }));
    },
  };
}
