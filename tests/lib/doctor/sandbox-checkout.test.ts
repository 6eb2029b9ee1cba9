import { expect, test } from "vitest";
import type { DoctorStep } from "../../../lib/doctor/report.ts";
import { checkCheckout } from "../../../lib/doctor/sandbox-checkout.ts";
import { openSandbox } from "../../helpers/stripe-sandbox.ts";

const PARAMETER = "managed_payments[enabled]";

test.each<[string, (form: URLSearchParams) => void, DoctorStep["kind"], string[]]>([
  ["turns Managed Payments off", () => undefined, "ok", ["expired", "expired", "expired"]],
  ["ignores the parameter, and has no portal", (form) => form.delete(PARAMETER), "failed", []],
  [
    "refuses the parameter, and has no portal",
    (form) => form.has(PARAMETER) && form.set("unknown", "1"),
    "failed",
    [],
  ],
])("the Checkout checks report on a sandbox that %s", async (_title, quirk, kind, sessions) => {
  const { stripe, run, steps } = openSandbox((_, form) => quirk(form));
  if (kind === "failed") stripe.portalConfigurations = [];
  await checkCheckout(run, stripe.addMeter("check").id);
  expect(steps).toMatchObject([{ kind }, { kind }, { kind }, { name: "portal", kind }]);
  expect(stripe.sessions.map(({ status }) => status)).toEqual(sessions);
  expect(stripe.customers).toMatchObject([{ deleted: true }]);
});
