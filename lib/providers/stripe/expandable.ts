/* Stripe returns a reference as an id, or as the whole object if the request expanded it. */

export const idOf = (object: string | { id: string }): string =>
  typeof object === "string" ? object : object.id;

export function expandedObject<Value extends object>(
  field: string | Value | null | undefined,
): Value | undefined {
  return typeof field === "object" && field !== null ? field : undefined;
}
