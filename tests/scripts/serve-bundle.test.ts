import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { readSavedBuild } from "../../lib/local-convex/bundle.ts";
import { saveFunctionsBuild } from "../../scripts/build/bundle.ts";
import { bundleWebServer, WEB_SERVER_BUNDLE } from "../../scripts/build/serve-bundle.ts";
import { ROOT } from "../../scripts/support/root.ts";

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-serve-"));
  mkdirSync(join(root, "scripts"));
  writeSources("one");
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function writeSources(word: string): void {
  writeFileSync(join(root, "scripts/word.ts"), `export const word: string = "${word}";\n`);
  const lines = ['import { word } from "./word.ts";', "console.log(word);", 'throw new Error("on line 3");'];
  writeFileSync(join(root, "scripts/serve.ts"), lines.join("\n"));
}

const run = () =>
  spawnSync(process.execPath, ["--enable-source-maps", join(root, WEB_SERVER_BUNDLE)], { encoding: "utf8" });

test(
  "the web process runs as plain JavaScript, and its stack traces point to source lines",
  { tags: ["slow"] },
  () => {
    bundleWebServer(root);
    const { stdout, stderr } = run();
    expect(stdout).toBe("one\n");
    expect(stderr).toContain("scripts/serve.ts:3");
  },
);

test("the bundle is rewritten only after the sources change", () => {
  bundleWebServer(root);
  const first = statSync(join(root, WEB_SERVER_BUNDLE)).ino;
  bundleWebServer(root);
  expect(statSync(join(root, WEB_SERVER_BUNDLE)).ino).toBe(first);
  writeSources("two");
  bundleWebServer(root);
  expect(run().stdout).toBe("two\n");
});

test("the saved functions follow an edit, a new module and a deleted one, and are otherwise kept", async () => {
  mkdirSync(join(root, "convex"));
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  const write = (name: string, text: string) => writeFileSync(join(root, "convex", name), text);
  const saved = async () => {
    await saveFunctionsBuild(root, "functions.build");
    const { code } = readSavedBuild(join(root, "functions.build")).functions[0]!;
    return code.match(/"(?:one|two|new)"/g)?.toSorted();
  };
  write("a.ts", 'export { word } from "../scripts/word.ts";');
  expect(await saved()).toEqual(['"one"']);
  const { ino } = statSync(join(root, "functions.build"));
  await saved();
  expect(statSync(join(root, "functions.build")).ino).toBe(ino);
  writeSources("two");
  expect(await saved()).toEqual(['"two"']);
  write("b.ts", 'export const word = "new";');
  expect(await saved()).toEqual(['"new"', '"two"']);
  rmSync(join(root, "convex/b.ts"));
  expect(await saved()).toEqual(['"two"']);
});

test("esbuild runs only after an input or a setting has changed", () => {
  const file = join(root, WEB_SERVER_BUNDLE);
  const isRebuilt = () => {
    writeFileSync(file, `// marked\n${readFileSync(file, "utf8")}`);
    bundleWebServer(root);
    return !readFileSync(file, "utf8").startsWith("// marked");
  };
  bundleWebServer(root);
  expect(isRebuilt()).toBe(false);
  writeFileSync(join(root, "tsconfig.json"), "{}");
  expect([isRebuilt(), isRebuilt()]).toEqual([true, false]);
  writeSources("two");
  expect(isRebuilt()).toBe(true);
});
