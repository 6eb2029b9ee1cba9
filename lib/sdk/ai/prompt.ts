import { builtInToolTokens, encryptedTokens, TOOL_PROMPT_TOKENS } from "../metering/added-tokens.ts";
import { estimateDocumentTokens, type PromptContent, type PromptDocument } from "../metering/estimate.ts";
import { fieldsOf } from "./provider-options.ts";
import type { CallParams } from "./types.ts";

const FILE_PART = /^(?:file|image|media|reasoning-file)(?:-|$)/;

/**
 * Extracts the content of a model call's prompt. Files are recognized only in message parts and in a tool's `content`
 * output. Tool inputs and JSON results always count as text.
 */
export function promptContent({ prompt, tools = [], responseFormat }: CallParams): PromptContent {
  let prose = "";
  const files: (PromptDocument | null)[] = [];
  const loaded = tools.filter((tool) => !isDeferred(tool));
  const deferred = tools.filter(isDeferred).map(serialize).join("");
  let structured = tools.length > 0 ? `[${loaded.map(serialize).join(",")}]` : "";
  if (responseFormat?.type === "json") structured += serialize(responseFormat);
  let addedTokens = structured === "" ? 0 : TOOL_PROMPT_TOKENS;
  for (const tool of tools) if (tool.type === "provider") addedTokens += builtInToolTokens(tool.id);
  const add = (part: { readonly type: string }): void => {
    if (FILE_PART.test(part.type)) files.push(documentIn(part));
    else structured += serialize(part);
  };

  for (const { content } of prompt) {
    for (const part of typeof content === "string" ? [{ type: "text", text: content } as const] : content) {
      for (const options of Object.values(fieldsOf(fieldsOf(part).providerOptions)))
        addedTokens += encryptedTokens(fieldsOf(options));
      if (part.type === "text") prose += `${part.text}\n`;
      else if (part.type === "tool-result" && part.output.type === "content") {
        structured += serialize({ ...part, output: undefined });
        part.output.value.forEach(add);
      } else add(part);
    }
  }
  const documents = files.filter((file) => file !== null);
  return {
    prose,
    structured,
    deferred,
    files: files.length,
    documents,
    messages: prompt.length,
    addedTokens,
  };
}

/** Whether the part is the summary of one of Anthropic's compactions. A failed compaction has no text. */
export function isSummary(part: unknown): boolean {
  const { type, text, providerOptions } = fieldsOf(part);
  return (
    type === "text" && text !== "" && fieldsOf(fieldsOf(providerOptions).anthropic).type === "compaction"
  );
}

function isDeferred(tool: object): boolean {
  const options = Object.values(fieldsOf(fieldsOf(tool).providerOptions));
  return options.some((each) => fieldsOf(each).deferLoading === true);
}

function documentIn(part: { readonly type: string }): PromptDocument | null {
  const { mediaType, data, url } = fieldsOf(part);
  const implied = part.type.startsWith("image") ? "image" : "application";
  // AI SDK 7 wraps the data in an object with a type.
  const tagged = fieldsOf(data);
  if (tagged.type === "text")
    return estimateDocumentTokens("text", new TextEncoder().encode(String(tagged.text)));
  const content = tagged.data ?? tagged.url ?? data ?? url;
  return estimateDocumentTokens(
    typeof mediaType === "string" ? mediaType : implied,
    content instanceof URL ? content.href : content,
  );
}

function serialize(part: object): string {
  return JSON.stringify({ ...part, providerOptions: undefined });
}
