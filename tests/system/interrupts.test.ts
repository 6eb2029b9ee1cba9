import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { withFolderCleanup, cleanUpOnSignal } from "../../scripts/support/interrupts.ts";

const INTERRUPTS = join(import.meta.dirname, "../../scripts/support/interrupts.ts");
const TEMP_ENGINE = join(import.meta.dirname, "../../scripts/support/temp/engine.ts");

let root = "";
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "holdfast-interrupts-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

test.each([
  ["SIGINT", 130],
  ["SIGTERM", 143],
] as const)(
  "%s runs a script's cleanup in reverse order, and then removes its folder",
  async (signal, code) => {
    const seen = join(root, "seen");
    const script = join(root, "script.mts");
    writeFileSync(
      script,
      `import { existsSync, writeFileSync } from "node:fs";
    import { cleanUpOnSignal } from ${JSON.stringify(INTERRUPTS)};
    import { withTempFolder } from ${JSON.stringify(TEMP_ENGINE)};
    await withTempFolder(async (folder) => {
      let fail = () => {};
      const work = new Promise((_, reject) => (fail = () => reject(new Error("cut off"))));
      cleanUpOnSignal(async () => {
        fail();
        await new Promise((resolve) => setTimeout(resolve, 20));
        writeFileSync(${JSON.stringify(seen)}, String(existsSync(folder)));
      });
      console.log(folder);
      setInterval(() => {}, 1000);
      await work;
    });`,
    );
    const child = spawn(process.execPath, [script], { stdio: ["ignore", "pipe", "pipe"] });
    let errors = "";
    child.stderr.on("data", (chunk) => (errors += String(chunk)));
    const ended = once(child, "close");
    const [line] = (await once(child.stdout, "data")) as [Buffer];
    const folder = line.toString("utf8").trim();
    expect(existsSync(folder)).toBe(true);
    child.kill(signal);
    expect(await ended).toEqual([code, null]);
    expect(readFileSync(seen, "utf8")).toBe("true");
    expect(existsSync(folder)).toBe(false);
    // The cleanup makes the interrupted work fail, which is expected and must not be printed.
    expect(errors).toBe("");
  },
);

test("without a signal, the folder is removed when the work ends, and so is the signal listener", async () => {
  const before = process.listenerCount("SIGINT");
  const forget = cleanUpOnSignal(() => expect.unreachable());
  const work = withFolderCleanup(root, () => Promise.reject(new Error("no")));
  expect(process.listenerCount("SIGINT")).toBe(before + 1);
  await expect(work).rejects.toThrow("no");
  forget();
  expect(existsSync(root)).toBe(false);
  expect(process.listenerCount("SIGINT")).toBe(before);
});
