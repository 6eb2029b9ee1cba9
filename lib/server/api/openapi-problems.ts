import { PROBLEMS, problemType, type ProblemCode } from "../../shared/problem.ts";
import { PROBLEM_FIELDS, problemSchemaName } from "./problem-schemas.ts";
import type { Route } from "./route.ts";

/**
 * The errors of the OpenAPI document. Every error response refers to a named schema, because client generators create a
 * model for each inline one. The schemas do not use `allOf`, for which some generators drop a refusal's fields.
 */

type Json = Record<string, unknown>;

const CODES = Object.keys(PROBLEMS) as ProblemCode[];

export const schemaUri = (name: string): string => `#/components/schemas/${name}`;

const FIELD_ERROR = {
  type: "object",
  required: ["path", "message"],
  properties: { path: { type: "string" }, message: { type: "string" } },
};

export const PROBLEM = {
  type: "object",
  description: "An error (RFC 9457). Match on `code`. Refusals include their amounts as additional fields.",
  required: ["type", "code", "title", "status", "detail"],
  properties: {
    type: { type: "string", format: "uri" },
    code: { type: "string", enum: CODES },
    title: { type: "string" },
    status: { type: "integer" },
    detail: { type: "string" },
    next: { type: "string", description: "A suggested next step to show to the user" },
    errors: { type: "array", items: { $ref: schemaUri("FieldError") } },
  },
};

/**
 * Returns one complete schema for each code, and a union such as `Problem402` for each status with several codes.
 * `converted` has the JSON form of `PROBLEM_SCHEMAS`.
 */
export function problemSchemas(converted: Readonly<Record<string, Json>>): Record<string, Json> {
  const schemas: Record<string, Json> = {};
  for (const code of CODES) {
    const own = converted[problemSchemaName(code)] as Pick<typeof PROBLEM, "required" | "properties">;
    schemas[problemSchemaName(code)] = {
      type: "object",
      description: PROBLEMS[code].title,
      required: [...new Set([...PROBLEM.required, ...own.required])],
      properties: { ...PROBLEM.properties, ...own.properties },
    };
  }
  for (const [status, codes] of codesByStatus(CODES)) {
    if (codes.length === 1) continue;
    const mapping = Object.fromEntries(codes.map((code) => [code, schemaUri(problemSchemaName(code))]));
    schemas[`Problem${status}`] = {
      description: `Any error with the status ${status}. Each operation lists the codes that it can return`,
      oneOf: Object.values(mapping).map(($ref) => ({ $ref })),
      discriminator: { propertyName: "code", mapping },
    };
  }
  return { ...schemas, Problem: PROBLEM, FieldError: FIELD_ERROR };
}

/** Returns the shared response of each code. */
export function problemResponses(): Json {
  return Object.fromEntries(
    CODES.map((code) => {
      const { status, title } = PROBLEMS[code];
      const example = { type: problemType(code), code, title, status, detail: `${title}.` };
      const name = problemSchemaName(code);
      return [code, response(status, title, name, code in PROBLEM_FIELDS ? {} : { example })];
    }),
  );
}

/** Returns a route's error responses by status. */
export function problemResponsesOf(route: Route): Json {
  return Object.fromEntries(
    codesByStatus(problemsOf(route)).map(([status, codes]) => {
      if (codes.length === 1) return [status, { $ref: `#/components/responses/${codes[0]}` }];
      const description = codes.map((code) => `${code}: ${PROBLEMS[code].title}`).join(" · ");
      return [status, response(status, description, `Problem${status}`)];
    }),
  );
}

/** Lists the error codes that a route can return: its own, and those implied by its authentication, path, query and body. */
function problemsOf(route: Route): ProblemCode[] {
  const codes = new Set<ProblemCode>(["invalid", ...route.problems, "internal"]);
  const query = Object.keys(route.query.shape);
  if (route.body || query.length > 0) codes.add("out_of_range");
  if (route.path.includes("{") || route.auth === "account" || query.includes("cycle")) codes.add("not_found");
  if (route.body) codes.add("too_large").add("unsupported_encoding");
  if (route.auth !== "none") {
    for (const code of ["unauthorized", "forbidden", "too_many_requests", "busy", "unavailable"] as const)
      codes.add(code);
  }
  return [...codes];
}

function codesByStatus(codes: readonly ProblemCode[]): [number, ProblemCode[]][] {
  return [...Map.groupBy(codes, (code) => PROBLEMS[code].status)];
}

function response(status: number, description: string, schemaName: string, more: Json = {}): Json {
  const retryAfter = {
    "Retry-After": {
      description: "Seconds to wait before retrying",
      schema: { type: "integer", minimum: 1 },
    },
  };
  const challenge = {
    "WWW-Authenticate": { description: "The authentication scheme to use", schema: { type: "string" } },
  };
  const headers = status === 429 || status === 503 ? retryAfter : status === 401 ? challenge : undefined;
  return {
    description,
    ...(headers ? { headers } : {}),
    content: { "application/problem+json": { schema: { $ref: schemaUri(schemaName) }, ...more } },
  };
}
