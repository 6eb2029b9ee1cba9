import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { refusalOf, type RefusalProblem } from "@holdfast/sdk";
import { createTextStreamResponse, streamText, toTextStream, wrapLanguageModel } from "ai";
import { meteringFor } from "./billing";

export interface Message {
  readonly role: "user" | "assistant";
  readonly content: string;
}

const { CHAT_MODEL = "demo-chat", CHAT_MODEL_URL: baseURL = "", CHAT_MODEL_KEY: apiKey } = process.env;
const provider = createOpenAICompatible({ name: "chat", baseURL, apiKey, includeUsage: true });

/** Explains a refusal. A long conversation can need more tokens than are left, even if the usage bar is far from full. */
function paywallText(refusal: RefusalProblem): string {
  if (refusal.code === "payment_overdue") return "An invoice is overdue.";
  if (refusal.code !== "limit_reached") return "Your plan does not cover another answer.";
  const [needed, left] = [refusal.requestedUnits, refusal.freeUnits].map((units) =>
    units.toLocaleString("en-US"),
  );
  return `The next answer needs at least ${needed} tokens, and you have ${left} left.`;
}

function onError({ error }: { error: unknown }): void {
  if (refusalOf(error)?.status !== 402) process.stderr.write(`The model call failed: ${String(error)}\n`);
}

/** Streams the model's answer as text. Responds with 402 and the reason if the user's plan does not cover the call. */
export async function answer(user: string, messages: Message[]): Promise<Response> {
  const model = wrapLanguageModel({ model: provider(CHAT_MODEL), middleware: meteringFor(user) });
  const result = streamText({ model, messages, onError });
  // The HTTP status must be sent before the text, so wait until the model call has either started or failed.
  const parts = result.stream.getReader();
  let part = (await parts.read()).value;
  while (part?.type === "start") part = (await parts.read()).value;
  if (part?.type !== "error")
    return createTextStreamResponse({ stream: toTextStream({ stream: result.stream }) });
  const refusal = refusalOf(part.error);
  if (refusal?.status === 402)
    return new Response(paywallText(refusal), { status: 402, headers: { "refusal-code": refusal.code } });
  return new Response(null, { status: refusal?.status ?? 502 });
}
