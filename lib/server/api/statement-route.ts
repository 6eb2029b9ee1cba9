import { z } from "zod";
import { STANDINGS } from "../../ledger/standing.ts";
import { type Cell, csvRow } from "../../shared/csv.ts";
import { askWithLimit } from "../backend/admission.ts";
import { convexApi } from "../backend/convex-functions.ts";
import { usage } from "./answer-schemas.ts";
import { jsonResponse } from "./answers.ts";
import { CSV_TYPE, downloadHeaders } from "./download.ts";
import { wantedFormat } from "./entry-export.ts";
import { entriesQuery } from "./request-schemas.ts";
import { type Route, route } from "./route.ts";

const money = z
  .string()
  .nullable()
  .describe("An exact decimal in the main unit of the currency; null if unknown");
const amounts = { currency: z.string().nullable(), amount: money, projectedAmount: money };

const line = z.object({
  feature: z.string(),
  name: z.string(),
  plan: z.string().nullable(),
  agreementId: z.string().nullable(),
  units: z.number().int().describe("Billable units: the meter's total, including corrections"),
  includedUnits: z.number().int().describe("Further usage that the plan included"),
  prepaidUnits: z.number().int().describe("Further usage that grants paid for"),
  correctionUnits: z.number().int().describe("Written off or carried over by an operator"),
  projectedUnits: z.number().int().describe("Expected at the end of the cycle"),
  unitPrice: money,
  correctionAmount: money,
  ...amounts,
  reconciliation: z.enum(STANDINGS),
  providerUnits: z.number().int().nullable().describe("The provider's meter at its last check"),
});

const statement = z.object({
  cycle: usage.shape.cycle,
  isOpen: z.boolean(),
  isEstimate: z
    .literal(true)
    .describe("Excludes subscription fees, discounts, taxes and the provider's rounding"),
  ...amounts,
  lines: z.array(line).describe("One per feature and agreement"),
});

const decimal = (amount: string | null): Cell => (amount === null ? null : { decimal: amount });

/** The names and order of the columns are part of the API. */
const COLUMNS: Readonly<Record<string, (row: z.output<typeof line>) => Cell>> = {
  feature: (row) => row.feature,
  plan: (row) => row.plan,
  units: (row) => row.units,
  correctionUnits: (row) => row.correctionUnits,
  currency: (row) => row.currency,
  unitPrice: (row) => decimal(row.unitPrice),
  estimatedAmount: (row) => decimal(row.amount),
  correctionAmount: (row) => decimal(row.correctionAmount),
  projectedUnits: (row) => row.projectedUnits,
  projectedAmount: (row) => decimal(row.projectedAmount),
  reconciliation: (row) => row.reconciliation,
  providerUnits: (row) => row.providerUnits,
  includedUnits: (row) => row.includedUnits,
  prepaidUnits: (row) => row.prepaidUnits,
};

export const statementRoute: Route = route({
  method: "GET",
  path: "/usage/statement",
  operationId: "getStatement",
  summary: "Estimate the usage charges of a cycle",
  tag: "Usage",
  auth: "account",
  acceptsSession: true,
  scope: "usage:read",
  query: entriesQuery.pick({ cycle: true }).extend({
    format: z.enum(["json", "csv"]).optional().describe("Defaults to the Accept header, else JSON"),
  }),
  answers: {
    200: { description: "The statement", schema: statement, texts: { "text/csv": "One row per line" } },
  },
  async handle({ query, headers, backend, deps }) {
    const read = () =>
      backend.query(convexApi.usage.statement, { cycle: query.cycle, afterMs: deps.nowMs() });
    // The provider's prices arrive with its limits, which may not have been read since a plan change.
    const found = await askWithLimit(
      read,
      ({ isOpen, lines }) =>
        isOpen && lines.some((row) => row.unitPrice === null && row.reconciliation !== "kept_here"),
      () => backend.action(convexApi.limits.refreshForUsage, {}),
      deps,
    );
    if ((query.format ?? wantedFormat(headers.get("accept"))) !== "csv") return jsonResponse(found);
    const rows = found.lines.map((row) => [
      found.cycle.name,
      ...Object.values(COLUMNS).map((cellOf) => cellOf(row)),
    ]);
    const text = [["cycle", ...Object.keys(COLUMNS)], ...rows].map(csvRow).join("");
    return { status: 200, headers: downloadHeaders(CSV_TYPE, `statement-${found.cycle.name}.csv`), text };
  },
});
