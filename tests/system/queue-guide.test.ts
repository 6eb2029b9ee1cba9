import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { compileFunction } from "node:vm";
import { Queue } from "bullmq";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../lib/sdk/index.ts";
import { startHoldfast } from "../../lib/testing/start-holdfast.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { ROOT } from "../../scripts/support/root.ts";

const HAS_REDIS = Boolean(process.env["CI"]) || spawnSync("redis-server", ["--version"]).status === 0;
const RECORDINGS = Array.from({ length: 200 }, (_, id) => ({
  id,
  customer: id === 0 ? "unpaid" : `team_${id % 4}`,
  minutes: 1 + ((id * 37) % 180),
  // The worker dies at this point of its first visit, and takes its other messages with it.
  crash: id % 20 === 10 ? ["work", "before", "during", "after", "throw"][Math.floor(id / 20) % 5] : null,
}));

/** The seller's own code, which also crashes around a settlement. A file records that a crash has happened. */
const RECORDINGS_JS = `
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
const recordings = ${JSON.stringify(RECORDINGS)};
const isDue = (id, point) => recordings[id].crash === point && !existsSync("crashes/" + id);
const note = (id) => writeFileSync("crashes/" + id, "");
function crashAt(id, point) {
  if (!isDue(id, point)) return;
  note(id);
  process.kill(process.pid, "SIGKILL");
}
const [send, ids] = [fetch, new Map()];
globalThis.fetch = async (url, init) => {
  const id = ids.get(/jobs\\/(\\w+)\\/settle/.exec(url)?.[1]);
  if (id !== undefined) crashAt(id, "before");
  const sent = send(url, init);
  if (id !== undefined && isDue(id, "during")) await sleep(2).then(() => crashAt(id, "during"));
  const response = await sent;
  if (id !== undefined) crashAt(id, "after");
  const { job } = await response.clone().json();
  if (job) ids.set(job.id, Number(job.key.split(":")[1]));
  return response;
};
export async function transcribe(id, { signal }) {
  await sleep(20, null, { signal });
  crashAt(id, "work");
  if (!isDue(id, "throw")) return { text: "Text " + id, minutes: recordings[id].minutes - 0.5 };
  note(id);
  throw new Error("The model failed");
}
export const saveTranscript = async (id, text) => writeFileSync("transcripts/" + id, text);
`;

async function stop(child: ChildProcess) {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

test.runIf(HAS_REDIS)(
  "the guide's worker bills 200 recordings once, although its three processes are killed around their settlements",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "holdfast-queue-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const port = String(await freePort());
    const redis = spawn("redis-server", ["--bind", "127.0.0.1", "--port", port, "--save", ""], {
      cwd: folder,
    });
    onTestFinished(() => stop(redis));
    for await (const text of redis.stdout.iterator({ destroyOnReturn: false }))
      if (String(text).includes("Ready to accept")) break;

    // The clock stands still, so no lease expires: only a later attempt can return a dead worker's hold.
    const holdfast = await startHoldfast();
    onTestFinished(() => holdfast.close());
    const client = new Holdfast(holdfast);
    const operator = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: holdfast.operatorKey });
    await operator.call("putFeature", { key: "minutes", name: "Minutes" });
    const customers = Map.groupBy(RECORDINGS, ({ customer }) => customer);
    for (const customer of customers.keys())
      await client.customers.upsert(customer, {
        limits: { minutes: customer === "unpaid" ? 0 : 10_000 },
        jobsPerMinute: 1_000,
      });

    const guide = readFileSync(join(ROOT, "docs/queues.md"), "utf8");
    const [worker, server] = Array.from(guide.matchAll(/```js\n(.*?)```/gs), ([, code]) => code!);
    const quickWorker = worker!
      .replace("@holdfast/sdk", pathToFileURL(join(ROOT, "lib/sdk/index.ts")).href)
      // BullMQ takes a minute to notice a crash by default. With short locks, a busy machine adds stalls of its own.
      .replace(/maxStalledCount: \d+/, "maxStalledCount: 100, lockDuration: 2_000, stalledInterval: 500");
    writeFileSync(join(folder, "worker.mjs"), quickWorker);
    writeFileSync(join(folder, "recordings.js"), RECORDINGS_JS);
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
    for (const name of ["crashes", "transcripts"]) mkdirSync(join(folder, name));

    const env = {
      ...process.env,
      REDIS_URL: `redis://127.0.0.1:${port}`,
      HOLDFAST_URL: holdfast.baseUrl,
      HOLDFAST_API_KEY: holdfast.apiKey,
    };
    const [, create, add] = /(const queue.*?\n)(.*)/s.exec(server!)!;
    const body = `${create} return { queue, add: async (customer, recordingId) => { ${add} } };`;
    const producer = compileFunction(body, ["Queue", "process"])(Queue, { env });
    const queue: Queue = producer.queue;
    onTestFinished(() => queue.close());
    for (const { customer, id } of RECORDINGS) await producer.add(customer, id);

    const workers = new Set<ChildProcess>();
    const startWorker = () => {
      const child = spawn(process.execPath, ["worker.mjs"], {
        cwd: folder,
        env,
        stdio: ["ignore", "ignore", "inherit"],
      });
      workers.add(child.once("exit", (_code, signal) => workers.delete(child) && signal && startWorker()));
    };
    onTestFinished(async () => {
      const running = [...workers];
      workers.clear();
      await Promise.all(running.map(stop));
    });
    for (let count = 0; count < 3; count++) startWorker();

    const counts = () => queue.getJobCounts("completed", "delayed", "failed");
    await expect.poll(counts, { timeout: 150_000 }).toEqual({ completed: 199, delayed: 1, failed: 0 });
    await client.grants.create("unpaid", { key: "pack", feature: "minutes", units: 100 });
    for (const parked of await queue.getDelayed()) await parked.promote();
    await expect.poll(counts).toEqual({ completed: 200, delayed: 0, failed: 0 });

    expect(readdirSync(join(folder, "crashes"))).toHaveLength(10);
    expect(readdirSync(join(folder, "transcripts"))).toHaveLength(200);
    let replacedCount = 0;
    for (const [customer, recordings] of customers) {
      const jobs = await Array.fromAsync(client.iterate("listJobs", { customer }));
      const billed = jobs.filter(({ status, usedUnits }) => status === "completed" || usedUnits > 0);
      expect(billed.map(({ key, usedUnits }) => `${key} ${usedUnits}`).toSorted()).toEqual(
        recordings.map(({ id, minutes }) => `transcribe:${id} ${minutes}`).toSorted(),
      );
      expect(await client.usage.summary({ customer, feature: "minutes" })).toMatchObject({
        totalUnits: recordings.reduce((sum, { minutes }) => sum + minutes, 0),
      });
      expect(await client.usage.get({ customer, feature: "minutes" })).toMatchObject({
        heldUnits: 0,
        lateUnits: 0,
        running: [],
      });
      replacedCount += jobs.filter(({ replacedByAttempt }) => replacedByAttempt !== undefined).length;
    }
    expect(replacedCount).toBeGreaterThanOrEqual(4);
  },
  200_000,
);
