import { z } from "zod";
import { entitlementsResponseSchema } from "../providers/kinde/schemas.ts";
import { type AllowanceCatalogue, allowanceOf } from "../rules/inbox/allowance.ts";
import { missingScopesFinding } from "./machine.ts";
import { type ManagementAccess, read, unexpected } from "./management.ts";
import { unreachableFinding } from "./probe.ts";
import { type CheckFinding, failed, ok, skipped } from "./report.ts";

/** The keys of the Kinde features whose meters Holdfast reports to. */
export const NEEDED_FEATURES = ["tokens", "clicks"] as const;

const usersResponseSchema = z.object({
  users: z
    .array(z.object({ id: z.string(), billing: z.object({ customer_id: z.string().nullish() }).nullish() }))
    .nullable(),
});

/**
 * How many of the newest users are read to find a customer with a plan. Kinde has no endpoint that lists plans, so the
 * check inspects a customer's plan instead.
 */
const USERS_READ = 50;
/** The maximum number of customers to try. One is not enough, because a customer who has cancelled has no plan. */
const CUSTOMERS_READ_MAX = 10;

export async function checkPlans(
  api: ManagementAccess,
  allowances: AllowanceCatalogue,
  features: readonly string[] = [],
): Promise<CheckFinding> {
  const users = await read(api, `/api/v1/users?expand=billing&page_size=${USERS_READ}`);
  if (users.kind === "no_answer") return unreachableFinding("the management API at", api.issuerUrl, users);
  if (users.status === 403) return missingScopesFinding(["read:users"]);
  const parsed = usersResponseSchema.safeParse(users.json);
  if (users.status !== 200 || !parsed.success) return unexpected("GET /api/v1/users", users);
  const customerIds = (parsed.data.users ?? []).flatMap(({ billing }) => billing?.customer_id || []);
  if (customerIds.length === 0) {
    return skipped(
      "no user is a billing customer yet, and Kinde only lists plans per customer",
      "sign up a test user and run the doctor again",
    );
  }
  for (const customerId of customerIds.slice(0, CUSTOMERS_READ_MAX)) {
    const path = `/api/v1/billing/entitlements?customer_id=${encodeURIComponent(customerId)}&expand=plans&page_size=100`;
    // Customers are read in sequence, because the check stops at the first one that has a plan.
    // oxlint-disable-next-line no-await-in-loop
    const response = await read(api, path);
    if (response.kind === "no_answer")
      return unreachableFinding("the management API at", api.issuerUrl, response);
    if (response.status === 403) return missingScopesFinding(["read:billing_entitlements"]);
    const entitlements = entitlementsResponseSchema.safeParse(response.json);
    if (response.status !== 200 || !entitlements.success)
      return unexpected("GET /api/v1/billing/entitlements", response);
    const { plans, entitlements: rows } = entitlements.data;
    if (plans.length === 0) continue;
    return evaluatePlans(
      plans.map(({ key }) => key),
      rows.map(({ featureKey }) => featureKey),
      allowances,
      features,
    );
  }
  return failed(
    "plan_unknown",
    "none of the newest customers has a plan",
    "in Kinde, under Billing > Plans, publish the plans and assign one at sign-up",
  );
}

function evaluatePlans(
  planKeys: readonly string[],
  featureKeys: readonly string[],
  allowances: AllowanceCatalogue,
  features: readonly string[],
): CheckFinding {
  const missing = NEEDED_FEATURES.filter((key) => !featureKeys.includes(key));
  const plan = planKeys.join(", ");
  if (missing.length > 0) {
    return failed(
      "feature_missing",
      `the plan ${plan} has no metered feature with the key ${missing.join(" and ")}`,
      `in Kinde, under Billing > Plans, add these metered feature keys to every plan: ${missing.join(", ")}`,
    );
  }
  const unknown = planKeys.filter((key) => allowanceOf(allowances, key) === null);
  if (unknown.length > 0) {
    return failed(
      "plan_unknown",
      `no monthly credit allowance is configured for the plan ${unknown.join(", ")}`,
      `set HOLDFAST_ALLOWANCES on the Convex deployment (or locally if CONVEX_URL is unset), with the free plan first: ${unknown[0]}=10,…`,
    );
  }
  // A plan may leave out a feature that the seller added on purpose, so a missing one is reported but is not a failure.
  const absent = features.filter((key) => !featureKeys.includes(key));
  const note = absent.length === 0 ? "" : `; it does not include ${absent.join(", ")} (limit 0)`;
  return ok(
    `${plan} with ${new Intl.ListFormat("en").format(new Set([...NEEDED_FEATURES, ...featureKeys]))}${note}`,
  );
}
