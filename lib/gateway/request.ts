import {
  CAP_FIELDS,
  CHOICE_FIELDS,
  type Fields,
  lowered,
  requestedCap,
  requestedChoices,
  withCapFields,
} from "../sdk/metering/cap-fields.ts";
import { estimateInput, type InputEstimate } from "../sdk/metering/estimate.ts";
import { MIN_OUTPUT_TOKENS, type OutputRange } from "../sdk/metering/hold.ts";
import { isObject, objectOf, objectsOf } from "./fields.ts";
import type { Model } from "./model.ts";

/** What a request may cost, and how to fit it into a hold. */

export type Api = "chat" | "responses" | "messages" | "embeddings";

/** A request that the gateway does not relay. `field` is the cause. */
export class UnsupportedRequest extends Error {
  override readonly name = "UnsupportedRequest";
  readonly field: string;

  constructor(field: string, reason: string) {
    super(`${field} ${reason}.`);
    this.field = field;
  }
}

const STORED =
  "is not supported: content stored at the provider has no known cost and is shared by all customers. Send the content in the request";
const SERVER_TOOL =
  "is not supported: tools that the provider runs have costs that a hold cannot bound. Use tools that your client runs";
const OTHER_PRICE = "is not supported: it changes the model or its price";
const REFUSED_FIELDS: Readonly<Record<string, string>> = {
  store: STORED,
  previous_response_id: STORED,
  conversation: STORED,
  prompt: STORED,
  container: STORED,
  thread: STORED,
  background: "is not supported: a background response reports no usage to bill",
  web_search_options: SERVER_TOOL,
  search_parameters: SERVER_TOOL,
  mcp_servers: SERVER_TOOL,
  plugins: SERVER_TOOL,
  models: OTHER_PRICE,
  fallbacks: OTHER_PRICE,
};
const PREMIUM_TIERS: Readonly<Record<string, readonly unknown[]>> = {
  service_tier: ["priority", "scale"],
  speed: ["fast"],
};
const PROSE_FIELDS = ["system", "instructions", "messages", "input"];
const SCHEMA_FIELDS = ["tools", "functions", "response_format", "text", "output_config", "prediction"];
const CHECKED_FIELDS = new Set([
  ...Object.keys({ ...REFUSED_FIELDS, ...PREMIUM_TIERS }),
  ...CAP_FIELDS,
  ...CHOICE_FIELDS,
  ...PROSE_FIELDS,
  ...SCHEMA_FIELDS,
  "model",
  "stream",
  "stream_options",
]);
const CLIENT_TOOL =
  /^(?:function|custom|namespace|local_shell|apply_patch|computer|computer_use_preview|(?:bash|text_editor|computer|memory)_\d+)$/;
const FILE_PART = /^(?:(?:input_)?(?:image|audio|video|file)(?:_url)?|document|computer_screenshot)$/;
/** Fields that are counted as prose, and encrypted reasoning, whose length says nothing about its tokens. */
const NOT_STRUCTURED = new Set([
  "type",
  "role",
  "text",
  "content",
  "output",
  "signature",
  "encrypted_content",
]);
/** Anthropic's minimum. */
const THINKING_TOKENS_MIN = 1_024;
/** OpenAI's maximum. */
const CHOICES_MAX = 128;

/** Throws `UnsupportedRequest` for anything whose cost a hold could not bound. */
export function checkRequest(body: Fields): void {
  for (const [name, value] of Object.entries(body)) {
    // Servers written in Go match field names in any case.
    const folded = name.toUpperCase().toLowerCase();
    if (!CHECKED_FIELDS.has(folded)) continue;
    if (folded !== name) throw new UnsupportedRequest(name, `must be written as ${folded}`);
    const isUsed = value !== null && value !== false && !(Array.isArray(value) && value.length === 0);
    const reason = REFUSED_FIELDS[name];
    if (isUsed && reason !== undefined) throw new UnsupportedRequest(name, reason);
    if (PREMIUM_TIERS[name]?.includes(value)) throw new UnsupportedRequest(name, OTHER_PRICE);
  }
  if (typeof (body.stream ?? false) !== "boolean")
    throw new UnsupportedRequest("stream", "must be a boolean");
  for (const name of CHOICE_FIELDS) {
    const count = body[name] ?? 1;
    if (typeof count !== "number" || !Number.isInteger(count) || count < 1 || count > CHOICES_MAX)
      throw new UnsupportedRequest(name, `must be an integer from 1 to ${CHOICES_MAX}`);
  }
  for (const [index, tool] of objectsOf(body.tools).entries()) {
    const { type, execution, environment } = tool;
    const isLocal =
      (type === "tool_search" && execution === "client") ||
      (type === "shell" && (objectOf(environment).type ?? "local") === "local");
    if (typeof type === "string" && !isLocal && !CLIENT_TOOL.test(type))
      throw new UnsupportedRequest(`tools.${index}`, SERVER_TOOL);
  }
}

/** Throws `UnsupportedRequest` if the input refers to stored content. */
export function estimateRequest(api: Api, body: Fields): InputEstimate {
  const content = { prose: "", structured: "", files: 0, messages: 0 };
  let tokenIds = 0;
  const add = (part: unknown): void => {
    if (typeof part === "string") content.prose += `${part}\n`;
    else if (typeof part === "number") tokenIds++;
    else if (Array.isArray(part)) part.forEach(add);
    else if (isObject(part)) addPart(part);
  };
  const addPart = (part: Fields): void => {
    const { type, role, text, content: inner, output } = part;
    const source = objectOf(part.source ?? part.file);
    if (part.file_id || source.file_id) throw new UnsupportedRequest("file_id", STORED);
    if (type === "item_reference" || (part.id && !type && !role))
      throw new UnsupportedRequest("item_reference", STORED);
    if (role !== undefined) content.messages++;
    if (source.type === "text" || source.type === "content") add([source.data, source.content]);
    else if (typeof type === "string" && FILE_PART.test(type)) content.files++;
    else {
      add([text, inner, output]);
      const others = Object.keys(part)
        .filter((name) => !NOT_STRUCTURED.has(name))
        .map((name) => `${JSON.stringify(name)}:${JSON.stringify(part[name])}`);
      if (others.length > 0) content.structured += `{${others.join(",")}}`;
    }
  };
  for (const name of PROSE_FIELDS) {
    add(body[name]);
    // A plain string, such as `input` or `system`, becomes a message with its own template tokens.
    if (api !== "embeddings" && typeof body[name] === "string") content.messages++;
  }
  for (const name of SCHEMA_FIELDS) if (body[name]) content.structured += JSON.stringify(body[name]);
  const { low, likely, high } = estimateInput(content);
  const exact = api === "embeddings" ? tokenIds : 0;
  return { low, likely: likely + exact, high: high + exact };
}

export interface RequestPlan extends OutputRange {
  /** The cap that the client expects: its own, or the model's. */
  readonly expectedTokens: number;
  /** The gateway asked for the usage chunk, so the client must not see it. */
  readonly hidesUsageChunk: boolean;
  /** The body to send when the hold covers `tokens` per choice. */
  bodyWithin(tokens: number): Fields;
}

export function planRequest(api: Api, body: Fields, model: Model): RequestPlan {
  // Anthropic accepts a cap of 0, which only fills the cache.
  const hasNoOutput = api === "embeddings" || (api === "messages" && body.max_tokens === 0);
  const expectedTokens = hasNoOutput ? 0 : (requestedCap(body) ?? model.maxOutputTokens);
  const wantedTokens = Math.min(expectedTokens, model.maxOutputTokens);
  const thinking = objectOf(body.thinking);
  const budget =
    api === "messages" && typeof thinking.budget_tokens === "number" ? thinking.budget_tokens : 0;
  const streamOptions = objectOf(body.stream_options);
  const hidesUsageChunk = api === "chat" && body.stream === true && streamOptions.include_usage !== true;

  const changesFor = (tokens: number): Fields => {
    switch (api) {
      case "chat":
        return {
          max_tokens: undefined,
          max_completion_tokens: undefined,
          [model.capField]: lowered(body.max_completion_tokens ?? body.max_tokens, tokens),
          ...(hidesUsageChunk && { stream_options: { ...streamOptions, include_usage: true } }),
        };
      case "responses":
        return { max_output_tokens: lowered(body.max_output_tokens, tokens), store: false };
      case "messages": {
        // Thinking counts toward the cap. It is shortened first, because an answer that is cut off is worth less.
        const shortened = Math.max(
          THINKING_TOKENS_MIN,
          Math.min(budget, expectedTokens - 1) - (expectedTokens - tokens),
        );
        const isShortened = tokens < expectedTokens && shortened < budget;
        return {
          max_tokens: lowered(body.max_tokens, tokens),
          ...(isShortened && { thinking: { ...thinking, budget_tokens: shortened } }),
        };
      }
      case "embeddings":
        return {};
    }
  };
  return {
    expectedTokens,
    wantedTokens,
    smallestTokens: Math.min(wantedTokens, MIN_OUTPUT_TOKENS + (budget > 0 ? THINKING_TOKENS_MIN : 0)),
    choices: requestedChoices(body),
    hidesUsageChunk,
    bodyWithin: (tokens) => ({
      ...withCapFields(body, tokens),
      ...changesFor(tokens),
      model: model.upstreamModel,
    }),
  };
}
