import { expect, test } from "vitest";
import { updateSchedule } from "../../../lib/emulators/stripe/schedules.ts";
import { EXTRAS, openRenewing, type Renewing } from "./renewing-subscriber.ts";

/* The customer has 10 seats of Team at $10, and its period ends on December 1. Each coupon takes 50% off. */

type Step = (s: Renewing) => unknown;

const edit =
  (body: object): Step =>
  (s) =>
    s.ok(s.acme.edit(body));
const cancel: Step = (s) => s.ok(s.acme.cancel());
const move: Step = async (s) => {
  await s.reprice("team", { fee: { amount: "12", perSeat: true } });
  await s.ok(s.operator("POST /plans/team/move-subscribers"));
};

/** Adds a discount that ends this many seconds after the renewal. */
function addDiscount({ stripe, end }: Renewing, seconds: number): string {
  const id = stripe.addDiscount(50);
  stripe.discounts.at(-1)!.end = end + seconds;
  return id;
}
const coupons =
  (...ends: number[]): Step =>
  (s) =>
    s.stripe.update(s.subscription, { discounts: ends.map((seconds) => addDiscount(s, seconds)) });

async function run(steps: Step[]) {
  const s = await openRenewing();
  for (const step of steps) {
    await step(s);
    await s.deliver();
  }
  return s;
}

const [FOUR_SEATS, WEEK] = [edit({ seats: 4 }), 7 * 86_400];

test.each<[string, Step[], number]>([
  ["ends with the period, and fewer seats", [coupons(0), FOUR_SEATS], 40],
  ["ends within the period, and fewer seats", [coupons(-WEEK), FOUR_SEATS], 40],
  ["outlasts the period, and fewer seats", [coupons(1), FOUR_SEATS], 20],
  ["ends beside one that lasts, and fewer seats", [coupons(0, WEEK), FOUR_SEATS], 20],
  ["ends, and a downgrade", [coupons(0), edit({ plan: "lite" })], 60],
  ["ends, and a price move", [coupons(0), move], 120],
  ["ends, and a removed add-on", [edit({ addOns: EXTRAS }), coupons(0), edit({ addOns: { sso: 0 } })], 120],
  ["ends, and a change to a year", [coupons(0), edit({ plan: "yearly" })], 1000],
  ["ends, and a second decrease", [coupons(0), FOUR_SEATS, edit({ seats: 3 })], 30],
  ["ends, and a price move beside fewer seats", [coupons(0), FOUR_SEATS, move], 48],
  ["ends, and an upgrade beside fewer seats", [coupons(0), FOUR_SEATS, edit({ plan: "business" })], 120],
  ["ends, and a resumption", [coupons(0), FOUR_SEATS, cancel, edit({ resume: true })], 40],
  [
    "has ended between two decreases",
    [coupons(-WEEK), FOUR_SEATS, (s) => s.days(15), edit({ seats: 3 })],
    30,
  ],
  [
    "ends on one item, and fewer seats",
    [(s) => s.subscription.items.data[0]!.discounts.push(addDiscount(s, 0)), FOUR_SEATS],
    40,
  ],
])("a coupon that %s", async (_title, steps, dollars) => {
  const s = await run(steps);
  await s.renew();
  expect(s.stripe.invoices.find(({ created }) => created === s.end)?.total).toBe(dollars * 100);
  expect(await s.reviews()).toEqual([]);
});

test("a coupon still applies until its end beside a scheduled change", async () => {
  const s = await run([coupons(0), FOUR_SEATS, edit({ addOns: { sso: 1 } })]);
  // Half of $50, for 20 of 30 days.
  expect(s.charges()).toEqual([16.66]);
});

test("a lasting coupon that the seller removes from the next phase is not restored", async () => {
  const s = await run([coupons(0, WEEK), FOUR_SEATS]);
  const schedule = s.subscription.schedule!;
  const [current, next] = schedule.phases;
  updateSchedule(s.stripe, schedule, { phases: [current!, { ...next!, discounts: [] }] });
  await s.deliver();
  expect(await s.acme.edit({ seats: 3 })).toMatchObject({ code: "customer_conflict" });
});
