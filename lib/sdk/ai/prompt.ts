import type { PromptContent } from "../metering/estimate.ts";
import type { CallParams } from "./types.ts";

const FILE_PART = /^(?:file|image|media|reasoning-file)(?:-|$)/;

/** Files are parts of a message or of a tool's `content` output. Tool inputs and JSON results are text, whatever their fields. */
export function promptContent({ prompt, tools = [], responseFormat }: CallParams): PromptContent {
  let prose = "";
  let files = 0;
  let structured = tools.length > 0 ? `[${tools.map(serialize).join(",")}]` : "";
  if (responseFormat?.type === "json") structured += serialize(responseFormat);
  const add = (part: { readonly type: string }): void => {
    if (FILE_PART.test(part.type)) files++;
    else structured += serialize(part);
  };

  for (const { content } of prompt) {
    for (const part of typeof content === "string" ? [{ type: "text", text: content } as const] : content) {
      if (part.type === "text") prose += `${part.text}\n`;
      else if (part.type === "tool-result" && part.output.type === "content") {
        structured += serialize({ ...part, output: undefined });
        part.output.value.forEach(add);
      } else add(part);
    }
  }
  return { prose, structured, files, messages: prompt.length };
}

function serialize(part: object): string {
  return JSON.stringify({ ...part, providerOptions: undefined });
}
