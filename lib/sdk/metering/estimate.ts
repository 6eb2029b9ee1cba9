import { estimateDenseTokens } from "./dense-tokens.ts";

/** What a request puts in the model's context, in any protocol. */
export interface PromptContent {
  /** The text of the messages. */
  readonly prose: string;
  /** Tool definitions, calls, results and schemas, serialized. */
  readonly structured: string;
  /** The definitions of tools that enter the context only if a search finds them, serialized. */
  readonly deferred?: string;
  /** Images, audio, video and documents. */
  readonly files: number;
  readonly documents: readonly PromptDocument[];
  readonly messages: number;
  /** Input tokens that the provider adds to the request. See added-tokens.ts. */
  readonly addedTokens?: number;
}

/**
 * The estimated tokens of an attached file, such as a PDF. It is a range, because files of the same size can have very
 * different token counts. Holdfast tries to hold `wanted` tokens, and refuses the call only if it cannot hold `needed`.
 */
export interface PromptDocument {
  readonly needed: number;
  readonly wanted: number;
}

/** The estimate for a file given by URL or id. Its size is unknown, because only the provider downloads it. */
export const LINK: PromptDocument = { needed: 0, wanted: Infinity };

/**
 * Input token counts, estimated without a tokenizer. There are several estimates, because a charge must not be too high
 * and a hold must not be too low.
 */
export interface InputEstimate {
  /** For interim charges, which cannot be lowered. */
  readonly low: number;
  /** For the bill, when the provider reports no usage. */
  readonly likely: number;
  /** An upper estimate. It determines the smallest acceptable hold, and how much of the hold is left for output. */
  readonly high: number;
  /** With images, documents or deferred tools, the hold grows toward this count as far as the quota allows. */
  readonly ceiling?: number;
  /** Set if documents, deferred tools or a compacted history raise the ceiling. The real count can far exceed `high`. */
  readonly hasDocuments?: true;
}

/** A flat token estimate per file. Real counts depend on the provider and the resolution more than on the file's size. */
const FILE_TOKENS = 1_000;
/**
 * The most tokens that one image can have. Most models count at most 5,000. GPT-4o mini counts up to 48,169, so that an
 * image costs as much as on GPT-4o.
 */
const imageTokensMax = (modelId: string): number => (/gpt-4o-mini/i.test(modelId) ? 50_000 : 5_000);
export const MAX_INPUT_TOKENS_DEFAULT = 200_000;
/**
 * The tokens per byte that a document such as a PDF must hold. A scanned page has this few. Size gives no upper bound,
 * because text is compressed and each page also counts as an image.
 */
const DOCUMENT_TOKENS_PER_BYTE = 0.01;
/** A call is admitted if it can hold at least 1/25 of the full estimate for its deferred tools. */
const NEEDED_DIVISOR = 25;
/**
 * Bytes of compressed audio or video per token. Gemini counts 32 tokens for a second of speech, which takes about 2,000
 * bytes, and about 300 tokens for a second of video.
 */
const RECORDING_BYTES_PER_TOKEN = 64;
/** Telephone-quality WAV has 8,000 bytes per second, which at 32 tokens per second is 250 bytes per token. */
const WAV_BYTES_PER_TOKEN = 250;
export const AUDIO_VIDEO_URL_PATTERN =
  /^data:(?:audio|video)|^https?:[^?#]*\.(?:aac|aiff|avi|flac|m4a|mov|mp[34]|mpe?g|og[ag]|opus|wav|webm)(?:[?#]|$)/i;
const DATA_URL_PREFIX_MAX = 256;
const TEMPLATE_TOKENS_LIKELY = 4;
const TEMPLATE_TOKENS_HIGH = 32;
/**
 * Limits the low estimate, because some servers silently truncate a prompt to a small context window and count only
 * what remains.
 */
const LOW_INPUT_TOKENS_MAX = 1_000;
/** Characters per token for the low estimate. Prose averages four to five, so dividing by six underestimates the tokens. */
const LOW_CHARS_PER_TOKEN = 6;
/** The maximum number of characters that one token can plausibly contain. Only long runs of one character come close. */
const CHARS_PER_TOKEN_MAX = 64;

/**
 * Estimates a request's input tokens. Documents and provider-added tokens cannot raise the estimate above
 * `maxInputTokens`, because the model would reject a longer input.
 */
export function estimateInput(
  { prose, structured, deferred = "", files, documents, messages, addedTokens = 0 }: PromptContent,
  maxInputTokens: number = MAX_INPUT_TOKENS_DEFAULT,
  modelId: string = "",
): InputEstimate {
  const text = prose + structured;
  const tokens = likelyTokens(text);
  const images = files - documents.length;
  const known = heldTokens(text, tokens) + images * FILE_TOKENS + (messages + 1) * TEMPLATE_TOKENS_HIGH;
  const deferredTokens = heldTokens(deferred);
  const totalOf = (amount: keyof PromptDocument, extraTokens: number): number =>
    Math.min(
      Math.max(known, maxInputTokens),
      documents.reduce((sum, each) => sum + FILE_TOKENS + each[amount], known + addedTokens + extraTokens),
    );
  const high = totalOf(
    "needed",
    Math.min(deferredTokens, FILE_TOKENS + Math.ceil(deferredTokens / NEEDED_DIVISOR)),
  );
  const ceiling = totalOf("wanted", deferredTokens + images * (imageTokensMax(modelId) - FILE_TOKENS));
  return {
    low: Math.floor(Math.min(prose.trim().split(/\s+/, LOW_INPUT_TOKENS_MAX * 2).length, tokens) / 2),
    likely: Math.ceil(tokens) + files * FILE_TOKENS + messages * TEMPLATE_TOKENS_LIKELY,
    high,
    ...(ceiling > high && { ceiling }),
    ...(totalOf("wanted", deferredTokens) > high && { hasDocuments: true }),
  };
}

/**
 * An upper estimate of a text's tokens. The byte length is a strict bound, but for long prompts that bound would make
 * the hold four times too large. An estimate with a margin is therefore used whenever the estimate is lower.
 */
function heldTokens(text: string, tokens: number = likelyTokens(text)): number {
  const withMargin = Math.max(tokens * 1.25, estimateDenseTokens(text)) + 256;
  return Math.ceil(Math.min(new TextEncoder().encode(text).length, withMargin));
}

/**
 * Estimates a file's tokens, or returns null for an image. `data` is bytes, base64 or a data URL. Any other value is
 * treated as a link.
 */
export function estimateDocumentTokens(mediaType: string, data: unknown): PromptDocument | null {
  const [prefix = "", type = mediaType] =
    (typeof data === "string" && /^data:([^;,]+)?[^,]*,/i.exec(data.slice(0, DATA_URL_PREFIX_MAX))) || [];
  // Some servers take a recording as `image_url`.
  if (/^image\b/i.test(type))
    return typeof data === "string" && AUDIO_VIDEO_URL_PATTERN.test(data) ? LINK : null;
  let bytes: number;
  if (data instanceof Uint8Array) bytes = data.byteLength;
  // OpenAI's file ids begin with "file-".
  else if (typeof data !== "string" || (prefix === "" && /^$|^file-|:/.test(data))) return LINK;
  else bytes = (data.length - prefix.length) * (prefix === "" || /base64,$/i.test(prefix) ? 0.75 : 1);
  const inFull = (tokens: number): PromptDocument => ({ needed: tokens, wanted: tokens });
  if (/^(?:audio|video)\b/i.test(type)) {
    const tokens = Math.ceil(
      bytes / (/wav|pcm/i.test(type) ? WAV_BYTES_PER_TOKEN : RECORDING_BYTES_PER_TOKEN),
    );
    return inFull(Math.max(0, tokens - FILE_TOKENS));
  }
  // A text file can have a token per byte.
  if (/^text\b|[/+](?:json|xml|csv)$/i.test(type)) return inFull(Math.ceil(bytes));
  return { needed: Math.ceil(bytes * DOCUMENT_TOKENS_PER_BYTE), wanted: Infinity };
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

  /**
   * A lower bound on the output tokens: the number of chunks or the estimate from the text's length, whichever is
   * smaller. A chunk normally has at least one token, but a proxy may split chunks further.
   */
  get low(): number {
    return Math.min(this.#chunks, Math.floor(this.#chars / LOW_CHARS_PER_TOKEN));
  }

  get likely(): number {
    return Math.max(this.#chunks, Math.ceil(this.#tokens));
  }

  /**
   * The smallest output count that any tokenizer could give, so a smaller reported count is wrong. Zero only if there
   * was no output.
   */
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
