import { expect, onTestFinished, test, vi } from "vitest";
import type { Step } from "../../lib/doctor/report.ts";
import { checkInvoicing } from "../../lib/doctor/sandbox-invoices.ts";
import { StripeEmulator } from "../../lib/stripe-emulator/emulator.ts";
import { connectStripe } from "../../lib/stripe/client.ts";
import { STRIPE_ENV } from "../helpers/stripe.ts";

/** Changes the emulator before each request. */
type Quirk = (stripe: StripeEmulator, form: URLSearchParams) => unknown;

test.each<[string, Quirk, Record<string, string>]>([
  ["behaves as assumed", () => undefined, {}],
  [
    "discards usage with a fee's update",
    ({ readings }) => (readings.feeUpdateBillsUsage = true),
    { "declined upgrade": "failed", "declined seat": "failed" },
  ],
  [
    "drops a phase's tax",
    (_, form) => form.delete("phases[1][automatic_tax][enabled]"),
    { "taxed downgrade": "failed" },
  ],
  [
    "has no Stripe Tax",
    (stripe, form) => (stripe.fault = () => (form.has("automatic_tax[enabled]") ? "400" : null)),
    { "taxed downgrade": "skipped" },
  ],
  [
    "names no credited line",
    ({ creditNotes }) => creditNotes[0]?.lines.data.pop(),
    { "credit note": "failed" },
  ],
  ["ignores proration_date", (_, form) => form.delete("proration_date"), { "corrected fee": "failed" }],
])("the invoice checks of a sandbox that %s", async (_title, quirk, expected) => {
  const todayMs = Date.UTC(2026, 9, 10, 12, 0, 30);
  let nowMs = todayMs;
  const stripe = new StripeEmulator(() => nowMs);
  const fetching = vi.spyOn(globalThis, "fetch").mockImplementation(async (input, init) => {
    const form = new URLSearchParams(typeof init?.body === "string" ? init.body : "");
    quirk(stripe, form);
    if (!new Request(input).url.includes("test_clocks"))
      return await stripe.fetch(input, { ...init, body: form.toString() || undefined });
    // The checks use one test clock at a time, so the emulator's clock stands in for each.
    nowMs = Number(form.get("frozen_time")) * 1000 || nowMs;
    return Response.json({ id: "clock_1", status: "ready" });
  });
  onTestFinished(() => fetching.mockRestore());
  const steps: Step[] = [];
  await checkInvoicing(
    {
      stripe: connectStripe(STRIPE_ENV),
      name: "check",
      waitMs: 0,
      nowMs: () => todayMs,
      sleep: async () => undefined,
      onStep: (step) => steps.push(step),
    },
    stripe.addMeter("check").id,
  );
  expect(Object.fromEntries(steps.map(({ name, kind }) => [name, kind]))).toEqual({
    "declined upgrade": "ok",
    "declined seat": "ok",
    "corrected fee": "ok",
    "taxed downgrade": "ok",
    "credit note": "ok",
    ...expected,
  });
});
