import type { Doc } from "../../../../convex/_generated/dataModel";
import { cycleAt } from "../../../../lib/rules/billing/cycle.ts";
import { cyclesBetween } from "../../../../lib/rules/dashboard/months.ts";
import { assert } from "../../../../lib/shared/assert.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { backgroundOf, type History, type JobForm, type Timed, type UsageForm } from "./histories.ts";
import { type Market, type MarketName, MARKETS, PLANS } from "./markets.ts";

/* Plays one history for several twin customers side by side. Each twin adds steps of its own. */

export interface Twin {
  readonly steps: readonly Timed[];
  /** Replaces the history's own steps. */
  readonly background?: readonly Timed[];
  /** Sends each request twice, after a preview or a dry run. */
  readonly repeats?: boolean;
}

export interface Outcome {
  /** The sum of the closed statements. */
  readonly cents: number;
  readonly prepaidUnits: number;
  /** The times of the history's steps that were refused. */
  readonly refusals: number[];
  /** Whether all of the twin's own steps were admitted. */
  readonly isAdmitted: boolean;
  /** The units that cost money, for each statement. */
  readonly billedUnits: number[];
  /** The units of all statements that have a price above 0, with those in its free tiers. */
  readonly pricedUnits: number;
  /** Whether a job ended in a later cycle than it started in. */
  readonly hasOutlasted: boolean;
}

export const twinOf = (...steps: Timed[]): Twin => ({ steps });
export const billedUnitsOf = ({ billedUnits }: Outcome): number =>
  billedUnits.reduce((sum, units) => sum + units);

/** Whether two twins did the same work. A hold can make one of them refuse usage that the other admits. */
export function didSameWork(one: Outcome, other: Outcome): boolean {
  return one.isAdmitted && other.isAdmitted && String(one.refusals) === String(other.refusals);
}

interface Line {
  readonly units: number;
  readonly amount: string | null;
  readonly tiers?: { units: number; unitPrice: string }[];
}

export const REFUSALS = ["limit_reached", "held_by_running_jobs", "no_plan"];

class Customer {
  private readonly own: ReturnType<Market["client"]>;
  private readonly refusals: number[] = [];
  private isAdmitted = true;
  private hasOutlasted = false;
  private keyCount = 0;
  private refundable: object | null = null;
  private running: { id: string; cycle: string; form: JobForm } | null = null;
  private readonly market: Market;
  private readonly id: string;
  private readonly twin: Twin;

  constructor(market: Market, id: string, twin: Twin) {
    this.market = market;
    this.id = id;
    this.twin = twin;
    this.own = market.client(market.secret, id);
  }

  async join({ plan, capUnits }: History): Promise<void> {
    const { market, id } = this;
    for (const key of this.editedPlans())
      await market.operator(`PUT /plans/${this.planKey(key)}`, {
        name: key,
        prorateIncluded: false,
        effective: "now",
        ...PLANS[key],
      });
    await market.join(id, plan && this.planKey(plan));
    if (capUnits !== null) await this.put({ maxOverage: { tokens: capUnits } });
  }

  async play(step: Timed, endMs: number): Promise<void> {
    const isAdmitted = (await this.apply(step, endMs)) !== false;
    if (this.twin.steps.includes(step)) this.isAdmitted &&= isAdmitted;
    else if (!isAdmitted) this.refusals.push(step.atMs);
  }

  /** Reads the statements of the cycles between two instants. */
  async outcome(fromMs: number, untilMs: number): Promise<Outcome> {
    const account = await this.account();
    let [cents, pricedUnits] = [0, 0];
    const billedUnits: number[] = [];
    for (const cycle of cyclesBetween(
      account,
      cycleAt(account, fromMs).name,
      cycleAt(account, untilMs).name,
    )) {
      const { total, lines } = await this.own(`GET /usage/statement?cycle=${cycle}`);
      // A statement has no total if the price of a line is unknown, as on a free plan at Kinde.
      const amounts: (string | null)[] = total === null ? lines.map(({ amount }: Line) => amount) : [total];
      for (const amount of amounts) cents += Math.round(100 * Number(amount));
      for (const { units, amount, tiers } of lines as Line[])
        pricedUnits += tiers || Number(amount) ? units : 0;
      billedUnits.push(lines.reduce((sum: number, line: Line) => sum + billedUnitsOfLine(line), 0));
    }
    const { prepaidUnits } = await this.own("GET /usage");
    const { refusals, isAdmitted, hasOutlasted } = this;
    return { cents, prepaidUnits, refusals, isAdmitted, billedUnits, pricedUnits, hasOutlasted };
  }

  async account(): Promise<Doc<"accounts">> {
    const accounts = await this.market.backend.readAll<Doc<"accounts">>("accounts");
    return accounts.findLast(({ externalId }) => externalId === this.id)!;
  }

  /** Returns false if the step was refused. */
  private async apply(step: Timed, endMs: number): Promise<unknown> {
    const { market, id } = this;
    switch (step.kind) {
      case "change": {
        const choice = { plan: step.plan && this.planKey(step.plan), seats: step.seats, when: step.when };
        if (this.twin.repeats)
          await market.service(`PUT /customers/${id}`, { plan: "metered", dryRun: true });
        await market.change(id, choice);
        // A second restart would start another cycle.
        return this.twin.repeats && step.when !== "restart" ? await market.change(id, choice) : undefined;
      }
      case "use":
        return await this.use(step.units, step.form, step.datedMs && endMs + step.datedMs);
      case "pack":
        return await this.send(
          `PUT /customers/${id}/grants/p${-step.atMs}`,
          { units: step.units },
          market.service,
        );
      case "refund":
        return this.refundable && (await this.send("POST /usage/refunds", this.refundable));
      case "start":
        return await this.start(step.units, step.form);
      case "end":
        this.hasOutlasted ||=
          this.running !== null &&
          this.running.cycle !== cycleAt(await this.account(), market.backend.nowMs()).name;
        return await this.end(step.units);
      case "request":
        return (await market.service(`PUT /customers/${id}`, step.fields)).status === 200;
      case "edit":
        return await this.send(`PATCH /plans/${this.planKey(step.plan)}`, step.fields, market.operator);
    }
  }

  private async use(units: number, form: UsageForm, atMs?: number): Promise<boolean> {
    this.refundable = null;
    if (form === "job" || form === "run") {
      const outer = this.running;
      const isAdmitted = await this.start(units, form === "job" ? "settled" : form);
      await this.end(units);
      this.running = outer;
      return isAdmitted;
    }
    const key = this.newKey();
    const events = [{ key, units, atMs, enforce: form === "enforced" }];
    const [{ status, refusal }] = (await this.send("POST /usage/events", { events })).results;
    assert(status === "recorded" || REFUSALS.includes(refusal?.code), `the event is ${status}`);
    if (status === "recorded") this.refundable = { eventKey: key };
    return status === "recorded";
  }

  private async start(units: number, form: JobForm): Promise<boolean> {
    if (this.twin.repeats) await this.own("POST /jobs/preview", { units });
    // The lease of a job that is left to expire ends after the last step during the job.
    const lease = form === "expired" ? { keepForMs: this.jobMs() - 5 * MINUTE_MS } : { keepForMs: DAY_MS };
    const holds = form === "typical run" ? "typical" : undefined;
    const { job } = await this.send("POST /jobs", { key: this.newKey(), units, holds, ...lease });
    this.running = job ? { id: job.id, cycle: job.cycle, form } : null;
    const usedUnits = this.twin.steps.find((step) => step.kind === "end")?.units;
    if (job && form === "expired" && usedUnits)
      await this.send(`POST /jobs/${job.id}/charge`, { units: usedUnits, step: 1, fence: 1 });
    return this.running !== null;
  }

  private async end(usedUnits: number): Promise<void> {
    if (this.running === null) return;
    const { id, form } = this.running;
    const settle = (jobId: string, units: number) =>
      this.send(`POST /jobs/${jobId}/settle`, { outcome: units ? "completed" : "failed", usedUnits: units });
    if (form === "expired") await this.send("POST /ops/sweep", {}, this.market.operator);
    else if (form === "settled" || usedUnits === 0) await settle(id, usedUnits);
    else {
      const { job } = await this.send("POST /jobs", {
        key: this.newKey(),
        units: usedUnits,
        parentJobId: id,
      });
      await settle(job.id, usedUnits);
      await settle(id, 0);
    }
    this.refundable = { jobId: id };
  }

  private put(fields: object): Promise<unknown> {
    return this.send(`PUT /customers/${this.id}`, fields, this.market.service);
  }

  private async send(request: string, body: object, client = this.own) {
    const response = await client(request, body);
    assert(response.status < 300 || REFUSALS.includes(response.code), `${request}: ${response.detail}`);
    if (this.twin.repeats) await client(request, body);
    return response;
  }

  private jobMs(): number {
    const timeOf = (kind: string): number => this.twin.steps.find((step) => step.kind === kind)!.atMs;
    return timeOf("end") - timeOf("start");
  }

  private editedPlans(): Set<string> {
    return new Set(this.twin.steps.flatMap((step) => (step.kind === "edit" ? step.plan : [])));
  }

  /** A twin that edits a plan has its own copy of it. */
  private planKey(key: string): string {
    return this.editedPlans().has(key) ? `${this.id}-${key}` : key;
  }

  private newKey(): string {
    return `k${this.keyCount++}`;
  }
}

export function billedUnitsOfLine({ units, amount, tiers }: Line): number {
  const paid = tiers?.filter(({ unitPrice }) => Number(unitPrice) > 0) ?? [{ units }];
  return Number(amount) > 0 ? paid.reduce((sum, tier) => sum + tier.units, 0) : 0;
}

export async function playTwins<const Twins extends readonly Twin[]>(
  name: MarketName,
  history: History,
  twins: Twins,
): Promise<{ [Index in keyof Twins]: Outcome }> {
  const market = await MARKETS[name].open();
  try {
    const customers = twins.map((twin, index) => new Customer(market, `twin${index}`, twin));
    for (const customer of customers) await customer.join(history);
    const joinedMs = market.backend.nowMs();
    const { endMs } = cycleAt(await customers[0]!.account(), joinedMs);
    // Otherwise the work that follows a sign-up would run only at the first step, and overlap with it.
    await market.moveTo(joinedMs + HOUR_MS);
    const moves = twins.flatMap(({ steps, background = backgroundOf(history) }, index) =>
      [...background, ...steps].map((step) => ({ step, customer: customers[index]! })),
    );
    for (const { step, customer } of moves.toSorted((one, other) => one.step.atMs - other.step.atMs)) {
      if (endMs + step.atMs > market.backend.nowMs()) await market.moveTo(endMs + step.atMs);
      await customer.play(step, endMs);
    }
    const doneMs = market.backend.nowMs();
    // At Stripe, another month of invoices would take longer than the history itself.
    if (name !== "Stripe") await market.moveTo(doneMs + 31 * DAY_MS + HOUR_MS);
    const outcomes: Outcome[] = [];
    for (const customer of customers) outcomes.push(await customer.outcome(joinedMs, doneMs));
    return outcomes as { [Index in keyof Twins]: Outcome };
  } finally {
    await market.close();
  }
}
