import type { Scope } from "../../../convex/tables/validators.ts";

/** The scopes of an API key, with their descriptions. */
export const SCOPES: readonly { readonly scope: Scope; readonly about: string }[] = [
  { scope: "jobs:write", about: "Start, charge and settle jobs" },
  { scope: "jobs:read", about: "Read jobs and estimates" },
  { scope: "usage:read", about: "Read usage, entries, billing events and reminders" },
  { scope: "links:write", about: "Create, update and delete short links" },
  { scope: "links:read", about: "Read short links and their clicks" },
  { scope: "events:replay", about: "Replay billing events" },
  { scope: "reminders:write", about: "Create and cancel reminders" },
  { scope: "models:use", about: "Call models through the gateway" },
];

/** Summarizes a key's scopes. `scopes` is undefined for a service key, which has every scope. */
export function describeScopes(scopes: readonly string[] | undefined): string {
  if (scopes === undefined) return "Full access";
  const isFull = SCOPES.every(({ scope }) => scope === "models:use" || scopes.includes(scope));
  if (!isFull) return scopes.join(", ");
  return scopes.includes("models:use") ? "Full access and models" : "Full access";
}
