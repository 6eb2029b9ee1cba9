import { expect } from "vitest";
import type { Doc } from "../../convex/_generated/dataModel";
import type { Backend } from "./backend.ts";

/**
 * Asserts that no audit has had to repair a balance. `audited` is the result of an audit that has just run. That result alone is
 * not enough, because the hourly audit can have repaired a wrong budget when the test moved the clock.
 */
export async function expectNothingRepaired(
  backend: Pick<Backend, "readAll">,
  audited: object,
  message?: string,
) {
  const log = await backend.readAll<Doc<"audit">>("audit");
  const repairs = log.filter(({ action }) => action === "budget_repaired");
  expect({ audited, repairs }, message).toMatchObject({ audited: { repaired: 0 }, repairs: [] });
}
