import { isValidExpiry } from "../../../lib/rules/links/link-fields.ts";

/** Says why a typed expiry cannot be saved, or returns null. The API accepts a past one, which an import needs. */
export function expiryError(typedMs: number, nowMs: number): string | null {
  if (typedMs <= nowMs) return "This time has passed. Enter a later one.";
  return isValidExpiry(typedMs) ? null : "Enter a year with four digits.";
}
