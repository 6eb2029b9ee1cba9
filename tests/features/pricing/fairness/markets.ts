import { expect } from "vitest";
import crons from "../../../../convex/crons.ts";
import { defaultCatalogue } from "../../../../lib/emulators/kinde/catalogue.ts";
import { openProduct } from "../../../helpers/product.ts";
import { openPreparedShop, successUrl } from "../../../helpers/stripe-shop.ts";
import { buildOnce, saveTemplate } from "../../../helpers/templates.ts";
import { addCustomer, controlCaller } from "../../../lib/emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../../../lib/emulators/kinde/emulator-server.ts";

/* A market is one way to sell plans: local plans, Stripe subscriptions or Kinde. */

export type Product = Pick<
  Awaited<ReturnType<typeof openProduct>>,
  "backend" | "operator" | "service" | "client" | "secret"
>;

export interface Choice {
  readonly plan?: string | null;
  readonly seats?: number;
  readonly when?: "restart" | "cycle_end";
}

export interface Market extends Product {
  join(id: string, plan: string | null): Promise<unknown>;
  /** Asks for another plan or seat count. A market may refuse, as it does a downgrade within a yearly term. */
  change(id: string, choice: Choice): Promise<unknown>;
  moveTo(atMs: number): Promise<void>;
  close(): Promise<void>;
}

const tokens = <Value>(value: Value) => ({ tokens: value });
const priced = (price: unknown) => ({ currency: "USD", limits: tokens(null), prices: tokens(price) });
const paid = (amount: string, included: number, price: string) => ({
  ...priced(price),
  fee: { amount },
  included: tokens(included),
});

export const PLANS: Record<string, object> = {
  free: { limits: tokens(1000) },
  gift: { limits: tokens(null), included: tokens(1000), maxOverage: tokens(0) },
  zero: { ...priced("0"), limits: tokens(3000) },
  flat: { currency: "USD", fee: { amount: "30" }, limits: tokens(4000) },
  metered: priced("0.06"),
  small: { ...priced("0.01"), limits: tokens(2000) },
  intro: { ...priced("0.04"), included: tokens(500) },
  daily: { ...priced("0.07"), includedPerDay: tokens(400) },
  tiered: priced({
    tiers: [
      { upTo: 1000, price: "0" },
      { upTo: null, price: "0.08" },
    ],
  }),
  starter: paid("20", 1000, "0.05"),
  capped: { ...paid("25", 1000, "0.02"), maxOverage: tokens(500) },
  prorated: { ...paid("50", 3000, "0.03"), prorateIncluded: true },
  rolling: { ...paid("40", 2000, "0.04"), rollover: tokens(1) },
  team: { ...priced("0.05"), fee: { amount: "19", perSeat: true }, includedPerSeat: tokens(500) },
  yearly: { ...paid("250", 2000, "0.02"), fee: { amount: "250", per: "year" } },
};
const STRIPE_PLANS = ["flat", "starter", "capped", "prorated", "rolling", "team", "yearly"];
const KINDE_PLANS = {
  free: { limit: 1000 },
  flat: { limit: 4000 },
  unlimited: { limit: null },
  metered: { limit: null, unitAmountCents: 6 },
  small: { limit: null, unitAmountCents: 1 },
  limited: { limit: 1000, unitAmountCents: 2 },
};

/** Statements are computed when they are read, so no worker affects them. */
const skippedCrons = Object.keys(crons.crons);

async function ok<Response extends { status: number }>(response: Promise<Response>): Promise<Response> {
  expect(await response).toMatchObject({ status: expect.toBeOneOf([200, 201]) });
  return await response;
}

async function moveClock({ backend }: Product, atMs: number): Promise<void> {
  backend.clock.setMs(atMs);
  await backend.engine.settled();
}

function changeLocally({ service }: Product, id: string, { when, ...choice }: Choice): Promise<unknown> {
  const now = { ...choice, restartCycle: when === "restart" || undefined };
  return service(`PUT /customers/${id}`, when === "cycle_end" ? { nextPlan: { ...choice, at: when } } : now);
}

async function openLocal(): Promise<Market> {
  const saved = await buildOnce(["local market"], async () => {
    const { operator, backend, secret } = await openProduct({ skippedCrons });
    for (const [key, plan] of Object.entries(PLANS))
      await ok(operator(`PUT /plans/${key}`, { name: key, prorateIncluded: false, ...plan }));
    return { template: await saveTemplate(backend), secret };
  });
  const product = await openProduct({ ...saved, skippedCrons });
  return {
    ...product,
    join: (id, plan) => ok(product.service(`PUT /customers/${id}`, { plan })),
    change: (id, choice) => changeLocally(product, id, choice),
    moveTo: (atMs) => moveClock(product, atMs),
    close: () => product.backend.close(),
  };
}

async function openStripe(): Promise<Market> {
  const shop = await openPreparedShop(
    ["stripe market"],
    async ({ operator }) => {
      await ok(operator("PATCH /plans/free", PLANS["free"]));
      for (const key of STRIPE_PLANS) {
        await ok(operator(`PUT /plans/sold-${key}`, { name: key, prorateIncluded: false, ...PLANS[key] }));
        await ok(operator(`POST /plans/sold-${key}/stripe-sync`));
      }
    },
    skippedCrons,
  );
  const { service, stripe } = shop;
  const deliver = async (): Promise<void> => {
    for (const event of shop.take()) await ok(shop.send(event));
    await shop.tick(0);
  };
  const buy = async (path: string, plan: string): Promise<void> => {
    const checkout = () => service(`POST ${path}/checkout-sessions`, { successUrl, plan });
    stripe.complete((await ok(checkout())).id);
    // Stripe's event would wait for the clock's next step. A second Checkout reads the subscription at once.
    expect(await checkout()).toMatchObject({ code: "customer_conflict" });
  };
  const change = async (id: string, { plan: key, seats }: Choice): Promise<void> => {
    const [path, plan] = [`/customers/${id}`, key && `sold-${key}`];
    const { customer } = await service(`GET ${path}`);
    if (key === "free") await service(`DELETE ${path}/subscription`);
    else if (customer.plan !== "free") await service(`PATCH ${path}/subscription`, { plan, seats });
    else if (plan) await buy(path, plan);
    await deliver();
  };
  return {
    ...shop,
    async join(id, plan) {
      await ok(service(`PUT /customers/${id}`, { plan: "free" }));
      await change(id, { plan });
    },
    change,
    async moveTo(atMs) {
      await shop.tick(atMs - shop.backend.nowMs());
      await deliver();
    },
    close: () => shop.backend.close(),
  };
}

async function openKinde(): Promise<Market> {
  const catalogue = defaultCatalogue();
  for (const [key, terms] of Object.entries(KINDE_PLANS)) {
    const features = [{ key: "tokens", name: "Tokens", metered: true, unitAmountCents: 0, ...terms }];
    catalogue.plans.push({ key, name: key, monthlyPriceCents: key === "flat" ? 3000 : 0, features });
  }
  const emulator = await openEmulator({ catalogue });
  const env = { ...EMULATOR_ENV, KINDE_ISSUER_URL: emulator.url, HOLDFAST_CURRENCY: "USD" };
  const product = await openProduct({ env, startMs: emulator.nowMs(), skippedCrons });
  const users = new Map<string, { userId: string; accountId: string }>();
  /** Reads the plan from Kinde, as Holdfast does after a billing event. */
  const refresh = (id: string) =>
    product.backend.action("limits:readInBackground", { accountId: users.get(id)!.accountId });
  return {
    ...product,
    async join(id, plan) {
      const { userId } = await addCustomer(emulator.url, `${id}@example.com`, plan!);
      const { customer } = await ok(product.service(`PUT /customers/${id}`, { kindeUserId: userId }));
      users.set(id, { userId, accountId: customer.accountId });
      await refresh(id);
    },
    async change(id, { plan }) {
      if (plan === undefined) return;
      await controlCaller(emulator.url)(`/control/users/${users.get(id)!.userId}/plan`, { planKey: plan });
      await refresh(id);
    },
    async moveTo(atMs) {
      // A jump of the clock would time out a read of Kinde that is still running.
      await product.backend.engine.settled();
      emulator.advance(atMs - emulator.nowMs());
      await moveClock(product, atMs);
    },
    async close() {
      await product.backend.close();
      await emulator.close();
    },
  };
}

export const MARKETS = {
  local: { open: openLocal, plans: [...Object.keys(PLANS), null] },
  Stripe: { open: openStripe, plans: ["free", ...STRIPE_PLANS] },
  Kinde: { open: openKinde, plans: Object.keys(KINDE_PLANS) },
};

export type MarketName = keyof typeof MARKETS;
