import { HoldfastApiError, isApiError } from "../errors.ts";
import type { StartedJob } from "../job.ts";
import type { InputEstimate } from "./estimate.ts";
import { meterCall, type MeteringOptions, type ModelCall } from "./model-call.ts";
import { largestCap, possiblePrices, type PriceFunction, createPriceFunction } from "./pricing.ts";
import type { JobOptions } from "../start-job.ts";
import { defaultRunWaitMs, retryWhileHeld } from "./hold-waits.ts";

/**
 * The API's length limit for a metadata value. Model ids are truncated to it, because they can be long file paths or
 * ARNs.
 */
const METADATA_VALUE_LENGTH_MAX = 128;
/** The default minimum for a call's output token limit. OpenAI's Responses API rejects a smaller limit. */
export const MIN_OUTPUT_TOKENS = 16;
/** The default minimum for a call with tools, which fails if it is cut. */
const MIN_OUTPUT_TOKENS_WITH_TOOLS = 1_024;
/** The output that a typical hold covers. Few of an agent's answers are longer. */
const TYPICAL_OUTPUT_TOKENS = 4_096;

export function defaultMinOutputTokens(hasTools: boolean): number {
  return hasTools ? MIN_OUTPUT_TOKENS_WITH_TOOLS : MIN_OUTPUT_TOKENS;
}

/** The output that a request asks for. Token counts are per choice and include reasoning. */
export interface OutputRange {
  readonly wantedTokens: number;
  /** The call is refused if this much cannot be held. */
  readonly smallestTokens: number;
  readonly choices: number;
  readonly tools?: ToolRounds;
  /** Set if the provider runs tools whose rounds are not estimated. */
  readonly hasProviderTools?: boolean;
}

/**
 * Sizes the input of a call with tools that the provider runs. After each tool use, the model reads its whole context
 * again, so the input is billed once per round.
 */
export interface ToolRounds {
  readonly wantedSearches: number;
  /** The call is refused if this many cannot be held. */
  readonly fewestSearches: number;
  /** The input of all rounds together. */
  inputTokens(promptTokens: number, outputTokens: number, searches: number): number;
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
function holdSizer(
  { cost, holdCost = cost }: Pick<MeteringOptions, "cost" | "holdCost">,
  { modelId, input, output }: ModelRequest,
): (outputTokens: number, inputTokens?: number, searches?: number) => number {
  const price = createPriceFunction(holdCost, modelId);
  const { tools, choices } = output;
  return (outputTokens, promptTokens = input.high, webSearches = tools?.wantedSearches ?? 0) => {
    const inputTokens = tools?.inputTokens(promptTokens, outputTokens, webSearches) ?? promptTokens;
    const withFees: PriceFunction = webSearches === 0 ? price : (counts) => price({ ...counts, webSearches });
    return Math.max(...possiblePrices(withFees, inputTokens, outputTokens * choices));
  };
}

export interface HoldSizes {
  readonly belowUnits: number;
  readonly safeUnits?: number;
  readonly typicalUnits?: number;
  readonly usefulUnits?: number[];
}

/**
 * Returns the hold sizes for a call that can wait for quota. `belowUnits` is the full hold. If only the holds of other
 * jobs prevent it, the call waits for them instead of taking a much smaller hold. `usefulUnits` lists the hold needed
 * for each number of web searches.
 *
 * For a call with a document, the full hold covers the highest input estimate, and is also sent as `safeUnits`.
 * Otherwise a customer could start many PDF calls on small holds, and each could exceed its hold.
 */
export function holdSizes(options: MeteringOptions, request: ModelRequest): HoldSizes {
  const { input, output } = request;
  const holdFor = holdSizer(options, request);
  const belowUnits = holdFor(output.wantedTokens, input.ceiling);
  if (input.hasDocuments) return { belowUnits, safeUnits: belowUnits || undefined };
  if (output.tools === undefined) {
    if (output.hasProviderTools || !mayHoldTypical(options)) return { belowUnits };
    const typicalUnits = holdFor(Math.min(TYPICAL_OUTPUT_TOKENS, output.wantedTokens), input.ceiling);
    return { belowUnits, typicalUnits: typicalUnits || undefined };
  }
  const usefulUnits = Array.from({ length: output.tools.wantedSearches }, (_, index) =>
    holdFor(output.wantedTokens, input.ceiling, index + 1),
  );
  return { belowUnits, usefulUnits };
}

/** `typicalUnits` applies only in a run with typical holds. A run's id does not reveal its `holds`. */
function mayHoldTypical({ parent, parentJobId }: MeteringOptions): boolean {
  return parent?.holds === "typical" || parentJobId !== undefined;
}

/** Sends a model call's admission. The gateway passes its own function, which waits inside its database client. */
export type StartModelJob = (job: JobOptions) => Promise<StartedJob>;

/** Starts the job, waiting while other calls hold the quota. After the wait, it takes whatever is available. */
function startWithWait(options: MeteringOptions, request: ModelRequest): StartModelJob {
  const { client, parent } = options;
  const { belowUnits, safeUnits, typicalUnits } = holdSizes(options, request);
  const owner = {
    customer: options.customer ?? parent?.customer,
    parentJobId: parent?.id ?? options.parentJobId,
  };
  const maxWaitMs = options.maxWaitMs ?? (owner.parentJobId ? defaultRunWaitMs("middleware") : undefined);
  return (job) =>
    retryWhileHeld(
      owner,
      (willRetry) =>
        (parent ?? client).start({
          ...job,
          wait: { belowUnits: willRetry ? belowUnits : 0, safeUnits, typicalUnits, willRetry },
        }),
      { maxWaitMs, signals: [request.signal, parent?.signal] },
    );
}

/** Holds the estimated input plus the wanted output, or as much of the output as the remaining quota allows. */
export async function holdModelCall(
  options: MeteringOptions,
  request: ModelRequest,
  start: StartModelJob = startWithWait(options, request),
): Promise<ModelCall> {
  const {
    client,
    customer,
    feature,
    kind = "model",
    metadata,
    leaseMs,
    failOpen,
    waitUntil,
    parentJobId,
  } = options;
  const { modelId, input, signal } = request;
  const { wantedTokens, smallestTokens, choices, tools } = request.output;
  const { wantedSearches = 0, fewestSearches = 0 } = tools ?? {};
  const holdFor = holdSizer(options, request);
  const units = holdFor(wantedTokens, input.ceiling);
  const acceptUnits = Math.max(1, holdFor(smallestTokens, input.high, fewestSearches));

  const job = await start({
    customer,
    feature,
    kind,
    metadata: { model: modelId.slice(-METADATA_VALUE_LENGTH_MAX), ...metadata },
    leaseMs,
    failOpen,
    waitUntil,
    parentJobId,
    units: Math.max(1, units),
    acceptUnits,
    allowEmptyHold: units === 0 || undefined,
    // Parallel calls that each waited to extend their holds would all wait for each other.
    maxWaitMs: 0,
    signal,
  }).catch((error: unknown) => {
    const explained = input.hasDocuments ? withDocumentAdvice(error, acceptUnits) : error;
    if (explained !== error || wantedSearches === 0) throw explained;
    throw withSearchAdvice(error, holdFor(smallestTokens, input.high, 0));
  });
  const fits = (tokens: number, searches: number): boolean =>
    job.holds === "typical" || holdFor(tokens, input.high, searches) <= job.heldUnits;
  let allowedTokens: number;
  let allowedSearches = 0;
  try {
    job.signal.throwIfAborted();
    // If the hold is too small, reduce the searches before the output cap, because a truncated answer wastes every
    // search.
    if (tools)
      allowedSearches = largestCap(fewestSearches, wantedSearches, (count) => fits(wantedTokens, count));
    allowedTokens = largestCap(smallestTokens, wantedTokens, (tokens) => fits(tokens, allowedSearches));
    request.onHold?.(job, allowedTokens);
  } catch (error) {
    client.defer(job.settle(job.signal.aborted ? "cancelled" : "failed"), waitUntil);
    throw error;
  }
  return meterCall(options, {
    job,
    wantedUnits: units,
    allowedTokens,
    allowedSearches,
    modelId,
    input,
    choices,
    signal,
  });
}

/**
 * Adds a hint to a `limit_reached` error if the call would fit without web search, which explains why a short prompt
 * needs so many units.
 */
function withSearchAdvice(error: unknown, unitsWithoutSearch: number): unknown {
  if (!isApiError(error, "limit_reached") || error.problem.freeUnits < unitsWithoutSearch) return error;
  const detail = `${error.message} The hold includes web search and its results. Without that tool, the call would fit.`;
  return new HoldfastApiError({ ...error.problem, detail }, error);
}

/** Explains why a call with a document is refused although its smallest hold is available. */
function withDocumentAdvice(error: unknown, smallestUnits: number): unknown {
  if (!isApiError(error, "limit_reached", "held_by_running_jobs")) return error;
  const { code, freeUnits, requestedUnits } = error.problem;
  if (freeUnits < (code === "limit_reached" ? smallestUnits : requestedUnits)) return error;
  const advice =
    code === "limit_reached"
      ? "The call needs its full hold, because an earlier call with a document or a compacted history exceeded its hold in this billing cycle."
      : "The call has a document or a compacted history, and only one such call at a time can run on less than its full hold.";
  return new HoldfastApiError({ ...error.problem, detail: `${error.message} ${advice}` }, error);
}
