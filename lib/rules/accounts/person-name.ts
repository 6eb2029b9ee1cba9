/** Longer than any name that somebody would look for; Kinde names no maximum. */
const LENGTH_MAX = 200;

/** How a person is called, from the two parts that Kinde keeps, each of which may be missing; null without any. */
export function personName(firstName: unknown, lastName: unknown): string | null {
  const parts = [firstName, lastName].filter((part): part is string => typeof part === "string");
  const name = parts
    .map((part) => part.trim())
    .filter((part) => part !== "")
    .join(" ");
  return name === "" ? null : name.slice(0, LENGTH_MAX);
}
