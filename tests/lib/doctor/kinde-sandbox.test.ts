import { describe, expect, onTestFinished, test } from "vitest";
import { checkKindeTenant, type KindeSandboxRequest } from "../../../lib/doctor/kinde-sandbox/tenant.ts";
import type { DoctorStep } from "../../../lib/doctor/report.ts";
import { defaultCatalogue } from "../../../lib/emulators/kinde/catalogue.ts";
import { createKindeClient } from "../../../lib/providers/kinde/client.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { runScript } from "../../scripts/run-script.ts";
import { addCustomer, controlCaller, machineCaller } from "../emulators/kinde/calls.ts";
import { EMULATOR_ENV, openEmulator } from "../emulators/kinde/emulator-server.ts";
import { memoryStore } from "../providers/kinde/client/fixtures.ts";
import {
  editing,
  editingAgreements,
  failing,
  type ProxiedRequest,
  startKindeProxy,
  type TenantQuirk,
} from "./kinde-proxy.ts";

const PRO = "customer_pro_plan";
const METER = "/api/v1/billing/meter_usage";
const WRITE = "POST meter_usage";
const REFUSED = { status: 400, json: { errors: [{ code: "METER_VALUE_INVALID" }] } };
const TAKEN = { status: 200, json: {} };

interface TenantOptions {
  readonly owner?: "user" | "team";
  readonly planChange?: "same_cycle" | "new_cycle";
  /** Gives every plan a trial of 14 days, which Kinde shows in this way. */
  readonly trialPeriod?: "trial" | "month" | "none";
  readonly quirk?: TenantQuirk;
  /** The test customer's usage before the run. */
  readonly usedUnits?: number;
  /** When the customers subscribe. The run is a day later. */
  readonly startMs?: number;
}

/** Starts a tenant with a test customer and another customer, behind a proxy that records the writes. */
async function openTenant({
  owner = "user",
  planChange = "same_cycle",
  trialPeriod,
  quirk,
  usedUnits,
  startMs,
}: TenantOptions = {}) {
  const catalogue = defaultCatalogue();
  const emulator = await openEmulator({
    env: { KINDE_EMULATOR_PLAN_CHANGE: planChange, KINDE_EMULATOR_TRIAL_PERIOD: trialPeriod ?? "trial" },
    catalogue: {
      ...catalogue,
      plans: catalogue.plans.map((plan) => ({ ...plan, trialDays: trialPeriod && 14 })),
    },
  });
  onTestFinished(() => emulator.close());
  if (startMs !== undefined) emulator.advance(startMs - emulator.nowMs());
  const user = await addCustomer(emulator.url, "ann@example.com");
  const { organization, agreement } = (
    await controlCaller(emulator.url)("/control/organizations", { name: "Acme" })
  ).json;
  const { ownerId, customerId, agreementId } =
    owner === "user"
      ? { ...user, ownerId: user.userId }
      : { ownerId: organization.code, customerId: organization.customerId, agreementId: agreement.id };
  emulator.advance(DAY_MS);
  const machine = await machineCaller(emulator.url);
  const address = { customer_agreement_id: agreementId, billing_feature_code: "tokens" };
  if (usedUnits !== undefined)
    await machine(METER, { ...address, meter_value: `${usedUnits}`, meter_type_code: "absolute" });

  /** What the command said and wrote, in order. */
  const events: string[] = [];
  const url = await startKindeProxy(emulator.url, async (request) => {
    const { body } = request;
    if (body !== undefined) {
      const isOwn = [agreementId, customerId].includes(body.customer_agreement_id ?? body.customer_id);
      events.push(isOwn ? (body.meter_value ?? body.plan_code) : "a write to another customer");
    }
    return await quirk?.(request);
  });
  const sleep = async (ms: number): Promise<void> => emulator.advance(ms);
  const clock = { nowMs: emulator.nowMs, sleep };
  const kinde = createKindeClient({
    ...clock,
    issuerUrl: url,
    clientId: EMULATOR_ENV["KINDE_M2M_CLIENT_ID"]!,
    clientSecret: EMULATOR_ENV["KINDE_M2M_CLIENT_SECRET"]!,
    tokenStore: memoryStore(),
    random: () => 0,
  });
  return {
    emulator,
    ownerId,
    events,
    writes: () => events.filter((event) => event !== "said"),
    total: async (): Promise<number> =>
      (await machine(`${METER}?customer_agreement_id=${agreementId}&feature_code=tokens`)).json.current_usage,
    async run(request: Partial<KindeSandboxRequest> = {}) {
      const steps: DoctorStep[] = [];
      await checkKindeTenant(
        {
          ...clock,
          kinde,
          waitMs: 10_000,
          onStep: (step) => steps.push(step),
          say: () => events.push("said"),
        },
        { ownerId, featureKey: "tokens", mayOverwrite: false, isDryRun: false, ...request },
      );
      const named = (kind: string): string[] =>
        steps.filter((step) => step.kind === kind).map(({ name }) => name);
      const detail = (name: string) => steps.find((step) => step.name === name)?.detail;
      return { failed: named("failed"), skipped: named("skipped"), detail };
    },
  };
}

/** A tenant that treats the writes of these totals in its own way. */
const writing =
  (totals: readonly number[], respond: TenantQuirk): TenantQuirk =>
  async (request) =>
    request.name === WRITE && totals.includes(Number(request.body.meter_value))
      ? await respond(request)
      : undefined;

/** A tenant that has `quirk` from the first request named `name` on. */
function after(name: string, quirk: TenantQuirk): TenantQuirk {
  let hasBegun = false;
  return async (request) => {
    hasBegun ||= request.name === name;
    return hasBegun ? await quirk(request) : undefined;
  };
}

/** The customers subscribe on October 5, 2026 at 09:00, and the run is a day later. */
const period = (start: string | null, end: string | null): TenantQuirk =>
  editingAgreements(() => ({ current_period_start: start, current_period_end: end }));
const SUBSCRIBED = "2026-10-05T09:00:00Z";
const addsUp = ({ forward }: ProxiedRequest) => forward({ meter_type_code: "delta" });

describe("a sound tenant", () => {
  test.each([
    ["user", "same_cycle", /kept the period/],
    ["user", "new_cycle", /restarted the period/],
    ["team", "same_cycle", /kept the period/],
    ["team", "new_cycle", /restarted the period/],
  ] as const)(
    "passes for a %s with %s, and announces its writes first",
    async (owner, planChange, change) => {
      const tenant = await openTenant({ owner, planChange });
      const { failed, skipped, detail } = await tenant.run({ planKey: PRO });
      expect([failed, skipped]).toEqual([[], []]);
      expect(detail("plan change")).toMatch(change);
      expect(tenant.events).toEqual(["said", "said", "said", "3", "3", "2", "0", "1", PRO]);
    },
  );

  test.each([
    ["trial", "same_cycle", []],
    ["trial", "new_cycle", []],
    ["month", "same_cycle", []],
    ["none", "same_cycle", ["period"]],
  ] as const)("passes in a trial that is shown as %s, with %s", async (trialPeriod, planChange, expected) => {
    const { failed, skipped } = await (await openTenant({ trialPeriod, planChange })).run({ planKey: PRO });
    expect([failed, skipped]).toEqual([[], expected]);
  });

  test("passes if it takes a total of 0, and then keeps no unit", async () => {
    const zeroed = editing("GET meter_usage", () => ({ current_usage: 0 }));
    let isZero = false;
    const quirk: TenantQuirk = async (request) => {
      if (request.name !== WRITE) return isZero ? await zeroed(request) : undefined;
      isZero = request.body.meter_value === "0";
      return isZero ? TAKEN : undefined;
    };
    const tenant = await openTenant({ quirk });
    expect((await tenant.run()).failed).toEqual([]);
    expect(tenant.writes()).toEqual(["3", "3", "2", "0"]);
  });

  const unpriced = { status: 400, json: { errors: [{ code: "meter_not_found" }] } };
  let staleReads = 2;
  test.each<[string, TenantQuirk]>([
    ["a month from the last day of a short month", period("2026-09-30T09:00:00Z", "2026-10-31T09:00:00Z")],
    ["an unpriced feature", writing([1, 2, 3], ({ forward }) => forward().then(() => unpriced))],
    [
      "a meter that lags",
      after(
        WRITE,
        editing("GET meter_usage", () => (staleReads-- > 0 ? { current_usage: 0 } : {})),
      ),
    ],
  ])("passes with %s", async (_title, quirk) => {
    expect((await (await openTenant({ quirk })).run()).failed).toEqual([]);
  });
});

describe("a tenant that breaks an assumption", () => {
  const noTotals = editing("GET meter_usage", ({ meter_usages }) => ({
    meter_usages: meter_usages.map((record: object) => ({ ...record, current_cycle_absolute_usage: null })),
  }));
  test.each<[string, TenantQuirk, string[]]>([
    ["drops writes", writing([3], async () => TAKEN), ["write"]],
    ["forbids writes", failing(WRITE, 403), ["write"]],
    ["adds totals up", writing([1, 2, 3], addsUp), ["repeated write", "clean-up"]],
    ["ignores a lower total", writing([1, 2], async () => TAKEN), ["lower total", "clean-up"]],
    ["refuses a lower total", writing([1, 2], async () => REFUSED), ["lower total", "clean-up"]],
    ["lists no records", editing("GET meter_usage", () => ({ meter_usages: [] })), ["read-back"]],
    ["lists records without totals", noTotals, ["read-back"]],
    ["ignores a total of 0", writing([0], async () => TAKEN), ["total of 0"]],
    ["fails on a total of 0", writing([0], failing(WRITE, 500)), ["total of 0"]],
    ["gives no start of the period", period(null, "2026-11-05T09:00:00Z"), ["period"]],
    ["gives only a date for its end", period(SUBSCRIBED, "2026-11-05"), ["period"]],
    ["gives a future period", period("2026-11-05T09:00:00Z", "2026-12-05T09:00:00Z"), ["period"]],
    ["has yearly periods", period(SUBSCRIBED, "2027-10-05T09:00:00Z"), ["period"]],
    ["has daily periods", period("2026-10-06T09:00:00Z", "2026-10-07T09:00:00Z"), ["period"]],
  ])("fails if it %s", async (_title, quirk, expected) => {
    expect((await (await openTenant({ quirk })).run()).failed).toEqual(expected);
  });

  test("fails if it gives no period long after the subscription", async () => {
    const tenant = await openTenant({ quirk: period(null, null) });
    tenant.emulator.advance(40 * DAY_MS);
    expect((await tenant.run()).failed).toEqual(["period"]);
  });

  const CHANGE = "POST agreements";
  test.each<[string, TenantQuirk, string]>([
    ["is forbidden", failing(CHANGE, 403), "plan change"],
    ["does nothing", async ({ name }) => (name === CHANGE ? TAKEN : undefined), "plan change"],
    [
      "keeps the old agreement",
      after(
        CHANGE,
        editingAgreements(() => ({ expires_on: null })),
      ),
      "plan change",
    ],
    [
      "moves the period back",
      after(CHANGE, period("2026-10-01T00:00:00Z", "2026-11-01T00:00:00Z")),
      "plan change",
    ],
    ["starts a year", after(CHANGE, period("2026-10-06T09:00:05Z", "2027-10-06T09:00:05Z")), "plan change"],
    [
      "carries usage over",
      after(
        CHANGE,
        editing("GET meter_usage", () => ({ current_usage: 1 })),
      ),
      "meter of the new plan",
    ],
  ])("fails if a plan change %s", async (_title, quirk, expected) => {
    expect((await (await openTenant({ quirk })).run({ planKey: PRO })).failed).toEqual([expected]);
  });

  test("gets no further write and no plan change once it has added totals up", async () => {
    const tenant = await openTenant({ quirk: writing([3, 5000], addsUp), usedUnits: 5000 });
    const { failed } = await tenant.run({ planKey: PRO, mayOverwrite: true });
    expect([failed, tenant.writes()]).toEqual([["write", "clean-up"], ["3"]]);
  });
});

describe("the test customer", () => {
  test.each<[string, TenantOptions, boolean, string[]]>([
    ["a small total", { usedUnits: 2 }, false, []],
    ["a large total", { usedUnits: 60_000 }, true, []],
    [
      "its total after a failure",
      { usedUnits: 60_000, quirk: writing([2], failing(WRITE, 500)) },
      true,
      ["lower total"],
    ],
  ])("gets back %s", async (_title, options, mayOverwrite, expected) => {
    const tenant = await openTenant(options);
    expect((await tenant.run({ mayOverwrite })).failed).toEqual(expected);
    expect(await tenant.total()).toBe(options.usedUnits);
  });

  test("gets no write after its period has ended", async () => {
    const slow: TenantQuirk = async ({ name, forward }) => {
      if (name !== WRITE) return undefined;
      const reply = await forward();
      tenant.emulator.advance(30 * DAY_MS);
      return reply;
    };
    const tenant = await openTenant({ quirk: slow, usedUnits: 60_000 });
    expect((await tenant.run({ mayOverwrite: true })).failed).toContain("clean-up");
    expect(tenant.writes()).toEqual(["3"]);
  });

  const twoAgreements = editing("GET agreements", ({ agreements }) => ({
    agreements: [...agreements, { ...agreements[0], id: "another" }],
  }));
  test.each<[RegExp, TenantOptions, Partial<KindeSandboxRequest>]>([
    [/shows 4.*--overwrite/, { usedUnits: 4 }, {}],
    [/no user or organization kp_unknown/, {}, { ownerId: "kp_unknown" }],
    [/no plan/, { quirk: editing("GET agreements", () => ({ agreements: [] })) }, {}],
    [/no plan/, { quirk: editing("GET user", () => ({ billing: null })) }, {}],
    [/several active agreements/, { quirk: twoAgreements }, {}],
    [/no feature images.*tokens/, {}, { featureKey: "images" }],
    [/already on/, {}, { planKey: "customer_free_plan" }],
    [/within an hour/, { quirk: period(SUBSCRIBED, "2026-10-06T09:59:00Z") }, {}],
    [/read:meter_usage/, { quirk: failing("GET meter_usage", 403) }, {}],
  ])("is refused before any write: %s", async (message, options, request) => {
    const tenant = await openTenant(options);
    await expect(tenant.run(request)).rejects.toThrow(message);
    expect(tenant.events).toEqual([]);
  });

  test("is not written to in a dry run", async () => {
    const tenant = await openTenant();
    await tenant.run({ planKey: PRO, isDryRun: true });
    expect(tenant.events).toEqual(["said", "said", "said"]);
  });
});

describe("the command", { tags: ["slow"], timeout: MINUTE_MS }, () => {
  const SECRET = EMULATOR_ENV["KINDE_M2M_CLIENT_SECRET"]!;
  async function runCommand(args: readonly string[], env: Record<string, string> = {}) {
    // The command uses the wall clock, so the tenant's clock follows it.
    const { emulator, ownerId } = await openTenant({ startMs: Date.now() - DAY_MS });
    const run = await runScript(
      ["scripts/holdfast.mjs", "kinde-sandbox", ...args.map((arg) => arg.replace("ID", ownerId))],
      {
        ...EMULATOR_ENV,
        KINDE_ISSUER_URL: emulator.url,
        KINDE_API_AUDIENCE: "",
        ...env,
      },
    );
    for (const secret of [SECRET, "eyJ"]) expect(run.stdout + run.stderr).not.toContain(secret);
    return run;
  }

  test("exits with 0 on the emulator, and says of each check that Holdfast handles the result", async () => {
    const { status, stdout } = await runCommand(["--customer", "ID", "--plan", PRO]);
    expect(stdout.match(/^ok .*Holdfast handles that$/gm)).toHaveLength(8);
    expect(status).toBe(0);
  });

  test.each<[string[], Record<string, string>, number, RegExp]>([
    [["--customer", "ID", "--plan", "unknown"], {}, 1, /^failed +plan change .*PLAN_NOT_FOUND/m],
    [["--customer", "ID", "--customer", "kp_other"], {}, 2, /--customer must be one/],
    [[], {}, 2, /--customer must be one/],
    [["--customer", "ID"], { KINDE_M2M_CLIENT_ID: "" }, 1, /KINDE_M2M_CLIENT_ID is not set/],
    [["--customer", "ID"], { KINDE_M2M_CLIENT_SECRET: `${SECRET}x` }, 1, /^kinde-sandbox: .*invalid_client/],
  ])("with %j and %j exits with %i", async (args, env, expected, message) => {
    const { status, stdout, stderr } = await runCommand(args, env);
    expect([status, stdout + stderr]).toEqual([expected, expect.stringMatching(message)]);
  });
});
