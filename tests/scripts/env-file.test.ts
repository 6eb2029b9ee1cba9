import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readEnvFile } from "../../scripts/stack/env-file.ts";

test("an empty variable takes nothing away; a missing file and a variable with two values are named", () => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-env-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "tenant.env");
  expect(() => readEnvFile(file)).toThrow(`the file ${file} cannot be read`);
  writeFileSync(file, "# a tenant\nKINDE_CLIENT_ID=web\nKINDE_API_AUDIENCE=\n");
  expect(readEnvFile(file)).toEqual({ KINDE_CLIENT_ID: "web" });
  writeFileSync(file, "A=\nB=same\nA=filled in\nB=same\n");
  expect(readEnvFile(file)).toEqual({ A: "filled in", B: "same" });
  for (const text of ["A=first\nB=b\nA=second\n", "A=first\nA=\n"]) {
    writeFileSync(file, text);
    expect(() => readEnvFile(file)).toThrow(`the file ${file} gives A twice, with different values`);
  }
});

test("a file that is not there is told of by the command: Node has an option of that name too", () => {
  const argv = ["run", "-s", "doctor", "--", "--env-file", "nowhere.env"];
  const { status, stderr } = spawnSync("npm", argv, { encoding: "utf8" });
  expect({ status, stderr }).toEqual({ status: 1, stderr: "doctor: the file nowhere.env cannot be read\n" });
});
