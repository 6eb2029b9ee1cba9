import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const MODULE = new URL("../../../lib/shared/require-node.mjs", import.meta.url);
const REFUSED = { status: 1, stderr: expect.stringMatching(/^.*26\.12\.1.*\n$/) };
const STARTED = { status: 0, stderr: "" };

test.each([
  ["24.22.1", REFUSED],
  ["26.9.0", REFUSED],
  ["26.12.0", REFUSED],
  ["26.12.1", STARTED],
  ["26.100.0", STARTED],
  ["27.0.0", STARTED],
])("Node %s starts only if its Brotli decoder is fixed", (version, expected) => {
  const script = `Object.defineProperty(process.versions, "node", { value: "${version}" }); import("${MODULE.href}")`;
  expect(spawnSync(process.execPath, ["-e", script], { encoding: "utf8" })).toMatchObject(expected);
});
