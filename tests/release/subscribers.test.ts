// Continues the histories in which release 83277f86 edited plans that had customers. Each limit and amount is what that
// release gives.
import { expect, test } from "vitest";
import { HOUR_MS, SECOND_MS } from "../../lib/shared/durations.ts";
import { call, type Row, runRows, type Step, use } from "./steps.ts";
import { billOf, type Fields, upgrade } from "./upgrade.ts";

const reads =
  (path: string, expected: object): Step =>
  async (customer) =>
    expect.soft(await call(customer, `GET ${path}`), customer.label).toMatchObject(expected);
const includes = (units: number): Step => reads("/usage", { included: { units } });
const totals = (total: string): Step => reads("/usage/statement", { total });
const hasSso = (sso: boolean): Step => reads("/entitlements", { flags: { sso } });
const hasMembers = (count: number, limit: number): Step =>
  reads("/entitlements", { quantities: { members: { count, limit } } });
const startsPerMinute =
  (jobsPerMinute: number): Step =>
  async ({ product, id, label }) => {
    const start = (_: unknown, index: number) => product.as(id)("POST /jobs", { key: `j${index}`, units: 1 });
    const responses = await Promise.all(Array.from({ length: jobsPerMinute + 1 }, start));
    expect.soft(responses.filter(({ job }) => job).length, label).toBe(jobsPerMinute);
  };

/** Uses `units` in enforced events, and expects one more to be refused. Null means that nothing stops a million. */
const stopsAfter =
  (units: number | null): Step =>
  async (customer) => {
    const events = [units ?? 1_000_000, 1].map((each) => ({
      key: `stop-${each}`,
      units: each,
      enforce: true,
    }));
    const { results } = await call(customer, "POST /usage/events", { events });
    const statuses = ["recorded", units === null ? "recorded" : "refused"];
    expect.soft(results, customer.label).toMatchObject(statuses.map((status) => ({ status })));
  };

/*
 * Unless its history differs, a customer subscribes through Stripe at $20 a month with 1,000 tokens, and then $0.05. Each
 * has used 100 tokens in the open cycle.
 */
const HISTORIES = {
  early: "the fee rose to $30, and then the tokens to 2,000",
  late: "subscribed after those edits",
  bundled: "$10 with 500 tokens, no price and no limit",
  "bundled-local": "the same on statements",
  "no-item": "2,000 tokens got their price after it subscribed",
  "trial-limit": "a trial with a limit of 3,000, and no included tokens",
  "trial-included": "a trial",
  waiting: "on statements; $25, 500 tokens, no SSO and 30 jobs a minute instead of 60 wait",
  yearly: "$200 a year; 500 tokens wait for the renewal",
  moving: "a move to $40 and $0.10 is scheduled",
  "add-on": "two add-ons of $5 and 500 tokens",
  team: "3 seats, each with a member and 100 tokens",
  imported: "the same on statements, from the cycle's third day and paid in full",
  outgrown: "on statements with its own 1,500 tokens; moved to $200 with 5,000 for the last two days",
  "own-limit": "its own limit of 5,000",
  unsynced: "the fee fell to $15, and its sync is pending",
};
type Steps = Record<keyof typeof HISTORIES, Step[]>;

const OPEN_CYCLE: Steps = {
  early: [includes(2000), use(2400), totals("45.00"), stopsAfter(null)],
  late: [includes(2000), use(2400), totals("55.00"), stopsAfter(null)],
  bundled: [stopsAfter(400), totals("10.00")],
  "bundled-local": [stopsAfter(400), totals("10.00")],
  "no-item": [includes(2000), use(11_900), totals("520.00"), stopsAfter(null)],
  "trial-limit": [stopsAfter(2900), totals("0.00")],
  "trial-included": [stopsAfter(900), totals("0.00")],
  waiting: [hasSso(true), use(1400), totals("45.00"), startsPerMinute(60)],
  yearly: [includes(1000), use(1400), totals("41.67")],
  moving: [use(1400), totals("45.00")],
  "add-on": [includes(2000), use(2400), totals("55.00")],
  team: [hasMembers(2, 3), use(400), totals("70.00")],
  imported: [hasMembers(0, 3), includes(300), use(400), totals("66.13")],
  outgrown: [includes(1500), use(1900), totals("57.00")],
  "own-limit": [stopsAfter(4900), totals("220.00")],
  unsynced: [use(1400), totals("45.00")],
};

const NEXT_CYCLE: Steps = {
  early: [includes(2000), use(2500), totals("45.00")],
  late: [includes(2000), use(2500), totals("55.00")],
  bundled: [stopsAfter(500), totals("10.00")],
  "bundled-local": [stopsAfter(500), totals("10.00")],
  "no-item": [includes(2000), use(12_000), totals("520.00"), stopsAfter(null)],
  "trial-limit": [stopsAfter(3000), totals("170.00")],
  "trial-included": [use(1500), totals("45.00"), stopsAfter(null)],
  waiting: [hasSso(false), use(1500), totals("75.00"), startsPerMinute(30)],
  yearly: [includes(1000), use(1500), totals("41.67")],
  moving: [use(1500), totals("90.00")],
  "add-on": [includes(2000), use(2500), totals("55.00")],
  team: [hasMembers(2, 3), use(500), totals("70.00")],
  imported: [includes(300), use(500), totals("70.00")],
  outgrown: [includes(5000), use(6000), totals("250.00")],
  "own-limit": [stopsAfter(5000), totals("220.00")],
  unsynced: [use(1500), totals("45.00")],
};

const rowsOf = (steps: Partial<Steps>): Row[] =>
  Object.entries(steps).map(([id, each]) => [id, HISTORIES[id as keyof Steps], ...each]);

const TRIALS_END = "2026-12-26T00:00:05Z";

/** Upgrades, and at each of the times has the product read every subscriber from Stripe. */
async function upgradeAndReadAt(...times: string[]) {
  const product = await upgrade("83277f86");
  const { backend, stripe } = product;
  for (const time of times) {
    backend.clock.setMs(Date.parse(time));
    stripe.catchUp();
    for (const { customer: stripeCustomerId } of stripe.subscriptions)
      await backend.mutation("billing/stripeEvents:check", { stripeCustomerId });
    await backend.advanceMs(2 * SECOND_MS);
  }
  return product;
}

test.each([
  ["in the open cycle, before Stripe is read", [], OPEN_CYCLE],
  ["in the open cycle", ["2026-12-13"], OPEN_CYCLE],
  ["in the next cycle", [TRIALS_END, "2027-01-13"], NEXT_CYCLE],
  ["after a yearly renewal", ["2027-11-12"], { yearly: [use(1500), totals("66.67")] }],
])(
  "83277f86: its customers have the same limits and amounts %s",
  { tags: ["slow"] },
  async (_when, times, steps) => {
    const product = await upgradeAndReadAt(...times);
    await runRows(product, rowsOf(steps));
    expect(await product.operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
  },
);

test("83277f86: its subscribers keep their units through later edits", async () => {
  const product = await upgradeAndReadAt("2026-12-13");
  const edit = async (id: string, change: object) => {
    const { plan } = (await product.service(`GET /customers/${id}`)).customer;
    expect(await product.operator(`PATCH /plans/${plan}`, change)).toMatchObject({ status: 200 });
    await product.backend.advanceMs(2 * SECOND_MS);
  };
  await edit("late", { fee: { amount: "90" }, included: { tokens: 9000 } });
  // The stop that the release stored by default gives way to a price.
  await edit("bundled", { prices: { tokens: "0.10" } });
  await runRows(
    product,
    rowsOf({
      early: [includes(2000)],
      late: [includes(2000)],
      bundled: [stopsAfter(400), totals("10.00")],
      "bundled-local": [use(500), totals("20.00"), stopsAfter(null)],
    }),
  );
});

test("83277f86: its pending sync puts the lower fee on sale", async () => {
  const { backend, stripe, service, customer } = await upgrade("83277f86", HOUR_MS);
  await backend.advanceMs(2 * SECOND_MS);
  await customer("new", {});
  const sale = { plan: "basic", successUrl: "https://example.com/" };
  const { id } = await service("POST /customers/new/checkout-sessions", sale);
  expect(stripe.complete(id).items.data[0]!.price.unit_amount_decimal).toBe("1500");
});

test("83277f86: its closed statements are unchanged", async () => {
  const { recorded, statement } = await upgrade("83277f86");
  for (const id of ["early", "waiting", "add-on", "bundled-local", "team", "yearly"]) {
    const { accountId, closedStatement: closed }: Fields = recorded.billing.customers[id];
    expect
      .soft(await statement(accountId, closed.cycle.name), id)
      .toMatchObject({ ...billOf(closed), fees: closed.fees, total: closed.total, isOpen: false });
  }
});
