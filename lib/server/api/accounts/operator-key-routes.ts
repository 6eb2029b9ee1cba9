import { z } from "zod";
import { OPERATOR_KEY_NAME_PATTERN, OPERATOR_KEY_NAME_RULE } from "../../../shared/operator-token.ts";
import { createOperatorKey } from "../../auth/api-keys.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { apiKey } from "./account-schemas.ts";
import { jsonResponse } from "../responses.ts";
import { route, type Route } from "../route.ts";

const { operatorKeys } = convexApi.access;

const role = z
  .enum(["admin", "read_only"])
  .describe(
    "admin can do everything. read_only can read the metrics and all but webhook endpoints and operator keys",
  );
const operatorKey = apiKey
  .pick({ id: true, prefix: true, name: true, createdAtMs: true, revokedAtMs: true })
  .extend({ role, createdBy: z.string().describe("The actor that created it, as in the audit log") })
  .describe("A named operator key without its secret");

export const operatorKeyRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/operator-keys",
    operationId: "createOperatorKey",
    summary: "Create an operator key",
    tag: "Operator keys",
    auth: "operator",
    body: z.strictObject({
      name: z
        .string()
        .trim()
        .refine((name) => OPERATOR_KEY_NAME_PATTERN.test(name), `The name ${OPERATOR_KEY_NAME_RULE}`)
        .describe("Who uses the key, for the audit log. Unique among active keys"),
      role,
    }),
    responses: {
      201: {
        description: "The key and its secret",
        schema: z.object({ operatorKey, secret: z.string().describe("The key. It is returned only once") }),
      },
    },
    async handle({ body, backend }) {
      const { secret, keyHash: keyHashNew, prefix } = createOperatorKey();
      const created = await backend.mutation(operatorKeys.create, { ...body, keyHashNew, prefix });
      return jsonResponse({ ...created, secret }, 201);
    },
  }),
  route({
    method: "GET",
    path: "/operator-keys",
    operationId: "listOperatorKeys",
    summary: "List operator keys",
    tag: "Operator keys",
    auth: "operator",
    responses: {
      200: {
        description: "The active keys and the 200 most recently revoked, without their secrets",
        schema: z.object({ operatorKeys: z.array(operatorKey) }),
      },
    },
    handle: async ({ backend }) => jsonResponse(await backend.query(operatorKeys.list, {})),
  }),
  route({
    method: "DELETE",
    path: "/operator-keys/{keyId}",
    operationId: "revokeOperatorKey",
    summary: "Revoke an operator key",
    tag: "Operator keys",
    auth: "operator",
    responses: {
      200: { description: "The revoked key. Its sessions have ended", schema: z.object({ operatorKey }) },
    },
    handle: async ({ params, backend }) =>
      jsonResponse(await backend.mutation(operatorKeys.revoke, { keyId: params.keyId ?? "" })),
  }),
];
