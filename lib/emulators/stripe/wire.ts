import { z } from "zod";

/* Stripe's wire format: form-encoded parameters, errors, lists and expansion. */

/** Thrown to reject a request with the error that Stripe would return. */
export class Refusal extends Error {
  readonly code?: string;
  readonly status: 400 | 402;

  constructor(message: string, code?: string, status: 400 | 402 = 400) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

export interface StripeApiResponse {
  readonly status: number;
  readonly json: object;
}

export function stripeErrorResponse(status: number, message: string, code?: string): StripeApiResponse {
  const type = status < 500 ? "invalid_request_error" : "api_error";
  return { status, json: { error: { type: status === 402 ? "card_error" : type, message, code } } };
}

export function findOrThrow<Row extends { id: string }>(
  rows: readonly Row[],
  name: string,
  id: string | undefined,
): Row {
  const row = rows.find((each) => each.id === id);
  if (row === undefined) throw new Refusal(`No such ${name}: '${id}'`, "resource_missing");
  return row;
}

type Tree = { [key: string]: Tree | string };

/** Decodes form fields with nested names, such as `items[0][price]`. An array becomes an object with numeric keys. */
export function decodeForm(form: URLSearchParams): Tree {
  const root: Tree = Object.create(null);
  for (const [name, value] of form) {
    const path = name.replaceAll("]", "").split("[");
    const last = path.pop();
    let node = root;
    for (const key of path) {
      const child: Tree | string = (node[key] ??= Object.create(null));
      if (typeof child === "string") throw new Refusal(`Invalid object: ${name}`);
      node = child;
    }
    node[last || Object.keys(node).length] = value;
  }
  return root;
}

export const text = z.string().min(1);
export const integer = z
  .string()
  .regex(/^\d{1,15}$/, "must be a whole number")
  .transform(Number);
export const flag = z.enum(["true", "false"]).transform((value) => value === "true");
export const enabledObject = z.strictObject({ enabled: flag });
export const metadata = z.record(z.string().max(40), z.string().max(500));
export const paging = { limit: integer.pipe(z.number().min(1).max(100)), starting_after: text };

/** The schema of a form-encoded array. An empty string is parsed as an empty array. */
export const arrayOf = <Value>(item: z.ZodType<Value>): z.ZodType<Value[]> =>
  z.preprocess(
    (value) => (value === "" || (typeof value === "object" && value !== null) ? Object.values(value) : value),
    z.array(item),
  );

/** The schema of an object whose fields are all optional. Use `extend` to add required fields. */
export const optionalFieldsSchema = <Shape extends z.ZodRawShape>(
  shape: Shape,
): ReturnType<typeof z.strictObject<{ -readonly [Key in keyof Shape]: z.ZodOptional<Shape[Key]> }>> =>
  z.strictObject(shape).partial();

export function parse<Value>(schema: z.ZodType<Value>, params: unknown): Value {
  const { success, data, error } = schema.safeParse(params);
  if (success) return data;
  const unknown = error.issues.find((issue) => issue.code === "unrecognized_keys");
  if (unknown !== undefined)
    throw new Refusal(
      `Received unknown parameter: ${[...unknown.path, unknown.keys[0]].join(".")}`,
      "parameter_unknown",
    );
  throw new Refusal(
    error.issues.map(({ path, message }) => `Invalid ${path.join(".")}: ${message}`).join("; "),
  );
}

const PAGE_DEFAULT = 10;

export function listPage(
  all: readonly { id: string }[],
  { limit = PAGE_DEFAULT, starting_after: after }: { limit?: number; starting_after?: string } = {},
): object {
  const rest = after === undefined ? all : all.slice(all.indexOf(findOrThrow(all, "object", after)) + 1);
  return { object: "list", data: rest.slice(0, limit), has_more: rest.length > limit };
}

const REFERENCES = new Set([
  "charge",
  "customer",
  "default_payment_method",
  "invoice",
  "latest_charge",
  "latest_invoice",
  "payment_intent",
  "schedule",
  "subscription",
]);
/** Stripe's limit on the depth of an `expand` path. `data` counts as a level. */
const EXPAND_LEVELS_MAX = 4;

export function checkExpansion(path: string): void {
  const keys = path.split(".");
  const last = keys.at(-1) ?? "";
  if (keys.length > EXPAND_LEVELS_MAX)
    throw new Refusal(`You cannot expand more than ${EXPAND_LEVELS_MAX} levels: ${path}`);
  if (last !== "tiers" && last !== "discounts" && !REFERENCES.has(last))
    throw new Refusal(`This property cannot be expanded: ${path}`);
}

/**
 * Returns a copy of an object as Stripe sends it: references become ids and `tiers` is omitted, unless `expand` names
 * them. Discounts are stored as ids, which `viewDiscount` expands.
 */
export function toWire(
  object: object,
  expand: readonly string[] = [],
  viewDiscount?: (id: string) => object,
): object {
  if (Array.isArray(object))
    return object.map((each) => (typeof each === "object" ? toWire(each, expand, viewDiscount) : each));
  const copy: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(object)) {
    const below = expand
      .filter((path) => `${path}.`.startsWith(`${key}.`))
      .map((path) => path.slice(key.length + 1));
    if (typeof value !== "object" || value === null) copy[key] = value;
    else if (key === "internal" || (key === "tiers" && below.length === 0)) continue;
    else if (REFERENCES.has(key) && below.length === 0) copy[key] = value.id;
    else if (key === "discounts" && below.length > 0 && viewDiscount) copy[key] = value.map(viewDiscount);
    else if (key === "lines") copy[key] = toWire(listPage(value.data), below);
    else if (key === "items" && "data" in value)
      copy[key] = toWire(listPage(value.data, { limit: Infinity }), below, viewDiscount);
    else copy[key] = toWire(value, below, viewDiscount);
  }
  return copy;
}
