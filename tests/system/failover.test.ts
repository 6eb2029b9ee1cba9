import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { hasReplicaTools, S3_ENV, startBucket } from "../helpers/replica.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { runScript } from "../scripts/run-script.ts";

test.skipIf(!hasReplicaTools)(
  "a takeover permanently stops the old server, the new server's writes can be restored, and a lost generation is reported",
  { timeout: 480_000 },
  async () => {
    const { url, folder, server } = await startBucket();
    const [a, b, c] = [tempFolder(), tempFolder(), tempFolder()];
    const start = (dataDir: string, ...more: string[]) =>
      runStack(dataDir, ["--api-only", "--replica-url", url, ...more], S3_ENV);
    const restore = (dataDir: string, ...more: string[]) =>
      runScript(["scripts/restore.ts", "--data-dir", dataDir, "--replica-url", url, ...more], S3_ENV);
    const uploads = (): number => readdirSync(join(folder, "0000")).length;

    const old = await start(a);
    await expect.poll(uploads).toBeGreaterThan(0);
    expect(await restore(b)).toMatchObject({ status: 0 });
    const before = uploads();
    await old.operator("/accounts", { name: "given up", limitUnits: 1 });
    await expect.poll(uploads).toBeGreaterThan(before);
    await expect(start(b)).rejects.toThrow("--take-over");

    expect(await (await start(b, "--take-over")).stop()).toBe(0);
    // Restarting the server must keep the same write-ahead log, so that Litestream can continue instead of copying the
    // database again.
    const logHeader = (): Buffer => readFileSync(join(b, "convex.sqlite-wal")).subarray(0, 32);
    const header = logHeader();
    const next = await start(b);
    expect(logHeader()).toEqual(header);
    const { account } = (await next.operator("/accounts", { name: "kept", limitUnits: 1 })).json;
    expect(await old.ended).toBe(1);
    expect(await next.stop(), `the log:\n${next.output()}`).toBe(0);

    // A restored server writes to a new generation of the replica. Delete the first generation, because a restore must
    // not need it.
    for (const level of readdirSync(folder).filter((name) => /^\d/.test(name)))
      rmSync(join(folder, level), { recursive: true });
    expect(await restore(c)).toMatchObject({ status: 0 });
    const third = await start(c);
    expect((await third.operator(`/accounts/${account.id}`)).status).toBe(200);
    const health = async () => await (await fetch(`${third.url}/api/health`)).json();
    await expect
      .poll(async () => (await health()).parts.replica, { interval: 500 })
      .toEqual({ status: "ok", lagSeconds: expect.any(Number) });
    // Deletes the replica's newest generation. The test calls this repeatedly, because a snapshot or a retried upload
    // can recreate a generation this recent.
    const loseGeneration = (): void =>
      rmSync(join(folder, "g3"), { recursive: true, force: true, maxRetries: 5 });
    loseGeneration();
    await expect
      .poll(() => health().finally(loseGeneration), { timeout: 70_000, interval: 1_000 })
      .toMatchObject({ status: "degraded", parts: { replica: { status: "degraded" } } });
    expect(await third.scrape()).toContain("holdfast_replica_restorable 0");
    await third.stop();
    loseGeneration();
    // An old server that starts while the replica is unresponsive stops as soon as the replica responds.
    server.kill("SIGSTOP");
    const rebooted = await start(b, "--take-over");
    server.kill("SIGCONT");
    expect(await rebooted.ended).toBe(1);
    expect(rebooted.output()).toContain("out of date");
    expect(await restore(tempFolder())).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("--generation 2"),
    });
    expect(await restore(tempFolder(), "--generation", "2")).toMatchObject({ status: 0 });

    rmSync(join(folder, "claims"), { recursive: true });
    await expect(start(a)).rejects.toThrow("taken over");
  },
);
