import { expect, test } from "vitest";
import { quotedPrice, unitPriceOf } from "../../../../lib/rules/dashboard/price-per.ts";

test.each([
  ["3", "million", "0.000003"],
  ["2.50", "million", "0.0000025"],
  [".5", "thousand", "0.0005"],
  ["10000000", "million", "10"],
  ["100", "unit", "100"],
  ["0", "million", "0"],
  ["0.00000001", "million", "0.00000000000001"],
  ["0.000000001", "million", null],
  ["2,50", "unit", null],
  ["-1", "unit", null],
  [".", "unit", null],
  ["", "unit", null],
] as const)("%j per %s is %j per unit, and survives being edited", (text, per, unitPrice) => {
  expect(unitPriceOf(text, per)).toBe(unitPrice);
  const quoted = quotedPrice(unitPrice ?? "1");
  expect(unitPriceOf(quoted.price, quoted.per)).toBe(unitPrice ?? "1");
});
