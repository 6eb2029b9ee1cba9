// Convex's snapshot format: a ZIP with the table numbers in _tables, and a folder of JSON lines for each table.
import { Readable, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ZipFile } from "yazl";
import { Catalog, type TableInfo } from "../../lib/local-convex/catalog.ts";
import { JOBS_TABLE, jobsTable } from "../../lib/local-convex/scheduled-jobs.ts";
import type { Storage } from "../../lib/local-convex/storage.ts";
import type { JsonObject, JsonValue } from "../../lib/local-convex/values/json.ts";
import type { FieldJson, ValidatorJson } from "../../lib/local-convex/values/validator.ts";

/** Small, because a document can have 1 MiB. */
const PAGE_ROWS = 50;

/** A cached credential, and runs whose scheduled steps stay behind. */
const EXPORTED_EMPTY: ReadonlySet<string> = new Set(["providerTokens", "operationRuns"]);

/**
 * Scheduled functions are not imported. These can be dropped: a cron finds their work in the tables again, or they
 * belong to a demo. Any other one blocks the export.
 */
const DROPPABLE =
  /^(?:(?:alerts|audit|billing\/stripeEvents|drift|model\/subscriptions\/catchUp|engineRoomSteps|inboxWorker|labPurge|labSteps|limits|ops|reconciler|reporter|retention|runner|statements|sweeper|wake):\w+|reminders:(?:deliver|run)|usage:checkpoint)$/;

/** The pending functions that nothing would schedule again after an import. */
export function unfinishedWork(storage: Storage): string[] {
  const names = new Set<string>();
  for (const page of pagesOf(storage, jobsTable(new Catalog(storage)))) {
    for (const { name, state } of page as { name: string; state: { kind: string } }[]) {
      if (state.kind === "pending" || state.kind === "inProgress") names.add(name.replace(".js:", ":"));
    }
  }
  return [...names].filter((name) => !DROPPABLE.test(name));
}

/** Streams all user tables, empty ones too. Returns the number of documents in each. */
export async function writeSnapshot(storage: Storage, output: Writable): Promise<Map<string, number>> {
  const catalog = new Catalog(storage);
  const tables = [...catalog.tableNumbers]
    .flatMap((number) => catalog.findByNumber(number) ?? [])
    .filter(({ isSystem }) => !isSystem);
  const counts = new Map(tables.map(({ name }) => [name, 0]));
  function* linesOf(table: TableInfo): Generator<Buffer> {
    if (EXPORTED_EMPTY.has(table.name)) return;
    const references = schedulerReferences(table);
    for (const page of pagesOf(storage, table)) {
      for (const [name, { optional }] of references) {
        for (const document of page) {
          if (optional) delete document[name];
          else document[name] = null;
        }
      }
      counts.set(table.name, counts.get(table.name)! + page.length);
      yield Buffer.from(page.map((document) => `${snapshotJson(document)}\n`).join(""));
    }
  }

  const zip = new ZipFile();
  const fail = (error: Error): void => void output.destroy(error);
  zip.on("error", fail);
  const numbers = tables.map(({ name, number }) => `${JSON.stringify({ name, id: number })}\n`);
  zip.addBuffer(Buffer.from(numbers.join("")), "_tables/documents.jsonl");
  for (const table of tables) {
    zip.addBuffer(Buffer.from('"uniform"\n'), `${table.name}/generated_schema.jsonl`);
    const lines = Readable.from(linesOf(table), { objectMode: false }).on("error", fail);
    zip.addReadStream(lines, `${table.name}/documents.jsonl`);
  }
  zip.end();
  await pipeline(zip.outputStream, output);
  return counts;
}

/** In a snapshot `5` is an int64 and `5.0` a float64. Stored int64 and bytes keep their wire encoding, which is accepted. */
export function snapshotJson(value: JsonValue): string {
  if (typeof value === "number") return /[.e]/.test(String(value)) ? String(value) : `${value}.0`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(snapshotJson).join(",")}]`;
  return `{${Object.entries(value)
    .map(([name, field]) => `${JSON.stringify(name)}:${snapshotJson(field)}`)
    .join(",")}}`;
}

/** The scheduler's table has another number on Convex, so ids of its rows would fail the schema. */
function schedulerReferences({ rules }: TableInfo): [string, FieldJson][] {
  const validator = JSON.parse(rules ?? "null") as ValidatorJson | null;
  if (validator?.type !== "object") return [];
  const refers = (type: ValidatorJson): boolean =>
    type.type === "union" ? type.value.some(refers) : type.type === "id" && type.tableName === JOBS_TABLE;
  return Object.entries(validator.value).filter(([, { fieldType }]) => refers(fieldType));
}

function* pagesOf(storage: Storage, table: TableInfo): Generator<JsonObject[]> {
  for (let from = ""; ;) {
    const rows = storage.scanDocuments(table.number, from, null, "asc", PAGE_ROWS);
    const last = rows.at(-1);
    if (last === undefined) return;
    yield rows.map(([, { value }]) => value);
    from = `${last[0]}\0`;
  }
}
