import { expect, test } from "vitest";
import { updateSubscription } from "../../../lib/emulators/stripe/subscriptions.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { type AddOnSubscriber, openAddOnSubscriber } from "./add-on-subscriber.ts";
import { sampleIfQuick } from "../../helpers/slow.ts";

/* Each subscriber starts with 4 seats at $10, SSO at $300 and 5 domains at $2, which renew at $350. */

const SALE = { plan: "team", seats: 4, addOns: { domain: 5, sso: 1 } };
const [ALL, DOMAINS] = [SALE.addOns, { domain: 5 }];

const STEPS = {
  "remove SSO": (s) => s.change({ addOns: DOMAINS }),
  "keep SSO": (s) => s.change({ addOns: ALL }),
  "add a domain": (s) => s.change({ addOns: { ...ALL, domain: 6 } }),
  "correct the domain": (s) => s.change({ addOns: ALL, correctFee: true }),
  "remove SSO and a seat": (s) => s.change({ seats: 3, addOns: DOMAINS }),
  downgrade: (s) => s.change({ plan: "pro" }),
  "downgrade without SSO": (s) => s.change({ plan: "pro", addOns: DOMAINS }),
  "drop the fee": (s) => s.change({ plan: "metered" }),
  upgrade: (s) => s.change({ plan: "big" }),
  "remove a seat": (s) => s.change({ seats: 3 }),
  "add a seat": (s) => s.change({ seats: 5 }),
  "correct the seat": (s) => s.change({ seats: 4, correctFee: true }),
  "go yearly": (s) => s.change({ plan: "yearly", addOns: { "domain-yearly": 3 } }),
  "repeat the yearly plan": (s) => s.change({ plan: "yearly" }),
  "move prices": async (s) => {
    await s.reprice("team", { amount: "12", perSeat: true });
    await s.ok(s.operator("POST /plans/team/move-subscribers"));
  },
  "reprice the next plan": async (s) => {
    await s.reprice("pro", { amount: "25" });
    await s.reprice("yearly", { amount: "2000", per: "year" });
    await s.ok(s.operator("POST /plans/team/move-subscribers"));
  },
  cancel: (s) => s.ok(s.acme.cancel()),
  resume: (s) => s.change({}),
  "resume in Stripe": async (s) =>
    s.stripe.update(s.subscription, { cancel_at: null, cancel_at_period_end: false }),
  "remove SSO in Stripe": async (s) => s.stripe.setQuantity(s.subscription, await s.priceOf("sso"), 0),
  decline: async (s) => s.stripe.declining.add(s.subscription.customer),
  pay: async (s) => s.stripe.recover(s.subscription),
  "let it expire": async (s) => {
    await s.days(1);
    s.stripe.declining.clear();
  },
} satisfies Record<string, (s: AddOnSubscriber) => Promise<unknown>>;

test.each(
  sampleIfQuick<[(keyof typeof STEPS)[], string, object | undefined, number]>(6, [
    [["remove SSO"], "team", DOMAINS, 50],
    [["remove SSO", "keep SSO"], "team", ALL, 350],
    [["remove SSO", "resume"], "team", DOMAINS, 50],
    [["remove SSO", "add a domain"], "team", { ...ALL, domain: 6 }, 352],
    [["remove SSO", "downgrade"], "pro", DOMAINS, 30],
    [["remove SSO", "downgrade", "resume"], "team", DOMAINS, 50],
    [["downgrade"], "pro", ALL, 330],
    [["downgrade", "downgrade without SSO"], "pro", DOMAINS, 30],
    [["downgrade", "remove SSO"], "pro", DOMAINS, 30],
    [["downgrade", "remove SSO and a seat"], "team", DOMAINS, 40],
    [["add a domain", "downgrade", "correct the domain"], "team", ALL, 350],
    [["drop the fee", "cancel", "remove SSO", "resume"], "team", DOMAINS, 50],
    [["downgrade", "cancel", "remove SSO", "resume"], "pro", DOMAINS, 30],
    [["remove a seat", "cancel", "remove SSO", "resume"], "team", DOMAINS, 40],
    [["remove SSO", "cancel", "keep SSO"], "team", ALL, 350],
    [["drop the fee", "resume"], "team", ALL, 350],
    [["remove SSO", "remove a seat"], "team", DOMAINS, 40],
    [["remove a seat", "remove SSO"], "team", DOMAINS, 40],
    [["remove SSO", "add a seat"], "team", DOMAINS, 60],
    [["add a seat", "remove SSO", "correct the seat"], "team", DOMAINS, 50],
    [["remove SSO", "upgrade"], "big", DOMAINS, 409],
    [["remove SSO", "decline", "upgrade", "pay"], "big", DOMAINS, 409],
    [["remove SSO", "decline", "upgrade", "let it expire"], "team", DOMAINS, 50],
    [["remove SSO", "decline", "upgrade", "add a seat", "pay"], "team", DOMAINS, 60],
    [["move prices", "remove SSO"], "team", DOMAINS, 58],
    [["remove SSO", "move prices"], "team", DOMAINS, 58],
    [["remove SSO", "move prices", "move prices", "keep SSO"], "team", ALL, 358],
    [["move prices", "remove SSO", "add a seat"], "team", DOMAINS, 70],
    [["move prices", "add a domain"], "team", { ...ALL, domain: 6 }, 360],
    [["downgrade without SSO", "reprice the next plan"], "pro", DOMAINS, 35],
    [["remove SSO", "decline", "upgrade", "cancel", "resume", "let it expire"], "team", DOMAINS, 50],
    [["remove SSO", "cancel"], "free", undefined, 0],
    [["remove SSO", "cancel", "resume"], "team", DOMAINS, 50],
    [["remove SSO", "cancel", "resume in Stripe"], "team", DOMAINS, 50],
    [["remove SSO", "cancel", "upgrade"], "big", DOMAINS, 409],
    [["remove SSO", "cancel", "remove a seat", "resume"], "team", DOMAINS, 40],
    [["cancel", "remove SSO"], "free", undefined, 0],
    [["cancel", "remove SSO", "resume"], "team", DOMAINS, 50],
    [["downgrade without SSO", "cancel", "resume"], "pro", DOMAINS, 30],
    [["move prices", "remove SSO", "cancel", "resume"], "team", DOMAINS, 58],
    [["go yearly"], "yearly", { "domain-yearly": 3 }, 2050],
    [["go yearly", "repeat the yearly plan"], "yearly", { "domain-yearly": 3 }, 2050],
    [["go yearly", "reprice the next plan"], "yearly", { "domain-yearly": 3 }, 2060],
    [["go yearly", "cancel", "resume"], "yearly", { "domain-yearly": 3 }, 2050],
    [["go yearly", "resume"], "team", ALL, 350],
    [["go yearly", "cancel", "add a seat"], "team", ALL, 360],
  ]),
)("%j renews on %s with %j for $%d", async (steps, plan, addOns, total) => {
  const s = await openAddOnSubscriber(SALE);
  await s.toDay(15);
  for (const step of steps) {
    await STEPS[step](s);
    await s.deliver();
  }
  expect(await s.acme.get()).toMatchObject({ addOns: { sso: 1 } });
  expect(await s.renew()).toBe(total);
  const customer = await s.acme.get();
  expect([customer.plan, customer.addOns, customer.nextPlan]).toEqual([plan, addOns, null]);
  expect(Number((await s.acme.statement()).total)).toBeCloseTo(plan === "yearly" ? total / 12 : total, 1);
  expect((await s.events()).filter(({ attempts }: { attempts: number }) => attempts > 1)).toEqual([]);
});

test("an upgrade does not bring back an add-on that only the schedule still has", async () => {
  const s = await openAddOnSubscriber(SALE);
  for (const step of ["downgrade", "remove SSO in Stripe", "add a seat"] as const) await STEPS[step](s);
  expect(await s.acme.get()).toMatchObject({ nextPlan: null });
});

test(
  "a yearly plan with add-ons moves to a monthly one with others when its year ends",
  { tags: ["slow"] },
  async () => {
    const s = await openAddOnSubscriber({ plan: "yearly", addOns: { "sso-yearly": 1 } });
    await s.toDay(100);
    expect((await s.change({ plan: "base", addOns: { premium: 2 } })).quote).toMatchObject({
      previousYearlyAmount: "4990",
      monthlyAmount: "277",
      estimatedCharge: "0.00",
      startsAt: "2027-11-01T00:00:00.000Z",
    });
    expect([await s.renew(), s.invoiced(), await s.includedUnits()]).toEqual([277, [4990, 277], 8800]);
  },
);

test("a quote says whether the change replaces what is scheduled", async () => {
  const s = await openAddOnSubscriber(SALE);
  await STEPS["remove SSO"](s);
  const quoteOf = async (fields: object) => (await s.change({ ...fields, dryRun: true })).quote;
  expect(await quoteOf({ seats: 5 })).toMatchObject({
    addOns: ALL,
    monthlyAmount: "360",
    removesNextPlan: false,
  });
  expect(await quoteOf({ seats: 3 })).toMatchObject({
    addOns: DOMAINS,
    monthlyAmount: "40",
    removesNextPlan: false,
  });
  expect(await quoteOf({ addOns: ALL })).toMatchObject({ monthlyAmount: "350", removesNextPlan: true });
  expect(await quoteOf({ addOns: { domain: 2 } })).toMatchObject({ removesNextPlan: false });
  expect(await quoteOf({ addOns: { domain: 2, sso: 1 } })).toMatchObject({ removesNextPlan: true });
});

test.each(["add a seat", "remove a seat", "move prices"] as const)(
  "a scheduled removal survives if the request to %s is refused by Stripe",
  async (step) => {
    const s = await openAddOnSubscriber(SALE);
    await STEPS["remove SSO"](s);
    s.stripe.fault = (_, method, path) =>
      method === "POST" && path.includes("/subscription") ? "400" : null;
    await expect(STEPS[step](s)).rejects.toThrow(/status/);
    s.stripe.fault = () => null;
    await s.tick(3 * MINUTE_MS);
    expect(await s.renew()).toBe(50);
  },
);

test.each([2 * HOUR_MS, 2 * MINUTE_MS])(
  "a scheduled removal survives an increase that is declined %i ms before the renewal",
  { tags: ["slow"] },
  async (leftMs) => {
    const s = await openAddOnSubscriber(SALE);
    await STEPS["remove SSO"](s);
    await s.toDay(30 - leftMs / DAY_MS);
    await STEPS.decline(s);
    await s.change({ seats: 20_000 });
    await s.deliver();
    expect(s.subscription.pending_update).not.toBeNull();
    s.stripe.declining.clear();
    await s.toDay(30 - MINUTE_MS / DAY_MS);
    expect([await s.renew(), s.invoiced()]).toEqual([50, [350, 50]]);
  },
);

test.each(["remove a seat", "downgrade"] as const)(
  "a decrease of add-ons keeps the request to %s",
  { tags: ["slow"] },
  async (step) => {
    const s = await openAddOnSubscriber(SALE);
    await STEPS[step](s);
    const { quote } = await STEPS["remove SSO"](s);
    expect([quote.removesNextPlan, Number(quote.monthlyAmount)]).toEqual([false, await s.renew()]);
  },
);

test.each([
  ["has another interval", { plan: "yearly", addOns: {} }, "25", 1990],
  ["now has a higher fee", { plan: "pro" }, "500", 330],
])("a decrease of add-ons does not cancel a move to a plan that %s", async (_title, move, proFee, total) => {
  const s = await openAddOnSubscriber({ plan: "big", addOns: ALL });
  await s.change(move);
  await s.reprice("pro", { amount: proFee });
  expect(await s.acme.change({ plan: "big", addOns: {} })).toMatchObject({
    status: 409,
    detail: expect.stringContaining("is scheduled"),
  });
  expect(await s.renew()).toBe(total);
});

test("a scheduled removal stays if another add-on is changed in Stripe", { tags: ["slow"] }, async () => {
  const s = await openAddOnSubscriber(SALE);
  for (const step of ["remove SSO", "decline", "upgrade"] as const) await STEPS[step](s);
  await s.deliver();
  s.stripe.setQuantity(s.subscription, await s.priceOf("domain"), 2);
  updateSubscription(s.stripe, s.subscription, {
    items: [{ id: s.subscription.items.data[0]!.id, quantity: 9 }],
    payment_behavior: "pending_if_incomplete",
    proration_behavior: "always_invoice",
  });
  await s.deliver();
  expect(await s.acme.get()).toMatchObject({ addOns: { domain: 2, sso: 1 } });
  expect((await s.acme.get()).nextPlan.addOns).toEqual({ domain: 2 });
});

test("a scheduled decrease is shown while an upgrade is unpaid", { tags: ["slow"] }, async () => {
  const s = await openAddOnSubscriber(SALE);
  await STEPS["remove SSO"](s);
  await STEPS.decline(s);
  expect((await STEPS.upgrade(s)).customer.nextPlan).toMatchObject({ plan: "team", addOns: DOMAINS });
  await STEPS["keep SSO"](s);
  expect((await s.acme.get()).nextPlan).toBeNull();
});

test("a quote shows a twelfth of the sum of yearly fees", async () => {
  const s = await openAddOnSubscriber({ plan: "yearly" });
  const { quote } = await s.change({ addOns: { "domain-yearly": 1 }, dryRun: true });
  expect(quote).toMatchObject({ yearlyAmount: "2010", monthlyAmount: "167.5" });
});

test("attach names the counts that undo a scheduled decrease", async () => {
  const s = await openAddOnSubscriber(SALE);
  await STEPS["remove SSO"](s);
  const attach = (addOns: object) =>
    s.service("POST /customers/acme/attach", { plan: "team", addOns, successUrl: "https://example.com" });
  const { detail } = await attach({ ...ALL, premium: 1 });
  await s.ok(attach(JSON.parse(/\{.*\}/.exec(detail)![0])));
  expect(await attach({ ...ALL, premium: 1 })).toMatchObject({ outcome: "changed" });
});
