import { builtInToolTokens, encryptedTokens, TOOL_PROMPT_TOKENS } from "../../sdk/metering/added-tokens.ts";
import type { Fields } from "../../sdk/metering/cap-fields.ts";
import { estimateCompacted } from "../../sdk/metering/compaction.ts";
import {
  estimateDocumentTokens,
  estimateInput,
  type InputEstimate,
  type PromptDocument,
  AUDIO_VIDEO_URL_PATTERN,
} from "../../sdk/metering/estimate.ts";
import { isObject, objectOf, objectsOf, joinStringValues } from "./fields.ts";
import type { Api } from "./request.ts";

/** Estimates the input tokens of a request: everything that it puts in the model's context. */

export const PROSE_FIELDS = ["system", "instructions", "messages", "input"];
export const SCHEMA_FIELDS = ["tools", "functions", "response_format", "text", "output_config", "prediction"];
/** A request's ordinary options total fewer characters than this, and are not counted as input. */
const OPTIONS_LENGTH_MAX = 512;
const FILE_PART = /^(?:input_)?(image|audio|video|file|document|computer_screenshot)(?:_url)?$/;
const FILE_FIELDS = ["url", "file_url", "image_url", "data", "file_data"];
/**
 * Fields that do not count as structured text: prose, and encrypted content, whose tokens are estimated from its
 * length.
 */
const UNSTRUCTURED_FIELDS = new Set([
  "type",
  "role",
  "text",
  "content",
  "output",
  "signature",
  "encrypted_content",
]);

export interface RequestEstimate extends InputEstimate {
  /** Whether any file is audio or video, regardless of the declared type of its content part. */
  readonly hasRecording: boolean;
}

export function estimateRequest(
  api: Api,
  body: Fields,
  maxInputTokens?: number,
  upstreamModel?: string,
): RequestEstimate {
  const estimate = (messages: unknown): RequestEstimate =>
    estimateWholeRequest(api, { ...body, messages }, maxInputTokens, upstreamModel);
  const { messages } = body;
  if (api !== "messages" || !Array.isArray(messages) || !messages.every(isObject)) return estimate(messages);
  return estimateCompacted(messages, isSummary, estimate, maxInputTokens);
}

/** A `compaction` block without text is a failed compaction, which drops nothing. */
function isSummary(block: unknown): boolean {
  const { type, content } = objectOf(block);
  return type === "compaction" && typeof content === "string" && content !== "";
}

function estimateWholeRequest(
  api: Api,
  body: Fields,
  maxInputTokens?: number,
  upstreamModel?: string,
): RequestEstimate {
  const content = {
    prose: "",
    structured: "",
    deferred: "",
    files: 0,
    messages: 0,
    documents: [] as PromptDocument[],
    addedTokens: 0,
  };
  const tools = objectsOf(body.tools);
  let tokenIds = 0;
  let hasRecording = false;
  const add = (part: unknown): void => {
    if (typeof part === "string") content.prose += `${part}\n`;
    else if (typeof part === "number") tokenIds++;
    else if (Array.isArray(part)) part.forEach(add);
    else if (isObject(part)) addPart(part);
  };
  const addPart = (part: Fields): void => {
    const { role, text, content: inner, output } = part;
    const source = textSourceOf(part);
    const files = filesOf(part);
    if (role !== undefined) content.messages++;
    content.addedTokens += encryptedTokens(part);
    // Tools can also be added within the conversation.
    for (const tool of objectsOf(part.tools ?? [objectOf(part.tool).definition])) tools.push(tool);
    add([text, inner, output, source?.data, source?.content]);
    for (const file of files) {
      content.files++;
      hasRecording ||= AUDIO_VIDEO_URL_PATTERN.test(file.data);
      const document = estimateDocumentTokens(file.mediaType, file.data);
      if (document !== null) content.documents.push(document);
    }
    if (role !== undefined || (source === undefined && files.length === 0)) {
      const others = Object.keys(part)
        .filter((name) => !UNSTRUCTURED_FIELDS.has(name))
        .map((name) => `${JSON.stringify(name)}:${JSON.stringify(part[name])}`);
      if (others.length > 0) content.structured += `{${others.join(",")}}`;
    } else add([part.title, part.context]);
  };
  for (const name of PROSE_FIELDS) {
    add(body[name]);
    // A plain string, such as `input` or `system`, becomes a message with its own template tokens.
    if (api !== "embeddings" && typeof body[name] === "string") content.messages++;
  }
  /** Removes deferred tools, including those that the Responses API nests in a namespace. */
  const withoutDeferred = (list: unknown): unknown =>
    !Array.isArray(list)
      ? list
      : list.flatMap((tool: unknown) => {
          const { type, tools: inner, defer_loading: isDeferred } = objectOf(tool);
          if (isDeferred !== true)
            return [type === "namespace" ? { ...objectOf(tool), tools: withoutDeferred(inner) } : tool];
          content.deferred += JSON.stringify(tool);
          return [];
        });
  for (const name of SCHEMA_FIELDS) {
    const schema = name === "tools" && api !== "chat" ? withoutDeferred(body.tools) : body[name];
    if (schema) content.structured += JSON.stringify(schema);
  }
  if (tools.length > 0 || hasSchema(body)) content.addedTokens += TOOL_PROMPT_TOKENS;
  for (const { type } of tools) content.addedTokens += builtInToolTokens(type);
  const { low, likely, high, ceiling, hasDocuments } = estimateInput(content, maxInputTokens, upstreamModel);
  const exact = api === "embeddings" ? tokenIds : 0;
  const held = exact + otherFieldTokens(body);
  return {
    low,
    likely: likely + exact,
    high: high + held,
    hasRecording,
    ...(ceiling && { ceiling: ceiling + held, hasDocuments }),
  };
}

/**
 * Whether the request has legacy functions or a JSON schema. Servers turn these into tools, or describe them in a
 * similar prompt.
 */
function hasSchema({ functions, response_format: chat, text, output_config: messages }: Fields): boolean {
  const formats = objectsOf([chat, objectOf(text).format, objectOf(messages).format]);
  return objectsOf(functions).length > 0 || formats.some(({ type }) => type === "json_schema");
}

/**
 * Some servers put further fields in the prompt, such as vLLM's `documents`. They count toward the hold, but not toward
 * estimated usage.
 */
function otherFieldTokens(body: Fields): number {
  const structured = Object.keys(body)
    .filter((name) => !PROSE_FIELDS.includes(name) && !SCHEMA_FIELDS.includes(name))
    .map((name) => JSON.stringify(body[name]))
    .join("");
  if (structured.length <= OPTIONS_LENGTH_MAX) return 0;
  return estimateInput({ prose: "", structured, files: 0, documents: [], messages: 0 }).high;
}

/**
 * The files in a content part. `data` is a URL, base64 or empty. Every field that can contain a file counts, because
 * servers differ in which field they read.
 */
export function filesOf(part: Fields): { mediaType: string; data: string }[] {
  const [type, kind] = FILE_PART.exec(typeof part.type === "string" ? part.type : "") ?? [];
  if (type === undefined || textSourceOf(part) !== undefined) return [];
  const implied =
    kind === "file" || kind === "document"
      ? "application/pdf"
      : `${kind === "computer_screenshot" ? "image" : kind}/*`;
  const names = FILE_FIELDS.includes(type) ? FILE_FIELDS : [...FILE_FIELDS, type];
  const files = [];
  for (const holder of [part, part.source, part[type]].filter(isObject)) {
    for (const name of names) {
      const data = joinStringValues(holder[name]);
      const stated =
        kind === "audio" ? `audio/${joinStringValues(holder.format)}` : joinStringValues(holder.media_type);
      const mediaType = (name === "data" && stated) || implied;
      if (data !== "") files.push({ mediaType, data });
    }
  }
  return files.length > 0 ? files : [{ mediaType: implied, data: "" }];
}

function textSourceOf(part: Fields): Fields | undefined {
  const source = objectOf(part.source);
  return part.type === "document" && (source.type === "text" || source.type === "content")
    ? source
    : undefined;
}
