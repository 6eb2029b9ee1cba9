/** Management API: writing and reading meter usage. */
import { apiRefusal, errorResponse, json, type EmulatorResponse } from "./responses.ts";
import { requestedPage, readJsonBody, requiredQuery, requiredText } from "./api-input.ts";
import { requireMachineToken } from "./bearer.ts";
import { findAgreement, planOf, type Agreement } from "./billing.ts";
import type { EmulatorRequest, Emulator, Route } from "./context.ts";
import { parseMeterValue, type MeterType, type MeterWrite } from "./meter-rules.ts";
import { currentMeterTotal, meterRecordsOf, writeMeter } from "./meters.ts";
import { parseTimestamp, timestampText } from "./timestamps.ts";

export const managementMeterRoutes: readonly Route[] = [
  { method: "POST", path: "/api/v1/billing/meter_usage", handler: postUsage },
  { method: "GET", path: "/api/v1/billing/meter_usage", handler: getUsage },
];

interface Meter {
  readonly agreement: Agreement;
  readonly featureKey: string;
  /** Null when the plan sets no limit. */
  readonly limitUnits: number | null;
}

function postUsage(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "create:meter_usage");
  const body = readJsonBody(call);
  const meter = findMeter(
    emulator,
    requiredText(body, "customer_agreement_id"),
    requiredText(body, "billing_feature_code"),
  );
  const id = writeOrThrow(emulator, meter, readWrite(emulator, body));
  const responseBody = { message: "Success", code: "OK", id, ...usageFields(emulator, meter) };
  const second = call.handlerFaults.get("second_writer");
  if (second !== undefined) {
    writeOrThrow(emulator, meter, {
      valueUnits: second.deltaUnits,
      type: "delta",
      usedAtMs: emulator.nowMs(),
    });
  }
  // The `already_exists` fault returns an error, although the usage above has been stored, exactly once.
  if (call.handlerFaults.has("already_exists")) {
    return errorResponse(400, "METER_USAGE_ALREADY_EXISTS", "The meter usage already exists.");
  }
  return json(200, responseBody);
}

function writeOrThrow(emulator: Emulator, meter: Meter, write: MeterWrite): string {
  const outcome = writeMeter(emulator, meter, write);
  if (outcome.kind === "refused") throw apiRefusal(400, outcome.code, outcome.message);
  return outcome.recordId;
}

/**
 * Returns the limit and current usage for the read and write responses. Both fields are omitted once the billing
 * agreement has ended.
 */
function usageFields(
  emulator: Emulator,
  { agreement, featureKey, limitUnits }: Meter,
): { readonly units_granted?: number; readonly current_usage?: number } {
  if (agreement.endedAtMs !== null) return {};
  const current_usage = currentMeterTotal(emulator, agreement, featureKey);
  return limitUnits === null ? { current_usage } : { units_granted: limitUnits, current_usage };
}

function readWrite({ config, nowMs }: Emulator, body: Record<string, unknown>): MeterWrite {
  const type = readType(body["meter_type_code"], config.strict);
  const value = parseMeterValue(body["meter_value"], type);
  if (!value.ok) throw apiRefusal(400, "METER_VALUE_INVALID", value.message);
  const stamp = body["meter_usage_timestamp"];
  if (stamp === undefined || stamp === null) return { valueUnits: value.units, type, usedAtMs: nowMs() };
  const usedAtMs = typeof stamp === "string" ? parseTimestamp(stamp) : null;
  if (usedAtMs === null) {
    throw apiRefusal(400, "METER_USAGE_TIMESTAMP_INVALID", "meter_usage_timestamp is not a date-time");
  }
  return { valueUnits: value.units, type, usedAtMs };
}

/** Parses `meter_type_code`. Kinde does not document a default, so strict mode requires the field. */
function readType(type: unknown, strict: boolean): MeterType {
  if (type === "absolute" || type === "delta") return type;
  if (type === undefined && !strict) return "absolute";
  throw apiRefusal(400, "METER_TYPE_INVALID", "meter_type_code must be absolute or delta");
}

function findMeter(emulator: Emulator, agreementId: string, featureKey: string): Meter {
  const agreement = findAgreement(emulator, agreementId);
  if (agreement === null) throw apiRefusal(404, "AGREEMENT_NOT_FOUND", "There is no such agreement.");
  const feature = planOf(emulator, agreement)?.features.find(({ key }) => key === featureKey);
  if (feature?.metered !== true) {
    throw apiRefusal(400, "FEATURE_NOT_METERED", "The plan of the agreement does not meter this feature.");
  }
  return { agreement, featureKey, limitUnits: feature.limit };
}

/** Lists a meter's usage records. The feature's parameter is `feature_code` here, but `billing_feature_code` in a write. */
function getUsage(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "read:meter_usage");
  const meter = findMeter(
    emulator,
    requiredQuery(call, "customer_agreement_id"),
    requiredQuery(call, "feature_code"),
  );
  const allCycles = call.query.get("all_cycles") === "true";
  const page = requestedPage(call, meterRecordsOf(emulator, meter, { allCycles }));
  const format = { twoDigitOffset: call.handlerFaults.has("two_digit_offset") };
  return json(200, {
    code: "OK",
    message: "Success",
    has_more: page.hasMore,
    customer_agreement_id: meter.agreement.id,
    feature_code: meter.featureKey,
    ...usageFields(emulator, meter),
    meter_usages: page.items.map((record) => ({
      id: record.id,
      meter_value: Number(record.value),
      meter_type_code: record.type,
      meter_usage_timestamp: timestampText(record.usedAtMs, format),
      current_cycle_absolute_usage: record.totalAfterUnits,
    })),
  });
}
