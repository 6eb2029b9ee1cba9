import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../../scripts/support/root.ts";
import { withTempFolder } from "../../scripts/support/temp/engine.ts";
import { hasPromtool } from "../helpers/prometheus.ts";

const RULES = join(ROOT, "deploy/prometheus/alerts.yml");

/**
 * Each series has one sample a minute for half an hour, in promtool's notation. The `healthy` values raise no alert,
 * and the `faulty` values raise the named alert.
 */
const CASES: [alert: string, series: string, healthy: string, faulty: string][] = [
  ["Unreachable", 'up{job="holdfast"}', "1x28 0 1", "0x30"],
  ["DatabaseDown", "holdfast_database_up", "1x29 0", "0x30"],
  ["ServerErrors", 'holdfast_api_requests_total{status="503"}', "0+1x30", "0+10x30"],
  ["ModelServerErrors", "holdfast_gateway_upstream_errors_total", "0x30", "0+50x30"],
  ["LimitsUnknown", 'holdfast_refusals_total{code="limit_unknown"}', "0x25 9x4", "0+1x30"],
  ["DiskLow", "holdfast_disk_free_bytes", "2e10x30", "9e9x30"],
  ["SpoolDown", "holdfast_spool_up", "1x28 0 0", "0x30"],
  ["ReplicaLag", "holdfast_replica_lag_seconds", "2x29 90", "0+60x30"],
  ["ReplicaBroken", "holdfast_replica_restorable", "1x29 0", "0x30"],
  ["Restarting", 'holdfast_process_restarts_total{process="web"}', "0x15 1x14", "0+1x30"],
  ["MemoryHigh", 'holdfast_process_resident_memory_bytes{process="web"}', "4e8x30", "2e9x30"],
  ["WorkerUnhealthy", 'holdfast_worker_healthy{name="sweeper"}', "1x30", "0x30"],
  ["ReviewOpen", "holdfast_reviews_open", "0x25 1x4", "1x30"],
  ["DeliveriesDelayed", 'holdfast_deliveries_oldest_pending_seconds{endpoint="a"}', "60x30", "0+60x30"],
  ["DeliveriesFailed", 'holdfast_deliveries_failed{endpoint="a"}', "3x30", "3x15 4x14"],
  [
    "DeliveriesFailed",
    'holdfast_deliveries_newest_failed_timestamp_seconds{endpoint="a"}',
    "7x30",
    "7x15 9x14",
  ],
  ["EndpointGone", 'holdfast_deliveries_endpoint_gone{endpoint="a"}', "0x30", "0x25 1x4"],
  ["ReportingLag", "holdfast_reporting_lag_seconds", "55x30", "0+60x30"],
  ["ArchiveOverdue", "holdfast_archive_overdue_seconds", "90000+60x30", "172800+60x30"],
  // The test's clock starts at 0.
  ["BackupOverdue", "holdfast_last_backup_timestamp_seconds", "-90000x30", "-172800x30"],
];
const BACKGROUND = [
  { series: 'holdfast_api_requests_total{status="200"}', values: "0+100x30" },
  { series: "holdfast_disk_size_bytes", values: "1e11x30" },
];

function scenario([faultyAlert, faultySeries]: readonly string[]) {
  const series = CASES.map(([, name, healthy, faulty]) => ({
    series: name,
    values: name === faultySeries ? faulty : healthy,
  }));
  // Add a matching series of failed API requests, because each error from a model server is also counted as a request.
  const relayed = series.find(({ series: name }) => name.includes("upstream_errors"))!.values;
  series.push({
    series: 'holdfast_api_requests_total{operation="gatewayChat",status="500"}',
    values: relayed,
  });
  const firing = faultyAlert === "" ? [] : [{ labels: `{alertname="Holdfast${faultyAlert}"}`, value: 1 }];
  return {
    interval: "1m",
    input_series: [...BACKGROUND, ...series],
    promql_expr_test: [
      { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: "30m", exp_samples: firing },
    ],
  };
}

test.skipIf(!hasPromtool)("each alert rule fires for its fault and for no other", async () => {
  const alerts = [...new Set(CASES.map(([alert]) => alert))];
  expect(readFileSync(RULES, "utf8").match(/(?<=alert: Holdfast)\w+/g)).toEqual(alerts);
  await withTempFolder(async (folder) => {
    const file = join(folder, "tests.yml");
    writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests: [[""], ...CASES].map(scenario) }));
    for (const args of [
      ["check", "rules", "--lint-fatal", RULES],
      ["test", "rules", file],
    ]) {
      const { status, stderr } = spawnSync("promtool", args, { encoding: "utf8" });
      expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
    }
  });
});

test.skipIf(!hasPromtool)("the guide's scrape configuration is valid", async () => {
  const [, config] = /```yaml\n([^`]+)```/.exec(readFileSync(join(ROOT, "docs/operations.md"), "utf8"))!;
  await withTempFolder(async (folder) => {
    writeFileSync(join(folder, "prometheus.yml"), config!);
    writeFileSync(join(folder, "operator-key"), "hf_op_key\n");
    copyFileSync(RULES, join(folder, "alerts.yml"));
    const { status, stderr } = spawnSync("promtool", ["check", "config", "prometheus.yml"], {
      cwd: folder,
      encoding: "utf8",
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  });
});
