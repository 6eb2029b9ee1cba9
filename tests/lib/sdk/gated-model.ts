import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { wrapLanguageModel } from "ai";
import { holdfastMiddleware, type MiddlewareOptions } from "../../../lib/sdk/ai/index.ts";

/** Returns the arguments of a call to a gated model. */
export function gatedRequest(baseURL: string, options: MiddlewareOptions) {
  const model = wrapLanguageModel({
    model: createOpenAICompatible({ name: "test", baseURL, includeUsage: true })("tiny"),
    middleware: holdfastMiddleware({ chargeEveryMs: 10, ...options }),
  });
  return { model, prompt: "Tell me a story", maxOutputTokens: 100 };
}
