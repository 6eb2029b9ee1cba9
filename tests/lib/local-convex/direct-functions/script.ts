// Makes random database calls. The function generates them from a seed, because most invalid values cannot be sent as
// arguments.
/* oxlint-disable typescript/no-explicit-any -- the calls are invalid on purpose */
import { internalQueryGeneric, makeFunctionReference, mutationGeneric, queryGeneric } from "convex/server";
import { ConvexError, v } from "convex/values";
import { seededRandom } from "../../../../lib/local-convex/random.ts";
import { rowFields } from "./schema.ts";

class Point {
  rank = 1;
}

// oxfmt-ignore
const ODD = [
  undefined, null, NaN, -0, Infinity, 2n ** 63n, 5n, "\ud800", '{"$', true, [], [undefined], {}, { $x: 1 }, { "": 1 },
  new Map(), new Point(), Object.create(null), JSON.parse('{"__proto__":{"rank":1}}'), "x".repeat(1_100_000),
  Array.from({ length: 8_193 }, () => ({ n: 1 })),
];

/** Formats a value with the details that JSON would lose: types, undefined fields, prototypes and field order. */
function show(value: any): string {
  if (value instanceof ArrayBuffer) return `bytes ${new Uint8Array(value).join()}`;
  if (value instanceof Error)
    return `${value.name} ${value.message.slice(0, 300)} ${show((value as any).data)}`;
  if (typeof value !== "object" || value === null)
    return `${typeof value} ${Object.is(value, -0) ? "-0" : JSON.stringify(String(value).slice(0, 300))}`;
  const fields = Object.entries(value).map(([name, field]) => `${name}: ${show(field)}`);
  return `${Object.getPrototypeOf(value)?.constructor.name} {${fields.join(", ")}}`;
}

function damage(value: any): void {
  if (typeof value !== "object" || value === null) return;
  for (const name of Object.keys(value)) {
    damage(value[name]);
    value[name] = "changed";
  }
}

function draws(seed: number, ids: string[]) {
  const random = seededRandom(seed);
  const pick = (...options: any[]): any => options[random.nextUint32() % options.length];
  const rarely = (odd: () => any, usual: any): any => (random.next() < 0.04 ? odd() : usual);
  const mostly = (usual: any): any => rarely(() => pick(...ODD), usual);
  const id = (): any => mostly(pick(...ids.slice(-12)));
  const fields: Record<string, () => any> = {
    score: () => pick(0, 1, 2, 2.5, -1),
    group: () => pick("a", "a", null, null, 1, '"); throw 1; ("'),
    text: () => pick("", "März", "a\0b", "😀"),
    nested: () => pick(null, { rank: mostly(pick(1, 2)) }),
    items: () => [{ tag: pick("t", undefined), n: mostly(1) }, { n: 2 }],
    labels: () => ({ z: mostly("1"), [pick("a b", "10", "_x", "é", "b")]: pick([1], "2", undefined) }),
    other: id,
    big: () => pick(null, 7n, -7n),
    bytes: () => new Uint8Array([1, 2]).buffer,
    anything: () => ({ b: [1], a: mostly(null) }),
    Upper: () => true,
  };
  const value = (isWhole: boolean): any => {
    const result: any = {};
    for (const [position, [name, field]] of Object.entries(fields).entries())
      if (random.next() < (isWhole && position < 2 ? 1 : 0.6 / (position + 1)))
        result[name] = mostly(field());
    if (random.next() < 0.15) result[pick("text", "nested", "score", "unknown", "$x", "_id")] = undefined;
    return rarely(() => pick({ ...result, [pick("_id", "_creationTime", "extra")]: id() }, ...ODD), result);
  };
  const table = (): any =>
    rarely(
      () => pick("missing", "_scheduled_functions", 1),
      pick("rows", "rows", "rows", "shapes", "inherited"),
    );
  const range = (q: any): any =>
    pick(
      () => q,
      () => q.eq("group", mostly(fields["group"]!())),
      () => q.eq("group", "a")[pick("gt", "gte", "lt", "lte", "eq")]("score", mostly(1)),
      () =>
        q
          .eq("group", null)
          .gt("score", pick(0, -Infinity, Infinity))
          .lte("score", pick(2, Infinity)),
      () =>
        rarely(
          () =>
            pick(
              () => q.eq("score", 1),
              () => (q.eq("group", 1), q),
              () => undefined,
            )(),
          q,
        ),
    )();
  const query = (db: any): any => {
    const start = db.query(table());
    const source = pick(
      () => start,
      () => start.fullTableScan(),
      () =>
        start.withIndex(
          rarely(() => pick("missing", undefined), "by_group"),
          range,
        ),
      () => start.withIndex("by_group", range),
      () => start.withIndex("by_rank", (q: any) => q.eq("nested.rank", pick(1, undefined))),
      () => start.withIndex("by_id", (q: any) => q.gte("_id", id())),
    )();
    const ordered = pick(false, true) ? source.order(rarely(() => undefined, pick("asc", "desc"))) : source;
    return rarely(() => ordered.order("asc"), ordered);
  };
  let cursor: string | null = null;
  const finish = (q: any): any =>
    pick(
      () => q.first(),
      () => q.unique(),
      () => q.take(rarely(() => pick(-1, 0.5, undefined), pick(0, 1, 3))),
      () => q.collect(),
      () => q.order("asc").next(),
      () => q.filter((f: any) => f.gt(f.field("score"), 0)).take(2),
      async () => {
        for await (const row of q) return row;
        return null;
      },
      async () => {
        const page = await q.paginate({
          numItems: rarely(() => pick(0, -1, NaN), 2),
          cursor: pick(null, null, "x", cursor),
        });
        cursor = page.continueCursor;
        return page;
      },
    )();
  return { pick, rarely, id, value, table, query, finish };
}

async function run(ctx: any, { seed, ids }: { seed: number; ids: string[] }) {
  const db = { ...ctx.db };
  const { pick, rarely, id, value, table, query, finish } = draws(seed, ids);
  const write = async (call: (fields: any) => Promise<unknown>, fields: any) => {
    const writing = call(fields);
    if (!ODD.includes(fields))
      for (const name in fields) if (!ODD.includes(fields[name])) fields[name] = "changed";
    return await writing;
  };
  const insert = async () =>
    ids.push((await write((fields) => db.insert(table(), fields), value(true))) as string);
  const reads = [
    () => db.get(id()),
    () => db.get(table(), id()),
    () => db.normalizeId(table(), id()),
    () => finish(query(db)),
    () => finish(query(db)),
    async () => {
      const reused = query(db);
      return [await finish(reused), await finish(reused)];
    },
  ];
  const writes = [
    insert,
    insert,
    () => write((fields) => db.patch(id(), fields), value(false)),
    () => write((fields) => db.patch(id(), fields), value(false)),
    () => write((fields) => db.replace(id(), fields), value(true)),
    async (target = id()) =>
      db[pick("patch", "replace")](target, { ...(await db.get(target)), ...value(false) }),
    () => db.delete(id()),
    () => db.delete(table(), id()),
    () =>
      rarely(
        () => () => Promise.all([ctx.runMutation(SELF, { seed: seed * 7 + 1, ids }), db.get(id())]),
        () => null,
      )(),
  ];
  const trace = [show(await ctx.meta.getFunctionMetadata())];
  for (let step = 0; step < 10; step++) {
    try {
      const result = await pick(...reads, ...(db.insert ? writes : []))();
      trace.push(show(result));
      damage(result);
    } catch (error) {
      trace.push(`threw ${show(error)}`);
    }
  }
  const { documentsRead, bytesRead, bytesWritten, documentsWritten, databaseQueries } =
    await ctx.meta.getTransactionMetrics();
  trace.push(
    show([documentsRead, bytesRead, bytesWritten, documentsWritten, databaseQueries].map(({ used }) => used)),
  );
  if (pick(true, false, false, false, false)) throw new ConvexError({ trace, big: 1n });
  return { trace, ids };
}

const SELF = makeFunctionReference<"mutation">("script:write");

export const write = mutationGeneric((ctx, args: any) => run(ctx, args));
export const read = internalQueryGeneric(async (ctx, args: any) => (await run(ctx, args)).trace);
const unbounded = (db: any): any =>
  db
    .query("rows")
    .withIndex("by_group", (q: any) => q.eq("group", "a").gt("score", -Infinity).lt("score", Infinity));
export const isDirect = queryGeneric((ctx) => unbounded(ctx.db).constructor.name.startsWith("Direct"));
export const countUnbounded = queryGeneric(async (ctx) => (await unbounded(ctx.db).collect()).length);

export const returns = queryGeneric({
  returns: v.union(v.object(rowFields), v.null()),
  handler(ctx, { seed, ids }: any) {
    const { rarely, value } = draws(seed, ids);
    return rarely(() => ctx.db.query("rows").order("asc"), value(true));
  },
});
