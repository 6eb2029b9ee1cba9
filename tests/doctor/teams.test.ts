import { expect, test } from "vitest";
import { judgeSettings } from "../../lib/doctor/deployment.ts";
import { sharedSettings } from "../../lib/doctor/shared-settings.ts";
import { examine } from "./doctor-run.ts";

const TEAMS = { HOLDFAST_CUSTOMER_TYPE: "organization" };

test("the server and the deployment must have the same customer type", async () => {
  const deployed = { ...(await sharedSettings(TEAMS)), missing: [], faults: [], allowances: "" };
  expect(judgeSettings(deployed, await sharedSettings(TEAMS))).toMatchObject({ kind: "ok" });
  expect(judgeSettings(deployed, await sharedSettings({}))).toMatchObject({ fault: "customer_type_differs" });
});

test("the billing role is named only when teams are billed", async () => {
  const offline = { KINDE_ISSUER_URL: "", KINDE_SITE_URL: "" };
  expect((await examine({ ...offline, ...TEAMS })).step("team sign-up")).toMatchObject({
    next: expect.stringContaining("org:write:billing"),
  });
  expect((await examine(offline)).step("team sign-up")).toBeUndefined();
});
