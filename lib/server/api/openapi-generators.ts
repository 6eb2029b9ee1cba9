/** Adjusts the OpenAPI document for client generators, such as Go's oapi-codegen. Each schema accepts the same values. */

interface Schema {
  type?: unknown;
  anyOf?: Schema[];
  format?: string;
  properties?: Record<string, Schema>;
  required?: string[];
  "x-omitempty"?: true;
}

/** Returns a copy of a document, or of any part of it, with every schema adjusted. */
export function adjustForGenerators<Node>(node: Node): Node {
  if (Array.isArray(node)) return node.map(adjustForGenerators) as Node;
  if (typeof node !== "object" || node === null) return node;
  const entries = Object.entries(splitTypes(node)).map(([key, child]) => [key, adjustForGenerators(child)]);
  const schema: Schema = Object.fromEntries(entries);
  // Without a format, Go reads a number as a float32, which puts a time up to a minute off.
  if (hasType(schema, "integer")) schema.format = "int64";
  if (hasType(schema, "number")) schema.format = "double";
  // Go would send null for each unset field, so that renaming a customer removed its plan.
  for (const [name, field] of Object.entries(schema.properties ?? {}))
    if (isNullable(field) && !schema.required?.includes(name)) field["x-omitempty"] = true;
  return schema as Node;
}

/** Go's generator writes no client at all if one `type` lists several types besides null. */
function splitTypes(schema: Schema): Schema {
  const { type: types, ...rest } = schema;
  if (!Array.isArray(types) || types.filter((type) => type !== "null").length < 2) return schema;
  return { ...rest, anyOf: types.map((type) => ({ type })) };
}

function hasType({ type }: Schema, name: string): boolean {
  return [type].flat().includes(name);
}

function isNullable(schema: Schema): boolean {
  return hasType(schema, "null") || (schema.anyOf ?? []).some(isNullable);
}
