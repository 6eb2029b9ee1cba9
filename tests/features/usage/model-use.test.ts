import { expect, test } from "vitest";
import { openProduct } from "../../helpers/product.ts";

const TOKENS = { input: 1_000, cacheRead: 200, cacheWrite: 30, output: 500, reasoning: 100 };
const USE = { name: "large", tokens: TOKENS };
const PRICED = { ...USE, cost: "0.0105" };

async function setUp() {
  const product = await openProduct();
  const acme = await product.customer("acme", { limits: { tokens: null } });
  let jobs = 0;
  const start = async (caller = acme) =>
    (await caller("POST /jobs", { key: `k${++jobs}`, units: 100, metadata: { model: "large" } })).job
      .id as string;
  const settle = (id: string, fields: object) =>
    acme(`POST /jobs/${id}/settle`, { outcome: "completed", ...fields });
  return { ...product, acme, start, settle };
}

type Setup = Awaited<ReturnType<typeof setUp>>;
const charge = ({ acme }: Setup, id: string, units: number) =>
  acme(`POST /jobs/${id}/charge`, { step: 1, units, fence: 1 });
const expire = ({ backend }: Setup) => backend.advanceMs(200_000);

test.each<
  [string, before: (setup: Setup, id: string) => Promise<unknown>, usedUnits: number, billed: number]
>([
  ["is running", async () => undefined, 40, 40],
  ["is free to the customer", async () => undefined, 0, 0],
  ["expired", expire, 40, 0],
  ["expired after a charge", (setup, id) => charge(setup, id, 5).then(() => expire(setup)), 40, 5],
  ["was capped", (setup, id) => charge(setup, id, 101), 101, 100],
  ["was cancelled by its owner", ({ settle }, id) => settle(id, { outcome: "cancelled" }), 40, 0],
])(
  "a job that %s keeps its model, and the summary counts it once",
  async (_name, before, usedUnits, units) => {
    const setup = await setUp();
    const { acme, start, settle, operator } = setup;
    const id = await start();
    await before(setup, id);
    expect(await settle(id, { usedUnits, model: PRICED })).toMatchObject({
      job: { model: PRICED },
      replayed: false,
    });
    const other = { ...PRICED, cost: "9" };
    expect(await settle(id, { usedUnits, model: other })).toMatchObject({
      job: { model: PRICED },
      replayed: true,
    });

    expect((await acme(`GET /jobs/${id}`)).job.model).toEqual(PRICED);
    const entries = (await acme("GET /usage/entries")).entries.filter(
      ({ model }: { model?: object }) => model,
    );
    expect(entries).toMatchObject([{ model: PRICED, origin: { jobId: id } }]);
    expect((await acme(`GET /usage/entries/${entries[0].id}`)).entry.model).toEqual(PRICED);
    const use = { tokens: TOKENS, cost: "0.0105" };
    const summary = () => operator(`GET /accounts/${acme.accountId}/summary?groupBy=model`);
    expect(await summary()).toMatchObject({ ...use, groups: [{ key: "large", units, count: 1, ...use }] });

    await acme("POST /usage/refunds", { jobId: id });
    expect(await summary()).toMatchObject({ ...use, groups: [{ key: "large", units: 0, count: 0, ...use }] });
    expect(await operator("POST /ops/audit")).toMatchObject({ repaired: 0 });
  },
);

test("a job without a model or tokens has no entry and no totals", async () => {
  const { acme, start, settle } = await setUp();
  expect((await settle(await start(), {})).job).not.toHaveProperty("model");
  await settle(await start(), { model: { name: "large", tokens: {}, cost: "0" } });
  expect((await acme("GET /usage/entries?all=true")).entries).toEqual([]);
  expect(await acme("GET /usage/summary")).not.toHaveProperty("tokens");
});

test("an invalid model is refused, and the job keeps running", async () => {
  const { acme, start, settle } = await setUp();
  const id = await start();
  const cases: [object, path: string][] = [
    [{ cost: "-1" }, "model.cost"],
    [{ cost: "1e-7" }, "model.cost"],
    [{ cost: 0.1 + 0.2 }, "model.cost"],
    [{ name: "" }, "model.name"],
    [{ tokens: { input: 1.5 } }, "model.tokens.input"],
    [{ prompt: "Hi" }, "model.prompt"],
  ];
  for (const [fields, path] of cases)
    expect(await settle(id, { model: { ...USE, ...fields } })).toMatchObject({
      status: 400,
      errors: [{ path }],
    });
  expect((await acme(`GET /jobs/${id}`)).job.status).toBe("running");
});

test("a customer's key can report tokens, but not a cost", async () => {
  const { acme, ownKey, start } = await setUp();
  const own = Object.assign(await ownKey(acme), { accountId: "" });
  const settle = `POST /jobs/${await start(own)}/settle`;
  for (const [model, status] of [
    [PRICED, 403],
    [USE, 200],
  ] as const) {
    expect(await own(settle, { outcome: "completed", model })).toMatchObject({ status });
    expect(await own("POST /usage/events", { events: [{ key: "e", units: 1, model }] })).toMatchObject({
      status,
    });
  }
  expect(await acme("GET /usage/summary")).toMatchObject({ tokens: { input: 2_000 } });
});

test("an event's model is part of what its key identifies, and is exported", async () => {
  const { acme, ownKey } = await setUp();
  const models = [PRICED, { ...USE, cost: 0.0105 }, { ...USE, cost: "0.01050" }, USE, undefined];
  const { results } = await acme("POST /usage/events", {
    events: models.map((model) => ({ key: "e", units: 7, model })),
  });
  expect(results.map(({ status }: { status: string }) => status).join()).toBe(
    "recorded,duplicate,duplicate,conflict,conflict",
  );
  const columns = "model,inputTokens,cacheReadTokens,cacheWriteTokens,outputTokens,reasoningTokens";
  const lineEnds = async (caller: (line: string) => Promise<{ text: string }>) =>
    (await caller("GET /usage/entries?format=csv")).text
      .trim()
      .split("\r\n")
      .map((line) => line.split(",").slice(18, -2).join());
  expect(await lineEnds(acme)).toEqual([
    `${columns},cost,workKind,count`,
    "large,1000,200,30,500,100,0.0105,,",
  ]);
  expect(await lineEnds(await ownKey(acme))).toEqual([
    `${columns},workKind,count`,
    "large,1000,200,30,500,100,,",
  ]);
});

test(
  "costs add up exactly across checkpoints, including one from before models",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const { acme, backend } = await setUp();
    const record = (batch: number, fields: (index: number) => object) =>
      acme("POST /usage/events", {
        events: Array.from({ length: 500 }, (_, index) => ({
          key: `${batch}-${index}`,
          units: 1,
          ...fields(index),
        })),
      });
    for (const batch of [0, 1]) await record(batch, () => ({ metadata: { model: "large" } }));
    await backend.advanceMs(65_000);
    const rows = await backend.readAll<{ _id: string; _creationTime: number; dimension: string }>(
      "usageSummaries",
    );
    await backend.patchRow(rows.find(({ dimension }) => dimension === "model")!._id, { cycle: "elsewhere" });

    const use = (index: number) => ({
      name: index < 100 ? "large" : "small",
      tokens: { input: 3 },
      cost: "0.0000001",
    });
    for (const batch of [2, 3]) await record(batch, (index) => ({ model: use(index) }));
    const before = await acme("GET /usage/summary?groupBy=model");
    expect(before).toMatchObject({
      cost: "0.0001",
      tokens: { input: 3_000 },
      metadataKeys: ["model"],
      groups: [
        { key: "large", units: 1_200, cost: "0.00002", tokens: { input: 600 } },
        { key: "small", units: 800, cost: "0.00008", tokens: { input: 2_400 } },
      ],
    });
    await backend.advanceMs(65_000);
    expect((await backend.readAll("usageSummaries")).at(-1)).toMatchObject({
      dimension: "model",
      totalUnits: 2_000,
    });
    expect(await acme("GET /usage/summary?groupBy=model")).toEqual(before);
    expect(await acme("GET /usage/summary?groupBy=kind")).toMatchObject({ cost: "0.0001", groups: [] });
  },
);
