/** The values of `ttl` that select long-lived cache writes: Anthropic's and OpenAI's. */
export const LONG_CACHE_TTLS: readonly unknown[] = ["1h", "12h"];

export interface TokenCounts {
  /** All input tokens, including cache reads and writes. */
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  /** All output tokens, including reasoning. */
  readonly outputTokens: number;
  readonly reasoningTokens: number;
  /** The cache writes that last an hour or longer. This and the counts below are absent if they are 0. */
  readonly cacheWrite1hTokens?: number;
  /** The part of the uncached input that is audio. */
  readonly audioInputTokens?: number;
  readonly audioOutputTokens?: number;
  /** Web searches that the provider ran. */
  readonly webSearches?: number;
}

/** Counts as the provider sent them. Any of them can be missing or wrong. */
export type ReportedUsage = {
  readonly [Name in keyof TokenCounts | "totalTokens" | "audioInputSeconds"]?: unknown;
} & {
  /** The call failed through no fault of its caller, so missing counts are estimated in the customer's favor. */
  readonly isProviderFault?: boolean;
  /** The caller received output, even if none of it could be counted. */
  readonly hasOutput?: boolean;
  /** The counts are those that open a stream, so they do not show that the model ran. */
  readonly isProvisional?: boolean;
};

/** What the caller saw of the call. */
export interface ObservedCall {
  readonly isComplete: boolean;
  readonly likelyInputTokens: number;
  readonly likelyOutputTokens: number;
  /** The smallest plausible output count. A reported count below it is wrong. */
  readonly leastOutputTokens: number;
}

export interface BillableUsage {
  readonly counts: TokenCounts;
  readonly estimated: boolean;
}

/**
 * Returns the token counts to bill, or null if the call is free. It keeps the provider's counts where they are
 * plausible, and derives or estimates the others.
 */
export function billableUsage(sent: ReportedUsage, observed: ObservedCall): BillableUsage | null {
  const reported = withAudioInside(sent);
  const details = {
    cacheReadTokens: countOf(reported.cacheReadTokens),
    cacheWriteTokens: countOf(reported.cacheWriteTokens),
    reasoningTokens: countOf(reported.reasoningTokens),
  };
  const cached = details.cacheReadTokens + details.cacheWriteTokens;
  const reasoning = details.reasoningTokens;
  const total = countOf(reported.totalTokens);
  const webSearches = countOf(reported.webSearches);
  let input = countOf(reported.inputTokens);
  let output = countOf(reported.outputTokens);

  const usedTokens = reported.isProvisional ? 0 : input + output + total + cached + reasoning;
  const seenTokens = observed.likelyOutputTokens + usedTokens;
  if (reported.isProviderFault && !reported.hasOutput && seenTokens + webSearches === 0) return null;

  // Trust final counts whose input and output add up to the total, even if they look implausible: a visible reasoning
  // summary can be longer than the billed output, and reasoning can exceed the output cap. Counts from an interrupted
  // stream may not be final.
  const isFinal = observed.isComplete || output >= observed.leastOutputTokens;
  const isConsistent = isFinal && output > 0 && total === input + output;
  // Providers report a missing count as 0, so a 0 is trusted only if the rest of the call confirms it.
  const hasOutput = isConsistent || (isCount(reported.outputTokens) && output >= observed.leastOutputTokens);
  const isEmpty = observed.isComplete && !reported.hasOutput;
  const isFree = reported.inputTokens === 0 && hasOutput && output + total === 0 && isEmpty;
  const isItemized =
    isConsistent &&
    reported.cacheReadTokens !== undefined &&
    observed.likelyInputTokens <= WAIVED_INPUT_TOKENS_MAX;
  const hasInput = isCount(reported.inputTokens) && (input + cached > 0 || isFree || isItemized);
  let estimated = !hasInput || !hasOutput;

  if (hasInput && hasOutput) {
    // Some servers leave reasoning tokens out of the output count, or cached tokens out of the input count.
    const surplus = total - input - output;
    const isOutside = (part: number, whole: number): boolean =>
      part > whole || surplus === cached + reasoning;
    const isReasoningOutside = isOutside(reasoning, output) || surplus === reasoning;
    // Older LiteLLM counts cache reads inside the input, and cache writes neither there nor in the total.
    if (surplus === 0 && cached > input && details.cacheReadTokens <= input)
      input += details.cacheWriteTokens;
    else if (isOutside(cached, input) || (surplus === cached && !isReasoningOutside)) input += cached;
    if (isConsistent) details.reasoningTokens = Math.min(reasoning, output);
    else if (isReasoningOutside) output += reasoning;
  }
  if (!hasOutput) {
    const derived = hasInput ? total - input : 0;
    const isDerived = derived > 0 && derived >= observed.leastOutputTokens;
    output = Math.max(isDerived ? derived : observed.likelyOutputTokens, reasoning);
  }
  if (!hasInput) input = total > output ? total - output : observed.likelyInputTokens;
  input = Math.max(input, cached);
  if (!hasInput && total <= output && reported.isProviderFault)
    details.cacheReadTokens = input - details.cacheWriteTokens;
  if (total > input + output) {
    // Tokens that appear only in the total are hidden reasoning.
    details.reasoningTokens += total - input - output;
    output = total - input;
    estimated = true;
  }
  const parts = Object.entries({
    cacheWrite1hTokens: Math.min(countOf(reported.cacheWrite1hTokens), details.cacheWriteTokens),
    audioInputTokens: Math.min(
      countOf(reported.audioInputTokens),
      input - details.cacheReadTokens - details.cacheWriteTokens,
    ),
    audioOutputTokens: Math.min(countOf(reported.audioOutputTokens), output),
    webSearches,
  }).filter(([, count]) => count > 0);
  return {
    counts: { inputTokens: input, outputTokens: output, ...details, ...Object.fromEntries(parts) },
    estimated,
  };
}

/**
 * Adds audio tokens to the input count if the server left them out, as Voxtral does. Older Voxtral versions report only
 * the audio's length in seconds, so its tokens are derived from the total.
 */
function withAudioInside(reported: ReportedUsage): ReportedUsage {
  const { inputTokens: input, outputTokens: output, totalTokens: total } = reported;
  if (!isCount(input) || !isCount(output)) return reported;
  const surplus = countOf(total) - input - output;
  const audio = countOf(reported.audioInputTokens) || (Number(reported.audioInputSeconds) > 0 ? surplus : 0);
  const reasoning = countOf(reported.reasoningTokens);
  const isOutside = total ? surplus !== reasoning && [0, reasoning].includes(surplus - audio) : audio > input;
  return audio > 0 && isOutside
    ? { ...reported, inputTokens: input + audio, audioInputTokens: audio }
    : reported;
}

/**
 * A reported input of 0 is trusted for prompts up to this size, because OpenRouter reports and charges no input for a
 * linked video. For a longer prompt, 0 means that the count is missing.
 */
const WAIVED_INPUT_TOKENS_MAX = 2_000;
/**
 * A reported count above this is treated as invalid. No real call has so many tokens, and pricing a much larger count
 * would fail.
 */
const TOKENS_MAX = 1_000_000_000;

export function isCount(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= TOKENS_MAX;
}

function countOf(value: unknown): number {
  return isCount(value) ? value : 0;
}
