// Runs jobs over HTTP: admits, charges, extends, sends heartbeats and settles. Retries reuse the job's key.
import type { RandomChoices } from "../simulator/chance.ts";
import { type Customer, type LoadContext, pause, sendWithRetries } from "./client.ts";
import { jobFromBody, type JournaledJob, type JobView } from "./journal.ts";
import type { OutgoingRequest } from "./wire.ts";

const UNITS_MAX = 60;
const STEPS_MAX = 4;
/** Leases are short, so that abandoned jobs expire soon after the load stops. */
const LEASES_MS = [10_000, 12_000, 20_000] as const;
const PAUSE_MS_MAX = 40;

/** The probabilities of the client's less common actions. */
const GIVES_UP = 0.1;
const REPEATS_REQUEST = 0.2;
const DIES = 0.05;
const EXTENDS = 0.3;
const SENDS_HEARTBEAT = 0.3;
const SETTLES_WITH_UNITS = 0.3;
const OUTCOMES = ["completed", "completed", "failed", "cancelled"] as const;

/** Runs one job at a time until the run stops. */
export async function runJobs(
  load: LoadContext,
  chance: RandomChoices,
  lane: number,
  customers: readonly Customer[],
) {
  for (let number = 1; !load.stopping.aborted; number++) {
    await new JobRun(load, chance, chance.pick(customers), `job-${lane}-${number}`).run();
    await pause(load, chance.below(PAUSE_MS_MAX));
  }
}

class JobRun {
  private readonly note: JournaledJob;
  private readonly load: LoadContext;
  private readonly chance: RandomChoices;
  private readonly customer: Customer;

  constructor(load: LoadContext, chance: RandomChoices, customer: Customer, key: string) {
    this.load = load;
    this.chance = chance;
    this.customer = customer;
    const units = chance.between(1, UNITS_MAX);
    const { accountId } = customer;
    const none = { admitted: null, refused: false, steps: [], extensions: [], settle: null, ended: null };
    this.note = { accountId, key, units, ...none };
    load.journal.jobs.push(this.note);
  }

  async run(): Promise<void> {
    const { chance, note } = this;
    const job = await this.admit();
    if (job === null || job.status !== "running") return;
    const steps = chance.between(1, STEPS_MAX);
    for (let step = 1; step <= steps && note.ended === null; step++) {
      if (chance.happens(DIES)) return;
      if (chance.happens(EXTENDS)) await this.extend(job);
      if (note.ended !== null) break;
      if (chance.happens(SENDS_HEARTBEAT)) await this.beat(job);
      if (!(await this.charge(job, step, chance.between(1, Math.ceil(note.units / 2))))) return;
      await pause(this.load, chance.below(PAUSE_MS_MAX));
    }
    if (note.ended === null) await this.settle(job);
  }

  private async admit(): Promise<JobView | null> {
    const { chance, note, load } = this;
    const leaseMs = chance.pick(LEASES_MS);
    const request = this.post("/jobs", { key: note.key, units: note.units, leaseMs, kind: "chaos" });
    const response = await sendWithRetries(load, chance, request, !chance.happens(GIVES_UP));
    if (response === null) return null;
    const job = jobFromBody(response.body);
    if (response.status !== 200 && response.status !== 201) {
      note.refused = response.status === 402 || response.status === 429;
      if (!note.refused) this.strange("admission", response);
      return null;
    }
    if (job === null) return this.strange("admission", response);
    note.admitted = job;
    this.see(job);
    if (!chance.happens(REPEATS_REQUEST)) return job;
    note.isRepeated = true;
    const again = await sendWithRetries(load, chance, request);
    const same = jobFromBody(again?.body ?? null);
    if (again !== null && same?.id !== job.id) this.strange("admission retry", again);
    this.see(same);
    return job;
  }

  /** Charges one step. Returns false if no response came: the client then abandons the job, and its lease expires. */
  private async charge({ id, fence }: JobView, step: number, units: number): Promise<boolean> {
    const { chance, note, load } = this;
    const line: JournaledJob["steps"][number] = { step, units, chargedUnits: null };
    note.steps.push(line);
    const request = this.post(`/jobs/${id}/charge`, { step, units, fence });
    for (let sends = chance.happens(REPEATS_REQUEST) ? 2 : 1; sends > 0 && note.ended === null; sends--) {
      const response = await sendWithRetries(load, chance, request);
      if (response === null) return false;
      if (response.status === 200) {
        const charged = Number(response.body?.["chargedUnits"]);
        if (line.chargedUnits !== null && line.chargedUnits !== charged) {
          this.strange(`step ${step} retry`, response);
        }
        line.chargedUnits = charged;
      } else if (response.status !== 409) this.strange(`step ${step}`, response);
      this.see(jobFromBody(response.body));
      if (response.status === 409 && note.ended === null) this.strange(`step ${step}`, response);
    }
    return true;
  }

  private async extend({ id, fence }: JobView): Promise<void> {
    const units = this.chance.between(1, UNITS_MAX);
    const reply = await this.load.wire.send(this.post(`/jobs/${id}/extend`, { units, fence }));
    if (reply.kind === "answered") this.see(jobFromBody(reply.body));
    // An extension that was rejected or never sent cannot have been applied, so it is not journaled.
    const isRefused = reply.kind === "answered" && reply.status >= 400 && reply.status < 500;
    if (isRefused || reply.kind === "not_sent") return;
    this.note.extensions.push({ units, answered: reply.kind === "answered" && reply.status === 200 });
  }

  private async beat({ id, fence }: JobView): Promise<void> {
    const reply = await this.load.wire.send(this.post(`/jobs/${id}/heartbeat`, { fence }));
    if (reply.kind === "answered") this.see(jobFromBody(reply.body));
  }

  private async settle({ id, fence }: JobView): Promise<void> {
    const { chance, note, load } = this;
    const usedUnits = chance.happens(SETTLES_WITH_UNITS) ? chance.below(note.units * 2) : null;
    const outcome = chance.pick(OUTCOMES);
    note.settle = { outcome, usedUnits };
    const body = { outcome, fence, ...(usedUnits === null ? {} : { usedUnits }) };
    for (let sends = chance.happens(REPEATS_REQUEST) ? 2 : 1; sends > 0; sends--) {
      const response = await sendWithRetries(load, chance, this.post(`/jobs/${id}/settle`, body));
      if (response === null) return;
      const job = jobFromBody(response.body);
      if (response.status !== 200 || job === null || job.status === "running")
        this.strange("settle", response);
      this.see(job);
    }
  }

  private see(job: JobView | null): void {
    if (job === null || job.status === "running") return;
    this.note.ended ??= job;
    const before = this.note.ended;
    if (before.status === job.status && before.usedUnits === job.usedUnits) return;
    this.load.journal.unexpected.push(
      `${job.key}: ended as ${before.status} with ${before.usedUnits} used, then as ${job.status} with ${job.usedUnits}`,
    );
  }

  private strange(what: string, { status, body }: { status: number; body: unknown }): null {
    const text = JSON.stringify(body).slice(0, 300);
    this.load.journal.unexpected.push(`${this.note.key}: ${what} returned ${status}: ${text}`);
    return null;
  }

  private post(path: string, body: object): OutgoingRequest {
    const { load, customer } = this;
    const headers = { authorization: `Bearer ${customer.token}` };
    return { method: "POST", url: `${load.apiUrl}${path}`, headers, body };
  }
}
