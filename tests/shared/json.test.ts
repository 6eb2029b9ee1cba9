import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseClientMessage } from "../../lib/local-convex/sync/protocol.ts";
import { readSmallBody } from "../../lib/server/http/small-body.ts";
import { isTooDeep, parseJson } from "../../lib/shared/json.ts";

const nested = (levels: number): string => "[".repeat(levels) + "]".repeat(levels);
const depthOf = (value: unknown): number =>
  typeof value === "object" && value !== null ? 1 + Math.max(0, ...Object.values(value).map(depthOf)) : 0;

test("the depth of a text is that of its value, whatever its strings contain", () => {
  const stringUnit = fc.constantFrom("[", "]", "{", "}", '"', "\\");
  fc.assert(
    fc.property(fc.jsonValue({ stringUnit }), fc.nat(3), (value, depthMax) => {
      expect(isTooDeep(JSON.stringify(value), depthMax)).toBe(depthOf(value) > depthMax);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test.each([
  [64, true],
  [65, false],
])("JSON of %i levels is read: %s", async (levels, isRead) => {
  const body = nested(levels);
  const json: unknown = isRead ? JSON.parse(body) : undefined;
  expect(parseJson(body)).toEqual(json);
  expect(await readSmallBody(new Request("http://localhost/", { method: "POST", body }))).toEqual({
    kind: "read",
    json,
  });
});

test("the engine refuses a deeply nested WebSocket message", () => {
  const message = `{"type":"Mutation","requestId":0,"udfPath":"a:b","args":[{"a":${nested(10_000)}}]}`;
  expect(() => parseClientMessage(message)).toThrow(/128 levels/);
});
