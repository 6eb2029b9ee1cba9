import { expect, test } from "vitest";
import { formatPushReport } from "../../../scripts/push/report.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { countDocumentsRead } from "../links/clicking.ts";

const IMAGE = { name: "Images", feature: "tokens", units: 40 };
const SPEECH = { feature: "tokens", units: 3, per: 1_000 };
const FEBRUARY_MS = Date.parse("2027-02-01T00:00Z");
const RAISED = { ...IMAGE, units: 50, fromMs: FEBRUARY_MS };

async function open() {
  const product = await openPricedProduct({ limits: { tokens: 10_000 } });
  const { operator, acme } = product;
  const push = (kinds: object) => operator("PUT /price-list", { kinds });
  expect(await push({ image: IMAGE, speech: SPEECH })).toMatchObject({ status: 200 });
  return {
    ...product,
    push,
    start: (count: number, fields = {}) =>
      acme("POST /jobs", { key: "job", kind: "image", count, ...fields }),
    end: ({ job }: { job: { id: string } }, fields = {}) =>
      acme(`POST /jobs/${job.id}/settle`, { outcome: "completed", ...fields }),
    record: async (count: number, fields = {}) =>
      (await acme("POST /usage/events", { events: [{ key: "event", kind: "image", count, ...fields }] }))
        .results[0],
    /** Opens the last minute of January, with the rate of 50 pending. */
    raise: async () => {
      await product.jumpTo("2027-01-31T23:59:30Z");
      await push({ image: RAISED });
    },
    groups: async () => (await acme("GET /usage/summary?groupBy=kind")).groups,
  };
}

test.each([
  ["image", 25, { usedCount: 24 }, [1_000, 960, 24]],
  ["image", 25, {}, [1_000, 1_000, 25]],
  ["image", 25, { usedCount: 0 }, [1_000, 0, 0]],
  ["image", 25, { usedCount: 26 }, [1_000, 1_000, 25]],
  ["image", 25, { outcome: "failed" }, [1_000, 0, 0]],
  ["image", 25, { outcome: "failed", usedUnits: 0 }, [1_000, 0, 0]],
  ["image", 25, { outcome: "cancelled", usedCount: 3 }, [1_000, 120, 3]],
  ["speech", 1_000, {}, [3, 3, 1_000]],
  ["speech", 1_001, {}, [4, 4, 1_001]],
])(
  "a job of %s × %i that settles with %j",
  async (kind, count, settlement, [heldUnits, usedUnits, usedCount]) => {
    const { start, end, usage } = await open();
    const started = await start(count, { kind });
    expect(await usage()).toMatchObject({ heldUnits });
    expect((await end(started, settlement)).job).toMatchObject({ count, usedUnits, usedCount });
    expect(await usage()).toMatchObject({ heldUnits: 0, usedUnits });
  },
);

test("a job keeps the rate that it started with", async () => {
  const { start, end, raise, jumpTo } = await open();
  await raise();
  const started = await start(2);
  await jumpTo("2027-02-01T00:00:30Z");
  expect((await end(started)).job.usedUnits).toBe(80);
  expect((await start(2, { key: "next" })).job.heldUnits).toBe(100);
});

test.each([
  [{ atMs: FEBRUARY_MS - 1 }, 40],
  [{ atMs: FEBRUARY_MS }, 50],
  [{ atMs: FEBRUARY_MS - 1, enforce: true }, 50],
  [{}, 50],
])("on 2 February, an event of 1 with %j takes %i", async (fields, usedUnits) => {
  const { record, raise, jumpTo, usage } = await open();
  await raise();
  await jumpTo("2027-02-02T00:00Z");
  expect(await record(1, fields)).toEqual({ status: "recorded" });
  expect(await usage()).toMatchObject({ usedUnits });
});

test("pushing the same file changes nothing, before or after its date, or without a past fromMs", async () => {
  const { push, raise, jumpTo, backend, service } = await open();
  await raise();
  const stored = await backend.readAll("kinds");
  const unchanged = { changes: [{ type: "kind", action: "none" }] };
  expect(await push({ image: RAISED })).toMatchObject(unchanged);
  expect((await service("GET /kinds")).kinds[0]).toMatchObject({
    units: 40,
    next: { units: 50, fromMs: FEBRUARY_MS },
  });
  await jumpTo("2027-02-02T00:00Z");
  for (const image of [RAISED, { ...IMAGE, units: 50 }])
    expect(await push({ image })).toMatchObject(unchanged);
  expect(await backend.readAll("kinds")).toEqual(stored);
});

test("a push reports a pending change with its date", async () => {
  const { push } = await open();
  expect(formatPushReport(await push({ image: RAISED }), "url")).toContain("2027-02-01T00:00:00.000Z");
});

test.each([
  ["the current rate cancels it", IMAGE, [40, 40]],
  ["another date moves it", { ...RAISED, fromMs: FEBRUARY_MS + 1e9 }, [40, 40]],
  ["its rate without a date keeps its date", { ...IMAGE, units: 50 }, [40, 50]],
  ["another rise without a date takes its date", { ...IMAGE, units: 60 }, [40, 60]],
  ["a cut without a date starts at once", { ...IMAGE, units: 30 }, [30, 30]],
  ["a past date starts it at once", { ...RAISED, fromMs: Date.UTC(2026, 0) }, [50, 50]],
])("a save replaces a pending change: %s", async (_name, image, expected) => {
  const { push, raise, jumpTo, start } = await open();
  await raise();
  await push({ image });
  const before = await start(1);
  await jumpTo("2027-02-02T00:00Z");
  expect([before, await start(1, { key: "after" })].map(({ job }) => job.heldUnits)).toEqual(expected);
});

test.each([
  ["edited", "PUT /kinds/image", { ...IMAGE, units: 50 }],
  ["deleted", "DELETE /kinds/image", undefined],
])("a retry after its kind was %s keeps its first amount", async (_name, line, body) => {
  const { start, end, record, operator, usage } = await open();
  await start(2);
  await record(3, { enforce: true });
  expect(await operator(line, body)).toMatchObject({ status: 200 });
  const replay = await start(2);
  expect(replay).toMatchObject({ replayed: true, job: { heldUnits: 80 } });
  expect(await record(3, { enforce: true })).toEqual({ status: "duplicate" });
  expect([(await start(3)).code, (await record(4)).status]).toEqual(["key_conflict", "conflict"]);
  await end(replay);
  expect(await usage()).toMatchObject({ usedUnits: 200, heldUnits: 0 });
});

test("a refund after a change returns what was charged, and takes back the count", async () => {
  const { start, end, record, operator, acme, usage, groups } = await open();
  const { job } = await end(await start(2));
  await record(3, { enforce: true });
  await operator("PUT /kinds/image", { ...IMAGE, units: 50 });
  await record(1, { key: "later" });
  expect(await groups()).toMatchObject([{ key: "image", units: 250, usedCount: 6 }]);
  for (const target of [{ jobId: job.id }, { eventKey: "event" }]) await acme("POST /usage/refunds", target);
  expect(await usage()).toMatchObject({ usedUnits: 50 });
  expect(await groups()).toMatchObject([{ key: "image", units: 50, usedCount: 1 }]);
  expect(await record(3, { enforce: true })).toMatchObject({ status: "conflict" });
  const { entries } = await acme("GET /usage/entries");
  expect(
    entries.map(({ kind, count }: { kind: string; count: number }) => `${kind} ${count}`).toSorted(),
  ).toEqual([-2, -3, 1, 2, 3].map((count) => `image ${count}`));
});

test.each([
  [{ kind: "imgae" }, /"imgae" has no rate/],
  [{ kind: undefined }, /needs a kind/],
  [{ units: 40 }, /units/],
  [{ count: 1.5 }, /count/],
  [{ count: Number.MAX_SAFE_INTEGER }, /count/],
  [{ feature: "images" }, /uses the feature "tokens"/],
])("a count with %j is refused, and takes nothing", async (fields, cause) => {
  const { start, record, usage } = await open();
  const refusal = await start(1, fields);
  expect(refusal).toMatchObject({ status: 400, detail: expect.stringMatching(cause) });
  expect(await record(1, fields)).toMatchObject({ status: "invalid", reason: expect.stringMatching(cause) });
  expect(await usage()).toMatchObject({ usedUnits: 0, heldUnits: 0 });
});

test.each([
  [{ fromMs: FEBRUARY_MS / 1000 }, /fromMs.*milliseconds/],
  [{ units: 0.5 }, /units/],
  [{ per: 0 }, /per/],
  [{ feature: undefined }, /feature/],
  [{ feature: "clicks" }, /clicks/],
  [{ feature: "images" }, /cannot change/],
])("a rate with %j is refused, and nothing of its push is saved", async (fields, cause) => {
  const { push, backend } = await open();
  const stored = await backend.readAll("kinds");
  const refusal = await push({ video: IMAGE, image: { ...IMAGE, units: 50, ...fields } });
  expect(refusal).toMatchObject({ status: 400, detail: expect.stringMatching(cause) });
  expect(await backend.readAll("kinds")).toEqual(stored);
});

test.each([
  ["settle", { outcome: "completed", usedUnits: 0 }],
  ["settle", { outcome: "completed", usedUnits: 40 }],
  ["settle", { outcome: "failed", usedUnits: 40 }],
  ["charge", { step: 1, fence: 1, units: 40 }],
  ["extend", { fence: 1, units: 40 }],
])("a job with a count refuses to %s with %j, and keeps running", async (action, body) => {
  const { start, acme, usage } = await open();
  const { job } = await start(2);
  expect(await acme(`POST /jobs/${job.id}/${action}`, body)).toMatchObject({
    status: 400,
    detail: expect.stringContaining("usedCount"),
  });
  expect(await usage()).toMatchObject({ usedUnits: 0, heldUnits: 80 });
});

test("a job with a count can be a child, but has none, and a job in units takes no count", async () => {
  const { start, end, hold, usage } = await open();
  const run = await hold(100);
  const child = await start(2, { parentJobId: run.job.id });
  expect(await start(1, { key: "second", parentJobId: run.job.id })).toMatchObject({
    code: "held_by_running_jobs",
  });
  expect(await hold(1, { parentJobId: (await start(1, { key: "alone" })).job.id })).toMatchObject({
    status: 400,
  });
  await end(child);
  expect(await end(run, { usedCount: 1 })).toMatchObject({ status: 400 });
  await end(run);
  expect(await usage()).toMatchObject({ usedUnits: 80, heldUnits: 40 });
});

test("a job in units ignores its kind's rate, and does not read it if it names its feature", async () => {
  const { use, usage } = await open();
  await use(1);
  const withoutRate = await countDocumentsRead(() => use(7, { kind: "other", feature: "tokens" }));
  expect(await countDocumentsRead(() => use(7, { kind: "image", feature: "tokens" }))).toBe(withoutRate);
  expect(await usage()).toMatchObject({ usedUnits: 15 });
});

test("a video's cost needs no tokens, and its export names the kind and count", async () => {
  const { start, end, acme } = await open();
  await end(await start(2), { model: { name: "veo", cost: "1.5" } });
  expect(await acme("GET /usage/summary?groupBy=kind")).toMatchObject({ cost: "1.5" });
  expect((await acme("GET /usage/entries?format=csv")).text).toMatch(/,veo,.*,1\.5,image,2,\d+,\r\n$/);
});

async function openWithCredits() {
  const product = await open();
  const features = { credits: { name: "Credits" } };
  const kinds = { video: { feature: "credits", units: 30 } };
  expect(await product.operator("PUT /price-list", { features, kinds })).toMatchObject({ status: 200 });
  await product.service("PUT /customers/acme", { limits: { credits: 10_000 } });
  const used = () =>
    Promise.all(
      ["tokens", "credits"].map(async (key) => (await product.acme(`GET /usage?feature=${key}`)).usedUnits),
    );
  return { ...product, used };
}

test.each([
  [{ kind: "video" }, [0, 1000]],
  [{ kind: "video", feature: "tokens" }, [1000, 0]],
  [{ kind: "unlisted" }, [1000, 0]],
])("a job and an event of 500 units with %j use %j of tokens and credits", async (fields, expected) => {
  const { use, event, used, acme } = await openWithCredits();
  const { job } = await use(500, fields);
  await event(500, fields);
  expect(await used()).toEqual(expected);
  const preview = await acme("POST /jobs/preview", { units: 9001, ...fields });
  expect(preview.refusal).toMatchObject({ feature: job.feature, freeUnits: 9000 });
});

test("a retry in units keeps its feature after its kind was added or deleted", async () => {
  const { hold, event, operator } = await openWithCredits();
  const send = async (kind: string) => [
    (await hold(500, { key: kind, kind })).replayed,
    (await event(500, { key: kind, kind })).status,
  ];
  for (const kind of ["video", "audio"]) expect(await send(kind)).toEqual([false, "recorded"]);
  expect(await operator("DELETE /kinds/video")).toMatchObject({ status: 200 });
  expect(await operator("PUT /kinds/audio", { feature: "credits", units: 1 })).toMatchObject({ status: 200 });
  for (const kind of ["video", "audio"]) expect(await send(kind)).toEqual([true, "duplicate"]);
});

test.each([
  [[{ count: 2 }, { units: 400 }], 480, undefined],
  [[{ units: 400 }, { count: 2 }], 480, undefined],
  [[{ count: 2 }, { units: 400 }, { count: 1 }], 520, undefined],
  [[{ units: 0 }, { count: 2 }, { units: 0 }], 80, 2],
])("the images %j are a group of %i units with the count %s", async (amounts, units, usedCount) => {
  const { acme, groups } = await open();
  const events = amounts.map((amount, index) => ({ key: `${index}`, kind: "image", ...amount }));
  await acme("POST /usage/events", { events });
  expect(await groups()).toEqual([{ key: "image", units, count: amounts.length, usedCount }]);
});
