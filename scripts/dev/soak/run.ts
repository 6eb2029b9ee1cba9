// One soak test: rounds of work with clock jumps between them, periodic resource samples, and a final check of the
// totals.
import { setTimeout as sleep } from "node:timers/promises";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { createRunStamp } from "../../support/results.ts";
import { type ApiClient, createApiClient, callOrThrow } from "../../support/api-client.ts";
import { CliError } from "../../support/cli.ts";
import { callAsOperator } from "../../support/convex-call.ts";
import { progressBar } from "../../support/progress.ts";
import { median, rounded } from "../../support/statistics.ts";
import { RandomChoices } from "../simulator/chance.ts";
import { runClicks } from "../chaos/clicks.ts";
import type { LoadContext } from "../chaos/client.ts";
import { lateUsageByMeter } from "../chaos/compare-ledger.ts";
import { runJobs } from "../chaos/jobs.ts";
import { emptyJournal } from "../chaos/journal.ts";
import { callEmulatorControl, copyDatabases } from "../chaos/launch.ts";
import type { ChaosAccounts } from "../chaos/accounts.ts";
import { readStoredState } from "../chaos/rows.ts";
import type { ChaosStack } from "../chaos/stack.ts";
import { createNoRetryClient } from "../chaos/wire.ts";
import { compareSoak } from "./compare.ts";
import { growthOf, type ResourceSample } from "./growth.ts";
import { SoakClock } from "./pace.ts";
import type { SoakResult } from "./report.ts";
import { measureRows } from "./rows.ts";
import { measureFiles, measureProcesses } from "./watch.ts";

const ROUND_MS = SECOND_MS;
const SAMPLE_INTERVAL_MS = 10 * SECOND_MS;
/** Rows are counted only in every third sample, because counting needs a copy of the database. */
const COUNT_EVERY_SAMPLES = 3;
const LOG_EVERY_SAMPLES = 6;
const PLAN_CHANGE_EVERY_ROUNDS = 40;
const LAB_EVERY_ROUNDS = 30;
const REMINDER_EVERY_ROUNDS = 5;
/** How long each round keeps starting new work. The work finishes before the clock jumps. */
const LOAD_MS = 400;
const LANES = { jobs: 2, clicks: 6 };
const PLANS = ["customer_starter_plan", "customer_pro_plan", "customer_free_plan"] as const;
const LAB = { jobs: 3, units: 40, limitUnits: 80, steps: 2, stepMs: 20 };
/**
 * How long an expired row may remain, in addition to the length of one clock jump. The next hourly retention run must
 * delete the row.
 */
const LATE_ROWS_MS = 2 * HOUR_MS;
/** A clock jump long enough to pass every retry delay, so that nothing is left to send. */
const FINAL_JUMP_MS = 20 * MINUTE_MS;
const FINAL_ROUNDS = 3;
const FINAL_PAUSE_MS = 2 * SECOND_MS;
const DRAIN_POLL_MS = 100;
const DRAIN_MS_MAX = MINUTE_MS;

const HEALTH = "answer of /api/health, ms";

export class SoakTest {
  private readonly client: ApiClient;
  private readonly pace: SoakClock;
  private readonly journal = emptyJournal();
  private readonly chance = new RandomChoices(1);
  private readonly samples: ResourceSample[] = [];
  private readonly overdueMs: Record<string, number> = {};
  private readonly startedMs = performance.now();
  private rounds = 0;
  private reminders = 0;
  private longestJumpMs = 0;
  private readonly stack: ChaosStack;
  private readonly accounts: ChaosAccounts;
  private readonly options: { readonly minutes: number; readonly scale: number };

  constructor(
    stack: ChaosStack,
    accounts: ChaosAccounts,
    options: { readonly minutes: number; readonly scale: number },
  ) {
    this.stack = stack;
    this.accounts = accounts;
    this.options = options;
    // Retrying is safe, because every call has an idempotency key or is idempotent itself.
    const timeouts = { timeoutMs: 60_000, retrySeconds: 60 };
    this.client = createApiClient({ url: stack.url, connections: 8, ...timeouts });
    this.pace = new SoakClock(stack.dataDir);
  }

  async run(): Promise<SoakResult> {
    const fromMs = this.pace.nowMs();
    try {
      await this.work();
      await this.finishPendingWork();
      await this.sample(true);
      const { budgets, repaired } = await this.operate("/ops/audit", {});
      const state = readStoredState(this.stack.dataDir, await copyDatabases(this.stack));
      const growth = growthOf(this.samples);
      const faults = [
        ...compareSoak(this.journal, this.reminders, state),
        ...growth.filter(({ isLeak }) => isLeak).map(({ name, rule }) => `${name} grew: ${rule}`),
        ...Object.entries(this.overdueMs)
          .filter(([, ms]) => ms > LATE_ROWS_MS + this.longestJumpMs)
          .map(
            ([table, ms]) =>
              `${table}: a row was kept ${rounded(ms / HOUR_MS)} hours past its retention limit`,
          ),
        ...(repaired === 0 ? [] : [`the audit repaired ${Number(repaired)} budgets`]),
      ];
      const health = this.samples.map(({ values }) => values[HEALTH]!);
      const quarter = Math.max(1, Math.floor(health.length / 4));
      return {
        ...createRunStamp(),
        minutes: this.realMs / MINUTE_MS,
        minutesAsked: this.options.minutes,
        days: (this.pace.nowMs() - fromMs) / DAY_MS,
        scale: this.options.scale,
        rounds: this.rounds,
        answered: this.answered,
        meters: state.rows("meters").filter(({ agreementId }) => agreementId !== null).length,
        lateMeters: lateUsageByMeter(state).size,
        reviews: state.rows("reviews").map(({ kind, detail }) => `${String(kind)}: ${String(detail)}`),
        budgets: Number(budgets),
        growth: growth.filter(({ name }) => name !== HEALTH),
        overdueHours: Object.fromEntries(
          Object.entries(this.overdueMs).map(([table, ms]) => [table, ms / HOUR_MS]),
        ),
        answerMs: { first: median(health.slice(0, quarter)), last: median(health.slice(-quarter)) },
        faults,
      };
    } finally {
      this.client.close();
    }
  }

  private get answered(): SoakResult["answered"] {
    const { jobs, clicks, unexpected } = this.journal;
    const refused = jobs.filter((job) => job.refused).length;
    return {
      jobs: jobs.filter(({ admitted }) => admitted !== null).length,
      refused,
      clicks: clicks.length,
      reminders: this.reminders,
      repeated: jobs.filter((job) => job.isRepeated).length,
      failed: unexpected.length,
      faults: unexpected,
    };
  }

  private get realMs(): number {
    return performance.now() - this.startedMs;
  }

  /** Returns the clock jump that achieves the configured scale after `realMs` of real time. */
  private jumpMs(realMs: number): number {
    return (this.options.scale - 1) * realMs;
  }

  private async work(): Promise<void> {
    const endMs = this.options.minutes * MINUTE_MS;
    const bar = progressBar(this.options.minutes * 60);
    let ends = await this.cycleEnds();
    let sampleDueMs = 0;
    while (this.realMs < endMs) {
      const roundMs = performance.now();
      if (this.realMs >= sampleDueMs) {
        await this.sample(this.samples.length % COUNT_EVERY_SAMPLES === 0);
        sampleDueMs += SAMPLE_INTERVAL_MS;
        if (this.samples.length % LOG_EVERY_SAMPLES === 0) this.logProgress();
      }
      const [dead] = this.stack.dead();
      if (dead !== undefined) throw new CliError(`${dead} exited unexpectedly`);
      await this.sendLoad();
      if (this.rounds % REMINDER_EVERY_ROUNDS === 0) await this.addReminder();
      if (this.rounds % LAB_EVERY_ROUNDS === 0) await this.startLabs();
      if (this.rounds % PLAN_CHANGE_EVERY_ROUNDS === PLAN_CHANGE_EVERY_ROUNDS - 1) await this.changePlans();
      this.rounds += 1;
      bar.show(Math.round(this.realMs / SECOND_MS), new Date(this.pace.nowMs()).toISOString());
      await sleep(Math.max(0, ROUND_MS - (performance.now() - roundMs)));
      const jumpMs = this.jumpMs(performance.now() - roundMs);
      if (this.pace.nowMs() + jumpMs < ends.firstMs - MINUTE_MS * 5) {
        this.longestJumpMs = Math.max(this.longestJumpMs, jumpMs);
        await this.pace.jump(jumpMs);
        continue;
      }
      await this.operate("/ops/report", {});
      await this.pace.passEnds(ends.firstMs, ends.lastMs);
      ends = await this.cycleEnds();
    }
    bar.clear();
  }

  /**
   * Sends one round of load. It uses new connections, because the server may be closing an idle one, and clicks are
   * never retried.
   */
  private async sendLoad(): Promise<void> {
    const { journal, chance, rounds } = this;
    const { customers } = this.accounts;
    const wire = createNoRetryClient(LANES.jobs + LANES.clicks, MINUTE_MS);
    const load: LoadContext = {
      apiUrl: `${this.stack.url}/api/v1`,
      wire,
      journal,
      stopping: AbortSignal.timeout(LOAD_MS),
    };
    const lanes = (count: number, run: typeof runJobs): Promise<void>[] =>
      Array.from({ length: count }, (_, lane) => run(load, chance, rounds * count + lane, customers));
    const clicksBefore = journal.clicks.length;
    await Promise.all([...lanes(LANES.jobs, runJobs), ...lanes(LANES.clicks, runClicks)]);
    wire.close();
    // Nothing is killed here, so every click must be redirected.
    for (const { referrer, answered } of journal.clicks.slice(clicksBefore))
      if (!answered) journal.unexpected.push(`${referrer}: the click was not redirected`);
  }

  private async addReminder(): Promise<void> {
    const { token } = this.chance.pick(this.accounts.customers);
    const body = { key: `soak-${this.rounds}`, text: "soak", dueAtMs: this.pace.nowMs() + HOUR_MS };
    const { status } = await this.client.call({ method: "POST", path: "/reminders", token, body });
    if (status === 201 || status === 200) this.reminders += 1;
  }

  private async cycleEnds(): Promise<{ firstMs: number; lastMs: number }> {
    const ends: number[] = [];
    for (const { token } of this.accounts.customers) {
      const { cycle } = await callOrThrow(this.client, { method: "GET", path: "/usage", token });
      ends.push((cycle as { endMs: number }).endMs);
    }
    return { firstMs: Math.min(...ends), lastMs: Math.max(...ends) };
  }

  /**
   * Changes every user's plan. Usage is reported first, because a meter rejects writes once its billing agreement has
   * ended.
   */
  private async changePlans(): Promise<void> {
    await this.waitForClicks();
    await this.operate("/ops/report", {});
    for (const [index, userId] of this.accounts.userIds.entries())
      await callEmulatorControl(this.stack, `/users/${userId}/plan`, {
        planKey: PLANS[(this.rounds + index) % PLANS.length],
      });
    await sleep(FINAL_PAUSE_MS);
  }

  private async startLabs(): Promise<void> {
    const { secrets } = this.stack;
    const signal = AbortSignal.timeout(MINUTE_MS);
    await callAsOperator(this.stack.convexUrl, "mutation", "lab:start", LAB, secrets, signal);
    await callAsOperator(this.stack.convexUrl, "mutation", "engineRoom:start", {}, secrets, signal);
  }

  /** Waits until the ledger has every acknowledged click. */
  private async waitForClicks(): Promise<void> {
    for (
      let waitedMs = 0;
      measureFiles(this.stack.dataDir)["spool segments"] !== 0;
      waitedMs += DRAIN_POLL_MS
    ) {
      if (waitedMs > DRAIN_MS_MAX)
        throw new CliError("timed out waiting for redirected clicks to reach the ledger");
      await sleep(DRAIN_POLL_MS);
    }
  }

  /** Advances the clock past every pending delay, and reports and reconciles the remaining usage. */
  private async finishPendingWork(): Promise<void> {
    await this.waitForClicks();
    for (let round = 0; round < FINAL_ROUNDS; round += 1) {
      await this.pace.jump(FINAL_JUMP_MS);
      await sleep(FINAL_PAUSE_MS);
      await this.operate("/ops/report", {});
    }
    await this.operate("/ops/reconcile", {});
    await sleep(FINAL_PAUSE_MS);
  }

  private async operate(path: string, body: object): Promise<Record<string, unknown>> {
    const token = this.stack.secrets.operatorKey;
    return (await callOrThrow(this.client, { method: "POST", path, token, body })) as Record<string, unknown>;
  }

  private logProgress(): void {
    const { answered } = this;
    const { values = {} } = this.samples.at(-1) ?? {};
    const megabytes = (name: string) => `${Math.round(values[name] ?? 0)} MB`;
    const memory = Object.keys(this.stack.pids()).map(
      (name) => `${name} ${megabytes(`memory of ${name}, MB`)}`,
    );
    const day = new Date(this.pace.nowMs()).toISOString().slice(0, 10);
    const work = `${answered.jobs} jobs, ${answered.clicks} clicks, database ${megabytes("database, MB")}`;
    console.log(`${Math.round(this.realMs / MINUTE_MS)} min, ${day}: ${work}; ${memory.join(", ")}`);
  }

  private async sample(withRows: boolean): Promise<void> {
    const sentAtMs = performance.now();
    await (await fetch(`${this.stack.url}/api/health`)).arrayBuffer();
    const values: Record<string, number> = { [HEALTH]: performance.now() - sentAtMs };
    Object.assign(values, measureProcesses(this.stack.pids()), measureFiles(this.stack.dataDir));
    if (withRows) {
      const { counts, overdueMs } = measureRows(await copyDatabases(this.stack), this.pace.nowMs());
      Object.assign(values, counts);
      for (const [table, ms] of Object.entries(overdueMs))
        this.overdueMs[table] = Math.max(this.overdueMs[table] ?? -Infinity, ms);
    }
    this.samples.push({ atSeconds: Math.round(this.realMs / SECOND_MS), values });
  }
}
