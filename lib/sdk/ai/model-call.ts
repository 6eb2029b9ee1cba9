import { requireInteger } from "../errors.ts";
import type { Outcome, StartedJob } from "../job.ts";
import { estimateInput, type InputEstimate, OutputEstimate } from "./estimate.ts";
import { largestCap, outputCapOf, thinkingBudgetOf, withOutputCap } from "./output-cap.ts";
import type { CallParams, FinishPart, MiddlewareOptions, ModelUsage } from "./types.ts";

const DEFAULT_MAX_OUTPUT_TOKENS = 4_096;
/** OpenAI's Responses API rejects a smaller cap. */
const MIN_OUTPUT_TOKENS = 16;
/** The API's limit. Model ids can be long file paths or ARNs. */
const METADATA_VALUE_LENGTH_MAX = 128;

type Price = (usage: Pick<ModelUsage, "inputTokens" | "outputTokens"> & Partial<ModelUsage>) => number;

/** The billing of one request to a model. */
export interface ModelCall {
  readonly job: StartedJob;
  /** The parameters to send, with a cap that fits the hold and the job's abort signal. */
  readonly params: CallParams;
  readonly output: OutputEstimate;
  /** Charges a low estimate of the usage so far. */
  chargeProgress(): Promise<void>;
  /** Settles with the provider's usage, estimating any count that is missing. */
  settle(outcome: Outcome, usage?: FinishPart["usage"]): Promise<void>;
}

/** Holds the estimated input plus the output cap, or as much of the cap as the remaining quota allows. */
export async function holdModelCall(
  options: MiddlewareOptions,
  modelId: string,
  params: CallParams,
): Promise<ModelCall> {
  const { client, customer, feature, kind = "model", metadata, leaseMs, failOpen, waitUntil } = options;
  const price = pricing(options.cost, modelId);
  const input = await countInput(options, params);
  const thinkingTokens = thinkingBudgetOf(params);
  const wantedCap = outputCapOf(params) ?? options.defaultMaxOutputTokens ?? DEFAULT_MAX_OUTPUT_TOKENS;
  const smallestCap = Math.min(wantedCap, options.minOutputTokens ?? MIN_OUTPUT_TOKENS);
  const holdFor = (cap: number): number =>
    Math.max(1, ...possiblePrices(price, input.high, cap + thinkingTokens));

  const job = await client.start({
    customer,
    feature,
    kind,
    metadata: { model: modelId.slice(-METADATA_VALUE_LENGTH_MAX), ...metadata },
    leaseMs,
    failOpen,
    waitUntil,
    units: holdFor(wantedCap),
    acceptUnits: holdFor(smallestCap),
    signal: params.abortSignal,
  });
  let cap: number;
  try {
    job.signal.throwIfAborted();
    cap = largestCap(smallestCap, wantedCap, (candidate) => holdFor(candidate) <= job.heldUnits);
    options.onHold?.({ jobId: job.id, heldUnits: job.heldUnits, maxOutputTokens: cap });
  } catch (error) {
    client.defer(job.settle(job.signal.aborted ? "cancelled" : "failed"), waitUntil);
    throw error;
  }

  const output = new OutputEstimate();
  return {
    job,
    params: { ...withOutputCap(params, cap), abortSignal: job.signal },
    output,
    async chargeProgress() {
      const units = Math.min(...possiblePrices(price, input.low, output.low)) - job.usedUnits;
      if (units > 0) await job.charge(units);
    },
    async settle(outcome, usage) {
      const { inputTokens, outputTokens } = usage ?? {};
      try {
        const units = price({
          inputTokens: inputTokens?.total ?? input.likely,
          cacheReadTokens: inputTokens?.cacheRead ?? 0,
          cacheWriteTokens: inputTokens?.cacheWrite ?? 0,
          outputTokens: outputTokens?.total ?? Math.min(output.likely, cap + thinkingTokens),
          reasoningTokens: outputTokens?.reasoning ?? 0,
        });
        const isReported = inputTokens?.total !== undefined && outputTokens?.total !== undefined;
        // If interim charges exceeded the reported usage, the bill is an estimate as well.
        job.report(units, { estimated: !isReported || units < job.usedUnits });
      } finally {
        await job.settle(outcome);
      }
    },
  };
}

async function countInput(
  { countInputTokens }: MiddlewareOptions,
  params: CallParams,
): Promise<InputEstimate> {
  const estimate = estimateInput(params);
  if (!countInputTokens) return estimate;
  const tokens = await countInputTokens(params);
  requireInteger("The result of countInputTokens", tokens);
  return { low: Math.min(estimate.low, tokens), likely: tokens, high: tokens };
}

function pricing(cost: MiddlewareOptions["cost"], modelId: string): Price {
  return (counts) => {
    if (!cost) return counts.inputTokens + counts.outputTokens;
    const exact = cost({ modelId, cacheReadTokens: 0, cacheWriteTokens: 0, reasoningTokens: 0, ...counts });
    if (!Number.isFinite(exact) || exact < 0) {
      throw new RangeError(`cost() must return a non-negative number, got ${String(exact)} for ${modelId}`);
    }
    // 100 * 1.1 is 110.00000000000001 in floating point and must not round up to 111.
    return Math.ceil(Number(exact.toFixed(9)));
  };
}

/** The cached and reasoning shares are unknown until the call ends, so this prices each extreme. */
function possiblePrices(price: Price, inputTokens: number, outputTokens: number): number[] {
  return [{}, { cacheReadTokens: inputTokens }, { cacheWriteTokens: inputTokens }].flatMap((cache) =>
    [0, outputTokens].map((reasoningTokens) =>
      price({ inputTokens, outputTokens, reasoningTokens, ...cache }),
    ),
  );
}
