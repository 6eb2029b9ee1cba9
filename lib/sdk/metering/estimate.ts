/** What a request puts in the model's context, in any protocol. */
export interface PromptContent {
  /** The text of the messages. */
  readonly prose: string;
  /** Tool definitions, calls, results and schemas, serialized. */
  readonly structured: string;
  readonly files: number;
  readonly messages: number;
}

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
/** Only long runs of one character come near this. */
const CHARS_PER_TOKEN_MAX = 64;

export function estimateInput({ prose, structured, files, messages }: PromptContent): InputEstimate {
  const text = prose + structured;
  const tokens = likelyTokens(text);
  // A token is at least one byte. For long prompts that bound would hold four times too much, so a margin replaces it.
  const highTokens = Math.min(new TextEncoder().encode(text).length, tokens * 1.25 + 256);
  return {
    low: Math.floor(Math.min(prose.trim().split(/\s+/, LOW_INPUT_TOKENS_MAX * 2).length, tokens) / 2),
    likely: Math.ceil(tokens) + files * FILE_TOKENS + messages * TEMPLATE_TOKENS_LIKELY,
    high: Math.ceil(highTokens) + files * FILE_TOKENS + (messages + 1) * TEMPLATE_TOKENS_HIGH,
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

  /** No tokenizer counts fewer, so a smaller reported count is wrong. Zero only if there was no output. */
  get leastPlausible(): number {
    return Math.ceil(Math.max(this.low / 2, this.#chars / CHARS_PER_TOKEN_MAX));
  }
}

/** About four characters per token in alphabetic scripts, and three tokens per four CJK characters. */
function likelyTokens(text: string): number {
  let cjk = 0;
  for (let at = text.search(/[\u2e80-\uffff]/); at >= 0 && at < text.length; at++)
    if (text.charCodeAt(at) >= 0x2e80) cjk++;
  return (text.length - cjk) * 0.25 + cjk * 0.75;
}
