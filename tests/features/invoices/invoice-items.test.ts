import { describe, expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import type { StripeFault } from "../../../lib/emulators/stripe/api.ts";
import { matchingInvoiceFields, openSubscriber, type Subscriber } from "../subscriptions/subscriber.ts";

/* In these tests, Pro costs $20 and includes 1,000 tokens. Each further token costs $0.01. */

const adjust = async (s: Subscriber, key: string, amount: string, more = {}) => {
  const response = await s.service(`PUT /accounts/${s.acme.accountId}/adjustments/${key}`, {
    amount,
    currency: "USD",
    reason: "Outage",
    ...more,
  });
  await s.tick(0);
  return response;
};
const items = async (s: Subscriber) => (await s.service("GET /customers/acme/invoices")).items;
const sentAmounts = (s: Subscriber) =>
  s.stripe.invoiceItems.filter(({ metadata }) => metadata["holdfast_item"]).map(({ amount }) => amount);
const lastInvoice = (s: Subscriber) => s.stripe.invoices.at(-1)!;
const failCreates = (s: Subscriber, fault: StripeFault | null) =>
  (s.stripe.fault = (_, method, path) => (method === "POST" && path.endsWith("invoiceitems") ? fault : null));
const decide = async (s: Subscriber, body: object, id?: string) => {
  const response = await s.operator(`POST /ops/reviews/${id ?? (await s.reviews())[0].id}/decide`, body);
  await s.tick(0);
  return response;
};
const correct = (s: Subscriber, amount: string, id?: string) =>
  decide(s, { decision: "correct", amount }, id);

describe("an adjustment", () => {
  test.each([
    ["-5.00", 1500],
    ["7.50", 2750],
  ])("of %s is on the next invoice once, and is not usage", async (amount, total) => {
    const s = await openSubscriber();
    expect(await adjust(s, "a", amount)).toMatchObject({ status: 201, adjustment: { collector: "stripe" } });
    expect(await adjust(s, "a", amount)).toMatchObject({ status: 200 });
    expect(await items(s)).toMatchObject([{ key: "a", source: "adjustment", amount, status: "pending" }]);
    expect(await s.renew()).toMatchObject({ ...matchingInvoiceFields("0.00"), adjustments: [{ amount }] });
    expect(lastInvoice(s).total).toBe(total);
    expect(await items(s)).toMatchObject([{ status: "invoiced", invoiceId: lastInvoice(s).id }]);
    await s.renew();
    expect([lastInvoice(s).total, await s.kinds()]).toEqual([2000, []]);
  });

  test("is not discounted", async () => {
    const s = await openSubscriber();
    s.stripe.applyCoupon(s.subscription, 50);
    await adjust(s, "a", "8");
    await s.renew();
    expect(lastInvoice(s).total).toBe(1800);
  });

  test.each(["lost", "recorded_503", "unreachable", "503", "429"] as const)(
    "is sent once after the fault %s",
    async (fault) => {
      const s = await openSubscriber();
      failCreates(s, fault);
      await adjust(s, "a", "-5");
      expect(await items(s)).toMatchObject([{ status: "unsent" }]);
      failCreates(s, null);
      // After two days, the idempotency key has expired at Stripe.
      await s.days(2);
      expect([sentAmounts(s), await items(s), await s.kinds()]).toMatchObject([
        [-500],
        [{ status: "pending" }],
        [],
      ]);
    },
  );

  test("is not sent again after a restore has lost the record of the first attempt", async () => {
    const s = await openSubscriber();
    await adjust(s, "a", "-5");
    await s.renew();
    const [row] = await s.backend.readAll("invoiceItems");
    await s.backend.patchRow(row!._id, {
      status: "unsent",
      itemId: undefined,
      invoiceId: undefined,
    });
    await s.checkAgain();
    expect([sentAmounts(s), await items(s)]).toMatchObject([[-500], [{ status: "invoiced" }]]);
  });

  test.each([null, "lost"] as const)(
    "is sent once by two reads that overlap, with the fault %s",
    async (fault) => {
      const s = await openSubscriber();
      failCreates(s, "unreachable");
      await adjust(s, "a", "-5");
      failCreates(s, null);
      let release = () => {};
      const held = new Promise<void>((resolve) => (release = resolve));
      const listed = new Promise<void>((resolve) => {
        s.stripe.delay = (method, path) => {
          if (method !== "GET" || !path.endsWith("invoiceitems")) return undefined;
          s.stripe.delay = () => undefined;
          resolve();
          return held;
        };
      });
      const first = s.checkAgain();
      await listed;
      failCreates(s, fault);
      await s.checkAgain();
      failCreates(s, null);
      release();
      await first;
      expect(sentAmounts(s)).toEqual([-500]);
    },
  );

  test.each<[string, (s: Subscriber) => Promise<unknown>, (s: Subscriber) => Promise<unknown>]>([
    ["rejected", async (s) => failCreates(s, "403"), async (s) => failCreates(s, null)],
    ["subscription_ended", async () => {}, async (s) => [s.stripe.cancel(s.subscription), await s.deliver()]],
    ["deleted", async () => {}, async (s) => [s.stripe.invoiceItems.pop(), await s.checkAgain()]],
    [
      "voided",
      async (s) => s.decline(),
      async (s) => [await s.renew(), s.stripe.voidInvoice(lastInvoice(s)), await s.deliver()],
    ],
  ])("that is %s gets a review, and its reversal is not sent", async (failure, before, after) => {
    const s = await openSubscriber();
    const { name: cycle } = (await s.acme.statement()).cycle;
    await before(s);
    await adjust(s, "a", "-5");
    await after(s);
    expect(await items(s)).toMatchObject([{ status: "failed", failure }]);
    expect(await s.kinds()).toContain("stripe_adjustment_failed");
    expect(await adjust(s, "undo", "5", { cycle })).toMatchObject({ status: 201 });
    await s.checkAgain();
    expect(sentAmounts(s)).not.toContain(500);
    expect(await s.kinds()).not.toContain("stripe_adjustment_failed");
  });

  test.each<[string, (s: Subscriber, cycle: string) => Promise<unknown>]>([
    ["reversed", (s, cycle) => adjust(s, "undo", "5", { cycle })],
    ["settled in Stripe", (s) => s.accept()],
  ])("that has failed and was %s gets a review if its subscription resumes", async (_, settle) => {
    const s = await openSubscriber();
    const { name: cycle } = (await s.acme.statement()).cycle;
    await adjust(s, "a", "-5");
    await s.deliver([s.stripe.update(s.subscription, { status: "unpaid" })]);
    await settle(s, cycle);
    await s.checkAgain();
    expect(await s.kinds()).toEqual([]);
    await s.deliver([s.stripe.update(s.subscription, { status: "active" })]);
    expect(await s.reviews()).toMatchObject([{ detail: expect.stringContaining("next invoice") }]);
    await s.renew();
    expect(await s.reviews()).toMatchObject([{ detail: expect.stringContaining(lastInvoice(s).id) }]);
    await s.accept();
    await s.checkAgain();
    expect(await s.kinds()).toEqual([]);
  });

  test("that has failed and was settled in Stripe does not absorb the opposite amount", async () => {
    const s = await openSubscriber();
    failCreates(s, "403");
    await adjust(s, "a", "-5");
    failCreates(s, null);
    await s.accept();
    await adjust(s, "b", "5");
    expect(sentAmounts(s)).toEqual([500]);
  });

  test("fails as soon as its uncollectible invoice is voided", async () => {
    const s = await openSubscriber();
    await adjust(s, "a", "-5");
    s.decline();
    await s.renew();
    s.stripe.markUncollectible(lastInvoice(s));
    await s.deliver();
    s.stripe.voidInvoice(lastInvoice(s));
    await s.checkAgain();
    expect(await items(s)).toMatchObject([{ status: "failed", failure: "voided" }]);
  });

  test("is undone by its reversal, and goes on the last invoice of a subscription that ends", async () => {
    const s = await openSubscriber();
    for (const [key, amount] of [
      ["slip", "-500"],
      ["undo", "500"],
      ["right", "5"],
    ] as const)
      await adjust(s, key, amount);
    await s.acme.cancel();
    await s.renew();
    expect([lastInvoice(s).total, await s.kinds()]).toEqual([500, []]);
  });

  test("is refused in another currency, and for a former subscriber", async () => {
    const s = await openSubscriber();
    expect(await adjust(s, "a", "-5", { currency: "EUR" })).toMatchObject({ status: 400 });
    await s.acme.cancel();
    const { cycle } = await s.renew();
    expect(await adjust(s, "a", "-5", { cycle: cycle.name })).toMatchObject({ code: "customer_conflict" });
    expect([await items(s), (await s.acme.statement(cycle.name)).adjustments]).toEqual([[], []]);
  });
});

/** Opens a subscriber whose cycle was invoiced with $60 of usage, including $10 for the event `big`. */
async function openInvoiced(before?: (s: Subscriber) => unknown) {
  const s = await openSubscriber();
  await s.use(6000);
  await s.use(1000, { key: "big" });
  await before?.(s);
  const { cycle } = await s.renew();
  const settle = async () => {
    await s.tick(20 * MINUTE_MS);
    await s.report();
    await s.checkAgain();
  };
  return {
    ...s,
    cycle: cycle.name as string,
    statement: () => s.acme.statement(cycle.name),
    async late(units: number, more = {}) {
      expect(await s.acme.use(units, { atMs: cycle.endMs - 1000, ...more })).toBe("recorded");
      await settle();
    },
    async refund() {
      const response = await s.acme.own("POST /usage/refunds", { eventKey: "big" });
      await settle();
      return response;
    },
    invoiceByHand: (amount: number, invoiceNow = true) =>
      s.stripe.addInvoiceItem(s.subscription.customer, {
        amount,
        metadata: { holdfast_cycle: cycle.name },
        invoiceNow,
      }),
  };
}
type Invoiced = Awaited<ReturnType<typeof openInvoiced>>;

describe("correct", () => {
  test(
    "credits an overcharge on the next invoice, after which the cycle matches",
    { tags: ["slow"] },
    async () => {
      const s = await openInvoiced();
      s.invoiceByHand(1000);
      await s.checkAgain();
      const [review] = await s.reviews();
      expect(review).toMatchObject({ kind: "stripe_invoice_differs", correction: { amount: "-10.00" } });
      expect(await correct(s, "10.00")).toMatchObject({ code: "review_conflict", reason: "numbers_changed" });
      for (const amount of ["-10.00", "-10"])
        expect(await correct(s, amount, review.id)).toMatchObject({ review: { decision: "correct" } });
      for (const body of [
        { decision: "correct", amount: "-9" },
        { decision: "accept", note: "Done" },
      ])
        expect(await decide(s, body, review.id)).toMatchObject({ reason: "decided_otherwise" });
      expect(await s.statement()).toMatchObject({ total: "80.00", invoicing: { status: "pending" } });
      await s.renew();
      expect([lastInvoice(s).total, sentAmounts(s), await s.kinds()]).toEqual([1000, [-1000], []]);
      expect(await s.statement()).toMatchObject({ total: "80.00", ...matchingInvoiceFields("60.00") });
    },
  );

  test(
    "charges the usage of a voided renewal, and again if that invoice is voided too",
    { tags: ["slow"] },
    async () => {
      const s = await openInvoiced((each) => each.decline());
      for (const attempt of [1, 2]) {
        s.stripe.voidInvoice(lastInvoice(s));
        await s.deliver();
        const review = (await s.reviews()).find(
          ({ kind }: { kind: string }) => kind === "stripe_invoice_differs",
        );
        expect(review.detail.includes("The correction of $60.00 failed")).toBe(attempt === 2);
        expect(await correct(s, "60.00", review.id)).toMatchObject({ status: 200 });
        await s.renew();
      }
      expect(await s.statement()).toMatchObject(matchingInvoiceFields("60.00"));
    },
  );

  test("takes further late usage while the first correction waits", { tags: ["slow"] }, async () => {
    const s = await openInvoiced();
    for (const [units, amount] of [
      [1000, "10.00"],
      [300, "3.00"],
    ] as const) {
      await s.late(units);
      expect(await correct(s, amount)).toMatchObject({ status: 200 });
    }
    await s.renew();
    expect([lastInvoice(s).total, await s.kinds()]).toEqual([3300, []]);
    expect(await s.statement()).toMatchObject(matchingInvoiceFields("73.00"));
  });

  test("leaves a cycle different if its item fails", { tags: ["slow"] }, async () => {
    const s = await openInvoiced();
    await s.late(1000);
    failCreates(s, "400");
    await correct(s, "10.00");
    expect(await s.reviews()).toMatchObject([
      { kind: "stripe_invoice_differs", correction: { amount: "10.00" } },
    ]);
  });

  test.each<[string, (s: Invoiced) => unknown, object]>([
    [
      "$4 was invoiced by hand",
      (s) => s.invoiceByHand(400),
      { reason: "numbers_changed", detail: expect.stringContaining('"6.00"') },
    ],
    ["all was invoiced by hand", (s) => s.invoiceByHand(1000), { reason: "decided_otherwise" }],
    ["an item made by hand is pending", (s) => s.invoiceByHand(1000, false), { reason: "not_correctable" }],
    [
      "the subscription has ended",
      async (s) => [s.stripe.cancel(s.subscription), await s.deliver()],
      { reason: "not_correctable" },
    ],
    ["Stripe is down", (s) => (s.stripe.fault = () => "503"), { code: "unavailable" }],
  ])("of late usage is refused if %s", async (_, change, refusal) => {
    const s = await openInvoiced();
    await s.late(1000);
    const [{ id }] = await s.reviews();
    await change(s);
    expect(await correct(s, "10.00", id)).toMatchObject(refusal);
    expect(await items(s)).toEqual([]);
  });

  test("is refused for discounted usage", async () => {
    const s = await openInvoiced((each) => each.stripe.applyCoupon(each.subscription, 20));
    await s.refund();
    expect(await correct(s, "-10.00")).toMatchObject({
      reason: "not_correctable",
      detail: expect.stringContaining("discount"),
    });
  });

  test("never bills a credit note again", async () => {
    const s = await openInvoiced();
    const line = lastInvoice(s).lines.data.find(({ amount }) => amount === 6000)!;
    s.stripe.addCreditNote(lastInvoice(s), { amount: 2000, line: line.id });
    await s.late(1000);
    expect(await s.reviews()).toMatchObject([{ correction: { amount: "10.00" } }]);
  });

  test.each([
    { decision: "correct" },
    { decision: "correct", amount: "ten" },
    { decision: "accept", amount: "10" },
  ])("refuses %j", async (body) => {
    const s = await openInvoiced();
    await s.late(1000);
    expect(await decide(s, body)).toMatchObject({ status: 400 });
  });
});

test.each(["renewal", "correction"])(
  "a %s that is voided after five months gets a review",
  { tags: ["slow"] },
  async (voided) => {
    const s = await openInvoiced((each) => voided === "renewal" && each.decline());
    if (voided === "correction") {
      await s.late(1000);
      await correct(s, "10.00");
      s.decline();
      await s.renew();
    }
    const unpaid = lastInvoice(s);
    s.stripe.declining.clear();
    for (let month = 0; month < 5; month += 1) await s.renew();
    s.stripe.voidInvoice(unpaid);
    await s.deliver();
    expect(await s.reviews()).toMatchObject([
      { kind: "stripe_invoice_differs", correction: { amount: voided === "renewal" ? "60.00" : "10.00" } },
    ]);
  },
);

describe("late usage", () => {
  test("that is invoiced by hand resolves its review, and cannot be carried over", async () => {
    const s = await openInvoiced();
    await s.late(1000);
    const [{ id }] = await s.reviews();
    s.decline();
    s.invoiceByHand(1000);
    await s.deliver();
    expect([await s.kinds(), await s.statement()]).toMatchObject([[], matchingInvoiceFields("70.00")]);
    expect(await decide(s, { decision: "carry_over" }, id)).toMatchObject({ code: "review_conflict" });
    s.stripe.voidInvoice(lastInvoice(s));
    await s.deliver();
    expect(await s.kinds()).toEqual(["stripe_invoice_differs"]);
  });

  test("cannot be carried over while an item made by hand is pending", async () => {
    const s = await openInvoiced();
    await s.late(1000);
    s.invoiceByHand(1000, false);
    await s.checkAgain();
    expect(await decide(s, { decision: "carry_over" })).toMatchObject({ reason: "not_correctable" });
  });

  test("needs no review until the cycle's total shortfall reaches the minimum payment", async () => {
    const s = await openInvoiced();
    const totals = async () => await s.backend.readAll("waivedTotals");
    for (const [units, amount] of [
      [3, "0.03"],
      [46, "0.49"],
    ] as const) {
      await s.late(units);
      expect(await s.statement()).toMatchObject({ invoicing: { status: "accepted", waivedAmount: amount } });
      expect(await totals()).toMatchObject([{ month: "2026-10", amount, cycleCount: 1 }]);
    }
    await s.operator("POST /ops/reconcile", {});
    expect(await s.backend.readAll("reviews")).toEqual([]);
    await s.late(1);
    expect([await s.reviews(), await totals()]).toMatchObject([[{ correction: { amount: "0.50" } }], []]);
  });

  test("of two features counts together", { tags: ["slow"] }, async () => {
    const s = await openSubscriber(async (shop) => {
      await shop.ok(
        shop.operator("PATCH /plans/pro", { limits: { images: null }, prices: { images: "0.3" } }),
      );
      await shop.ok(shop.operator("POST /plans/pro/stripe-sync"));
      return shop.stripe.complete(
        (
          await shop.ok(
            shop.service("POST /customers/acme/checkout-sessions", {
              plan: "pro",
              successUrl: "https://shop.test/",
            }),
          )
        ).id,
      );
    });
    await s.use(1000);
    const atMs = (await s.renew()).cycle.endMs - 1000;
    await s.use(30, { atMs });
    expect(await s.kinds()).toEqual([]);
    await s.use(1, { atMs, feature: "images" });
    await s.checkAgain();
    for (const { id } of await s.reviews())
      expect(await correct(s, "0.30", id)).toMatchObject({ status: 200 });
    expect([sentAmounts(s), await s.kinds()]).toEqual([[30, 30], []]);
  });

  test("a refund of any size is credited", async () => {
    const s = await openInvoiced((each) => each.use(3, { key: "small" }));
    await s.acme.own("POST /usage/refunds", { eventKey: "small" });
    await s.report();
    await s.checkAgain();
    await s.deliver();
    expect([sentAmounts(s), await s.kinds()]).toEqual([[-3], []]);
  });

  test.each([
    [1049, []],
    [1050, ["stripe_usage_discarded"]],
  ])("a cancellation after %i tokens opens %j", async (units, kinds) => {
    const s = await openSubscriber();
    await s.use(units);
    s.stripe.cancel(s.subscription);
    await s.deliver();
    await s.days(40);
    expect(await s.kinds()).toEqual(kinds);
  });
});

test("a refund in the open cycle says what Stripe has received, and what later usage leaves is credited", async () => {
  const s = await openSubscriber();
  await s.use(1000);
  await s.use(849, { key: "sent" });
  await s.acme.use(100, { key: "unsent" });
  const refund = async (eventKey: string) => (await s.acme.own("POST /usage/refunds", { eventKey })).warnings;
  expect(await refund("unsent")).toBeUndefined();
  expect(await refund("sent")).toMatchObject([{ amount: "8.49" }]);
  await s.use(500);
  await s.renew();
  await s.report();
  await s.checkAgain();
  expect([sentAmounts(s), await s.kinds()]).toEqual([[-349], []]);
});

test("unsent usage at another price does not lower a refund's warning", async () => {
  const s = await openSubscriber();
  await s.edit("max", { included: { tokens: 1000 } });
  await s.use(1000);
  await s.use(1000, { key: "old" });
  await s.acme.change({ plan: "max" });
  await s.acme.use(1000);
  expect(await s.acme.own("POST /usage/refunds", { eventKey: "old" })).toMatchObject({
    warnings: [{ amount: "10.00" }],
  });
});
