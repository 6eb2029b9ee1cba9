import type { Scope } from "../../../convex/tables/validators.ts";

/** What a key may do, and how that is told. */
export const SCOPES: readonly { readonly scope: Scope; readonly about: string }[] = [
  { scope: "jobs:write", about: "Start, charge and settle jobs" },
  { scope: "jobs:read", about: "Read jobs and estimates" },
  { scope: "usage:read", about: "Read usage, entries, billing events and reminders" },
  { scope: "links:write", about: "Create, update and delete links" },
  { scope: "links:read", about: "Read links and their clicks" },
  { scope: "events:replay", about: "Replay billing events" },
  { scope: "reminders:write", about: "Create and cancel reminders" },
];
