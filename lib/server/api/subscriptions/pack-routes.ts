import { z } from "zod";
import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import { featureField, NAME_LENGTH_MAX, text, units } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";

const { packs } = convexApi.billing;
const TAG = "Stripe";

export const packBody = z.strictObject({
  name: text(NAME_LENGTH_MAX).optional().describe("Shown in Checkout. Defaults to the units and the feature"),
  feature: featureField,
  units: units(1, "Prepaid units that a purchase grants"),
  amount: z.string('An amount is a string, such as "10"').describe("In the main unit of the currency"),
  currency: z.string().toUpperCase().describe("ISO 4217 code, such as USD"),
  expiresAfterDays: units(1, "Counted from the payment. By default the units never expire").optional(),
});
const pack = z.object({ key: z.string(), ...packBody.shape, name: z.string(), feature: z.string() });

export const packRoutes: readonly Route[] = [
  route({
    method: "PUT",
    path: "/packs/{key}",
    operationId: "putPack",
    summary: "Create or replace a pack of prepaid units",
    tag: TAG,
    auth: "operator",
    body: packBody,
    responses: {
      200: {
        description: "The pack. Checkout Sessions that already exist keep their terms",
        schema: z.object({
          pack,
          warnings: z
            .array(z.object({ code: z.string(), message: z.string() }))
            .describe(
              "`stripe_amount_invalid`: it costs less than Stripe's minimum payment, so it cannot be sold. `top_ups_paused`: customers agreed to automatic top-ups on its earlier terms",
            ),
        }),
      },
    },
    handle: async ({ params: { key = "" }, body, backend }) =>
      jsonResponse(await backend.mutation(packs.put, { ...body, key })),
  }),
  route({
    method: "GET",
    path: "/packs",
    operationId: "listPacks",
    summary: "List packs",
    tag: TAG,
    auth: "operator or service",
    responses: { 200: { description: "The packs, by key", schema: z.object({ packs: z.array(pack) }) } },
    handle: async ({ backend }) => jsonResponse(await backend.query(packs.list, {})),
  }),
  route({
    method: "DELETE",
    path: "/packs/{key}",
    operationId: "deletePack",
    summary: "Delete a pack",
    tag: TAG,
    auth: "operator",
    responses: {
      200: {
        description: "The pack was deleted. Its purchases stay",
        schema: z.object({ key: z.string(), removed: z.literal(true) }),
      },
    },
    problems: ["not_found"],
    async handle({ params: { key = "" }, backend }) {
      await backend.mutation(packs.remove, { key });
      return jsonResponse({ key, removed: true });
    },
  }),
];
