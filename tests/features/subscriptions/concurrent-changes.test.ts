import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { type AddOnSubscriber, openAddOnSubscriber } from "./add-on-subscriber.ts";

const team = (seats: number, addOns?: object) => ({ plan: "team", seats, addOns });

test.each([
  ["seats", team(5), team(2)],
  ["counts", team(1, { domain: 5 }), team(1, { domain: 2 })],
  ["kinds of add-on", team(1, { domain: 2 }), team(1, { sso: 1 })],
  ["a change and a cancellation", team(5), null],
])("only one of two concurrent requests runs: %s", async (_name, first, second) => {
  const s = await openAddOnSubscriber(team(1));
  await s.toDay(15);
  const send = () => (second ? s.acme.change(second) : s.acme.cancel());
  const results = await Promise.all([s.acme.change(first), send()]);
  expect(results.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([200, 429]);
  expect(s.invoiced().filter((total) => total < 0)).toEqual([]);
  expect((await s.acme.cancel()).status).toBe(200);
});

test("a change that crashed blocks the next one for two minutes", async () => {
  const s = await openAddOnSubscriber(team(1));
  let crash: string | undefined;
  s.stripe.delay = async (method) => {
    if (method === "POST") crash ??= await s.backUp({ isCrash: true });
  };
  await s.acme.change(team(2));
  const shop = await openStripeShop({}, await s.stopFor(crash!));
  const retry = () => shop.service("PUT /customers/acme/subscription", team(2));
  expect(await retry()).toMatchObject({ status: 429 });
  await shop.tick(2 * MINUTE_MS);
  expect(await retry()).toMatchObject({ status: 200, customer: { seats: 2 } });
});

/** Sends a request, and stops it at its next call to Stripe with this method until `resume` is called. */
async function stall<Result>({ stripe }: AddOnSubscriber, method: string, send: () => Promise<Result>) {
  const { delay } = stripe;
  const reached = new Promise<() => void>((resolve) => {
    stripe.delay = async (each) => {
      if (each !== method) return;
      stripe.delay = delay;
      await new Promise<void>((resume) => resolve(resume));
    };
  });
  const result = send();
  const resume = await reached;
  return {
    resume() {
      resume();
      return result;
    },
  };
}

test("a dry run neither waits for a change nor ends its lease", async () => {
  const s = await openAddOnSubscriber(team(1));
  const first = await stall(s, "POST", () => s.acme.change(team(2)));
  expect(await s.acme.change({ ...team(3), dryRun: true })).toMatchObject({ status: 200 });
  expect(await s.acme.change(team(3))).toMatchObject({ status: 429 });
  expect(await first.resume()).toMatchObject({ status: 200 });
});

test("ending a subscription and a change exclude each other", async () => {
  const s = await openAddOnSubscriber(team(1));
  const end = () =>
    s.service("POST /customers/acme/subscription/end", { subscriptionId: s.stripe.subscriptions.at(-1)!.id });
  const change = await stall(s, "POST", () => s.acme.change(team(2)));
  expect([(await end()).status, (await change.resume()).status]).toEqual([429, 200]);
  const ending = await stall(s, "DELETE", end);
  expect([(await s.acme.change(team(3))).status, (await ending.resume()).status]).toEqual([429, 200]);
});

test("a change that outlives its lease writes nothing, and leaves the next one's lease alone", async () => {
  const s = await openAddOnSubscriber(team(1));
  const slow = await stall(s, "GET", () => s.acme.change(team(2)));
  s.backend.clock.setMs(s.backend.nowMs() + 2 * MINUTE_MS);
  const next = await stall(s, "POST", () => s.acme.change(team(5)));
  const statuses = [(await slow.resume()).status, (await s.acme.cancel()).status];
  expect([...statuses, (await next.resume()).status]).toEqual([503, 429, 200]);
  expect(s.invoiced()).toEqual([10, 40]);
});

test.each([
  ["an increase", { seats: 9 }],
  ["a decrease", { seats: 2 }],
])("%s that outlives its lease does not replace what was scheduled meanwhile", async (_title, body) => {
  const s = await openAddOnSubscriber(team(5));
  const slow = await stall(s, "GET", () => s.acme.edit(body));
  s.backend.clock.setMs(s.backend.nowMs() + 2 * MINUTE_MS);
  await s.ok(s.acme.edit({ seats: 4 }));
  expect([(await slow.resume()).status, await s.renew()]).toEqual([503, 40]);
});

test("a request waits while a read rewrites the renewal", { tags: ["slow"] }, async () => {
  const s = await openAddOnSubscriber({ ...team(5), addOns: { sso: 1 } });
  await s.ok(s.acme.edit({ addOns: { sso: 0 } }));
  s.stripe.setQuantity(s.subscription, s.subscription.items.data[0]!.price.id, 7);
  const read = await stall(s, "POST", () => s.deliver());
  const { status } = await s.acme.cancel();
  await read.resume();
  expect([status, (await s.payments()).renewal.amount]).toEqual([429, "70.00"]);
});

test("a move of all subscribers and a change exclude each other", async () => {
  const s = await openAddOnSubscriber(team(1));
  await s.reprice("team", { amount: "12", perSeat: true });
  const moveAll = () => s.ok(s.operator("POST /plans/team/move-subscribers"));
  const change = await stall(s, "POST", () => s.acme.change(team(2)));
  const skipped = await moveAll();
  await change.resume();
  expect(skipped.subscribers).toMatchObject([{ status: "skipped" }]);
  const move = await stall(s, "POST", moveAll);
  const { status } = await s.acme.change(team(5));
  const moved = await move.resume();
  expect([status, moved.subscribers[0].status]).toEqual([429, "scheduled"]);
  expect(await s.renew()).toBe(24);
});
