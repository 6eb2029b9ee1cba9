// Generates the SDK's types and route table from the OpenAPI document.
import { compile, type JSONSchema } from "json-schema-to-typescript";
import { openApiDocument } from "../../lib/server/api/router.ts";

export const SDK_TYPES_PATH = "lib/sdk/api.generated.ts";

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required?: boolean;
  readonly schema: JSONSchema;
}

interface Payload {
  readonly content?: Record<string, { schema: JSONSchema } | undefined>;
}

interface Operation {
  readonly operationId: string;
  readonly security: object[];
  readonly parameters?: Parameter[];
  readonly requestBody?: Payload;
  readonly responses: Record<string, Payload | undefined>;
}

interface OpenApi {
  readonly paths: Record<string, { parameters?: Parameter[] }>;
  readonly components: { schemas: Record<string, JSONSchema>; responses: Record<string, Payload> };
}

/** Covers every JSON operation that an account key or a service key can call. */
export async function generateSdkTypes(): Promise<string> {
  const { paths, components } = structuredClone(openApiDocument()) as unknown as OpenApi;
  const operations: Record<string, JSONSchema> = {};
  const routes: string[] = [];
  for (const [path, { parameters = [], ...methods }] of Object.entries(paths)) {
    for (const [method, operation] of Object.entries<Operation>(methods)) {
      const output = schemaOf(operation.responses[200] ?? operation.responses[201]);
      if (!output || operation.security.every((scheme) => "operatorKey" in scheme)) continue;
      operations[operation.operationId] = objectOf({ input: inputOf(operation, parameters), output });
      routes.push(`  ${operation.operationId}: ["${method.toUpperCase()}", "${path}"],\n`);
    }
  }
  const problems = Object.entries(components.responses).map(
    ([code, response]) => [code, schemaOf(response, "application/problem+json") ?? {}] as const,
  );
  for (const [title, schema] of Object.entries(components.schemas)) schema.title = title;
  const api = objectOf({
    operations: { title: "Operations", ...objectOf(operations) },
    problems: { title: "Problems", ...objectOf(Object.fromEntries(problems)) },
  });
  const types = await compile({ ...api, components }, "Api", {
    bannerComment: "// Generated from the OpenAPI document by `npm run codegen`. Do not edit.",
    additionalProperties: false,
    ignoreMinAndMaxItems: true,
  });
  return `${types}\nexport const ROUTES = {\n${routes.join("")}} as const;\n`;
}

/** Path parameters, query parameters and body fields as one object. */
function inputOf(operation: Operation, pathParameters: Parameter[]): JSONSchema {
  const parameters = [...pathParameters, ...(operation.parameters ?? [])].filter(
    (one) => one.in === "path" || one.in === "query",
  );
  const body = schemaOf(operation.requestBody);
  return objectOf(
    { ...Object.fromEntries(parameters.map(({ name, schema }) => [name, schema])), ...body?.properties },
    [
      ...parameters.filter(({ required }) => required).map(({ name }) => name),
      ...(Array.isArray(body?.required) ? body.required : []),
    ],
  );
}

function schemaOf(payload: Payload | undefined, type = "application/json"): JSONSchema | undefined {
  return payload?.content?.[type]?.schema;
}

function objectOf(properties: Record<string, JSONSchema>, required = Object.keys(properties)): JSONSchema {
  return { type: "object", properties, required };
}
