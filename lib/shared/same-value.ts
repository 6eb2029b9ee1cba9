import { convexToJson, type Value } from "convex/values";

/** Ignores the order of fields, and those that are undefined. */
export function isSameValue(one: Value | undefined, other: Value | undefined): boolean {
  if (one === other || one === undefined || other === undefined) return one === other;
  return JSON.stringify(convexToJson(one)) === JSON.stringify(convexToJson(other));
}
