import { expect, test } from "vitest";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openAddOnSubscriber } from "./add-on-subscriber.ts";
import { openSubscriber, type Subscriber } from "./subscriber.ts";

type Step = (shop: Subscriber) => unknown;
const change =
  (body: object): Step =>
  (shop) =>
    shop.ok(shop.acme.change({ plan: "team", ...body }));
const [move, keep] = [change({ prices: "current" }), change({ prices: "keep" })];
const cancel: Step = (shop) => shop.acme.cancel();
const decline: Step = (shop) => shop.decline();
const recover: Step = (shop) => shop.stripe.recover(shop.subscription);

/** Five seats cost $10 each, and the plan now lists $300. */
async function openAfterRise() {
  const shop = await openSubscriber("team", { seats: 5 });
  await shop.edit("team", { fee: { amount: "300", perSeat: true } });
  return shop;
}

async function scheduledPrices({ backend, acme }: Pick<Subscriber, "backend" | "acme">) {
  const args = { ...dashboardHelpers(backend).keys, accountId: acme.accountId };
  return (await backend.query<{ scheduledPrices?: object }>("dashboard/customer:details", args))
    .scheduledPrices;
}

test.each<[string, Step[], number]>([
  ["a move", [move, keep], 50],
  ["a move, with a repeated request", [move, keep, keep], 50],
  ["no move", [keep], 50],
  ["no move, beside fewer seats", [change({ seats: 4 }), keep], 40],
  ["a move beside fewer seats", [move, change({ seats: 4 }), keep], 40],
  ["a move after an added seat", [move, change({ seats: 6 }), keep], 60],
  ["a move during an unpaid increase", [move, decline, change({ seats: 6 }), keep, recover], 60],
  ["a move during a cancellation that is undone", [move, cancel, keep, change({})], 50],
  [
    "a move and fewer seats during a cancellation",
    [move, change({ seats: 4 }), cancel, keep, change({})],
    40,
  ],
  [
    "a move during a downgrade that is undone",
    [move, change({ plan: "pro" }), keep, change({ seats: 5 })],
    50,
  ],
  ["a move during a downgrade", [move, change({ plan: "pro" }), keep], 20],
  ["a move during a cancellation", [move, cancel, keep], 0],
  ["a move that is then made again", [move, keep, move], 1500],
])("keeping the prices after %s", async (_, steps, renewal) => {
  const shop = await openAfterRise();
  for (const step of steps) await step(shop);
  await shop.deliver();
  const count = shop.stripe.invoices.length;
  await shop.renew();
  const invoiced = shop.stripe.invoices.slice(count).reduce((sum, { total }) => sum + total, 0);
  expect([invoiced / 100, await shop.kinds()]).toEqual([renewal, []]);
});

test.for([1, 2, 3])(
  "fewer seats stay scheduled if Stripe fails from write %i of the request on",
  async (first) => {
    const shop = await openAfterRise();
    for (const step of [move, change({ seats: 2 })]) await step(shop);
    let writes = 0;
    shop.stripe.fault = (_, method) => (method === "POST" && ++writes >= first ? "503" : null);
    await shop.acme.change({ plan: "team", prices: "keep" });
    shop.stripe.fault = () => null;
    await keep(shop);
    await shop.renew();
    expect(shop.stripe.invoices.at(-1)!.total).toBe(2000);
  },
);

test("a quote does not show the prices of a move that was canceled during a downgrade", async () => {
  const shop = await openAfterRise();
  for (const step of [move, change({ plan: "pro" }), keep]) await step(shop);
  const { quote } = await shop.acme.change({ plan: "team", seats: 4, dryRun: true });
  expect(Number(quote.monthlyAmount)).toBe(40);
});

test("keeping the prices keeps a scheduled decrease of add-ons", { tags: ["slow"] }, async () => {
  const s = await openAddOnSubscriber({ addOns: { sso: 1, premium: 2 } });
  await s.ok(s.operator("PATCH /plans/base", { fee: { amount: "999" } }));
  await s.ok(s.operator("POST /plans/base/stripe-sync"));
  for (const body of [{ addOns: { premium: 1 } }, { prices: "current" }]) await s.change(body);
  expect(await scheduledPrices(s)).toMatchObject({
    addOns: { premium: 1 },
    prices: { fee: { amount: "999" }, addOnFees: { premium: { amount: "39" } } },
  });
  await s.change({ prices: "keep" });
  expect(await scheduledPrices(s)).toBeUndefined();
  await s.days(32);
  expect(s.stripe.invoices.at(-1)!.total).toBe((199 + 39) * 100);
});

test("a trial has no price move to cancel", async () => {
  const { acme } = await openSubscriber("pro", { trialDays: 14 });
  expect(await acme.change({ plan: "pro", prices: "keep" })).toMatchObject({ code: "customer_conflict" });
});

test.each<[string, Step[], number | undefined]>([
  ["no move", [], undefined],
  ["fewer seats", [change({ seats: 4 })], undefined],
  ["a move", [move], 5],
  ["a move and fewer seats", [move, change({ seats: 4 })], 4],
  ["a move and a downgrade", [move, change({ plan: "pro" })], undefined],
  ["a move that has taken effect", [move, (shop) => shop.renew()], undefined],
])("the customer page's next prices after %s", async (_, steps, seats) => {
  const shop = await openAfterRise();
  for (const step of steps) await step(shop);
  const atMs = (await shop.acme.get()).subscription.periodEndMs;
  const expected = {
    atMs,
    seats,
    prices: expect.objectContaining({ fee: { amount: "300", perSeat: true } }),
  };
  expect(await scheduledPrices(shop)).toEqual(seats && expected);
});
