import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../lib/sdk/index.ts";
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { serviceKeyFile } from "../../scripts/demo/state.ts";
import { lockPathOf } from "../../scripts/stack/data-dir.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { ROOT } from "../../scripts/support/root.ts";
import { freePorts } from "../../scripts/support/temp/stack.ts";

test(
  "the README's start command, load commands and TypeScript work in their order",
  { timeout: 400_000 },
  async () => {
    const readme = readFileSync(join(ROOT, "README.md"), "utf8");
    const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    // The commands run in an empty folder, so that they use their default data directories.
    const cwd = mkdtempSync(join(tmpdir(), "readme-"));
    const [start, jobs, clicks] = readme.match(/^(?:npm start|node scripts\/load)[^#\n]*/gm)!.map((command) =>
      command
        .replace("npm start --", scripts.start)
        .trim()
        .split(" ")
        .slice(1)
        .map((word) => (word.includes("scripts/") ? join(ROOT, word) : word)),
    );
    // An earlier plain start has left its key.
    mkdirSync(join(cwd, ".holdfast"));
    writeFileSync(join(cwd, ".holdfast/operator-key"), `hf_op_${"a".repeat(43)}`);

    const { port, convexPort, kindePort } = await freePorts();
    const ports = [`--port=${port}`, `--convex-port=${convexPort}`, `--kinde-port=${kindePort}`];
    const server = spawn(process.execPath, [...start!, ...ports, "--exit-with-parent"], {
      cwd,
      stdio: ["pipe", "pipe", "inherit"],
    });
    const ended = once(server, "close");
    onTestFinished(async () => {
      server.kill();
      await ended;
      rmSync(cwd, { recursive: true });
    });
    const running = new Promise((resolve) =>
      server.stdout.on("data", (chunk) => String(chunk).includes("Holdfast runs.") && resolve("running")),
    );
    expect(await Promise.race([running, ended])).toBe("running");

    const run = async (args: string[]) => (await promisify(execFile)(process.execPath, args, { cwd })).stdout;
    expect(await run(jobs!)).toMatch(/started +100\n\s*refused +20\n/);
    expect(await run(clicks!)).toMatch(/ledger +5000\n.*provider's meter +5000\n\s*verdict +match\n/s);

    // The example runs on the demo, and again after the quickstart has given its customer a small limit.
    const apiKey = readFileSync(serviceKeyFile(join(cwd, ".holdfast-demo")), "utf8").trim();
    const baseUrl = `http://localhost:${port}`;
    const example = /```ts\n(.*?)```/s
      .exec(readme)![1]!
      .replace("@holdfast/sdk", join(ROOT, "lib/sdk/index.ts"))
      .replace("http://localhost:3000", baseUrl);
    const runExample = () =>
      promisify(execFile)(process.execPath, ["--input-type=module", "--eval", example], {
        cwd: ROOT,
        env: { ...process.env, HOLDFAST_API_KEY: apiKey },
      });
    const client = new Holdfast({ baseUrl, apiKey });
    await runExample();
    await client.customers.upsert("team_42", { limits: { tokens: 1000 } });
    await runExample();
    expect(await client.usage.get({ customer: "team_42" })).toMatchObject({ usedUnits: 1200 });

    // If a plain server runs too, --url selects the demo's key.
    const other = {
      ...lockOwner(lockPathOf(join(cwd, ".holdfast-demo"))),
      note: { webUrl: `http://127.0.0.1:${await freePort()}` },
    };
    writeFileSync(lockPathOf(join(cwd, ".holdfast")), JSON.stringify(other));
    expect(lockOwner(lockPathOf(join(cwd, ".holdfast")))).toMatchObject(other);
    expect(await run([...jobs!, "--url", `http://localhost:${port}`])).toMatch(/started +100\n/);
  },
);
