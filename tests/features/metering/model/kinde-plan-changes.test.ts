import { describe, expect, onTestFinished, test } from "vitest";
import { cycleAt } from "../../../../lib/rules/billing/cycle.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import type { StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, deliverToInbox, FREE, PRO } from "../../../helpers/inbox.ts";
import { openKindeLedger } from "../../../helpers/kinde-ledger.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { machineCaller } from "../../../lib/emulators/kinde/calls.ts";

/*
 * A plan change at Kinde either continues the billing cycle or starts a new one. Under both readings, what Kinde would
 * invoice plus what the reviews show as unbilled must equal the recorded usage.
 */

const READINGS = ["same_cycle", "new_cycle"] as const;
const WEBHOOKS = ["at once", "a step late", "never"] as const;
type Reading = (typeof READINGS)[number];
type Webhooks = (typeof WEBHOOKS)[number];

/** The customer signs up on 5 October at 09:00, so Holdfast's cycles end on the 5th at 09:00. */
const at = (date: string, offsetMs = 0): number => Date.parse(`${date}T09:00:00Z`) + offsetMs;
/** Reviews that these stories cause, and that account for no usage. */
const EXPECTED_NOTICES = new Set(["cycle_differs", "missed_webhooks"]);

/** At the given time, the customer changes plan or clicks. Each click step has its own power of two as its units. */
type Step = readonly [atMs: number, action: "change" | "use"];
const use = (date: string, offsetMs?: number): Step => [at(date, offsetMs), "use"];
const change = (date: string, offsetMs?: number): Step => [at(date, offsetMs), "change"];

/** `unbilled` is the number of units that are left to a review if a plan change starts a new cycle. */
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

async function openStory(reading: Reading, webhooks: Webhooks) {
  const kinde = await openKindeLedger({ emulatorEnv: { KINDE_EMULATOR_PLAN_CHANGE: reading } });
  onTestFinished(() => kinde.close());
  await kinde.signIn();
  const { accountId, backend, customer, emulator, ledger } = kinde;
  const agreements = [{ id: customer.agreementId, planKey: FREE, fromMs: backend.nowMs() }];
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
    async invoices(): Promise<number[]> {
      const call = await machineCaller(emulator.url);
      const totals = new Map<string, number>();
      for (const { id, fromMs } of agreements) {
        const query = `customer_agreement_id=${id}&feature_code=clicks&all_cycles=true&page_size=500`;
        const { json } = await call(`/api/v1/billing/meter_usage?${query}`);
        const anchorMs = reading === "new_cycle" ? fromMs : agreements[0]!.fromMs;
        for (const record of json.meter_usages.toReversed()) {
          const period = cycleAt(anchorMs, Date.parse(record.meter_usage_timestamp));
          totals.set(`${id} ${period.name}`, record.current_cycle_absolute_usage);
        }
      }
      return [...totals.values()];
    },
    openReviews: async () =>
      (await backend.readAll<Review>("reviews")).filter(({ status }) => status === "open"),
  };
}

const sum = (units: readonly number[]): number => units.reduce((total, each) => total + each, 0);

describe.each(READINGS)("if a plan change at Kinde means %s", (reading) => {
  test.each(CASES)(
    "%s, with webhooks %s, is billed once or reviewed",
    async (_name, webhooks, { steps, unbilled }) => {
      const story = await openStory(reading, webhooks);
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
      expect(reviewedUnits).toBe(reading === "new_cycle" ? unbilled : 0);
      const otherKinds = reviews.filter(({ late }) => late === null).map(({ kind }) => kind);
      expect(otherKinds.filter((kind) => !EXPECTED_NOTICES.has(kind))).toEqual([]);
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

test("a total that waits for Kinde's next period is no failure, and is sent when that period starts", async () => {
  const story = await openStory("new_cycle", "at once");
  const { kinde } = story;
  const { ledger, accountId } = kinde;
  await story.passTo(at("2026-10-20"));
  await story.changePlan();
  await story.deliver();
  await ledger.clicks(accountId, 3);
  await ledger.report();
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
});

test.each([
  ["nine hours after", -9 * HOUR_MS, []],
  ["30 seconds after", -30 * SECOND_MS, []],
  ["30 seconds before", 30 * SECOND_MS, []],
  ["five minutes before", 5 * MINUTE_MS, ["cycle_differs"]],
  ["nine hours before", 9 * HOUR_MS, ["cycle_differs"]],
])(
  "if Kinde's periods end %s the cycles, usage is billed once, and a review explains a long wait",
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
