import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { sumUnits } from "../../../lib/rules/gate/audit.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { START_MS } from "../../helpers/local-backend.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { openArchive } from "../archive/archive-world.ts";
import { countDocumentsRead, recordClicks } from "./clicking.ts";

const target = "https://example.com/";
const PLAN = { name: "Links", limits: { tokens: null }, currency: "USD", prices: { clicks: "1" } };

async function setUp(open: () => ReturnType<typeof openPricedProduct> = () => openPricedProduct(PLAN)) {
  const world = await open();
  const { acme, backend } = world;
  const addLink = async (code: string) =>
    (await acme("POST /links", { target, code, title: `About ${code}` })).link.id;
  const summary = (groupBy: string, cycle = "2026-10", send = acme) =>
    send(`GET /usage/summary?feature=clicks&groupBy=${groupBy}&cycle=${cycle}`);
  return {
    ...world,
    addLink,
    summary,
    sale: await addLink("sale"),
    menu: await addLink("menu"),
    click: (linkId: string, count: number, fields = {}) => recordClicks(backend, linkId, count, fields),
    /** Returns the units of each link, day and other part, after checking that they add up to the statement. */
    async parts(this: void, cycle = "2026-10", send = acme) {
      const totalUnits = sumUnits((await send(`GET /usage/statement?cycle=${cycle}`)).lines);
      const parts: Record<string, number> = {};
      for (const groupBy of ["link", "day"]) {
        const { groups, otherUnits, ungroupedUnits, archivedUnits, ...rest } = await summary(
          groupBy,
          cycle,
          send,
        );
        expect([rest.totalUnits, sumUnits(groups) + otherUnits + ungroupedUnits]).toEqual([
          totalUnits,
          totalUnits,
        ]);
        for (const { key, link, units } of groups) parts[link?.code ?? key] = units;
        Object.assign(parts, ungroupedUnits && { ungroupedUnits }, archivedUnits && { archivedUnits });
      }
      return parts;
    },
  };
}

test("a cycle's billed clicks are split by link and day, after refunds and with deleted links", async () => {
  const { acme, sale, menu, click, parts, summary, jumpTo } = await setUp();
  const [eventKey] = await click(sale, 5);
  await click(menu, 4, { class: "bot" });
  await jumpTo("2026-10-11T12:00Z");
  await click(menu, 2);
  await acme(`DELETE /links/${menu}`);
  await jumpTo("2026-11-12T00:00Z");
  await click(sale, 9);
  await acme("POST /usage/refunds", { eventKey });
  expect(await parts()).toEqual({ sale: 4, menu: 2, "2026-10-10": 4, "2026-10-11": 2 });
  expect(await parts("2026-11")).toEqual({ sale: 9, "2026-11-12": 9 });
  expect(await summary("link")).toMatchObject({
    isComplete: true,
    groups: [
      { key: sale, count: 4, link: { code: "sale", title: "About sale", isDeleted: false } },
      { key: menu, count: 2, link: { code: "menu", isDeleted: true } },
    ],
  });
});

test.each([
  ["carry_over", { ungroupedUnits: 20 }],
  ["write_off", {}],
])("the decision %s of late clicks belongs to no link or day", async (decision, november) => {
  const { sale, click, parts, jumpTo, backend, operator } = await setUp();
  await click(sale, 1);
  await jumpTo("2026-11-12T00:00Z");
  await backend.advanceMs(3 * MINUTE_MS);
  await click(sale, 20, { atMs: START_MS + 1 });
  await backend.advanceMs(3 * MINUTE_MS);
  const [{ id }] = (await operator("GET /ops/reviews?status=open")).reviews;
  await operator(`POST /ops/reviews/${id}/decide`, { decision });
  expect(await parts()).toEqual({ sale: 21, "2026-10-10": 21, ungroupedUnits: -20 });
  expect(await parts("2026-11")).toEqual(november);
});

test("clicks from before a merge are listed in the surviving account", async () => {
  const { acme, customer, backend, sale, click, parts } = await setUp();
  await click(sale, 3);
  const survivor = await customer("survivor", {});
  await backend.patchRow(acme.accountId, { mergedIntoAccountId: survivor.accountId });
  await backend.patchRow(sale, { accountId: survivor.accountId });
  await backend.mutation("agreements:move", { accountId: acme.accountId, fromMs: 0, at: null, cursor: null });
  await click(sale, 1);
  expect(await parts("2026-10", survivor)).toEqual({ sale: 4, "2026-10-10": 4 });
});

test.each([
  ["by this release keep their links and days", false, { sale: 6, menu: 2, "2026-10-10": 8 }],
  [
    "by an earlier release are one part",
    true,
    { sale: 0, "2026-10-10": 0, ungroupedUnits: 8, archivedUnits: 8 },
  ],
])("clicks that were archived %s", async (_title, isEarlier, expected) => {
  const world = await openArchive();
  const { acme, backend, sale, menu, click, parts } = await setUp(() => Promise.resolve(world));
  const [eventKey] = await click(sale, 7);
  await click(menu, 2);
  await click(menu, 3, { class: "bot" });
  await acme("POST /usage/refunds", { eventKey });
  await world.passDays(45);
  await backend.advanceMs(5 * MINUTE_MS);
  await world.archive();
  expect(await world.live()).toHaveLength(2);
  if (isEarlier)
    for (const { _id } of await backend.readAll("usageSummaries"))
      await backend.patchRow(_id, { cycle: "none" });
  expect(await parts()).toEqual(expected);
});

test(
  "a repeated read starts from a checkpoint, which stays exact for more links than are listed",
  { timeout: 120_000 },
  async () => {
    const { acme, backend, sale, click, parts, summary } = await setUp();
    const links = Array.from({ length: 510 }, (_, index) => `l${index},${target}`);
    await acme("POST /links/import", Buffer.from(["code,target", ...links].join("\n")));
    const imported = (await backend.readAll<Doc<"links">>("links")).slice(2);
    for (const { _id } of imported) await click(_id, 2);
    const [eventKey] = await click(sale, 3_100);
    expect(await parts()).toMatchObject({ sale: 3_100, "2026-10-10": 4_120 });
    expect(await backend.readAll("usageSummaries")).toEqual([]);
    await backend.advanceMs(2 * MINUTE_MS);
    expect(await parts()).toMatchObject({ sale: 3_100 });
    await acme("POST /usage/refunds", { eventKey });
    for (const { _id } of [imported[0]!, imported.at(-1)!]) await click(_id, 5);
    expect(await parts()).toMatchObject({ sale: 3_099, l0: 7, l509: 7, "2026-10-10": 4_129 });
    expect(await summary("link")).toMatchObject({ otherUnits: 22, isComplete: false });
    // Naming the listed links takes 500 of these.
    expect(await countDocumentsRead(() => summary("link"))).toBeLessThan(600);
  },
);

test("the hosted page and the operator see a customer's links, and another customer does not", async () => {
  const { acme, customer, service, operator, client, sale, click, summary } = await setUp();
  await click(sale, 2);
  const own = await summary("link");
  const token = new URL((await service("POST /customers/acme/portal-sessions")).url).hash.slice(1);
  const query = "feature=clicks&groupBy=link";
  expect(await client(token)(`GET /portal/history?${query}`)).toEqual(own);
  expect(await operator(`GET /accounts/${acme.accountId}/summary?${query}`)).toEqual(own);
  expect(await summary("link", "2026-10", await customer("other", {}))).toMatchObject({
    totalUnits: 0,
    groups: [],
  });
});

test.each([
  ["feature=clicks&groupBy=kind", "groupBy"],
  ["feature=clicks&groupBy=metadata.link", "groupBy"],
  ["feature=clicks&groupBy=links", "groupBy"],
  ["groupBy=link", "groupBy"],
  ["feature=clicks&cycle=October", "cycle"],
])("the summary %s is refused for its %s", async (query, path) => {
  const { acme } = await openPricedProduct(PLAN);
  expect(await acme(`GET /usage/summary?${query}`)).toMatchObject({ status: 400, errors: [{ path }] });
});

test(
  "a cycle with too many meters has no summary, and does not stop the archive",
  { tags: ["slow"] },
  async () => {
    const world = await openArchive();
    const { backend, sale, click, summary } = await setUp(() => Promise.resolve(world));
    for (let count = 0; count < 65; count += 1) {
      await click(sale, 1);
      await backend.patchRow((await backend.readAll("meters")).at(-1)!._id, {
        agreementId: `fixed:${count}`,
      });
    }
    expect(await summary("link")).toMatchObject({ status: 400, errors: [{ path: "cycle" }] });
    await world.passDays(45);
    await backend.advanceMs(5 * MINUTE_MS);
    await world.archive();
    expect(await world.live()).toEqual([]);
  },
);
