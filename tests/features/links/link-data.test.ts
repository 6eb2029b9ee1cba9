import { expect, test } from "vitest";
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

test("an export imported into a fresh installation gives the same links", async () => {
  const from = await (await openProduct()).customer("ada", {});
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

  const to = await (await openProduct()).customer("ada", {});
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
const warned = (text: string): object => ({
  warnings: [{ row: null, message: expect.stringContaining(text) }],
});

test.each([
  ['; charset="Windows-1251"', CYRILLIC, { warnings: [] }, ["Цены"]],
  ["", CYRILLIC, refused("Windows-1251"), []],
  ["; charset=utf-8", CYRILLIC, refused("not valid UTF-8"), []],
  ["; charset=unknown", CYRILLIC, refused('"unknown"'), []],
  ["", Buffer.from("café", "latin1"), warned("Windows-1252"), ["café"]],
  ["; charset=ISO-8859-1", Buffer.from("Цены"), warned("UTF-8"), ["Цены"]],
])(
  "a target is never silently corrupted by its encoding: text/csv%s (%#)",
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
