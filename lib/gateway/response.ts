import type { Fields } from "../sdk/metering/cap-fields.ts";
import type { OutputEstimate } from "../sdk/metering/estimate.ts";
import type { ReportedUsage } from "../sdk/metering/usage.ts";
import { isObject, objectOf, objectsOf, parseResponse, textOf } from "./fields.ts";
import type { Api } from "./request.ts";

/** `usage` is Chat's chunk that has nothing else. After `last`, no more usage can arrive. */
export type EventKind = "content" | "usage" | "last";

/** Collects the output, usage and ending of one response, streamed or whole. */
export class ResponseReader {
  /** The model reached the end of its answer. */
  isFinished = false;
  hasFailed = false;
  readonly #api: Api;
  readonly #output: OutputEstimate;
  #usage: Fields = {};

  constructor(api: Api, output: OutputEstimate) {
    this.#api = api;
    this.#output = output;
  }

  get usage(): ReportedUsage {
    if (this.#api === "messages") return anthropicUsage(this.#usage);
    const usage = this.#usage;
    const input = objectOf(usage.prompt_tokens_details ?? usage.input_tokens_details);
    const output = objectOf(usage.completion_tokens_details ?? usage.output_tokens_details);
    return {
      inputTokens: usage.prompt_tokens ?? usage.input_tokens,
      cacheReadTokens: input.cached_tokens,
      cacheWriteTokens: input.cache_write_tokens,
      outputTokens: this.#api === "embeddings" ? 0 : (usage.completion_tokens ?? usage.output_tokens),
      reasoningTokens: output.reasoning_tokens,
      totalTokens: usage.total_tokens,
    };
  }

  readBody(body: unknown): void {
    const { usage, error, status, choices, output, content } = objectOf(body);
    this.#addUsage(usage);
    for (const { message } of objectsOf(choices)) this.#addPart(objectOf(message));
    for (const part of [...objectsOf(output), ...objectsOf(content)]) this.#addPart(part);
    this.isFinished = true;
    this.hasFailed = !isObject(body) || Boolean(error) || status === "failed";
  }

  /** `data` is the text of an event's data lines. */
  readEvent(data: string): EventKind {
    if (data === "[DONE]") return this.#finish();
    const event = objectOf(parseResponse(data));
    if (event.error || event.type === "error") {
      this.hasFailed = true;
      this.#addUsage(event.usage);
      // In Responses, `response.failed` follows with the usage.
      return event.error ? "last" : "content";
    }
    if (this.#api === "responses") return this.#readResponsesEvent(event);
    return this.#api === "messages" ? this.#readMessagesEvent(event) : this.#readChatChunk(event);
  }

  #readChatChunk(chunk: Fields): EventKind {
    const choices = objectsOf(chunk.choices);
    for (const { delta, finish_reason: reason } of choices) {
      this.#addPart(objectOf(delta));
      if (reason) this.isFinished = true;
      if (reason === "error") this.hasFailed = true;
    }
    this.#addUsage(chunk.usage);
    return isObject(chunk.usage) && choices.length === 0 ? "usage" : "content";
  }

  #readResponsesEvent({ type, delta, response }: Fields): EventKind {
    this.#output.add(textOf(delta));
    if (!/^response\.(?:completed|incomplete|failed)$/.test(textOf(type))) return "content";
    this.#addUsage(objectOf(response).usage);
    if (type === "response.failed") this.hasFailed = true;
    return this.#finish();
  }

  #readMessagesEvent({ type, message, delta, usage }: Fields): EventKind {
    // The first output count is a placeholder, so a stream that ends early is billed by its text.
    if (type === "message_start")
      this.#addUsage({ ...objectOf(objectOf(message).usage), output_tokens: null });
    if (type === "content_block_delta") this.#addPart(objectOf(delta));
    if (type === "message_delta") this.#addUsage(usage);
    return type === "message_stop" ? this.#finish() : "content";
  }

  #finish(): EventKind {
    this.isFinished = true;
    return "last";
  }

  /** Counts are running totals: each one replaces the earlier value. */
  #addUsage(usage: unknown): void {
    if (!isObject(usage)) return;
    const counts = Object.entries(usage).filter(([, count]) => count !== null);
    this.#usage = { ...this.#usage, ...Object.fromEntries(counts) };
  }

  /** A message, output item, content block or delta of any of the APIs. */
  #addPart(part: Fields): void {
    const { content, text, refusal, thinking, partial_json: json, input } = part;
    const reasoning = part.reasoning_content ?? part.reasoning;
    const toolInput = isObject(input) ? JSON.stringify(input) : input;
    this.#output.add(textOf(content, text, refusal, thinking, reasoning, json, part.arguments, toolInput));
    for (const inner of objectsOf(content)) this.#addPart(inner);
    for (const call of objectsOf(part.tool_calls)) this.#addPart(objectOf(call.function ?? call.custom));
  }
}

/** Cache counts come on top of the input. Compaction is counted only in `iterations`, which also lists the answer. */
function anthropicUsage(usage: Fields): ReportedUsage {
  const iterations = objectsOf(usage.iterations);
  const count = (name: string): number | undefined => {
    const counts = [usage[name]].filter((value) => typeof value === "number");
    const parts = iterations.map((step) => step[name]).filter((value) => typeof value === "number");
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
    outputTokens: count("output_tokens"),
  };
}
