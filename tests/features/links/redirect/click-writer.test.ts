import { beforeEach, describe, expect, test } from "vitest";
import type { LogEvent } from "../../../../lib/server/deps.ts";
import { ClickBatchSender } from "../../../../lib/server/redirect/click-lanes.ts";
import { createClickWriter, type ClickWriterOptions } from "../../../../lib/server/redirect/click-writer.ts";
import type { WriteOutcome } from "../../../../lib/server/redirect/click.ts";
import { FakeLedger, makeClick, ManualTime, flushEventLoop } from "./helpers.ts";

let time = new ManualTime();
let ledger = new FakeLedger();
let logged: LogEvent[] = [];
beforeEach(() => {
  time = new ManualTime();
  ledger = new FakeLedger();
  logged = [];
});

/**
 * Creates a writer without a spool. If it is given `waitUntil`, `waited` collects the promises that the platform would
 * wait for.
 */
function makeWriter(changes: Partial<ClickWriterOptions> = {}) {
  return createClickWriter({
    write: ledger.write,
    spool: null,
    allowsLoss: true,
    after: time.after,
    random: () => 0,
    log: (event) => void logged.push(event),
    ...changes,
  });
}

const waited: Promise<void>[] = [];
const waitUntil = (work: Promise<void>) => void waited.push(work);
const events = () => logged.map(({ event }) => event);

describe("without a disk", () => {
  test("a click is in the ledger before record resolves, and the log reports this mode once", async () => {
    const writer = makeWriter();
    await writer.record(makeClick());
    expect(ledger.rows.size).toBe(1);
    await writer.record(makeClick());
    expect(events()).toEqual(["clicks_without_spool"]);
    expect(logged[0]?.message).toContain("before the response");
  });

  test("with waitUntil, the platform waits for the write and the response does not", async () => {
    waited.length = 0;
    const writer = makeWriter({ waitUntil });
    let reply = () => undefined as void;
    ledger.next = () => new Promise((resolve) => void (reply = () => resolve({ kind: "written", count: 1 })));
    await writer.record(makeClick());
    let isWritten = false;
    void waited[0]?.then(() => (isWritten = true));
    await flushEventLoop();
    expect(isWritten).toBe(false);
    reply();
    await flushEventLoop();
    expect(isWritten).toBe(true);
  });

  test("while Convex is down, a response waits at most two seconds and the click is written later", async () => {
    const writer = makeWriter();
    ledger.down();
    let isAnswered = false;
    const recording = writer.record(makeClick()).then(() => (isAnswered = true));
    await time.pass(1_999);
    expect(isAnswered).toBe(false);
    await time.pass(1);
    await recording;
    ledger.up();
    await time.pass(20_000);
    expect(ledger.rows.size).toBe(1);
    expect(writer.metrics()).toMatchObject({ recorded: 1, written: 1, lost: 0, queued: 0 });
  });

  test("a full queue drops clicks, responds immediately, counts the losses and logs once", async () => {
    const writer = makeWriter({ queuedMax: 10, waitUntil });
    ledger.down();
    for (let index = 0; index < 25; index += 1) await writer.record(makeClick());
    expect(writer.metrics()).toMatchObject({ recorded: 25, queued: 10, lost: 15 });
    expect(events().filter((event) => event === "clicks_lost")).toHaveLength(1);
    ledger.up();
    await time.pass(30_000);
    expect(writer.metrics()).toMatchObject({ written: 10, lost: 15, queued: 0, queuedBytes: 0 });
  });

  test("the queue is also bounded in bytes", async () => {
    const writer = makeWriter({ queuedBytesMax: 10_000, waitUntil });
    ledger.down();
    for (let index = 0; index < 25; index += 1) {
      await writer.record(makeClick({ agent: "x".repeat(512), referrer: "y".repeat(512) }));
    }
    expect(writer.metrics().queuedBytes).toBeLessThanOrEqual(10_000);
    expect(writer.metrics().lost).toBe(25 - writer.metrics().queued);
  });
});

describe("batches", () => {
  test("contain at most 100 clicks of one link, in arrival order", async () => {
    const writer = makeWriter({ waitUntil });
    const clicks = Array.from({ length: 500 }, (_, index) => makeClick({ linkId: `link-${index % 2}` }));
    for (const click of clicks) await writer.record(click);
    await time.pass(1_000);
    for (const { linkId, clicks } of ledger.batches) {
      expect(clicks.length).toBeLessThanOrEqual(100);
      expect(clicks.every((click) => click.linkId === linkId)).toBe(true);
    }
    const ofFirst = ledger.batches
      .filter(({ linkId }) => linkId === "link-0")
      .flatMap(({ clicks }) => clicks);
    expect(ofFirst).toEqual(clicks.filter(({ linkId }) => linkId === "link-0"));
    expect(ledger.rows.size).toBe(500);
  });

  test("at most four are in flight, and only one per link", async () => {
    const writer = makeWriter({ waitUntil });
    const replies: (() => void)[] = [];
    ledger.next = ({ clicks }) =>
      new Promise((resolve) => {
        replies.push(() => resolve({ kind: "written", count: clicks.length }));
      });
    for (let index = 0; index < 30; index += 1)
      await writer.record(makeClick({ linkId: `link-${index % 10}` }));
    await flushEventLoop();
    expect(new Set(ledger.batches.map(({ linkId }) => linkId)).size).toBe(4);
    expect(ledger.batches).toHaveLength(4);
    expect(writer.metrics().inFlight).toBe(4);
    for (let next = replies.shift(); next; next = replies.shift()) {
      next();
      await flushEventLoop();
      expect(writer.metrics().inFlight).toBeLessThanOrEqual(4);
    }
    expect(ledger.rows.size).toBe(30);
  });

  test("clicks that the ledger leaves for another meter are sent in the next batch", async () => {
    const writer = makeWriter({ waitUntil });
    ledger.next = ({ clicks }) => ({ kind: "written", count: Math.min(3, clicks.length) });
    for (let index = 0; index < 10; index += 1) await writer.record(makeClick());
    await time.pass(0);
    expect(ledger.rows.size).toBe(10);
    expect(writer.metrics()).toMatchObject({ written: 10, retried: 0, queued: 0 });
  });
});

describe("a batch that fails", () => {
  test("is retried with the same keys until it is written", async () => {
    const writer = makeWriter({ waitUntil });
    ledger.down();
    const click = makeClick();
    await writer.record(click);
    await time.pass(5_000);
    expect(ledger.batches.length).toBeGreaterThan(3);
    ledger.up();
    await time.pass(10_000);
    expect(new Set(ledger.batches.flatMap(({ clicks }) => clicks.map(({ key }) => key)))).toEqual(
      new Set([click.key]),
    );
    expect(ledger.rows.size).toBe(1);
    expect(writer.metrics()).toMatchObject({ written: 1, lost: 0 });
    expect(writer.metrics().retried).toBe(ledger.batches.length - 1);
  });

  test("counts once if it was written but the response was lost", async () => {
    const writer = makeWriter({ waitUntil });
    const click = makeClick();
    ledger.next = ({ clicks }) => {
      for (const each of clicks) ledger.rows.set(each.key, each);
      return new Error("the connection was cut");
    };
    await writer.record(click);
    await flushEventLoop();
    ledger.up();
    await time.pass(1_000);
    expect([...ledger.rows.values()]).toEqual([click]);
  });

  test("starts a backoff of up to ten seconds, during which a single batch probes for all links", async () => {
    const writer = makeWriter({ waitUntil });
    ledger.down();
    for (let index = 0; index < 200; index += 1) await writer.record(makeClick({ linkId: `link-${index}` }));
    await time.pass(60_000);
    // Four batches were in flight before the first failure. Later batches are sent one at a time, after waits that
    // double from 0.05 s up to 5 s.
    expect(ledger.batches.length).toBeLessThan(30);
    ledger.up();
    await time.pass(20_000);
    expect(ledger.rows.size).toBe(200);
  });

  test("for one link does not block other links", async () => {
    const writer = makeWriter({ waitUntil });
    ledger.next = ({ linkId, clicks }) =>
      linkId === "poison" ? new Error("always") : { kind: "written", count: clicks.length };
    await writer.record(makeClick({ linkId: "poison" }));
    for (let index = 0; index < 50; index += 1) {
      await writer.record(makeClick({ linkId: `link-${index}` }));
      await time.pass(200);
    }
    await time.pass(10_000);
    expect(writer.metrics()).toMatchObject({ written: 50, queued: 1 });
    expect(writer.metrics().oldestQueuedAtMs).toBe(makeClick().atMs);
  });
});

describe("a refused batch", () => {
  test("is split until only the invalid click is dropped", async () => {
    const writer = makeWriter({ waitUntil });
    const clicks = Array.from({ length: 40 }, (_, index) =>
      makeClick({ rule: index === 23 ? "bad" : "good" }),
    );
    ledger.next = (batch) =>
      batch.clicks.some(({ rule }) => rule === "bad")
        ? { kind: "refused", reason: "no such rule" }
        : { kind: "written", count: batch.clicks.length };
    for (const click of clicks) await writer.record(click);
    await time.pass(1_000);
    expect(ledger.rows.size).toBe(39);
    expect(writer.metrics()).toMatchObject({ written: 39, refused: 1, queued: 0, lost: 0 });
    expect(logged).toContainEqual(
      expect.objectContaining({ event: "click_refused", key: clicks[23]?.key, reason: "no such rule" }),
    );
  });
});

describe("close", () => {
  test("resolves when the queued clicks are written", async () => {
    const writer = makeWriter({ waitUntil });
    for (let index = 0; index < 250; index += 1) await writer.record(makeClick());
    const closing = writer.close();
    await time.pass(0);
    await closing;
    expect(ledger.rows.size).toBe(250);
    expect(time.pendingTimers).toBe(0);
  });

  test("eventually gives up, counts the lost clicks and leaves no timer", async () => {
    const writer = makeWriter({ waitUntil });
    ledger.down();
    for (let index = 0; index < 7; index += 1) await writer.record(makeClick());
    const closing = writer.close();
    await time.pass(5_000);
    await closing;
    expect(writer.metrics().lost).toBe(7);
    expect(events()).toContain("clicks_left");
    expect(time.pendingTimers).toBe(0);
  });

  test("a click recorded after close is counted as lost", async () => {
    const writer = makeWriter();
    await writer.close();
    await writer.record(makeClick());
    expect(writer.metrics()).toMatchObject({ recorded: 1, lost: 1 });
  });
});

test("a customer with a click limit has one billable batch in flight, and delays no other batch", async () => {
  const writer = makeWriter({ waitUntil });
  const limited = { kind: "written", count: 1, isLimited: true } as const;
  ledger.next = () => limited;
  await writer.record(makeClick());
  await time.pass(1000);
  const replies: (() => void)[] = [];
  ledger.next = () => new Promise((resolve) => void replies.push(() => resolve(limited)));
  await writer.record(makeClick({ linkId: "bot", class: "bot" }));
  for (const linkId of ["a", "b"]) await writer.record(makeClick({ linkId }));
  for (const linkId of ["c", "d"]) await writer.record(makeClick({ linkId, accountId: "other" }));
  await time.pass(1000);
  const sent = () => ledger.batches.slice(1).map(({ linkId }) => linkId);
  expect(sent()).toEqual(["bot", "a", "c", "d"]);
  replies[1]!();
  await flushEventLoop();
  expect(sent()).toEqual(["bot", "a", "c", "d", "b"]);
});

describe("links that wait for their limited customer's batch", () => {
  /** Sends a batch of link "a", which is in flight until `reply`. */
  async function startBatch() {
    const writer = makeWriter({ allowsLoss: false });
    ledger.next = () => ({ kind: "written", count: 1, isLimited: true });
    await writer.record(makeClick());
    const replies: ((outcome: WriteOutcome) => void)[] = [];
    ledger.next = () => new Promise((resolve) => void replies.push(resolve));
    const visit = (linkId: string) => void writer.record(makeClick({ linkId }));
    visit("a");
    return {
      visit,
      async reply(this: void, isLimited?: true) {
        replies.shift()!({ kind: "written", count: 1, isLimited });
        await flushEventLoop();
        return ledger.batches.slice(2).map(({ linkId }) => linkId);
      },
    };
  }

  test("go in order, and together once the batches no longer conflict", async () => {
    const { visit, reply } = await startBatch();
    for (const linkId of ["b", "a", "c", "d"]) visit(linkId);
    expect([await reply(true), await reply(true), await reply()]).toEqual([
      ["b"],
      ["b", "c"],
      ["b", "c", "d", "a"],
    ]);
  });

  test("are not held up by a link whose visitor gave up", async () => {
    const { visit, reply } = await startBatch();
    visit("b");
    await time.pass(1500);
    visit("c");
    await time.pass(1000);
    expect(await reply(true)).toEqual(["c"]);
  });
});

test("the rest of a batch that the ledger cut is sent without waiting for more clicks", async () => {
  ledger.next = ({ clicks }) => ({ kind: "written", count: Math.min(4, clicks.length) });
  const sender = new ClickBatchSender({
    write: ledger.write,
    batchMax: 64,
    inFlightMax: 4,
    flushAfterMs: 200,
    after: time.after,
    random: () => 0,
    log: () => undefined,
    settled: () => undefined,
  });
  for (let count = 0; count < 10; count += 1)
    sender.add({ click: makeClick(), bytes: 0, segment: null, isUrgent: false, settle: null });
  await time.pass(200);
  expect(ledger.batches.map(({ clicks }) => clicks.length)).toEqual([10, 6, 2]);
});
