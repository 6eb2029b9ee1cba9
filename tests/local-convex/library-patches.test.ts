import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { bundleFunctions } from "../../lib/local-convex/bundle.ts";

const LIBRARY = join(import.meta.dirname, "../../node_modules/convex");

let project: string;
const inLibrary = (name: string) => join(project, "node_modules/convex/dist/esm", name);
const edit = (name: string, from: string, to: string) =>
  writeFileSync(inLibrary(name), readFileSync(inLibrary(name), "utf8").replaceAll(from, to));
const bundle = async (isUnpatched = false) =>
  (await bundleFunctions(join(project, "convex"), { isUnpatched }))[0]!.code;

beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), "patches-"));
  for (const path of [
    "package.json",
    "dist/esm/index.js",
    "dist/esm/server",
    "dist/esm/values",
    "dist/esm/common",
  ])
    cpSync(join(LIBRARY, path), join(project, "node_modules/convex", path), { recursive: true });
  mkdirSync(join(project, "convex"));
  writeFileSync(join(project, "convex/a.ts"), 'export { queryGeneric } from "convex/server";');
});
afterEach(() => rmSync(project, { recursive: true, force: true }));

test("the patches apply to the installed library, unless they are turned off", async () => {
  expect(await bundle()).toContain("local/collect");
  expect(await bundle(true)).not.toContain("local/collect");
});

test.each([
  { name: "values/value.js", from: "isSpecial", to: "needsEncoding" },
  { name: "server/impl/query_impl.js", from: '"preparing"', to: '"building"' },
  { name: "server/impl/index_range_builder_impl.js", from: "__publicField", to: "__declare" },
])("the build fails when $name renames $from", async ({ name, from, to }) => {
  edit(name, from, to);
  await expect(bundle()).rejects.toThrow(`Cannot patch ${name}`);
});

test("the build fails when a patched module has moved", async () => {
  const name = "server/impl/index_range_builder_impl.js";
  renameSync(inLibrary(name), inLibrary("server/impl/ranges.js"));
  edit("server/impl/query_impl.js", "index_range_builder_impl.js", "ranges.js");
  await expect(bundle()).rejects.toThrow(`Cannot patch ${name}`);
});
