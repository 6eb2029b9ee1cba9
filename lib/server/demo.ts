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
  z.object({ step: z.literal("advance") }),
]);
export type TourStep = z.infer<typeof tourStep>;

export interface TourView {
  readonly nowMs: number;
  readonly customer: Output<"getCustomer">["customer"];
  readonly plans: Output<"listPlans">["plans"];
  /** The feature of `usage`, if the plan sells that instead of the chat's tokens. */
  readonly ownFeature: Output<"listFeatures">["features"][number] | null;
  readonly usage: Output<"getUsage">;
  readonly invoices: Output<"listInvoices">["invoices"];
  /** Of the cycle before the latest renewal. */
  readonly statement: Output<"getStatement"> | null;
}

/** Where the tour's steps go, or null outside demo mode. The path is a secret. */
export function demoUrl(env: Readonly<Record<string, string | undefined>>): string | null {
  return env["HOLDFAST_DEMO_URL"] || null;
}

export const clockAheadMs = (): number => processClock().nowMs() - Date.now();
