/** Serves the routes of Kinde's management API that the product uses, from the simulated provider. */
import { serializeEntitlement } from "../../../lib/emulators/kinde/entitlement-responses.ts";
import { parseMeterValue } from "../../../lib/emulators/kinde/meter-rules.ts";
import { listedPeriodAt } from "../../../lib/emulators/kinde/periods.ts";
import { timestampText } from "../../../lib/emulators/kinde/timestamps.ts";
import type { Provider, ProviderAgreement } from "./provider.ts";

export interface ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly body: string;
}

export interface ApiResponse {
  readonly status: number;
  readonly json: unknown;
}

const PLAIN = { twoDigitOffset: false } as const;
const TOKEN_LIFE_SECONDS = 600;
const OK = { code: "OK", message: "Success" };

/** Handles one API request. `listAgeMs` is how stale the returned list of billing agreements (subscriptions) is. */
export function handleProviderRequest(
  provider: Provider,
  request: ApiRequest,
  listAgeMs: number,
): ApiResponse {
  switch (`${request.method} ${request.path}`) {
    case "POST /oauth2/token":
      return ok({ access_token: provider.id("token"), expires_in: TOKEN_LIFE_SECONDS, token_type: "bearer" });
    case "GET /api/v1/user":
      return user(provider, request);
    case "GET /api/v1/billing/entitlements":
      return entitlements(provider, request);
    case "GET /api/v1/billing/agreements":
      return agreements(provider, request, listAgeMs);
    case "GET /api/v1/billing/meter_usage":
      return readMeter(provider, request);
    case "POST /api/v1/billing/meter_usage":
      return writeMeter(provider, request);
    case "GET /api/v1/webhooks":
      return ok({ ...OK, webhooks: [] });
    default:
      return refused(404, "ROUTE_NOT_FOUND", `${request.method} ${request.path}`);
  }
}

function ok(json: unknown): ApiResponse {
  return { status: 200, json };
}

function refused(status: number, code: string, message: string): ApiResponse {
  return { status, json: { errors: [{ code, message }] } };
}

function user(provider: Provider, { query }: ApiRequest): ApiResponse {
  const found = provider.customers.find(({ userId }) => userId === query.get("id"));
  if (found === undefined) return refused(404, "USER_NOT_FOUND", "There is no such user.");
  return ok({ id: found.userId, preferred_email: found.email, billing: { customer_id: found.customerId } });
}

function entitlements(provider: Provider, { query }: ApiRequest): ApiResponse {
  const customer = provider.customerOf(query.get("customer_id") ?? "");
  if (customer === null) return refused(404, "CUSTOMER_NOT_FOUND", "There is no such customer.");
  const agreement = provider.current(customer);
  const plan = provider.catalogue.plans.find(({ key }) => key === agreement?.planKey);
  const subscribed_on = timestampText(
    agreement?.trialStartMs ?? agreement?.anchorMs ?? customer.signedUpAtMs,
    PLAIN,
  );
  return ok({
    ...OK,
    has_more: false,
    plans: plan === undefined ? [] : [{ code: plan.key, subscribed_on }],
    entitlements: (plan?.features ?? []).map((feature) =>
      serializeEntitlement({ id: `${agreement!.id}_${feature.key}`, feature }, "feature_code", new Map()),
    ),
  });
}

function agreements(provider: Provider, { query }: ApiRequest, listAgeMs: number): ApiResponse {
  const customerId = query.get("customer_id");
  const mine = provider.listedAt(customerId ?? "", provider.nowMs() - listAgeMs);
  // Count a billing agreement as listed only if the list shows its current state. A stale list can show an ended
  // agreement as active. The server ignores such a list once it has seen newer events.
  for (const { id, endedAtMs } of mine) {
    if (endedAtMs === provider.find(id)?.endedAtMs) provider.listed.add(id);
  }
  return ok({
    ...OK,
    has_more: false,
    agreements: mine.toReversed().map(({ id, planKey, endedAtMs, ...schedule }) => {
      const period =
        endedAtMs === null ? listedPeriodAt(schedule, provider.trialPeriod, provider.nowMs()) : null;
      return {
        id,
        plan_code: planKey,
        expires_on: endedAtMs === null ? null : timestampText(endedAtMs, PLAIN),
        current_period_start: period && timestampText(period.startMs, PLAIN),
        current_period_end: period && timestampText(period.endMs, PLAIN),
      };
    }),
  });
}

function meterOf(
  provider: Provider,
  agreementId: string | null,
  featureKey: string | null,
): { agreement: ProviderAgreement; featureKey: string } | ApiResponse {
  const agreement = provider.find(agreementId ?? "");
  if (agreement === null) return refused(404, "AGREEMENT_NOT_FOUND", "There is no such agreement.");
  return { agreement, featureKey: featureKey ?? "" };
}

function readMeter(provider: Provider, { query }: ApiRequest): ApiResponse {
  if (provider.areMetersUnreadable) return refused(403, "SCOPE_MISSING", "The token cannot read meters.");
  const meter = meterOf(provider, query.get("customer_agreement_id"), query.get("feature_code"));
  if ("status" in meter) return meter;
  const { agreement, featureKey } = meter;
  const records =
    query.get("all_cycles") === "true"
      ? provider.recordsOf(agreement.id, featureKey)
      : provider.recordsAt(agreement, featureKey, provider.nowMs());
  const current_usage = provider.readTotal(agreement, featureKey);
  return ok({
    ...OK,
    has_more: false,
    ...(agreement.endedAtMs === null ? { current_usage } : {}),
    meter_usages: records.toReversed().map((record) => ({
      id: record.id,
      meter_value: Number(record.value),
      meter_type_code: record.type,
      meter_usage_timestamp: timestampText(record.usedAtMs, PLAIN),
      current_cycle_absolute_usage: record.totalAfterUnits,
    })),
  });
}

function writeMeter(provider: Provider, { body }: ApiRequest): ApiResponse {
  const sent = JSON.parse(body) as Record<string, string>;
  const meter = meterOf(provider, sent["customer_agreement_id"]!, sent["billing_feature_code"]!);
  if ("status" in meter) return meter;
  const value = parseMeterValue(sent["meter_value"], "absolute");
  if (!value.ok) return refused(400, "METER_VALUE_INVALID", value.message);
  const refusal = provider.write(meter.agreement, meter.featureKey, { units: value.units, type: "absolute" });
  return refusal === null ? ok(OK) : refused(400, refusal.code, refusal.message);
}
