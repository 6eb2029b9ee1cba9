import type { CallParams } from "./types.ts";

/** OpenAI's `maxCompletionTokens` takes precedence over `maxOutputTokens`. */
export function outputCapOf(params: CallParams): number | undefined {
  const override = params.providerOptions?.openai?.maxCompletionTokens;
  return typeof override === "number" ? override : params.maxOutputTokens;
}

export function withOutputCap(params: CallParams, cap: number): CallParams {
  const capped = { ...params, maxOutputTokens: cap };
  const openai = params.providerOptions?.openai;
  if (openai?.maxCompletionTokens === undefined) return capped;
  return {
    ...capped,
    providerOptions: { ...params.providerOptions, openai: { ...openai, maxCompletionTokens: cap } },
  };
}

/** The Anthropic provider adds the thinking budget on top of the output cap. */
export function thinkingBudgetOf(params: CallParams): number {
  const thinking = params.providerOptions?.anthropic?.thinking as
    | { type?: string; budgetTokens?: number }
    | undefined;
  return thinking?.type === "enabled" ? (thinking.budgetTokens ?? 0) : 0;
}

/** The largest cap from `low` to `high` that fits. `low` is known to fit. */
export function largestCap(low: number, high: number, fits: (cap: number) => boolean): number {
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle - 1;
  }
  return low;
}
