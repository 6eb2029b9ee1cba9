import type { Model } from "../../rules/gateway/model.ts";
import { providerCostOf, unitPricing } from "../../sdk/metering/unit-pricing.ts";
import { highestPrice, type RequestedPremiums } from "../../rules/gateway/premiums.ts";
import { HoldfastError, isOutage, HoldfastJobError } from "../../sdk/errors.ts";
import type { Outcome } from "../../sdk/job.ts";
import type { MeteringOptions, ModelCall } from "../../sdk/metering/model-call.ts";
import type { ReportedUsage } from "../../sdk/metering/usage.ts";
import type { Metadata } from "../../rules/usage/metadata.ts";
import type { ServerDeps } from "../deps.ts";
import { jobClient } from "./job-client.ts";
import type { SettlementRetryQueue } from "./settlements.ts";

export interface Payer {
  readonly accountId: string;
  readonly customer: string | undefined;
  readonly model: Model;
  readonly metadata: Metadata;
  /** The job whose hold pays for the call. */
  readonly parentJobId?: string;
  readonly premiums?: RequestedPremiums;
}

export interface BilledCall extends Pick<
  ModelCall,
  "job" | "wantedUnits" | "bill" | "allowedTokens" | "allowedSearches" | "output" | "chargeEvery"
> {
  /** Resolves when the hold has been released. */
  readonly settled: Promise<void>;
  /** Resolves when the usage is stored, or after a short wait while the settlement continues. Only the first call counts. */
  end(outcome: Outcome, usage?: ReportedUsage): Promise<void>;
  /** Ends a call that failed without an answer, through no fault of its client. It is free. */
  endRejected(): Promise<void>;
  /**
   * Calls `stop` if the job is capped or cancelled. A database outage does not stop the answer, because the hold
   * already limits its cost.
   */
  onStopped(stop: (reason: HoldfastError) => void): void;
}

/** Returns the SDK metering options that bill a call to the payer's account at the model's prices. */
export function meteringOptionsOf(
  { accountId, model, metadata, premiums, parentJobId }: Payer,
  deps: ServerDeps,
): MeteringOptions {
  const logFailure = (error: unknown): void => {
    const isOverHold = error instanceof HoldfastJobError && error.code === "capped";
    const event = isOverHold ? "gateway_over_hold" : "gateway_billing_failed";
    deps.log({ event, accountId, message: String(error) });
  };
  const client = jobClient(deps, accountId, logFailure);
  const { feature } = model;
  const units = unitPricing(model);
  return {
    client,
    feature,
    metadata,
    parentJobId,
    cost: units,
    holdCost: premiums && ((counts) => highestPrice(units, premiums, counts)),
    providerCost: providerCostOf(model),
  };
}

/** Wraps a model call so that it is still settled after its response has ended, and after a database outage. */
export function withDurableSettlement(
  call: ModelCall,
  accountId: string,
  deps: ServerDeps,
  {
    waitUntil,
    settlements,
  }: { waitUntil: (work: Promise<unknown>) => void; settlements: SettlementRetryQueue },
): BilledCall {
  const { job, allowedTokens, output, chargeEvery } = call;
  const { promise: settled, resolve: markSettled } = Promise.withResolvers<void>();
  // The settlement is registered now, because a serverless host accepts no more work after the response.
  waitUntil(settled);
  let ended: Promise<void> | undefined;
  const end: BilledCall["end"] = (outcome, reported) => {
    if (ended !== undefined) return ended;
    // `settle` computes the bill synchronously, so `call.bill()` can be read on the next line.
    const ordinary = call.settle(outcome, reported);
    const usage = { accountId, jobId: job.id ?? "", outcome, ...call.bill() };
    const settlement = settlements.follow(usage, ordinary, deps);
    void settlement.ended.then(markSettled);
    return (ended = settlement.stored);
  };
  return {
    job,
    settled,
    wantedUnits: call.wantedUnits,
    bill: () => call.bill(),
    allowedTokens,
    allowedSearches: call.allowedSearches,
    output,
    chargeEvery,
    end,
    endRejected: () => end("failed", { isProviderFault: true }),
    onStopped(stop) {
      job.signal.addEventListener("abort", () => {
        const reason: unknown = job.signal.reason;
        if (reason instanceof HoldfastError && reason.code !== "lease_lost" && !isOutage(reason))
          stop(reason);
      });
    },
  };
}
