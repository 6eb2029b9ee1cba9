import { isRecord } from "./event.ts";

/** A required field of an event is missing or has the wrong type. A retry cannot succeed. */
export class EventFieldError extends Error {
  readonly code = "event_field";
  override readonly name = "EventFieldError";
  /** The field's path in the body, such as "data.plan.key". */
  readonly path: string;

  constructor(path: string, message: string) {
    super(`${path}: ${message}`);
    this.path = path;
  }
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns an object field, or null if it is missing or null.
 * @throws EventFieldError if it is not an object
 */
export function optionalObject(parent: Fields, path: string): Fields | null {
  const value = at(parent, path);
  if (value === undefined || value === null) return null;
  if (!isRecord(value)) throw new EventFieldError(path, "is not an object");
  return value;
}

/** @throws EventFieldError if the field is missing or not an object */
export function requiredObjectField(parent: Fields, path: string): Fields {
  const found = optionalObject(parent, path);
  if (found === null) throw new EventFieldError(path, "is missing");
  return found;
}

/**
 * Returns a string field, or null if it is missing, null or empty. A number is not converted, because 12 and "12" could
 * be different customers.
 * @throws EventFieldError if it is not a string
 */
export function optionalText(parent: Fields, path: string): string | null {
  const value = at(parent, path);
  if (value === undefined || value === null || value === "") return null;
  if (typeof value !== "string") throw new EventFieldError(path, "is not a string");
  return value;
}

/** @throws EventFieldError if the field is missing, empty or not a string */
export function requiredTextField(parent: Fields, path: string): string {
  const found = optionalText(parent, path);
  if (found === null) throw new EventFieldError(path, "is missing");
  return found;
}

/** Reads the last segment of `path` from its parent object. */
function at(parent: Fields, path: string): unknown {
  const name = path.slice(path.lastIndexOf(".") + 1);
  return Object.hasOwn(parent, name) ? parent[name] : undefined;
}
