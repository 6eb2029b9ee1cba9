import type { Fields } from "../../sdk/metering/cap-fields.ts";
import type { OutputEstimate } from "../../sdk/metering/estimate.ts";
import { mergeUsage } from "../../sdk/metering/running-usage.ts";
import { isCount, type ReportedUsage } from "../../sdk/metering/usage.ts";
import { anthropicUsage, openAiUsage, valueAt } from "../../sdk/metering/usage-formats.ts";
import { isObject, objectOf, objectsOf, parseResponse, joinStringValues } from "./fields.ts";
import { hasContent, hasNoModelOutput } from "./no-answer.ts";
import { isWebSearch } from "./provider-tools.ts";
import type { Api } from "./request.ts";
import { ToolRoundEstimate } from "./tool-round-estimate.ts";

/** `usage` is a Chat chunk that contains only usage. After a `last` event, no more usage can arrive. */
export type EventKind = "content" | "usage" | "last";

/** The maximum number of choices to track in one response. It exceeds the highest `n` that a request may have. */
const CHOICES_MAX = 256;
/** The Responses API reports its search count here, outside `usage`. */
const SEARCH_COUNT = "tool_usage.web_search.num_requests";
/** Events of the Responses and Messages APIs that report progress or announce output. */
const STATUS_EVENT =
  /^(?:ping|keepalive|message_\w+|content_block_start|response\.(?:created|queued|in_progress|failed|\w+\.added))$/;
/** Their other events, which can be empty, like those of a reasoning item without a summary. */
const CONTENT_EVENT = /^(?:content_block_|response\.)/;

function hasEventOutput(event: Fields, data: string): boolean {
  const type = joinStringValues(event.type);
  if (STATUS_EVENT.test(type)) return hasContent(objectOf(event.response).output);
  return CONTENT_EVENT.test(type) ? hasContent(event) : !hasNoModelOutput(data);
}

/** Collects the output, usage and ending of one response, streamed or whole. */
export class ResponseReader {
  /** The model reached the end of its answer. */
  isFinished = false;
  hasFailed = false;
  /** The provider reported that the output cap ended the answer. */
  hasReachedCap = false;
  /** The provider reported an error, as opposed to sending an unreadable response. */
  isError = false;
  /**
   * Whether the model produced any output, including output that the estimate cannot count, such as audio or unfamiliar
   * events.
   */
  hasOutput = false;
  readonly #api: Api;
  readonly #output: OutputEstimate;
  readonly #searchesMax: number;
  readonly #choiceUsage = new Map<unknown, Fields>();
  #usage: Fields = {};
  #isProvisional = false;
  #searches = 0;
  #reportedSearches: unknown;
  #rereads = new ToolRoundEstimate();

  /**
   * `allowedSearches` is 0 if the request did not limit web searches, for example because the model searches without a
   * tool.
   */
  constructor(api: Api, output: OutputEstimate, allowedSearches: number = 0) {
    this.#searchesMax = allowedSearches || Infinity;
    this.#api = api;
    this.#output = output;
  }

  get usage(): ReportedUsage {
    const usage =
      this.#api === "messages"
        ? this.#rereads.addedTo(anthropicUsage(this.#usage))
        : openAiUsage({ ...this.#usageOfChoices(), ...this.#usage });
    return Object.assign(usage, this.#api === "embeddings" ? { outputTokens: 0 } : null, {
      hasOutput: this.hasOutput,
      isProvisional: this.#isProvisional,
      webSearches: this.#billedSearches(this.#reportedSearches ?? usage.webSearches),
    });
  }

  /**
   * Returns the number of searches to bill. The provider's count is preferred, because one paid search can appear as
   * several items.
   */
  #billedSearches(reported: unknown): number {
    // A count above the allowed number is accepted only up to the number of searches in the response.
    if (isCount(reported)) return Math.min(reported, Math.max(this.#searchesMax, this.#searches));
    return this.isFinished && !this.hasFailed ? this.#searches : Math.min(this.#searches, this.#searchesMax);
  }

  /** A resumed response repeats earlier output without marking it, so its length cannot refute the reported count. */
  readBody(body: unknown, isResumed: boolean = false): void {
    const { usage, error, status, type, object, choices, output, content } = objectOf(body);
    this.#addUsage(usage);
    this.#readStopReason(body);
    this.#reportedSearches = valueAt(body, SEARCH_COUNT);
    for (const choice of objectsOf(choices)) this.#readChoice(choice, choice.message);
    const parts = [output, content, objectOf(body).incomplete_content].flatMap(objectsOf);
    if (!isResumed || !this.#usage.output_tokens) for (const part of parts) this.#addPart(part);
    this.hasOutput ||= hasContent(parts);
    this.#searches = parts.filter(isWebSearch).length;
    this.isFinished = true;
    if (!isObject(body)) this.hasFailed = true;
    if (error || status === "failed" || type === "error" || object === "error") this.#fail();
    this.hasOutput ||= this.#api === "embeddings" && !this.hasFailed;
  }

  /** `data` is the text of the event's data lines. An event named `error` is a failure whatever its data. */
  readEvent(data: string, isNamedError = false): EventKind {
    if (data === "[DONE]") return this.#finish();
    const event = objectOf(parseResponse(data));
    if (isNamedError || event.error || event.type === "error" || event.object === "error") {
      this.#fail();
      this.#addUsage(event.usage);
      // The Responses API sends `response.failed` with the usage after its error event, so that event is not the last.
      return event.error ? "last" : "content";
    }
    // An earlier response of the same turn has billed this output.
    if (event.replayed === true) return "content";
    if (!Array.isArray(event.choices)) this.hasOutput ||= hasEventOutput(event, data);
    if (this.#api === "responses") return this.#readResponsesEvent(event);
    return this.#api === "messages" ? this.#readMessagesEvent(event) : this.#readChatChunk(event);
  }

  #readChatChunk(chunk: Fields): EventKind {
    const choices = objectsOf(chunk.choices);
    for (const choice of choices) this.#readChoice(choice, choice.delta);
    this.#addUsage(chunk.usage ?? objectOf(chunk.x_groq).usage);
    return isObject(chunk.usage) && choices.length === 0 ? "usage" : "content";
  }

  #readChoice({ index, finish_reason: reason, error, usage }: Fields, part: unknown): void {
    this.#addPart(objectOf(part));
    this.hasOutput ||= Object.entries(objectOf(part)).some(
      ([name, value]) => name !== "role" && (Array.isArray(value) ? value.length > 0 : Boolean(value)),
    );
    if (isObject(usage) && this.#choiceUsage.size < CHOICES_MAX) this.#choiceUsage.set(index, usage);
    if (reason) this.isFinished = true;
    this.hasReachedCap ||= reason === "length" || reason === "max_tokens";
    // Portkey sends the type of an error, such as `overloaded_error`, as the finish reason.
    if (error || joinStringValues(reason).endsWith("error")) this.#fail();
  }

  /** Kimi streams the usage inside each choice. Choices share their input. */
  #usageOfChoices(): Fields {
    const all = [...this.#choiceUsage.values()];
    if (all.length <= 1) return all[0] ?? {};
    const output = all.reduce((sum, usage) => sum + Number(usage.completion_tokens), 0);
    return { ...all[0], completion_tokens: output, total_tokens: undefined };
  }

  #readResponsesEvent({ type, delta, item, response }: Fields): EventKind {
    this.#output.add(joinStringValues(delta));
    if (type === "response.output_item.done" && isWebSearch(objectOf(item))) this.#searches++;
    if (!/^response\.(?:completed|incomplete|failed)$/.test(joinStringValues(type))) return "content";
    const { usage, output } = objectOf(response);
    this.#addUsage(usage);
    this.#readStopReason(response);
    this.#reportedSearches = valueAt(response, SEARCH_COUNT);
    this.#searches = Math.max(this.#searches, objectsOf(output).filter(isWebSearch).length);
    if (type === "response.failed") this.#fail();
    return this.#finish();
  }

  #readMessagesEvent({ type, message, delta, usage, content_block: block }: Fields): EventKind {
    // Ignore the initial output and search counts, which are placeholders. A stream that ends early is then billed by
    // its content.
    if (type === "message_start")
      this.#addUsage(
        { ...objectOf(objectOf(message).usage), output_tokens: null, server_tool_use: null },
        true,
      );
    if (type === "content_block_start" && isWebSearch(objectOf(block))) this.#searches++;
    if (type === "content_block_start") this.#rereads.addBlock(objectOf(block));
    if (type === "content_block_delta") this.#addPart(objectOf(delta));
    if (type === "message_delta") this.#addUsage(usage);
    if (type === "message_delta") this.#readStopReason(delta);
    return type === "message_stop" ? this.#finish() : "content";
  }

  #readStopReason(ending: unknown): void {
    const reason = valueAt(ending, "stop_reason") ?? valueAt(ending, "incomplete_details.reason");
    this.hasReachedCap ||= reason === "max_tokens" || reason === "max_output_tokens";
  }

  #fail(): void {
    this.hasFailed = true;
    this.isError = true;
  }

  #finish(): EventKind {
    this.isFinished = true;
    return "last";
  }

  /** Usage counts are running totals, so a report resets the estimate of later rounds. */
  #addUsage(usage: unknown, isProvisional: boolean = false): void {
    if (!isObject(usage)) return;
    this.#isProvisional = isProvisional;
    this.#rereads = new ToolRoundEstimate();
    this.#usage = mergeUsage(this.#usage, usage);
  }

  /** Counts the output in a message, output item, content block or delta of any of the APIs. */
  #addPart(part: Fields): void {
    const { content, text, refusal, thinking, partial_json: json, input } = part;
    const reasoning = part.reasoning_content ?? part.reasoning;
    const toolInput = isObject(input) ? JSON.stringify(input) : input;
    this.#output.add(
      joinStringValues(content, text, refusal, thinking, reasoning, json, part.arguments, toolInput),
    );
    for (const inner of objectsOf(content)) this.#addPart(inner);
    for (const call of objectsOf(part.tool_calls)) this.#addPart(objectOf(call.function ?? call.custom));
  }
}
