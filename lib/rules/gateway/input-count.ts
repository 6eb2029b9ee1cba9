import type { Fields } from "../../sdk/metering/cap-fields.ts";
import type { InputEstimate } from "../../sdk/metering/estimate.ts";
import { objectOf } from "./fields.ts";
import type { RequestEstimate } from "./input.ts";
import type { Api } from "./request.ts";

/** The model server's own count of a request's input, for content whose size does not reveal its tokens. */

/** Each API's free route for counting, and the fields that it accepts. Chat Completions has none. */
const COUNT_ROUTES: Partial<Record<Api, { readonly path: string; readonly fields: RegExp }>> = {
  messages: {
    path: "/messages/count_tokens",
    fields: /^(?:system|messages|tools|tool_choice|thinking|output_config|context_management|resumption)$/,
  },
  responses: {
    path: "/responses/input_tokens",
    fields: /^(?:instructions|input|tools|tool_choice|reasoning|text|truncation)$/,
  },
};
/** The billed input can differ slightly from the count. */
const MARGIN_PERCENT = 2;

export interface CountPlan {
  readonly path: string;
  /** What to change in the call's body. See `withChanges`. */
  readonly changes: Fields;
  /** Whether the server may have counted only the text. A lower count `withoutHiddenInput` proves that it has not. */
  isInDoubt(tokens: number): boolean;
  estimateWith(tokens: number, visibleTokens?: number): InputEstimate;
}

/** Returns undefined if the request needs no count, or its API has none. */
export function planCount(api: Api, body: Fields, input: RequestEstimate): CountPlan | undefined {
  const { hidden } = input;
  const route = COUNT_ROUTES[api];
  if (hidden === undefined || route === undefined) return undefined;
  const others = Object.keys(body).filter((name) => !route.fields.test(name));
  return {
    path: route.path,
    changes: Object.fromEntries(others.map((name) => [name, undefined])),
    isInDoubt: (tokens) => hidden.isFixed && tokens <= hidden.visibleTokens,
    estimateWith(tokens, visibleTokens = hidden.visibleTokens) {
      const high = tokens + Math.ceil((tokens * MARGIN_PERCENT) / 100);
      if (hidden.isFixed && tokens > visibleTokens) return { low: input.low, likely: tokens, high };
      return high > input.high ? { ...input, high, ceiling: Math.max(input.ceiling ?? 0, high) } : input;
    },
  };
}

/** Returns the changes that drop a request's resumption token, and replace each inline document with one character. */
export function withoutHiddenInput(api: Api, body: Fields): Fields {
  const [field, type] = api === "messages" ? ["messages", "text"] : ["input", "input_text"];
  const replace = (_name: string, value: unknown): unknown => {
    const { type: partType, source } = objectOf(value);
    const isInline = partType === "document" ? objectOf(source).type === "base64" : partType === "input_file";
    return isInline ? { type, text: "." } : value;
  };
  return { resumption: undefined, [field]: JSON.parse(JSON.stringify(body[field] ?? [], replace)) };
}
