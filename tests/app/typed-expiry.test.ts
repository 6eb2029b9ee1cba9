import { expect, test } from "vitest";
import { expiryError } from "../../app/app/links/typed-expiry.ts";

const NOW_MS = new Date("2027-01-08T12:00").getTime();

test.each([
  ["2027-01-08T12:01", /^$/],
  ["2027-01-08T12:00", /passed/],
  ["0027-06-01T00:00", /passed/],
  ["20277-06-01T00:00", /four digits/],
])("the error of the typed expiry %s matches %s", (typed, error) => {
  expect(expiryError(new Date(typed).getTime(), NOW_MS) ?? "").toMatch(error);
});
