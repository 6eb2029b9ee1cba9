import Database from "better-sqlite3";
import { expect, test } from "vitest";

import { type Books, faultsOf, type MeterBooks, readBooks } from "../../scripts/soak/books.ts";

const ANSWERED = { jobs: 2, refused: 1, repeated: 0, clicks: 5, reminders: 1, failed: 0, faults: [] };
const METER = { name: "clicks 2026-10 a", ledger: 5, counters: 5, sent: 5, meter: 5, late: null };

function books(change: Partial<Books>, meter: Partial<MeterBooks> = {}): Books {
  const rest = { jobs: 2, clicks: 5, reminders: 1, held: 0, running: 0, marks: 0, reviews: [] };
  return { meters: [{ ...METER, ...meter }], ...rest, ...change };
}

test("books in which everything that was answered is there once, and all four numbers are one, are good", () => {
  expect(faultsOf(books({}), ANSWERED)).toEqual([]);
});

test.each<[string, Partial<Books>]>([
  ["jobs started: 1, expected 2", { jobs: 1 }],
  ["clicks redirected: 6, expected 5", { clicks: 6 }],
  ["reminders created: 0, expected 1", { reminders: 0 }],
  ["units still held: 100, expected 0", { held: 100 }],
  ["jobs still running: 1, expected 0", { running: 1 }],
  ["meters still unreported: 1, expected 0", { marks: 1 }],
])("%s", (fault, change) => {
  expect(faultsOf(books(change), ANSWERED)).toEqual([fault]);
});

test.each<[string, Partial<MeterBooks>]>([
  ["counters 6, ledger 5", { counters: 6 }],
  ["ledger 5, sent 4, meter 5", { sent: 4 }],
  ["ledger 5, sent 5, meter 7", { meter: 7 }],
])("%s", (fault, change) => {
  expect(faultsOf(books({}, change), ANSWERED)).toEqual([`clicks 2026-10 a: ${fault}`]);
});

const LATE = { ledgerUnits: 5, sentUnits: 3, lateUnits: 2, maybeSentUnits: null };

test("late usage that a person is told of is no fault, whether the last write arrived or not", () => {
  expect(faultsOf(books({}, { sent: 3, meter: 3, late: LATE }), ANSWERED)).toEqual([]);
  const maybe = { ...LATE, maybeSentUnits: 4 };
  expect(faultsOf(books({}, { sent: 3, meter: 4, late: maybe }), ANSWERED)).toEqual([]);
});

test.each<[string, Partial<MeterBooks>]>([
  ["ledger 5, sent 3, meter 7", { sent: 3, meter: 7 }],
  ["ledger 5, sent 2, meter 3", { sent: 2, meter: 3 }],
  ["counters 6, ledger 5", { sent: 3, meter: 3, counters: 6 }],
])("late usage excuses its own numbers and no others: %s", (fault, change) => {
  expect(faultsOf(books({}, { late: LATE, ...change }), ANSWERED)).toEqual([`clicks 2026-10 a: ${fault}`]);
});

test("books without a meter prove nothing", () => {
  expect(faultsOf(books({ meters: [] }), ANSWERED)).toEqual(["there is no meter to compare"]);
});

test.each([
  ["late_usage", "open", LATE],
  ["late_usage", "withdrawn", null],
  ["closed_cycle_drift", "open", null],
  ["repeated_failure", "open", null],
])("of a review %s that is %s the books take %j", (kind, status, late) => {
  const engine = new Database(":memory:");
  const emulator = new Database(":memory:");
  emulator.exec("CREATE TABLE meter_records (seq, agreement_id, feature_key, cycle_start_ms, total_after); ");
  const tables = new Map<string, string>();
  const fill = (table: string, row: object) => {
    engine.exec(`CREATE TABLE ${table} (value TEXT)`);
    engine.prepare(`INSERT INTO ${table} VALUES (?)`).run(JSON.stringify(row));
    tables.set(table, table);
  };
  fill("meters", { _id: "m1", agreementId: "a", feature: "clicks", cycle: "2026-10", cycleStartMs: 0 });
  fill("reviews", { kind, status, subject: "m1", detail: "", late: kind === "late_usage" ? LATE : null });
  expect(readBooks({ engine, emulator, tables }).meters).toMatchObject([{ late }]);
  engine.close();
  emulator.close();
});
