import type { z } from "zod";
import type { FieldError } from "../../shared/problem.ts";
import { ApiProblem } from "./responses.ts";

/** The maximum number of validation errors in one response. A body of 64 KB could otherwise produce thousands. */
const ERRORS_MAX = 20;

/** Convex's limits on one value. A call whose arguments exceed them fails before its function can validate them. */
const ITEMS_MAX = 8_192;
const FIELDS_MAX = 1_024;

/**
 * Validates a request against its schema. Throws `ApiProblem`: `out_of_range`, with the field, minimum and maximum, if
 * every error is a number outside its range, and `invalid` otherwise.
 */
export function validate<S extends z.ZodObject>(schema: S, input: unknown): z.output<S> {
  const result = schema.safeParse(input);
  if (result.success) {
    refuseUnstorable(input, [], schema);
    return withoutNegativeZero(result.data);
  }
  const found = result.error.issues.flatMap((issue) => toFieldErrors(issue, schema, input));
  const errors = uniqueByPath(found).slice(0, ERRORS_MAX);
  const [first] = found;
  if (first?.range && found.every((each) => each.range)) {
    throw new ApiProblem("out_of_range", `${first.path}: ${first.message}`, {
      errors,
      extra: { field: first.path, ...first.range },
    });
  }
  const detail = errors.map(({ path, message }) => (path ? `${path}: ${message}` : message)).join(" ");
  throw new ApiProblem("invalid", detail, { errors });
}

/**
 * Throws `ApiProblem` for valid JSON that cannot be stored: a list or an object above the database's limit, half of a
 * surrogate pair, and the field name `__proto__`, which zod drops from records. A `z.unknown()` value is skipped,
 * because it is validated separately. The recursion is bounded, because `parseBody` rejects a body deeper than
 * `JSON_LIMITS.depthMax`.
 */
function refuseUnstorable(value: unknown, path: string[], schema: z.ZodType | undefined): void {
  if (schema?.type === "unknown") return;
  if (typeof value === "string" && /\p{Surrogate}/u.test(value))
    throw invalidField(path.join("."), "Must be well-formed Unicode.");
  if (typeof value !== "object" || value === null) return;
  const members = Object.entries(value);
  const [countMax, what] = Array.isArray(value) ? [ITEMS_MAX, "items"] : [FIELDS_MAX, "keys"];
  if (members.length > countMax)
    throw invalidField(
      path.join("."),
      `Has ${members.length} ${what}, and the database accepts at most ${countMax}.`,
    );
  for (const [name, inner] of members) {
    refuseUnstorable(name, path, undefined);
    path.push(name);
    if (name === "__proto__") throw invalidField(path.join("."), "This name is reserved.");
    refuseUnstorable(inner, path, schema && memberOf(schema, name));
    path.pop();
  }
}

function memberOf(schema: z.ZodType, name: string): z.ZodType | undefined {
  if (schema.type === "array") return unwrap((schema as z.ZodArray).element);
  const field = schema.type === "object" ? (schema as z.ZodObject).shape[name] : undefined;
  return field && unwrap(field);
}

interface Range {
  readonly minimum: number;
  readonly maximum: number;
}

interface RangedFieldError extends FieldError {
  readonly range?: Range;
}

/** Hints for fields that callers often send to the wrong route. */
const MISPLACED: ReadonlyMap<string, string> = new Map([
  [
    "includedPerDay",
    "Only a plan has this field. To give one customer other daily units, move it to a plan of its own.",
  ],
]);

function toFieldErrors(issue: z.core.$ZodIssue, schema: z.ZodType, input: unknown): RangedFieldError[] {
  const path = issue.path.map(String);
  if (issue.code === "unrecognized_keys") {
    return issue.keys.map((key) => ({
      path: [...path, key].join("."),
      message: MISPLACED.get(key) ?? "Unknown field.",
    }));
  }
  if (issue.code === "invalid_key")
    return issue.issues.map(({ message }) => ({ path: path.join("."), message: `${message}.` }));
  const range = numericRange(schema, issue.path);
  if (range && typeof valueAt(input, issue.path) === "number") {
    return [
      {
        path: path.join("."),
        message:
          issue.code === "custom"
            ? `${issue.message}.`
            : `Must be a whole number from ${range.minimum} to ${range.maximum}.`,
        range,
      },
    ];
  }
  const missing =
    (issue.code === "invalid_type" || issue.code === "invalid_union") &&
    valueAt(input, issue.path) === undefined;
  return [{ path: path.join("."), message: missing ? "This field is required." : `${issue.message}.` }];
}

function valueAt(input: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (value, key) =>
      typeof value === "object" && value !== null && Object.hasOwn(value, key)
        ? (value as Record<PropertyKey, unknown>)[key]
        : undefined,
    input,
  );
}

/** Returns the schema's bounds for the number at `path`, or undefined if that field is not a number. */
function numericRange(schema: z.ZodType, path: readonly PropertyKey[]): Range | undefined {
  let node = unwrap(schema);
  for (const key of path) {
    const next = node.type === "object" ? (node as z.ZodObject).shape[String(key)] : undefined;
    if (!next) return undefined;
    node = unwrap(next);
  }
  // For a field that takes a number or a keyword, such as `units: "auto"`, use the number's schema.
  if (node.type === "union") node = (node as z.ZodUnion<[z.ZodType]>).options[0];
  if (node.type !== "number") return undefined;
  const { minValue, maxValue } = node as z.ZodNumber;
  return { minimum: minValue ?? Number.MIN_SAFE_INTEGER, maximum: maxValue ?? Number.MAX_SAFE_INTEGER };
}

function unwrap(schema: z.core.$ZodType): z.ZodType {
  let node = schema as z.ZodType;
  while (node.type === "optional" || node.type === "nullable" || node.type === "default") {
    node = (node as z.ZodOptional<z.ZodType>).unwrap();
  }
  return node;
}

function uniqueByPath(found: readonly RangedFieldError[]): FieldError[] {
  const seen = new Map<string, FieldError>();
  for (const { path, message } of found) if (!seen.has(path)) seen.set(path, { path, message });
  return [...seen.values()];
}

/** Replaces -0 with 0. JSON can carry -0, which the backend would store as a different value. */
function withoutNegativeZero<T extends Record<string, unknown>>(value: T): T {
  for (const key of Object.keys(value)) {
    if (Object.is(value[key], -0)) (value as Record<string, unknown>)[key] = 0;
  }
  return value;
}

export function invalidField(path: string, message: string): ApiProblem {
  return new ApiProblem("invalid", `${path}: ${message}`, { errors: [{ path, message }] });
}

/**
 * Decodes a percent-encoded header value. Raw non-ASCII bytes are rejected, because a header does not state its
 * encoding.
 */
export function percentDecodeHeader(name: string, text: string): string {
  if (/[^ -~]/.test(text)) throw invalidField(name, "Percent-encode characters outside ASCII.");
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalidField(name, "The percent-encoding is malformed. Write a percent sign as %25.");
  }
}
