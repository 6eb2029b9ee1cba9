import { expect, test } from "vitest";
import { createLog } from "../../../../lib/server/observability/log.ts";

test.each([
  ["request", "info"],
  ["too_many_connections", "warn"],
  ["internal_error", "error"],
])("%s is one JSON line with a time and the level %s", (event, level) => {
  let output = "";
  createLog({ write: (line) => void (output += line) })({ event, message: "two\nlines" });
  expect(output).toMatch(/^.+\n$/);
  const time: unknown = expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
  expect(JSON.parse(output)).toEqual({ level, time, event, message: "two\nlines" });
});
