import type { Fields } from "../../sdk/metering/cap-fields.ts";
import { LONG_CACHE_TTLS, type TokenCounts } from "../../sdk/metering/usage.ts";
import { isObject, joinStringValues } from "./fields.ts";
import type { RequestEstimate } from "./input.ts";

/**
 * The higher prices that a request has opted into. Sizing every hold for these prices would refuse calls that are
 * affordable.
 */
export interface RequestedPremiums {
  longCache?: true;
  audioInput?: true;
  audioOutput?: true;
}

export function requestedPremiumsOf(body: Fields, { hasRecording }: RequestEstimate): RequestedPremiums {
  const premiums: RequestedPremiums = hasRecording ? { audioInput: true } : {};
  if (isObject(body.audio) || (Array.isArray(body.modalities) && body.modalities.includes("audio")))
    premiums.audioOutput = true;
  const visit = (value: unknown): void => {
    if (Array.isArray(value)) value.forEach(visit);
    if (!isObject(value)) return;
    const { ttl, type, role, audio } = value;
    if (LONG_CACHE_TTLS.includes(ttl)) premiums.longCache = true;
    // An assistant's message can refer to the audio of an earlier answer, and a video has a sound track.
    if (/audio|video/.test(joinStringValues(type)) || (role && audio)) premiums.audioInput = true;
    Object.values(value).forEach(visit);
  };
  visit(body);
  return premiums;
}

/**
 * Returns the highest price that these token counts can have. Each premium price is tried on all of its tokens and on
 * none.
 */
export function highestPrice(
  price: (counts: TokenCounts) => number,
  premiums: RequestedPremiums,
  counts: TokenCounts,
): number {
  const { inputTokens, outputTokens, cacheReadTokens, cacheWriteTokens } = counts;
  const shares = [
    premiums.longCache && { cacheWrite1hTokens: cacheWriteTokens },
    premiums.audioInput && { audioInputTokens: inputTokens - cacheReadTokens - cacheWriteTokens },
    premiums.audioOutput && { audioOutputTokens: outputTokens },
  ];
  let cases = [counts];
  for (const share of shares) if (share) cases = cases.flatMap((each) => [each, { ...each, ...share }]);
  return Math.max(...cases.map(price));
}
