import { z } from "zod";
import { CUSTOMER_HEADER } from "./caller.ts";
import { customerSchema } from "./customers/customer-routes.ts";
import { adjustForGenerators } from "./openapi-generators.ts";
import { problemResponses, problemResponsesOf, problemSchemas, schemaUri } from "./openapi-problems.ts";
import { PROBLEM_SCHEMAS } from "./problem-schemas.ts";
import type { Route } from "./route.ts";
import * as responseSchemas from "./response-schemas.ts";
import { entry } from "./statements/entry-schemas.ts";
import { link } from "./links/link-schemas.ts";
import { modelUse } from "./usage/model-use-schemas.ts";
import { billingEvent } from "./inbox/event-schemas.ts";
import { customerStatement } from "./statements/statement-routes.ts";
import { account, apiKey } from "./accounts/account-schemas.ts";
import { reminder } from "./accounts/reminder-schemas.ts";
import { EVENT_SCHEMAS, EVENTS, eventSchemaName } from "./webhooks/event-schemas.ts";

const OPENAPI_VERSION = "3.1.0";
const API_VERSION = "1.0.0";

/** Schemas that the document defines once and refers to by name. All others are inlined. */
const NAMED_SCHEMAS: Readonly<Record<string, z.ZodType>> = {
  Job: responseSchemas.job,
  ModelUse: modelUse,
  Grant: responseSchemas.grant,
  CapWindow: responseSchemas.capWindow,
  Limit: responseSchemas.limit,
  Refusal: responseSchemas.refusal,
  Account: account,
  ApiKey: apiKey,
  Entry: entry,
  Link: link,
  Reminder: reminder,
  BillingEvent: billingEvent,
  Customer: customerSchema,
  CustomerStatement: customerStatement,
  ...EVENT_SCHEMAS,
  ...PROBLEM_SCHEMAS,
};

const CUSTOMER_PARAMETER = {
  name: CUSTOMER_HEADER,
  in: "header",
  required: false,
  schema: {
    type: "string",
    description: "With a service key: the customer's external id, percent-encoded if needed",
  },
};

/** The headers of the Standard Webhooks format. */
const WEBHOOK_HEADERS = {
  "webhook-id": "The same for every delivery of one event. Use it to skip duplicates",
  "webhook-timestamp": "When this delivery was sent, in seconds since the epoch",
  "webhook-signature": "Verify it with the endpoint's secret and a Standard Webhooks library",
};

type Json = Record<string, unknown>;

/** Builds the OpenAPI 3.1 document from the route table, using the same schemas that validate the requests. */
export function buildOpenApi(routes: readonly Route[], prefix: string): Json {
  const schemas = collectSchemas(routes);
  const paths: Record<string, Json> = {};
  for (const route of routes) {
    const path = (paths[route.path] ??= pathItem(route.path));
    path[route.method.toLowerCase()] = operation(route, schemas);
  }
  return adjustForGenerators({
    openapi: OPENAPI_VERSION,
    info: {
      title: "Holdfast API",
      version: API_VERSION,
      description:
        "Jobs hold part of a usage limit before they start, are capped at that hold " +
        "and are billed for their usage. Short links are billed per click. Billing " +
        "events are applied once and can be replayed.",
      license: { name: "MIT", identifier: "MIT" },
    },
    servers: [{ url: prefix }],
    tags: [...new Set(routes.map((route) => route.tag))].map((name) => ({ name })),
    paths,
    webhooks: webhooks(),
    components: {
      schemas: { ...schemas.named, ...problemSchemas(schemas.named) },
      responses: problemResponses(),
      securitySchemes: {
        accountKey: { type: "http", scheme: "bearer", description: "An account's API key, hf_live_…" },
        serviceKey: {
          type: "http",
          scheme: "bearer",
          description: "A service key that acts for any of your customers, hf_svc_…",
        },
        operatorKey: {
          type: "http",
          scheme: "bearer",
          description: "The installation's operator key, or a named one",
        },
        portalToken: {
          type: "http",
          scheme: "bearer",
          description: "The fragment of a usage page's URL, hf_portal_…",
        },
        session: {
          type: "apiKey",
          in: "cookie",
          name: "access_token",
          description:
            "The browser session, with its cookie holdfast_session. Used if there is no Authorization header, and accepted only from this site",
        },
      },
    },
  });
}

interface Schemas {
  readonly named: Readonly<Record<string, Json>>;
  readonly of: (schema: z.ZodType) => Json;
}

/** Converts all schemas together, so that a named schema becomes a reference wherever it is used. */
function collectSchemas(routes: readonly Route[]): Schemas {
  const registry = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries(NAMED_SCHEMAS)) registry.add(schema, { id });
  const ids = new Map<z.ZodType, string>();
  const add = (schema: z.ZodType | undefined, id: string): void => {
    if (!schema || ids.has(schema) || registry.has(schema)) return;
    ids.set(schema, id);
    registry.add(schema, { id });
  };
  for (const route of routes) {
    add(route.body, `${route.operationId}Body`);
    for (const [status, response] of Object.entries(route.responses)) {
      add(response.schema, `${route.operationId}Answer${status}`);
    }
  }
  const converted = z.toJSONSchema(registry, { uri: schemaUri, io: "input" }).schemas as Record<string, Json>;
  const clean = (id: string): Json => {
    const { $schema: _schema, $id: _id, ...rest } = converted[id] ?? {};
    return rest;
  };
  const named = Object.fromEntries(Object.keys(NAMED_SCHEMAS).map((id) => [id, clean(id)]));
  return {
    named,
    of: (schema) => {
      const id = ids.get(schema);
      return id === undefined ? { $ref: schemaUri(registry.get(schema)?.id ?? "") } : clean(id);
    },
  };
}

function pathItem(path: string): Json {
  const names = [...path.matchAll(/\{(\w+)\}/g)].map((match) => match[1]);
  if (names.length === 0) return {};
  return {
    parameters: names.map((name) => ({ name, in: "path", required: true, schema: { type: "string" } })),
  };
}

function operation(route: Route, schemas: Schemas): Json {
  const responses: Json = {};
  for (const [status, response] of Object.entries(route.responses)) {
    const { contentType = "application/json", texts = {} } = response;
    const schema = response.schema ? schemas.of(response.schema) : plainSchema(contentType);
    const others = Object.entries(texts).map(([type, description]) => [
      type,
      { schema: { type: "string", description } },
    ]);
    const content = { [contentType]: { schema }, ...Object.fromEntries(others) };
    responses[status] = { description: response.description, content };
  }
  const parameters = [
    ...queryParameters(route.query),
    ...(route.auth === "account" ? [CUSTOMER_PARAMETER] : []),
  ];
  return {
    operationId: route.operationId,
    summary: route.summary,
    tags: [route.tag],
    ...(route.scope ? { description: `Requires the scope \`${route.scope}\`.` } : {}),
    security: security(route),
    ...(parameters.length > 0 ? { parameters } : {}),
    ...(route.body
      ? {
          requestBody: {
            required: !route.bodyOptional,
            content: { "application/json": { schema: schemas.of(route.body) } },
          },
        }
      : {}),
    ...(route.fileType === undefined
      ? {}
      : { requestBody: { required: true, content: { [route.fileType]: { schema: { type: "string" } } } } }),
    responses: { ...responses, ...problemResponsesOf(route) },
  };
}

/** Returns the schema of a response that declares none. An image needs only its media type. */
function plainSchema(contentType: string): Json {
  return contentType === "application/json" ? { type: "object" } : {};
}

function security(route: Route): Json[] {
  if (route.auth === "none") return [];
  if (route.auth === "operator") return [{ operatorKey: [] }];
  if (route.auth === "operator or service") return [{ operatorKey: [] }, { serviceKey: [] }];
  if (route.auth === "portal") return [{ portalToken: [] }];
  if (route.auth === "service") return [{ serviceKey: [] }];
  return [{ accountKey: [] }, { serviceKey: [] }, ...(route.acceptsSession ? [{ session: [] }] : [])];
}

function queryParameters(query: z.ZodObject): Json[] {
  const { properties = {}, required = [] } = z.toJSONSchema(query, { io: "input" }) as {
    properties?: Record<string, Json>;
    required?: string[];
  };
  return Object.entries(properties).map(([name, schema]) => ({
    name,
    in: "query",
    required: required.includes(name),
    schema,
  }));
}

/** Describes the requests that Holdfast sends to a webhook endpoint, by event type. */
function webhooks(): Json {
  const parameters = Object.entries(WEBHOOK_HEADERS).map(([name, description]) => ({
    name,
    in: "header",
    required: true,
    description,
    schema: { type: "string" },
  }));
  const responses = {
    "2XX": { description: "The event was received" },
    410: { description: "Disables the endpoint" },
    default: { description: "The delivery failed. Except for a test event, it is retried" },
  };
  return Object.fromEntries(
    Object.entries(EVENTS).map(([type, { summary }]) => {
      const name = eventSchemaName(type);
      const content = { "application/json": { schema: { $ref: schemaUri(name) } } };
      const requestBody = { required: true, content };
      return [
        type,
        { post: { operationId: `on${name}`, summary, security: [], parameters, requestBody, responses } },
      ];
    }),
  );
}
