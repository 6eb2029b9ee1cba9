import { expect, test } from "vitest";
import { consequencesOf } from "../../app/billing/usage/consequences.ts";

const balance = (feature: string, limitUnits: number, prepaid = 0) => ({
  feature,
  name: feature,
  limit: { limitUnits },
  grants: [{ units: prepaid, usedUnits: 0 }],
});

// oxfmt-ignore
test.each([
  ["an offer with every feature", [balance("images", 5)], { images: null }, undefined, []],
  ["an offer without images", [balance("images", 5), balance("clicks", 5)], { tokens: 9 }, "active", [/no images/]],
  ["an offer without prepaid images", [balance("images", 5, 9)], { images: 0 }, undefined, [/no images/, /keep your prepaid images/]],
  ["a cancellation", [balance("images", 5), balance("credits", 0, 9)], null, "active", [/images .* end/, /keep your prepaid credits/, /top-up runs until/]],
  ["a cancellation with a stopped top-up", [], null, "stopped", []],
])("the hosted page lists the consequences of %s", (_name, features, nextLimits, status, texts) => {
  const usage = { features, autoTopUp: status && { status } };
  expect(consequencesOf(usage as never, nextLimits)).toEqual(texts.map((text) => expect.stringMatching(text)));
});
