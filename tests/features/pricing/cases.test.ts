import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { END_MS, openShop, planWithTokenPrice, type Shop } from "./shop.ts";

/* Pro includes 1,000 units, then costs $0.01 each. Metered costs $0.05, Cheap $0.01 and Zero $0. Free has no price. */

const linked = { stripeCustomerId: "cus_acme" };
const cap = (per: string, units: number, fields: object = {}) => ({ key: "cap", per, units, ...fields });

type Case = [title: string, customer: object, steps: (shop: Shop) => Promise<unknown>, expected: object];

const acceptThen = (decision: string) => async (s: Shop) => {
  await s.nextCycle();
  await s.late(40);
  await s.decide("accept");
  await s.late(20);
  const { review } = await s.decide(decision);
  expect(review).toMatchObject({ late: { ledgerUnits: 60, acceptedUnits: 40, lateUnits: 20 } });
};

const CASES: Case[] = [
  // A unit's plan, its price and the balances that pay for it are all determined as of the same instant.
  [
    "an event from before a downgrade uses the included units of its time, also at Stripe",
    { plan: "pro", ...linked },
    async (s) => [await s.move("free"), await s.backdate(500)],
    { amount: "0", sent: 0, lines: [{ plan: "pro", units: 0, includedUnits: 500 }] },
  ],
  [
    "an event from before an unlinking spends a grant before Stripe bills it",
    { plan: "free", limits: { tokens: 1000 }, ...linked },
    async (s) => [await s.grant("g", 100), await s.change({ stripeCustomerId: null }), await s.backdate(60)],
    { sent: 0, lines: [{ units: 0, prepaidUnits: 60 }] },
  ],
  [
    "an event from before a link uses the free limit before a grant",
    { plan: "free", limits: { tokens: 1000 } },
    async (s) => [await s.grant("g", 100), await s.change(linked), await s.backdate(60)],
    { sent: 0, lines: [{ units: 60, prepaidUnits: 0 }] },
  ],
  [
    "an event from before an upgrade pays the price of its time",
    { plan: "metered" },
    async (s) => [await s.move("pro"), await s.backdate(500)],
    { amount: "25" },
  ],
  [
    "an enforced event is paid and priced by the terms of now, whatever its time",
    { plan: "free" },
    async (s) => [await s.change({ plan: "metered", ...linked }), await s.backdate(100, { enforce: true })],
    { amount: "5", sent: 100 },
  ],
  [
    "an event from before a plan's included units were raised uses the earlier amount",
    { plan: "pro" },
    async (s) => [await s.patch("pro", { included: { tokens: 5000 } }), await s.backdate(1200)],
    { amount: "2" },
  ],
  [
    "an event from before a customer's own included units were removed uses them",
    { plan: "metered", included: { tokens: 60 } },
    async (s) => [await s.change({ included: null }), await s.backdate(100)],
    { amount: "2" },
  ],
  [
    "an event keeps the terms of a plan that has been deleted",
    { plan: "pro" },
    async (s) => [await s.move("free"), await s.deletePlan("pro"), await s.backdate(1100)],
    { amount: "1" },
  ],
  [
    "a job uses the included units of the plan at its settlement",
    { plan: "metered" },
    async (s) => {
      const job = await s.hold(200);
      await s.move("pro");
      await s.settle(job, 200);
    },
    { amount: "0" },
  ],
  [
    "a job whose plan was removed is billed under that plan",
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      await s.move(null);
      await s.settle(job, 1200);
    },
    { amount: "2" },
  ],
  ...Object.entries({
    removal: (s: Shop) => s.move(null),
    "scheduled removal": (s: Shop) => s.change({ nextPlan: { plan: null, at: new Date(s.now() + 500) } }),
  }).map(([name, remove]): Case => [
    `a job keeps its plan if the ${name} is dated before the job's start`,
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      s.setClockBack();
      await remove(s);
      await s.pass(2000);
      await s.settle(job, 1200);
    },
    { amount: "2" },
  ]),
  [
    "a job that starts after its plan's removal is not billed under that plan, even with an earlier time",
    { plan: "pro", limits: { tokens: 5000 } },
    async (s) => [
      await s.change({ plan: null, limits: { tokens: 5000 } }),
      s.setClockBack(),
      await s.settle(await s.hold(1200), 1200),
    ],
    { lines: [{ plan: null, units: 1200 }] },
  ],
  ...Object.entries({
    "a seat change": (s: Shop) => s.change({ seats: 3 }),
    "the plan's deletion": (s: Shop) => s.deletePlan("pro"),
  }).map(([name, follow]): Case => [
    `a job keeps its plan if an earlier-dated removal is followed by ${name}`,
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      s.setClockBack();
      await s.move(null);
      await s.pass(2000);
      await follow(s);
      await s.settle(job, 1200);
    },
    { amount: "2" },
  ]),
  [
    "a job keeps its plan if an earlier-dated removal restarts the cycle",
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      s.setClockBack();
      await s.change({ plan: null, restartCycle: true });
      await s.pass(2000);
      await s.settle(job, 1200);
      const { lines } = await s.acme("GET /usage/statement");
      expect(lines).toMatchObject([{ plan: "pro", units: 200, amount: "2" }]);
    },
    { lines: [] },
  ],
  [
    "a job keeps a plan edit from before its start despite an earlier-dated removal",
    { plan: "pro" },
    async (s) => {
      await s.patch("pro", { included: { tokens: 2000 } });
      const job = await s.hold(1200);
      s.setClockBack();
      await s.move(null);
      await s.pass(2000);
      await s.settle(job, 1200);
    },
    { amount: "0" },
  ],
  [
    "late usage keeps its job's plan after an earlier-dated removal",
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      s.setClockBack();
      await s.move(null);
      await s.pass(HOUR_MS);
      await s.settleLate(job, 1200);
    },
    { amount: "2" },
  ],
  ...[1000, 0].map((gapMs): Case => [
    `a job keeps its plan if the plan is deleted ${gapMs} ms after its removal`,
    { plan: "pro" },
    async (s) => {
      const job = await s.hold(1200);
      await s.pass(1000);
      await s.move(null);
      await s.pass(gapMs);
      await s.deletePlan("pro");
      await s.pass(2000);
      await s.settle(job, 1200);
    },
    { amount: "2" },
  ]),
  [
    "a grant pays for usage from before its expiry",
    { plan: "metered" },
    async (s) => {
      await s.grant("g", 1000, HOUR_MS);
      await s.pass(HOUR_MS + MINUTE_MS);
      await s.use(100, { atMs: s.now() - 5 * MINUTE_MS });
    },
    { amount: "0", lines: [{ prepaidUnits: 100 }] },
  ],
  [
    "a customer's own key cannot reach an expired grant",
    { plan: "metered" },
    async (s) => {
      await s.grant("g", 1000, HOUR_MS);
      await s.pass(HOUR_MS + MINUTE_MS);
      await s.ownEvent(100, { atMs: s.now() - 5 * MINUTE_MS });
    },
    { amount: "5" },
  ],
  [
    "a revoked grant pays for no new event",
    { plan: "metered" },
    async (s) => [
      await s.grant("g", 1000),
      await s.pass(HOUR_MS),
      await s.revoke("g"),
      await s.backdate(100),
    ],
    { amount: "5" },
  ],
  [
    "an event from the last cycle counts in that cycle's cap window",
    { plan: "free", caps: [cap("cycle", 300)] },
    async (s) => [await s.nextCycle(), await s.late(300)],
    { freeUnits: 300, reviews: 0 },
  ],
  [
    "a backdated event counts in the hourly window of its time, or in none",
    { plan: "free", caps: [cap("5h", 300)] },
    async (s) => {
      await s.backdate(7);
      await s.use(20, { atMs: s.now() - 1000 });
      await s.pass(HOUR_MS);
      await s.backdate(30);
      await s.use(100, { atMs: s.now() - HOUR_MS - MINUTE_MS });
    },
    { freeUnits: 250, usedUnits: 157 },
  ],
  [
    "yesterday's plan window decides whether a grant pays for yesterday's event",
    { plan: "free", limits: { tokens: 1000 }, caps: [cap("day", 100, { counts: "plan" })] },
    async (s) => {
      await s.grant("g", 500);
      await s.use(100);
      await s.pass(DAY_MS);
      await s.use(40, { atMs: s.now() - DAY_MS });
    },
    { prepaidUnits: 460, caps: [{ usedUnits: 0 }] },
  ],

  // A hold only reserves capacity. Settlement decides which source pays.
  [
    "a job uses a grant that another job only holds",
    { plan: "metered" },
    async (s) => {
      await s.grant("g", 16_000);
      const [first, second] = [await s.hold(16_000), await s.hold(16_000)];
      await s.settle(second, 100);
      await s.settle(first, 100);
    },
    { amount: "0", prepaidUnits: 15_800 },
  ],
  [
    "an event uses a grant that a job only holds",
    { plan: "metered" },
    async (s) => {
      await s.grant("g", 1000);
      const job = await s.hold(1000);
      await s.use(100, { enforce: true });
      await s.settle(job, 0);
    },
    { amount: "0", prepaidUnits: 900 },
  ],
  [
    "a job whose grant another job spent keeps its room in the limit, also after the grant expires",
    { plan: "metered", limits: { tokens: 100 } },
    async (s) => {
      await s.grant("g", 100, 30_000);
      const [first, second] = [await s.hold(100), await s.hold(100)];
      await s.settle(second, 100);
      const before = await s.event(1, { enforce: true });
      await s.pass(MINUTE_MS);
      expect([before, await s.event(1, { enforce: true })]).toMatchObject(
        [0, 1].map(() => ({ refusal: { code: "held_by_running_jobs" } })),
      );
      await s.settle(first, 100);
    },
    { amount: "5", usedUnits: 100, overCapUnits: 0 },
  ],
  [
    "a job falls short if another job spent its grant and the other grant has expired",
    { plan: "metered", limits: { tokens: 0 } },
    async (s) => {
      await s.grant("sooner", 100, 20_000);
      await s.grant("later", 100, 30_000);
      const [first, second] = [await s.hold(100), await s.hold(100)];
      await s.settle(second, 60);
      await s.pass(MINUTE_MS);
      expect(await s.settle(first, 100)).toMatchObject({ usedUnits: 40, overCapUnits: 60 });
    },
    { amount: "0", usedUnits: 0, overCapUnits: 60 },
  ],
  [
    "each lapsed unit of a grant covers one unit of shortfall",
    { plan: "free", limits: { tokens: 300 } },
    async (s) => {
      await s.grant("g", 100, 30_000);
      const jobs = [await s.hold(100), await s.hold(100), await s.hold(100)];
      await s.pass(MINUTE_MS);
      await s.use(300);
      for (const job of jobs) await s.settle(job, 100);
    },
    { usedUnits: 500, overCapUnits: 100 },
  ],
  ...[20_000, undefined].map((lastsMs): Case => [
    `${lastsMs ? "an expired" : "a revoked"} grant covers a shortfall in the sweep that releases its excess hold`,
    { plan: "free", limits: { tokens: 100 } },
    async (s) => {
      await s.grant("g", 100, lastsMs);
      const job = await s.hold(100, { leaseMs: 61_000 });
      await s.acme(`POST /jobs/${job.id}/charge`, { step: 1, units: 100, fence: 1 });
      await s.hold(100, { leaseMs: 60_000 });
      await s.use(150);
      if (!lastsMs) await s.revoke("g");
      await s.pass(10 * MINUTE_MS);
    },
    { usedUnits: 150, overCapUnits: 50 },
  ]),
  [
    "a job takes at most what it held of a revoked grant",
    { plan: "metered", included: { tokens: 50 } },
    async (s) => {
      await s.grant("g", 1000);
      const job = await s.hold(150);
      await s.use(50);
      await s.revoke("g");
      await s.settle(job, 150);
    },
    { amount: "2.5", lines: [{ units: 50, includedUnits: 50, prepaidUnits: 100 }] },
  ],
  [
    "lowering a limit does not make held usage free, even if a grant lapses",
    { plan: "metered", limits: { tokens: 100 } },
    async (s) => {
      const job = await s.hold(100);
      await s.grant("g", 500);
      await s.revoke("g");
      await s.change({ limits: { tokens: 0 } });
      await s.settle(job, 100);
    },
    { amount: "5", overCapUnits: 0 },
  ],
  [
    "an unenforced event that spends a held grant does not make the job free",
    { plan: "metered", limits: { tokens: 0 } },
    async (s) => {
      await s.grant("g", 100);
      const job = await s.hold(100);
      await s.use(100);
      await s.settle(job, 100);
    },
    { amount: "5", overCapUnits: 0 },
  ],
  [
    "settlement uses a grant once the plan's window is spent",
    { plan: "free", limits: { tokens: 1000 }, caps: [cap("day", 100, { counts: "plan" })] },
    async (s) => {
      await s.grant("g", 100);
      const [first, second] = [await s.hold(100), await s.hold(100)];
      await s.settle(second, 70);
      await s.settle(first, 100);
    },
    { usedUnits: 100, prepaidUnits: 30, caps: [{ usedUnits: 100 }] },
  ],

  // A correction refunds only the money that was actually charged.
  [
    "refunding written-off usage returns no money and sends no correction",
    { plan: "metered" },
    async (s) => {
      await s.nextCycle();
      const key = await s.late(100);
      await s.backend().advanceMs(2 * MINUTE_MS);
      await s.decide("write_off");
      await s.backend().advanceMs(2 * MINUTE_MS);
      await s.refund(key);
      await s.backend().advanceMs(2 * MINUTE_MS);
    },
    { amount: "0", revision: 2, reviews: 0 },
  ],
  [
    "refunding billed usage returns its money, although later usage was written off",
    { plan: "metered" },
    async (s) => {
      const key = await s.use(40);
      await s.nextCycle();
      await s.late(100);
      await s.decide("write_off");
      await s.refund(key);
    },
    { amount: "0", reviews: 1, lines: [{ units: 0, correctionUnits: -100 }] },
  ],
  [
    "refunding carried usage credits the cycle that billed it",
    { plan: "metered" },
    async (s) => {
      await s.use(10);
      await s.nextCycle();
      await s.use(20);
      const key = await s.late(100);
      await s.decide("carry_over");
      await s.refund(key);
    },
    { amount: "0.5", nextAmount: "1", reviews: 0 },
  ],
  [
    "a refund cannot be carried over to another price",
    { plan: "metered" },
    async (s) => {
      const key = await s.use(100);
      await s.nextCycle();
      await s.move("cheap");
      await s.use(200);
      await s.refund(key);
      expect(await s.decide("carry_over")).toMatchObject({ status: 409, reason: "price_differs" });
      await s.decide("accept");
    },
    { amount: "0", nextAmount: "2", reviews: 0 },
  ],
  [
    "a write-off at Stripe leaves the plan that its units were under",
    { plan: "metered", ...linked },
    async (s) => {
      await s.use(100);
      await s.move("cheap");
      await s.nextCycle();
      await s.decide("write_off");
    },
    { amount: "0", sent: 0 },
  ],
  [
    "a write-off at Stripe takes only the unsent units of each plan",
    { plan: "metered", ...linked },
    async (s) => {
      await s.use(100);
      await s.pass(MINUTE_MS);
      await s.move("cheap");
      const sent = await s.use(200);
      await s.report();
      const unsent = await s.backdate(30);
      await s.use(7);
      await s.nextCycle();
      await s.decide("write_off");
      expect(await s.result()).toMatchObject({ amount: "7", sent: 300 });
      await s.refund(unsent);
      expect(await s.result()).toMatchObject({ amount: "7", reviews: 0 });
      await s.refund(sent);
    },
    { amount: "5", reviews: 1 },
  ],
  [
    "at Stripe, usage at one price does not absorb a refund at another",
    { plan: "metered", ...linked },
    async (s) => {
      const key = await s.use(100);
      await s.pass(MINUTE_MS);
      await s.move("cheap");
      await s.refund(key);
      await s.use(100);
      await s.pass(MINUTE_MS);
      await s.nextCycle();
    },
    { amount: "1", sent: 200, reviews: 1 },
  ],
  [
    "refunding a job includes the usage that arrived after its lease",
    { plan: "metered" },
    async (s) => {
      const job = await s.hold(100);
      await s.acme(`POST /jobs/${job.id}/charge`, { step: 1, units: 10, fence: 1 });
      await s.pass(HOUR_MS);
      await s.settleLate(job, 80);
      for (const replayed of [false, true]) {
        const refund = await s.acme("POST /usage/refunds", { jobId: job.id });
        expect(refund).toMatchObject({ refund: { refundedUnits: 80 }, replayed });
      }
    },
    { amount: "0", usedUnits: 0 },
  ],

  // Edits to a plan.
  [
    "a new price applies to the open cycle, and not to a closed one",
    { plan: "cheap" },
    async (s) => {
      await s.use(100);
      await s.put("cheap", planWithTokenPrice("0.02"));
      await s.nextCycle();
      await s.use(100);
      await s.put("cheap", planWithTokenPrice("0.10"));
    },
    { amount: "2", nextAmount: "10" },
  ],
  [
    "a customer that left a plan keeps its price",
    { plan: "cheap" },
    async (s) => [await s.use(100), await s.move("free"), await s.put("cheap", planWithTokenPrice("0.10"))],
    { amount: "1" },
  ],
  [
    "a customer that returns to a plan pays the new price only from then",
    { plan: "cheap" },
    async (s) => {
      await s.use(100);
      await s.move(null);
      await s.put("cheap", planWithTokenPrice("0.10"));
      await s.move("cheap");
      await s.use(10);
    },
    { amount: "2" },
  ],
  [
    "a later edit to another feature's price leaves that earlier usage alone",
    { plan: "cheap" },
    async (s) => {
      await s.use(100);
      await s.move(null);
      await s.put("cheap", planWithTokenPrice("0.10"));
      await s.move("cheap");
      await s.patch("cheap", { prices: { images: "1" } });
    },
    { amount: "1" },
  ],
  [
    "a deleted customer keeps its price",
    { plan: "cheap" },
    async (s) => {
      await s.use(100);
      await s.service("DELETE /customers/acme");
      await s.put("cheap", planWithTokenPrice("0.10"));
    },
    { amount: "1" },
  ],
  [
    "an unlinked customer keeps the price of what was sent to Stripe",
    { plan: "cheap", ...linked },
    async (s) => {
      await s.use(100);
      await s.pass(MINUTE_MS);
      await s.change({ stripeCustomerId: null });
      await s.put("cheap", planWithTokenPrice("0.10"));
    },
    { amount: "1", sent: 100 },
  ],
  [
    "removing a price keeps the amount so far, and warns",
    { plan: "metered" },
    async (s) => {
      await s.use(100);
      const { warnings } = await s.put("metered", { limits: { tokens: 1e6 }, prices: {} });
      expect(warnings).toMatchObject([{ code: "price_removed", feature: "tokens" }]);
      await s.use(7);
    },
    {
      amount: "5",
      lines: [
        { units: 100, unitPrice: "0.05" },
        { units: 7, unitPrice: null },
      ],
    },
  ],
  [
    "usage with an unknown price leaves no total, even beside free usage on the same plan",
    { plan: "free" },
    async (s) => {
      await s.use(10);
      await s.move("cheap");
      await s.use(100);
      await s.patch("free", { currency: "USD", prices: { images: "1" } });
      await s.move("free");
      await s.use(5);
    },
    { amount: null },
  ],
  [
    "a partial edit keeps the price",
    { plan: "metered" },
    async (s) => {
      expect(await s.patch("metered", { name: "Pay as you go" })).toMatchObject({ warnings: [] });
      await s.use(100);
    },
    { amount: "5" },
  ],
  [
    "a first price without included units applies to the open cycle",
    { plan: "free" },
    async (s) => [await s.use(800), await s.put("free", planWithTokenPrice("0.01"))],
    { amount: "8" },
  ],
  [
    "usage from before a first price with included units stays free",
    { plan: "free" },
    async (s) => [
      await s.use(800),
      await s.put("free", { ...planWithTokenPrice("0.01"), included: { tokens: 1000 } }),
    ],
    { amount: "0" },
  ],
  [
    "that usage stays on its own line through later usage and prices",
    { plan: "free" },
    async (s) => {
      const key = await s.use(300);
      await s.use(500);
      await s.put("free", { ...planWithTokenPrice("0.01"), included: { tokens: 1000 } });
      await s.use(1100);
      await s.backdate(5);
      await s.put("free", planWithTokenPrice("0.02"));
      await s.refund(key);
    },
    {
      amount: "2",
      lines: [
        { units: 505, unitPrice: "0" },
        { units: 100, includedUnits: 1000 },
      ],
    },
  ],
  [
    "usage at a price of 0 is not sent to Stripe, and usage without a price is",
    { plan: "metered", ...linked },
    async (s) => [await s.move("zero"), await s.use(10_000), await s.move("free"), await s.use(7)],
    { amount: "0", sent: 7 },
  ],
  [
    "restoring a price that was removed prices the usage in between",
    { plan: "pro", ...linked },
    async (s) => {
      await s.use(1000);
      await s.put("pro", { limits: { tokens: null } });
      await s.use(5000);
      await s.put("pro", planWithTokenPrice("0.01"));
    },
    { amount: "50", sent: 5000 },
  ],
  [
    "usage from before a first price stays free if the customer was away for that edit",
    { plan: "free" },
    async (s) => {
      await s.use(800);
      await s.move("cheap");
      await s.put("free", { ...planWithTokenPrice("0.01"), included: { tokens: 1000 } });
      await s.move("free");
      await s.put("free", planWithTokenPrice("0.02"));
    },
    { amount: "0" },
  ],
  [
    "a plan with the key of a deleted one has a first price of its own",
    { plan: "free" },
    async (s) => {
      await s.operator("DELETE /plans/metered");
      await s.put("metered", { limits: { tokens: null } });
      await s.move("metered");
      await s.use(800);
      await s.put("metered", { ...planWithTokenPrice("0.01"), included: { tokens: 1000 } });
    },
    { amount: "0" },
  ],
  [
    "raising a price of 0 and adding included units leaves earlier usage free",
    { plan: "zero" },
    async (s) => [
      await s.use(800),
      await s.put("zero", { ...planWithTokenPrice("0.01"), included: { tokens: 1000 } }),
    ],
    { amount: "0" },
  ],
  [
    "raising a price of 0 does not reprice usage that was kept from Stripe",
    { plan: "zero", ...linked },
    async (s) => [await s.use(800), await s.put("zero", planWithTokenPrice("0.01")), await s.use(100)],
    { amount: "1", sent: 100 },
  ],
  [
    "a price edit does not reprice a carried refund",
    { plan: "metered" },
    async (s) => {
      const key = await s.use(100);
      await s.nextCycle();
      await s.use(100);
      await s.refund(key);
      await s.decide("carry_over");
      await s.put("metered", planWithTokenPrice("0.5"));
    },
    { amount: "5", nextAmount: "45" },
  ],
  [
    "usage imported into the first cycle has the plan as it was when the customer was created",
    { plan: "free" },
    async (s) => {
      await s.put("zero", planWithTokenPrice("0.05"));
      await s.pass(HOUR_MS);
      await s.service("PUT /customers/late", { plan: "zero", cycleAnchor: "2026-10-01" });
      await s.as("late")("POST /usage/events", {
        events: [{ key: "k", units: 100, atMs: Date.UTC(2026, 9, 5) }],
      });
      expect(await s.as("late")("GET /usage/statement")).toMatchObject({ amount: "5" });
    },
    { amount: null },
  ],
  [
    "hundreds of price edits in a cycle stay within the read limit",
    { plan: "metered", ...linked },
    async (s) => {
      for (let edit = 1; edit <= 260; edit += 1)
        await s.patch("metered", { prices: { images: `${edit}` } }).then(() => s.use(1));
    },
    { amount: "13", sent: 260 },
  ],

  // Limits and reviews.
  [
    "usage that absorbed a refund at Stripe was billed, so its own refund returns money",
    { plan: "metered", ...linked },
    async (s) => {
      const first = await s.use(100);
      await s.pass(MINUTE_MS);
      await s.refund(first);
      const second = await s.use(100);
      await s.pass(MINUTE_MS);
      await s.nextCycle();
      await s.late(50);
      await s.decide("write_off");
      await s.refund(second);
    },
    { amount: "0", reviews: 1 },
  ],
  [
    "a refund and late usage at different prices do not cancel out at Stripe",
    { plan: "metered", ...linked },
    async (s) => {
      const key = await s.use(100);
      await s.pass(MINUTE_MS);
      await s.move("cheap");
      await s.nextCycle();
      await s.refund(key);
      await s.late(100);
      await s.decide("write_off");
    },
    { amount: "0", reviews: 1 },
  ],
  [
    "late usage that costs nothing does not reopen an accepted review",
    { plan: "free" },
    async (s) => {
      const atMs = s.now() - MINUTE_MS;
      await s.move("metered");
      await s.nextCycle();
      await s.late(100);
      await s.decide("accept");
      await s.use(5, { atMs });
    },
    { amount: "5", reviews: 0 },
  ],
  [
    "a refund of free usage does not hide new late usage behind an accepted review",
    { plan: "free" },
    async (s) => {
      const key = await s.use(50);
      await s.move("metered");
      await s.nextCycle();
      await s.late(100);
      await s.decide("accept");
      await s.refund(key);
      await s.late(50);
    },
    { amount: "7.5", reviews: 1 },
  ],
  [
    "a write-off leaves an accepted difference",
    { plan: "metered" },
    acceptThen("write_off"),
    { amount: "2", reviews: 0 },
  ],
  [
    "a carry-over leaves an accepted difference",
    { plan: "metered" },
    acceptThen("carry_over"),
    { amount: "2", nextAmount: "1", reviews: 0 },
  ],
  [
    "a carry-over leaves an accepted difference at Stripe",
    { plan: "metered", ...linked },
    acceptThen("carry_over"),
    { amount: "2", nextAmount: "1", sent: 20, reviews: 0 },
  ],
  [
    "a write-off leaves a difference that version 0.2 accepted",
    { plan: "metered" },
    async (s) => {
      await s.nextCycle();
      await s.late(40);
      await s.decide("accept");
      await s.use(1);
      // Version 0.2 stored only the review, without an acceptance record on the closed meter. To simulate that, move
      // the record to the open meter.
      const [acceptance] = await s.backend().readAll("reportSnapshots");
      const meters = await s.backend().readAll("meters");
      await s.backend().patchRow(acceptance!._id, { meterId: meters.at(-1)!._id });
      await s.late(20);
      await s.decide("write_off");
    },
    { amount: "2", reviews: 0 },
  ],
  [
    "a carried credit can exceed the cycle's usage after another refund",
    { plan: "metered" },
    async (s) => {
      const first = await s.use(40);
      await s.nextCycle();
      const second = await s.use(100);
      await s.refund(first);
      await s.decide("carry_over");
      await s.refund(second);
      for (const waitMs of [MINUTE_MS, 31 * DAY_MS]) {
        await s.pass(waitMs);
        expect(await s.operator("POST /ops/reconcile")).toMatchObject({ counts: { errors: 0 } });
      }
    },
    { amount: "2", nextAmount: "-2", reviews: 0 },
  ],
  [
    "a refund of accepted usage is not taken from a later write-off",
    { plan: "metered" },
    async (s) => {
      await s.nextCycle();
      const key = await s.late(40);
      await s.decide("accept");
      await s.late(20);
      await s.decide("write_off");
      await s.refund(key);
    },
    { amount: "0", reviews: 1 },
  ],
  [
    "a refund of accepted usage can be credited in the next cycle",
    { plan: "metered" },
    async (s) => {
      await s.nextCycle();
      const key = await s.late(40);
      await s.decide("accept");
      await s.use(100);
      await s.refund(key);
      await s.decide("carry_over");
    },
    { nextAmount: "3", reviews: 0 },
  ],
  [
    "a refund and late usage of the same size at different prices open a review",
    { plan: "metered" },
    async (s) => {
      const key = await s.use(100);
      await s.move("cheap");
      await s.nextCycle();
      await s.refund(key);
      await s.late(100);
    },
    { amount: "1", reviews: 1 },
  ],
  [
    "an invalid feature in a batch does not change who pays for its other events",
    { plan: "free", limits: { tokens: 1000 }, ...linked },
    async (s) => {
      await s.grant("g", 500);
      const events = ["tokens", "row tokens"].map((feature) => ({ key: feature, feature, units: 100 }));
      await s.acme("POST /usage/events", { events });
    },
    { prepaidUnits: 400, sent: 0 },
  ],
  [
    "500 events for 500 members are recorded under eight member caps",
    {
      plan: "metered",
      caps: ["day", "week", "cycle", "5h"].map((per) => cap(per, 9, { key: `c${per}`, by: "m" })),
    },
    async (s) => {
      await s.patch("metered", { caps: [1, 2, 3, 4].map((n) => cap(`${n}h`, 9, { key: `p${n}`, by: "m" })) });
      const events = Array.from({ length: 500 }, (_, m) => ({
        key: `m${m}`,
        units: 2,
        metadata: { m: `${m}` },
      }));
      const { results } = await s.acme("POST /usage/events", { events });
      expect(results).toEqual(events.map(() => ({ status: "recorded" })));
    },
    { amount: "50" },
  ],
  [
    "a paused customer's enforced event is refused, and an unenforced one is recorded",
    { plan: "metered", jobsPerMinute: 0 },
    async (s) => {
      expect(await s.event(100, { enforce: true })).toMatchObject({ refusal: { code: "rate_limited" } });
      await s.use(20);
    },
    { amount: "1" },
  ],
  [
    "without a provider, usage just before the cycle's end needs no review",
    { plan: "metered" },
    async (s) => [await s.pass(END_MS - 2500 - s.now()), await s.use(100), await s.nextCycle()],
    { amount: "5", reviews: 0, lines: [{ reconciliation: "kept_here" }] },
  ],
  ...["free", "zero"].map((plan): Case => [
    `without a provider, late usage on the ${plan} plan needs no review`,
    { plan },
    async (s) => [await s.use(10), await s.nextCycle(), await s.late(100)],
    { reviews: 0, lines: [{ units: 110, reconciliation: "kept_here" }] },
  ]),
];

test.each(CASES)("%s", async (_title, customer, steps, expected) => {
  const shop = await openShop(customer);
  await steps(shop);
  expect(await shop.result()).toMatchObject(expected);
});

test("an enforced event leaves room for a job whose expired grant an earlier event of its batch has spent", async () => {
  const shop = await openShop({ plan: "metered", limits: { tokens: 0 } });
  await shop.grant("expiring", 1000, MINUTE_MS);
  await shop.grant("lasting", 1000);
  await shop.acme("POST /jobs", { key: "held", units: 1000, keepForMs: HOUR_MS });
  const atMs = shop.now();
  await shop.pass(2 * MINUTE_MS);
  const events = [
    { key: "late", units: 600, atMs },
    { key: "over", units: 401, enforce: true },
    { key: "fits", units: 400, enforce: true },
  ];
  expect(await shop.acme("POST /usage/events", { events })).toMatchObject({
    results: [{ status: "recorded" }, { status: "refused" }, { status: "recorded" }],
  });
});

test("deleting a customer erases the member names in its earlier caps", async () => {
  const shop = await openShop({ caps: [cap("day", 1, { by: "m", overrides: { ann: 2 } })] });
  const names = async () => JSON.stringify(await shop.backend().readAll("earlierTerms")).includes('"ann"');
  await shop.change({ caps: null });
  expect(await names()).toBe(true);
  await shop.service("DELETE /customers/acme");
  await shop.pass(MINUTE_MS);
  expect(await names()).toBe(false);
});

test("a write-off in a meter from version 0.2 is removed from the plan that its unsent units were recorded under", async () => {
  const shop = await openShop({ plan: "metered", ...linked });
  await shop.use(40);
  await shop.pass(MINUTE_MS);
  await shop.use(100);
  await shop.move("cheap");
  await shop.backend().mutation("testLedger:storeAsOlder", { accountId: shop.accountId });
  await shop.nextCycle();
  await shop.decide("write_off");
  expect(await shop.result()).toMatchObject({ amount: "2", sent: 40, reviews: 0 });
});
