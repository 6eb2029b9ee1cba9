import type { Fields } from "../../sdk/metering/cap-fields.ts";
import type { ToolRounds } from "../../sdk/metering/hold.ts";
import { objectOf } from "./fields.ts";
import type { Model } from "./model.ts";
import { providerToolOf } from "./provider-tools.ts";
import type { Api } from "./request.ts";
import { UnsupportedRequest } from "./supported.ts";

/**
 * Each call of a provider tool makes the model reread its context. This module counts those rounds and limits them in
 * the request.
 */

export interface ToolPlan extends ToolRounds {
  /** The number of searches that the client expects: the limit in its request, or else the model's `maxUses`. */
  readonly expectedSearches: number;
  changesWithin(searches: number): Fields;
}

/**
 * Plans the use of the tools that the model provider runs, such as web search. Returns undefined if the request has
 * none. `checkRequest` has already refused tools that the model does not allow. With `isFixed`, a small hold does not
 * lower the number of searches.
 */
export function planTools(
  api: Api,
  body: Fields,
  { providerTools, maxInputTokens }: Model,
  isFixed: boolean,
): ToolPlan | undefined {
  if (providerTools === undefined || !Array.isArray(body.tools)) return undefined;
  const kinds = body.tools.map((tool) => providerToolOf(api, objectOf(tool)));
  if (kinds.every((kind) => kind === null)) return undefined;
  const index = kinds.indexOf("webSearch");
  if (index !== kinds.lastIndexOf("webSearch"))
    throw new UnsupportedRequest("tools", "can have only one web search");
  const { maxUses = 0, resultTokens = 0 } = providerTools.webSearch ?? {};
  const rereads = kinds.includes("toolSearch") ? (providerTools.toolSearch?.rounds ?? 1) - 1 : 0;
  let expectedSearches = 0;
  if (index >= 0) {
    // Servers written in Go match field names in any case.
    if (Object.keys(objectOf(body.tools[index])).some((name) => /[^a-z\d_]/.test(name)))
      throw new UnsupportedRequest(`tools.${index}`, "must have field names in lower case");
    expectedSearches =
      api === "messages"
        ? countOf(objectOf(body.tools[index]).max_uses ?? maxUses, `tools.${index}.max_uses`)
        : countOf(body.max_tool_calls ?? maxUses, "max_tool_calls");
  }
  const wantedSearches = Math.min(expectedSearches, maxUses);
  return {
    expectedSearches,
    wantedSearches,
    // Providers reject a search limit of 0.
    fewestSearches: isFixed ? wantedSearches : Math.min(1, wantedSearches),
    inputTokens(promptTokens, outputTokens, searches) {
      if (searches === 0) return (1 + rereads) * promptTokens;
      const after = (round: number): number =>
        Math.max(promptTokens, Math.min(maxInputTokens, promptTokens + outputTokens + round * resultTokens));
      // A tool search can follow the last web search.
      let tokens = rereads * after(searches);
      for (let round = 0; round <= searches; round++) tokens += after(round);
      return tokens;
    },
    changesWithin(searches) {
      if (index < 0) return {};
      return api === "messages"
        ? { tools: new Map([[index, { max_uses: searches }]]) }
        : { max_tool_calls: searches };
    },
  };
}

function countOf(count: unknown, field: string): number {
  if (typeof count === "number" && Number.isInteger(count) && count >= 1) return count;
  throw new UnsupportedRequest(field, "must be an integer of at least 1");
}
