import { z } from "zod";
import { type ProblemCode, PROBLEMS } from "../../shared/problem.ts";
import { reminder } from "./accounts/reminder-schemas.ts";
import { billingEvent } from "./inbox/event-schemas.ts";
import { job, refusal } from "./response-schemas.ts";

const retry = { retryAfterMs: z.number().optional() };
const cause = { reason: z.string().optional().describe("A code for the cause") };

/** The extra fields of each error code, in addition to the fields that all error responses have. */
export const PROBLEM_FIELDS: Readonly<Partial<Record<ProblemCode, z.ZodRawShape>>> = {
  // A refusal's `message` becomes the problem's `detail`.
  ...Object.fromEntries(
    refusal.options.map(({ shape: { code, ...shape } }) => [
      code.value,
      Object.fromEntries(Object.entries(shape).filter(([name]) => name !== "message")),
    ]),
  ),
  limit_reached: {
    ...refusal.options[0].omit({ code: true }).shape,
    maxOutputTokens: z
      .number()
      .int()
      .optional()
      .describe("Set if a model call with tools was cut at this output cap, and billed"),
  },
  lease_lost: { job },
  not_running: { job },
  step_conflict: {
    job,
    expectedStep: z.number().int(),
    recordedUnits: z
      .number()
      .int()
      .optional()
      .describe("If the last step was repeated with a different amount: the first amount"),
    requestedUnits: z.number().int().optional(),
  },
  forbidden: { event: billingEvent.optional() },
  event_running: { event: billingEvent.optional() },
  no_credits: {
    balanceUnits: z.number().int().optional(),
    allowanceUnits: z.number().int().optional(),
    nextPeriodStartMs: z.number().optional(),
  },
  too_late: { reminder: reminder.optional() },
  review_conflict: cause,
  webhook_refused: cause,
  too_large: { maximumBytes: z.number().int() },
  too_many_requests: retry,
  busy: retry,
  unavailable: { ...retry, errorId: z.string().optional() },
  internal: { errorId: z.string().optional() },
};

/** Returns the OpenAPI schema name for an error code, such as `LimitReachedProblem` for `limit_reached`. */
export function problemSchemaName(code: ProblemCode): string {
  return `${code.replaceAll(/(?:^|_)(\w)/g, (_all, letter: string) => letter.toUpperCase())}Problem`;
}

export const PROBLEM_SCHEMAS: Readonly<Record<string, z.ZodType>> = Object.fromEntries(
  (Object.keys(PROBLEMS) as ProblemCode[]).map((code) => [
    problemSchemaName(code),
    z.object({ code: z.literal(code), ...PROBLEM_FIELDS[code] }),
  ]),
);
