import { describe, expect, test } from "vitest";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";

const PRO = { limits: { tokens: 100 }, currency: "USD", prices: { tokens: "0.01" } };

async function open(fields: object = {}) {
  const product = await openPricedProduct(PRO, fields);
  return { ...product, ...dashboardHelpers(product.backend), accountId: product.acme.accountId };
}

const idsOf = ({ customers }: { customers: { externalId: string }[] }) =>
  customers.map(({ externalId }) => externalId);

describe("search", () => {
  test("finds the start of a name, of a later word, of an email or of an id, on screen and in the API", async () => {
    const { service, list, customer, accountId } = await open({
      name: "Acme Rockets",
      email: "ops@acme.example",
    });
    await customer("u_17", { name: "José Ångström", email: "Jose@example.org" });
    await customer("b", { name: 'Łukasz Søren "Işık" Đức' });
    await customer("a", { name: "acme rockets europe" });
    const long = "é".repeat(150);
    for (const end of ["1", "2"]) await customer(long + end, {});
    const searches = {
      ACME: ["acme", "a"],
      "acme  rockets e": ["a"],
      rock: ["acme", "a"],
      jose: ["u_17"],
      ångs: ["u_17"],
      "ops@": ["acme"],
      " u_1": ["u_17"],
      [`${long}2`]: [`${long}2`],
      lukasz: ["b"],
      "soren isik": ["b"],
      Işık: ["b"],
      duc: ["b"],
      cme: [],
    };
    for (const [text, ids] of Object.entries(searches)) {
      expect(idsOf(await list({ text })), `searching ${text}`).toEqual(ids);
      expect(
        idsOf(await service(`GET /customers?query=${encodeURIComponent(text)}`)),
        `searching ${text}`,
      ).toEqual(ids);
    }
    expect(idsOf(await list({ text: accountId }))).toEqual(["acme"]);
  });

  test.for(["globex.com", "@globex.com", "Globex"])("finds a customer by the domain %s", async (text) => {
    const { list } = await open({ name: "Ada", email: "ada@globex.com" });
    expect(idsOf(await list({ text }))).toEqual(["acme"]);
  });

  test("puts the exact match first, and pages through each match once", async () => {
    const { service, customer } = await open();
    const ids = Array.from({ length: 7 }, (_, index) => `team${index}`);
    for (const id of ids) await customer(id, { name: `Team ${id}`, email: `${id}@example.org` });
    await customer("zz", { name: "Team" });
    const found: string[] = [];
    for (let cursor: string | null = ""; cursor !== null;) {
      const page = await service(`GET /customers?query=team&limit=3${cursor && `&cursor=${cursor}`}`);
      found.push(...idsOf(page));
      ({ cursor } = page);
    }
    expect(found).toEqual(["zz", ...ids]);
    expect(await service("GET /customers?query=team&cursor=nonsense")).toMatchObject({ code: "invalid" });
  });

  test("follows a rename at once, and deletion erases the customer's texts", async () => {
    const { backend, service, list } = await open({ name: "Before", email: "secret@example.org" });
    await service("PUT /customers/acme", { name: "After" });
    expect([idsOf(await list({ text: "bef" })), idsOf(await list({ text: "aft" }))]).toEqual([[], ["acme"]]);
    await service("DELETE /customers/acme");
    expect(await backend.readAll("customerTerms")).toEqual([]);
    expect(JSON.stringify(await backend.readAll("customerRollups"))).not.toMatch(/after|acme|secret/i);
    expect((await list()).customers).toEqual([]);
    expect((await list({ only: "deleted" })).customers).toHaveLength(1);
  });
});

test("reconciliation finds the oldest of 60 customers on its first page", { tags: ["slow"] }, async () => {
  const { backend, service } = await open();
  const ids = ["oldest", ...Array.from({ length: 59 }, (_, index) => `c${index}`)];
  for (const id of ids) await service(`PUT /customers/${id}`, { name: `The ${id} company` });
  await service("POST /usage/events", { events: ids.map((id) => ({ key: id, customer: id, units: 1 })) });
  const found = await dashboardHelpers(backend).query("dashboard/reconciliation:accounts", {
    text: "Olde",
    cursor: null,
  });
  expect(found).toMatchObject({ accounts: [{ name: "The oldest company" }], cursor: null });
});

test("the list sorts and filters across pages", { tags: ["slow"] }, async () => {
  const { operator, customer, list, refresh, backend } = await open();
  await operator("PUT /plans/big", { ...PRO, name: "Big", limits: { tokens: 1_000 } });
  const ids = Array.from({ length: 24 }, (_, index) => `c${10 + index}`);
  for (const [index, id] of ids.entries()) {
    backend.clock.setMs(backend.nowMs() + 1);
    const client = await customer(id, { plan: index === 23 ? "big" : "pro" });
    await client("POST /usage/events", { events: [{ key: "e", units: 5 * (index + 1) }] });
  }
  await refresh();
  const all = async (args: object) => {
    const first = await list(args);
    return [
      ...idsOf(first),
      ...(first.cursor === null ? [] : idsOf(await list({ ...args, cursor: first.cursor }))),
    ];
  };
  expect(await all({})).toEqual([...ids.toReversed(), "acme"]);
  expect(await all({ sort: "name" })).toEqual(["acme", ...ids]);
  expect(await all({ sort: "charges" })).toEqual([...ids.toReversed(), "acme"]);
  expect(await all({ sort: "name", plan: "pro" })).toEqual(["acme", ...ids.slice(0, 23)]);
  expect(await all({ sort: "limit", only: "blocked" })).toEqual(["c32", "c31", "c30", "c29"]);
  expect(await all({ sort: "charges", plan: "big" })).toEqual(["c33"]);
  expect(await all({ text: "c2", only: "near" })).toEqual(["c25", "c26", "c27", "c28"]);
});

test.each([
  [{ externalId: "acme" }, "externalId"],
  [{ externalId: "" }, "externalId"],
  [{ externalId: "x".repeat(257) }, "externalId"],
  [{ name: "two\nlines" }, "name"],
  [{ email: "nobody" }, "email"],
])("adding %j is an error of the field %s, and changes nothing", async (fields, field) => {
  const { change, service } = await open();
  const { errors } = await change("add", { externalId: "new", name: "", email: "", plan: null, ...fields });
  expect(Object.keys(errors)).toEqual([field]);
  expect((await service("GET /customers")).customers).toMatchObject([{ externalId: "acme", plan: "pro" }]);
});

test("repeating a plan change, a grant or a refund adds nothing", async () => {
  const { backend, operator, keys, change, query, accountId, use, usage, acme, customer } = await open();
  await operator("PUT /plans/big", { ...PRO, name: "Big", limits: { tokens: 1_000 } });
  await use(30, { key: "mistake" });
  await use(5);
  const [{ entryId }] = await query("dashboard/customerCredits:refundable", {
    accountId,
    cycle: "2026-10",
    key: "mistake",
  });
  for (let round = 0; round < 2; round += 1) {
    await backend.mutation("dashboard/customer:changeLocalPlan", { ...keys, accountId, plan: "big" });
    await change("grant", { accountId, key: "gift", units: 50 });
    expect(await change("refund", { accountId, entryId })).toMatchObject({ replayed: round > 0 });
  }
  expect(await usage()).toMatchObject({ usedUnits: 5, freeUnits: 1_045 });
  expect(await acme("GET /usage/statement")).toMatchObject({ amount: "0.05" });
  expect(
    (await backend.readAll("priceTerms")).filter((row) => JSON.stringify(row).includes("account ")),
  ).toHaveLength(2);
  expect(
    await query("dashboard/customerCredits:refundable", { accountId, cycle: "2026-10", key: "" }),
  ).toMatchObject([
    { units: 5, isRefunded: false },
    { units: 30, isRefunded: true },
  ]);
  const { entries } = await query("dashboard/entries:ofAccount", { accountId, all: true, cursor: null });
  expect(entries.filter(({ isRefunded }: { isRefunded?: true }) => isRefunded)).toMatchObject([
    { id: entryId },
  ]);

  const refundEntry = (await backend.readAll("entries")).at(-1)!;
  const other = await customer("other", {});
  const notFound = { data: { code: "not_found" } };
  await expect(change("refund", { accountId, entryId: refundEntry._id })).rejects.toMatchObject(notFound);
  await expect(change("refund", { accountId: other.accountId, entryId })).rejects.toMatchObject(notFound);
});

test("a deleted customer gets no credits", async () => {
  const { service, change, accountId } = await open();
  await service("DELETE /customers/acme");
  await expect(change("grant", { accountId, key: "gift", units: 5 })).rejects.toMatchObject({
    data: { code: "customer_conflict" },
  });
});

const DAILY = { key: "daily", feature: "tokens", units: 5, per: "day" };
const OWN = { limits: { tokens: 7, images: 3 }, included: { tokens: 2 }, caps: [DAILY], jobsPerMinute: 9 };

test.each([
  [{ kind: "limit", feature: "tokens" }, { limits: { images: 3 } }],
  [{ kind: "included", feature: "tokens" }, { included: {} }],
  [{ kind: "cap", feature: "tokens", key: "daily" }, { caps: [] }],
  [{ kind: "cap", feature: "images", key: "daily" }, {}],
  [{ kind: "rate" }, { jobsPerMinute: null }],
])("resetting %j keeps the other overrides", async (override, changed) => {
  const { change, query, accountId } = await open(OWN);
  const read = async () => (await query("dashboard/customerUsage:standing", { accountId })).overrides;
  const before = await read();
  expect(before).toMatchObject(OWN);
  await change("removeOverride", { accountId, override });
  expect(await read()).toEqual({ ...before, ...changed });
});

test.each([
  ["a closed cycle", "2026-11-12T00:00Z", true, 20, [20]],
  ["a closed cycle, without a grant", "2026-11-12T00:00Z", false, 20, []],
  ["the open cycle", "2026-10-12T00:00Z", true, 0, []],
])(
  "refunding included usage of %s grants only what would lapse",
  async (_name, at, grantsClosedUnits, closedUnits, granted) => {
    const { use, jumpTo, query, change, service, accountId } = await open({ included: { tokens: 20 } });
    await use(30, { key: "mistake" });
    await jumpTo(at);
    const [row] = await query("dashboard/customerCredits:refundable", {
      accountId,
      cycle: "2026-10",
      key: "",
    });
    expect(row).toMatchObject({ closedUnits, rollsOver: false });
    for (let round = 0; round < 2; round += 1)
      await change("refund", { accountId, entryId: row.entryId, grantsClosedUnits });
    expect((await service("GET /customers/acme/grants")).grants).toMatchObject(
      granted.map((units) => ({ units })),
    );
  },
);

test.each<[string, object, number, number[]]>([
  ["overage that the units pay for", { prices: { tokens: "1" }, included: { tokens: 20 } }, 50, []],
  ["less overage than that", { prices: { tokens: "1" }, included: { tokens: 20 } }, 5, [15]],
  ["a limit, and no price", { limits: { tokens: 100 } }, 50, [20]],
  ["a price, and no included units", { prices: { tokens: "1" } }, 50, []],
])(
  "a refund in a closed cycle with %s grants only the units that return no money",
  async (_name, terms, laterUnits, granted) => {
    const plan = { limits: { tokens: null }, currency: "USD", fee: { amount: "5" }, ...terms };
    const { backend, acme, use, jumpTo, service } = await openPricedProduct(plan);
    const { query, keys } = dashboardHelpers(backend);
    const { accountId } = acme;
    await use(20);
    await use(laterUnits);
    await jumpTo("2026-11-12T00:00Z");
    const rows = await query("dashboard/customerCredits:refundable", {
      accountId,
      cycle: "2026-10",
      key: "",
    });
    const { entryId, closedUnits } = rows.find(({ units }: { units: number }) => units === 20);
    const refund = { ...keys, accountId, entryId, grantsClosedUnits: true };
    await backend.mutation("dashboard/customerCredits:refund", refund);
    const { grants } = await service("GET /customers/acme/grants");
    expect([closedUnits, grants]).toMatchObject([granted[0] ?? 0, granted.map((units) => ({ units }))]);
  },
);

test.each([
  [{ seats: 2 }, true],
  [{ seats: 3 }, false],
  [{ plan: "pro" }, true],
  [{ name: "Renamed" }, false],
])("changing a team of three in four seats with %j warns of its limit: %s", async (fields, isWarned) => {
  const { operator, service } = await open();
  await operator("PUT /features/members", { kind: "quantity" });
  const fee = { amount: "10", perSeat: true };
  await operator("PUT /plans/team", { ...PRO, name: "Team", fee, includedPerSeat: { members: 1 } });
  await service("PUT /customers/acme", { plan: "team", seats: 4 });
  for (const name of ["a", "b", "c"]) await service(`PUT /customers/acme/quantities/members/${name}`);
  const { warnings } = await service("PUT /customers/acme", { ...fields, dryRun: true });
  expect(warnings.some(({ code }: { code: string }) => code === "items_over_limit")).toBe(isWarned);
});
