import type { ReportedUsage } from "./usage.ts";

/**
 * Reads the `usage` objects of model servers. `billableUsage` decides whether a total includes a detail such as cached
 * tokens.
 */

/** Where servers that speak OpenAI's protocols put each count. */
const OPENAI_PATHS = {
  inputTokens: ["prompt_tokens", "input_tokens"],
  outputTokens: ["completion_tokens", "output_tokens"],
  totalTokens: ["total_tokens"],
  cacheReadTokens: [
    "prompt_tokens_details.cached_tokens",
    "input_tokens_details.cached_tokens",
    "cache_read_input_tokens", // Portkey, LiteLLM
    "prompt_cache_hit_tokens", // DeepSeek
    "cached_tokens", // Kimi
    "num_cached_tokens", // Mistral
  ],
  cacheWriteTokens: [
    "prompt_tokens_details.cache_write_tokens",
    "input_tokens_details.cache_write_tokens",
    "prompt_tokens_details.cache_creation_tokens", // LiteLLM
    "prompt_tokens_details.cache_creation_input_tokens", // any-llm
    "cache_creation_input_tokens", // Portkey, LiteLLM
  ],
  cacheWrite1hTokens: [
    "prompt_tokens_details.cache_write_tokens_details.ttl_12h_tokens",
    "input_tokens_details.cache_write_tokens_details.ttl_12h_tokens",
    "prompt_tokens_details.cache_creation_token_details.ephemeral_1h_input_tokens", // LiteLLM
    "cache_creation.ephemeral_1h_input_tokens",
  ],
  reasoningTokens: [
    "completion_tokens_details.reasoning_tokens",
    "output_tokens_details.reasoning_tokens",
    "reasoning_tokens", // SGLang
  ],
  audioInputTokens: ["prompt_tokens_details.audio_tokens", "input_tokens_details.audio_tokens"],
  audioInputSeconds: ["prompt_audio_seconds"], // Mistral
  audioOutputTokens: ["completion_tokens_details.audio_tokens", "output_tokens_details.audio_tokens"],
  webSearches: ["server_tool_use.web_search_requests"],
} satisfies { [Name in keyof ReportedUsage]: string[] };

/**
 * Reads usage in OpenAI's formats. For each count it takes the first non-zero value, because proxies send a count under
 * several names and set the unused names to 0.
 */
export function openAiUsage(usage: unknown): ReportedUsage {
  const counts = Object.entries(OPENAI_PATHS).map(([name, paths]) => {
    const values = paths.map((path) => valueAt(usage, path));
    return [name, values.find(Boolean) ?? values.find((value) => value === 0)];
  });
  return Object.fromEntries(counts) as ReportedUsage;
}

/**
 * Reads Anthropic's usage, whose input count excludes cached tokens. Tokens spent on compacting the context appear only
 * in the `iterations` list, which also has an entry for the answer itself.
 */
export function anthropicUsage(usage: unknown): ReportedUsage {
  const listed = valueAt(usage, "iterations");
  const iterations: unknown[] = Array.isArray(listed) ? listed : [];
  const count = (path: string): number | undefined => {
    const counts = [valueAt(usage, path)].filter((value) => typeof value === "number");
    const parts = iterations.map((step) => valueAt(step, path)).filter((value) => typeof value === "number");
    if (parts.length > 0) counts.push(parts.reduce((sum, part) => sum + part));
    return counts.length > 0 ? Math.max(...counts) : undefined;
  };
  const input = count("input_tokens");
  const cacheReadTokens = count("cache_read_input_tokens") ?? 0;
  const cacheWriteTokens = count("cache_creation_input_tokens") ?? 0;
  return {
    inputTokens: input === undefined ? undefined : input + cacheReadTokens + cacheWriteTokens,
    cacheReadTokens,
    cacheWriteTokens,
    cacheWrite1hTokens: count("cache_creation.ephemeral_1h_input_tokens"),
    outputTokens: count("output_tokens"),
    reasoningTokens: count("output_tokens_details.thinking_tokens"),
    webSearches: count("server_tool_use.web_search_requests"),
  };
}

export function valueAt(value: unknown, path: string): unknown {
  return path
    .split(".")
    .reduce((inner, name) => (inner as Record<string, unknown> | null | undefined)?.[name], value);
}
