import { HOUR_MS } from "../../../lib/shared/durations.ts";
import { openPreparedShop } from "../../helpers/stripe-shop.ts";
import { sellAddOns } from "./add-on-subscriber.ts";

/** Dollars a month. `flat` has no fee per seat. */
export const FEES = { lite: 6, team: 10, business: 30, flat: 45, sso: 50, boost: 5 };
export const EXTRAS = { sso: 1, boost: 4 };

const plan = (fee: object, tokens?: string) => ({
  name: "Plan",
  currency: "USD",
  fee,
  limits: { tokens: null, images: null },
  prices: tokens ? { tokens } : undefined,
});
const addOn = (fee: object) => ({ name: "Add-on", isAddOn: true, currency: "USD", fee, limits: {} });
const seat = (amount: number) => ({ amount: String(amount), perSeat: true });

/** Opens a shop on November 11, ten days after its customer subscribed to 10 seats of Team. */
export async function openRenewing(sale: object = {}) {
  const shop = await openPreparedShop(["renewing", sale], async (fresh) => {
    await sellAddOns(fresh, {
      lite: plan(seat(FEES.lite), "0.02"),
      team: plan(seat(FEES.team), "0.01"),
      business: plan(seat(FEES.business), "0.005"),
      flat: plan({ amount: String(FEES.flat) }),
      yearly: plan({ ...seat(100), per: "year" }, "0.01"),
      sso: addOn({ amount: String(FEES.sso) }),
      boost: addOn({ amount: String(FEES.boost) }),
      "sso-yearly": addOn({ amount: "500", per: "year" }),
    });
    await fresh.tick(Date.UTC(2026, 10, 1) - fresh.backend.nowMs());
    await (await fresh.signUp()).subscribe("team", { seats: 10, ...sale });
    await fresh.deliver();
    await fresh.days(10);
  });
  const { stripe, ok, operator } = shop;
  const [acme, subscription] = [await shop.signUp(), stripe.subscriptions[0]!];
  const end = Date.UTC(2026, 11, 1) / 1000;
  return {
    ...shop,
    acme,
    subscription,
    end,
    async reprice(this: void, key: string, change: object) {
      await ok(operator(`PATCH /plans/${key}`, change));
      await ok(operator(`POST /plans/${key}/stripe-sync`));
    },
    /** The renewal that Holdfast announces, in dollars. 0 if the subscription ends. */
    announced: async () => Number((await shop.service("GET /customers/acme/payments")).renewal?.amount ?? 0),
    /** The paid invoices of increases, in dollars. */
    charges: () =>
      stripe
        .invoicesOf(subscription.customer)
        .filter(({ billing_reason: reason, status }) => reason === "subscription_update" && status === "paid")
        .map(({ total }) => total / 100),
    /** Passes the period's end, and returns what Stripe invoiced then, in dollars. */
    async renew(this: void) {
      await shop.tick(end * 1000 + 2 * HOUR_MS - shop.backend.nowMs());
      await shop.deliver();
      return (stripe.invoices.find(({ created }) => created === end)?.subtotal ?? 0) / 100;
    },
  };
}
export type Renewing = Awaited<ReturnType<typeof openRenewing>>;
