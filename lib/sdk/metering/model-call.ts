import type { ModelUse } from "../api.generated.ts";
import type { Holdfast } from "../client.ts";
import type { Outcome, RunningJob, StartedJob } from "../job.ts";
import type { JobOptions } from "../start-job.ts";
import { type InputEstimate, OutputEstimate } from "./estimate.ts";
import { modelUse } from "./model-use.ts";
import { type ModelUsage, possiblePrices, createPriceFunction } from "./pricing.ts";
import { billableUsage, type ReportedUsage } from "./usage.ts";
import { anthropicUsage, openAiUsage, valueAt } from "./usage-formats.ts";

/**
 * The maximum time that a model call's result is delayed while its job settles. Waiting lets the next tool step or
 * retry use the released units. During an outage, the result is returned after this time and the settlement continues
 * in the background.
 */
export const SETTLE_WAIT_MS = 5_000;

/**
 * How long a call may continue after its caller disconnects. The limit is longer than the longest answers take, and
 * stops a hung model from keeping the call's hold.
 */
const AFTER_DISCONNECT_MS_MAX = 3_600_000;

/**
 * Calls `stop` if a call is still running long after its caller has disconnected. Returns a function that cancels the
 * timer.
 */
export function limitCallAfterDisconnect(stop: (reason: Error) => void): () => void {
  const timer = setTimeout(
    () => stop(new DOMException("The model did not finish after its caller left.", "TimeoutError")),
    AFTER_DISCONNECT_MS_MAX,
  );
  return () => clearTimeout(timer);
}

export interface MeteringOptions extends Pick<
  JobOptions,
  "customer" | "feature" | "kind" | "metadata" | "leaseMs" | "failOpen" | "waitUntil" | "parentJobId"
> {
  readonly client: Pick<Holdfast, "start" | "defer">;
  /** Makes every call a child of this job, so that all calls together cannot exceed its hold. */
  readonly parent?: RunningJob;
  /** How long a call waits while other calls hold the quota. It then takes what is available. Default: 30,000, or 900,000 in a run. */
  readonly maxWaitMs?: number;
  /** Converts usage to units, rounded up. It must not decrease as tokens increase. Default: input plus output. */
  readonly cost?: (usage: ModelUsage) => number;
  /** Used instead of `cost` to size the hold. Set it if the request can select a higher price. */
  readonly holdCost?: (usage: ModelUsage) => number;
  /** What the provider charges for the call in USD, preferably as an exact decimal string. Needs a service key. */
  readonly providerCost?: (usage: ModelUsage) => string | number | undefined;
}

/** The billing of one request to a model, in any protocol. */
export interface ModelCall {
  readonly job: StartedJob;
  /** The hold that would have covered the whole request. */
  readonly wantedUnits: number;
  /** The output tokens per choice that the hold covers. The request must not allow more. */
  readonly allowedTokens: number;
  readonly allowedSearches: number;
  /** Receives the output as it arrives. */
  readonly output: OutputEstimate;
  /** Charges a low estimate of the usage so far at this interval, until the returned function is called. */
  readonly chargeEvery: (intervalMs: number) => () => void;
  /** The usage that the settlement reports, which is available even if the settlement fails. */
  bill(): { readonly usedUnits: number; readonly estimated: boolean; readonly model?: ModelUse };
  /** Settles with the provider's usage, estimating any count that is missing or implausible. */
  settle(outcome: Outcome, usage?: ReportedUsage): Promise<void>;
  /** Settles a call that ended with `error`. The bill depends on whether the caller or the provider ended it. */
  settleFailure(error: unknown, usage?: ReportedUsage): Promise<void>;
}

export interface HeldCall extends Pick<
  ModelCall,
  "job" | "wantedUnits" | "allowedTokens" | "allowedSearches"
> {
  readonly modelId: string;
  readonly input: InputEstimate;
  readonly choices: number;
  readonly signal: AbortSignal | undefined;
}

/** Returns the object that charges and settles a model call. The call's hold must already be placed. */
export function meterCall({ client, cost, providerCost }: MeteringOptions, held: HeldCall): ModelCall {
  const { job, allowedTokens, modelId, input, choices, signal } = held;
  const price = createPriceFunction(cost, modelId);
  const output = new OutputEstimate();
  let bill: ReturnType<ModelCall["bill"]> = { usedUnits: 0, estimated: false };
  const chargeProgress = async (): Promise<void> => {
    // Charge nothing before the first output. A call that fails before then is free, and a charge cannot be taken back.
    if (output.likely === 0) return;
    // A charge beyond a typical hold would cap the stream whenever other calls hold the rest of the run.
    const mostUnits = job.holds === "typical" ? job.heldUnits : Infinity;
    const units = Math.min(mostUnits, ...possiblePrices(price, input.low, output.low)) - job.usedUnits;
    if (units > 0) await job.charge(units);
  };
  const settle: ModelCall["settle"] = async (outcome, usage = {}) => {
    try {
      const billable = billableUsage(usage, {
        isComplete: outcome === "completed",
        likelyInputTokens: input.likely,
        likelyOutputTokens: Math.min(output.likely, allowedTokens * choices),
        leastOutputTokens: Math.min(output.leastPlausible, allowedTokens),
      });
      // Skip a free call instead of pricing zero tokens, because a price can include a fee per call.
      if (billable === null) return;
      const { counts, estimated } = billable;
      const units = price(counts);
      const model = modelUse({ modelId, ...counts }, { client, providerCost });
      // If interim charges exceeded the reported usage, the bill is an estimate as well.
      bill = { usedUnits: units, estimated: estimated || units < job.usedUnits, model };
      job.report(units, bill);
    } finally {
      await job.settle(outcome);
    }
  };
  return {
    job,
    allowedTokens,
    wantedUnits: held.wantedUnits,
    allowedSearches: held.allowedSearches,
    output,
    settle,
    settleFailure(error, usage = usageOfErrorBody(error)) {
      // Check the error's name too, because a custom `fetch` can abort the request without the job's signal.
      const isAborted = job.signal.aborted || /^(?:Abort|Timeout)Error$/.test(String(valueAt(error, "name")));
      return settle(signal?.aborted ? "cancelled" : "failed", { ...usage, isProviderFault: !isAborted });
    },
    bill: () => bill,
    chargeEvery(intervalMs) {
      let isCharging = false;
      const timer = setInterval(() => {
        if (isCharging || job.signal.aborted) return;
        isCharging = true;
        client.defer(chargeProgress().then(() => (isCharging = false)));
      }, intervalMs);
      return () => clearInterval(timer);
    },
  };
}

/**
 * Reads usage from the response body in an error. The AI SDK's providers throw for an error body or an unreadable one,
 * even with status 200.
 */
function usageOfErrorBody(failure: unknown): ReportedUsage | undefined {
  let body: unknown;
  try {
    body = JSON.parse(valueAt(failure, "responseBody") as string);
  } catch {
    return undefined;
  }
  const isAnthropic = valueAt(body, "type") === "error" || valueAt(body, "type") === "message";
  return (isAnthropic ? anthropicUsage : openAiUsage)(valueAt(body, "usage"));
}
