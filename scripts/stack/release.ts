// Describes this release's data, so that an installation can roll back to an older release.
// lib/local-convex/rollback.ts has the rules.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TableNames } from "../../convex/_generated/dataModel";
import { dashboardTables } from "../../convex/tables/business.ts";
import type { Release } from "../../lib/local-convex/rollback.ts";
import { PERIODIC_WORKERS } from "../../lib/shared/periodic-workers.ts";
import { ROOT } from "../support/root.ts";

/** The scheduled functions that a rollback or an export can drop. Add one only if losing a call is harmless. */
export const DROPPABLE_FUNCTION_PATHS: readonly string[] = [
  "wake:run",
  ...PERIODIC_WORKERS.map(({ path }) => path),
  // If one of these is dropped, the next run of its periodic worker finds the same work in the tables again.
  "alerts:send",
  "alerts:sendAll",
  "billing/stripeEvents:compareLinks",
  "billing/stripeEvents:compareSubscriptions",
  "drift:checkOne",
  "drift:goOn",
  "drift:retry",
  "inboxWorker:kick",
  "model/links/origins:scanNextPage",
  "model/subscriptions/catchUp:recount",
  "reconciler:goOn",
  "reconciler:retry",
  "reminders:deliver",
  "reporter:flush",
  // A missing checkpoint only makes usage reads slower until the next checkpoint is written.
  "usage:checkpoint",
  // These run a worker at an operator's request. The worker also runs on its own schedule.
  "ops:removeRun",
  "ops:runStep",
  // Demos.
  "engineRoomSteps:drive",
  "labPurge:removePastWarmUp",
  "labPurge:removeSurplus",
  "labSteps:startHeld",
  "labSteps:startPlain",
  "labSteps:stepHeld",
  "labSteps:stepPlain",
  "runner:step",
];

export const DROPPABLE_FUNCTION_PATTERN: RegExp = new RegExp(`^(?:${DROPPABLE_FUNCTION_PATHS.join("|")})$`);

/**
 * Groups of tables that a rollback can empty. They hold a cached credential and the workers' status. Idle workers are
 * recorded in `idleChecks` instead of `runs`, so those two tables are emptied together. `scheduleScan` and
 * `watchedCalls` are rebuilt by reading the scheduled functions again, and `linkOrigins` by reading the links. The ledger's checkpoints are not listed, because
 * they cannot be rebuilt once their entries are archived.
 */
const CACHES: readonly (readonly TableNames[])[] = [
  ["providerTokens"],
  ["runs", "idleChecks"],
  ["runHistory"],
  ["scheduleScan", "watchedCalls"],
  ["linkOrigins", "linkOriginScan"],
];

export function thisRelease(): Release {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  return {
    version,
    derivedTables: [Object.keys(dashboardTables), ...CACHES],
    droppableFunctions: DROPPABLE_FUNCTION_PATTERN.source,
  };
}
