import * as fc from "fast-check";
import { unparse } from "papaparse";
import { describe, expect, test } from "vitest";
import { guessMapping, mappingError } from "../../../../lib/rules/links/import/columns.ts";
import { readRows } from "../../../../lib/rules/links/import/rows.ts";
import { readSheet } from "../../../../lib/rules/links/import/sheet.ts";
import { csvRow } from "../../../../lib/shared/csv.ts";

function read(file: string | Buffer) {
  const sheet = readSheet(Buffer.from(file));
  const mapping = guessMapping(sheet.header);
  expect(mappingError(mapping)).toBeNull();
  return [...readRows(sheet, mapping, Date.UTC(2027, 0))].map((item) => ("link" in item ? item.link : item));
}

const target = "https://shop.test/café?a=1,2;b=3";
const title = 'Crème, "5 €"; new';
const createdAtMs = Date.UTC(2026, 7, 21, 9, 30);
const link = { code: "Ab1", target };

const EXPORTS: [name: string, header: string, row: string[], links: object[]][] = [
  [
    "Dub",
    "Short link,Destination URL,Clicks,Created at,Link ID,Tags,Archived",
    ["https://dub.sh/Ab1", target, "9", "2026-08-21T09:30:00.000Z", "link_1", "'-50%, b", "No"],
    [{ ...link, createdAtMs, tags: ["-50%", "b"], forwardQuery: true }],
  ],
  [
    "Shlink",
    "createdAt,domain,shortCode,shortUrl,longUrl,title,tags,visits",
    ["2026-08-21T11:30:00+02:00", "s.test", "Ab1", "https://s.test/Ab1", target, title, "a|b", "9"],
    [{ ...link, title, createdAtMs, tags: ["a", "b"], forwardQuery: true }],
  ],
  ["YOURLS", "source,target,hits", ["/Ab1/", target, "9"], [{ ...link, forwardQuery: undefined }]],
  [
    "Bitly",
    "Link,Custom Link,Date created,Title,Destination URL,Engagements,Status",
    ["bit.ly/Ab1", "https://bit.ly/menu", "2026-08-21 09:30:00", title, target, "9", "Active"],
    [
      { ...link, title, createdAtMs, forwardQuery: undefined },
      { code: "menu", target },
    ],
  ],
  [
    "Holdfast",
    "code,shortUrl,target,title,active,capUnits,overCapTarget",
    ["Ab1", "https://s.test/go/Ab1", target, title, "no", "5", ""],
    [{ ...link, title, isActive: false, capUnits: 5 }],
  ],
];

const ENCODINGS: ((text: string) => Buffer)[] = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\uFEFF${text}`),
  (text) => Buffer.from(`\uFEFF${text}`, "utf16le"),
  (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
];

describe.each(EXPORTS)("an export of %s", (_name, header, row, links) => {
  const clean = () => read(unparse([header.split(","), row]));

  test("gives its links", () => expect(clean()).toMatchObject(links));

  test("gives the same links however it was saved", async () => {
    const saved = fc.record({
      delimiter: fc.constantFrom(",", ";", "\t"),
      newline: fc.constantFrom("\n", "\r\n", "\r"),
      quotes: fc.boolean(),
      encode: fc.constantFrom(...ENCODINGS),
      names: fc.constantFrom(header, header.toUpperCase(), header.replaceAll(",", " , ")),
      above: fc.subarray([["Links, exported; 2026"], ["Title"], ["sep=;"], [""]]),
      empty: fc.subarray([[""], row.map(() => "")]),
    });
    await fc.assert(
      fc.property(saved, ({ encode, names, above, empty, ...format }) => {
        const lines = [...above, names.split(","), ...empty, row, ...empty].map((cells) =>
          unparse([cells], format),
        );
        expect(read(encode(lines.join(format.newline)))).toEqual(clean());
      }),
      { seed: 1, numRuns: 200 },
    );
  });
});

test.each([
  ["an unquoted comma", "a,,https://x.test/1,2,", /cells/],
  ["another separator", "a;;https://x.test/;", /another separator/],
  ["a row that ends before its target", "a,", /"target" is empty/],
  ["a code that a spreadsheet changed", "7,https://s.test/007,https://x.test/,", /does not match/],
  [
    "an ambiguous expiry",
    "a,,https://x.test/,01/02/2027",
    /"01\/02\/2027" in the column "expires at" could be day first/,
  ],
  ["a percent-encoded code", "caf%C3%A9,https://s.test/café,https://x.test/,", /must contain only letters/],
  ["an expiry in the last century", "a,,https://x.test/,1970-01-01", /"expires at" is before 2000/],
  ["a missing target", "a,,,", /"target" is empty/],
  ["a target that is only a path", "a,,/menu,", /"\/menu" in the column "target" must start with http/],
  ["a short link with a path", ",https://s.test/a/b,https://x.test/,", /code "a\/b" must contain only/],
  ["a short link without a code", ",https://s.test/,https://x.test/,", /has no code/],
])("%s fails only its own row", (_name, line, cause) => {
  expect(read(`code,short url,target,expires at\n\nok,,https://x.test/,\n${line}`)).toMatchObject([
    { code: "ok" },
    { row: 4, cause: expect.stringMatching(cause) },
  ]);
});

test.each([
  [["31/01/2037"], { expiresAtMs: Date.UTC(2037, 2, 5) }],
  [["01/31/2037 10:00"], { expiresAtMs: Date.UTC(2037, 3, 4) }],
  [["31/01/2037", "01/31/2037"], { cause: expect.stringContaining("day first or month first") }],
])("04/03/2037 in a column with %j is %j", (others, expected) => {
  const lines = ["04/03/2037", ...others].map((date) => `https://x.test/,${date}`);
  expect(read(["target,expires at", ...lines].join("\n"))[0]).toMatchObject(expected);
});

test.each([
  ['code,target\na,"https://x.test/\nb,https://y.test/', /Row 2/],
  ['code;target;title\na;https://x.test/;"Best" - Gazette', /Row 2/],
  ["a,https://x.test/", /no header/],
  ["", /no header/],
])("the file %j is rejected", (file, message) => {
  expect(() => read(file)).toThrow(message);
});

test.each([
  [["Our menu", '"Best bread in town" - The Gazette', '55" screens'], undefined],
  [['"Unclosed', "Our menu"], undefined],
  [['"Open quote', "Our menu", 'Screen 27"'], undefined],
  [['"A ""quoted""\ttitle"'], ['A "quoted" title']],
])(
  "a tab-separated file with the titles %j is read without quoting only if its quotes are broken",
  (cells, titles) => {
    const lines = cells.map((cell, index) => `d${index}\thttps://example.com/${index}\t${cell}\n`);
    expect(read(`keyword\turl\ttitle\n${lines.join("")}`)).toMatchObject(
      (titles ?? cells).map((each) => ({ title: each })),
    );
  },
);

test("spaces after separators are not part of a value", () => {
  expect(read("code, target, title\na, https://x.test/, Sale")).toMatchObject([
    { code: "a", target: "https://x.test/", title: "Sale" },
  ]);
});

test("a title survives the formula escaping of our export", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom("'", '"', "=", "-", ";", ",", " ", "a") }), (text) => {
      expect(read(`target,title,overCapTarget\n${csvRow([target, text, null])}`)).toMatchObject([
        { title: text },
      ]);
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test.each([
  ["www.example.com/menu", "https://www.example.com/menu"],
  ["example.com:8443", "https://example.com:8443"],
  ["http://example.com/", "http://example.com/"],
  ["https://https://example.com/", undefined],
  ["menu", undefined],
  ["12.50", undefined],
])("the URL %s is read as %s, as in the form", (typed, url) => {
  const [row] = read(`code,target,expiredTarget\nmenu,${typed},${typed}`);
  expect(row).toMatchObject(url ? { target: url, expiredTarget: url } : { row: 2 });
});

test("invisible characters around a code or a URL are dropped", () => {
  const url = "https://example.com/menu";
  const cells = ["zw", "https://s.test/zw", url, "example.com/menu", url, ""].map(
    (cell) => `\u200E ${cell}\u200B \u2060`,
  );
  expect(read(`code,shortUrl,target,overCapTarget,expiredTarget,capUnits\n${cells.join(",")}`)).toMatchObject(
    [{ code: "zw", target: url, overCapTarget: url, expiredTarget: url, capUnits: undefined }],
  );
});

test.each([
  ["2027-03-31", "2027-04-01T00:00Z"],
  ["20270331", "2027-04-01T00:00Z"],
  ["31 March 2027", "2027-04-01T00:00Z"],
  ["2027-03-31 00:00", "2027-03-31T00:00Z"],
  ["20270331T000000Z", "2027-03-31T00:00Z"],
  ["1806451200", "2027-03-31T00:00Z"],
])("a link that is valid until %s expires at %s", (typed, expiry) => {
  expect(read(`target,valid until,created\nhttps://x.test/,${typed},2026-03-31`)).toMatchObject([
    { expiresAtMs: Date.parse(expiry), createdAtMs: Date.UTC(2026, 2, 31) },
  ]);
});

test.each([
  [".xlsx", [0x50, 0x4b, 0x03, 0x04, 0x14, 0xff]],
  [".xls", [0xd0, 0xcf, 0x11, 0xe0, 0xa1, 0xb1]],
])("an %s file is refused as a workbook, in any encoding", (_name, bytes) => {
  for (const charset of [undefined, "windows-1252"])
    expect(() => readSheet(new Uint8Array(bytes), charset)).toThrow(/workbook/);
});

test("a CSV file that starts with PK is no workbook", () => {
  expect(readSheet(new TextEncoder().encode("PK,url\n1,https://example.com")).rows).toHaveLength(1);
});
