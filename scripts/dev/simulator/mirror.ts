/** A copy of the committed rows, kept outside the engine to compute what each commit changed. */
import { isDeepStrictEqual } from "node:util";
import type { Doc, TableNames } from "../../../convex/_generated/dataModel";
import type { Engine } from "../../../lib/local-convex/engine.ts";
import type { WrittenKeys } from "../../../lib/local-convex/read-set.ts";

/** A stored row. Each check declares the fields that it reads. */
export type Row = Readonly<Record<string, unknown>> & { readonly _id: string };

export interface MirroredRowChange {
  readonly table: string;
  readonly id: string;
  readonly before: Row | null;
  readonly after: Row | null;
}

/** The rows in archive files, by id. */
export type ArchivedRows = Map<string, { readonly table: string; readonly row: Row }>;

const PAGE_ROWS = 1_000;

export class DatabaseMirror {
  private readonly tables = new Map<string, Map<string, Row>>();
  private readonly filed: ArchivedRows;

  /**
   * A deleted row stays in the mirror if it is in an archive file, so every check covers archived and live rows
   * together.
   */
  constructor(filed: ArchivedRows = new Map()) {
    this.filed = filed;
  }

  rows(table: string): ReadonlyMap<string, Row> {
    return this.table(table);
  }

  /** Lists a table's rows with the schema's types. A bigint field keeps its JSON form. */
  docs<Table extends TableNames>(table: Table): Doc<Table>[] {
    return [...this.rows(table).values()] as unknown as Doc<Table>[];
  }

  /** Copies a commit's writes into the mirror, and returns them as changes. */
  follow({ runtime }: Engine, written: WrittenKeys): MirroredRowChange[] {
    const changes: MirroredRowChange[] = [];
    for (const [space, keys] of written) {
      const table = space < 0 ? runtime.catalog.findByNumber(-space) : null;
      if (table === null) continue;
      for (const key of new Set(keys)) {
        const text = runtime.storage.getDocument(table.number, key)?.json ?? null;
        const after = text === null ? null : (JSON.parse(text) as Row);
        const id = after?._id ?? this.idOf(table.name, key);
        if (id !== null) this.note(changes, table.name, id, after, key);
      }
    }
    return changes;
  }

  /**
   * Reads every row of a newly opened engine, and returns the differences. A row lost in a crash appears as a change
   * too.
   */
  readAll({ runtime }: Engine): MirroredRowChange[] {
    const changes: MirroredRowChange[] = [];
    for (const number of runtime.catalog.tableNumbers) {
      const { name } = runtime.catalog.findByNumber(number)!;
      const gone = new Set(this.table(name).keys());
      for (let from: string | null = ""; from !== null;) {
        const batch = runtime.storage.scanDocuments(number, from, null, "asc", PAGE_ROWS);
        for (const [key, { json: text }] of batch) {
          const row = JSON.parse(text) as Row;
          gone.delete(row._id);
          this.note(changes, name, row._id, row, key);
        }
        from = batch.length < PAGE_ROWS ? null : `${batch.at(-1)![0]}\0`;
      }
      for (const id of gone) this.note(changes, name, id, null, null);
    }
    for (const [id, { table, row }] of this.filed)
      if (!this.table(table).has(id)) this.note(changes, table, id, row, null);
    return changes;
  }

  private readonly ids = new Map<string, string>();

  private idOf(table: string, key: string): string | null {
    return this.ids.get(`${table} ${key}`) ?? null;
  }

  private note(
    changes: MirroredRowChange[],
    table: string,
    id: string,
    after: Row | null,
    key: string | null,
  ): void {
    const rows = this.table(table);
    const before = rows.get(id) ?? null;
    if (after === null && isDeepStrictEqual(before, this.filed.get(id)?.row)) return;
    if (after === null) rows.delete(id);
    else {
      rows.set(id, after);
      if (key !== null) this.ids.set(`${table} ${key}`, id);
    }
    if (JSON.stringify(before) !== JSON.stringify(after)) changes.push({ table, id, before, after });
  }

  private table(name: string): Map<string, Row> {
    let rows = this.tables.get(name);
    if (rows === undefined) this.tables.set(name, (rows = new Map()));
    return rows;
  }
}
