import { afterEach, expect, test } from "vitest";
import { checkPlans } from "../../../lib/doctor/plans.ts";
import { parseAllowances } from "../../../lib/rules/inbox/allowance.ts";
import { createProbe } from "../../../lib/doctor/probe.ts";
import { respondWithJson, startStandInServer, type StandInServer } from "./stand-in-server.ts";

let tenant: StandInServer | null = null;
afterEach(async () => await tenant?.close());

/** Runs the plans check on a fake tenant whose customers have these plans, newest customer first. */
async function checkTenantWith(plans: readonly (string | null)[]) {
  const users = plans.map((_plan, index) => ({ id: `u${index}`, billing: { customer_id: `c${index}` } }));
  tenant = await startStandInServer((request, response) => {
    const customerId = new URL(request.url!, "http://x").searchParams.get("customer_id");
    if (customerId === null)
      return respondWithJson(response, { users: [{ id: "u", billing: null }, ...users] });
    const plan = plans[Number(customerId.slice(1))]!;
    const features = ["tokens", "clicks"].map((key) => ({
      id: key,
      feature_key: key,
      entitlement_limit_max: 10,
    }));
    respondWithJson(response, {
      plans: plan === null ? [] : [{ key: plan, subscribed_on: "2026-10-01T00:00:00Z" }],
      entitlements: plan === null ? [] : features,
      has_more: false,
    });
  });
  const api = { probe: createProbe(fetch, 5_000), issuerUrl: tenant.url, accessToken: "t" };
  return await checkPlans(api, parseAllowances("free=0,pro=10"));
}

test("the check passes if the newest customer has cancelled but an older customer has a plan", async () => {
  expect(await checkTenantWith([null, "pro"])).toMatchObject({ kind: "ok" });
});

test("the check fails with plan_unknown if no customer has a plan", async () => {
  expect(await checkTenantWith([null, null])).toMatchObject({ fault: "plan_unknown" });
});
