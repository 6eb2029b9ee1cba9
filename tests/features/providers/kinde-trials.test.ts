import { describe, expect, test } from "vitest";
import { cycleAt } from "../../../lib/rules/billing/cycle.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { FREE, PRO } from "../../helpers/inbox.ts";
import { sampleIfQuick } from "../../helpers/slow.ts";
import { at, openSeller, type Seller } from "./kinde-seller.ts";

/** Uses 40,000 in the trial, then 5,000 and 7,000 in the next two months, and returns those months' invoices. */
async function runTrial(seller: Seller, endMs: number, feature = "tokens"): Promise<number[]> {
  const firstMs = cycleAt(endMs, endMs).endMs;
  for (const [atMs, units] of [
    [seller.nowMs() + HOUR_MS, 30_000],
    [endMs - HOUR_MS, 10_000],
    [endMs + HOUR_MS, 4000],
    [firstMs - HOUR_MS, 1000],
    [firstMs + HOUR_MS, 7000],
  ] as const) {
    await seller.jumpTo(atMs);
    await seller.checkDrift();
    await seller.use(units, feature);
    await seller.report();
  }
  expect(await seller.reconcile()).toMatchObject({ status: "good" });
  return await seller.invoices([endMs, firstMs, cycleAt(endMs, firstMs).endMs], feature);
}

describe.each(["trial", "month", "none"])("if Kinde shows a trial's period as %s", (shown) => {
  const env = { KINDE_EMULATOR_TRIAL_PERIOD: shown };

  test.each(
    sampleIfQuick(5, [
      [14, "2026-10-05", "tokens", false],
      [14, "2026-10-05", "clicks", true],
      [30, "2026-10-05", "images", false],
      [30, "2026-11-05", "tokens", true],
      [30, "2026-10-31", "tokens", false],
    ]),
  )("a trial of %i days from %s bills none of its %s", async (trialDays, signUp, feature, isTeam) => {
    const seller = await openSeller({ trialDays, signUp, isTeam, env });
    await seller.link();
    expect(await runTrial(seller, at(signUp, trialDays * DAY_MS), feature)).toEqual([5000, 7000]);
    expect(await seller.openReviews()).toEqual([]);
  });

  test.each(["same_cycle", "new_cycle"])(
    "a trial that starts with an upgrade is free, with %s",
    { tags: ["slow"] },
    async (reading) => {
      const seller = await openSeller({
        trialDays: 14,
        planKey: FREE,
        env: { ...env, KINDE_EMULATOR_PLAN_CHANGE: reading },
      });
      await seller.link();
      await seller.jumpTo(at("2026-10-12"));
      await seller.changePlan(PRO);
      expect(await runTrial(seller, at("2026-10-26"))).toEqual([5000, 7000]);
      expect(await seller.openReviews()).toEqual([]);
    },
  );

  test(
    "a seller switches during a trial, whose usage counts toward the trial's limit only",
    { tags: ["slow"] },
    async () => {
      const seller = await openSeller({ trialDays: 14, env });
      await seller.reportItself("tokens", 25_000);
      await seller.jumpTo(at("2026-10-12"));
      await seller.link();
      expect(await seller.api("GET /usage")).toMatchObject({ freeUnits: 75_000 });
      expect(await runTrial(seller, at("2026-10-19"))).toEqual([5000, 7000]);
      expect(await seller.api("GET /usage")).toMatchObject({
        cycle: { startMs: at("2026-11-19") },
        freeUnits: 93_000,
      });
    },
  );

  test("the trial's statement charges nothing, and the next one has the price", async () => {
    const seller = await openSeller({ trialDays: 14, env });
    await seller.link();
    const names = [];
    for (const date of ["2026-10-10", "2026-10-20"]) {
      await seller.jumpTo(at(date));
      await seller.checkDrift();
      await seller.use(1000, "images");
      await seller.report();
      names.push((await seller.api("GET /usage")).cycle.name);
    }
    const statements = await Promise.all(
      names.map((name) => seller.api(`GET /usage/statement?cycle=${name}`)),
    );
    expect(statements.map(({ total }) => total)).toEqual(["0.00", "50.00"]);
  });

  test.each(["reporter", "reconciler"])(
    "the %s never sends the trial's total after its end",
    async (worker) => {
      const seller = await openSeller({ trialDays: 14, env });
      await seller.link();
      await seller.jumpTo(at("2026-10-19", -10 * MINUTE_MS));
      await seller.use(40_000);
      await seller.report();
      await seller.jumpTo(at("2026-10-19", 2 * MINUTE_MS));
      if (worker === "reconciler") await seller.reconcile();
      await seller.use(5000);
      await seller.report();
      expect(await seller.totals()).toEqual([40_000, 5000]);
    },
  );

  test.each([
    [30, "2027-02-05"],
    [60, "2026-10-05"],
  ])(
    "a trial of %i days from %s outlasts a cycle, and is still free",
    { tags: ["slow"] },
    async (trialDays, signUp) => {
      const seller = await openSeller({ trialDays, signUp, env });
      await seller.link();
      expect(await runTrial(seller, at(signUp, trialDays * DAY_MS))).toEqual([5000, 7000]);
      // Without the trial's dates, its second cycle cannot be told from a late renewal, so an operator decides.
      expect(await seller.openReviews()).toEqual(shown === "trial" ? [] : ["late_usage"]);
    },
  );
});

test("a trial's usage that a plan change left unreported cannot be carried over to a paid meter", async () => {
  const seller = await openSeller({ trialDays: 14 });
  await seller.link();
  await seller.wait(HOUR_MS);
  await seller.breakMeterReads();
  await seller.use(300, "clicks");
  await seller.wait(1000);
  await seller.changePlan("customer_starter_plan");
  await seller.endFaults();
  await seller.report();
  const { operator } = seller.product();
  const [{ id }] = (await operator("GET /ops/reviews?status=open")).reviews;
  const decide = async (decision: string) =>
    (await operator(`POST /ops/reviews/${id}/decide`, { decision })).status;
  expect([await decide("carry_over"), await decide("write_off")]).toEqual([400, 200]);
});

test.each(["2026-10-25", "2026-11-10", "2027-01-10"])(
  "a seller switches on %s, after the trial",
  async (date) => {
    const seller = await openSeller({ trialDays: 14 });
    const { startMs, endMs } = cycleAt(at("2026-10-19"), at(date));
    await seller.jumpTo(startMs + HOUR_MS);
    await seller.reportItself("tokens", 60_000);
    await seller.jumpTo(at(date));
    await seller.link();
    await seller.use(1000);
    await seller.report();
    await seller.checkDrift();
    expect(await seller.totals()).toEqual([60_000, 61_000]);
    expect(await seller.api("GET /usage")).toMatchObject({ cycle: { endMs }, usedUnits: 61_000 });
    expect(await seller.reconcile()).toMatchObject({ status: "good" });
    expect(await seller.openReviews()).toEqual([]);
  },
);

test.each([
  [0, 1],
  [5000, 5000],
])(
  "a long hidden trial's total that is sent late is replaced, if %i follow, by %i",
  { tags: ["slow"] },
  async (units, invoiced) => {
    const seller = await openSeller({ trialDays: 100, env: { KINDE_EMULATOR_TRIAL_PERIOD: "month" } });
    await seller.link();
    for (const date of ["2027-01-10", "2027-01-11", "2027-01-12"]) {
      await seller.jumpTo(at(date));
      await seller.checkDrift();
    }
    await seller.jumpTo(at("2027-01-13", -10 * MINUTE_MS));
    await seller.use(40_000);
    await seller.report();
    await seller.jumpTo(at("2027-01-13", 2 * MINUTE_MS));
    if (units > 0) await seller.use(units);
    await seller.reconcile();
    expect(await seller.totals()).toEqual([40_000, 40_000 + units]);
    await seller.checkDrift();
    await seller.report();
    await seller.report();
    expect(await seller.reconcile()).toMatchObject({ status: "good" });
    expect([(await seller.totals()).at(-1), await seller.openReviews()]).toEqual([invoiced, []]);
  },
);

test.each(["reporter", "reconciler"])(
  "the %s sends nothing while a failed read can hide the end of a trial",
  async (worker) => {
    const seller = await openSeller({ trialDays: 14, env: { KINDE_EMULATOR_TRIAL_PERIOD: "month" } });
    await seller.link();
    await seller.jumpTo(at("2026-10-19", -10 * MINUTE_MS));
    await seller.use(40_000);
    await seller.report();
    await seller.control("/control/faults", {
      fault: "status_500",
      endpoint: "GET /api/v1/billing/agreements",
    });
    await seller.jumpTo(at("2026-10-19", 2 * MINUTE_MS));
    const run = worker === "reconciler" ? await seller.reconcile() : {};
    expect(run).not.toMatchObject({ status: "good" });
    await seller.use(5000);
    await seller.report();
    expect(await seller.totals()).toEqual([40_000]);
    await seller.endFaults();
    await seller.report();
    await seller.report();
    expect([await seller.totals(), await seller.openReviews()]).toEqual([[40_000, 5000], []]);
  },
);

test("the reconciler compares a meter whose period cannot be read", async () => {
  const seller = await openSeller();
  await seller.link();
  await seller.use(4000);
  await seller.report();
  await seller.control("/control/faults", {
    fault: "status_500",
    endpoint: "GET /api/v1/billing/agreements",
  });
  await seller.wait(3 * DAY_MS);
  expect(await seller.reconcile()).toMatchObject({ status: "good", counts: { match: 1 } });
});

test("a stale list does not move the cycles to a trial that a plan change has ended", async () => {
  const seller = await openSeller({ trialDays: 14, env: { KINDE_EMULATOR_TRIAL_PERIOD: "none" } });
  await seller.link();
  const { agreementId } = (await seller.rows<{ agreementId: string }>("agreements"))[0]!;
  const period = { agreementId, startMs: at("2026-10-05"), endMs: at("2026-10-19") };
  await seller.wait(MINUTE_MS / 2);
  await seller.changePlan(FREE);
  await seller.use(100);
  const { cycle } = await seller.api("GET /usage");
  await seller.product().backend.mutation("agreements:learn", {
    accountId: await seller.accountId(),
    sentAtMs: seller.nowMs(),
    listed: [{ agreementId, planKey: PRO, untilMs: null }],
    anchorMs: null,
    period,
  });
  expect(await seller.api("GET /usage")).toMatchObject({ cycle });
});

test("a trial without a period is free, even if the first list did not have its agreement", async () => {
  const seller = await openSeller({ trialDays: 14, env: { KINDE_EMULATOR_TRIAL_PERIOD: "none" } });
  await seller.link();
  await seller.use(40_000);
  await seller.report();
  // The first checks repair the plan, which also reads the agreements.
  for (let check = 0; check < 3; check += 1) {
    await seller.wait(HOUR_MS);
    await seller.checkDrift();
  }
  const [agreement] = await seller.rows("agreements");
  await seller.product().backend.patchRow(agreement!._id, { period: undefined });
  await seller.checkDrift();
  await seller.jumpTo(at("2026-10-20"));
  await seller.checkDrift();
  expect(await seller.api("GET /usage")).toMatchObject({
    cycle: { startMs: at("2026-10-19") },
    usedUnits: 0,
  });
});

test("a cycle that begins during a trial without a period waits without a failure", async () => {
  const env = { KINDE_EMULATOR_TRIAL_PERIOD: "none" };
  const seller = await openSeller({ trialDays: 30, signUp: "2027-02-05", env });
  await seller.link();
  for (const date of ["2027-02-06", "2027-03-06"]) {
    await seller.jumpTo(at(date));
    await seller.use(1000);
    await seller.report();
  }
  const reports = await seller.rows<{ state: { error: string | null } }>("reports");
  expect(reports.map(({ state }) => state.error)).toEqual([null, null]);
  expect([await seller.totals(), await seller.reconcile()]).toMatchObject([[1000], { status: "good" }]);
});
