import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

const SUPPORT = join(import.meta.dirname, "../../scripts/support");

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-reader-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

/** Runs a script with the given `main`, and closes its output after the first line, as `| head -1` does. */
async function runAndStopReading(main: string) {
  const script = join(root, "script.mts");
  writeFileSync(
    script,
    `import { outliveReader, runMain } from ${JSON.stringify(join(SUPPORT, "cli.ts"))};
    import { withTempFolder } from ${JSON.stringify(join(SUPPORT, "temp/engine.ts"))};
    import { writeLogLine } from ${JSON.stringify(join(SUPPORT, "../../lib/shared/log-line.ts"))};
    const talk = () => new Promise(() => setInterval(() => console.log("more"), 1));
    await runMain("talker", async () => { ${main}; return 0; });`,
  );
  const child = spawn(process.execPath, [script], { stdio: ["ignore", "pipe", "pipe"] });
  let errors = "";
  child.stderr.on("data", (chunk) => (errors += String(chunk)));
  const ended = once(child, "close");
  const [chunk] = (await once(child.stdout, "data")) as [Buffer];
  child.stdout.destroy();
  const [exitCode] = await ended;
  return { firstLine: chunk.toString("utf8").split("\n")[0]!, exitCode, errors };
}

test("a script exits silently when its output is closed", async () => {
  const { exitCode, errors } = await runAndStopReading("await talk()");
  expect({ exitCode, errors }).toEqual({ exitCode: 141, errors: "" });
});

test("a script cleans up before it exits on a closed output", async () => {
  const { firstLine, exitCode, errors } = await runAndStopReading(
    "await withTempFolder(async (folder) => { console.log(folder); await talk(); })",
  );
  expect(existsSync(firstLine)).toBe(false);
  expect({ exitCode, errors }).toEqual({ exitCode: 143, errors: "" });
});

test("a server keeps running and logging after its output is closed", async () => {
  const { exitCode, errors } = await runAndStopReading(`
    outliveReader();
    const talking = setInterval(() => console.log("more"), 1);
    await new Promise((resolve) => process.stdout.once("error", resolve));
    clearInterval(talking);
    writeLogLine("stdout", "lost");
    writeLogLine("stderr", "running")`);
  expect({ exitCode, errors }).toEqual({ exitCode: 0, errors: "running\n" });
});
