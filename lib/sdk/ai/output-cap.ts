import { HoldfastError } from "../errors.ts";
import {
  parseOutputCap,
  type Fields,
  lowerToCap,
  requestedCap,
  requestedChoices,
  withCapFields,
} from "../metering/cap-fields.ts";
import { defaultMinOutputTokens, type OutputRange } from "../metering/hold.ts";
import {
  fieldsOf,
  mergeNamespaces,
  type ProviderOptionsByName,
  providerNamespaces,
} from "./provider-options.ts";
import { thinkingBudget } from "./thinking.ts";
import type { CallParams, MiddlewareOptions, Model } from "./types.ts";

const DEFAULT_MAX_OUTPUT_TOKENS = 4_096;

/** A call's output settings, and how to fit them into the tokens that were held. */
export interface OutputPlan extends OutputRange {
  /** Returns the output cap that fits in `tokens` held tokens, leaving room for the smallest thinking budget. */
  capWithin(tokens: number): number;
  readonly hasTools: boolean;
  paramsWithin(tokens: number): CallParams;
}

export function planOutput(settings: MiddlewareOptions, model: Model, params: CallParams): OutputPlan {
  // Detect an agent by its model id too, because another middleware may wrap the model and hide its `agent` property.
  const isAgent =
    (model as { agent?: unknown }).agent !== undefined || model.modelId.startsWith("deep-research");
  if (isAgent && model.provider.endsWith(".interactions")) {
    throw new HoldfastError(
      "unbounded_call",
      `The agent ${model.modelId} takes no output cap, so no hold can bound it. Gate it with client.run().`,
    );
  }
  const options: ProviderOptionsByName = params.providerOptions ?? {};
  // Read the provider's own options. OpenAI-compatible providers copy them into the request body, where they override
  // standard fields such as the output cap.
  const own = mergeNamespaces(options, providerNamespaces(model));
  const completionCap = parseOutputCap(mergeNamespaces(options, openAiNamespaces(model)).maxCompletionTokens);
  const wantedCap =
    completionCap ??
    requestedCap(own) ??
    params.maxOutputTokens ??
    settings.defaultMaxOutputTokens ??
    DEFAULT_MAX_OUTPUT_TOKENS;
  const hasTools = (params.tools?.length ?? 0) > 0;
  const thinking = thinkingBudget(model, options, (params as { reasoning?: unknown }).reasoning);
  // With a partial hold, the thinking budget is reduced first, because a truncated answer is worse than less thinking.
  const capWithin = (tokens: number): number => Math.min(wantedCap, tokens - thinking.smallestTokens);

  return {
    wantedTokens: wantedCap + thinking.wantedTokens,
    smallestTokens:
      Math.min(wantedCap, settings.minOutputTokens ?? defaultMinOutputTokens(hasTools)) +
      thinking.smallestTokens,
    choices: requestedChoices(own),
    hasTools,
    hasProviderTools: params.tools?.some(({ type }) => type === "provider"),
    capWithin,
    paramsWithin(tokens) {
      const cap = capWithin(tokens);
      const bounded: Record<string, Fields | undefined> = {
        ...options,
        ...thinking.optionsFor?.(tokens - cap),
      };
      const update = (names: string[], change: (fields: Fields) => Fields): void => {
        for (const name of names) if (bounded[name]) bounded[name] = change(bounded[name]);
      };
      update(providerNamespaces(model), (fields) => withCapFields(fields, cap));
      update(["anthropic", ...providerNamespaces(model)], (fields) => withNestedCaps(fields, tokens));
      if (model.provider === "amazon-bedrock" && "inferenceConfig" in own) {
        // If the caller passes an `inferenceConfig` option, it replaces the provider's whole config, including the
        // output cap. So set the cap in that option too.
        update(providerNamespaces(model), (fields) => {
          const config = fieldsOf(fields.inferenceConfig);
          return {
            ...fields,
            inferenceConfig: { ...config, maxTokens: lowerToCap(config.maxTokens, tokens) },
          };
        });
      }

      let maxOutputTokens: number | undefined = cap;
      if (completionCap === undefined) {
        maxOutputTokens = lowerToCap(params.maxOutputTokens, cap);
        // Remove `max_tokens` if the caller set only `max_completion_tokens`, because OpenAI rejects a body with both.
        // A provider that ignores these options still sends its own `max_tokens`.
        const isOnlyCap = params.maxOutputTokens === undefined && !("max_tokens" in own);
        if (isOnlyCap && "max_completion_tokens" in own && model.provider.endsWith(".chat")) {
          update(providerNamespaces(model), (fields) => ({ ...fields, max_tokens: undefined }));
        }
      } else if (model.provider === "openai.chat" || model.provider === "azure.chat") {
        maxOutputTokens = undefined;
        // OpenAI's and Azure's providers ignore the `max_tokens` option. Set it anyway, in case this is an
        // OpenAI-compatible provider that was given one of their names.
        const caps = { maxCompletionTokens: cap, max_tokens: cap };
        for (const name of openAiNamespaces(model)) bounded[name] = { ...bounded[name], ...caps };
      } else {
        update(openAiNamespaces(model), (fields) => ({ ...fields, maxCompletionTokens: undefined }));
      }
      return { ...params, maxOutputTokens, providerOptions: bounded as CallParams["providerOptions"] };
    },
  };
}

function openAiNamespaces({ provider }: Model): string[] {
  return provider.includes("azure") ? ["openai", "azure"] : ["openai"];
}

/**
 * Lowers the output caps inside nested options to `tokens`. The provider sends these caps to the server as they are,
 * without adding a thinking budget.
 */
function withNestedCaps(fields: Fields, tokens: number): Fields {
  const { fallbacks, inferenceConfig, additionalModelRequestFields, extra_body } = fields;
  const bound = (inner: unknown): Fields => withNestedCaps(withCapFields(fieldsOf(inner), tokens), tokens);
  return {
    ...fields,
    ...("maxTokens" in fields && { maxTokens: lowerToCap(fields.maxTokens, tokens) }),
    // Anthropic's fallback models.
    ...(Array.isArray(fallbacks) && {
      fallbacks: fallbacks.map((fallback: unknown) =>
        typeof fallback === "object" ? bound(fallback) : fallback,
      ),
    }),
    ...(inferenceConfig !== undefined && { inferenceConfig: bound(inferenceConfig) }),
    ...(additionalModelRequestFields !== undefined && {
      additionalModelRequestFields: bound(additionalModelRequestFields),
    }),
    ...(extra_body !== undefined && { extra_body: bound(extra_body) }),
  };
}
