/** A stored meter write. The newest record of a cycle carries the cycle's total. */
import { scheduleOf, type Agreement } from "./billing.ts";
import { recordChange } from "./changes.ts";
import type { Emulator } from "./context.ts";
import { timeOrderedId } from "./ids.ts";
import { assignWriteToCycle, type MeterType, type MeterWrite } from "./meter-rules.ts";
import { periodAt } from "./periods.ts";

export interface MeterRecord {
  readonly id: string;
  readonly value: string;
  readonly type: MeterType;
  readonly usedAtMs: number;
  /** The cycle's total after this write. Null if the write was backdated into a closed cycle, which changes no total. */
  readonly totalAfterUnits: number | null;
}

interface Row {
  id: string;
  value: string;
  type: MeterType;
  used_at_ms: number;
  total_after: number | null;
}

export type MeterWriteResult =
  | { kind: "written"; recordId: string }
  | { kind: "refused"; code: string; message: string };

export function writeMeter(
  emulator: Emulator,
  meter: { readonly agreement: Agreement; readonly featureKey: string },
  write: MeterWrite,
): MeterWriteResult {
  const { agreement, featureKey } = meter;
  // An ended billing agreement still accepts usage dated before its end. It is unknown whether Kinde accepts such
  // usage.
  if (agreement.endedAtMs !== null && write.usedAtMs >= agreement.endedAtMs) {
    return { kind: "refused", code: "AGREEMENT_ENDED", message: "the agreement has ended before this usage" };
  }
  const nowMs = emulator.nowMs();
  const placed = assignWriteToCycle(write, {
    ...scheduleOf(emulator, agreement),
    nowMs,
    liveTotalUnits: currentMeterTotal(emulator, agreement, featureKey),
  });
  if (placed.kind === "refused") return placed;
  const id = timeOrderedId("meter_usage", nowMs);
  emulator.storage.run(
    `INSERT INTO meter_records (id, agreement_id, feature_key, value, type, used_at_ms, made_at_ms, cycle_start_ms,
       total_after) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`,
    id,
    agreement.id,
    featureKey,
    String(write.valueUnits),
    write.type,
    write.usedAtMs,
    nowMs,
    placed.cycleStartMs,
    placed.totalAfterUnits,
  );
  recordChange(emulator, {
    kind: "meter_written",
    customerId: agreement.customerId,
    agreementId: agreement.id,
    planKey: agreement.planKey,
    featureKey,
    recordId: id,
    totalUnits: placed.totalAfterUnits ?? write.valueUnits,
  });
  return { kind: "written", recordId: id };
}

/** Returns the total of the current cycle, which is 0 before the cycle's first write. */
export function currentMeterTotal(emulator: Emulator, agreement: Agreement, featureKey: string): number {
  const { startMs } = periodAt(scheduleOf(emulator, agreement), emulator.nowMs());
  const row = emulator.storage.get<{ total_after: number }>(
    `SELECT total_after FROM meter_records
     WHERE agreement_id = ? AND feature_key = ? AND cycle_start_ms = ? AND total_after IS NOT NULL
     ORDER BY seq DESC LIMIT 1`,
    agreement.id,
    featureKey,
    startMs,
  );
  return row?.total_after ?? 0;
}

/** Returns a meter's records, newest first, for the current cycle or for all cycles. */
export function meterRecordsOf(
  emulator: Emulator,
  meter: { readonly agreement: Agreement; readonly featureKey: string },
  options: { readonly allCycles: boolean },
): MeterRecord[] {
  const { startMs } = periodAt(scheduleOf(emulator, meter.agreement), emulator.nowMs());
  return emulator.storage
    .all<Row>(
      `SELECT id, value, type, used_at_ms, total_after FROM meter_records
       WHERE agreement_id = ? AND feature_key = ? AND cycle_start_ms >= ? ORDER BY seq DESC`,
      meter.agreement.id,
      meter.featureKey,
      options.allCycles ? Number.MIN_SAFE_INTEGER : startMs,
    )
    .map((row) => ({
      id: row.id,
      value: row.value,
      type: row.type,
      usedAtMs: row.used_at_ms,
      totalAfterUnits: row.total_after,
    }));
}

/** Lists up to `limit` meters with their number of records, most recently written first. */
export function allMeters(
  emulator: Emulator,
  limit: number,
): { agreementId: string; featureKey: string; records: number }[] {
  return emulator.storage.all(
    `SELECT agreement_id AS agreementId, feature_key AS featureKey, count(*) AS records
     FROM meter_records GROUP BY agreement_id, feature_key ORDER BY max(seq) DESC LIMIT ?`,
    limit,
  );
}
