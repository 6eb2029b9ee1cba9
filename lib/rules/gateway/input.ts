import { builtInToolTokens, encryptedTokens, TOOL_PROMPT_TOKENS } from "../../sdk/metering/added-tokens.ts";
import type { Fields } from "../../sdk/metering/cap-fields.ts";
import { estimateCompacted } from "../../sdk/metering/compaction.ts";
import {
  estimateDocumentTokens,
  estimateInput,
  type InputEstimate,
  LINK,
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
/** An item that returns media, such as the frames and audio of a video read. */
const MEDIA_OUTPUT = /^(image|audio|video)_\w+_output$/;
/** A data URL or base64, which is a file whatever its field is called. */
const INLINE_DATA = /^(?:data:|[\w+/-]{256})/;
/** Fields whose other values are files too, such as links. */
const FILE_FIELD = /(?:^|_)(?:url|data)$/;
/** How deep a part's files can be. A video's frame is at `output.frames.0.image_url`. */
const FILE_DEPTH_MAX = 4;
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
  /** Set if only the model server can count some of the input, such as a PDF. */
  readonly hidden?: {
    /** An upper estimate of the other input. */
    readonly visibleTokens: number;
    /** Whether a count covers the whole call. A link can change after it, and a search can load deferred tools. */
    readonly isFixed: boolean;
  };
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
    add([text, inner, files.length > 0 && isObject(output) ? null : output, source?.data, source?.content]);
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
  // A resumption token stands for earlier output, which the model reads as input.
  const { token } = api === "messages" ? objectOf(body.resumption) : {};
  if (typeof token === "string" && token !== "") {
    content.files++;
    content.documents.push({ needed: encryptedTokens({ encrypted_content: token }), wanted: Infinity });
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
  const held = exact + otherFieldTokens(api, body);
  const sized = content.documents.filter(({ wanted }) => wanted !== Infinity);
  const hiddenFiles = content.documents.length - sized.length;
  const hidden = hiddenFiles > 0 && {
    visibleTokens: estimateInput({ ...content, documents: sized, files: content.files - hiddenFiles }).high,
    isFixed: held === 0 && content.deferred === "" && !content.documents.includes(LINK),
  };
  return {
    low,
    likely: likely + exact,
    high: high + held,
    hasRecording,
    ...(hidden && { hidden }),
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
function otherFieldTokens(api: Api, body: Fields): number {
  const structured = Object.keys(body)
    .filter((name) => !PROSE_FIELDS.includes(name) && !SCHEMA_FIELDS.includes(name))
    .filter((name) => api !== "messages" || name !== "resumption")
    .map((name) => JSON.stringify(body[name]))
    .join("");
  if (structured.length <= OPTIONS_LENGTH_MAX) return 0;
  return estimateInput({ prose: "", structured, files: 0, documents: [], messages: 0 }).high;
}

interface PartFile {
  readonly mediaType: string;
  /** A URL, base64 or empty. */
  readonly data: string;
}

/**
 * The files in a content part. Every field that contains a file counts, because servers differ in which field they
 * read. Other parts have none: a model reads a data URL in a tool's input as text.
 */
export function filesOf(part: Fields): PartFile[] {
  const type = joinStringValues(part.type);
  const partKind = FILE_PART.exec(type)?.[1];
  const kind = partKind ?? MEDIA_OUTPUT.exec(type)?.[1];
  if (kind === undefined || textSourceOf(part) !== undefined) return [];
  const implied =
    kind === "file" || kind === "document"
      ? "application/pdf"
      : `${kind === "computer_screenshot" ? "image" : kind}/*`;
  const files: PartFile[] = [];
  const collect = (holder: unknown, depth: number): void => {
    if (typeof holder !== "object" || holder === null || depth > FILE_DEPTH_MAX) return;
    const { format, media_type: mediaType } = objectOf(holder);
    const stated = kind === "audio" ? `audio/${joinStringValues(format)}` : joinStringValues(mediaType);
    for (const [name, data] of Object.entries(holder)) {
      if (typeof data !== "string") collect(data, depth + 1);
      else if (data !== "" && (name === type || FILE_FIELD.test(name) || INLINE_DATA.test(data)))
        files.push({ mediaType: (name === "data" && stated) || implied, data });
    }
  };
  collect(part, 1);
  return files.length > 0 || partKind === undefined ? files : [{ mediaType: implied, data: "" }];
}

function textSourceOf(part: Fields): Fields | undefined {
  const source = objectOf(part.source);
  return part.type === "document" && (source.type === "text" || source.type === "content")
    ? source
    : undefined;
}
