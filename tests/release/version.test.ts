import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { ROOT } from "../../scripts/support/root.ts";
import { RELEASES } from "./releases.ts";

test("the version is new, because npm keeps the installed code of a tarball with the same version", () => {
  expect(RELEASES.map(({ version }) => version)).not.toContain(manifest.version);
});

test.each([
  ["lib/sdk/package.json", /"version": "(.*)"/],
  ["lib/sdk-python/pyproject.toml", /^version = "(.*)"/m],
  ["package-lock.json", /"version": "(.*)"/],
  ["CHANGELOG.md", /^## (\d.*)/m],
])("%s has the server's version", (file, pattern) => {
  expect(pattern.exec(readFileSync(join(ROOT, file), "utf8"))?.[1]).toBe(manifest.version);
});
