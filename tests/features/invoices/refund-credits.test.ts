import { expect, test } from "vitest";
import type { Invoice } from "../../../lib/emulators/stripe/objects.ts";
import { MINUTE_MS, DAY_MS } from "../../../lib/shared/durations.ts";
import { matchingInvoiceFields, openSubscriber } from "../subscriptions/subscriber.ts";

/* Pro is $20 with 1,000 tokens, then $0.01. Stripe has received the $50 of the event "big". */

async function open() {
  const s = await openSubscriber();
  await s.use(1000);
  await s.use(5000, { key: "big" });
  const { cycle } = await s.acme.statement();
  const pass = async (ms: number) => {
    await s.tick(ms);
    await s.deliver();
    await s.report();
    await s.deliver();
  };
  return {
    ...s,
    pass,
    async refund() {
      await s.ok(s.acme.own("POST /usage/refunds", { eventKey: "big" }));
      await pass(MINUTE_MS);
    },
    /** Stops within the hour in which the renewal is a draft, unless Holdfast `isDown`. */
    async renew({ isDown = false } = {}) {
      await s.tick((await s.acme.statement()).cycle.endMs - s.backend.nowMs());
      if (!isDown) for (const minutes of [0, 11]) await pass(minutes * MINUTE_MS);
      await pass(120 * MINUTE_MS);
    },
    statement: () => s.acme.statement(cycle.name),
    renewals: () => s.stripe.invoices.slice(1).map(({ total }) => total / 100),
    everOpened: async () =>
      (await s.operator("GET /ops/reviews")).reviews.map(({ kind }: { kind: string }) => kind),
  };
}
type Story = Awaited<ReturnType<typeof open>>;
type Step = (s: Story) => unknown;

const refund: Step = (s) => s.refund();
const renew: Step = (s) => s.renew();
const use =
  (units: number): Step =>
  (s) =>
    s.use(units);

const adjust =
  (amount: string): Step =>
  async (s) => {
    const body = { amount, currency: "USD", reason: "Support" };
    await s.ok(s.service(`PUT /accounts/${s.acme.accountId}/adjustments/a${amount.length}`, body));
    await s.deliver();
  };
const onLastInvoice =
  (act: (s: Story, invoice: Invoice) => unknown): Step =>
  async (s) => {
    act(s, s.stripe.invoices.at(-1)!);
    s.stripe.declining.clear();
    await s.deliver();
  };
const decline: Step = (s) => s.decline();

test.for<[string, Step[], renewals: number[], usage: string]>([
  ["in its cycle", [refund, renew, renew], [20, 20], "0.00"],
  ["before less usage", [refund, use(2000), renew, renew], [40, 20], "20.00"],
  ["before more usage", [refund, use(7000), renew, renew], [90, 20], "70.00"],
  ["before usage of the next cycle", [refund, renew, use(4000), renew], [20, 50], "0.00"],
  ["twice", [refund, refund, renew, refund, renew], [20, 20], "0.00"],
  ["before a cancellation", [refund, (s) => s.ok(s.acme.cancel()), renew], [0], "0.00"],
  ["beside an adjustment that was reversed", [adjust("-50"), refund, adjust("50"), renew], [20], "0.00"],
  [
    "while its invoice is declined, and then paid",
    [decline, renew, refund, onLastInvoice((s, each) => s.stripe.pay(each)), renew],
    [70, -30],
    "0.00",
  ],
  [
    "while its invoice is declined, and then voided",
    [decline, renew, refund, onLastInvoice((s, each) => s.stripe.voidInvoice(each)), renew],
    [70, 20],
    "0.00",
  ],
  ["after its invoice", [renew, refund, renew], [70, -30], "0.00"],
  ["before an outage at the renewal", [refund, (s) => s.renew({ isDown: true }), renew], [70, -30], "0.00"],
  [
    "after a credit note for it",
    [
      renew,
      ({ stripe }) => {
        const invoice = stripe.invoices.at(-1)!;
        stripe.addCreditNote(invoice, {
          amount: 5000,
          line: invoice.lines.data.find(({ amount }) => amount === 5000)!.id,
        });
      },
      refund,
      renew,
    ],
    [70, 20],
    "0.00",
  ],
])(
  "usage that is refunded %s is credited once, without a review",
  { tags: ["slow"] },
  async ([, steps, renewals, usage]) => {
    const s = await open();
    for (const step of steps) await step(s);
    expect(s.renewals()).toEqual(renewals);
    expect(await s.statement()).toMatchObject(matchingInvoiceFields(usage));
    expect(await s.everOpened()).toEqual([]);
  },
);

test.for<[string, Step[]]>([
  ["had a discount", [(s) => s.stripe.applyCoupon(s.subscription, 50), refund, renew]],
  ["was on the last invoice", [(s) => s.ok(s.acme.cancel()), renew, refund]],
  [
    "was written off",
    [(s) => s.decline(), renew, ({ stripe }) => stripe.markUncollectible(stripe.invoices.at(-1)!), refund],
  ],
])("refunded usage that %s gets a review instead", { tags: ["slow"] }, async ([, steps]) => {
  const s = await open();
  for (const step of steps) await step(s);
  expect(await s.kinds()).toContain("late_usage");
  expect(s.stripe.invoiceItems).toEqual([]);
});

test("the next payment has the credit, also while the renewal is a draft", async () => {
  const s = await open();
  const due = async () => (await s.service("GET /customers/acme/payments")).nextPayment.amountDue;
  await s.refund();
  expect(await due()).toBe("20.00");
  await s.pass((await s.statement()).cycle.endMs + 11 * MINUTE_MS - s.backend.nowMs());
  expect([s.stripe.invoices.at(-1)?.status, await due()]).toEqual(["draft", "20.00"]);
});

test("a credit that waits for a reader that has died is sent when its lease ends", async () => {
  const s = await open();
  await s.renew();
  await s.backend.mutation("model/invoices/queue:claim", { accountId: (await s.acme.get()).accountId });
  await s.refund();
  expect(s.stripe.invoiceItems).toEqual([]);
  await s.pass(10 * MINUTE_MS);
  expect(s.stripe.invoiceItems).toMatchObject([{ amount: -5000 }]);
});

test("a refund is returned once if ending its subscription fails", async () => {
  const s = await open();
  await s.refund();
  s.stripe.fault = (_, method) => (method === "DELETE" ? "403" : null);
  const body = { subscriptionId: s.subscription.id };
  expect(await s.service("POST /customers/acme/subscription/end", body)).toMatchObject({ status: 400 });
  await s.use(8000);
  await s.renew();
  expect(s.renewals()).toEqual([100]);
});

test("a subscription that is ended now does not charge refunded usage", async () => {
  const s = await open();
  await s.refund();
  const path = "POST /customers/acme/subscription/end";
  const { quote } = await s.ok(s.service(path, { subscriptionId: s.subscription.id }));
  expect(quote).toMatchObject({ unbilledUsage: "50.00", pendingItems: "-50.00" });
  for (const days of [0, 0.1, 31, 5]) await s.pass(days * DAY_MS);
  expect([s.renewals(), await s.everOpened()]).toEqual([[0], []]);
  expect(await s.statement()).toMatchObject(matchingInvoiceFields("0.00"));
});

test.for<[string, Step[], number[]]>([
  ["an adjustment", [adjust("-50")], [20, 20]],
  ["an adjustment in the next cycle", [renew, adjust("-50")], [70, -30, 20]],
  ["a refund of the card", [renew, onLastInvoice((s, { id }) => s.stripe.refund(id, 5000))], [70, 20, 20]],
])("after %s, a refund says so, and its credit waits in a review", async ([, steps, renewals]) => {
  const s = await open();
  for (const step of steps) await step(s);
  const { warnings } = await s.acme.own("POST /usage/refunds", { eventKey: "big" });
  expect(warnings[0].message).toContain("may already have returned");
  await s.renew().then(() => s.renew());
  expect(s.renewals()).toEqual(renewals);
  expect(await s.reviews()).toContainEqual(
    expect.objectContaining({ kind: "late_usage", correction: { amount: "-50.00", currency: "USD" } }),
  );
});

const coupon: Step = (s) => s.deliver([s.stripe.applyCoupon(s.subscription, 50)]);
const upgrade: Step = async (s) => {
  await s.pass(DAY_MS);
  await s.ok(s.acme.change({ plan: "max" }));
  await s.pass(DAY_MS);
};
const putOff: Step = async (s) => {
  s.stripe.setTrialEnd(s.subscription, s.subscription.items.data[0]!.current_period_end + 7 * 86_400);
  await s.pass(DAY_MS);
};

test.for<[string, Step[], credit: number]>([
  ["a coupon", [coupon, refund], 0],
  ["a later coupon", [refund, coupon], 0],
  ["an upgrade", [upgrade, refund], -50],
  ["a later upgrade", [refund, upgrade], -50],
  ["free time", [putOff, refund], -50],
  ["later free time", [refund, putOff], -50],
  [
    "free time and a void invoice",
    [decline, putOff, onLastInvoice((s, each) => s.stripe.voidInvoice(each)), refund],
    0,
  ],
  [
    "free time and a credit note",
    [putOff, onLastInvoice((s, each) => s.stripe.addCreditNote(each, { amount: 5000 })), refund],
    0,
  ],
])(
  "with %s, the next payment has the credit that the invoice has",
  { tags: ["slow"] },
  async ([, steps, credit]) => {
    const s = await open();
    for (const step of steps) await step(s);
    const { lines } = (await s.service("GET /customers/acme/payments")).nextPayment;
    const shown = lines.find(({ kind }: { kind: string }) => kind === "adjustment")?.amount ?? 0;
    await s.renew();
    const invoiced = s.stripe.invoices.at(-1)!.lines.data.find(({ metadata }) => metadata["holdfast_item"]);
    expect([Number(shown), (invoiced?.amount ?? 0) / 100]).toEqual([credit, credit]);
  },
);

test("free time that is ended now has no invoice for a credit, so none is quoted and a review opens", async () => {
  const s = await open();
  for (const step of [putOff, refund]) await step(s);
  const { quote } = await s.service("POST /customers/acme/subscription/end", {
    subscriptionId: s.subscription.id,
  });
  await s.pass(0);
  expect([quote.pendingItems, await s.kinds()]).toEqual(["0.00", ["late_usage"]]);
});

test("free time that is canceled has no invoice for a credit, so none is shown and a review opens", async () => {
  const s = await open();
  for (const step of [putOff, refund]) await step(s);
  await s.acme.cancel();
  expect((await s.service("GET /customers/acme/payments")).nextPayment.total).toBe("0.00");
  await s.renew();
  await s.pass(9 * DAY_MS);
  expect(await s.kinds()).toEqual(["late_usage"]);
});

test("the next payment keeps a credit while its cycle ends within free time", async () => {
  const s = await open();
  s.stripe.setTrialEnd(s.subscription, s.subscription.items.data[0]!.current_period_end + 30 * 86_400);
  await s.pass(DAY_MS);
  await s.refund();
  const totals = [];
  for (const days of [0, 30, 6]) {
    await s.pass(days * DAY_MS);
    totals.push((await s.service("GET /customers/acme/payments")).nextPayment.total);
  }
  expect(totals).toEqual(["-30.00", "-30.00", "-30.00"]);
});
