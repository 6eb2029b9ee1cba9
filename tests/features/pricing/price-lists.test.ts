import { expect, test } from "vitest";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openShop, planWithTokenPrice } from "./shop.ts";

/* Each case creates its own customer on 1 November at midnight, so its first cycle has 30 days. */

const START_MS = Date.UTC(2026, 10, 1);
const usd = { currency: "USD", limits: { tokens: null } };
const fee = (amount: string, more: object = {}) => ({ ...usd, fee: { amount }, ...more });
const TIERS = [
  { upTo: 1_000_000, price: "0.00005" },
  { upTo: null, price: "0.0000343" },
];
const small = (mode = "graduated", price = "0.1") => ({
  ...usd,
  prices: {
    tokens: {
      mode,
      tiers: [
        { upTo: 100, price: "1" },
        { upTo: null, price },
      ],
    },
  },
});
const PLANS = {
  emails: fee("20", { included: { tokens: 50_000 }, prices: { tokens: { price: "0.90", perUnits: 1000 } } }),
  events: { ...usd, included: { tokens: 1_000_000 }, prices: { tokens: { tiers: TIERS } } },
  bulk: { ...usd, included: { tokens: 1_000_000 }, prices: { tokens: { tiers: TIERS, mode: "volume" } } },
  team: {
    ...planWithTokenPrice("0.01"),
    fee: { amount: "19", perSeat: true },
    includedPerSeat: { tokens: 1900 },
  },
  seats: { ...usd, fee: { amount: "10", perSeat: true } },
  thirty: fee("30"),
  ninety: fee("90"),
  yen: { ...planWithTokenPrice("0.5"), currency: "JPY" },
  starter: { limits: { tokens: null }, included: { tokens: 100 } },
  plus: fee("20", { included: { tokens: 1000 }, prices: { tokens: "0.01" } }),
  tiered: small(),
  volume: small("volume"),
  capped: { ...usd, caps: [{ key: "cap", per: "cycle", units: 100, by: "member" }] },
};

async function openList(customer: object) {
  const shop = await openShop({});
  for (const [key, plan] of Object.entries(PLANS)) await shop.put(key, plan);
  await shop.pass(START_MS - shop.now());
  const change = (fields: object) => shop.service("PUT /customers/own", fields);
  const { accountId } = (await change(customer)).customer;
  const statement = (cycle: string) => shop.operator(`GET /accounts/${accountId}/statement?cycle=${cycle}`);
  return {
    shop,
    own: shop.as("own"),
    accountId,
    change,
    statement,
    patch: shop.patch,
    setClockBack: shop.setClockBack,
    async runJob(units: number, meanwhile: () => Promise<unknown>) {
      const { job } = await shop.as("own")("POST /jobs", { key: "job", units });
      await meanwhile();
      await shop.as("own")(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: units });
    },
    days: (count: number) => shop.pass(count * DAY_MS),
    use: (units: number, fields: object = {}) => shop.use(units, fields, "own"),
    refund: (eventKey: string) => shop.refund(eventKey, "own"),
  };
}
type List = Awaited<ReturnType<typeof openList>>;

const iso = (days: number) => new Date(START_MS + days * DAY_MS).toISOString();
const later = { effective: "next_cycle" };

type Case = [
  title: string,
  customer: object,
  steps: (list: List) => Promise<unknown>,
  totals: Record<string, string | null>,
];

const CASES: Case[] = [
  ["packages", { plan: "emails" }, (l) => l.use(51_415), { "2026-11": "21.80" }],
  ["graduated tiers", { plan: "events" }, (l) => l.use(12_000_000), { "2026-11": "393.00" }],
  ["volume tiers", { plan: "bulk" }, (l) => l.use(12_000_000), { "2026-11": "377.30" }],
  ["a tier's upTo is inclusive", { plan: "volume" }, (l) => l.use(100), { "2026-11": "100.00" }],
  ["seats", { plan: "team", seats: 3 }, (l) => l.use(6000), { "2026-11": "60.00" }],
  ["yen are rounded to whole units", { plan: "yen" }, (l) => l.use(2475), { "2026-11": "1238" }],
  [
    "a higher fee is prorated",
    { plan: "thirty" },
    async (l) => [await l.days(10), await l.change({ plan: "ninety" })],
    { "2026-11": "70.00" },
  ],
  [
    "a fee does not fall within a cycle",
    { plan: "ninety" },
    async (l) => [await l.days(10), await l.change({ plan: "thirty" }), await l.days(21)],
    { "2026-11": "90.00", "2026-12": "30.00" },
  ],
  [
    "added seats are prorated",
    { plan: "seats", seats: 2 },
    async (l) => [await l.days(15), await l.change({ seats: 5 })],
    { "2026-11": "35.00" },
  ],
  [
    "a restart starts a new allowance",
    { plan: "starter" },
    async (l) => [
      await l.use(100),
      await l.days(1),
      await l.change({ plan: "plus", restartCycle: true }),
      await l.use(1000),
    ],
    { "2026-11": "0", "2026-11.2": "20.00" },
  ],
  [
    "so does one in the cycle's first millisecond, and its retry does not",
    { plan: "starter" },
    async (l) => {
      await l.use(100);
      for (let tries = 0; tries < 2; tries += 1)
        await l.change({ plan: "plus", restartCycle: true }).then(() => l.use(1000));
    },
    { "2026-11": "0", "2026-11.2": "30.00" },
  ],
  [
    "restarts in one millisecond each leave the fee of the cycle that they end",
    { plan: "ninety" },
    async (l) => {
      for (const plan of ["thirty", "plus"]) await l.change({ plan, restartCycle: true });
    },
    { "2026-11": "90.00", "2026-11.2": "30.00", "2026-11.3": "20.00" },
  ],
  [
    "seats that are added in the millisecond before a restart belong to the ended cycle",
    { plan: "seats" },
    async (l) => [
      await l.days(15),
      await l.change({ seats: 9 }),
      await l.change({ plan: "thirty", restartCycle: true }),
    ],
    { "2026-11": "50.00", "2026-11.2": "30.00" },
  ],
  [
    "a restart in the millisecond of a deferred edit gets that edit",
    { plan: "plus" },
    async (l) => [
      await l.days(1),
      await l.patch("plus", { fee: { amount: "5" }, included: { tokens: 0 }, ...later }),
      await l.change({ cycleAnchor: iso(1), restartCycle: true }),
      await l.use(100),
    ],
    { "2026-11": "20.00", "2026-11.2": "6.00" },
  ],
  [
    "a job that outlasts a cancellation does not get the edit that waited for the next cycle",
    { plan: "plus", included: { tokens: 0 }, nextPlan: { plan: null, at: "cycle_end" } },
    async (l) => {
      await l.patch("plus", { prices: { tokens: "1" }, ...later });
      await l.shop.pass(30 * DAY_MS - 10_000);
      await l.runJob(100, () => l.shop.pass(20_000));
    },
    { "2026-11": "20.00", "2026-12": "1.00" },
  ],
  [
    "a fee that was removed before the customer joined is not owed, although the clock was set back",
    {},
    async (l) => [
      await l.days(1),
      await l.patch("ninety", { fee: null }),
      l.setClockBack(),
      await l.change({ plan: "ninety" }),
    ],
    { "2026-11": "0" },
  ],
  [
    "a fee that was removed after the customer joined is owed, although the clock was set back",
    {},
    async (l) => [
      await l.days(10),
      await l.change({ plan: "ninety" }),
      l.setClockBack(),
      await l.patch("ninety", { fee: null }),
      await l.days(1),
    ],
    { "2026-11": "60.00" },
  ],
  [
    "a plan's new currency replaces the fee of the open cycle",
    { plan: "thirty" },
    async (l) => [await l.days(15), await l.patch("thirty", { currency: "JPY", fee: { amount: "4500" } })],
    { "2026-11": "4500" },
  ],
  [
    "a job that outlasts its cycle gets only the seats' share of that cycle",
    { plan: "team", nextPlan: { plan: null, at: "cycle_end" } },
    async (l) => {
      await l.shop.pass(30 * DAY_MS - 10_000);
      await l.change({ seats: 100 });
      await l.runJob(11_901, () => l.shop.pass(20_000));
    },
    { "2026-11": "19.01", "2026-12": "100.00" },
  ],
  [
    "but it gets the units of seats that the next cycle adds",
    { plan: "team" },
    async (l) => {
      await l.shop.pass(30 * DAY_MS - 10_000);
      await l.runJob(2000, async () => [await l.shop.pass(20_000), await l.change({ seats: 2 })]);
    },
    { "2026-11": "19.00", "2026-12": "38.00" },
  ],
  [
    "a job that is cancelled with a restart in its first millisecond does not get a deferred edit",
    { plan: "plus", included: { tokens: 0 } },
    async (l) => {
      await l.patch("plus", { prices: { tokens: "1" }, ...later });
      await l.days(1);
      await l.runJob(100, () => l.change({ plan: null, restartCycle: true }));
    },
    { "2026-11.2": "1.00" },
  ],
  [
    "an edit in the millisecond of a deletion adds no fee",
    { plan: "thirty" },
    async (l) => [
      await l.days(10),
      await l.shop.service("DELETE /customers/own"),
      await l.patch("thirty", { fee: { amount: "90" } }),
    ],
    { "2026-11": "30.00" },
  ],
  [
    "a restart after the clock was set back owes only the new plan",
    { plan: "thirty" },
    async (l) => [
      await l.days(10),
      await l.change({ plan: "ninety" }),
      l.setClockBack(),
      await l.change({ plan: "plus", restartCycle: true }),
    ],
    { "2026-11.2": "20.00" },
  ],
  [
    "a cycle that is restarted as it begins owes its fee",
    { plan: "plus" },
    async (l) => [
      await l.days(30),
      await l.use(1000),
      await l.change({ plan: "thirty", restartCycle: true }),
    ],
    { "2026-12": "20.00", "2026-12.2": "30.00" },
  ],
  [
    "a restart credits nothing, and a short cycle is prorated over its anchor's period",
    { plan: "thirty" },
    async (l) => [
      await l.days(10),
      await l.change({ plan: "ninety", restartCycle: true, cycleAnchor: iso(0) }),
      await l.days(21),
    ],
    { "2026-11": "30.00", "2026-11.2": "60.00", "2026-12": "90.00" },
  ],
  [
    "usage from before a restart is billed in the cycle that it ended",
    { plan: "plus" },
    async (l) => [
      await l.days(1),
      await l.change({ plan: "emails", restartCycle: true }),
      await l.use(1100, { atMs: START_MS }),
    ],
    { "2026-11": "21.00", "2026-11.2": "20.00" },
  ],
  [
    "added seats bring their share of included units, which removing them does not take back",
    { plan: "team" },
    async (l) => [
      await l.days(20),
      await l.change({ seats: 2 }),
      await l.change({ seats: 1 }),
      await l.change({ seats: 2 }),
      await l.use(2534 + 100),
    ],
    { "2026-11": "26.33" },
  ],
  [
    "seats that are removed in the cycle's first millisecond keep their included units",
    { plan: "team", seats: 3 },
    async (l) => [await l.change({ seats: 1 }), await l.use(5700)],
    { "2026-11": "57.00" },
  ],
  [
    "backdated usage has the seats of its time",
    { plan: "team" },
    async (l) => [await l.days(15), await l.change({ seats: 3 }), await l.use(2000, { atMs: START_MS })],
    { "2026-11": "39.00" },
  ],
  [
    "seats on a plan without a fee bring nothing to the next plan",
    { plan: "starter", seats: 100 },
    async (l) => [await l.days(15), await l.change({ plan: "team", seats: 1 }), await l.use(2000)],
    { "2026-11": "10.50" },
  ],
  [
    "returning to an edited plan continues its tiers",
    { plan: "tiered" },
    async (l) => [
      await l.use(80),
      await l.change({ plan: "starter" }),
      await l.patch("tiered", small("graduated", "0.5")),
      await l.change({ plan: "tiered" }),
      await l.use(80),
    ],
    { "2026-11": "130.00" },
  ],
  [
    "a refund reprices a volume",
    { plan: "volume" },
    async (l) => [await l.use(90), await l.refund(await l.use(20))],
    { "2026-11": "90.00" },
  ],
  [
    "a deleted customer owes its last fee and no more",
    { plan: "thirty" },
    async (l) => [
      await l.days(1),
      await l.shop.service("DELETE /customers/own"),
      await l.shop.operator("DELETE /plans/thirty"),
      await l.days(31),
    ],
    { "2026-11": "30.00", "2026-12": "0" },
  ],
  [
    "a customer that is deleted in the millisecond of its restart owes the new fee",
    { plan: "starter" },
    async (l) => [
      await l.days(1),
      await l.change({ plan: "plus", restartCycle: true }),
      await l.use(1000),
      await l.shop.service("DELETE /customers/own"),
    ],
    { "2026-11.2": "20.00" },
  ],
  [
    "a fee that is added to a plan is prorated",
    { plan: "tiered" },
    async (l) => [await l.days(15), await l.patch("tiered", { fee: { amount: "8" } })],
    { "2026-11": "4.00" },
  ],
  [
    "nothing in another currency leaves the total known",
    { plan: "yen", included: { tokens: 5 } },
    async (l) => [await l.use(5), await l.change({ plan: "thirty" })],
    { "2026-11": "30.00" },
  ],
  [
    "an amount in another currency does not",
    { plan: "yen" },
    async (l) => [await l.use(5), await l.change({ plan: "thirty" })],
    { "2026-11": null },
  ],
  [
    "a downgrade at the cycle's end",
    { plan: "ninety", nextPlan: { plan: "thirty", at: "cycle_end" } },
    (l) => l.days(31),
    { "2026-11": "90.00", "2026-12": "30.00" },
  ],
  [
    "a cancellation at the cycle's end",
    { plan: "ninety", nextPlan: { plan: null, at: "cycle_end" } },
    (l) => l.days(31),
    { "2026-11": "90.00", "2026-12": "0" },
  ],
  [
    "a trial ends at its instant",
    { plan: "starter", nextPlan: { plan: "thirty", at: iso(14) } },
    (l) => l.days(15),
    { "2026-11": "16.00" },
  ],
  [
    "another plan cancels the next one",
    { plan: "thirty", nextPlan: { plan: "ninety", at: iso(14) } },
    async (l) => [await l.change({ plan: "plus" }), await l.days(15)],
    { "2026-11": "30.00" },
  ],
  [
    "a deferred edit waits for the next cycle",
    { plan: "plus" },
    async (l) => [
      await l.patch("plus", {
        fee: { amount: "25" },
        included: { tokens: 0 },
        prices: { tokens: "1" },
        ...later,
      }),
      await l.use(1100),
      await l.days(31),
      await l.use(10),
    ],
    { "2026-11": "21.00", "2026-12": "35.00" },
  ],
  [
    "a joining customer gets a deferred edit at once",
    { plan: "starter" },
    async (l) => [
      await l.patch("plus", { included: { tokens: 0 }, prices: { tokens: "1" }, ...later }),
      await l.change({ plan: "plus" }),
      await l.use(10),
    ],
    { "2026-11": "30.00" },
  ],
  [
    "an immediate edit applies only what differs from the deferred one",
    { plan: "plus" },
    async (l) => [
      await l.patch("plus", { fee: { amount: "99" }, prices: { tokens: "1" }, ...later }),
      await l.patch("plus", { included: { tokens: 500 } }),
      await l.use(600),
    ],
    { "2026-11": "21.00" },
  ],
  [
    "an immediate price reprices the cycle despite a deferred edit",
    { plan: "plus" },
    async (l) => [
      await l.patch("plus", { included: { tokens: 0 }, prices: { tokens: "1" }, ...later }),
      await l.use(1100),
      await l.patch("plus", { prices: { tokens: "0.02" } }),
      await l.use(100),
    ],
    { "2026-11": "24.00" },
  ],
  [
    "usage that is backdated into a closed cycle does not get a deferred edit",
    { plan: "plus" },
    async (l) => [
      await l.days(1),
      await l.patch("plus", { included: { tokens: 0 }, prices: { tokens: "1" }, ...later }),
      await l.days(30),
      await l.use(1100, { atMs: START_MS + 29 * DAY_MS }),
    ],
    { "2026-11": "21.00" },
  ],
];

test.each(CASES)("%s", async (_, customer, steps, totals) => {
  const list = await openList(customer);
  await steps(list);
  const cycles = Object.keys(totals);
  const statements = await Promise.all(cycles.map((cycle) => list.statement(cycle)));
  expect(Object.fromEntries(statements.map(({ cycle, total }) => [cycle.name, total]))).toEqual(totals);
});

test("a statement shows its tiers, packages and fees, also as CSV", async () => {
  const list = await openList({ plan: "tiered" });
  await list.use(150);
  await list.days(15);
  await list.change({ plan: "emails" });
  await list.use(51_001);
  expect(await list.statement("2026-11")).toMatchObject({
    currency: "USD",
    amount: "106.8",
    total: "116.80",
    fees: [
      { plan: "emails", seats: null, monthlyAmount: "20", amount: "10.00", fromMs: START_MS + 15 * DAY_MS },
    ],
    lines: [
      {
        unitPrice: null,
        total: "105.00",
        tiers: [
          { upTo: 100, units: 100, amount: "100" },
          { upTo: null, units: 50, amount: "5" },
        ],
      },
      { unitPrice: null, total: "1.80", packages: { count: 2, perUnits: 1000, price: "0.90" } },
    ],
  });
  const { text } = await list.statement("2026-11&format=csv");
  expect(
    text
      .trim()
      .split("\r\n")
      .map((row: string) => row.split(",").slice(-7, -4).join()),
  ).toEqual(["type,seats,total", "usage,,105.00", "usage,,1.80", "fee,,10.00"]);
});

test("each cycle with a fee is announced once, and a late unit as the difference in packages", async () => {
  const list = await openList({ plan: "emails" });
  const announced = async () =>
    (
      await list.shop
        .backend()
        .readAll<{ cycle: string; total: string; revision: number; _id: string; _creationTime: number }>(
          "closedStatements",
        )
    ).map(({ cycle, total, revision }) => [cycle, total, revision]);
  await list.days(1);
  await list.change({ plan: "ninety", restartCycle: true, nextPlan: { plan: null, at: "cycle_end" } });
  await list.days(1);
  await list.use(50_001, { atMs: START_MS });
  await list.days(62);
  await list.shop.pass(10 * MINUTE_MS);
  expect(await announced()).toEqual([
    ["2026-11", "20.90", 2],
    ["2026-11.2", "90.00", 1],
  ]);
  expect(await list.shop.backend().readAll("feeStatements")).toEqual([]);
  const { statements } = await list.shop.operator("GET /statements?cycle=2026-11");
  expect(
    statements
      .filter(({ externalId }: { externalId: string }) => externalId === "own")
      .map(({ total }: { total: string }) => total),
  ).toEqual(["20.90", "90.00"]);
});

test("a scheduled change applies before its worker runs, and keeps its plan from being deleted", async () => {
  const list = await openList({ plan: "tiered", nextPlan: { plan: "plus", at: iso(20) } });
  expect(await list.shop.operator("DELETE /plans/plus")).toMatchObject({ status: 409, code: "plan_in_use" });
  await list.days(15);
  const account = (await list.shop.backend().readAll("accounts")).at(-1)!;
  await list.shop.backend().patchRow(account._id, { nextPlanAtMs: list.shop.now() });
  await list.use(1100);
  expect(await list.statement("2026-11")).toMatchObject({ total: "11.00", lines: [{ plan: "plus" }] });
  expect(await list.shop.service("GET /customers/own")).toMatchObject({
    customer: { plan: "plus", nextPlan: null },
  });
});

test("a cycle that was restarted at its first instant is announced with its fee", async () => {
  const { shop, change } = await openList({ plan: "ninety" });
  for (const plan of ["thirty", "plus"]) await change({ plan, restartCycle: true });
  for (let run = 0; run < 3; run += 1) await shop.pass(10 * MINUTE_MS);
  expect(await shop.backend().readAll("closedStatements")).toMatchObject([
    { cycle: "2026-11", total: "90.00", revision: 1 },
    { cycle: "2026-11.2", total: "30.00", revision: 1 },
  ]);
});

test("a change at the cycle's end follows a corrected anchor", async () => {
  const { change } = await openList({
    plan: "thirty",
    nextPlan: { plan: null, at: "cycle_end" },
  });
  await change({ cycleAnchor: iso(5) });
  expect((await change({})).customer.nextPlan).toEqual({ plan: null, at: iso(5) });
});

test("a restart resets caps per cycle, and a running job is billed in the cycle in which it ends", async () => {
  const list = await openList({ plan: "capped" });
  const metadata = { member: "ann" };
  await list.use(90, { metadata });
  const { job } = await list.own("POST /jobs", { key: "j", units: 10, metadata });
  for (const seconds of [1, 2]) {
    await list.shop.pass(1000);
    await list.change({
      restartCycle: true,
      cycleAnchor: new Date(START_MS + seconds * 1000).toISOString(),
    });
  }
  await list.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 10 });
  await list.use(7, { metadata });
  await list.use(3, { metadata, atMs: START_MS });
  const { caps } = await list.own("GET /usage");
  expect(caps.filter(({ value }: { value: string }) => value === "ann")).toMatchObject([{ usedUnits: 7 }]);
  const statements = await Promise.all(
    ["2026-11", "2026-11.2", "2026-11.3"].map((cycle) => list.statement(cycle)),
  );
  expect(statements.map(({ cycleDifferences }) => cycleDifferences)).toMatchObject([
    [{ toNextCycleUnits: 10 }],
    [],
    [{ fromPreviousCycleUnits: 10 }],
  ]);
  expect(await list.statement("2026-11.4")).toMatchObject({ status: 404 });
});

test("linking a customer to Kinde keeps its seats, and lists the fee that it owes", async () => {
  const { shop, accountId } = await openList({ plan: "seats", seats: 3 });
  const owner = { kindeUserId: "kp_own", customerId: null, email: null };
  const link = { change: { externalId: "own" }, owner, actor: "test" };
  const saved = await shop.backend().mutation("model/customers/customerLink:save", link);
  const { statements } = await shop.operator("GET /statements?cycle=2026-11");
  expect
    .soft(statements)
    .toContainEqual(expect.objectContaining({ accountId, externalId: "own", total: "30.00" }));
  expect(saved).toMatchObject({ customer: { seats: 3 } });
});

test("the usage page offers the restarted cycles of earlier months", async () => {
  const { shop, change, days, use } = await openList({ plan: "starter" });
  await days(1);
  await change({ plan: "plus", restartCycle: true });
  await use(1);
  await days(31);
  const { url } = await shop.service("POST /customers/own/portal-sessions", {});
  const page = await shop.client(new URL(url).hash.slice(1))("GET /portal/usage");
  expect(page).toMatchObject({ currentCycle: "2026-12", firstCycle: "2026-11", extraCycles: ["2026-11.2"] });
  const [third, second, first] = page.cycles;
  expect(page.cycles).toMatchObject([{ name: "2026-12" }, { name: "2026-11.2" }, { name: "2026-11" }]);
  expect([first.endMs, second.endMs]).toEqual([second.startMs, third.startMs]);
});

test("a month has at most nine cycles", async () => {
  const list = await openList({ plan: "starter" });
  const statuses = [];
  for (let count = 0; count < 9; count += 1)
    statuses.push(
      (await list.change({ plan: count % 2 === 0 ? "capped" : "starter", restartCycle: true })).status,
    );
  expect(statuses).toEqual([...Array.from({ length: 8 }, () => 200), 409]);
});

test("invalid price lists are refused with their cause", async () => {
  const { shop, change } = await openList({ plan: "starter" });
  const tiers = (...upTo: (number | null)[]) => ({
    ...usd,
    prices: { tokens: { tiers: upTo.map((each) => ({ upTo: each, price: "1" })) } },
  });
  const plans: [object, RegExp][] = [
    [tiers(), /last tier/],
    [tiers(5), /last tier/],
    [tiers(5, 5, null), /ascending/],
    [tiers(null, null), /ascending/],
    [{ ...usd, prices: { tokens: { price: "1,5", perUnits: 10 } } }, /decimal/],
    [{ ...usd, prices: { tokens: { price: "1", perUnits: 0 } } }, /perUnits/],
    [{ ...usd, currency: "USB" }, /ISO 4217/],
    [fee("-1"), /fee.amount/],
    [{ limits: {}, fee: { amount: "1" } }, /currency/],
    [{ ...usd, includedPerSeat: { unknown: 1 } }, /unknown/],
  ];
  for (const [plan, cause] of plans)
    expect(await shop.operator("PUT /plans/new", { name: "New", ...plan })).toMatchObject({
      status: 400,
      detail: expect.stringMatching(cause),
    });
  expect(await shop.operator("PATCH /plans/thirty", { currency: "EUR" })).toMatchObject({ status: 400 });
  expect((await shop.put("thirty", { limits: {} })).plan).toMatchObject({
    currency: "USD",
    fee: { amount: "30" },
  });
  for (const fields of [
    { seats: 0 },
    { nextPlan: { plan: "gone", at: "cycle_end" } },
    { nextPlan: { plan: null, at: "2026-12-01T10:00" } },
  ])
    expect(await change(fields)).toMatchObject({ status: 400 });
});
