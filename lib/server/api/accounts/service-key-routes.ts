import { z } from "zod";
import { convexApi } from "../../backend/convex-functions.ts";
import { createServiceKey } from "../../auth/api-keys.ts";
import { NAME_LENGTH_MAX, text } from "../request-schemas.ts";
import { apiKey } from "./account-schemas.ts";
import { jsonResponse } from "../responses.ts";
import { route, type Route } from "../route.ts";

const { apiKeys } = convexApi;

const serviceKey = apiKey.omit({ scopes: true, metadata: true }).describe("A service key without its secret");
const newServiceKey = z.object({
  serviceKey,
  secret: z.string().describe("The key. It is returned only once"),
});

export const serviceKeyRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/service-keys",
    operationId: "createServiceKey",
    summary: "Create a service key",
    tag: "Service keys",
    auth: "operator",
    body: z.strictObject({ name: text(NAME_LENGTH_MAX).default("Service key") }),
    responses: { 201: { description: "The key and its secret", schema: newServiceKey } },
    async handle({ body, backend }) {
      const { secret, keyHash: keyHashNew, prefix } = createServiceKey();
      return jsonResponse(
        { ...(await backend.mutation(apiKeys.createService, { ...body, keyHashNew, prefix })), secret },
        201,
      );
    },
  }),
  route({
    method: "GET",
    path: "/service-keys",
    operationId: "listServiceKeys",
    summary: "List service keys",
    tag: "Service keys",
    auth: "operator",
    responses: {
      200: {
        description: "The keys, without their secrets",
        schema: z.object({ serviceKeys: z.array(serviceKey) }),
      },
    },
    handle: async ({ backend }) => jsonResponse(await backend.query(apiKeys.listService, {})),
  }),
  route({
    method: "DELETE",
    path: "/service-keys/{keyId}",
    operationId: "revokeServiceKey",
    summary: "Revoke a service key",
    tag: "Service keys",
    auth: "operator",
    responses: { 200: { description: "The revoked key", schema: z.object({ serviceKey }) } },
    handle: async ({ params, backend }) =>
      jsonResponse(await backend.mutation(apiKeys.revokeService, { apiKeyId: params.keyId ?? "" })),
  }),
  route({
    method: "POST",
    path: "/service-keys/{keyId}/rotate",
    operationId: "rotateServiceKey",
    summary: "Rotate a service key",
    tag: "Service keys",
    auth: "operator",
    responses: {
      200: {
        description: "The key and its new secret. The old one stops working immediately",
        schema: newServiceKey,
      },
    },
    async handle({ params, backend }) {
      const { secret, keyHash: keyHashNew, prefix } = createServiceKey();
      return jsonResponse({
        ...(await backend.mutation(apiKeys.rotateService, {
          apiKeyId: params.keyId ?? "",
          keyHashNew,
          prefix,
        })),
        secret,
      });
    },
  }),
];
