import { z } from "zod";
import { DISPLAY_DECIMALS_MAX, FEATURE_KINDS } from "../../../rules/billing/features.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import { NAME_LENGTH_MAX, text } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";

const { catalog } = convexApi;

const name = text(NAME_LENGTH_MAX);
const displayFields = {
  decimals: z
    .number()
    .int()
    .min(0)
    .max(DISPLAY_DECIMALS_MAX)
    .describe("With 3, 1,500 units are shown as 1.5"),
  currency: z.string().optional().describe("An ISO 4217 code, such as USD. Shows the amount as money"),
};
export const displaySchema = z
  .object(displayFields)
  .optional()
  .describe("How to show the feature's units to people. Every amount in the API is in whole units");
const feature = z.object({
  key: z.string(),
  name: z.string(),
  kind: z.literal("quantity").optional().describe("Absent on a metered feature"),
  display: displaySchema,
  stripeEventName: z.string().optional(),
});
export const featureBody = z
  .strictObject({
    name: name
      .optional()
      .describe("Required unless you send another field. With kind, a new feature's defaults to its key"),
    kind: z
      .enum(FEATURE_KINDS)
      .optional()
      .describe(
        "A quantity counts items, never resets and is not billed. Defaults to metered, and cannot change later",
      ),
    display: z
      .strictObject(displayFields)
      .nullable()
      .optional()
      .describe(
        "How customers read the units of a metered feature other than clicks. It changes no amount. null removes it; omit it to keep it",
      ),
    stripeEventName: z
      .string()
      .regex(/^[!-~]{1,100}$/, "Must have 1 to 100 ASCII characters and no spaces")
      .nullable()
      .optional()
      .describe(
        "The event name of the Stripe meter that receives billable usage. null removes it; omit it to keep it",
      ),
  })
  .refine((body) => Object.values(body).some((value) => value !== undefined), {
    path: ["name"],
    message: "name is required",
  });

export const featureRoutes: readonly Route[] = [
  route({
    method: "PUT",
    path: "/features/{key}",
    operationId: "putFeature",
    summary: "Create or update a feature",
    tag: "Features and plans",
    auth: "operator",
    body: featureBody,
    responses: { 200: { description: "The feature", schema: z.object({ feature }) } },
    handle: async ({ params, body, backend }) =>
      jsonResponse(await backend.mutation(catalog.putFeature, { key: params.key ?? "", ...body })),
  }),
  route({
    method: "DELETE",
    path: "/features/{key}",
    operationId: "deleteFeature",
    summary: "Delete an unused feature",
    tag: "Features and plans",
    auth: "operator",
    responses: {
      200: {
        description: "The feature was deleted, and its key is free for a feature of either kind",
        schema: z.object({ key: z.string(), removed: z.literal(true) }),
      },
    },
    problems: ["not_found", "feature_in_use"],
    async handle({ params: { key = "" }, backend }) {
      await backend.mutation(catalog.removeFeature, { key });
      return jsonResponse({ key, removed: true });
    },
  }),
  route({
    method: "GET",
    path: "/features",
    operationId: "listFeatures",
    summary: "List features",
    tag: "Features and plans",
    auth: "operator",
    responses: {
      200: { description: "Built-in and added features", schema: z.object({ features: z.array(feature) }) },
    },
    handle: async ({ backend }) => jsonResponse(await backend.query(catalog.features, {})),
  }),
];
