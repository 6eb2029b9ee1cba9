import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { formatEnvFile, readEnvFile, unknownVariableWarnings } from "../../scripts/stack/env-file.ts";

test("an empty variable is ignored, and a missing file or a variable with two values is an error that names it", () => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-env-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "tenant.env");
  expect(() => readEnvFile(file)).toThrow(`cannot read ${file}`);
  writeFileSync(file, "# a tenant\nKINDE_CLIENT_ID=web\nKINDE_API_AUDIENCE=\n");
  expect(readEnvFile(file)).toEqual({ KINDE_CLIENT_ID: "web" });
  writeFileSync(file, "A=\nB=same\nA=filled in\nB=same\n");
  expect(readEnvFile(file)).toEqual({ A: "filled in", B: "same" });
  for (const text of ["A=first\nB=b\nA=second\n", "A=first\nA=\n"]) {
    writeFileSync(file, text);
    expect(() => readEnvFile(file)).toThrow(`${file} sets A twice`);
  }
});

test(
  "a missing env file is reported by the command, although Node also has an --env-file option",
  { tags: ["slow"] },
  () => {
    const argv = ["run", "-s", "doctor", "--", "--env-file", "nowhere.env"];
    const { status, stderr } = spawnSync("npm", argv, { encoding: "utf8" });
    expect({ status, stderr }).toEqual({
      status: 1,
      stderr: expect.stringMatching(/^doctor: .*nowhere\.env.*\n$/),
    });
  },
);

function read(content: string | Buffer): Record<string, string> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-env-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "test.env"), content);
  return readEnvFile(join(folder, "test.env"));
}

const CLEAN = "# comment\nA=März=1\nB=2\n";

test.each<[string, string | Buffer]>([
  ["a byte order mark", `\uFEFF${CLEAN}`],
  ["UTF-16", Buffer.from(`\uFEFF${CLEAN}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\uFEFF${CLEAN}`, "utf16le").swap16()],
  ["CRLF and CR", "A=März=1\r\nB=2\r"],
  ["a line of spaces", "A=März=1\n  \t\nB=2"],
  ["export, spaces, quotes and comments", "  export A = 'März=1' # it's\n  # C=3\nB=2 # two\nD= # none"],
])("a file with %s is read like a clean one", (_name, content) => {
  expect(read(content)).toEqual({ A: "März=1", B: "2" });
});

test.each(['[{"key":"pro"}]', `[{"name":"Joe's"}]`, String.raw`^\n\.$`, " a #b", "one\ntwo"])(
  "the value %j is written so that Holdfast and Node read it unchanged",
  (value) => {
    const text = formatEnvFile({ A: value, B: "", C: undefined });
    expect([read(text), { ...parseEnv(text) }]).toEqual([{ A: value }, { A: value }]);
  },
);

test("a value with $ is written in single quotes, so that a shell does not expand it", () => {
  expect(formatEnvFile({ A: "ab$cd" })).toBe("A='ab$cd'\n");
});

test("a value with every kind of quote is refused by its name", () => {
  expect(() => formatEnvFile({ A: "\"'`canary" })).toThrow(/^A (?!.*canary)/);
});

test("a quoted value keeps #, spaces and line breaks", () => {
  expect(read('A=" a#b\\nc\nd"')).toEqual({ A: " a#b\nc\nd" });
});

test.each(["B: canary", "canary", 'B="canary', "B=“canary”", "B=canary#2", "B=#canary", 'B="a"canary'])(
  "%s is rejected by line number, without its value",
  (line) => {
    expect(() => read(`A=1\n${line}\nC=3`)).toThrow(/^line 2 (?!.*canary)/);
  },
);

test("a value in a legacy encoding is rejected", () => {
  expect(() => read(Buffer.from(CLEAN, "latin1"))).toThrow("UTF-8");
});

test("only unknown HOLDFAST_ names cause a warning", () => {
  const env = { HOLDFAST_TRUSTED_PROXY: "1", HOLDFAST_TRUSTED_PROXIES: "1", PATH: "/" };
  expect(unknownVariableWarnings(env)).toEqual([expect.stringContaining("HOLDFAST_TRUSTED_PROXY ")]);
});
