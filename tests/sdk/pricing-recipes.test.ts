import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { startHoldfast } from "../../lib/testing/start-holdfast.ts";

const holdfast = await startHoldfast();
const folder = mkdtempSync(join(tmpdir(), "recipes-"));
mkdirSync(join(folder, ".holdfast"));
writeFileSync(join(folder, ".holdfast/operator-key"), holdfast.operatorKey);
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await holdfast.close();
});

/** The shell examples of a guide, with the heading above each. */
function examplesOf(guide: string) {
  const sections = readFileSync(join(import.meta.dirname, `../../docs/${guide}.md`), "utf8").split("\n## ");
  return sections.flatMap((section) => {
    const script = /```sh\n(.*?)\n```/s.exec(section)?.[1];
    return script === undefined ? [] : [{ title: section.split("\n")[0], script }];
  });
}

const [setup, ...recipes] = examplesOf("pricing");
const functions = `${examplesOf("usage-and-customers")[0]!.script}\n${setup!.script}`;

test.each(recipes)("the recipe $title gives the responses that it shows", async ({ script }) => {
  const commands = script.split("\n");
  const { stdout } = await promisify(execFile)("bash", ["-c", `${functions}\n${commands.join("\necho\n")}`], {
    cwd: folder,
    env: {
      ...process.env,
      no_proxy: "127.0.0.1",
      HOLDFAST_URL: holdfast.baseUrl,
      HOLDFAST_API_KEY: holdfast.apiKey,
    },
  });
  const responses = stdout.split("\n").map((line) => JSON.parse(line));
  expect(responses.filter((response) => "detail" in response)).toEqual([]);
  expect(responses).toMatchObject(commands.map((command) => JSON.parse(command.split(" # ")[1] ?? "{}")));
});
