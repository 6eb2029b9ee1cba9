import { scheduledAction } from "../lib/background";
import { runTopUp } from "../model/subscriptions/topUps/run";

/*
 * The gate stores a need on the customer's rule, and schedules a run. The run lists the customer's top-up invoices at
 * Stripe, and a transaction chooses each step from that list and the rule as it is then. A repeat, a restore or a stop
 * therefore needs no record of earlier steps.
 */

/**
 * Buys one customer's automatic top-up, or records at Stripe that the customer's top-ups were stopped. The queue
 * schedules the next run and any retry.
 */
export const run = scheduledAction({ args: {}, handler: (ctx) => runTopUp(ctx) });
