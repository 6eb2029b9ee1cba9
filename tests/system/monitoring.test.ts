import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { hasPromtool, parseScrape } from "../helpers/prometheus.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";

test(
  "a new server exports every alerting metric, without counting its warm-up",
  { timeout: 180_000 },
  async () => {
    const dataDir = tempFolder();
    const stack = await runStack(dataDir, ["--api-only"]);
    const text = await stack.scrape();
    const samples = parseScrape(text);
    expect(stack.output()).toMatch(/warm-up: [1-9]\d* jobs/);
    expect(Object.keys(samples).filter((name) => name.startsWith("holdfast_api_"))).toEqual([]);
    expect(samples).toMatchObject({
      holdfast_gate_batches_single_total: 0,
      holdfast_reporting_pending_meters: 0,
      holdfast_gate_batches_batched_total: 0,
      'holdfast_process_restarts_total{process="local-convex"}': 0,
    });
    expect(samples["holdfast_database_size_bytes"]).toBeGreaterThan(100_000);
    expect(samples["holdfast_disk_size_bytes"]).toBeGreaterThanOrEqual(samples["holdfast_disk_free_bytes"]!);
    for (const name of process.platform === "linux" ? ["web", "local-convex"] : ["web"])
      expect(samples[`holdfast_process_resident_memory_bytes{process="${name}"}`]).toBeGreaterThan(20e6);
    const alerting = readFileSync("deploy/prometheus/alerts.yml", "utf8").match(/holdfast_\w+/g)!;
    // replica.test.ts covers the metrics that need a replica.
    expect(alerting.filter((name) => !text.includes(`# TYPE ${name} `))).toEqual([
      "holdfast_replica_lag_seconds",
      "holdfast_replica_restorable",
      "holdfast_last_backup_timestamp_seconds",
    ]);

    const backUp = (to: string) =>
      spawnSync(process.execPath, ["scripts/holdfast.mjs", "backup", "--to", to, "--data-dir", dataDir])
        .status;
    const lastBackup = async () =>
      parseScrape(await stack.scrape())["holdfast_last_backup_timestamp_seconds"];
    const beforeSeconds = Math.floor(Date.now() / 1000);
    expect([backUp(tempFolder()), await lastBackup()]).toEqual([1, undefined]);
    expect(backUp(`${tempFolder()}/copy`)).toBe(0);
    expect(await lastBackup()).toBeGreaterThanOrEqual(beforeSeconds);

    for (const [part, name] of [
      ["local-convex", "local-convex"],
      ["serve.mjs", "web"],
    ]) {
      process.kill(stack.pids(part)[0]!, "SIGKILL");
      await expect
        .poll(async () => parseScrape(await stack.scrape()), { timeout: 60_000 })
        .toMatchObject({
          holdfast_database_up: 1,
          [`holdfast_process_restarts_total{process="${name}"}`]: 1,
        });
    }

    if (!hasPromtool) return;
    await stack.operator("/accounts");
    const { stderr } = spawnSync("promtool", ["check", "metrics"], {
      input: await stack.scrape(),
      encoding: "utf8",
    });
    // Allow promtool's warning about these names, which end in `_ms`. They have been released, so they cannot change.
    const released =
      /^holdfast_(?:api_request_duration|run_last_good|clicks_oldest_queued_at)_ms .*abbreviated units/;
    expect(stderr.split("\n").filter((line) => line !== "" && !released.test(line))).toEqual([]);
  },
);
