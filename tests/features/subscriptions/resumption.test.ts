import { describe, expect, test } from "vitest";
import { PLANS } from "../../helpers/stripe-shop.ts";
import { sampleIfQuick } from "../../helpers/slow.ts";
import { openSubscriber, type Subscriber } from "./subscriber.ts";

/* The subscriber has 50 seats at $10 a month. */

type Step = (s: Subscriber) => Promise<unknown>;

const hosted =
  (method: string): Step =>
  async ({ ok, client, service }) => {
    const { url } = await service("POST /customers/acme/portal-sessions", { allowBilling: true });
    await ok(client(new URL(url).hash.slice(1))(`${method} /portal/cancellation`));
  };
const change =
  (plan: string, seats?: number): Step =>
  (s) =>
    s.ok(s.acme.change({ plan, seats }));
const cancel: Step = (s) => s.ok(s.acme.cancel());
const resume = change("team");
const resumeInStripe: Step = (s) =>
  s.deliver([s.stripe.update(s.subscription, { cancel_at: null, cancel_at_period_end: false })]);
const raisePro: Step = (s) => s.edit("pro", { fee: { amount: "25" } });
const moveTeam: Step = async (s) => {
  await s.edit("team", { fee: { amount: "12", perSeat: true } });
  await s.ok(s.operator("POST /plans/team/move-subscribers"));
};
const addYear: Step = async ({ ok, operator }) => {
  await ok(operator("PUT /plans/year", { ...PLANS.pro, fee: { amount: "240", per: "year" } }));
  await ok(operator("POST /plans/year/stripe-sync"));
};

/** Returns the next two renewals, in dollars. */
async function renewalsAfter(steps: Step[]) {
  const s = await openSubscriber("team", { seats: 50 });
  for (const step of steps) {
    await step(s);
    await s.deliver();
  }
  for (let month = 0; month < 2; month += 1) await s.renew();
  return s.stripe
    .invoicesOf(s.subscription.customer)
    .slice(-2)
    .map(({ total }) => total / 100);
}

describe.each<[string, Step[]]>([
  ["on the hosted page", [hosted("POST"), hosted("DELETE")]],
  ["in the API", [cancel, cancel, resume]],
  ["in Stripe", [cancel, resumeInStripe]],
])("a cancellation that is taken back %s", (_where, steps) => {
  test.each(
    sampleIfQuick<[string, Step[], number[]]>(5, [
      ["fewer seats", [change("team", 2)], [20, 20]],
      ["fewer seats at new prices", [moveTeam, change("team", 2)], [24, 24]],
      ["a downgrade at its scheduled price", [change("pro"), raisePro], [20, 20]],
      ["a change to a yearly plan", [addYear, change("year")], [240, 0]],
    ]),
  )("restores %s", async (_title, before, totals) => {
    expect(await renewalsAfter([...before, ...steps])).toEqual(totals);
  });
});

test.each<[string, Step[], number]>([
  ["is undone after the resumption", [cancel, resume, resume], 500],
  ["is undone before the cancellation", [resume, cancel, resume], 500],
  ["is replaced by an increase", [cancel, change("team", 51)], 510],
  ["is replaced by a downgrade that is undone", [cancel, change("pro"), resume], 500],
  ["is replaced while the subscription is set to end", [cancel, change("team", 3), resume], 30],
])("a scheduled decrease that %s does not return", { tags: ["slow"] }, async (_title, steps, total) => {
  expect(await renewalsAfter([change("team", 2), ...steps])).toEqual([total, total]);
});

test("a declined increase leaves a scheduled decrease for the resumption", { tags: ["slow"] }, async () => {
  const decline: Step = async (s) => {
    s.decline();
    await change("team", 51)(s);
    await s.days(2);
    s.stripe.declining.clear();
  };
  expect(await renewalsAfter([change("team", 2), cancel, decline, resume])).toEqual([20, 20]);
});

test(
  "a cancellation that fails halfway is completed, and keeps the scheduled decrease",
  { tags: ["slow"] },
  async () => {
    const fail: Step = async (s) => {
      s.stripe.fault = (_, method, path) =>
        method === "POST" && path.startsWith("/v1/subscriptions/") ? "503" : null;
      expect(await s.acme.cancel()).toMatchObject({ status: 503 });
      s.stripe.fault = () => null;
      await s.days(0.1);
      expect(s.subscription.cancel_at).not.toBeNull();
    };
    expect(await renewalsAfter([change("team", 2), fail, resume])).toEqual([20, 20]);
  },
);
