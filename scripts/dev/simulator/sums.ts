import type { MirroredRowChange, Row } from "./mirror.ts";
import { checkInvariant } from "./violation.ts";

/** A map of running totals by name, each starting at 0. */
export class SumsByKey {
  private readonly sums = new Map<string, number>();

  add(name: string, units: number): void {
    this.sums.set(name, this.of(name) + units);
  }

  of(name: string): number {
    return this.sums.get(name) ?? 0;
  }

  names(): IterableIterator<string> {
    return this.sums.keys();
  }
}

/** Checks a uniqueness constraint: no two rows of the table may have the same `nameOf` key. */
export class UniqueConstraint {
  private readonly ids = new Map<string, string>();
  private readonly table: string;
  private readonly nameOf: (row: Row) => string | null;

  constructor(table: string, nameOf: (row: Row) => string | null) {
    this.table = table;
    this.nameOf = nameOf;
  }

  apply({ table, id, before, after }: MirroredRowChange): void {
    if (table !== this.table) return;
    const [from, to] = [before, after].map((row) => (row === null ? null : this.nameOf(row)));
    if (from !== null && from !== undefined && this.ids.get(from) === id) this.ids.delete(from);
    if (to === null || to === undefined) return;
    const known = this.ids.get(to);
    checkInvariant(
      known === undefined || known === id,
      `rows of ${table} are unique`,
      () => `duplicate ${to}: ${known} and ${id}`,
    );
    this.ids.set(to, id);
  }

  idOf(name: string): string | undefined {
    return this.ids.get(name);
  }
}

/** Returns a function that builds a row's key from these fields. */
export function keyByFields(...fields: string[]): (row: Row) => string {
  return (row) => fields.map((field) => String(row[field])).join("|");
}
