import type { Scope } from "../../../convex/tables/validators.ts";

/** What a key may do, and how that is told. */
export const SCOPES: readonly { readonly scope: Scope; readonly about: string }[] = [
  { scope: "jobs:write", about: "start, charge and settle jobs" },
  { scope: "jobs:read", about: "read jobs and estimates" },
  { scope: "usage:read", about: "read usage, entries, billing events and reminders" },
  { scope: "links:write", about: "create, update and delete links" },
  { scope: "links:read", about: "read links and their clicks" },
  { scope: "events:replay", about: "replay billing events" },
  { scope: "reminders:write", about: "create and cancel reminders" },
];
