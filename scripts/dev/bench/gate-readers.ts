// `bench:gate --only-readers`: times one customer's admissions while another customer requests many summaries at once.
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../../support/cli.ts";
import { type ApiSender, type Callers, nextKey, runJobLifeCycle } from "./gate-load.ts";

const SUMMARIES = 50;
/** One more event would schedule a checkpoint, after which a summary reads no entries. */
const EVENTS = 999;
const EVENTS_PER_BATCH = 111;
const JOB_PAUSE_MS = 25;

const readSummary = (send: ApiSender): Promise<unknown> =>
  send("/usage/summary?groupBy=metadata.user", undefined, "GET");

/** Gives the first account the usage that its summaries read. */
export async function fillReader({ accounts: [reader] }: Callers): Promise<void> {
  for (let sent = 0; sent < EVENTS; sent += EVENTS_PER_BATCH) {
    const events = Array.from({ length: EVENTS_PER_BATCH }, (_, index) => ({
      key: nextKey(),
      units: 1,
      metadata: { user: `user-${index}` },
    }));
    await reader!("/usage/events", { events });
  }
}

export const READER_MEASURES: Record<string, (callers: Callers) => Promise<number>> = {
  [`lone summary of ${EVENTS} events, ms`]: ({ accounts: [reader] }) => timeMs(() => readSummary(reader!)),
  [`${SUMMARIES} summaries at once, ms`]: ({ accounts: [reader] }) => timeMs(() => readMany(reader!)),
  [`slowest admission beside ${SUMMARIES} summaries, ms`]: slowestAdmissionMs,
};

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** On a slow machine, requests time out. They are logged, and count with the time that they took. */
async function orBusy<Result>(what: string, request: Promise<Result>): Promise<Result | null> {
  try {
    return await request;
  } catch (error) {
    if (!(error instanceof CliError) || !error.message.includes("returned 503")) throw error;
    console.error(`${what} got 503`);
    return null;
  }
}

function readMany(reader: ApiSender): Promise<unknown> {
  return Promise.all(Array.from({ length: SUMMARIES }, () => orBusy("A summary", readSummary(reader))));
}

/** Jobs start on a schedule, so that one arrives just behind the summaries. */
async function slowestAdmissionMs({ accounts: [reader, other] }: Callers): Promise<number> {
  const admissionMs = async (): Promise<number> => {
    const startMs = performance.now();
    return ((await orBusy("A job", runJobLifeCycle([other!]))) ?? performance.now()) - startMs;
  };
  const reading = readMany(reader!).then(() => "ended");
  const times: Promise<number>[] = [];
  do times.push(admissionMs());
  while ((await Promise.race([reading, sleep(JOB_PAUSE_MS)])) !== "ended");
  return Math.max(...(await Promise.all(times)));
}
