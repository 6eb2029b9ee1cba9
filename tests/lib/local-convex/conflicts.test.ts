import { join } from "node:path";

import { afterEach, expect, test } from "vitest";

import type { RequestError } from "../../../lib/local-convex/errors.ts";
import { systemHost } from "../../../lib/local-convex/host.ts";
import type { Row } from "../../../lib/local-convex/storage.ts";
import { indexSource, type RowPage, type Transaction } from "../../../lib/local-convex/transaction.ts";
import { localBackend, type LocalBackend, type LocalBackendOptions } from "../../helpers/local-backend.ts";
import { seededRandom } from "../../helpers/random-values.ts";

let backend: LocalBackend;

const open = async (options: Partial<LocalBackendOptions>): Promise<void> => {
  backend = await localBackend({ functionsDir: join(import.meta.dirname, "functions"), ...options });
};
/** Options that make transactions overlap: eight run at once, and each syscall takes a few milliseconds. */
const concurrentOptions = (): Partial<LocalBackendOptions> => ({
  concurrency: 8,
  inject: { syscallLatencyMs: () => 1 + Math.random() * 3 },
});
const units = async (): Promise<Record<string, number>> => {
  const rows = await backend.query<{ name: string; units: number }[]>("faults:counters");
  return Object.fromEntries(rows.map((row) => [row.name, row.units]));
};
const countFulfilled = async (calls: Promise<unknown>[]) => {
  const results = await Promise.allSettled(calls);
  return results.filter((result) => result.status === "fulfilled").length;
};

afterEach(() => backend.close());

test("overlapping mutations conflict, and the counters still add up", async () => {
  await open(concurrentOptions());
  const names = ["p", "q", "r"];
  const done = { p: 0, q: 0, r: 0 } as Record<string, number>;
  await Promise.all(
    Array.from({ length: 60 }, async (_, i) => {
      const name = names[i % 3]!;
      const isDone = await backend.mutation("faults:increment", { name }).then(
        () => true,
        (error: RequestError) => error.code !== "OptimisticConcurrencyControlFailure",
      );
      if (isDone) done[name]!++;
    }),
  );
  expect(await units()).toEqual(done);
  expect(backend.engine.counts.conflicts).toBeGreaterThan(0);
});

test("two withdrawals that together exceed the balance cannot both succeed", async () => {
  await open(concurrentOptions());
  await backend.mutation("faults:setCounter", { name: "p", units: 60 });
  await backend.mutation("faults:setCounter", { name: "q", units: 60 });
  const answers = await Promise.all(
    ["p", "q", "p", "q"].map((from) => backend.mutation("faults:withdraw", { from, units: 100 })),
  );
  expect(answers.filter((answer) => answer === true)).toHaveLength(1);
});

test("a query that runs during transfers sees one snapshot", async () => {
  await open(concurrentOptions());
  const names = ["p", "q", "r", "s"];
  for (const name of names) await backend.mutation("faults:setCounter", { name, units: 100 });
  // Attach the rejection handlers now, because a transfer may run out of retries before the sums return.
  const moved = countFulfilled(
    Array.from({ length: 40 }, (_, i) =>
      backend.mutation("faults:move", { from: names[i % 4]!, to: names[(i * 3 + 1) % 4]! }),
    ),
  );
  const sums = Array.from({ length: 20 }, () => backend.query("faults:sumSlowly", { names }));
  expect(new Set(await Promise.all(sums))).toEqual(new Set([400]));
  expect(await moved).toBeGreaterThan(0);
  expect(await backend.query("faults:sumSlowly", { names })).toBe(400);
});

test.each([
  [true, 1, 0],
  [false, 2, 1],
])(
  "with useStaleSnapshot %s, a read beside a write sees %i after %i conflicts",
  async (useStaleSnapshot, seen, conflicts) => {
    await open({ concurrency: 2, inject: { syscallLatencyMs: () => 1 } });
    const increment = () => backend.mutation("faults:increment", { name: "p" });
    await increment();
    const [reads] = await Promise.all([
      backend.mutation("faults:noteCounters", { useStaleSnapshot }),
      increment(),
    ]);
    expect([reads, backend.engine.counts.conflicts]).toEqual([[seen, seen], conflicts]);
  },
);

test("mutations that run one at a time never conflict", async () => {
  await open({});
  await Promise.all(Array.from({ length: 100 }, () => backend.mutation("faults:increment", { name: "p" })));
  expect(await units()).toEqual({ p: 100 });
  expect(backend.engine.counts.conflicts).toBe(0);
});

test("a mutation that always conflicts fails with 503 after four retries", async () => {
  let isOn = false;
  let runs = 0;
  await open({ inject: { conflict: () => isOn && ++runs > 0 } });
  await backend.engine.settled();
  isOn = true;
  await expect(backend.mutation("faults:increment", { name: "p" })).rejects.toMatchObject({
    status: 503,
    code: "OptimisticConcurrencyControlFailure",
    message:
      'Documents read from or written to the "counters" table changed while this mutation was being run and on ' +
      "every subsequent retry. See https://docs.convex.dev/error#1",
  });
  expect(runs).toBe(5);
});

test("scheduling from an action is retried until the conflicts stop", async () => {
  let lost = 0;
  await open({ inject: { conflict: () => lost > 0 && lost-- > 0 } });
  await backend.engine.settled();
  lost = 5;
  await backend.action("faults:incrementLater", { name: "p" });
  await backend.advanceMs(1_000);
  expect(await units()).toEqual({ p: 1 });
});

test("database latency does not count toward a function's time limit", async () => {
  await open({ inject: { syscallLatencyMs: () => 60 } });
  const names = Array.from({ length: 20 }, () => "p");
  await backend.mutation("faults:setCounter", { name: "p", units: 1 });
  expect(await backend.query("faults:sumSlowly", { names })).toBe(20);
});

test("a failed nested mutation leaves no writes, not even a write that it did not await", async () => {
  await open({ inject: { syscallLatencyMs: () => 2 } });
  await backend.mutation("faults:lateWriteOfNested");
  expect(await backend.query("faults:notes")).toEqual(["parent"]);
});

test("a transaction interrupted by system sleep is retried, and writes with the time of the retry", async () => {
  let sleeps = 1;
  await open({
    inject: {
      beforeWrite: () => {
        if (sleeps-- > 0) backend.clock.advanceMs(3_600_000);
      },
    },
  });
  const startMs = backend.nowMs();
  await backend.mutation("faults:setCounter", { name: "p", units: 1 });
  const [row] = await backend.readAll("counters");
  expect(row!._creationTime).toBeGreaterThanOrEqual(startMs + 3_600_000);
  expect(backend.engine.counts.conflicts).toBe(1);
});

test.each(["asc", "desc"] as const)(
  "a read-only mutation pages through its snapshot in %s order, despite concurrent commits",
  async (order) => {
    await open({ concurrency: 2 });
    await backend.mutation("faults:setCounter", { name: "a", units: 1 });
    const { executor, catalog } = backend.engine.runtime;
    const table = catalog.find("counters")!;
    const source = indexSource(
      table,
      table.indexes.find(({ name }) => name === "by_name")!,
    );
    const random = seededRandom(1);
    const below = (count: number) => Math.floor(random() * count);
    const fields = () => ({ name: "abcdefgh"[below(8)]!, units: below(1000) });
    const allRows = (tx: Transaction) => tx.page(source, "", null, order, 1000).rows;
    const change = async (tx: Transaction) => {
      for (const [key, row] of allRows(tx).filter(() => below(3) === 0))
        tx.update(
          table,
          source.internalIdOf(key),
          row,
          below(3) === 0 ? null : { ...row.value, ...fields() },
        );
      for (let count = below(4); count > 0; count--) tx.insert(table, fields());
    };
    const read = async (tx: Transaction) => {
      const expected = allRows(tx).map(([, row]) => row.value);
      const limit = 1 + below(4);
      const rows: Row[] = [];
      let cursor: string | null = null;
      do {
        await executor.mutation(change);
        const page: RowPage =
          order === "asc"
            ? tx.page(source, cursor ?? "", null, order, limit)
            : tx.page(source, "", cursor, order, limit);
        expect(page.rows.length).toBeLessThanOrEqual(limit);
        rows.push(...page.rows);
        cursor = page.next;
      } while (cursor !== null);
      expect(rows.map(([, row]) => row.value)).toEqual(expected);
      expect(rows.map(([key]) => tx.get(table, source.internalIdOf(key))?.value)).toEqual(expected);
    };
    for (let round = 0; round < 40; round++) await executor.mutation(read, 0);
  },
);

test("a long query lets waiting mutations run, and still sees one snapshot", async () => {
  // Each read of this clock advances it by a millisecond.
  let elapsedMs = 0;
  await open({ host: { ...systemHost, elapsedMs: () => elapsedMs++ } });
  await backend.mutation("faults:setCounter", { name: "p", units: 1 });
  const { counts, runtime } = backend.engine;
  const queriesAtCommit: number[] = [];
  await backend.engine.settled();
  runtime.listeners.add({
    committed: () => void queriesAtCommit.push(counts.queries),
    reloaded: () => undefined,
  });
  const { queries } = counts;
  const [sum] = await Promise.all([
    backend.query("faults:sumSlowly", { names: Array.from({ length: 20 }, () => "p") }),
    ...[1, 2].map(() => backend.mutation("faults:increment", { name: "p" })),
  ]);
  expect([sum, queriesAtCommit, counts.conflicts]).toEqual([20, [queries, queries], 0]);
  expect(await units()).toEqual({ p: 3 });
});

test("a query that throws while yielding keeps its slot until the waiting mutations have run", async () => {
  await open({});
  const { executor } = backend.engine.runtime;
  const steps: string[] = [];
  let paused: Promise<unknown> | undefined;
  const query = executor.slicedQuery(async () => {
    void executor.yieldSlot();
    throw new Error("failed");
  });
  const mutation = executor.mutation(async () => {
    paused = executor.exclusive(() => steps.push("exclusive"));
    await new Promise((resolve) => setTimeout(resolve, 10));
    steps.push("mutation");
  });
  await expect(query).rejects.toThrow("failed");
  expect(steps[0]).toBe("mutation");
  await Promise.all([mutation, paused]);
  expect(steps).toEqual(["mutation", "exclusive"]);
});
