// These tests delay or fail the disk flush to find out which operations wait for it. Killing the process could not show
// that, because the data would survive in the OS page cache.
import { copyFileSync, existsSync, fstatSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { systemHost } from "../../../lib/local-convex/host.ts";
import { localBackend } from "../../helpers/local-backend.ts";
import {
  openChannel,
  type SyncBackend,
  startSyncBackend,
  waitUntilTrue,
} from "../../helpers/sync-backend.ts";
import { mutationMessage, connectAndSubscribe, openWireClient } from "../../helpers/sync-wire.ts";

let folder: string;
let served: SyncBackend;
/** Flushes that have started and wait for the test to resolve or reject them. When null, flushes are not delayed. */
let held: { resolve: () => void; reject: (error: Error) => void }[] | null;
let flushedInodes: Set<number>;
let sent: unknown[];
let fatal: Error[];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "flush-"));
  [held, flushedInodes, sent, fatal] = [null, new Set(), [], []];
  served = await startSyncBackend({
    dataFile: join(folder, "data.sqlite"),
    onFatal: (error) => fatal.push(error),
    host: {
      ...systemHost,
      flushFile(descriptor) {
        flushedInodes.add(fstatSync(descriptor).ino);
        return new Promise((resolve, reject) => (held === null ? resolve() : held.push({ resolve, reject })));
      },
      fetch: async (_url, init) => Response.json(sent.push(init?.body)),
    },
  });
});
afterEach(async () => {
  release();
  await served.close();
  rmSync(folder, { recursive: true, force: true });
});

function release(): void {
  for (const flush of held ?? []) flush.resolve();
  held = null;
}

const addNote = (text: string) => served.backend.mutation("faults:addNote", { text });

/** Commits a note, delays its flush, and then tries every way of observing that commit. */
async function observeHeldCommit() {
  const { backend, url } = served;
  const socket = await openWireClient(url);
  const { send } = await openChannel(url);
  const queries = await openChannel(url, undefined, "query");
  await connectAndSubscribe(socket, [{ path: "faults:notes" }]);
  await backend.engine.settled();
  socket.received.length = 0;
  const post = async (route: string, path: string) => {
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ path, args: {} });
    const response = await fetch(`${url}/api/${route}`, { method: "POST", headers, body });
    if (!response.ok) throw new Error(await response.text());
  };
  const outcomes: Record<string, string> = {};
  const watch = (name: string, call: Promise<unknown>) =>
    call.then(
      () => (outcomes[name] = "done"),
      (error: Error) => (outcomes[name] = /could not be flushed/.test(error.message) ? "failed" : "threw"),
    );
  const watchChannel = (name: string, reply: ReturnType<typeof send>) =>
    watch(
      name,
      reply!.then(({ status, text }) => status === 200 || Promise.reject(new Error(text))),
    );
  held = [];
  const calls = [watch("mutation", backend.mutation("faults:addNoteAndNotify", { text: "new" }))];
  await waitUntilTrue(() => held!.length > 0);
  calls.push(
    watch("query", post("query", "faults:notes")),
    watch("timestamp", post("query_ts", "")),
    watch("query that throws", backend.query("faults:throwsNotes")),
    watch("mutation without writes", backend.mutation("sync:nothing")),
    watchChannel("call channel", send("sync:nothing")),
    watchChannel("query channel", queries.send("faults:notes")),
    watch("action", backend.action("faults:sendNotes")),
  );
  // Pause before the next writes. Otherwise the calls above might wait only because they share a commit group with
  // those writes.
  await sleep(100);
  calls.push(watch("next mutation", addNote("next")));
  socket.send(mutationMessage(0, "faults:addNote", { text: "socket" }));
  await sleep(100);
  return { outcomes, socket, ended: Promise.all(calls) };
}

test("no response, live update or outgoing call precedes a delayed flush", async () => {
  const { outcomes, socket, ended } = await observeHeldCommit();
  expect({ outcomes, sent, frames: socket.received }).toEqual({ outcomes: {}, sent: [], frames: [] });

  held!.shift()!.resolve();
  await waitUntilTrue(() => "mutation" in outcomes && held!.length > 0);
  await sleep(50);
  expect(outcomes).not.toHaveProperty("next mutation");
  expect(JSON.stringify([sent, socket.received])).not.toMatch(/next|socket|MutationResponse/);

  release();
  await ended;
  expect(Object.entries(outcomes).filter(([, outcome]) => outcome !== "done")).toEqual([
    ["query that throws", "threw"],
  ]);
  await waitUntilTrue(
    () => sent.length === 2 && JSON.stringify(socket.values().get(0)) === '["new","next","socket"]',
  );
});

test("a failed flush fails its commits, the next group and everything that read them", async () => {
  const { outcomes, socket, ended } = await observeHeldCommit();
  held!.shift()!.reject(new Error("EIO: i/o error, fdatasync"));
  release();
  await ended;
  await socket.closed;
  expect(new Set(Object.values(outcomes))).toEqual(new Set(["failed"]));
  expect({ sent, frames: socket.received }).toEqual({ sent: [], frames: [] });
  // Later writes must fail too, because a later flush could succeed even though the kernel has dropped the pages.
  await expect(addNote("later")).rejects.toMatchObject({ status: 503, code: "StorageFailed" });
  expect(fatal).toMatchObject([{ code: "io" }]);
  expect((await served.backend.readAll("notes")).length).toBe(1);
});

test.each([
  { ending: "succeeds", error: null, files: ["copy.sqlite"] },
  { ending: "fails", error: new Error("EIO"), files: [] },
])("a backup that includes a commit waits until its flush $ending", async ({ error, files }) => {
  // Write enough pages for the backup to take several steps, so that the next commit lands between two of them.
  await Promise.all(Array.from({ length: 1_000 }, (_, index) => addNote(`${index} ${"x".repeat(4_000)}`)));
  held = [];
  const file = join(folder, "copy.sqlite");
  const ended = Promise.allSettled([served.backend.engine.backUp(file), addNote("during")]);
  await waitUntilTrue(() => held!.length > 0);
  await sleep(500);
  expect(existsSync(file)).toBe(false);
  if (error !== null) held.shift()!.reject(error);
  release();
  const status = error === null ? "fulfilled" : "rejected";
  expect(await ended).toMatchObject([{ status }, { status }]);
  expect(readdirSync(folder).filter((name) => name.startsWith("copy"))).toEqual(files);
});

test("commits that arrive during a flush share the next flush", async () => {
  held = [];
  const calls = [addNote("first")];
  await waitUntilTrue(() => held!.length > 0);
  const { counts } = served.backend.engine;
  const { flushes, mutations } = counts;
  for (let index = 1; index <= 20; index++) {
    calls.push(addNote(String(index)));
    await waitUntilTrue(() => counts.mutations === mutations + index);
  }
  release();
  await Promise.all(calls);
  expect(counts.flushes).toBe(flushes + 1);
});

test("the flushed file is still SQLite's log after checkpoints have reset it", async () => {
  const log = join(folder, "data.sqlite-wal");
  const writtenBytes = 40 * 1_000_000;
  for (let index = 0; index < 80; index++) {
    await served.backend.mutation("sync:add", { owner: "a", b: index, text: "x".repeat(writtenBytes / 80) });
  }
  expect(statSync(log).size).toBeLessThan(writtenBytes / 2);
  expect([...flushedInodes]).toEqual([statSync(log).ino]);
});

test("commits that a crash left in the log are moved into the database before they are served", async () => {
  await addNote("in the log");
  const copy = (from: string, to: string) => copyFileSync(join(folder, from), join(folder, to));
  const open = (name: string) =>
    localBackend({ functionsDir: join(import.meta.dirname, "functions"), dataFile: join(folder, name) });
  for (const suffix of ["", "-wal"]) copy(`data.sqlite${suffix}`, `crashed.sqlite${suffix}`);
  const restarted = await open("crashed.sqlite");
  copy("crashed.sqlite", "without-log.sqlite");
  await restarted.close();
  const withoutLog = await open("without-log.sqlite");
  expect(await withoutLog.query("faults:notes")).toEqual(["in the log"]);
  await withoutLog.close();
});
