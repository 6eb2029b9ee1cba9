# Alert rules for a scrape job named "holdfast". docs/operations.md shows the scrape configuration.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastUnreachable
        expr: up{job="holdfast"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus cannot scrape Holdfast. Check the server and the operator key.

      - alert: HoldfastDatabaseDown
        expr: holdfast_database_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The database is not responding. GET /api/health gives the reason.

      - alert: HoldfastServerErrors
        expr: >
          (sum without (operation, status) (rate(holdfast_api_requests_total{status=~"5.."}[5m]))
          - rate(holdfast_gateway_upstream_errors_total[5m]))
          / sum without (operation, status) (rate(holdfast_api_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: More than 5% of API requests are failing.

      - alert: HoldfastModelServerErrors
        expr: >
          rate(holdfast_gateway_upstream_errors_total[5m])
          / sum without (operation, status) (rate(holdfast_api_requests_total{operation=~"gateway.+"}[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 5% of gateway requests are failing at their model server.

      - alert: HoldfastLimitsUnknown
        expr: increase(holdfast_refusals_total{code="limit_unknown"}[5m]) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: Jobs are being refused because their limits cannot be read from the billing provider.

      - alert: HoldfastDiskLow
        expr: holdfast_disk_free_bytes < 512 * 2^20 or holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The data disk has less than 10% or 512 MiB free.

      - alert: HoldfastSpoolDown
        expr: holdfast_spool_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Clicks cannot be spooled, so redirects depend on the database. Check the data disk.

      - alert: HoldfastReplicaLag
        expr: holdfast_replica_lag_seconds > 60
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The replica is over a minute behind, and a disk failure would lose those writes. See Litestream's log.

      - alert: HoldfastReplicaBroken
        expr: holdfast_replica_restorable == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The replica cannot be restored. See the reason in /api/health.

      - alert: HoldfastRestarting
        expr: increase(holdfast_process_restarts_total[30m]) > 2
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.process }} process keeps crashing.

      - alert: HoldfastMemoryHigh
        expr: holdfast_process_resident_memory_bytes > 1.5 * 2^30
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.process }} process uses more than 1.5 GiB of memory.

      - alert: HoldfastWorkerUnhealthy
        expr: holdfast_worker_healthy == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.name }} worker is late or has failed.

      - alert: HoldfastReviewOpen
        expr: holdfast_reviews_open > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A review needs a decision. See GET /api/v1/ops/reviews.

      - alert: HoldfastDeliveriesDelayed
        expr: holdfast_deliveries_oldest_pending_seconds > 15 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Deliveries to {{ $labels.endpoint }} have been pending for over 15 minutes.

      - alert: HoldfastDeliveriesFailed
        # Both conditions are needed: the count is capped at 100, and the timestamp does not change if an older delivery
        # fails after a newer one.
        expr: >
          delta(holdfast_deliveries_failed[1h]) > 0
          or delta(holdfast_deliveries_newest_failed_timestamp_seconds[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: Deliveries to {{ $labels.endpoint }} have failed and are no longer retried.

      - alert: HoldfastEndpointGone
        expr: holdfast_deliveries_endpoint_gone == 1
        labels: { severity: warning }
        annotations:
          summary: The endpoint {{ $labels.endpoint }} responded with 410 and was disabled. Enable or delete it.

      - alert: HoldfastReportingLag
        expr: holdfast_reporting_lag_seconds > 15 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Usage has not reached the billing provider for over 15 minutes.

      - alert: HoldfastArchiveOverdue
        # Archiving is optional, so this stays silent until one day has been archived. To also catch a timer that never
        # ran, add `or holdfast_archive_pending_age_seconds > 103 * 86400`, with your --keep-days plus 3.
        # After raising --keep-days by 30, silence the alert for 30 days.
        expr: holdfast_archive_overdue_seconds > 36 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Two daily runs of `holdfast archive` have failed or did not start. Check its timer and its log.

      - alert: HoldfastBackupOverdue
        # This stays silent until the first backup or restore. If you stop making backups, delete `last-backup` in the data directory.
        expr: time() - holdfast_last_backup_timestamp_seconds > 36 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: No run of `holdfast backup` has succeeded for 36 hours. Check its timer and its log.
