import { z } from "zod";
import { createApiKey } from "../../auth/api-keys.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import type { PlainResponse } from "../../http/messages.ts";
import { apiKeyResponse, apiKeyList, newApiKeyResponse } from "./account-schemas.ts";
import { jsonResponse, problemResponse } from "../responses.ts";
import { apiKeyBody, externalIdSchema, metadataSchema } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";
import { validate } from "../validate.ts";

const { apiKeys } = convexApi;
const common = { tag: "Customers", auth: "service", problems: ["not_found"] } as const;
const customerParams = z.object({ externalId: externalIdSchema });

function keyArgs(params: Readonly<Record<string, string>>): { externalId: string; apiKeyId: string } {
  return { ...validate(customerParams, params), apiKeyId: params.keyId ?? "" };
}

const noKey = (): PlainResponse => problemResponse("not_found", "This customer has no such API key.");

/** Keys that a backend issues to its customers. */
export const customerKeyRoutes: readonly Route[] = [
  route({
    ...common,
    method: "POST",
    path: "/customers/{externalId}/keys",
    operationId: "createCustomerKey",
    summary: "Create an API key for a customer",
    body: apiKeyBody.extend({
      scopes: apiKeyBody.shape.scopes.unwrap().default(["models:use"]),
      metadata: metadataSchema
        .optional()
        .describe("Labels that override those of every request, such as the member"),
    }),
    responses: { 201: { description: "The key and its secret", schema: newApiKeyResponse } },
    async handle({ params, body, backend }) {
      const { secret, keyHash: keyHashNew, prefix } = createApiKey();
      const args = { ...validate(customerParams, params), ...body, keyHashNew, prefix };
      const { apiKey } = await backend.mutation(apiKeys.createForCustomer, args);
      return jsonResponse({ apiKey, secret }, 201);
    },
  }),
  route({
    ...common,
    method: "GET",
    path: "/customers/{externalId}/keys",
    operationId: "listCustomerKeys",
    summary: "List a customer's API keys",
    responses: { 200: { description: "The keys, without their secrets", schema: apiKeyList } },
    handle: async ({ params, backend }) =>
      jsonResponse(await backend.query(apiKeys.listOfCustomer, validate(customerParams, params))),
  }),
  route({
    ...common,
    method: "DELETE",
    path: "/customers/{externalId}/keys/{keyId}",
    operationId: "revokeCustomerKey",
    summary: "Revoke a customer's API key",
    responses: { 200: { description: "The revoked key", schema: apiKeyResponse } },
    async handle({ params, backend }) {
      const result = await backend.mutation(apiKeys.revokeOfCustomer, keyArgs(params));
      return result.kind === "not_found" ? noKey() : jsonResponse({ apiKey: result.apiKey });
    },
  }),
  route({
    ...common,
    method: "POST",
    path: "/customers/{externalId}/keys/{keyId}/rotate",
    operationId: "rotateCustomerKey",
    summary: "Rotate a customer's API key",
    responses: {
      200: {
        description: "The key, with the same scopes and metadata, and its new secret",
        schema: newApiKeyResponse,
      },
    },
    async handle({ params, backend }) {
      const { secret, keyHash: keyHashNew, prefix } = createApiKey();
      const result = await backend.mutation(apiKeys.rotateOfCustomer, {
        ...keyArgs(params),
        keyHashNew,
        prefix,
      });
      return result.kind === "not_found" ? noKey() : jsonResponse({ apiKey: result.apiKey, secret });
    },
  }),
];
