import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, expect, inject, onTestFinished, test, vi } from "vitest";
import {
  OPERATOR_KEY,
  type SimulatedServers,
  withSimulatedServers,
} from "../../scripts/dev/bench/server-model.ts";
import { isConflict } from "../../scripts/dev/simulator/deployment.ts";
import { Transaction } from "../../lib/local-convex/transaction.ts";
import { apiServer } from "../../lib/rules/archive/api-server.ts";
import { type ArchiveStore, runArchive } from "../../lib/rules/archive/run.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import { DAY_MS } from "../../lib/shared/durations.ts";
import { patchRow } from "../helpers/local-backend.ts";
import { everyNth } from "../helpers/size.ts";
import { recordClicks } from "../features/links/clicking.ts";

/* Long writes beside ordinary traffic, on the model of Convex, where transactions run together and conflict. */

type World = Awaited<ReturnType<typeof openWorld>>;

async function openWorld(model: SimulatedServers) {
  const server = model.addServer(true);
  const client =
    (key: string, customer?: string, send = server) =>
    (line: string, body?: object) =>
      // oxlint-disable-next-line typescript/no-explicit-any -- tests assert the shapes
      send<any>(key, line, body, customer);
  const operator = client(OPERATOR_KEY);
  const { secret } = await operator("POST /service-keys");
  await client(secret)("PUT /customers/busy", { limits: { tokens: 1e12 }, jobsPerMinute: 1e6 });
  let jobCount = 0;
  return {
    model,
    operator,
    secret,
    client,
    service: client(secret),
    rollUp: () =>
      model.engine.action("rollups:refresh", { ...model.engine.operator, keyHash: hashApiKey(OPERATOR_KEY) }),
    busy: client(secret, "busy"),
    /** Runs a job of 10 units. Returns false if a request got 503. */
    async job(this: void, send: ReturnType<typeof client>, fields = {}) {
      const started = await send("POST /jobs", { key: `job ${jobCount++}`, units: 10, ...fields });
      const settlement = { outcome: "completed", usedUnits: 10 };
      return started !== null && (await send(`POST /jobs/${started.job.id}/settle`, settlement)) !== null;
    },
    /** Runs `work` while `each` starts at this rate. Every `each` must succeed. */
    async beside<Result>(
      this: void,
      perSecond: number,
      each: (index: number) => Promise<unknown>,
      work: () => Promise<Result>,
    ) {
      const started: Promise<unknown>[] = [];
      const state = { isDone: false };
      const traffic = async () => {
        while (!state.isDone) {
          started.push(each(started.length));
          await model.sleep(1000 / perSecond);
        }
      };
      const working = model.sleep(1000).then(work);
      const [result] = await Promise.all([working.finally(() => (state.isDone = true)), traffic()]);
      const outcomes = await Promise.all(started);
      expect(outcomes.filter((outcome) => !outcome)).toEqual([]);
      return { result, count: outcomes.length };
    },
  };
}

function onConvex(run: (world: World) => Promise<void>) {
  const file = join(mkdtempSync(join(inject("runFolder"), "busy-")), "model.sqlite");
  return withSimulatedServers(file, 1, async (model) => run(await openWorld(model)));
}

test("1,000 clicks are refunded while ten links get 20 clicks a second", { timeout: 180_000 }, async () => {
  await onConvex(async ({ model, busy, beside }) => {
    const ids: string[] = [];
    while (ids.length < 10) ids.push((await busy("POST /links", { target: "https://example.com/" })).link.id);
    await recordClicks(model, ids[0]!, 1000);
    const toMs = Math.floor(model.nowMs());
    const { result, count } = await beside(
      20,
      (index) => recordClicks(model, ids[index % 10]!, 1),
      () => busy("POST /usage/refunds", { linkId: ids[0], toMs }),
    );
    expect(result).toMatchObject({ refund: { refundedUnits: 1000 }, progress: { isDone: true } });
    expect(count).toBeGreaterThan(20);
    expect((await busy("GET /usage/statement")).lines).toMatchObject([{ feature: "clicks", units: count }]);
  });
});

describe("a customer with a click limit", { timeout: 180_000 }, () => {
  const WRITERS = 8;

  async function openLinks({ model, busy, service }: World, limit: number) {
    const setLimit = (clicks: number) => service("PUT /customers/busy", { limits: { clicks } });
    await setLimit(limit);
    const ids: string[] = [];
    while (ids.length < WRITERS)
      ids.push((await busy("POST /links", { target: "https://example.com/" })).link.id);
    // A web server retries a batch that has lost all its conflicts.
    const mutation = (path: string, args: Record<string, never>): Promise<unknown> =>
      model
        .mutation(path, args)
        .catch((error) => (isConflict(error) ? mutation(path, args) : Promise.reject(error)));
    return {
      ids,
      setLimit,
      /** Divides the clicks among the writers, which have a link each. */
      flood: (count: number) =>
        Promise.all(
          ids.map((id, index) =>
            recordClicks({ ...model, mutation }, id, Math.floor((count + index) / WRITERS)),
          ),
        ),
      used: async () => (await busy("GET /usage?feature=clicks")).usedUnits,
    };
  }

  test.each([
    [700, 100],
    [1201, 50],
    [4503, 80],
  ])(
    "is billed exactly %i clicks from eight writers, and gets each webhook once, the first at %i percent",
    async (limit, percent) => {
      await onConvex(async (world) => {
        const { operator } = world;
        const { endpoint } = await operator("POST /webhook-endpoints", {
          url: "http://127.0.0.1:9/",
          events: ["usage.threshold_reached", "usage.limit_reached"],
          thresholds: [...new Set([percent, 100])],
        });
        // A disabled endpoint still gets its deliveries stored.
        await operator(`PATCH /webhook-endpoints/${endpoint.id}`, { enabled: false });
        const { storage, catalog } = world.model.engine.engine.runtime;
        const events = () =>
          storage
            .scanDocuments(catalog.find("alerts")!.number, "", null, "asc", 10)
            .map(([, { value }]) => JSON.parse(value["detail"] as string).data)
            .map(({ threshold = "limit", usedUnits }) => `${threshold} at ${usedUnits}`);
        const { flood, used } = await openLinks(world, limit);
        const firstUnits = percent === 100 ? 0 : Math.ceil((limit * percent) / 100);
        const first = percent === 100 ? [] : [`${percent} at ${firstUnits}`];
        await flood(Math.max(0, firstUnits - WRITERS));
        // These clicks reach the threshold only together.
        if (firstUnits > 0) await flood(WRITERS);
        expect(events()).toEqual(first);
        await flood(limit - firstUnits + 400);
        expect([await used(), ...events()]).toEqual([
          limit,
          ...first,
          `100 at ${limit}`,
          `limit at ${limit}`,
        ]);
      });
    },
  );

  test("is billed exactly a limit that was lowered since its last batch", async () => {
    await onConvex(async (world) => {
      const { flood, used, setLimit } = await openLinks(world, 20_000);
      await flood(1);
      await setLimit(300);
      await flood(800);
      expect(await used()).toBe(300);
    });
  });

  test.each([
    ["its batch's snapshot", 0n, false],
    ["an older snapshot", 1n, true],
  ])(
    "conflicts far from the limit only if the total is not from the batch's snapshot: %s",
    async (_what, ageNs, conflicts) => {
      // oxlint-disable-next-line typescript/unbound-method -- it is called with its `this`
      const { snapshotReader } = Transaction.prototype;
      const spy = vi.spyOn(Transaction.prototype, "snapshotReader").mockImplementation(function (
        this: Transaction,
      ) {
        return Object.assign(snapshotReader.call(this), { snapshotTs: this.snapshotTs - ageNs });
      });
      onTestFinished(() => spy.mockRestore());
      await onConvex(async (world) => {
        const { flood } = await openLinks(world, 20_000);
        await flood(1);
        const before = world.model.conflicts();
        await flood(WRITERS);
        // Two batches can pick the same counter. If all read the total, all but one lose their first try.
        expect(world.model.conflicts() - before >= WRITERS - 1).toBe(conflicts);
      });
    },
  );

  test("has clicks from before an upgrade recorded beside 100 newer ones a second", async () => {
    await onConvex(async (world) => {
      const { model, beside, operator, service } = world;
      const { ids, flood, used } = await openLinks(world, 0);
      for (const clicks of [10, 20_000])
        await operator(`PUT /plans/p${clicks}`, { name: "Plan", limits: { clicks } });
      await service("PUT /customers/busy", { plan: "p10", limits: {} });
      await flood(10);
      const atMs = Math.floor(model.nowMs());
      await model.sleep(1000);
      await service("PUT /customers/busy", { plan: "p20000" });
      await flood(1);
      const { count } = await beside(
        100,
        () => flood(1),
        () => recordClicks(model, ids[0]!, 5, { atMs }),
      );
      expect(await used()).toBe(11 + count);
    });
  });
});

test.each(everyNth(2, ["a service key", "its own key", "its own key on another server"]))(
  "a run of 200 children is refunded while its customer starts two jobs a second with %s",
  { timeout: 180_000 },
  async (keyKind) => {
    await onConvex(async ({ model, operator, busy, service, client, job, beside }) => {
      const parentJobId = (await busy("POST /jobs", { key: "run", units: 2000, keepForMs: 600_000 })).job.id;
      for (let count = 0; count < 200; count += 1) await job(busy, { parentJobId });
      await busy(`POST /jobs/${parentJobId}/settle`, { outcome: "failed", usedUnits: 0 });
      const isOwn = keyKind !== "a service key";
      const own = await service("POST /customers/busy/keys", { scopes: ["jobs:write"] });
      const ownServer = keyKind.endsWith("another server") ? model.addServer(true) : undefined;
      const sender = isOwn ? client(own.secret, undefined, ownServer) : busy;
      // The server has not seen a new key, so it must look up the key's account.
      const refunder = isOwn ? client((await operator("POST /service-keys")).secret, "busy") : busy;
      const { result, count } = await beside(
        2,
        () => job(sender),
        () => refunder("POST /usage/refunds", { jobId: parentJobId }),
      );
      expect(result).toMatchObject({ refund: { refundedUnits: 2000 }, replayed: false });
      expect(await busy("POST /usage/refunds", { jobId: parentJobId })).toMatchObject({ replayed: true });
      expect(await busy("GET /usage")).toMatchObject({ usedUnits: 10 * count, heldUnits: 0 });
    });
  },
);

const planAt = (price: string, fields = {}) => ({
  name: "Pro",
  limits: { tokens: null },
  currency: "USD",
  prices: { tokens: price },
  included: { tokens: 5 },
  fee: { amount: "20" },
  ...fields,
});
const RIGHT = planAt("0.05", { included: { tokens: 50 } });
const otherPlans = (plan: object) =>
  Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`other${index}`, plan]));

/** Returns the ordinary traffic of a plan with 60 customers, each with its rate per second. */
async function openPlan({ model, operator, service, client, secret, job, rollUp }: World) {
  await operator("PUT /price-list", { plans: { pro: planAt("0.05"), ...otherPlans(planAt("1")) } });
  const signUp = (id: string) => service(`PUT /customers/${id}`, { plan: "pro" });
  for (let index = 0; index < 60; index += 1) {
    await signUp(`c${index}`);
    await job(client(secret, `c${index}`));
  }
  await rollUp();
  const storeRollup = () => model.engine.mutation("rollups:finish", { asOfMs: model.nowMs() });
  return {
    // With thousands of customers, the rollup stores a batch several times a second.
    "the rollup": [3, () => storeRollup().then(() => true)],
    jobs: [10, (index: number) => job(client(secret, `c${index % 60}`))],
    "sign-ups": [1, (index: number) => signUp(`new${model.nowMs()}-${index}`)],
  } as const;
}

test.each(["the rollup", "jobs", "sign-ups"] as const)(
  "a plan with 60 customers is corrected beside %s",
  { timeout: 180_000 },
  async (traffic) => {
    await onConvex(async (world) => {
      const { operator, beside } = world;
      const [perSecond, each] = (await openPlan(world))[traffic];
      const requests = [
        ["PUT /plans/pro", { ...RIGHT, correct: true, dryRun: true }],
        ["PUT /plans/pro", { ...RIGHT, correct: true }],
        ["PATCH /plans/pro", { prices: RIGHT.prices, included: RIGHT.included, correct: true }],
        ["PUT /price-list", { plans: { pro: RIGHT, ...otherPlans(RIGHT) }, correct: ["pro"] }],
      ] as const;
      for (const [line, body] of requests) {
        await operator("PUT /plans/pro", planAt("5"));
        const { result } = await beside(perSecond, each, () => operator(line, body));
        expect
          .soft(result?.changes?.[0] ?? result, line)
          .toMatchObject({ correction: { isCountExact: false } });
        const { plan } = await operator("GET /plans/pro");
        expect.soft(plan.prices.tokens, line).toBe("dryRun" in body ? "5" : "0.05");
      }
    });
  },
);

test(
  "a plan and a kind's rate are saved while the plan's customers are written",
  { timeout: 180_000 },
  async () => {
    await onConvex(async ({ model, operator, service, beside }) => {
      const image = (units: number) => ({ feature: "tokens", units });
      await operator("PUT /price-list", { plans: { pro: planAt("0.05") }, kinds: { image: image(1) } });
      const ids: string[] = [];
      while (ids.length < 30)
        ids.push((await service(`PUT /customers/c${ids.length}`, { plan: "pro" })).customer.accountId);
      const flagged = (flag: string) => planAt("0.05", { flags: { [flag]: true } });
      const requests = [
        ["PATCH /plans/pro", { flags: { sso: true } }],
        ["PUT /plans/pro", flagged("audit")],
        ["PUT /kinds/image", image(2)],
        ["PUT /price-list", { plans: { pro: flagged("export") }, kinds: { image: image(3) } }],
      ] as const;
      // A read from Stripe writes its subscriber's account. A save reads the first customer, to see that there is one.
      const write = (index: number) =>
        patchRow(model.engine.engine, ids[1 + (index % 29)]!, { name: `${model.nowMs()}` }).then(() => true);
      for (const [line, body] of requests) {
        const { result } = await beside(100, write, () => operator(line, body));
        const answers: { effects: object[] }[] = result?.changes ?? [result];
        for (const answer of answers)
          expect
            .soft(answer?.effects, line)
            .toContainEqual(expect.objectContaining({ customers: expect.toBeOneOf([30, 31]) }));
      }
    });
  },
);

test("a correction gives a plan its first fee beside sign-ups", { timeout: 180_000 }, async () => {
  await onConvex(async (world) => {
    const { operator, service, beside } = world;
    await operator("PUT /plans/pro", planAt("0.05", { fee: null }));
    const signUp = (id: string) => service(`PUT /customers/${id}`, { plan: "pro" });
    for (let index = 0; index < 150; index += 1) await signUp(`c${index}`);
    const { result } = await beside(
      1,
      (index) => signUp(`new${index}`),
      () => operator("PATCH /plans/pro", { fee: { amount: "20" }, correct: true }),
    );
    expect(result).toMatchObject({ plan: { fee: { amount: "20" } } });
  });
});

test("a customer's year-old mistake is corrected beside its jobs", { timeout: 180_000 }, async () => {
  await onConvex(async ({ model, operator, service, busy, job, beside }) => {
    await operator("PUT /plans/pro", planAt("0.05", { fee: { amount: "20", perSeat: true } }));
    await service("PUT /customers/busy", { plan: "pro", seats: 500 });
    model.skipMs(370 * DAY_MS);
    await job(busy);
    const { result } = await beside(
      5,
      () => job(busy),
      () => service("PUT /customers/busy", { plan: "pro", seats: 5, correct: true }),
    );
    expect(result).toMatchObject({ customer: { seats: 5 }, correction: { statementsToAdjust: 12 } });
  });
});

test("100 links are imported while their account gets 20 clicks a second", { timeout: 180_000 }, async () => {
  await onConvex(async ({ model, secret, busy, beside }) => {
    const { link } = await busy("POST /links", { target: "https://example.com/" });
    const links = Array.from({ length: 100 }, (_, index) => ({
      code: `code${index}`,
      target: `https://example.com/${index}`,
    }));
    const args = { keyHash: hashApiKey(secret), onBehalfOf: "busy", links, dryRun: false };
    const { result } = await beside(
      20,
      () => recordClicks(model, link.id, 1),
      () => model.mutation("links:importBatch", args),
    );
    expect(result).toEqual(links.map(() => "created"));
  });
});

test.each(everyNth(2, ["the rollup", "jobs"] as const))(
  "a day is archived beside %s",
  { timeout: 180_000 },
  async (traffic) => {
    await onConvex(async (world) => {
      const { model, operator, client, secret, beside, rollUp } = world;
      const [perSecond, each] = (await openPlan(world))[traffic];
      for (const customer of ["c0", "c1", "c2"]) {
        const events = Array.from({ length: 100 }, (_, index) => ({ key: `event ${index}`, units: 1 }));
        await client(secret, customer)("POST /usage/events", { events });
      }
      model.skipMs(45 * DAY_MS);
      await rollUp();
      const server = apiServer((method, path, body) => operator(`${method} ${path}`, body));
      // Virtual time would run on while a real file is written.
      const filed: string[] = [];
      const folder: ArchiveStore = {
        async write(dayMs, pages) {
          for await (const page of pages) filed.push(...page);
          return { dayMs, sha256: "0".repeat(64), lines: filed.length };
        },
        read: () => Readable.from(filed),
      };
      const { result } = await beside(perSecond, each, () =>
        runArchive(server, folder, { keepDays: 40, nowMs: model.nowMs }),
      );
      expect(result).toMatchObject([{ lines: 360, doneLines: 360, keptLines: 0 }]);
    });
  },
);

test(
  "300 clicks move to a new agreement while their link gets 20 a second",
  { timeout: 180_000 },
  async () => {
    await onConvex(async ({ model, service, busy, beside }) => {
      const { engine } = model.engine;
      const { accountId } = (await service("GET /customers/busy")).customer;
      const { link } = await busy("POST /links", { target: "https://example.com/" });
      const { accountId: survivorId } = (await service("PUT /customers/survivor", {})).customer;
      await recordClicks(model, link.id, 300);
      await patchRow(engine, accountId, { mergedIntoAccountId: survivorId });
      await patchRow(engine, link.id, { accountId: survivorId });
      const { count } = await beside(
        20,
        () => recordClicks(model, link.id, 1),
        async () => {
          await engine.mutation("agreements:move", { accountId, fromMs: 0, at: null, cursor: null });
          await model.sleep(20_000);
        },
      );
      const { usage } = await service("GET /customers/survivor");
      expect(usage.at(-1)).toMatchObject({ feature: "clicks", usedUnits: 300 + count });
    });
  },
);

test("100 jobs of one customer are refunded at once", { timeout: 180_000 }, async () => {
  await onConvex(async ({ busy, job }) => {
    for (let count = 0; count < 100; count += 1) await job(busy);
    const { jobs } = await busy("GET /jobs?limit=100");
    await Promise.all(jobs.map(({ id }: { id: string }) => busy("POST /usage/refunds", { jobId: id })));
    expect(await busy("GET /usage")).toMatchObject({ usedUnits: 0 });
  });
});

test("the audit repairs a budget beside ten jobs a second", { timeout: 180_000 }, async () => {
  await onConvex(async ({ model, operator, busy, job, beside }) => {
    const { engine } = model.engine;
    const events = Array.from({ length: 100 }, (_, index) => ({ key: `event ${index}`, units: 1 }));
    await busy("POST /usage/events", { events });
    const { storage, catalog } = engine.runtime;
    const [budget] = storage.scanDocuments(catalog.find("budgets")!.number, "", null, "asc", 1);
    await patchRow(engine, budget![1].value["_id"] as string, { usedUnits: 5 });
    const { result, count } = await beside(
      10,
      () => job(busy),
      () => operator("POST /ops/audit"),
    );
    expect(result).toMatchObject({ repaired: 1 });
    expect(await busy("GET /usage")).toMatchObject({ usedUnits: 100 + 10 * count });
  });
});
