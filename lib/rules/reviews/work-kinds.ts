import { defineReviewKind, ONE_REVIEW_PER_SUBJECT } from "./kind.ts";

/* Reviews about background work. */

/** Descriptions of background work for operators, by the prefix of the function's path. */
const WORK: readonly (readonly [prefix: string, work: string])[] = [
  ["tombstone:", "Erasing a deleted customer's data"],
  ["reminders:cancelAll", "Canceling a deleted customer's reminders"],
  ["model/customers/planChanges:", "Announcing a scheduled plan change"],
  ["agreements:", "Moving usage to its agreement"],
  ["access/", "Sending a customer's webhook"],
  ["statements:", "Updating statements after a plan's edit"],
  ["billing/", "Synchronizing with Stripe"],
  ["model/subscriptions/", "Synchronizing with Stripe"],
  ["labSteps:", "A run of the Concurrency Lab"],
];

export const BACKGROUND_REVIEW_DEFINITIONS = {
  scheduled_function_failed: defineReviewKind<{ path: string; error: string }>({
    name: "Background work keeps failing",
    about:
      "Fix the cause of the error. If it is a timeout, give the backend more capacity. Holdfast retries the work every 15 minutes, and withdraws this review when it succeeds. Resolving the review stops the retries and leaves the work unfinished, except that a customer's deletion is retried until it finishes.",
    effect:
      "Resolving stops the retries and leaves the work unfinished. Only a customer's deletion is still retried.",
    describe: ({ path, error }) =>
      `${WORK.find(([prefix]) => path.startsWith(prefix))?.[1] ?? "Background work"} is unfinished, because ${path} keeps failing: ${error}`,
  }),
  import_not_scheduled: defineReviewKind<{ error: string }>({
    name: "Imported work cannot be scheduled",
    about:
      "Deploy the version that made the snapshot, or delete this function's rows from the importedSchedule table.",
    describe: ({ error }) => error,
    identity: ONE_REVIEW_PER_SUBJECT,
  }),
};
