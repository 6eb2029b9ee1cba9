import { z } from "zod";
import type { TEST_EVENT, WebhookEvent } from "../../../rules/webhooks/events.ts";
import { reminder } from "../accounts/reminder-schemas.ts";
import { customerStateSchema } from "../customers/customer-state-route.ts";
import { capWindow, job } from "../response-schemas.ts";
import { customerStatement } from "../statements/statement-routes.ts";
import { autoTopUpSchema } from "../subscriptions/auto-top-up-schemas.ts";

/** The bodies of the webhooks that Holdfast sends, for the OpenAPI document. */

const feature = z.string();
const cycle = z.string().describe("The billing cycle, such as 2026-10");
const units = z.number().int();
const balanceUnits = units.describe("The unspent units of all active grants, including those that jobs hold");
const percentOf = (whole: string) => z.number().int().describe(`A percentage of ${whole}`);

const { currency, amount, total, fees, adjustments, lines } = customerStatement.shape;
const line = lines.element.pick({
  feature: true,
  plan: true,
  agreementId: true,
  units: true,
  includedUnits: true,
  prepaidUnits: true,
  currency: true,
  unitPrice: true,
  tiers: true,
  packages: true,
  amount: true,
});
const bill = { currency, amount, total, adjustments, lines: z.array(line) };
const statement = {
  cycle,
  cycleStartMs: z.number(),
  cycleEndMs: z.number(),
  revision: z
    .number()
    .int()
    .describe("1 when the cycle closes, and one more with each correction. It can jump after a restore"),
  fees,
  ...bill,
};

const owner = {
  customer: z.string().nullable().describe("Your id for the customer"),
  accountId: z.string().nullable(),
};

function event<Shape extends z.ZodRawShape>(summary: string, fields: Shape) {
  return { summary, data: z.object(owner).extend(fields) };
}

/** When each event is sent, and its `data`. */
export const EVENTS = {
  "usage.threshold_reached": event("Usage first reached a threshold of the limit in a cycle", {
    feature,
    cycle,
    threshold: percentOf("the limit"),
    usedUnits: units,
    limitUnits: units,
    balanceUnits,
  }),
  "usage.limit_reached": event("A request was refused with limit_reached, or short links were paused", {
    feature,
    cycle,
    requestedUnits: units,
    usedUnits: units,
    heldUnits: units,
    limitUnits: units,
    resetsAtMs: z.number(),
    cap: capWindow.optional(),
  }),
  "grant.threshold_reached": event("The used part of a grant first reached a threshold", {
    feature,
    key: z.string(),
    threshold: percentOf("the grant"),
    units,
    usedUnits: units,
    expiresAtMs: z.number().nullable(),
    balanceUnits,
  }),
  "included.threshold_reached": event("Usage first reached a threshold of the included units in a cycle", {
    feature,
    cycle,
    threshold: percentOf("the included units. Above 100, it measures overage"),
    usedUnits: units,
    includedUnits: units,
    balanceUnits,
  }),
  "balance.low": event("A feature's prepaid balance fell below lowBalance", {
    feature,
    balanceUnits,
    thresholdUnits: units.describe("The lowBalance of the customer or its plan"),
  }),
  "auto_top_up.paused": event("An automatic top-up paused or stopped", autoTopUpSchema.shape),
  "statement.closed": event("A cycle with usage, a fee or an adjustment has ended", statement),
  "statement.corrected": event("A closed statement changed", {
    ...statement,
    difference: z.object(bill).describe("What changed since the previous revision"),
  }),
  "job.expired": event("A job's lease expired", { job }),
  "plan.changed": event("A customer changed plans", {
    plan: z.string().nullable(),
    previousPlan: z.string().nullable(),
  }),
  "reminder.due": event("A reminder was delivered", { reminder }),
  "review.opened": event("A problem needs an operator", {
    reviewId: z.string(),
    kind: z.string(),
    subject: z.string(),
    detail: z.string(),
  }),
  "customer.updated": event("A customer's state changed", customerStateSchema.shape),
  "webhook.test": event("An operator sent a test event", { endpointId: z.string() }),
} satisfies Record<WebhookEvent | typeof TEST_EVENT, unknown>;

/** Returns the OpenAPI schema name for an event type, such as `JobExpiredEvent` for `job.expired`. */
export function eventSchemaName(type: string): string {
  return `${type.replaceAll(/(?:^|[._])(\w)/g, (_all, letter: string) => letter.toUpperCase())}Event`;
}

export const EVENT_SCHEMAS: Readonly<Record<string, z.ZodType>> = Object.fromEntries(
  Object.entries(EVENTS).map(([type, { summary, data }]) => [
    eventSchemaName(type),
    z
      .object({
        type: z.literal(type),
        timestamp: z.string().meta({ format: "date-time", description: "When the event happened" }),
        data,
      })
      .describe(summary),
  ]),
);
