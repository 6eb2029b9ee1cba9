import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { derivedCode } from "../../../lib/rules/links/code.ts";
import { openProduct } from "../../helpers/product.ts";

test("an import reports bad rows, matches its dry run, bills nothing and is safe to repeat", async () => {
  const product = await openProduct();
  const [ada, bob] = [await product.customer("ada", {}), await product.customer("bob", {})];
  await bob("POST /links", { code: "Taken", target: "https://x.test/" });
  const many = Array.from({ length: 120 }, (_, index) => `c${index},https://x.test/${index},9`);
  const file = Buffer.from(
    [
      "code,target,clicks",
      "taken,https://x.test/,9",
      "c0,javascript:1,9",
      ...many,
      "c1,https://x.test/1,9",
      "c2,https://x.test/other,9",
      ",https://x.test/no-code,9",
    ].join("\n"),
  );
  const errors = [{ row: 2 }, { row: 3 }, { row: 125 }];

  const dry = await ada("POST /links/import?dryRun=true", file);
  expect(dry).toMatchObject({ created: 121, skipped: 1, errors });
  expect((await ada("GET /links")).links).toEqual([]);
  expect(await ada("POST /links/import", file)).toEqual(dry);
  expect(await ada("POST /links/import", file)).toMatchObject({ created: 0, skipped: 122, errors });
  expect(await product.backend.readAll("entries")).toEqual([]);
  expect((await ada("GET /links/export")).text.trim().split("\r\n")).toHaveLength(122);
  expect(await ada("POST /links/import", Buffer.from("Kürzel,URL\na,https://x.test/"))).toMatchObject({
    status: 400,
  });
});

const SALE = "https://example.com/sale";
const [POSTER, NEWSLETTER, RADIO] = ["Poster,print", "Newsletter,mail", "Radio,radio"];
const saleFile = (rows: string[], header = "Title,Tags"): Buffer =>
  Buffer.from([`${header},URL`, ...rows.map((row) => `${row},${SALE}`)].join("\n"));

// Each step is a file's rows, and the numbers of links created and of warnings.
test.each<[string, [string[], number, number][]]>([
  [
    "a repeat in any order creates nothing",
    [
      [[POSTER, NEWSLETTER, RADIO], 3, 0],
      [[POSTER, NEWSLETTER, RADIO], 0, 0],
      [[RADIO, POSTER, NEWSLETTER], 0, 0],
      [[RADIO], 0, 0],
    ],
  ],
  ["equal rows make one link", [[[POSTER, POSTER, RADIO, RADIO], 2, 2]]],
  [
    "a new row creates a link wherever it stands",
    [
      [[POSTER], 1, 0],
      [[RADIO, POSTER], 1, 0],
      [[NEWSLETTER, RADIO], 1, 0],
      [[NEWSLETTER], 0, 0],
    ],
  ],
  [
    "a later file's only row joins them",
    [
      [[POSTER, RADIO], 2, 0],
      [[NEWSLETTER], 1, 0],
    ],
  ],
  [
    "a changed only row is skipped with a warning",
    [
      [[POSTER], 1, 0],
      [[RADIO], 0, 1],
    ],
  ],
])("rows without a code for one target: %s", async (_name, steps) => {
  const product = await openProduct();
  const ada = await product.customer("ada", {});
  for (const [rows, created, warnings] of steps) {
    const dry = await ada("POST /links/import?dryRun=true", saleFile(rows));
    expect(dry).toMatchObject({
      created,
      skipped: rows.length - created,
      errors: [],
      warnings: { length: warnings },
    });
    expect(await ada("POST /links/import", saleFile(rows))).toEqual(dry);
  }
  const links = await product.backend.readAll<Doc<"links">>("links");
  expect(new Set(links.map(({ title }) => title)).size).toBe(
    steps.reduce((sum, [, created]) => sum + created, 0),
  );
  expect(links[0]).toMatchObject({ title: "Poster", code: derivedCode(`${links[0]!.accountId} ${SALE}`) });
});

test.each([[[POSTER]], [[POSTER, NEWSLETTER, RADIO]]])(
  "a repeat of %j after edits or deletions creates nothing",
  async (rows) => {
    const ada = await (await openProduct()).customer("ada", {});
    await ada("POST /links/import", saleFile(rows));
    const { links } = await ada("GET /links");
    const repeat = () => ada("POST /links/import", saleFile(rows.toReversed()));
    for (const { id } of links) await ada(`PATCH /links/${id}`, { title: "Edited" });
    expect(await repeat()).toMatchObject({ created: 0, skipped: rows.length, errors: [] });
    for (const { id } of links) await ada(`DELETE /links/${id}`);
    expect(await repeat()).toMatchObject({ created: 0, errors: { length: rows.length } });
  },
);

test.each([
  ["Cap", ["5", "6"], { created: 2 }],
  ["Active", ["yes", "no"], { created: 2 }],
  ["Created", ["2020-01-01", "2099-01-01"], { created: 2 }],
  ["Tags", ["a|b", "b|a"], { created: 1, warnings: [{ row: 3 }] }],
  ["Code,Title", ["sale,Poster", "sale,Radio"], { created: 1, warnings: [{ row: 3 }] }],
])("rows for one target with the %s %j give %j", async (header, rows, result) => {
  const ada = await (await openProduct()).customer("ada", {});
  expect(await ada("POST /links/import", saleFile(rows, header))).toMatchObject(result);
  expect(await ada("POST /links/import", saleFile(rows.toReversed(), header))).toMatchObject({
    created: 0,
    skipped: 2,
  });
});

test("an export imported into a fresh installation gives the same links", async () => {
  const openCustomer = async () => {
    const { operator, customer } = await openProduct();
    await operator("PUT /ops/settings", { allowLinkFallbacks: true });
    return await customer("ada", {});
  };
  const from = await openCustomer();
  const { link } = await from("POST /links", { code: "007", target: "https://x.test/" });
  await from(`PATCH /links/${link.id}`, { isActive: false });
  const full = await from("POST /links", {
    code: "-Sale",
    target: "https://x.test/a;-b?c=1,2#d",
    title: '=SUM(1); "été" ',
    tags: ["+vip", " Mail ", "mail"],
    capUnits: 5,
    overCapTarget: "https://x.test/full",
    expiresAtMs: Date.UTC(2030, 0) + 1,
    expiredTarget: "https://x.test/over",
    forwardQuery: true,
  });
  expect(link.forwardQuery).toBe(false);
  expect((await from("GET /links?tag=MAIL")).links).toEqual([{ ...full.link, tags: ["+vip", "Mail"] }]);

  const to = await openCustomer();
  await to("POST /links/import", Buffer.from((await from("GET /links/export?bom=true")).text));
  const { links } = await from("GET /links");
  expect((await to("GET /links")).links).toEqual(
    links.map((each: object) => ({ ...each, id: expect.any(String) })),
  );
});

test("an import reads our own labels and warns about everything that it changes or ignores", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const file = [
    "Code,Target,Expiry,Click cap,Title,Tags,Created,Notes,",
    `a,https://x.test/,2037-01-31 12:00:00+00,1000.0,${"x".repeat(230)},,soon,note,7`,
    `b,https://x.test/,NULL,\\N,${"x".repeat(198)}😀😀,${"t".repeat(70)},,,`,
    `c,https://x.test/,,0,${"x".repeat(230)},,,,`,
  ].join("\n");
  const warning = (row: number | null, text: string): object => ({
    row,
    message: expect.stringContaining(text),
  });
  expect(await ada("POST /links/import", Buffer.from(file))).toMatchObject({
    created: 2,
    errors: [{ row: 4, cause: expect.stringContaining('"0" in the column "Click cap"') }],
    warnings: [
      warning(null, '"Notes"'),
      warning(null, "column 9"),
      warning(2, "title"),
      warning(2, '"soon" in the column "Created"'),
      warning(3, "title"),
      warning(3, "tag"),
    ],
  });
  expect((await ada("GET /links")).links).toMatchObject([
    {
      code: "b",
      expiresAtMs: null,
      capUnits: null,
      title: `${"x".repeat(198)}…`,
      tags: [`${"t".repeat(63)}…`],
    },
    { code: "a", expiresAtMs: Date.UTC(2037, 0, 31, 12), capUnits: 1000, title: `${"x".repeat(199)}…` },
  ]);
});

const CYRILLIC = Buffer.from([0xd6, 0xe5, 0xed, 0xfb]);
const refused = (text: string): object => ({ status: 400, detail: expect.stringContaining(text) });

test.each([
  ['; charset="Windows-1251"', CYRILLIC, { warnings: [] }, ["Цены"]],
  ["", CYRILLIC, refused("charset="), []],
  ["; charset=utf-8", CYRILLIC, refused("UTF-8"), []],
  ["; charset=unknown", CYRILLIC, refused('"unknown"'), []],
  ["", Buffer.from("café", "latin1"), refused("charset="), []],
  ["; charset=ISO-8859-1", Buffer.from("café", "latin1"), { warnings: [] }, ["café"]],
])(
  "a file is read in its declared charset, or else only as UTF-8: text/csv%s (%#)",
  async (charset, path, result, paths) => {
    const ada = await (await openProduct()).customer("ada", {});
    const file = Buffer.concat([Buffer.from("code,target\na,https://shop.test/"), path]);
    expect(await ada("POST /links/import", file, { "content-type": `text/csv${charset}` })).toMatchObject(
      result,
    );
    expect((await ada("GET /links")).links).toMatchObject(
      paths.map((each) => ({ target: `https://shop.test/${encodeURIComponent(each)}` })),
    );
  },
);

test("rows that differ only in an ignored column give one link, and a warning for each skipped row", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const file = saleFile(["Poster,", "Newsletter,", "Radio,"], "Name,Code");
  const skipped = (row: number) => ({ row, message: expect.stringMatching(/skipped.*row 2/) });
  const warnings = [{ row: null }, skipped(3), skipped(4)];
  expect(await ada("POST /links/import", file)).toMatchObject({ created: 1, skipped: 2, warnings });
  expect(await ada("POST /links/import", file)).toMatchObject({ created: 0, skipped: 3, warnings });
});

test.each([
  ["no values is ignored", "", { created: 1, warnings: [] }],
  ["values is refused, because they may be codes", "winter", { status: 400, code: "invalid" }],
])("without a code column, a column with no name and %s", async (_what, cell, expected) => {
  const ada = await (await openProduct()).customer("ada", {});
  const file = Buffer.from(`target,title,\nhttps://shop.example/a,Winter,${cell}\n`);
  expect(await ada("POST /links/import", file)).toMatchObject(expected);
});

test("rows that omit their last cells are imported, and the dry run names them", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const file = Buffer.from(
    "code,target,title\naaa,https://x.test/a\nbbb,https://x.test/b,\nccc,https://x.test/c",
  );
  const message = expect.stringContaining("the header has 3 cells but the row has 2");
  const result = { created: 3, errors: [], warnings: [2, 4].map((row) => ({ row, message })) };
  expect(await ada("POST /links/import?dryRun=true", file)).toMatchObject(result);
  expect(await ada("POST /links/import", file)).toMatchObject(result);
});

test("rows whose expiry was imported as the start of its day are recognized in a repeat", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const fileOf = (target: string, time: string) =>
    Buffer.from(`target,valid until\n${target},2037-03-30${time}\n${target},2037-03-31${time}`);
  await ada("POST /links/import", fileOf("https://x.test/old", "T00:00Z"));
  expect(await ada("POST /links/import", fileOf("https://x.test/old", ""))).toMatchObject({
    created: 0,
    skipped: 2,
  });
  for (const created of [2, 0])
    expect(await ada("POST /links/import", fileOf("https://x.test/new", ""))).toMatchObject({
      created,
      errors: [],
    });
});

test("a target's only row, imported until the start of its day, is recognized beside a new row", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const fileOf = (...days: string[]) =>
    Buffer.from(["target,valid until", ...days.map((day) => `https://x.test/a,${day}`)].join("\n"));
  await ada("POST /links/import", fileOf("2037-03-31T00:00Z"));
  expect(await ada("POST /links/import", fileOf("2037-03-31", "2037-06-30"))).toMatchObject({
    created: 1,
    skipped: 1,
  });
});

test("a short row may have the separator in quotes, and is refused if it may use another", async () => {
  const ada = await (await openProduct()).customer("ada", {});
  const file = Buffer.from(
    'target,title\nhttps://x.test/a,A\n"https://maps.test/@48.1,11.5"\nhttps://x.test/c;v=1',
  );
  expect(await ada("POST /links/import", file)).toMatchObject({
    created: 2,
    warnings: [{ row: 3 }],
    errors: [{ row: 4 }],
  });
});
