import { z } from "zod";
import { REASON_LENGTH_MAX } from "../../../rules/statements/adjustments.ts";
import {
  CUSTOMER_CSV_HEADER,
  customerStatementCsvRows,
  LIST_CSV_HEADER,
  listedStatementCsvRows,
  statementCsv,
} from "../../../rules/statements/csv.ts";
import { KEY_LENGTH_MAX } from "../../../rules/gate/request.ts";
import { METER_SYNC_STATES } from "../../../rules/metering/standing.ts";
import { INVOICING_STATUSES, UNCHECKED_REASONS } from "../../../providers/stripe/invoices.ts";
import { queryWithLimit } from "../../backend/admission.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import type { PlainRequest } from "../../http/messages.ts";
import { cycleDifferenceSchemas, usage } from "../response-schemas.ts";
import { displaySchema } from "../catalog/feature-routes.ts";
import { jsonResponse } from "../responses.ts";
import { CSV_TYPE, downloadHeaders, streamPages } from "../download.ts";
import { wantedFormat } from "./entry-export.ts";
import { entriesQuery, pageQuery, text as textField } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";
import { validate } from "../validate.ts";

const money = z
  .string()
  .nullable()
  .describe("An exact decimal in the main unit of the currency; null if unknown");
const amounts = { currency: z.string().nullable(), amount: money, projectedAmount: money };

const line = z.object({
  feature: z.string(),
  name: z.string(),
  display: displaySchema,
  plan: z.string().nullable(),
  agreementId: z.string().nullable(),
  units: z.number().int().describe("Billable units: the meter's total, including corrections"),
  includedUnits: z.number().int().describe("Further usage that the plan included"),
  prepaidUnits: z.number().int().describe("Further usage that grants paid for"),
  correctionUnits: z.number().int().describe("Written off or carried over by an operator"),
  projectedUnits: z
    .number()
    .int()
    .describe("Expected at the end of the cycle, at the average rate so far and up to the limit"),
  unitPrice: money.describe("null if the price is unknown, or is in tiers or packages"),
  tiers: z
    .array(
      z.object({
        upTo: z.number().nullable(),
        units: z.number().int(),
        unitPrice: z.string(),
        amount: z.string(),
      }),
    )
    .optional()
    .describe("The tiers that the units fall into"),
  packages: z.object({ count: z.number().int(), perUnits: z.number().int(), price: z.string() }).optional(),
  total: money.describe("The amount, rounded to the currency's minor unit"),
  correctionAmount: money,
  ...amounts,
  reconciliation: z
    .enum(METER_SYNC_STATES)
    .describe(
      "proven or repaired: the provider's meter matches. confirmed: sent, but not checked yet. on_its_way: the provider does not have this total yet. kept_here: there is no provider. unmetered: there is no agreement, so it is not billed. empty: there is nothing to send. Any other value is a difference or a failure",
    ),
  providerUnits: z.number().int().nullable().describe("The provider's meter at its last check"),
});

const fee = z.object({
  plan: z.string(),
  seats: z.number().int().nullable().describe("null unless the fee is per seat"),
  fromMs: z.number(),
  untilMs: z.number(),
  currency: z.string(),
  monthlyAmount: z.string().describe("What the line adds to the fee of a full month"),
  amount: z.string().describe("Prorated, and rounded to the currency's minor unit"),
  interval: z.literal("year").optional().describe("Set if the line is a twelfth of a yearly fee in Stripe"),
  per: z.literal("year").optional().describe("Set if the line is a yearly fee, which pays until untilMs"),
  isAddOn: z.literal(true).optional().describe("Set if plan is the key of an add-on, and seats is its count"),
});

const adjustment = z.object({
  key: z.string(),
  cycle: z.string(),
  amount: z.string().describe('A decimal in the main unit of the currency. A credit is negative: "-17.40"'),
  currency: z.string(),
  reason: z.string(),
  collector: z
    .literal("stripe")
    .optional()
    .describe("Set if it goes on the subscriber's next Stripe invoice. Otherwise you collect it"),
  createdAtMs: z.number(),
});

const statement = z.object({
  cycle: usage.shape.cycle,
  isOpen: z.boolean(),
  isEstimate: z
    .literal(true)
    .describe("Excludes discounts, taxes and fees that only the billing provider knows"),
  ...amounts,
  isProjectionEarly: z
    .literal(true)
    .optional()
    .describe("A projection is based on less than three days, so the screens do not show it"),
  total: money.describe(
    "The sum of the fees, adjustments and rounded usage lines, which can be negative. amount covers only usage",
  ),
  fees: z.array(fee).describe("The plan's fee, and each rise of it within the cycle"),
  adjustments: z.array(adjustment).describe("Credits and charges that you added, oldest first"),
  lines: z.array(line).describe("One per feature, agreement and plan"),
  invoicing: z
    .object({
      status: z.enum(INVOICING_STATUSES),
      reason: z
        .enum(UNCHECKED_REASONS)
        .optional()
        .describe(
          "Why the status is not_checked. unknown_price: Holdfast cannot express a price. other_currency: an invoice is not in the subscription's currency. period_differs: a line covers several cycles, or time outside the Stripe link. discounted_proration: a usage line already includes a discount. unknown_line: a line names no price. credit_without_lines: a credit note does not say whether it is for usage. before_first_read: the cycle ended before Holdfast recorded the subscription's prices",
        ),
      expectedAmount: money.describe("The usage that Stripe should invoice, without fees"),
      invoicedAmount: money.describe(
        "The usage on final invoices, before discounts and taxes, less creditedAmount",
      ),
      creditedAmount: money.describe("The credit notes on that usage"),
      waivedAmount: z
        .string()
        .optional()
        .describe("A shortfall below Stripe's minimum payment, which was accepted without a review"),
      checkedAtMs: z.number().nullable(),
    })
    .optional()
    .describe("How the usage compares with Stripe's invoices. Absent if no subscription bills the cycle"),
  cycleDifferences: z
    .array(z.object({ feature: z.string(), ...cycleDifferenceSchemas }))
    .describe(
      "Features whose usage here differs from the usage summary, because jobs ran across a cycle's end",
    ),
});

export const customerStatement = statement.extend({
  accountId: z.string(),
  externalId: z.string().nullable().describe("Your id for the customer. null after deletion"),
  name: z.string().describe("The customer's name today"),
  email: z.string().nullable(),
  deletedAtMs: z.number().nullable(),
});

/** The page size of an export, which is the largest allowed. */
const EXPORT_PAGE = 100;

const statementQuery = entriesQuery.pick({ cycle: true }).extend({
  format: z.enum(["json", "csv"]).optional().describe("Defaults to the Accept header, else JSON"),
});
const texts = {
  "text/csv":
    "One row per usage line, fee and adjustment. The reason column also marks a yearly fee. decimals is the feature's display.decimals: units and unitPrice are not scaled by it",
};

function wantsCsv({ format }: z.output<typeof statementQuery>, headers: PlainRequest["headers"]): boolean {
  return (format ?? wantedFormat(headers.get("accept"))) === "csv";
}

/**
 * Builds the route for an account's own statement. `showsInvoicing` decides per request whether to include invoiced
 * amounts. The hosted usage page shows them only if its link allows billing.
 */
export const callerStatementRoute = (
  showsInvoicing: (context: Parameters<Route["handle"]>[0]) => boolean,
): Route =>
  route({
    method: "GET",
    path: "/usage/statement",
    operationId: "getStatement",
    summary: "Retrieve the statement of a cycle",
    tag: "Usage",
    auth: "account",
    acceptsSession: true,
    scope: "usage:read",
    query: statementQuery,
    responses: { 200: { description: "The statement", schema: statement, texts } },
    async handle(context) {
      const { query, headers, backend, deps } = context;
      const read = () =>
        backend.query(convexApi.usage.statement, { cycle: query.cycle, afterMs: deps.nowMs() });
      // If a line has no amount, refresh the limits and read again. The billing provider's prices are fetched with its
      // limits, which may not have been read since a plan change.
      const found = await queryWithLimit(
        read,
        ({ isOpen, lines }) =>
          isOpen && lines.some((row) => row.amount === null && row.reconciliation !== "kept_here"),
        () => backend.action(convexApi.limits.refreshForUsage, {}),
        deps,
      );
      if (!wantsCsv(query, headers))
        return jsonResponse(showsInvoicing(context) ? found : { ...found, invoicing: undefined });
      const text = statementCsv(found);
      return { status: 200, headers: downloadHeaders(CSV_TYPE, `statement-${found.cycle.name}.csv`), text };
    },
  });

const accountStatement = route({
  method: "GET",
  path: "/accounts/{accountId}/statement",
  operationId: "getAccountStatement",
  summary: "Retrieve any account's statement, also after deletion",
  tag: "Usage",
  auth: "operator or service",
  query: statementQuery,
  responses: { 200: { description: "The statement", schema: customerStatement, texts } },
  async handle({ params: { accountId = "" }, query, headers, backend, deps }) {
    const found = await backend.inTurn(
      () =>
        backend.query(convexApi.statements.ofAccount, {
          accountId,
          cycle: query.cycle,
          afterMs: deps.nowMs(),
        }),
      accountId,
    );
    if (!wantsCsv(query, headers)) return jsonResponse(found);
    const text = CUSTOMER_CSV_HEADER + customerStatementCsvRows(found);
    return { status: 200, headers: downloadHeaders(CSV_TYPE, `statement-${found.cycle.name}.csv`), text };
  },
});

const allStatements = route({
  method: "GET",
  path: "/statements",
  operationId: "listStatements",
  summary: "List every customer's statement for a cycle",
  tag: "Usage",
  auth: "operator or service",
  query: statementQuery.extend(pageQuery.shape),
  responses: {
    200: {
      description: "A page of statements, which can be short and still have a cursor. CSV streams all pages",
      schema: z.object({ statements: z.array(customerStatement), cursor: z.string().nullable() }),
      texts,
    },
  },
  async handle({ query, headers, backend, deps }) {
    const { cycle } = query;
    const read = (cursor: string | null, limit: number, withCosts?: true) =>
      backend.query(convexApi.statements.list, { cycle, cursor, limit, withCosts, afterMs: deps.nowMs() });
    if (!wantsCsv(query, headers)) return jsonResponse(await read(query.cursor ?? null, query.limit));
    const readText = async (after: string | null) => {
      const { statements, cursor } = await read(after, EXPORT_PAGE, true);
      return { text: statements.map(listedStatementCsvRows).join(""), cursor };
    };
    const first = await readText(query.cursor ?? null);
    const body = streamPages({ ...first, text: LIST_CSV_HEADER + first.text }, readText, deps);
    return new Response(body, { headers: downloadHeaders(CSV_TYPE, `statements-${cycle ?? "current"}.csv`) });
  },
});

const savedAdjustment = z.object({
  adjustment,
  created: z.boolean(),
  warnings: z
    .array(z.object({ code: z.string(), message: z.string() }))
    .describe(
      "Effects that may be unintended. `not_sent_to_stripe`: Stripe invoices the customer or charges only its packs, and this adjustment will not reach an invoice. `total_negative`: after this credit, the statement's total is below 0",
    ),
});
const adjustmentParams = z.object({ accountId: z.string(), key: textField(KEY_LENGTH_MAX) });

const putAdjustment = route({
  method: "PUT",
  path: "/accounts/{accountId}/adjustments/{key}",
  operationId: "putAdjustment",
  summary: "Add a credit or a charge to a statement",
  tag: "Usage",
  auth: "operator or service",
  body: z.strictObject({
    cycle: entriesQuery.shape.cycle,
    amount: adjustment.shape.amount,
    currency: z.string().describe("The statement's currency"),
    reason: textField(REASON_LENGTH_MAX).describe("The customer sees it on the statement"),
  }),
  responses: {
    201: {
      description: "The adjustment was added. To reverse it, add the opposite amount with another key",
      schema: savedAdjustment,
    },
    200: {
      description: "This key already has the same adjustment. Nothing was added",
      schema: savedAdjustment,
    },
  },
  problems: ["not_found", "key_conflict", "customer_conflict"],
  repeatAdvice: "It is safe to retry with the same key.",
  async handle({ params, body, backend }) {
    const result = await backend.mutation(convexApi.statements.adjust, {
      ...body,
      ...validate(adjustmentParams, params),
    });
    return jsonResponse(result, result.created ? 201 : 200);
  },
});

export const statementRoutes: readonly Route[] = [
  callerStatementRoute(() => true),
  accountStatement,
  allStatements,
  putAdjustment,
];
