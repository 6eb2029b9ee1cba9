// The web server's side of `--demo`. The tour's steps run in the supervisor: see scripts/demo/tour.ts.
import { z } from "zod";
import type { Output } from "../sdk/api.ts";
import { processClock } from "./process-clock.ts";

const customer = z.string().min(1);

export const tourStep = z.discriminatedUnion("step", [
  z.object({ step: z.literal("read"), customer }),
  z.object({ step: z.literal("chat"), customer, message: z.string().min(1) }),
  z.object({ step: z.literal("checkout"), customer, plan: z.string() }),
  z.object({ step: z.literal("portal"), customer }),
  z.object({ step: z.literal("use"), customer, units: z.int().positive() }),
  z.object({ step: z.literal("advance") }),
  z.object({ step: z.literal("agent") }),
  z.object({ step: z.literal("refund"), jobId: z.string() }),
]);
export type TourStep = z.infer<typeof tourStep>;

export interface TourView {
  readonly nowMs: number;
  readonly customer: Output<"getCustomer">["customer"];
  readonly plans: Output<"listPlans">["plans"];
  /** The feature that `usage` describes, if the plan sells another feature instead of tokens. Otherwise null. */
  readonly ownFeature: Output<"listFeatures">["features"][number] | null;
  readonly usage: Output<"getUsage">;
  readonly invoices: Output<"listInvoices">["invoices"];
  /** The statement of the cycle before the latest renewal. Null before the first renewal. */
  readonly statement: Output<"getStatement"> | null;
  /** While the clock is being advanced, the share of the month that has passed, from 0 to 1. Otherwise null. */
  readonly advancedShare: number | null;
  /** Why the latest advance failed, or null if it did not. */
  readonly advanceError: string | null;
}

export interface AgentRunView {
  readonly job: Output<"getJob">["job"];
  /** For each subagent, its completed calls and the error code that stopped it. */
  readonly subagents: readonly {
    readonly name: string;
    readonly calls: number;
    readonly stoppedBy: string;
  }[];
}

/** Returns the URL that the tour's steps are sent to, or null outside demo mode. The URL's path is a secret. */
export function demoUrl(env: Readonly<Record<string, string | undefined>>): string | null {
  return env["HOLDFAST_DEMO_URL"] || null;
}

export const clockAheadMs = (): number => processClock().nowMs() - Date.now();
