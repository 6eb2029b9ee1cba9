import { DAY_MS, HOUR_MS } from "../../../../lib/shared/durations.ts";
import { openPreparedShop } from "../../../helpers/stripe-shop.ts";

export const START_MS = Date.UTC(2026, 10, 1);
export const fee = (amount: string, more: object = {}) => ({ fee: { amount, ...more } });
export const included = (tokens: number | null) => ({ included: { tokens } });
export const limit = (tokens: number | null) => ({ limits: { tokens } });
export const price = (tokens: string | null) => ({ prices: { tokens } });
const paid = (amount: string, terms: object, more?: object) => ({
  currency: "USD",
  ...fee(amount, more),
  ...terms,
});

export const STARTER = paid("20", { ...included(1000), ...price("0.05") });
const PLANS = {
  starter: STARTER,
  big: paid("200", { ...included(20_000), ...price("0.05") }),
  yearly: paid("200", { ...included(1000), ...price("0.05") }, { per: "year" }),
  flat: paid("20", included(2000)),
  capped: paid("20", limit(1000)),
  gift: paid("20", price("0")),
  metered: { currency: "USD", ...price("0.05") },
  crew: paid("19", { includedPerSeat: { members: 2 } }, { perSeat: true }),
  extra: paid("5", { isAddOn: true, ...included(500) }),
  guest: paid("5", { isAddOn: true, limits: { members: 1 } }),
};

/** Opens a shop on November 1 that sells `PLANS`, beside Free with its 100 tokens. Every edit leaves its time to Holdfast. */
export async function openSeller() {
  const shop = await openPreparedShop(["plan edits"], async ({ ok, operator, tick, backend }) => {
    await ok(operator("PUT /features/members", { name: "Members", kind: "quantity" }));
    for (const [key, plan] of Object.entries(PLANS)) {
      await ok(operator(`PUT /plans/${key}`, { name: key, ...plan }));
      await ok(operator(`POST /plans/${key}/stripe-sync`));
    }
    await tick(START_MS - backend.nowMs());
  });
  const { ok, operator, stripe, backend } = shop;

  async function customer(
    id: string,
    join: (buyer: Awaited<ReturnType<typeof shop.signUp>>) => Promise<unknown>,
  ) {
    const buyer = await shop.signUp(id);
    await join(buyer);
    await shop.deliver();
    let jobs = 0;
    const usage = (feature = "tokens") => buyer.own(`GET /usage?feature=${feature}`);
    return {
      ...buyer,
      usage,
      /** The units that the gate would serve now. Null is unlimited. */
      room: async (feature?: string) => (await usage(feature)).freeUnits,
      includes: async (feature?: string) => (await usage(feature)).included?.units,
      spend: (units: number, feature = "tokens") => buyer.use(units, { feature, enforce: true }),
      start: async () => (await buyer.own("POST /jobs", { key: `j${jobs++}`, units: 1 })).status,
      total: async () => (await buyer.statement()).total,
      members: async () => (await buyer.own("GET /entitlements")).quantities.members.limit,
      invite: async (name: string | number) =>
        (await shop.service(`PUT /customers/${id}/quantities/members/m${name}`)).status,
    };
  }

  return {
    ...shop,
    customer,
    subscriber: (plan: string, sale: object = {}, id = "acme") =>
      customer(id, (buyer) => buyer.subscribe(plan, sale)),
    onStatements: (plan: string, own: object = {}, id = "acme") =>
      customer(id, (buyer) => ok(buyer.put({ plan, ...own }))),
    async edit(this: void, key: string, change: object) {
      const saved = await ok(operator(`PATCH /plans/${key}`, change));
      await ok(operator(`POST /plans/${key}/stripe-sync`));
      await shop.tick(1000);
      return saved;
    },
    move: async (key: string, options: object = {}) =>
      (await ok(operator(`POST /plans/${key}/move-subscribers`, options))).subscribers,
    /** Passes the next renewal of those who joined on November 1. Returns its invoices' totals. */
    async renew(this: void) {
      await shop.report();
      const before = stripe.invoices.length;
      const now = new Date(backend.nowMs());
      await shop.days(
        (Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1) + HOUR_MS - now.getTime()) / DAY_MS,
      );
      await shop.days(2 / 24);
      return stripe.invoices.slice(before).map(({ subtotal }) => subtotal / 100);
    },
  };
}

export type Seller = Awaited<ReturnType<typeof openSeller>>;
