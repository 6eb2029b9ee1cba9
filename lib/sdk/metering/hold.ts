import type { StartedJob } from "../job.ts";
import type { InputEstimate } from "./estimate.ts";
import { meterCall, type MeteringOptions, type ModelCall } from "./model-call.ts";
import { largestCap, possiblePrices, pricing } from "./pricing.ts";

/** The API's limit. Model ids can be long file paths or ARNs. */
const METADATA_VALUE_LENGTH_MAX = 128;
/** OpenAI's Responses API rejects a smaller cap. */
export const MIN_OUTPUT_TOKENS = 16;

/** The output that a request asks for. Token counts are per choice and include reasoning. */
export interface OutputRange {
  readonly wantedTokens: number;
  /** The call is refused if this much cannot be held. */
  readonly smallestTokens: number;
  readonly choices: number;
}

export interface ModelRequest {
  readonly modelId: string;
  readonly input: InputEstimate;
  readonly output: OutputRange;
  readonly signal?: AbortSignal;
  /** If it throws, the hold is released. */
  readonly onHold?: (job: StartedJob, allowedTokens: number) => void;
}

/** Converts an output cap to the units that a call must hold for it. */
export function holdSizer(
  { cost, holdCost = cost }: Pick<MeteringOptions, "cost" | "holdCost">,
  { modelId, input, output }: ModelRequest,
): (outputTokens: number, inputTokens?: number) => number {
  const price = pricing(holdCost, modelId);
  return (outputTokens, inputTokens = input.high) =>
    Math.max(...possiblePrices(price, inputTokens, outputTokens * output.choices));
}

/** Holds the estimated input plus the wanted output, or as much of the output as the remaining quota allows. */
export async function holdModelCall(options: MeteringOptions, request: ModelRequest): Promise<ModelCall> {
  const { client, customer, feature, kind = "model", metadata, leaseMs, failOpen, waitUntil } = options;
  const { modelId, input, signal } = request;
  const { wantedTokens, smallestTokens, choices } = request.output;
  const holdFor = holdSizer(options, request);
  const units = holdFor(wantedTokens, input.ceiling);

  const job = await client.start({
    customer,
    feature,
    kind,
    metadata: { model: modelId.slice(-METADATA_VALUE_LENGTH_MAX), ...metadata },
    leaseMs,
    failOpen,
    waitUntil,
    units: Math.max(1, units),
    acceptUnits: Math.max(1, holdFor(smallestTokens)),
    allowEmptyHold: units === 0 || undefined,
    signal,
  });
  let allowedTokens: number;
  try {
    job.signal.throwIfAborted();
    allowedTokens = largestCap(smallestTokens, wantedTokens, (tokens) => holdFor(tokens) <= job.heldUnits);
    request.onHold?.(job, allowedTokens);
  } catch (error) {
    client.defer(job.settle(job.signal.aborted ? "cancelled" : "failed"), waitUntil);
    throw error;
  }
  return meterCall(options, { job, allowedTokens, modelId, input, choices, signal });
}
