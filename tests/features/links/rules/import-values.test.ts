import { expect, test } from "vitest";
import { COLUMNS, FIELDS, guessMapping } from "../../../../lib/rules/links/import/columns.ts";
import { parseCap, parseFlag, parseTime } from "../../../../lib/rules/links/import/values.ts";

test("every label of the screen is also a header", () => {
  expect(guessMapping(FIELDS.map((field) => COLUMNS[field].label))).toEqual(FIELDS);
  expect(guessMapping(["Expires", "Max visits"])).toEqual(["expiresAt", "cap"]);
});

test.each([
  [
    "2037-01-31T12:00Z",
    [
      "2037-01-31 12:00:00+00",
      "2037-01-31 17:30:00.000000+05:30",
      "2037-01-31 07:00:00 -0500",
      "2037-01-31 12:00:00 UTC",
      "2037-01-31 13:00:00 +0100 CET",
      "2037/1/31 12:00",
      "20370131T120000Z",
      "Sat, 31 Jan 2037 12:00:00 GMT",
      "Sat Jan 31 2037 13:00:00 GMT+0100 (Central European Standard Time)",
      "January 31st, 2037 at 12:00 pm",
      "1/31/2037, 12:00:00\u202FPM",
      "31/01/2037 12:00",
      "2117016000",
      "2117016000000",
    ],
  ],
  ["2037-02-01T00:00Z", ["2037-02-01", "20370201", "01.02.2037", "1-Feb-2037", "Feb 1, 2037 12:00 AM"]],
])("the time %s is read in each spelling", (iso, spellings) => {
  expect(spellings.map((text) => parseTime(text))).toEqual(spellings.map(() => ({ value: Date.parse(iso) })));
});

test.each([
  ["01/02/2037", /day first or month first/],
  ["31/01/37", /two-digit year/],
  ["2037-02-30", /exists/],
  ["2037-01-31 12:00 CST", /time zone/],
  ["2037-01-31 13:00 PM", /not a date/],
  ["50071", /not a date/],
])("the time %s is refused", (text, problem) => {
  expect(parseTime(text)).toEqual({ problem: expect.stringMatching(problem) });
});

test.each(["1000", "1000.0", "1e+03", "1000,00", "1,000", "1 000", "1'000", "1,000.00", "1.000,00"])(
  "the cap %s is 1000",
  (text) => {
    expect(parseCap(text)).toEqual({ value: 1000 });
  },
);

test.each(["1.000", "0", "-5", "1.5", "1000,000", "9007199254740993", "many"])(
  "the cap %s is refused",
  (text) => {
    expect(parseCap(text)).toHaveProperty("problem");
  },
);

test("flags are read as databases and spreadsheets write them", () => {
  for (const text of ["t", "Y", "1.0", "TRUE", "WAHR"]) expect(parseFlag(text)).toEqual({ value: true });
  for (const text of ["f", "N", "0.0", "off", "FAUX"]) expect(parseFlag(text)).toEqual({ value: false });
  expect(parseFlag("maybe")).toHaveProperty("problem");
});
