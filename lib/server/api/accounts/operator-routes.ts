import { createApiKey } from "../../auth/api-keys.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import type { PlainResponse } from "../../http/messages.ts";
import { jsonResponse, problemResponse } from "../responses.ts";
import { route, type Route } from "../route.ts";
import { sweepResponse } from "../response-schemas.ts";
import * as responses from "./account-schemas.ts";
import * as requests from "../request-schemas.ts";
import { clickLimitWarnings } from "../catalog/pricing-schemas.ts";

const { accounts, apiKeys, ops } = convexApi;

type Params = Readonly<Record<string, string>>;
const accountId = (params: Params): string => params.accountId ?? "";
const apiKeyId = (params: Params): string => params.keyId ?? "";

const NO_ACCOUNT = "Account not found.";
const LIMIT_OF_PLAN = "The billing provider sets this account's limit. Change the plan there.";
const NO_KEY = "API key not found in this account.";

/** Responds to a lookup: 404 with the message `missing` if nothing was found, or else the result as `show` formats it. */
function found<A extends { readonly kind: string }>(
  result: A,
  missing: string,
  show: (found: Exclude<A, { readonly kind: "not_found" }>) => object,
  status = 200,
): PlainResponse {
  if (result.kind === "not_found") return problemResponse("not_found", missing);
  return jsonResponse(show(result as Exclude<A, { readonly kind: "not_found" }>), status);
}

/** The route that sets a limit. PUT is the proper method, and POST remains for older clients. */
const setLimit = (method: "PUT" | "POST", operationId: string): Route =>
  route({
    method,
    path: "/accounts/{accountId}/limits",
    operationId,
    summary: "Set an account's fixed limit",
    tag: "Accounts",
    auth: "operator",
    body: requests.limitOverrideBody,
    responses: {
      200: {
        description: "The limit was set. Only accounts created by an operator can have a fixed limit",
        schema: responses.limitSetResponse.extend({ warnings: clickLimitWarnings }),
      },
    },
    problems: ["out_of_range", "not_found", "limit_of_plan"],
    async handle({ params, body, backend }) {
      const id = accountId(params);
      const result = await backend.mutation(accounts.setLimit, { accountId: id, ...body });
      if (result.kind === "limit_of_plan") return problemResponse("limit_of_plan", LIMIT_OF_PLAN);
      return found(result, NO_ACCOUNT, ({ feature, limitUnits, setAtMs, warnings }) => {
        return { accountId: id, feature, limitUnits, setAtMs, warnings };
      });
    },
  });

/** The operator's routes for accounts, keys and limits. Each needs the operator key. */
export const operatorRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/accounts",
    operationId: "createAccount",
    summary: "Create an account",
    tag: "Accounts",
    auth: "operator",
    body: requests.accountBody,
    responses: { 201: { description: "The account", schema: responses.accountResponse } },
    problems: ["out_of_range"],
    async handle({ body, backend }) {
      const { account } = await backend.mutation(accounts.create, body);
      return jsonResponse({ account }, 201);
    },
  }),
  route({
    method: "GET",
    path: "/accounts",
    operationId: "listAccounts",
    summary: "List accounts",
    tag: "Accounts",
    auth: "operator",
    query: requests.pageQuery,
    responses: { 200: { description: "A page of accounts", schema: responses.accountPage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(accounts.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "GET",
    path: "/accounts/{accountId}",
    operationId: "getAccount",
    summary: "Retrieve an account",
    tag: "Accounts",
    auth: "operator",
    responses: { 200: { description: "The account", schema: responses.accountResponse } },
    problems: ["not_found"],
    async handle({ params, backend }) {
      const account = await backend.query(accounts.get, { accountId: accountId(params) });
      return account === null ? problemResponse("not_found", NO_ACCOUNT) : jsonResponse({ account });
    },
  }),
  route({
    method: "PATCH",
    path: "/accounts/{accountId}",
    operationId: "setRate",
    summary: "Set an account's job rate limit",
    tag: "Accounts",
    auth: "operator",
    body: requests.rateLimitBody,
    responses: {
      200: {
        description: "The account with its new limit of jobs per minute",
        schema: responses.accountResponse,
      },
    },
    problems: ["out_of_range", "not_found"],
    async handle({ params, body, backend }) {
      const args = { accountId: accountId(params), ...body };
      const result = await backend.mutation(accounts.setRate, args);
      return found(result, NO_ACCOUNT, ({ account }) => ({ account }));
    },
  }),
  setLimit("PUT", "setLimit"),
  setLimit("POST", "postLimit"),
  route({
    method: "DELETE",
    path: "/accounts/{accountId}/limits",
    operationId: "removeLimit",
    summary: "Remove an account's fixed limit",
    tag: "Accounts",
    auth: "operator",
    responses: {
      200: {
        description: "The limit was removed. The cached limit applies until it is ten minutes old",
        schema: responses.limitRemovedResponse,
      },
    },
    query: requests.featureQuery,
    problems: ["not_found"],
    async handle({ params, query, backend }) {
      const id = accountId(params);
      const result = await backend.mutation(accounts.removeLimit, { accountId: id, ...query });
      return found(result, NO_ACCOUNT, () => ({ accountId: id, removed: true }));
    },
  }),
  route({
    method: "POST",
    path: "/accounts/{accountId}/keys",
    operationId: "createApiKey",
    summary: "Create an API key",
    tag: "API keys",
    auth: "operator",
    body: requests.apiKeyBody,
    responses: { 201: { description: "The key and its secret", schema: responses.newApiKeyResponse } },
    problems: ["not_found"],
    async handle({ params, body, backend }) {
      const { secret, keyHash, prefix } = createApiKey();
      const result = await backend.mutation(apiKeys.create, {
        accountId: accountId(params),
        keyHashNew: keyHash,
        prefix,
        ...body,
      });
      return found(result, NO_ACCOUNT, ({ apiKey }) => ({ apiKey, secret }), 201);
    },
  }),
  route({
    method: "GET",
    path: "/accounts/{accountId}/keys",
    operationId: "listApiKeys",
    summary: "List API keys",
    tag: "API keys",
    auth: "operator",
    responses: { 200: { description: "The keys, without their secrets", schema: responses.apiKeyList } },
    problems: ["not_found"],
    async handle({ params, backend }) {
      const result = await backend.query(apiKeys.list, { accountId: accountId(params) });
      return found(result, NO_ACCOUNT, (list) => ({ apiKeys: list.apiKeys }));
    },
  }),
  route({
    method: "DELETE",
    path: "/accounts/{accountId}/keys/{keyId}",
    operationId: "revokeApiKey",
    summary: "Revoke an API key",
    tag: "API keys",
    auth: "operator",
    responses: { 200: { description: "The key was revoked", schema: responses.apiKeyResponse } },
    problems: ["not_found"],
    async handle({ params, backend }) {
      const args = { accountId: accountId(params), apiKeyId: apiKeyId(params) };
      const result = await backend.mutation(apiKeys.revoke, args);
      return found(result, NO_KEY, ({ apiKey }) => ({ apiKey }));
    },
  }),
  route({
    method: "POST",
    path: "/accounts/{accountId}/keys/{keyId}/rotate",
    operationId: "rotateApiKey",
    summary: "Rotate an API key",
    tag: "API keys",
    auth: "operator",
    responses: { 200: { description: "The key and its new secret", schema: responses.newApiKeyResponse } },
    problems: ["not_found"],
    async handle({ params, backend }) {
      const { secret, keyHash, prefix } = createApiKey();
      const result = await backend.mutation(apiKeys.rotate, {
        accountId: accountId(params),
        apiKeyId: apiKeyId(params),
        keyHashNew: keyHash,
        prefix,
      });
      return found(result, NO_KEY, ({ apiKey }) => ({ apiKey, secret }));
    },
  }),
  route({
    method: "POST",
    path: "/ops/sweep",
    operationId: "sweep",
    summary: "Settle jobs with expired leases",
    tag: "Operations",
    auth: "operator",
    responses: { 200: { description: "The result of the sweep", schema: sweepResponse } },
    async handle({ backend }) {
      return jsonResponse(await backend.action(ops.sweep, {}));
    },
  }),
];
