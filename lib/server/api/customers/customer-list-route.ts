import { z } from "zod";
import { customerCsvRows, CUSTOMERS_CSV_HEADER } from "../../../rules/dashboard/customer-csv.ts";
import { CUSTOMER_FILTERS, STAGES } from "../../../rules/dashboard/customer-filters.ts";
import { STATUSES } from "../../../rules/dashboard/limit-status.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { withCapsInApiFormat } from "../catalog/pricing-schemas.ts";
import { CSV_TYPE, downloadHeaders, streamPages, type TextPage } from "../download.ts";
import { pageQuery } from "../request-schemas.ts";
import { jsonResponse } from "../responses.ts";
import { type Route, route } from "../route.ts";
import { customerSchema } from "./customer-routes.ts";

const EXPORT_PAGE = 500;

const listQuery = pageQuery.extend({
  query: z
    .string()
    .max(256)
    .optional()
    .describe(
      "Lists customers whose name, email or external id starts with this text, ignoring case. A whole Stripe id finds its customer",
    ),
  only: z
    .enum(CUSTOMER_FILTERS)
    .optional()
    .describe(
      "trial and canceled match the stage, and canceled includes a scheduled end. overdue includes stopped. blocked: stopped, paused, at_limit or over_limit. running_out: near_limit or near_included. near: near_limit. no_subscription lists the customers on a paid plan whose collector is the seller. uninvoiced leaves out those with isContract, and is empty unless you sell a plan through Stripe",
    ),
  plan: z.string().min(1).max(256).optional().describe("Lists the customers of the plan with this key"),
  version: z.coerce
    .number()
    .int()
    .min(1)
    .optional()
    .describe("Lists the subscribers that have this version of plan"),
  format: z.enum(["json", "csv"]).optional().describe("Defaults to JSON"),
});

const listedCustomer = customerSchema.extend({
  status: z
    .enum(STATUSES)
    .nullable()
    .describe(
      "The most urgent that applies, as of the dashboard's last update. null before the first one. stopped: a debt has stopped its credit. near_limit and near_included: 80% is used",
    ),
  stage: z
    .enum(STAGES)
    .optional()
    .describe("canceling: the end is scheduled. canceled: it has ended, and no paid plan has followed"),
  planVersion: z.number().int().optional().describe("The version of the plan that a Stripe subscriber has"),
});

export const customerListRoute: Route = route({
  method: "GET",
  path: "/customers",
  operationId: "listCustomers",
  summary: "List customers",
  tag: "Customers",
  auth: "service",
  query: listQuery,
  responses: {
    200: {
      description:
        "A page of customers, which can be short and still have a cursor. They are ordered by external id, with query by the matching text, and with a filter newest first. CSV streams all pages",
      schema: z.object({ customers: z.array(listedCustomer), cursor: z.string().nullable() }),
      texts: { "text/csv": "The dashboard's export: one row per customer and currency of its charges" },
    },
  },
  async handle({ query: { format, ...query }, backend, deps }) {
    const args = { ...query, cursor: query.cursor ?? null, afterMs: deps.nowMs() };
    if (format !== "csv") {
      const page = await backend.query(convexApi.customers.list, args);
      return jsonResponse({ ...page, customers: page.customers.map(withCapsInApiFormat) });
    }
    const readText = async (cursor: string | null): Promise<TextPage> => {
      const page = await backend.query(convexApi.customers.listRows, { ...args, cursor, limit: EXPORT_PAGE });
      return { text: page.customers.map(customerCsvRows).join(""), cursor: page.cursor };
    };
    const first = await readText(args.cursor);
    const body = streamPages({ ...first, text: CUSTOMERS_CSV_HEADER + first.text }, readText, deps);
    return new Response(body, { headers: downloadHeaders(CSV_TYPE, "customers.csv") });
  },
});
