import { expect, test } from "vitest";
import { jsonErrorPosition } from "../../../../lib/server/api/json-position.ts";

test.each([
  ['{"a":1,}', "line 1, column 8"],
  ["{'a':1}", "line 1, column 2"],
  ['{\n  "a": True\n}', "line 2, column 8"],
  ['{"a":1', "line 1, column 7"],
  ["{} x", "line 1, column 4"],
  ["key=k", "line 1, column 1"],
])("%j fails at %s", (text, position) => expect(jsonErrorPosition(text)).toBe(position));

test("an invalid character is located wherever it is", () => {
  const json = String.raw`{"a":[-1.5e+3,true,null],"b":"x\n\u00e4"}`;
  for (let at = 0; at <= json.length; at += 1) {
    expect(jsonErrorPosition(`${json.slice(0, at)}\u0001${json.slice(at)}`)).toBe(`line 1, column ${at + 1}`);
  }
});
