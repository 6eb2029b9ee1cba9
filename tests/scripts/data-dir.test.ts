import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needsNewDatabase } from "../../scripts/stack/data-dir.ts";
import { tempFolder } from "../helpers/running-stack.ts";

test("a directory with a spool and no database is refused, naming CONVEX_URL as a possible cause", () => {
  const dataDir = tempFolder();
  expect(needsNewDatabase({ dataDir, dev: false })).toBe(true);
  mkdirSync(join(dataDir, "spool"));
  expect(needsNewDatabase({ dataDir, dev: true })).toBe(true);
  expect(() => needsNewDatabase({ dataDir, dev: false })).toThrow(/holdfast restore.*set CONVEX_URL/);
});
