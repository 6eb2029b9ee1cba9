// What this release tells older ones about its data. lib/local-convex/rollback.ts has the rules.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TableNames } from "../../convex/_generated/dataModel";
import { businessTables } from "../../convex/tables/business.ts";
import type { Release } from "../../lib/local-convex/rollback.ts";
import { ROOT } from "../support/root.ts";

/**
 * The scheduled functions that a rollback or an export can drop: a cron finds their work in the tables again, or they belong
 * to a demo.
 */
export const DROPPABLE =
  /^(?:(?:alerts|audit|billing\/stripeEvents|drift|model\/subscriptions\/catchUp|engineRoomSteps|inboxWorker|labPurge|labSteps|limits|ops|reconciler|reporter|retention|runner|statements|sweeper|wake):\w+|reminders:(?:deliver|run)|usage:checkpoint)$/;

/** A cached credential and the workers' status. Checkpoints of the ledger are not derived, because their entries can be archived. */
const CACHES: readonly TableNames[] = ["providerTokens", "runs", "idleChecks", "runHistory"];

export function thisRelease(): Release {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  return {
    version,
    derivedTables: [Object.keys(businessTables), ...CACHES.map((table) => [table])],
    droppableFunctions: DROPPABLE.source,
  };
}
