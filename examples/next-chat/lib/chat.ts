import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { APICallError, streamText } from "ai";
import { gatewayFor } from "./billing";

export interface Message {
  readonly role: "user" | "assistant";
  readonly content: string;
}

const isRefusal = (error: unknown): boolean => APICallError.isInstance(error) && error.statusCode === 402;

function onError({ error }: { error: unknown }): void {
  if (!isRefusal(error)) process.stderr.write(`The model call failed: ${String(error)}\n`);
}

/** Streams the answer as text. The status is 402 if the user cannot afford one. */
export async function answer(user: string, messages: Message[]): Promise<Response> {
  const provider = createOpenAICompatible({ name: "holdfast", ...gatewayFor(user) });
  const result = streamText({ model: provider(process.env.CHAT_MODEL ?? "demo-chat"), messages, onError });
  // The status is sent before the text, so wait until the model call has started or failed.
  const parts = result.fullStream.getReader();
  let part = (await parts.read()).value;
  while (part?.type === "start") part = (await parts.read()).value;
  if (part?.type !== "error") return result.toTextStreamResponse();
  return new Response(null, { status: isRefusal(part.error) ? 402 : 502 });
}
