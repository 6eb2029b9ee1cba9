import type { FieldError } from "../../../lib/shared/problem.ts";
import { type Faults, faultsOf } from "../../components/field-words.ts";
import type { DueChoice } from "./due-choices.ts";

export const MESSAGE = "Message";

/** What was wrong with a reminder that was sent, each fault at its place in the form. */
export function reminderFaults(errors: readonly FieldError[], choice: DueChoice): Faults {
  const others = errors.filter(({ path }) => path !== "dueAtMs");
  return {
    ...faultsOf(others, { text: MESSAGE }),
    ...(others.length < errors.length ? { dueAtMs: timeFault(choice) } : {}),
  };
}

/** The times that are offered are good, unless the clock here is wrong or the way to the server was long. */
const timeFault = (choice: DueChoice): string =>
  choice === "own"
    ? "Choose a time between a second and 366 days from now."
    : "That time has passed. Choose a later time or check your device's clock.";
