import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createCall } from "../../lib/sdk/api.ts";
import { memoryMb, processTree } from "../../scripts/dev/bench/peak-memory.ts";
import { withServers } from "../../scripts/stack/servers.ts";
import { withTempFolder } from "../../scripts/support/temp/engine.ts";
import { freePorts, startTempStack } from "../../scripts/support/temp/stack.ts";

const more = ["--demo", "--api-only"];

async function interruptSeeding(dataDir: string, signal: NodeJS.Signals): Promise<number | null> {
  const { port, convexPort } = await freePorts();
  const flags = [
    `--data-dir=${dataDir}`,
    `--port=${port}`,
    `--convex-port=${convexPort}`,
    "--exit-with-parent",
  ];
  const child = spawn(process.execPath, ["scripts/holdfast.mjs", "start", ...more, ...flags], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  child.stdout.on("data", (chunk) => String(chunk).includes("day 8 ") && child.kill(signal));
  await once(child, "close");
  return child.exitCode;
}

test("after interrupted seedings, the demo starts with the whole sample business", { timeout: 300_000 }, () =>
  withTempFolder((dataDir) =>
    withServers(async (started) => {
      expect(await interruptSeeding(dataDir, "SIGINT")).toBe(0);
      expect(await interruptSeeding(dataDir, "SIGKILL")).toBeNull();
      expect(existsSync(join(dataDir, "convex.sqlite"))).toBe(false);
      await expect(
        started(startTempStack(dataDir, { more: ["--api-only", "--test-clock"] })),
      ).rejects.toThrow("add --demo");

      const stack = await started(startTempStack(dataDir, { more }));
      // The TypeScript loader may keep a small bundler, but the one that built the functions has stopped.
      const bundlers = processTree(stack.pid).filter(({ command }) => command.includes("esbuild --service"));
      expect(bundlers.filter(({ pid }) => memoryMb(pid) > 80)).toEqual([]);
      const apiKey = readFileSync(join(dataDir, "service-key"), "utf8").trim();
      for (const key of [apiKey, stack.operatorKey]) expect(stack.output()).toContain(key);
      const service = createCall({ baseUrl: stack.url, apiKey });
      const { customers } = await service("listCustomers", { limit: 100 });
      expect(customers).toHaveLength(31);
      const having = (status: string) =>
        customers.filter(({ subscription }) => subscription?.status === status).map(({ name }) => name);
      expect([having("trialing"), having("past_due")]).toEqual([["Thistle Design"], ["Fabrikam"]]);
      expect(
        (await service("listInvoices", { externalId: "acme" })).invoices.map(({ status }) => status),
      ).toEqual(["paid", "paid", "paid"]);
      expect((await service("getUsage", { customer: "tailspin" })).included?.rolledUnits).toBeGreaterThan(0);
      expect((await service("listGrants", { externalId: "acme" })).grants).toMatchObject([{ units: 25e6 }]);
    }),
  ),
);
