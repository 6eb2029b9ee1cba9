import { expect, test } from "vitest";
import { anyContainsText } from "../../../../convex/lib/lookups.ts";
import { normalizeSearchText, searchTermsOf } from "../../../../lib/rules/dashboard/search-terms.ts";

test.each([
  ["ann studio", "Ann Müller Studio", true],
  ["ann muller st", "Ann Müller Studio", true],
  ["ann gmbh & co", "Ann Müller Studio GmbH & Co", true],
  ["muller gmbh", "Ann Müller Studio GmbH & Co", true],
  ["creme", "Crème", true],
  ["ann bakery", "Ann Müller Studio", false],
  ["studio ann", "Ann Müller Studio", false],
])("a search for %j finds the customer %j: %s", (text, name, isFound) => {
  const terms = searchTermsOf({ name, email: null });
  expect(terms.some((term) => term.startsWith(normalizeSearchText(text)))).toBe(isFound);
});

test.each([
  ["creme", "Café Crème", true],
  ["CRÈME", "creme brulee", true],
  ["cream", "Crème", false],
  ["(", "Crème", false],
  ["creme", null, false],
])("a search for %j finds the text %j: %s", (part, text, isFound) => {
  expect(anyContainsText([text], part)).toBe(isFound);
});
