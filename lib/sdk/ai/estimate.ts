import type { CallParams } from "./types.ts";

/** Token counts without a tokenizer. Each use needs its error in a different direction. */
export interface InputEstimate {
  /** For interim charges, which cannot be lowered. */
  readonly low: number;
  /** For the bill, when the provider reports no usage. */
  readonly likely: number;
  /** For the hold. */
  readonly high: number;
}

/** Real costs vary by provider and resolution. The size of the encoded file says little about them. */
const FILE_TOKENS = 1_000;
const TEMPLATE_TOKENS_LIKELY = 4;
const TEMPLATE_TOKENS_HIGH = 32;
/** Some servers silently truncate a prompt to a small context window and count only what remains. */
const LOW_INPUT_TOKENS_MAX = 1_000;
/** Prose averages between four and five characters per token. */
const LOW_CHARS_PER_TOKEN = 6;
const FILE_PART = /^(?:file|image|media|reasoning-file)(?:-|$)/;

export function estimateInput({ prompt, tools, responseFormat }: CallParams): InputEstimate {
  let files = 0;
  const serialize = (value: unknown): string =>
    JSON.stringify(value, (key, inner: { type?: unknown } | null) => {
      const isFile = typeof inner?.type === "string" && FILE_PART.test(inner.type);
      if (isFile) files++;
      return isFile || key === "providerOptions" ? undefined : inner;
    }) ?? "";

  let prose = "";
  let structured = serialize(tools) + (responseFormat?.type === "json" ? serialize(responseFormat) : "");
  for (const { content } of prompt) {
    for (const part of typeof content === "string" ? [{ type: "text", text: content } as const] : content) {
      if (part.type === "text") prose += `${part.text}\n`;
      else structured += serialize(part);
    }
  }
  const text = prose + structured;
  const tokens = likelyTokens(text);
  // A token is at least one byte. For long prompts that bound would hold four times too much, so a margin replaces it.
  const highTokens = Math.min(new TextEncoder().encode(text).length, tokens * 1.25 + 256);
  return {
    low: Math.floor(Math.min(prose.trim().split(/\s+/, LOW_INPUT_TOKENS_MAX * 2).length, tokens) / 2),
    likely: Math.ceil(tokens) + files * FILE_TOKENS + prompt.length * TEMPLATE_TOKENS_LIKELY,
    high: Math.ceil(highTokens) + files * FILE_TOKENS + (prompt.length + 1) * TEMPLATE_TOKENS_HIGH,
  };
}

/** Estimates output tokens from the chunks seen so far. */
export class OutputEstimate {
  #chunks = 0;
  #chars = 0;
  #tokens = 0;

  add(chunk: string): void {
    if (chunk === "") return;
    this.#chunks++;
    this.#chars += chunk.length;
    this.#tokens += likelyTokens(chunk);
  }

  /** A chunk holds at least one token unless a proxy splits it, and then the length is the smaller count. */
  get low(): number {
    return Math.min(this.#chunks, Math.floor(this.#chars / LOW_CHARS_PER_TOKEN));
  }

  get likely(): number {
    return Math.max(this.#chunks, Math.ceil(this.#tokens));
  }
}

/** About four characters per token in alphabetic scripts, and three tokens per four CJK characters. */
function likelyTokens(text: string): number {
  const alphabetic = text.replaceAll(/[\u2e80-\uffff]+/g, "").length;
  return alphabetic * 0.25 + (text.length - alphabetic) * 0.75;
}
