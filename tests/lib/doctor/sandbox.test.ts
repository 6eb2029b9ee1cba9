/** @module-tag slow */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { checkSandbox } from "../../../lib/doctor/sandbox.ts";
import { PERMISSIONS_TEXT, type SANDBOX_PERMISSIONS } from "../../../lib/doctor/sandbox-access.ts";
import { ADVICE, type CheckName } from "../../../lib/doctor/sandbox-advice.ts";
import { serveStripe } from "../../../lib/emulators/stripe/server.ts";
import { addTestClocks, openSandbox, type Quirk } from "../../helpers/stripe-sandbox.ts";

/** These names appear only if their scenario ends with an error. */
const SCENARIOS = ["meter events", "plan changes", "start of a year", "running year"];
const CHECKS = Object.keys(ADVICE).filter((name) => !SCENARIOS.includes(name));
const COMMAND_TIMEOUT_MS = 120_000;

async function serveSandbox() {
  let frozenMs: number | null = null;
  const { stripe, env, close } = await serveStripe(() => frozenMs ?? Date.now());
  onTestFinished(close);
  addTestClocks(stripe, (ms) => (frozenMs = ms));
  const command = (more = {}) =>
    new Promise<{ status: unknown; stdout: string; stderr: string }>((resolve) =>
      execFile(
        process.execPath,
        ["scripts/stripe-sandbox.ts"],
        { env: { ...process.env, ...env, ...more } },
        (error, stdout, stderr) => resolve({ status: error?.code ?? 0, stdout, stderr }),
      ),
    );
  return { stripe, command };
}

test(
  "the whole command passes on the emulator despite a rate limit, and cleans up",
  async () => {
    const { stripe, command } = await serveSandbox();
    stripe.fault = () => (stripe.counts.writes === 1 ? "429" : null);
    const { status, stdout } = await command();
    expect(stdout.trim().split("\n")).toEqual(CHECKS.map((name) => expect.stringMatching(`^ok +${name} `)));
    expect(status).toBe(0);
    expect(stripe.customers.filter(({ deleted }) => !deleted)).toEqual([]);
    expect(stripe.meters).toMatchObject([{ status: "inactive" }]);
  },
  COMMAND_TIMEOUT_MS,
);

test.each([
  ["a live key", { HOLDFAST_STRIPE_KEY: "sk_live_abc" }, ["live keys are refused"]],
  ["a missing permission", {}, ["test_helpers_write", PERMISSIONS_TEXT]],
])(
  "the command stops at %s, and says why",
  async (_title, env, texts) => {
    const { stripe, command } = await serveSandbox();
    stripe.deniedPermissions.add("test_helpers_write");
    const { status, stdout, stderr } = await command(env);
    expect([status, stdout]).toEqual([1, expect.not.stringContaining("failed")]);
    for (const text of texts) expect(stderr).toContain(text);
  },
  COMMAND_TIMEOUT_MS,
);

test("every check passes if each request is rate limited twice", async () => {
  const { stripe, run, steps } = openSandbox();
  let count = 0;
  stripe.fault = () => ((count += 1) % 3 === 0 ? null : "429");
  await checkSandbox(run);
  expect(steps).toMatchObject(CHECKS.map((name) => ({ name, kind: "ok" })));
});

test("a rate limit that never ends fails its check with the advice to repeat it, and the others run", async () => {
  const { stripe, run, steps } = openSandbox();
  stripe.fault = (_, method, path) => (method === "POST" && path === "/v1/credit_notes" ? "429" : null);
  await checkSandbox(run);
  expect(steps).toHaveLength(CHECKS.length);
  expect(steps.filter(({ kind }) => kind !== "ok")).toMatchObject([
    {
      name: "credit note",
      detail: expect.stringContaining("429"),
      next: expect.stringMatching(/again.*credit notes/),
    },
  ]);
});

test("the checks wait for a meter that lags", async () => {
  const { stripe, run, steps } = openSandbox();
  stripe.lagMs = 12_000;
  await checkSandbox(run);
  expect(steps.filter(({ kind }) => kind !== "ok")).toEqual([]);
  expect(steps.find(({ name }) => name === "summary lag")?.detail).toContain("15 s");
});

const CREDIT = "add_invoice_items[0][price_data][unit_amount]";

test.each<[string, Quirk, CheckName[]]>([
  [
    "accepts a second meter for an event name",
    ({ meters }, form) => form.has("display_name") && meters.length > 0 && form.set("event_name", "second"),
    ["second meter"],
  ],
  ["takes an earlier proration date", ({ readings }) => (readings.prorationDateMayPrecedeMonth = true), []],
  [
    "closes a renewal at once",
    ({ invoices }) => {
      for (const each of invoices)
        if (each.due_date === null && each.collection_method === "send_invoice")
          each.automatically_finalizes_at = each.created;
    },
    ["late events"],
  ],
  [
    "drops the usage of a replaced price",
    (_, form) =>
      form.has("items[0][id]") && !form.has("proration_behavior") && form.set("proration_behavior", "none"),
    ["price change"],
  ],
  [
    "closes a last invoice at once",
    ({ readings }) => (readings.finalInvoiceSeesLateUsage = false),
    ["cancellation"],
  ],
  [
    "leaves the last invoice of an ended subscription as a draft",
    ({ invoices, subscriptions }) => {
      const ended = subscriptions
        .filter(({ status }) => status === "canceled")
        .map(({ customer }) => customer);
      for (const each of invoices) if (ended.includes(each.customer)) each.automatically_finalizes_at = null;
    },
    ["cancellation", "last invoices"],
  ],
  [
    "refuses an item in an update",
    (_, form) => form.has(CREDIT) && form.set("unknown", "1"),
    ["corrected yearly fee"],
  ],
  [
    "credits no earlier month",
    (_, form) => form.has(CREDIT) && form.set(CREDIT, "0"),
    ["corrected yearly fee"],
  ],
  [
    "cancels a year at the month's end",
    (_, form) => form.has("cancel_at") && form.set("cancel_at", "min_period_end"),
    ["yearly cancellation"],
  ],
  [
    "charges a whole year for added seats",
    ({ invoices }) => {
      for (const each of invoices)
        if (each.billing_reason === "subscription_update" && each.total > 280_000) each.total = 292_000;
    },
    ["seat under a yearly fee"],
  ],
  [
    "renews a year for nothing",
    ({ invoices }) => invoices.forEach((each) => each.total === 109_500 && (each.total = 0)),
    ["yearly renewal"],
  ],
])("on a sandbox that %s, the failed checks name what to avoid", async (_title, quirk, failures) => {
  const { run, steps } = openSandbox(quirk);
  await checkSandbox(run);
  expect(steps).toHaveLength(CHECKS.length);
  expect(steps.filter(({ kind }) => kind !== "ok")).toMatchObject(
    failures.map((name) => ({ name, next: ADVICE[name] })),
  );
});

const PERMISSIONS: Record<(typeof SANDBOX_PERMISSIONS)[number] | "payments", string[]> = {
  meters: ["billing/meters"],
  "meter events": ["billing/meter_events"],
  products: [],
  prices: ["prices"],
  coupons: ["coupons"],
  "promotion codes": ["promotion_codes"],
  customers: ["customers"],
  "payment methods": ["payment_methods"],
  "Checkout Sessions": ["checkout/sessions"],
  "the customer portal": ["billing_portal/sessions"],
  subscriptions: ["subscriptions", "subscription_schedules"],
  invoices: ["invoices", "invoiceitems"],
  "credit notes": ["credit_notes"],
  "test clocks": ["test_helpers/test_clocks"],
  payments: ["invoice_payments"],
};

test("the permissions that the command and the manual name cover every request", async () => {
  const { stripe, run } = openSandbox();
  const paths = new Set<string>();
  stripe.fault = (_, __, path) => (paths.add(path), null);
  await checkSandbox(run);
  const resources = Object.values(PERMISSIONS).flat();
  expect(
    [...paths].filter((path) => !resources.some((each) => `${path}/`.startsWith(`/v1/${each}/`))),
  ).toEqual([]);
  expect(readFileSync("docs/stripe.md", "utf8")).toContain(PERMISSIONS_TEXT);
});
