import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { addStripePriceToPlan, openSubscriber } from "./subscriber.ts";

const [CANCEL, RESUME] = ["POST /portal/cancellation", "DELETE /portal/cancellation"];

async function open() {
  const s = await openSubscriber();
  const link = async (body: object = { allowBilling: true, allowPurchases: true }) =>
    s.client(new URL((await s.service("POST /customers/acme/portal-sessions", body)).url).hash.slice(1));
  return { ...s, link, page: await link(), requests: () => s.stripe.counts.reads + s.stripe.counts.writes };
}

test.each([{}, { allowPurchases: true }])("a link with %j can neither cancel nor resume", async (body) => {
  const page = await (await open()).link(body);
  expect([await page(CANCEL), await page(RESUME)]).toMatchObject([{ status: 403 }, { status: 403 }]);
});

test.each([null, "lost", "503"] as const)(
  "a cancellation can be repeated after the fault %s",
  { tags: ["slow"] },
  async (fault) => {
    const { page, link, stripe, acme, renew, subscription } = await open();
    stripe.fault = (_customer, method) => (method === "POST" ? fault : null);
    const first = await page(CANCEL);
    expect([first.status, String(first.detail).includes("Injected")]).toEqual([
      fault === null ? 200 : 503,
      false,
    ]);
    stripe.fault = () => null;
    expect(await page(CANCEL)).toMatchObject({ cancelAtMs: Date.parse("2026-11-10T12:00Z") });
    await renew();
    const totals = stripe.invoicesOf(subscription.customer).map(({ total }) => total);
    expect([(await acme.get()).plan, totals]).toEqual(["free", [2000, 0]]);
    expect(await (await link())(RESUME)).toMatchObject({ code: "customer_conflict" });
  },
);

test(
  "a stranger costs Stripe a bounded number of requests a day, and cannot block a cancellation",
  { tags: ["slow"] },
  async () => {
    const { page, link, tick, deliver, days, requests, backend, ok } = await open();
    await dashboardHelpers(backend).sell({ plans: [], packs: ["small"] });
    const [before, statuses] = [requests(), [] as number[]];
    for (let round = 0; round < 5; round += 1) {
      for (const line of [CANCEL, RESUME]) statuses.push((await (await link())(line)).status);
      await deliver();
      await tick(MINUTE_MS);
    }
    expect(statuses).toEqual([200, 200, 200, 200, 200, 200, 200, 429, 200, 429]);
    expect(requests() - before).toBeLessThan(100);
    // A purchase rewrites the row that holds the count.
    await ok(
      page("POST /portal/purchases", { offerId: (await page("GET /portal/offers")).packs[0].id, key: "a" }),
    );
    const spent = requests();
    expect([await page(CANCEL), await page(RESUME)]).toMatchObject([{ status: 200 }, { status: 429 }]);
    expect(requests()).toBe(spent);
    await days(1);
    expect(await (await link())(RESUME)).toMatchObject({ status: 200, cancelAtMs: null });
  },
);

test(
  "a schedule that the seller made in Stripe is kept, and refused attempts count",
  { tags: ["slow"] },
  async () => {
    const s = await open();
    const dearer = await addStripePriceToPlan(s, "pro", { unit_amount_decimal: "3000" });
    const fee = s.subscription.items.data.find(({ quantity }) => quantity === 1)!;
    s.stripe.schedulePrice(s.subscription, fee.price.id, dearer, Date.parse("2027-01-10T12:00Z") / 1000);
    const statuses = [];
    for (let attempt = 0; attempt < 13; attempt += 1) {
      statuses.push((await s.page(CANCEL)).status);
      await s.tick(MINUTE_MS);
    }
    expect(statuses).toEqual([...Array.from({ length: 12 }, () => 409), 429]);
    await s.days(1);
    await s.deliver([s.stripe.update(s.subscription, { cancel_at: Date.parse("2027-02-10T12:00Z") / 1000 })]);
    expect([(await (await s.link())(RESUME)).status, s.subscription.schedule === null]).toEqual([409, false]);
  },
);
