import type { Fields } from "../sdk/metering/cap-fields.ts";
import {
  documentOf,
  estimateInput,
  type InputEstimate,
  type PromptDocument,
} from "../sdk/metering/estimate.ts";
import { isObject, objectOf } from "./fields.ts";
import type { Api } from "./request.ts";

/** What a request puts in the model's context. */

export const PROSE_FIELDS = ["system", "instructions", "messages", "input"];
export const SCHEMA_FIELDS = ["tools", "functions", "response_format", "text", "output_config", "prediction"];
const FILE_PART = /^(?:input_)?(image|audio|video|file|document|computer_screenshot)(?:_url)?$/;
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

export function estimateRequest(api: Api, body: Fields, maxInputTokens?: number): InputEstimate {
  const content = { prose: "", structured: "", files: 0, messages: 0, documents: [] as PromptDocument[] };
  let tokenIds = 0;
  const add = (part: unknown): void => {
    if (typeof part === "string") content.prose += `${part}\n`;
    else if (typeof part === "number") tokenIds++;
    else if (Array.isArray(part)) part.forEach(add);
    else if (isObject(part)) addPart(part);
  };
  const addPart = (part: Fields): void => {
    const { role, text, content: inner, output } = part;
    const source = objectOf(part.source ?? part.file);
    const file = fileOf(part);
    if (role !== undefined) content.messages++;
    if (isText(source)) add([source.data, source.content]);
    else if (file !== null) {
      content.files++;
      const document = documentOf(file.mediaType, file.data);
      if (document !== null) content.documents.push(document);
    } else {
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
  const { low, likely, high, ceiling } = estimateInput(content, maxInputTokens);
  const exact = api === "embeddings" ? tokenIds : 0;
  return { low, likely: likely + exact, high: high + exact, ...(ceiling && { ceiling: ceiling + exact }) };
}

/** The file in a content part, or null. `data` is a URL or base64, or else empty. */
export function fileOf(part: Fields): { mediaType: string; data: string } | null {
  const [type, kind] = FILE_PART.exec(typeof part.type === "string" ? part.type : "") ?? [];
  if (type === undefined || isText(objectOf(part.source))) return null;
  const { url, data, file_url, file_data, media_type } = objectOf(part.source ?? part[type]);
  const places = [url, file_url, part.file_url, part.image_url, part[type], data, file_data, part.file_data];
  const implied = kind === "file" || kind === "document" ? "application/pdf" : "image/*";
  return {
    mediaType: typeof media_type === "string" ? media_type : implied,
    data: places.find((place): place is string => typeof place === "string" && place !== "") ?? "",
  };
}

function isText({ type }: Fields): boolean {
  return type === "text" || type === "content";
}
