import type { z } from "zod";
import type { entry as entrySchema } from "./entry-schemas.ts";
import { csvRow } from "../../shared/csv.ts";

type Entry = z.output<typeof entrySchema>;

/** The columns of an export. Their order and names are part of the API. */
const COLUMNS: readonly (readonly [name: string, cell: (entry: Entry) => string | number])[] = [
  ["id", ({ id }) => id],
  ["at", ({ atMs }) => new Date(atMs).toISOString()],
  ["feature", ({ feature }) => feature],
  ["cycle", ({ cycle }) => cycle],
  ["agreement", ({ agreementId }) => agreementId ?? ""],
  ["units", ({ units }) => units],
  ["kind", ({ origin }) => origin.kind],
  ["code", ({ origin }) => (origin.kind === "click" ? origin.code : "")],
  ["class", ({ origin }) => (origin.kind === "click" ? origin.class : "")],
  ["rule", ({ origin }) => (origin.kind === "click" ? origin.rule : "")],
  ["referrer", ({ origin }) => (origin.kind === "click" ? (origin.referrer ?? "") : "")],
  ["agent", ({ origin }) => (origin.kind === "click" ? (origin.agent ?? "") : "")],
  ["job", ({ origin }) => (origin.kind === "job" ? origin.jobKey : "")],
  ["corrects", ({ origin }) => ("correctsEntryId" in origin ? origin.correctsEntryId : "")],
  ["review", ({ origin }) => ("reviewId" in origin ? origin.reviewId : "")],
  ["key", ({ key, origin }) => (origin.kind === "event" ? origin.eventKey : key)],
  ["includedUnits", ({ includedUnits = 0 }) => includedUnits],
  ["prepaidUnits", ({ prepaidUnits = 0 }) => prepaidUnits],
];

export const CSV_HEADER = csvRow(COLUMNS.map(([name]) => name));

export function csvLine(entry: Entry): string {
  return csvRow(COLUMNS.map(([, cellOf]) => cellOf(entry)));
}
