/** @module-tag slow */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../lib/sdk/index.ts";
import { DAY_MS } from "../../lib/shared/durations.ts";
import { startHoldfast } from "../../lib/testing/start-holdfast.ts";

const blocks = readFileSync("docs/first-invoice.md", "utf8").matchAll(/```\w+\n(.*?)```/gs);
const [list, push, functions, sell, record, check] = Array.from(blocks, ([, code]) => code!);

test(
  "the tutorial's commands lead to a paid invoice that matches its statement",
  { timeout: 120_000 },
  async () => {
    const holdfast = await startHoldfast({ stripe: true });
    const cwd = mkdtempSync(join(tmpdir(), "tutorial-"));
    onTestFinished(() => holdfast.close().then(() => rmSync(cwd, { recursive: true })));
    for (const name of ["package.json", "node_modules", "scripts"])
      symlinkSync(resolve(name), join(cwd, name));
    mkdirSync(join(cwd, ".holdfast-demo"));
    writeFileSync(join(cwd, ".holdfast-demo/operator-key"), holdfast.operatorKey);
    writeFileSync(join(cwd, ".holdfast-demo/service-key"), holdfast.apiKey);
    writeFileSync(join(cwd, "pricing.json"), list!);
    const env = { ...process.env, no_proxy: "127.0.0.1", HOLDFAST_URL: holdfast.baseUrl };
    const run = (script = "") => promisify(execFile)("bash", ["-ec", functions + script], { cwd, env });
    const lastResponse = async (script = "") =>
      JSON.parse((await run(script)).stdout.trim().split("\n").at(-1)!);

    await run(push);
    await holdfast.stripe.completeCheckout((await lastResponse(sell)).url);
    const { total, cycle } = await lastResponse(record);
    expect(total).toBe("32.00");
    await holdfast.advanceMs(32 * DAY_MS);
    expect((await lastResponse(check)).invoices).toMatchObject([
      { status: "paid", total: "32.00" },
      { status: "paid", total: "20.00" },
    ]);
    const statement = await new Holdfast(holdfast).usage.statement({
      customer: "team_42",
      cycle: cycle.name,
    });
    expect(statement).toMatchObject({ invoicing: { status: "matches" } });
  },
);
