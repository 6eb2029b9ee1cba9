import { expect, test } from "vitest";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { type Buyer, openStripeShop, type StripeShop, successUrl } from "../../helpers/stripe-shop.ts";

test.for<[string, (acme: Buyer, shop: StripeShop) => Promise<unknown>, string]>([
  ["a paid plan that was set by hand", (acme) => acme.put({ plan: "pro" }), "seller"],
  ["only a pack", (acme) => acme.buy(), "seller"],
  ["a subscription", (acme) => acme.subscribe("pro"), "stripe"],
  ["a trial", (acme) => acme.subscribe("pro", { trialDays: 7 }), "stripe"],
  ["an ended subscription", async (acme, { stripe }) => stripe.cancel(await acme.subscribe("pro")), "seller"],
])("the collector of a customer with %s", async ([, arrange, collector]) => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await arrange(acme, shop);
  await shop.deliver();
  expect(await acme.get()).toMatchObject({ collector });
});

test("without Stripe's events, Stripe collects from a customer while it is linked", async () => {
  const shop = await openStripeShop({ HOLDFAST_STRIPE_WEBHOOK_SECRET: "" });
  const acme = await shop.signUp();
  const linked = await acme.put({ stripeCustomerId: shop.stripe.addCustomer() });
  const unlinked = await acme.put({ stripeCustomerId: null });
  expect([linked.customer.collector, unlinked.customer.collector]).toEqual(["stripe", "seller"]);
});

const codes = ({ warnings }: { warnings: { code: string }[] }) => warnings.map(({ code }) => code);

test("setting or scheduling a paid plan by hand is saved, with one warning", async () => {
  const { service, signUp } = await openStripeShop();
  const acme = await signUp();
  const results = [
    await service("PUT /customers/new", { plan: "pro" }),
    await acme.put({ nextPlan: { plan: "max", at: "cycle_end" } }),
    await acme.put({ plan: "pro", nextPlan: null, dryRun: true }),
    await acme.put({ plan: "pro", nextPlan: null }),
    await acme.put({ plan: "pro", name: "Acme" }),
    await service("PUT /customers/other", { plan: "free" }),
  ];
  expect(results.map((each) => codes(each).join())).toEqual([...Array(4).fill("no_subscription"), "", ""]);
  expect((await acme.get()).plan).toBe("pro");
});

test("a seller that does not sell through Stripe gets no warning", async () => {
  const { service } = await openStripeShop({ HOLDFAST_STRIPE_WEBHOOK_SECRET: "" });
  expect(codes(await service("PUT /customers/acme", { plan: "pro" }))).toEqual([]);
});

test("the API and the screen list the paid plans that Stripe does not invoice, until Checkout is paid", async () => {
  const { service, signUp, stripe, deliver, backend } = await openStripeShop();
  const { list, keys } = dashboardHelpers(backend);
  await signUp("free");
  await (await signUp("subscriber")).subscribe("pro");
  // This customer's subscription has prices that no plan lists.
  const other = stripe.addCustomer();
  stripe.subscribe(other, [{ price: stripe.addPrice({ currency: "usd", unit_amount: 900 }).id }]);
  await service("PUT /customers/linked", { plan: "pro", stripeCustomerId: other });
  for (const [id, plan] of Object.entries({ birch: "pro", cedar: "team", deleted: "max", elm: "pro" }))
    await service(`PUT /customers/${id}`, { plan });
  await service("DELETE /customers/deleted");
  await deliver();
  const ids = ({ customers }: { customers: { externalId: string }[] }) =>
    customers.map((each) => each.externalId);
  const only = "no_subscription";

  const first = await service(`GET /customers?only=${only}&limit=2`);
  const second = await service(`GET /customers?only=${only}&limit=2&cursor=${first.cursor}`);
  expect([ids(first), ids(second), second.cursor]).toEqual([["elm", "cedar"], ["birch"], null]);
  expect(ids(await list({ only }))).toEqual(["elm", "cedar", "birch"]);
  expect(ids(await list({ only, plan: "pro", text: "Bi" }))).toEqual(["birch"]);
  expect(ids(await list({ only, plan: "free" }))).toEqual([]);
  expect(ids(await service(`GET /customers?only=${only}&query=b`))).toEqual(["birch"]);

  const link = { ...keys, externalId: "birch", plan: "pro", seats: 1, successUrl };
  const url = await backend.action<string>("dashboard/customer:createCheckoutLink", link);
  stripe.complete(url.split("/").at(-1)!);
  await deliver();
  expect(ids(await list({ only }))).toEqual(["elm", "cedar"]);
});

test("the dashboard gets the API's warnings when it adds a customer or schedules a plan", async () => {
  const { backend } = await openStripeShop();
  const { keys } = dashboardHelpers(backend);
  type Added = { accountId: string; warnings: { code: string }[] };
  const add = (externalId: string, plan: string) =>
    backend.mutation<Added>("dashboard/customerList:add", { ...keys, externalId, name: "", email: "", plan });
  expect(codes(await add("birch", "pro"))).toEqual(["no_subscription"]);
  const { accountId } = await add("cedar", "free");
  const update = (nextPlan: object | null) =>
    backend.mutation<Added>("dashboard/customer:update", { ...keys, accountId, nextPlan });
  expect(codes(await update({ plan: "pro", at: "cycle_end" }))).toEqual(["no_subscription"]);
  expect(await update(null)).toBeNull();
});

test.for<[string, (acme: Buyer, shop: StripeShop) => Promise<unknown>, boolean]>([
  ["only a pack", (acme) => acme.buy(), true],
  ["no purchase", async () => undefined, false],
  ["an ended subscription", async (acme, { stripe }) => stripe.cancel(await acme.subscribe("pro")), false],
  ["a pack and a paid plan", (acme) => acme.buy().then(() => acme.put({ plan: "pro" })), false],
  ["a pack and a subscription", (acme) => acme.buy().then(() => acme.subscribe("pro")), false],
])(
  "whether an adjustment warns that nothing collects it, for a customer with %s",
  async ([, arrange, isWarned]) => {
    const shop = await openStripeShop();
    const { backend, signUp, deliver } = shop;
    const { keys } = dashboardHelpers(backend);
    const acme = await signUp();
    await arrange(acme, shop);
    await deliver();
    const { accountId } = await acme.get();
    const adjust = async (key: string, amount: string) =>
      codes(
        await backend.mutation("statements:adjust", {
          ...keys,
          accountId,
          key,
          amount,
          currency: "USD",
          reason: "Outage",
        }),
      );
    expect(await backend.query("dashboard/customer:details", { ...keys, accountId })).toMatchObject({
      buysOnlyPacks: isWarned,
    });
    expect((await adjust("credit", "-5")).includes("not_sent_to_stripe")).toBe(isWarned);
    expect(await adjust("reversal", "5")).toEqual([]);
  },
);

test("a pack's buyer pays for more than packs once it subscribes to a price that no plan lists", async () => {
  const { backend, signUp, deliver, stripe } = await openStripeShop();
  const acme = await signUp();
  await acme.buy();
  await deliver();
  const { accountId, stripeCustomerId } = await acme.get();
  stripe.subscribe(stripeCustomerId, [{ price: stripe.addPrice({ currency: "usd", unit_amount: 900 }).id }]);
  await deliver();
  const { keys } = dashboardHelpers(backend);
  expect(await backend.query("dashboard/customer:details", { ...keys, accountId })).toMatchObject({
    collector: "stripe",
    buysOnlyPacks: false,
  });
});
