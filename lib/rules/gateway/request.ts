import {
  CAP_FIELDS,
  parseOutputCap,
  type Fields,
  lowerToCap,
  requestedCap,
  requestedChoices,
  withCapFields,
} from "../../sdk/metering/cap-fields.ts";
import { defaultMinOutputTokens, MIN_OUTPUT_TOKENS, type OutputRange } from "../../sdk/metering/hold.ts";
import { objectOf, objectsOf } from "./fields.ts";
import type { Model } from "./model.ts";
import { UnsupportedRequest } from "./supported.ts";
import { planTools, type ToolPlan } from "./tool-rounds.ts";

/** The output that a request asks for, and how to fit it into a hold. */

export type Api = "chat" | "responses" | "messages" | "embeddings";

/** Anthropic's minimum thinking budget. */
const THINKING_TOKENS_MIN = 1_024;

/** How to relay a request. It does not keep the parsed body, which can need twenty times the memory of its text. */
export interface RequestPlan extends OutputRange {
  /** The output token limit that the client expects: the one in its request, or else the model's maximum. */
  readonly expectedTokens: number;
  readonly tools: ToolPlan | undefined;
  /** Whether the request has any tools, including those that the provider runs. */
  readonly hasTools: boolean;
  readonly isStreamed: boolean;
  /** The request continues a paused turn, so its response repeats output that was already billed. */
  readonly isResumed: boolean;
  /** The client did not ask for the usage chunk, so the gateway must ask for it and remove it. */
  readonly hidesUsageChunk: boolean;
  /** What to change in the body when the hold covers `tokens` per choice. See `withChanges`. */
  changesWithin(tokens: number, searches: number): Fields;
}

export function planRequest(api: Api, body: Fields, model: Model): RequestPlan {
  const caps = capsOf(body);
  // Anthropic accepts `max_tokens: 0`, which fills the prompt cache without generating output.
  const hasNoOutput = api === "embeddings" || (api === "messages" && body.max_tokens === 0);
  const expectedTokens = hasNoOutput ? 0 : (requestedCap(caps) ?? model.maxOutputTokens);
  const wantedTokens = Math.min(expectedTokens, model.maxOutputTokens);
  const thinking = objectOf(body.thinking);
  const budget =
    api === "messages" && typeof thinking.budget_tokens === "number" ? thinking.budget_tokens : 0;
  if (budget > 0 && wantedTokens < expectedTokens && wantedTokens <= THINKING_TOKENS_MIN) {
    const cause = `needs more than ${THINKING_TOKENS_MIN} output tokens, and this model allows ${wantedTokens}`;
    throw new UnsupportedRequest("thinking", cause);
  }
  // Anthropic resumes a turn only with the thinking budget and tools of its first request, so neither may depend on the
  // quota or on `max_tokens`.
  const resumption = api === "messages" ? objectOf(body.resumption) : {};
  const isResumable = resumption.type === "enabled";
  const fixedBudget = isResumable ? budgetOnModel(budget, model) : undefined;
  const tools = planTools(api, body, model, isResumable);
  const hasTools =
    [body.tools, body.functions].some((list) => objectsOf(list).length > 0) ||
    (api === "responses" && objectsOf(body.input).some(({ type }) => type === "additional_tools"));
  const minTokens = Math.max(
    model.minOutputTokens ?? defaultMinOutputTokens(hasTools),
    api === "responses" ? MIN_OUTPUT_TOKENS : 1,
  );
  const isStreamed = body.stream === true;

  const changesFor = (tokens: number): Fields => {
    switch (api) {
      case "chat":
        return {
          max_tokens: undefined,
          max_completion_tokens: undefined,
          [model.capField]: lowerToCap(caps.max_completion_tokens ?? caps.max_tokens, tokens),
        };
      case "responses":
        return { max_output_tokens: lowerToCap(caps.max_output_tokens, tokens), store: false };
      case "messages": {
        // Thinking tokens count toward the output limit. Reduce the thinking budget first, because a truncated answer
        // is worse than less thinking.
        const shortened =
          fixedBudget ??
          Math.max(THINKING_TOKENS_MIN, Math.min(budget, expectedTokens - 1) - (expectedTokens - tokens));
        const isShortened = (isResumable || tokens < expectedTokens) && shortened < budget;
        return {
          max_tokens: lowerToCap(caps.max_tokens, tokens),
          ...(isShortened && { thinking: { budget_tokens: shortened } }),
        };
      }
      case "embeddings":
        return {};
    }
  };
  return {
    expectedTokens,
    wantedTokens,
    smallestTokens: Math.min(
      wantedTokens,
      minTokens + (fixedBudget ?? (budget > 0 ? THINKING_TOKENS_MIN : 0)),
    ),
    choices: requestedChoices(body),
    tools,
    hasTools,
    isStreamed,
    isResumed: isResumable && Boolean(resumption.token),
    hidesUsageChunk: api === "chat" && isStreamed && objectOf(body.stream_options).include_usage !== true,
    changesWithin: (tokens, searches) =>
      Object.assign({}, withCapFields(caps, tokens), changesFor(tokens), tools?.changesWithin(searches), {
        model: model.upstreamModel,
      }),
  };
}

/** A thinking budget that leaves no room for an answer gets half of the model's output instead. */
function budgetOnModel(budget: number, { maxOutputTokens }: Model): number {
  return budget < maxOutputTokens ? budget : Math.max(THINKING_TOKENS_MIN, Math.floor(maxOutputTokens / 2));
}

/** Returns the request's fields that limit output tokens, each as a number or undefined. */
function capsOf(body: Fields): Fields {
  return Object.fromEntries(
    CAP_FIELDS.filter((name) => name in body).map((name) => [name, parseOutputCap(body[name])]),
  );
}
