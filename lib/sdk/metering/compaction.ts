import type { Fields } from "./cap-fields.ts";
import { type InputEstimate, MAX_INPUT_TOKENS_DEFAULT } from "./estimate.ts";

/**
 * Estimates a conversation that Anthropic may have compacted. Clients keep sending the messages before the last
 * summary, and Anthropic drops them, so a call is admitted without them.
 *
 * A customer can forge a summary, and another server may read the whole history. The history is therefore held like a
 * document, so that only one call at a time can exceed its hold. It also counts toward an estimated bill, or a forger
 * could avoid paying for it by disconnecting. Both are limited to the context window, so on a server with a
 * larger window than `maxInputTokens`, several calls can exceed their holds.
 */
export function estimateCompacted<Message extends Fields, Estimate extends InputEstimate>(
  messages: Message[],
  isSummary: (part: unknown) => boolean,
  estimate: (messages: Message[]) => Estimate,
  maxInputTokens: number = MAX_INPUT_TOKENS_DEFAULT,
): Estimate {
  const whole = estimate(messages);
  const start = messages.findLastIndex(
    ({ role, content }) => role === "assistant" && Array.isArray(content) && content.some(isSummary),
  );
  if (start <= 0) return whole;
  const kept = estimate(messages.filter(({ role }, index) => index >= start || role === "system"));
  const windowTokens = Math.max(maxInputTokens, kept.ceiling ?? kept.high);
  return {
    ...whole,
    low: kept.low,
    likely: Math.min(whole.likely, windowTokens),
    high: kept.high,
    ceiling: Math.min(whole.ceiling ?? whole.high, windowTokens),
    hasDocuments: true,
  };
}
