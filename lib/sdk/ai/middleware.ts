import type { LanguageModelMiddleware } from "ai";
import type { PriceList } from "../api.ts";
import { isApiError, requireInteger } from "../errors.ts";
import type { Fields } from "../metering/cap-fields.ts";
import { WithheldEvents } from "../metering/cut-calls.ts";
import { estimateCompacted } from "../metering/compaction.ts";
import { estimateInput, type InputEstimate } from "../metering/estimate.ts";
import { holdModelCall, type ModelRequest } from "../metering/hold.ts";
import { type ModelCall, SETTLE_WAIT_MS } from "../metering/model-call.ts";
import { mergeUsage } from "../metering/running-usage.ts";
import type { ReportedUsage } from "../metering/usage.ts";
import { anthropicUsage, openAiUsage, valueAt } from "../metering/usage-formats.ts";
import { parentJobs } from "../run-job.ts";
import { sleep } from "../transport.ts";
import { eagerStream, watchCallerAbort } from "./caller.ts";
import { type CutGuard, cutGuardOf, roleOfPart } from "./cut-guard.ts";
import { planOutput } from "./output-cap.ts";
import { holdCostOf, withListedPrice } from "./price.ts";
import { isSummary, promptContent } from "./prompt.ts";
import { fieldsOf } from "./provider-options.ts";
import { mayBeAnthropic } from "./thinking.ts";
import type { CallParams, FinishPart, MiddlewareOptions, Model, StreamPart } from "./types.ts";

const CHARGE_EVERY_MS = 1_000;

/** AI SDK middleware that runs every model call, retry and tool step under its own hold. */
export function holdfastMiddleware<List extends PriceList = PriceList>(
  options: MiddlewareOptions<List>,
): LanguageModelMiddleware;
export function holdfastMiddleware(given: MiddlewareOptions): LanguageModelMiddleware {
  const options = withListedPrice(given);
  for (const name of [
    "defaultMaxOutputTokens",
    "minOutputTokens",
    "maxInputTokens",
    "chargeEveryMs",
  ] as const) {
    if (options[name] !== undefined) requireInteger(name, options[name], 1);
  }
  if (options.maxWaitMs !== undefined) requireInteger("maxWaitMs", options.maxWaitMs);
  if (![undefined, "finish", "cancel"].includes(options.onDisconnect))
    throw new TypeError(`onDisconnect must be "finish" or "cancel", got ${options.onDisconnect}`);
  const { parent, customer = parent?.customer } = options;
  if (parent !== undefined) {
    if (typeof parent.start !== "function")
      throw new TypeError(
        "parent must be the job from client.run or client.start. To pass a job's id, use parentJobId",
      );
    if (options.parentJobId !== undefined) throw new TypeError("Pass either parent or parentJobId");
    parentJobs.add(parent);
  }
  // Fail early: only a service key may report a provider's cost, so with an account key the API would refuse every
  // settlement.
  if (options.providerCost && customer === undefined)
    throw new TypeError("providerCost needs a service key and a customer");
  if (options.signUp && customer === undefined)
    throw new TypeError("signUp needs a service key and a customer");
  return {
    specificationVersion: "v3",
    async wrapGenerate({ model, params }) {
      const call = await begin(options, model, params);
      const result = await request(call, () => model.doGenerate(call.params));
      for (const part of mayRepeatOutput(result.response?.body) ? [] : result.content) {
        if (part.type === "text" || part.type === "reasoning") call.output.add(part.text);
        if (part.type === "tool-call") call.output.add(part.input);
      }
      const usage = { ...reported(result.usage), hasOutput: result.content.some(isFile) };
      await call.end(
        isFailure(result.finishReason) ? call.settleFailure(null, usage) : call.settle("completed", usage),
      );
      const cut = await call.cutGuard?.(result);
      if (cut) throw cut;
      return result;
    },
    async wrapStream({ model, params }) {
      const caller = watchCallerAbort(params.abortSignal);
      const start = async (): Promise<Awaited<ReturnType<typeof model.doStream>>> => {
        try {
          const call = await begin(options, model, { ...params, abortSignal: caller.stopSignal });
          // If the provider runs tools itself, always read the stream to its end. The input that those tools add cannot
          // be estimated.
          if (options.onDisconnect !== "cancel" || params.tools?.some(({ type }) => type === "provider"))
            caller.readOn();
          // Anthropic's provider package keeps only the last usage report, so read the earlier ones from raw events.
          const sent = mayBeAnthropic(model) ? { ...call.params, includeRawChunks: true } : call.params;
          const result = await request(call, () => model.doStream(sent));
          const stream = eagerStream<StreamPart>(caller.left, (emit) =>
            drain(options, call, result.stream, emit).finally(caller.release),
          );
          return { ...result, stream };
        } catch (error) {
          caller.release();
          throw error;
        }
      };
      return await Promise.race([start(), caller.left]);
    },
  };
}

interface TrackedCall extends ModelCall {
  /** The parameters to send to the model. They include the job's abort signal, and an output cap that fits the hold. */
  readonly params: CallParams;
  readonly cutGuard: CutGuard | undefined;
  /** Waits briefly for the settlement. Its failure goes to the client's `onError`. */
  end(settlement: Promise<void>): Promise<void>;
}

/**
 * Places the hold. It also passes the future settlement to `waitUntil` before the model is called, because a serverless
 * host may no longer accept it later.
 */
async function begin(options: MiddlewareOptions, model: Model, params: CallParams): Promise<TrackedCall> {
  // Reject models from older AI SDK versions, which report usage in another format. This package can be installed
  // beside any version of `ai`.
  const version = String(valueAt(model, "specificationVersion"));
  if (/^v[12]$/.test(version))
    throw new TypeError(
      `holdfastMiddleware needs AI SDK 6 or 7, but the model ${model.modelId} of ${model.provider} implements the older specification ${version}. Update ai and the provider's package.`,
    );
  const output = planOutput(options, model, params);
  const metering = { ...options, holdCost: holdCostOf(options, params) };
  const call = await holdOrSignUp(metering, {
    modelId: model.modelId,
    input: await countInput(options, model, params),
    output,
    signal: params.abortSignal,
    onHold: ({ id, heldUnits }, tokens) =>
      options.onHold?.({ jobId: id, heldUnits, maxOutputTokens: output.capWithin(tokens) }),
  });
  const settled = new AbortController();
  let adopt: (settlement: Promise<void>) => void;
  const pending = new Promise<void>((resolve) => (adopt = resolve));
  options.client.defer(
    pending.finally(() => settled.abort()),
    options.waitUntil,
  );
  return {
    ...call,
    cutGuard: cutGuardOf(options, call, output),
    params: { ...output.paramsWithin(call.allowedTokens), abortSignal: call.job.signal },
    end(settlement) {
      adopt(settlement);
      return sleep(SETTLE_WAIT_MS, settled.signal);
    },
  };
}

async function holdOrSignUp(options: MiddlewareOptions, modelRequest: ModelRequest): Promise<ModelCall> {
  const { client, parent, customer = parent?.customer, signUp } = options;
  try {
    return await holdModelCall(options, modelRequest);
  } catch (error) {
    if (!signUp || customer === undefined || !isApiError(error, "not_found")) throw error;
    await client.customers.getOrCreate(customer, { plan: signUp.plan, signal: modelRequest.signal });
    return await holdModelCall(options, modelRequest);
  }
}

async function countInput(
  { countInputTokens, maxInputTokens }: MiddlewareOptions,
  model: Model,
  params: CallParams,
): Promise<InputEstimate> {
  const estimateOf = (prompt: CallParams["prompt"]): InputEstimate =>
    estimateInput(promptContent({ ...params, prompt }), maxInputTokens, model.modelId);
  const estimate = mayBeAnthropic(model)
    ? estimateCompacted(params.prompt, isSummary, estimateOf, maxInputTokens)
    : estimateOf(params.prompt);
  if (!countInputTokens) return estimate;
  const tokens = await countInputTokens(params);
  requireInteger("The result of countInputTokens", tokens);
  return { low: Math.min(estimate.low, tokens), likely: tokens, high: tokens };
}

/**
 * Reads the AI SDK's usage, and fills gaps from the provider's raw usage. Community providers omit fields that the type
 * requires, and generic providers recognize only OpenAI's names for details such as cached tokens.
 */
function reported(usage: Partial<FinishPart["usage"]> | undefined): ReportedUsage {
  const { inputTokens, outputTokens, raw } = usage ?? {};
  const iterations = [valueAt(raw, "iterations")].flat().map(fieldsOf);
  // Anthropic's provider package leaves out the cached tokens of a compaction, and after a fallback all of its tokens.
  if (iterations.some(({ type }) => type === "compaction"))
    return anthropicUsage({ ...raw, iterations: billedIterations(iterations) });
  const sent = openAiUsage(raw);
  return {
    ...sent,
    inputTokens: inputTokens?.total,
    cacheReadTokens: inputTokens?.cacheRead || sent.cacheReadTokens,
    cacheWriteTokens: inputTokens?.cacheWrite || sent.cacheWriteTokens,
    outputTokens: outputTokens?.total,
    reasoningTokens: outputTokens?.reasoning || sent.reasoningTokens,
  };
}

/** Keeps the compactions and the answer. Like the provider package, it drops advisors and attempts before a fallback. */
function billedIterations(iterations: readonly Fields[]): Fields[] {
  const answer = iterations.some(({ type }) => type === "fallback_message") ? "fallback_message" : "message";
  return iterations.filter(({ type }) => type === "compaction" || type === answer);
}

/** Returns the input counts of a Messages stream's events, if the AI SDK reports fewer, as after a later report of 0. */
function lostInput(events: Fields, finish: FinishPart | undefined): ReportedUsage | null {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, cacheWrite1hTokens } = anthropicUsage(events);
  const isLost = Number(inputTokens) > Number(reported(finish?.usage).inputTokens ?? 0);
  return isLost ? { inputTokens, cacheReadTokens, cacheWriteTokens, cacheWrite1hTokens } : null;
}

/**
 * Whether a response is one of Anthropic's Resumable Messages, and reports its output. Such a response can repeat
 * earlier output without marking it, so its length cannot refute that count.
 */
function mayRepeatOutput(body: unknown): boolean {
  return Array.isArray(valueAt(body, "incomplete_content")) && Boolean(valueAt(body, "usage.output_tokens"));
}

function hasSummary({ content }: CallParams["prompt"][number]): boolean {
  return Array.isArray(content) && content.some(isSummary);
}

function isFailure({ unified, raw }: FinishPart["finishReason"]): boolean {
  return unified === "error" || raw?.endsWith("error") === true;
}

/**
 * Detects a stream that ended early, which has neither a finish reason nor usage. Most provider packages report no
 * error for it.
 */
function endedEarly(finish: FinishPart | undefined): boolean {
  if (!finish) return true;
  const { unified, raw } = finish.finishReason;
  // Packages for AI SDK 7 report "interrupted".
  return ["other", "interrupted"].includes(unified) && !raw && !reported(finish.usage).outputTokens;
}

function isFile({ type }: { readonly type: string }): boolean {
  return type.endsWith("file");
}

async function request<Result>(call: TrackedCall, send: () => PromiseLike<Result>): Promise<Result> {
  try {
    return await send();
  } catch (error) {
    await call.end(call.settleFailure(error));
    throw error;
  }
}

/** Reads the provider's stream to its end, charging as it goes, and settles the job whatever the outcome. */
async function drain(
  options: MiddlewareOptions,
  call: TrackedCall,
  source: ReadableStream<StreamPart>,
  emit: (part: StreamPart) => void,
): Promise<void> {
  const stopCharging = call.chargeEvery(options.chargeEveryMs ?? CHARGE_EVERY_MS);

  let finish: FinishPart | undefined;
  let failure: { error: unknown } | undefined;
  let hasOutput = false;
  let eventUsage: Fields = {};
  let isProvisional = false;
  let isReplayed = false;
  const withheld = new WithheldEvents<StreamPart>();
  const write = (part: StreamPart): void => {
    if (part.type === "raw") {
      const { type, message, usage, replayed } = fieldsOf(part.rawValue);
      // The parts of an event follow it. An earlier response of the same turn has billed replayed output.
      isReplayed = replayed === true;
      if (type === "message_start") eventUsage = fieldsOf(fieldsOf(message).usage);
      // Iterations are left out, because the provider package decides which of them belong to this model.
      if (type === "message_delta")
        eventUsage = mergeUsage(eventUsage, { ...fieldsOf(usage), iterations: null });
      if (type === "message_start" || type === "message_delta") isProvisional = type === "message_start";
      if (!call.params.includeRawChunks) return;
    }
    if ("delta" in part && !isReplayed) call.output.add(part.delta);
    // Some providers send a tool call whole, without deltas.
    hasOutput ||= isFile(part) || part.type === "tool-call";
    if (part.type === "error" || (part.type === "finish" && isFailure(part.finishReason)))
      failure = { error: null };
    if (part.type === "finish") finish = part;
    else if (!call.cutGuard || part.type === "error") emit(part);
    else withheld.push(part, roleOfPart(part)).forEach(emit);
  };
  try {
    await source.pipeTo(new WritableStream({ write }), { signal: call.job.signal });
    if (endedEarly(finish)) failure = { error: null };
  } catch (error) {
    failure = { error };
    throw error;
  } finally {
    stopCharging();
    // An unfinished stream is estimated, unless the estimate would include the history that a compaction dropped.
    const usesEvents = (finish !== undefined && !isProvisional) || call.params.prompt.some(hasSummary);
    const usage = {
      ...reported(finish?.usage),
      ...(usesEvents ? lostInput(eventUsage, finish) : null),
      hasOutput,
      isProvisional,
    };
    await call.end(failure ? call.settleFailure(failure.error, usage) : call.settle("completed", usage));
  }
  const cut = finish && (await call.cutGuard?.(finish));
  // After a failure, it is unknown whether the cap cut a withheld tool call.
  for (const part of withheld.take()) if (!(cut || failure) || !part.type.startsWith("tool-")) emit(part);
  if (cut) emit({ type: "error", error: cut });
  if (finish) emit(cut ? { ...finish, finishReason: { ...finish.finishReason, unified: "error" } } : finish);
}
