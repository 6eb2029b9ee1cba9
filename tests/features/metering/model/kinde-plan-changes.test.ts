import { describe, expect, onTestFinished, test } from "vitest";
import { type Cycle, cycleAt } from "../../../../lib/rules/billing/cycle.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import type { StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, deliverToInbox, FREE, PRO } from "../../../helpers/inbox.ts";
import { openKindeLedger } from "../../../helpers/kinde-ledger.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { sampleIfQuick } from "../../../helpers/slow.ts";
import { machineCaller } from "../../../lib/emulators/kinde/calls.ts";

/*
 * A plan change at Kinde either continues the billing cycle or starts a new one. Under both readings, Kinde must invoice
 * the recorded usage. If the cycles cannot follow a new period, reviews must show what it does not invoice.
 */

const WEBHOOKS = ["at once", "a step late", "never"] as const;
type Reading = "same_cycle" | "new_cycle";
type Webhooks = (typeof WEBHOOKS)[number];

/** The customer signs up on 5 October at 09:00, so Holdfast's cycles end on the 5th at 09:00. */
const at = (date: string, offsetMs = 0): number => Date.parse(`${date}T09:00:00Z`) + offsetMs;

/** At the given time, the customer changes plan or clicks. Each click step has its own power of two as its units. */
type Step = readonly [atMs: number, action: "change" | "use"];
const use = (date: string, offsetMs?: number): Step => [at(date, offsetMs), "use"];
const change = (date: string, offsetMs?: number): Step => [at(date, offsetMs), "change"];

/** `unbilled` is the number of units that are left to a review if the cycles cannot follow a new period. */
const STORIES: Record<string, { steps: Step[]; unbilled: number }> = {
  "usage on each side of the change and of both boundaries": {
    steps: [
      use("2026-10-10"),
      change("2026-10-20"),
      use("2026-10-25"),
      use("2026-11-10"),
      use("2026-11-25"),
      use("2026-12-10"),
    ],
    unbilled: 0,
  },
  "no usage between the change and Holdfast's boundary": {
    steps: [use("2026-10-10"), change("2026-10-20"), use("2026-11-10"), use("2026-11-25")],
    unbilled: 0,
  },
  "usage only between the two boundaries": {
    steps: [change("2026-10-20"), use("2026-10-25"), use("2026-11-10")],
    unbilled: 0,
  },
  "an upgrade minutes after the sign-up": {
    steps: [change("2026-10-05", 10 * MINUTE_MS), use("2026-11-05", 3 * MINUTE_MS), use("2026-11-06")],
    unbilled: 0,
  },
  "several changes, the last between the two boundaries": {
    steps: [
      change("2026-10-12"),
      use("2026-10-15"),
      change("2026-10-20"),
      use("2026-10-25"),
      use("2026-11-10"),
      change("2026-11-15"),
      use("2026-11-18"),
      use("2026-12-10"),
      use("2026-12-16"),
    ],
    unbilled: 4,
  },
  "a change in a cycle's last minute": {
    steps: [
      use("2026-10-10"),
      change("2026-11-05", -40 * SECOND_MS),
      use("2026-11-05", -20 * SECOND_MS),
      use("2026-11-10"),
      use("2026-12-05", -20 * SECOND_MS),
      use("2026-12-10"),
    ],
    unbilled: 2 + 8,
  },
  "a change two minutes before a cycle's end": {
    steps: [
      change("2026-11-05", -2 * MINUTE_MS),
      use("2026-11-10"),
      use("2026-12-05", -20 * SECOND_MS),
      use("2026-12-10"),
    ],
    unbilled: 0,
  },
  "a change on the last day of a short month": {
    steps: [change("2026-11-30"), use("2026-12-10"), use("2026-12-30", HOUR_MS), use("2027-01-02")],
    unbilled: 0,
  },
  "a change on the 31st": {
    steps: [change("2026-10-31"), use("2026-11-10"), use("2026-12-01"), use("2027-02-10"), use("2027-03-01")],
    unbilled: 0,
  },
};

/** The short run gives each story one kind of webhook delivery, in turn. */
const CASES = Object.entries(STORIES).flatMap(([name, story], index) =>
  sizeForRun([WEBHOOKS[(index + 1) % WEBHOOKS.length]!], [...WEBHOOKS]).map(
    (webhooks) => [name, webhooks, story] as const,
  ),
);

interface Review extends StoredRow {
  readonly kind: string;
  readonly status: string;
  readonly late: { readonly lateUnits: number } | null;
}

async function openStory(reading: Reading, webhooks: Webhooks, { isAnchorFixed = false } = {}) {
  const kinde = await openKindeLedger({ emulatorEnv: { KINDE_EMULATOR_PLAN_CHANGE: reading } });
  onTestFinished(() => kinde.close());
  await kinde.signIn();
  const { accountId, backend, customer, emulator, ledger } = kinde;
  if (isAnchorFixed) await backend.patchRow(accountId, { cycleAnchorSource: "operator" });
  const agreements = [{ id: customer.agreementId, planKey: FREE, fromMs: backend.nowMs() }];
  const user = backend.as({ subject: customer.userId });
  const undelivered: ReturnType<typeof customerEvent>[] = [];

  async function jumpTo(atMs: number): Promise<void> {
    emulator.advance(atMs - backend.nowMs());
    backend.setClockMs(atMs);
    await backend.advanceMs(0);
    await ledger.report();
  }

  return {
    kinde,
    /** Moves both clocks. On the way, it reports and reconciles just after each of Holdfast's and Kinde's boundaries. */
    async passTo(untilMs: number): Promise<void> {
      const anchors = [agreements[0]!.fromMs, agreements.at(-1)!.fromMs];
      for (;;) {
        const atMs = Math.min(...anchors.map((ms) => cycleAt(ms, backend.nowMs()).endMs)) + 65 * SECOND_MS;
        if (atMs >= untilMs) return await jumpTo(untilMs);
        await jumpTo(atMs);
        await ledger.reconcile(accountId);
      }
    },
    async changePlan(): Promise<void> {
      const old = agreements.at(-1)!;
      const planKey = old.planKey === PRO ? FREE : PRO;
      const id: string = (await kinde.changePlan(planKey)).json.agreement.id;
      agreements.push({ id, planKey, fromMs: backend.nowMs() });
      if (webhooks === "never") return;
      const time = new Date(backend.nowMs()).toISOString();
      const ids = { user_id: customer.userId, customer_id: customer.customerId };
      const event = (type: string, agreement_id: string, key: string) =>
        customerEvent(type, `${type} ${time}`, time, { ...ids, agreement_id, plan: { key } });
      undelivered.push(event("plan_changed", id, planKey), event("agreement_cancelled", old.id, old.planKey));
    },
    async deliver(): Promise<void> {
      for (const event of undelivered.splice(0)) await deliverToInbox(backend, event);
      await backend.advanceMs(0);
    },
    /** Returns the units of each invoice: the last total of each agreement in each of Kinde's billing periods. */
    async invoices(feature = "clicks"): Promise<number[]> {
      const call = await machineCaller(emulator.url);
      const totals = new Map<string, number>();
      for (const { id, fromMs } of agreements) {
        const query = `customer_agreement_id=${id}&feature_code=${feature}&all_cycles=true&page_size=500`;
        const { json } = await call(`/api/v1/billing/meter_usage?${query}`);
        const anchorMs = reading === "new_cycle" ? fromMs : agreements[0]!.fromMs;
        for (const record of json.meter_usages.toReversed()) {
          const period = cycleAt(anchorMs, Date.parse(record.meter_usage_timestamp));
          totals.set(`${id} ${period.name}`, record.current_cycle_absolute_usage);
        }
      }
      return [...totals.values()];
    },
    readAgreements: () => backend.action("model/providers/syncAgreements:run", { accountId }),
    usage: () => user.query<{ cycle: Cycle; freeUnits: number }>("gate:usage", {}),
    /** Starts a job under the current plan's limit, and returns a function that completes it. */
    async startJob(units: number) {
      await backend.action("limits:readInBackground", { accountId });
      const { job } = await user.mutation<{ job: { id: string } }>("gate:admit", {
        key: `${backend.nowMs()}`,
        units,
      });
      return () => user.mutation("gate:settle", { jobId: job.id, usedUnits: units, outcome: "completed" });
    },
    openReviews: async () =>
      (await backend.readAll<Review>("reviews")).filter(({ status }) => status === "open"),
  };
}

const sum = (units: readonly number[]): number => units.reduce((total, each) => total + each, 0);

describe.each([
  ["continues the period", "same_cycle", false],
  ["starts a new period", "new_cycle", false],
  ["starts a new period, and an operator has set the anchor", "new_cycle", true],
] as const)("if a plan change at Kinde %s", (_title, reading, isAnchorFixed) => {
  test.each(sampleIfQuick(5, CASES))(
    "%s, with webhooks %s, is billed once or reviewed",
    async (_name, webhooks, { steps, unbilled }) => {
      const story = await openStory(reading, webhooks, { isAnchorFixed });
      const { ledger, accountId } = story.kinde;
      let usedUnits = 0;
      for (const [atMs, action] of steps) {
        await story.passTo(atMs);
        if (action === "change") await story.changePlan();
        else {
          const units = usedUnits + 1;
          await ledger.clicks(accountId, 1, { units });
          usedUnits += units;
        }
        await ledger.report();
        if (webhooks === "at once" || action === "use") await story.deliver();
        await ledger.report();
        await ledger.reconcile(accountId);
      }
      await story.passTo(steps.at(-1)![0] + 40 * DAY_MS);

      const invoices = await story.invoices();
      const reviews = await story.openReviews();
      const reviewedUnits = sum(reviews.map(({ late }) => late?.lateUnits ?? 0));
      expect(sum(invoices) + reviewedUnits).toBe(usedUnits);
      expect(reviewedUnits).toBe(isAnchorFixed ? unbilled : 0);
      const otherKinds = reviews.filter(({ late }) => late === null).map(({ kind }) => kind);
      const notices = new Set(["missed_webhooks", isAnchorFixed && "cycle_differs"]);
      expect(otherKinds.filter((kind) => !notices.has(kind))).toEqual([]);
    },
  );

  test("the emulator counts the new agreement's cycles accordingly", async () => {
    const story = await openStory(reading, "never");
    await story.passTo(at("2026-10-20"));
    await story.changePlan();
    const call = await machineCaller(story.kinde.emulator.url);
    const query = `customer_id=${story.kinde.customer.customerId}&expand=plans`;
    const { plans } = (await call(`/api/v1/billing/entitlements?${query}`)).json;
    const [active] = (await call(`/api/v1/billing/agreements?${query}`)).json.agreements;
    const day = reading === "new_cycle" ? "20" : "05";
    const times = [plans[0].subscribed_on, active.current_period_start, active.current_period_end];
    expect(times.map(Date.parse)).toEqual([at(`2026-10-${day}`), at(`2026-10-${day}`), at(`2026-11-${day}`)]);
  });
});

test(
  "if a total was sent before the cycles could follow, later totals wait for Kinde's next period",
  { tags: ["slow"] },
  async () => {
    const story = await openStory("new_cycle", "at once", { isAnchorFixed: true });
    const { kinde } = story;
    const { ledger, accountId } = kinde;
    await story.passTo(at("2026-10-20"));
    await story.changePlan();
    await story.deliver();
    await ledger.clicks(accountId, 3);
    await ledger.report();
    await kinde.backend.patchRow(accountId, { cycleAnchorSource: "subscription" });
    await story.readAgreements();
    await story.passTo(at("2026-11-20", -HOUR_MS / 2));
    await ledger.clicks(accountId, 5);
    expect(await ledger.report()).toMatchObject({ waiting: 1, sent: 0, failed: 0 });
    expect(await ledger.marks()).toMatchObject([{ dueAtMs: at("2026-11-20") }]);
    expect(await ledger.states()).toMatchObject([{ attempts: 0 }, { attempts: 0, error: null }]);
    expect(await ledger.reconcile(accountId)).toMatchObject({
      status: "good",
      counts: { deferred: 1 },
      meters: [{ cycle: "2026-10", verdict: "match" }],
    });
    expect(await story.invoices()).toEqual([3]);
    await kinde.advance(HOUR_MS / 2 + 2 * MINUTE_MS);
    expect(await story.invoices()).toEqual([3, 5]);
    expect(await story.openReviews()).toMatchObject([{ kind: "cycle_differs" }]);
  },
);

test.each([
  ["nine hours after", -9 * HOUR_MS, []],
  ["30 seconds after", -30 * SECOND_MS, []],
  ["30 seconds before", 30 * SECOND_MS, []],
  ["five minutes before", 5 * MINUTE_MS, ["cycle_differs"]],
  ["nine hours before", 9 * HOUR_MS, ["cycle_differs"]],
])(
  "if Kinde's periods end %s the cycles, usage is billed once, and a review explains a long wait",
  { tags: ["slow"] },
  async (_name, offsetMs, reviews) => {
    const story = await openStory("same_cycle", "never");
    const { accountId, backend, ledger } = story.kinde;
    await backend.patchRow(accountId, { cycleAnchorMs: backend.nowMs() + offsetMs });
    for (const [index, date] of ["2026-10-10", "2026-11-10"].entries()) {
      await story.passTo(at(date));
      await ledger.clicks(accountId, 1, { units: 3 + index });
      await ledger.report();
      expect((await story.openReviews()).map(({ kind }) => kind)).toEqual(reviews);
    }
    await story.passTo(at("2026-12-10"));
    expect(await story.invoices()).toEqual([3, 4]);
  },
);

describe("when a plan change starts a new period", () => {
  test("another writer's total in the instant of the change opens a review of the old meter", async () => {
    const story = await openStory("new_cycle", "at once");
    const { ledger, accountId, customer, emulator } = story.kinde;
    await story.passTo(at("2026-10-10"));
    await ledger.clicks(accountId, 3);
    await story.passTo(at("2026-10-19"));
    await story.passTo(at("2026-10-20"));
    const call = await machineCaller(emulator.url);
    await call("/api/v1/billing/meter_usage", {
      customer_agreement_id: customer.agreementId,
      billing_feature_code: "clicks",
      meter_value: "23",
      meter_type_code: "absolute",
    });
    await story.changePlan();
    await story.deliver();
    await story.passTo(at("2026-10-21"));
    await ledger.reconcile(accountId);
    expect(await story.invoices()).toEqual([23]);
    expect((await ledger.evidence()).at(-1)).toMatchObject({ ledgerUnits: 3, providerUnits: 23 });
    expect(await story.openReviews()).toMatchObject([{ kind: "closed_cycle_drift" }]);
  });

  test.each(["at once", "never"] as const)(
    "a month of Pro that spans the old boundary is invoiced in full, with webhooks %s",
    { tags: ["slow"] },
    async (webhooks) => {
      const story = await openStory("new_cycle", webhooks);
      const { ledger, accountId } = story.kinde;
      await story.passTo(at("2026-11-03"));
      await story.changePlan();
      await story.deliver();
      await story.passTo(at("2026-11-10"));
      await (
        await story.startJob(5000)
      )();
      await ledger.report();
      await story.passTo(at("2026-12-02"));
      await story.changePlan();
      await story.deliver();
      await story.passTo(at("2026-12-10"));
      await ledger.reconcile(accountId);
      expect(await story.invoices("tokens")).toEqual([5000]);
      expect((await story.openReviews()).filter(({ kind }) => kind !== "missed_webhooks")).toEqual([]);
    },
  );

  test(
    "a change on the morning after a cycle began on the 30th loses no month",
    { tags: ["slow"] },
    async () => {
      const story = await openStory("new_cycle", "at once");
      const { ledger, accountId } = story.kinde;
      for (const atMs of [at("2026-10-30", 11 * HOUR_MS), at("2026-10-31")]) {
        await story.passTo(atMs);
        await story.changePlan();
        await story.deliver();
      }
      for (const [index, date] of ["2026-11-10", "2026-12-10"].entries()) {
        await story.passTo(at(date));
        await ledger.clicks(accountId, 3 + index);
        await ledger.report();
      }
      await story.passTo(at("2027-01-10"));
      expect([await story.invoices(), await story.openReviews()]).toEqual([[3, 4], []]);
    },
  );

  test("its event restarts the cycle, and a job that spans the change is invoiced once", async () => {
    const story = await openStory("new_cycle", "at once");
    await story.passTo(at("2026-10-20", -SECOND_MS));
    const complete = await story.startJob(900);
    await story.passTo(at("2026-10-20"));
    await story.changePlan();
    await story.deliver();
    expect((await story.usage()).cycle).toEqual({
      name: "2026-10.2",
      startMs: at("2026-10-20"),
      endMs: at("2026-11-20"),
    });
    await complete();
    await story.kinde.ledger.report();
    expect(await story.invoices("tokens")).toEqual([900]);
    expect(await story.kinde.ledger.reviews()).toEqual([]);
  });

  test.each(["reporter", "reconciler"])(
    "the %s sends no total until Kinde lists the agreement",
    { tags: ["slow"] },
    async (worker) => {
      const story = await openStory("new_cycle", "at once");
      const { kinde } = story;
      await story.passTo(at("2026-10-20"));
      await story.changePlan();
      await kinde.fault("status_503", { endpoint: "GET /api/v1/billing/agreements", count: 1000 });
      await story.deliver();
      await kinde.ledger.clicks(kinde.accountId, 3);
      const run = async () =>
        worker === "reporter" ? kinde.ledger.report() : (await kinde.ledger.reconcile()).counts;
      expect(await run()).toMatchObject(worker === "reporter" ? { waiting: 1 } : { deferred: 1 });
      await kinde.endFaults();
      await kinde.advance(10 * SECOND_MS);
      await run();
      expect((await story.usage()).cycle.name).toBe("2026-10.2");
      await kinde.ledger.report();
      expect(await story.invoices()).toEqual([3]);
      expect(await kinde.ledger.reviews()).toEqual([]);
    },
  );

  test(
    "usage that has waited for the next period is not cut off by a restart",
    { tags: ["slow"] },
    async () => {
      const story = await openStory("new_cycle", "at once", { isAnchorFixed: true });
      const { backend, emulator, ledger, accountId } = story.kinde;
      await story.passTo(at("2026-10-20"));
      await story.changePlan();
      await story.deliver();
      await story.passTo(at("2026-11-10"));
      await ledger.clicks(accountId, 5);
      await backend.patchRow(accountId, { cycleAnchorSource: "subscription" });
      emulator.advance(11 * DAY_MS);
      backend.setClockMs(emulator.nowMs());
      await story.readAgreements();
      await story.passTo(at("2026-11-22"));
      expect(await story.invoices()).toEqual([5]);
    },
  );

  test.each([
    ["hour", HOUR_MS, 1],
    ["26 hours", 26 * HOUR_MS, 9],
  ])(
    "leaving Free and returning every %s gives a bounded allowance",
    { tags: ["slow"] },
    async (_name, gapMs, allowances) => {
      const story = await openStory("new_cycle", "at once");
      const { backend, ledger, accountId } = story.kinde;
      let usedUnits = 0;
      for (let round = 1; round <= 11; round++) {
        await backend.action("limits:readInBackground", { accountId });
        const { freeUnits } = await story.usage();
        if (freeUnits > 0) await (await story.startJob(freeUnits))();
        usedUnits += freeUnits;
        await ledger.report();
        for (const offsetMs of [0, MINUTE_MS]) {
          await story.passTo(at("2026-10-05", round * gapMs + offsetMs));
          await story.changePlan();
          await story.deliver();
        }
      }
      expect(usedUnits).toBe(allowances * 10_000);
      expect(sum(await story.invoices("tokens"))).toBe(usedUnits);
    },
  );
});
