import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openProduct, resultStatuses } from "../../helpers/product.ts";

test("a batch returns one status per event, in order", async () => {
  const { customer, backend } = await openProduct();
  const acme = await customer("acme", { limits: { tokens: 10 } });
  await customer("other", {});
  await acme("POST /jobs", { key: "hold", units: 4 });
  const cases: [unknown, string][] = [
    [{ key: "a", units: 5, metadata: { x: 1, y: "2" } }, "recorded"],
    [{ key: "a", units: 5, metadata: { y: "2", x: "1" } }, "duplicate"],
    [{ key: "a", units: 6 }, "conflict"],
    [{ key: "a", units: 6, customer: "other" }, "recorded"],
    [{ key: "b", units: 2, enforce: true }, "refused"],
    [{ key: "c", units: 1, enforce: true }, "recorded"],
    [{ key: "d", units: 50 }, "recorded"],
    [{ key: "e", units: Number.MAX_SAFE_INTEGER }, "refused"],
    [{ key: "e", units: 1, customer: "other", enforce: true }, "refused"],
    [{ key: "e", units: 1, customer: "nobody" }, "invalid"],
    [{ key: "e", units: 1, feature: "video" }, "invalid"],
    [{ key: "e", units: 1.5 }, "invalid"],
    [{ key: "e", units: 1, atMs: backend.nowMs() / 1000 }, "invalid"],
    [{ key: "e", units: 1, atMs: backend.nowMs() + DAY_MS }, "invalid"],
    [{ key: "e", units: 1, metadata: { x: "y".repeat(129) } }, "invalid"],
    [{ key: "e", units: 1, metadata: { x: {} } }, "invalid"],
    [null, "invalid"],
  ];
  const body = { events: cases.map(([event]) => event) };
  const first = await acme("POST /usage/events", body);
  expect(resultStatuses(first)).toEqual(cases.map(([, status]) => status));
  expect(first.results[4]).toMatchObject({
    reason: expect.any(String),
    refusal: { code: "held_by_running_jobs", freeUnits: 1 },
  });
  expect(resultStatuses(await acme("POST /usage/events", body))).toEqual(
    cases.map(([, status]) => status.replace("recorded", "duplicate")),
  );
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 56, heldUnits: 4, freeUnits: 0 });
  const { entries } = await acme("GET /usage/entries");
  expect(await acme(`GET /usage/entries/${entries[0].id}`)).toMatchObject({
    entry: { origin: { kind: "event", eventKey: "a", metadata: { x: "1" } } },
  });
});

test("a batch without a valid event still needs a valid key", async () => {
  const { client, service } = await openProduct();
  expect(await client("hf_svc_wrong")("POST /usage/events", { events: [1] })).toMatchObject({ status: 401 });
  expect(
    resultStatuses(await service("POST /usage/events", { events: [{ key: "no customer", units: 1 }] })),
  ).toEqual(["invalid"]);
  expect(await service("POST /usage/events", { events: Array.from({ length: 501 }, () => 1) })).toMatchObject(
    { status: 400 },
  );
});

test("an event of a closed cycle opens a late-usage review and spares the current budget", async () => {
  const { customer, backend, operator } = await openProduct();
  const acme = await customer("acme", { limits: { tokens: 10 } });
  const atMs = backend.nowMs() - 2 * DAY_MS;
  const events = [
    { key: "a", units: 7, atMs },
    { key: "b", units: 1, atMs, enforce: true },
    { key: "clock skew", units: 2, atMs: backend.nowMs() - 1000 },
  ];
  expect(resultStatuses(await acme("POST /usage/events", { events }))).toEqual([
    "recorded",
    "refused",
    "recorded",
  ]);
  await operator("POST /ops/report");
  expect(await operator("GET /ops/reviews")).toMatchObject({
    reviews: [{ kind: "late_usage", late: { lateUnits: 7 } }],
  });
  expect(await acme("GET /usage")).toMatchObject({ usedUnits: 2 });
});

test(
  "summaries are the same before and after a checkpoint",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const { customer, backend } = await openProduct();
    const acme = await customer("acme", { limits: { tokens: null } });
    const { job } = await acme("POST /jobs", {
      key: "j",
      kind: "chat",
      units: 9,
      metadata: { model: "large" },
    });
    await acme(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 9 });
    for (let batch = 0; batch < 5; batch += 1) {
      const events = Array.from({ length: 500 }, (_, index) => ({
        key: `${batch}-${index}`.padEnd(150, "x"),
        units: 2,
        metadata: { model: index < 100 ? "large" : "small", member: `m${(batch * 500 + index) % 625}` },
      }));
      await acme("POST /usage/events", { events });
    }
    const read = () =>
      Promise.all(
        ["day", "kind", "metadata.model", "metadata.member", "metadata.none"].map((by) =>
          acme(`GET /usage/summary?groupBy=${by}`),
        ),
      );
    const before = await read();
    expect(before).toMatchObject([
      { totalUnits: 5_009, groups: [{ key: "2026-10-10", units: 5_009, count: 2_501 }] },
      { groups: [{ key: "chat", units: 9 }], ungroupedUnits: 5_000 },
      {
        groups: [
          { key: "small", units: 4_000 },
          { key: "large", units: 1_009 },
        ],
      },
      { otherUnits: 1_000, ungroupedUnits: 9, isComplete: false },
      { groups: [], ungroupedUnits: 5_009, isComplete: true },
    ]);
    await backend.advanceMs(65_000);
    expect(await backend.readAll("usageSummaries")).toMatchObject(
      Array.from({ length: 5 }, () => ({ totalUnits: 5_009 })),
    );
    expect(await read()).toEqual(before);
    await acme("POST /usage/events", { events: [{ key: "new", units: 1, metadata: { none: "now" } }] });
    expect((await read())[4]).toMatchObject({ totalUnits: 5_010, groups: [{ key: "now", units: 1 }] });
  },
);

test(
  "the largest values are listed, also from a checkpoint of version 0.1",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const { customer, backend } = await openProduct();
    const acme = await customer("acme", { limits: { tokens: null } });
    const record = (key: string, prefix: string, length: number, units: number) =>
      acme("POST /usage/events", {
        events: Array.from({ length }, (_, at) => ({
          key: key + at,
          units,
          metadata: { member: prefix + at },
        })),
      });
    const expectLargest = async (otherUnits: number) => {
      const { groups, ...summary } = await acme("GET /usage/summary?groupBy=metadata.member");
      expect(summary).toMatchObject({ otherUnits, ungroupedUnits: 0, isComplete: false });
      const large = { key: expect.stringMatching(/^large/), units: 100_000, count: 1 };
      expect(groups.slice(0, 20)).toEqual(Array.from({ length: 20 }, () => large));
    };
    const checkpoint = async () => (await backend.readAll("usageSummaries")).at(-1)!;
    await record("a", "small", 500, 1);
    await record("b", "small", 500, 1);
    await backend.advanceMs(65_000);
    await record("c", "large", 20, 100_000);
    await expectLargest(40);

    await backend.advanceMs(1_000);
    for (const { _id } of await backend.readAll("usageSummaries"))
      await backend.patchRow(_id, { untilCreationTime: backend.nowMs() - 1, totalUnits: 2_001_000 });
    await backend.patchRow((await checkpoint())._id, { otherUnits: 2_000_000 });
    await expectLargest(40);
    await record("d", "small", 500, 1);
    await record("e", "small", 500, 1);
    await backend.advanceMs(65_000);
    expect(await checkpoint()).toMatchObject({ otherUnits: 80, unlistedUnitsMax: 4 });

    // If a budget has too many entries to recount, the summary comes from the budget's stored checkpoint.
    const days = [{ key: "2026-10-10", units: 2_002_000, count: 10_001 }];
    await backend.patchRow((await backend.readAll("usageSummaries"))[0]!._id, { groups: days });
    await record("f", "new", 1, 500_000);
    expect((await acme("GET /usage/summary?groupBy=metadata.member")).groups[0]).toEqual({
      key: "new0",
      units: 500_000,
      count: 1,
      missingUnitsMax: 4,
    });
  },
);

test("a label is stored exactly, left out if null, or refused by name", async () => {
  const { customer } = await openProduct();
  const acme = await customer("acme", { limits: { tokens: null } });
  const cases: [json: string, stored: object | null][] = [
    ['{"member":null,"model":"m"}', { model: "m" }],
    ["null", {}],
    ['{"member":9007199254740991}', { member: "9007199254740991" }],
    ['{"member":0.30000000000000004}', { member: "0.30000000000000004" }],
    ['{"member":"1234567890123456789"}', { member: "1234567890123456789" }],
    ['{"member":1234567890123456789}', null],
    ['{"member":-1234567890123456790}', null],
    ['{"member":1234567890.123456789}', null],
    ['{"member":1.00000000000000000001}', null],
  ];
  const refused = {
    errors: [{ path: "metadata.member", message: expect.stringContaining("as strings") }],
    results: [{ status: "invalid", reason: expect.stringContaining("metadata.member") }],
  };
  const post = (path: string, json: string) =>
    acme(`POST ${path}`, Buffer.from(json), { "content-type": "application/json" });
  for (const [index, [json, stored]] of cases.entries()) {
    const body = `{"key":"k${index}","units":1,"metadata":${json}}`;
    const { job, errors } = await post("/jobs", body);
    const { results } = await post("/usage/events", `{"events":[${body}]}`);
    expect({ stored: job?.metadata ?? null, errors, results }).toEqual({
      stored,
      ...(stored === null ? refused : { results: [{ status: "recorded" }] }),
    });
  }
  expect(await acme("GET /usage/summary?groupBy=metadata.member")).toMatchObject({ ungroupedUnits: 2 });
});
