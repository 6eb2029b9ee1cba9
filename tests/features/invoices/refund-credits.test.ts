import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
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

test.for<[string, Step[], renewals: number[], usage: string]>([
  ["in its cycle", [refund, renew, renew], [20, 20], "0.00"],
  ["before less usage", [refund, use(2000), renew, renew], [40, 20], "20.00"],
  ["before more usage", [refund, use(7000), renew, renew], [90, 20], "70.00"],
  ["before usage of the next cycle", [refund, renew, use(4000), renew], [20, 50], "0.00"],
  ["twice", [refund, refund, renew, refund, renew], [20, 20], "0.00"],
  ["before a cancellation", [refund, (s) => s.ok(s.acme.cancel()), renew], [0], "0.00"],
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
