/** Management API: entitlements and billing agreements. */
import { apiRefusal, json, type EmulatorResponse } from "./responses.ts";
import {
  customerFromQuery,
  customerOf,
  requestedPage,
  isExpanded,
  readJsonBody,
  requiredText,
} from "./api-input.ts";
import { requireMachineToken } from "./bearer.ts";
import {
  agreementsOf,
  currentAgreement,
  endAgreement,
  entitlementId,
  entitlementsOf,
  findAgreement,
  planOf,
  scheduleOf,
  startAgreement,
  subscribedAtMs,
  type Agreement,
} from "./billing.ts";
import { findPlan } from "./catalogue.ts";
import type { EmulatorRequest, Emulator, Route } from "./context.ts";
import { serializeEntitlement } from "./entitlement-responses.ts";
import { listedPeriodAt } from "./periods.ts";
import { timestampText } from "./timestamps.ts";

export const managementBillingRoutes: readonly Route[] = [
  { method: "GET", path: "/api/v1/billing/entitlements", handler: getEntitlements },
  { method: "GET", path: "/api/v1/billing/agreements", handler: getAgreements },
  { method: "POST", path: "/api/v1/billing/agreements", handler: createAgreement },
  { method: "DELETE", path: "/api/v1/billing/agreements", handler: cancelAgreement },
];

function getEntitlements(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "read:billing_entitlements");
  const user = customerFromQuery(emulator, call);
  const maxValue = readMaxValue(call);
  const agreement = currentAgreement(emulator, user.customerId);
  const entitlements = call.handlerFaults.has("empty_entitlements")
    ? []
    : entitlementsOf(emulator, agreement);
  const page = requestedPage(call, entitlements);
  return json(200, {
    code: "OK",
    message: "Success",
    has_more: page.hasMore,
    ...(isExpanded(call, "plans") ? { plans: subscribedPlans(emulator, agreement, "code", call) } : {}),
    entitlements: page.items.map((item) =>
      serializeEntitlement(item, "feature_code", call.handlerFaults, maxValue),
    ),
  });
}

/** Builds the `plans` field of an entitlements response. */
export function subscribedPlans(
  emulator: Emulator,
  agreement: Agreement | null,
  naming: "code" | "key",
  { handlerFaults }: EmulatorRequest,
): Record<string, unknown>[] {
  if (agreement === null) return [];
  const twoDigitOffset = handlerFaults.has("two_digit_offset");
  const subscribed_on = timestampText(subscribedAtMs(emulator, agreement), { twoDigitOffset });
  return [
    naming === "code"
      ? { code: agreement.planKey, subscribed_on }
      : { key: agreement.planKey, subscribed_on },
  ];
}

function readMaxValue({ query }: EmulatorRequest): number | null {
  const text = query.get("max_value");
  if (text === null || text === "") return null;
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) {
    throw apiRefusal(400, "INVALID_REQUEST", "max_value must be a whole number");
  }
  return value;
}

/**
 * Lists a customer's billing agreements. Ended agreements are included, with `expires_on`. It is unknown whether Kinde
 * lists them, so a client must work either way.
 */
function getAgreements(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "read:billing_agreements");
  const user = customerFromQuery(emulator, call);
  const featureCode = call.query.get("feature_code");
  const all = agreementsOf(emulator, user.customerId).filter(
    (agreement) => featureCode === null || hasFeature(emulator, agreement, featureCode),
  );
  const page = requestedPage(call, all);
  return json(200, {
    code: "OK",
    message: "Success",
    has_more: page.hasMore,
    agreements: page.items.map((agreement) => serializeAgreement(emulator, agreement, call)),
  });
}

function serializeAgreement(
  emulator: Emulator,
  agreement: Agreement,
  { handlerFaults }: EmulatorRequest,
): Record<string, unknown> {
  const { id, planKey, customerId, endedAtMs } = agreement;
  const format = { twoDigitOffset: handlerFaults.has("two_digit_offset") };
  const schedule = scheduleOf(emulator, agreement);
  const period =
    endedAtMs === null ? listedPeriodAt(schedule, emulator.config.trialPeriod, emulator.nowMs()) : null;
  return {
    id,
    plan_code: planKey,
    expires_on: endedAtMs === null ? null : timestampText(endedAtMs, format),
    current_period_start: period === null ? null : timestampText(period.startMs, format),
    current_period_end: period === null ? null : timestampText(period.endMs, format),
    billing_group_id: customerId.replace(/^customer_/, "sbg_"),
    entitlements: (planOf(emulator, agreement)?.features ?? []).map((feature) => ({
      feature_code: feature.key,
      entitlement_id: entitlementId(id, feature.key),
    })),
  };
}

function hasFeature(emulator: Emulator, agreement: Agreement, featureCode: string): boolean {
  return planOf(emulator, agreement)?.features.some(({ key }) => key === featureCode) ?? false;
}

/**
 * Creates a billing agreement. As Kinde documents, the response omits the new id, so a client must list the agreements
 * to find it.
 */
function createAgreement(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "create:billing_agreements");
  const body = readJsonBody(call);
  const user = customerOf(emulator, requiredText(body, "customer_id"));
  const planCode = requiredText(body, "plan_code");
  if (findPlan(emulator.catalogue, planCode) === null) {
    throw apiRefusal(400, "PLAN_NOT_FOUND", "There is no such plan.");
  }
  startAgreement(emulator, user.customerId, planCode);
  return json(200, { message: "Success", code: "OK" });
}

/**
 * Cancels a billing agreement. The id is accepted in the query or the body, because Kinde does not document where it
 * belongs.
 */
function cancelAgreement(emulator: Emulator, call: EmulatorRequest): EmulatorResponse {
  requireMachineToken(emulator, call, "delete:billing_agreements");
  const id = call.query.get("agreement_id") ?? requiredText(readJsonBody(call), "agreement_id");
  const agreement = findAgreement(emulator, id);
  if (agreement === null || agreement.endedAtMs !== null) {
    throw apiRefusal(404, "AGREEMENT_NOT_FOUND", "There is no such agreement in force.");
  }
  endAgreement(emulator, agreement);
  return json(200, { message: "Success", code: "OK" });
}
