// Plays a history of enforced work through the API, and compares what was served with the sources.
import { expect } from "vitest";
import { DAY_MS, HOUR_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import { PERIODIC_WORKERS } from "../../../../lib/shared/periodic-workers.ts";
import { openProduct } from "../../../helpers/product.ts";
import { type Calendar, MEMBERS, type Shape, SHAPES } from "./shapes.ts";
import { alwaysFits, canPayFor, type Source, type Supply, type Work } from "./sources.ts";

/** `job` counts the running jobs from the oldest. "wait" passes the next of the cycle's end and midnight. */
export type Step =
  | readonly ["hold" | "use", units: number, member?: string]
  | readonly ["extend" | "settle", units: number, job?: number]
  | readonly ["pack", units: number, "expires"?]
  | readonly ["wait" | "expire"];

export interface History {
  readonly shape: keyof typeof SHAPES;
  /** When the cycle ends, in hours after midnight. */
  readonly cycleEndHour: -1 | 0 | 1;
  readonly steps: readonly Step[];
}

interface Job extends Work {
  readonly id: string;
}

/** More than any history can afford, so that a gate that never refuses fails instead of hanging. */
const DRAIN_UNITS_MAX = 30;

/** Starts a server with all plans, and returns a function that plays a history on a new customer. */
export async function openPlayer() {
  const product = await openProduct({
    skippedCrons: PERIODIC_WORKERS.map(({ name }) => name),
  });
  for (const [key, { settings }] of Object.entries(SHAPES))
    expect(
      await product.operator(`PUT /plans/${key.toLowerCase()}`, { name: key, ...settings }),
    ).toMatchObject({ status: 200 });
  let count = 0;
  return (history: History) => play(product, `c${count++}`, history);
}

async function play(product: Awaited<ReturnType<typeof openProduct>>, id: string, history: History) {
  const { clock } = product.backend;
  const shape: Shape = SHAPES[history.shape];
  const today = new Date(product.backend.nowMs());
  const tenthOf = (months: number) => Date.UTC(today.getUTCFullYear(), today.getUTCMonth() + months, 10);
  const [startMs, endMs, nextEndMs] = [1, 2, 3].map(
    (months) => tenthOf(months) + history.cycleEndHour * HOUR_MS,
  );
  const midnightMs = tenthOf(2);
  const calendar: Calendar = {
    cycles: [
      { fromMs: startMs!, untilMs: endMs! },
      { fromMs: endMs!, untilMs: nextEndMs! },
    ],
    days: [-1, 0, 1].map((day) => ({
      fromMs: midnightMs + day * DAY_MS,
      untilMs: midnightMs + (day + 1) * DAY_MS,
    })),
  };
  const times = timesOf(history.steps, midnightMs - 2 * HOUR_MS, [endMs!, midnightMs]);

  clock.setMs(startMs!);
  const own = await product.customer(id, { plan: history.shape.toLowerCase(), ...shape.customer });
  const faults: string[] = [];
  const packs: Source[] = [];
  const served: Work[] = [];
  const running: Job[] = [];
  let [nowMs, keys] = [0, 0];
  const moveTo = (atMs: number) => clock.setMs((nowMs = atMs));
  const newWork = (units: number, member = MEMBERS[0]!): Work => ({ units, member, timesMs: [nowMs] });
  const untilNow = (job: Job, units: number): Job => ({ ...job, units, timesMs: [...job.timesMs, nowMs] });

  function isAdmitted(work: Work, refusal?: { code?: string }): boolean {
    if (refusal?.code === undefined) return true;
    if (refusal.code === "cycle_ended") return false;
    expect(refusal.code).toBeOneOf(["limit_reached", "held_by_running_jobs"]);
    const held = running.map((job) => untilNow(job, job.units));
    const keeping = held.filter(({ timesMs }) =>
      shape.keepsRoom === "last cycle's jobs" ? timesMs[0]! < endMs! && endMs! < nowMs : shape.keepsRoom,
    );
    const keptUnits = refusal.code === "limit_reached" ? 0 : Math.min(sumOf(keeping), sumOf(packs));
    if (
      alwaysFits(supplyOf(shape, calendar, packs), [...served, ...held], {
        ...work,
        units: work.units + keptUnits,
      })
    )
      faults.push(`needless ${refusal.code} of ${work.units} at ${new Date(nowMs).toISOString()}`);
    return false;
  }
  async function use(work: Work): Promise<boolean> {
    const events = [
      { key: `e${keys++}`, units: work.units, enforce: true, metadata: { member: work.member } },
    ];
    const [{ refusal }] = (await own("POST /usage/events", { events })).results;
    return isAdmitted(work, refusal) && served.push(work) > 0;
  }
  async function settle(job: Job, units: number): Promise<void> {
    const usedUnits = Math.min(units, job.units);
    const response = await own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits });
    expect(response).toMatchObject({ job: { status: "completed" } });
    running.splice(running.indexOf(job), 1);
    served.push(untilNow(job, usedUnits));
  }
  async function useAll(): Promise<void> {
    for (const member of MEMBERS.slice(0, /member/i.test(history.shape) ? 2 : 1))
      while (await use(newWork(1, member))) expect(sumOf(served)).toBeLessThan(DRAIN_UNITS_MAX);
  }

  for (const [index, step] of history.steps.entries()) {
    moveTo(times[index]!);
    if (step[0] === "use") await use(newWork(step[1], step[2]));
    else if (step[0] === "hold") {
      const work = newWork(step[1], step[2]);
      const body = {
        key: `j${keys++}`,
        units: work.units,
        keepForMs: DAY_MS,
        metadata: { member: work.member },
      };
      const response = await own("POST /jobs", body);
      if (isAdmitted(work, response)) running.push({ id: response.job.id, ...work });
    } else if (step[0] === "pack") {
      const expiry = history.steps.findIndex(([kind], later) => kind === "expire" && later > index);
      const expiresAtMs = step[2] && times[expiry];
      const saved = await product.service(`PUT /customers/${id}/grants/p${index}`, {
        units: step[1],
        expiresAtMs,
      });
      expect(saved).toMatchObject({ grant: { status: "active" } });
      packs.push({ units: step[1], fromMs: nowMs, untilMs: expiresAtMs ?? Infinity });
    } else if ((step[0] === "extend" || step[0] === "settle") && running.length > 0) {
      const job = running[(step[2] ?? 0) % running.length]!;
      const work = newWork(step[1], job.member);
      if (step[0] === "settle") await settle(job, step[1]);
      else if (isAdmitted(work, await own(`POST /jobs/${job.id}/extend`, { units: work.units, fence: 1 })))
        Object.assign(job, untilNow(job, job.units + work.units));
    }
  }
  await useAll();
  while (running.length > 0) await settle(running[0]!, Infinity);
  await useAll();
  moveTo(nowMs + DAY_MS);
  await useAll();

  if (!canPayFor(supplyOf(shape, calendar, packs, shape.canPassCap ? sumOf(packs) : 0), served))
    faults.push(`${sumOf(served)} units overspend`);
  for (const atMs of [startMs!, endMs!]) {
    const { amount } = await own(`GET /usage/statement?cycle=${new Date(atMs).toISOString().slice(0, 7)}`);
    if (!shape.isBilled && Number(amount) !== 0) faults.push(`$${amount} billed`);
  }
  return { faults, servedUnits: sumOf(served) };
}

function supplyOf(
  { plan, planCap, cap }: Shape,
  calendar: Calendar,
  packs: Source[],
  beyondCapUnits = 0,
): Supply {
  const windowsOf = (allowance: Shape["cap"]): Source[][] =>
    allowance ? [[...allowance(calendar), { units: beyondCapUnits, fromMs: 0, untilMs: Infinity }]] : [];
  return {
    packs,
    plan: [...plan.map((allowance) => allowance(calendar)), ...windowsOf(planCap)],
    all: windowsOf(cap),
  };
}

/** Gives each step its time, a second after the step before or after the boundary that it waits for. */
function timesOf(steps: readonly Step[], startMs: number, boundariesMs: readonly number[]): number[] {
  let atMs = startMs;
  return steps.map(([kind]) => {
    const laterMs = boundariesMs.filter((each) => each > atMs);
    if (kind === "wait" && laterMs.length > 0) atMs = Math.min(...laterMs);
    return (atMs += SECOND_MS);
  });
}

function sumOf(rows: readonly { units: number }[]): number {
  return rows.reduce((sum, { units }) => sum + units, 0);
}
