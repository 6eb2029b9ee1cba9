import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, expectTypeOf, test } from "vitest";
import type { z } from "zod";
import samples from "../../../../app/(site)/docs/api/sample-responses.json";
import { TEST_EVENT, WEBHOOK_EVENTS } from "../../../../lib/rules/webhooks/events.ts";
import type { WebhookEventData } from "../../../../lib/sdk/index.ts";
import { PROBLEM_FIELDS } from "../../../../lib/server/api/problem-schemas.ts";
import { openApiDocument, routes } from "../../../../lib/server/api/router.ts";
import type { EVENTS } from "../../../../lib/server/api/webhooks/event-schemas.ts";
import { makeProblem, PROBLEMS } from "../../../../lib/shared/problem.ts";
import { SERVER_SECRET, stubbedApi } from "../helpers/api.ts";
import { apiFields } from "../../../release/api-fields.ts";
import { runRoutes } from "../../../../lib/server/api/operations/run-routes.ts";

type Json = Record<string, unknown>;
interface Operation {
  readonly operationId: string;
  readonly security: readonly Json[];
  readonly requestBody?: { readonly content: Record<string, { readonly schema: Json }> };
  readonly responses: Record<string, Json>;
}

const api = await stubbedApi();
const document = openApiDocument();
const paths = document.paths as Record<string, Record<string, Operation>>;
const operations = Object.entries(paths).flatMap(([path, item]) =>
  Object.entries(item)
    .filter(([method]) => method !== "parameters")
    .map(([method, operation]) => ({ path, method, operation })),
);

/** Yields every object inside the document, with its path. */
function* walk(value: unknown, place = "#"): Generator<[string, Json]> {
  if (typeof value !== "object" || value === null) return;
  yield [place, value as Json];
  for (const [key, inner] of Object.entries(value)) yield* walk(inner, `${place}/${key}`);
}

function resolve(pointer: string): unknown {
  return pointer
    .slice(2)
    .split("/")
    .reduce<unknown>((value, key) => (value as Json | undefined)?.[key], document);
}

test("the document is valid against the official OpenAPI 3.1 schema", async () => {
  const result = await new Validator().validate(structuredClone(document));
  expect(result.errors).toBeUndefined();
  expect(result.valid).toBe(true);
  expect(document.openapi).toMatch(/^3\.1\./);
});

test("the document is served without a key", async () => {
  const answer = await api.call("/openapi.json", { key: null });
  expect(answer.status).toBe(200);
  expect(answer.json).toEqual(document);
  expect(api.convex.calls).toEqual([]);
  expect(answer.text).not.toContain(SERVER_SECRET);
});

test("the document lists exactly the routes of the route table", () => {
  const listed = operations.map(({ path, method }) => `${method.toUpperCase()} ${path}`).toSorted();
  expect(listed).toEqual(routes.map((route) => `${route.method} ${route.path}`).toSorted());
});

test("operation ids are unique", () => {
  const ids = operations.map(({ operation }) => operation.operationId);
  expect(new Set(ids).size).toBe(ids.length);
});

test("every reference resolves and none is left over from the conversion", { tags: ["slow"] }, () => {
  const references = [...walk(document)].filter(([, object]) => typeof object.$ref === "string");
  expect(references.length).toBeGreaterThan(20);
  for (const [place, { $ref }] of references)
    expect([place, resolve($ref as string)]).not.toContain(undefined);
  for (const [, object] of walk(document)) {
    expect(Object.keys(object)).not.toContain("$id");
    expect(Object.keys(object)).not.toContain("$defs");
  }
});

test("every path parameter is declared, and every declared parameter is in its path", () => {
  for (const [path, item] of Object.entries(paths)) {
    const declared = ((item.parameters as unknown as { name: string }[] | undefined) ?? []).map(
      ({ name }) => name,
    );
    expect(declared).toEqual([...path.matchAll(/\{(\w+)\}/g)].map((match) => match[1]));
  }
});

test("every route except the document itself requires a key, and operator routes require the operator key", () => {
  for (const { path, operation } of operations) {
    const scheme = operation.security.map((requirement) => Object.keys(requirement)).flat();
    const isOperators =
      /^\/(?:accounts|ops|features|plans|packs|kinds|price-list|models|service-keys|operator-keys|webhook)\b/.test(
        path,
      );
    const expected =
      path === "/openapi.json"
        ? []
        : /^\/(?:statements|accounts\/.*\/(?:statement|summary))$/.test(path) ||
            /^(?:getPlan|listPlans|listPlanOverage|listPacks|listKinds|listInvoices|getPayments|getRefund|putAdjustment|stopAutoTopUp)$/.test(
              operation.operationId,
            )
          ? ["operatorKey", "serviceKey"]
          : isOperators
            ? ["operatorKey"]
            : path.startsWith("/customers") || path === "/offers"
              ? ["serviceKey"]
              : path.startsWith("/portal")
                ? ["portalToken"]
                : ["accountKey", "serviceKey"];
    if (routes.some((route) => route.path === path && route.acceptsSession)) expected.push("session");
    expect([path, scheme]).toEqual([path, expected]);
  }
});

test("every error response refers to a shared schema", () => {
  const errors = [...walk(document)].filter(([place]) => place.endsWith("problem+json/schema"));
  expect(errors.length).toBeGreaterThan(operations.length);
  for (const [place, schema] of errors) expect([place, Object.keys(schema)]).toEqual([place, ["$ref"]]);
});

test("a refusal's code selects one schema, which types its numbers and the common fields", () => {
  const { mapping } = resolve("#/components/schemas/Problem402/discriminator") as {
    mapping: Record<string, string>;
  };
  expect(resolve(mapping["limit_reached"]!)).toMatchObject({
    required: expect.arrayContaining(["code", "detail", "freeUnits"]),
    properties: {
      code: { const: "limit_reached" },
      detail: { type: "string" },
      freeUnits: { type: "integer" },
    },
  });
});

const fieldsByName = apiFields(document, false);
const nodes = [...walk(document)];
const typesOf = (schema: Json): unknown[] =>
  [schema.type, ...((schema.anyOf ?? []) as Json[]).map(typesOf)].flat();

test("no type lists several types besides null, for which Go's generator writes nothing", () => {
  const mixed = nodes.filter(
    ([, { type }]) => Array.isArray(type) && type.filter((name) => name !== "null").length > 1,
  );
  expect(mixed.map(([place]) => place)).toEqual([]);
});

test.each([
  ["integer", "int64"],
  ["number", "double"],
])("every %s has the format %s, so that a time keeps its milliseconds", (name, format) => {
  const numbers = nodes.filter(([, { type }]) => [type].flat().includes(name));
  expect(new Set(numbers.map(([, schema]) => schema.format))).toEqual(new Set([format]));
});

test("a generated client omits each optional field that can be null, because null removes a value", () => {
  const nullable = nodes.flatMap(([place, { properties = {}, required = [] }]) =>
    Object.entries(properties as Record<string, Json>)
      .filter(([, field]) => typesOf(field).includes("null"))
      .map(([name, field]) => ({ place, name, field, isRequired: (required as string[]).includes(name) })),
  );
  expect(nullable.filter(({ field, isRequired }) => (field["x-omitempty"] === true) === isRequired)).toEqual(
    [],
  );
  expect(nullable).toContainEqual(expect.objectContaining({ name: "plan", isRequired: false }));
});

const ajv = new Ajv2020({ strict: false, validateFormats: false });
ajv.addSchema({ ...document, $id: "holdfast" });
const compile = (pointer: string) => ajv.compile({ $ref: `holdfast${pointer}` });
const escape = (key: string): string => encodeURIComponent(key.replaceAll("~", "~0").replaceAll("/", "~1"));

test("webhooks lists every event, each with the schema of its own body", () => {
  expect(Object.keys(document.webhooks as Json).toSorted()).toEqual(
    [...WEBHOOK_EVENTS, TEST_EVENT].toSorted(),
  );
  const validate = compile(
    `#/webhooks/plan.changed/post/requestBody/content/${escape("application/json")}/schema`,
  );
  const data = { customer: "acme", accountId: "a1", plan: "pro", previousPlan: null };
  const event = { type: "plan.changed", timestamp: "2026-10-10T12:00:00.000Z", data };
  expect(validate(event)).toBe(true);
  expect(validate({ ...event, type: "job.expired" })).toBe(false);
  expect(validate({ ...event, data: { ...data, plan: undefined } })).toBe(false);
});

// The type check fails if the document and the SDK disagree about an event's data.
type Documented = { [Type in keyof typeof EVENTS]: z.output<(typeof EVENTS)[Type]["data"]> };
type Owner = { customer: string | null; accountId: string | null };
expectTypeOf<Documented>().toExtend<WebhookEventData>();
expectTypeOf<{ [Type in keyof WebhookEventData]: WebhookEventData[Type] & Owner }>().toExtend<
  Omit<Documented, typeof TEST_EVENT>
>();

const quotaFields = {
  requestedUnits: 50,
  usedUnits: 20,
  heldUnits: 80,
  limitUnits: 100,
  freeUnits: 0,
  nextCycleStartMs: 1,
};

/** Real responses, recorded by examples.test.ts. */
const RESPONSES: Readonly<Record<string, unknown>> = {
  ...samples,
  previewJob: { kind: "would_refuse", refusal: { code: "limit_reached", ...quotaFields } },
  getOpenApi: document,
};

describe("the response schemas accept real responses and reject an empty value", () => {
  test.each(
    operations
      .filter(({ operation }) => operation.operationId in RESPONSES)
      .map(({ path, method, operation }) => [operation.operationId, path, method, operation] as const),
  )("%s", (operationId, path, method, operation) => {
    const good = Object.keys(operation.responses).filter((status) => status.startsWith("2"));
    expect(good.length).toBeGreaterThan(0);
    for (const status of good) {
      const place = `#/paths/${escape(path)}/${method}/responses/${status}/content/${escape("application/json")}/schema`;
      const validate = compile(place);
      const isRun = status === "202" && runRoutes.some((route) => route.path === path);
      validate(RESPONSES[isRun ? "getRun" : operationId]);
      expect(validate.errors).toBeNull();
      expect(validate(operationId === "getOpenApi" ? [] : {})).toBe(false);
    }
  });

  test.each([
    ["put", "/customers/{externalId}", "out_of_range", { field: "seats", minimum: 1, maximum: 9 }],
    ["get", "/jobs", "out_of_range", { field: "limit", minimum: 1, maximum: 9 }],
    ["get", "/portal/history", "not_found", {}],
    ["get", "/portal/statement", "not_found", {}],
    ["get", "/portal/breakdown", "not_found", {}],
  ] as const)("%s %s lists the error %s", (method, path, code, fields) => {
    const { status } = PROBLEMS[code];
    const place =
      paths[path]![method]!.responses[status]?.$ref ??
      `#/paths/${escape(path)}/${method}/responses/${status}`;
    const validate = compile(`${place as string}/content/${escape("application/problem+json")}/schema`);
    expect(validate(makeProblem(code, "", fields))).toBe(true);
  });

  test.each([
    ["reconcile", "meters.accountName"],
    ["getEvent", "receipts.provider"],
    ["ReviewConflictProblem", "reason"],
    ["WebhookRefusedProblem", "reason"],
    ["EventRunningProblem", "event"],
    ["ForbiddenProblem", "event"],
    ["TooLateProblem", "reminder"],
    ["NoCreditsProblem", "balanceUnits"],
  ])("%s describes its field %s", (name, field) => {
    expect(fieldsByName[name]).toContain(field);
  });

  test("each error requires its own fields", () => {
    const validate = compile(
      `#/paths/${escape("/jobs")}/post/responses/402/content/${escape("application/problem+json")}/schema`,
    );
    expect(validate(makeProblem("limit_reached", "", quotaFields))).toBe(true);
    expect(validate(makeProblem("limit_reached", ""))).toBe(false);
    expect(validate(makeProblem("no_plan", ""))).toBe(true);
  });

  test.each(Object.keys(PROBLEMS).filter((code) => !(code in PROBLEM_FIELDS)))(
    "the example of the problem %s matches the Problem schema",
    (code) => {
      const response = resolve(`#/components/responses/${code}`) as {
        content: Record<string, { example: unknown }>;
      };
      const validate = compile(
        `#/components/responses/${code}/content/${escape("application/problem+json")}/schema`,
      );
      expect(validate(response.content["application/problem+json"]?.example)).toBe(true);
      expect(validate({ code })).toBe(false);
    },
  );

  test("request schemas are closed, so they reject unknown fields too", () => {
    for (const { path, method, operation } of operations) {
      if (!operation.requestBody || operation.operationId === "importLinks") continue;
      const validate = compile(
        `#/paths/${escape(path)}/${method}/requestBody/content/${escape("application/json")}/schema`,
      );
      expect([operation.operationId, validate({ "not-a-field": 1 })]).toEqual([operation.operationId, false]);
    }
  });
});
