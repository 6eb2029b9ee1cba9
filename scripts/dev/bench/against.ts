import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { usageError } from "../../support/cli.ts";

export const BASELINE_CHECKOUT_OPTION = {
  type: "string",
  help: "another checkout of Holdfast, to measure in the same rounds",
} as const;

/** The checkout that --against names, as an absolute path. */
export function resolveBaselineCheckout(against: string | undefined): string | null {
  if (against === undefined) return null;
  const checkout = resolve(against);
  const missing = ["scripts/start.ts", "node_modules"].find((path) => !existsSync(join(checkout, path)));
  if (missing) throw usageError(`--against needs an installed checkout, but ${checkout} has no ${missing}`);
  return checkout;
}
