import { agreementsResponseSchema, meterResponseSchema } from "../providers/kinde/schemas.ts";
import { CONTACT_KINDE, type ManagementAccess, readAs } from "./management.ts";
import { type CheckFinding, failed } from "./report.ts";

/**
 * Reads a customer's agreement and its meters, as the reporter does before it writes. Returns null if all of them are
 * readable.
 */
export async function checkCustomerMeters(
  api: ManagementAccess,
  customerId: string,
  features: readonly string[],
  nowMs: number,
): Promise<CheckFinding | null> {
  const noAgreement = (detail: string): CheckFinding =>
    failed(
      "agreement_unreadable",
      `the agreement of ${customerId} is unreadable, so its usage cannot be reported: ${detail}`,
      `in Kinde, check that this customer's subscription is active, then ${CONTACT_KINDE}`,
    );
  const listed = await readAs(
    api,
    agreementsResponseSchema,
    "read:billing_agreements",
    "/api/v1/billing/agreements",
    {
      customer_id: customerId,
      page_size: "100",
    },
  );
  if (listed.kind !== "read") return isUnexpected(listed) ? noAgreement(listed.detail) : listed;
  const active = listed.value.agreements.filter(({ expiresAtMs }) => (expiresAtMs ?? Infinity) > nowMs);
  if (active.length === 0) return noAgreement("it has a plan, but Kinde lists no active agreement");

  for (const feature of features) {
    const fault = await checkMeter(api, active, feature);
    if (fault === null) continue;
    if (!isUnexpected(fault)) return fault;
    return failed(
      "meter_unreadable",
      `the ${feature} meter of ${customerId} is unreadable: ${fault.detail}`,
      `in Kinde, under Billing > Plans, make ${feature} a metered feature, then ${CONTACT_KINDE}`,
    );
  }
  return null;
}

/** Passes if any of the agreements has the meter, because a customer has one agreement for each plan group. */
async function checkMeter(
  api: ManagementAccess,
  agreements: readonly { readonly id: string }[],
  feature: string,
): Promise<CheckFinding | null> {
  let fault: CheckFinding | null = null;
  for (const { id } of agreements) {
    const query = { customer_agreement_id: id, feature_code: feature };
    const meter = await readAs(
      api,
      meterResponseSchema,
      "read:meter_usage",
      "/api/v1/billing/meter_usage",
      query,
    );
    if (meter.kind === "read") return null;
    fault = meter;
  }
  return fault;
}

function isUnexpected(finding: CheckFinding): boolean {
  return finding.kind === "failed" && finding.fault === "unexpected_answer";
}
