import type { PriceList } from "../api.ts";
import { PRICE_PATTERN, PRICE_RULE, priceFromNumber } from "../metering/decimal.ts";
import type { MeteringOptions } from "../metering/model-call.ts";
import { type ModelPrices, providerCostOf, unitPricing } from "../metering/unit-pricing.ts";
import { LONG_CACHE_TTLS } from "../metering/usage.ts";
import { fieldsOf } from "./provider-options.ts";
import type { CallParams, MiddlewareOptions } from "./types.ts";

/** An entry of a price list's `models`. */
export type ListedModel = NonNullable<PriceList["models"]>[string];

/** Fills in the options that `price` implies. Options that the caller set take precedence. */
export function withListedPrice(options: MiddlewareOptions): MiddlewareOptions {
  const { price } = options;
  if (price === undefined) {
    // Without this check, a misspelled model name would bill every token as one unit.
    if ("price" in options)
      throw new TypeError("price is undefined. Check the model's name in the price list");
    return options;
  }
  if (options.cost) throw new TypeError("Set either price or cost, not both");
  const prices = readPrices(price);
  const hasServiceKey = (options.customer ?? options.parent?.customer) !== undefined;
  return {
    ...options,
    cost: unitPricing(prices),
    feature: options.feature ?? price.feature,
    providerCost: options.providerCost ?? (hasServiceKey ? providerCostOf(prices) : undefined),
    defaultMaxOutputTokens: options.defaultMaxOutputTokens ?? price.maxOutputTokens,
    minOutputTokens: options.minOutputTokens ?? price.minOutputTokens,
    maxInputTokens: options.maxInputTokens ?? price.maxInputTokens,
  };
}

/** Returns the function that sizes a call's hold. It covers long-lived cache writes if the call asks for them. */
export function holdCostOf({ cost }: MiddlewareOptions, params: CallParams): MeteringOptions["holdCost"] {
  if (!cost || !asksForLongCache(params)) return cost;
  return (usage) => Math.max(cost(usage), cost({ ...usage, cacheWrite1hTokens: usage.cacheWriteTokens }));
}

/** Providers read a `ttl` from the options of the call, a tool, a message, a part or a tool's result. */
function asksForLongCache(params: CallParams): boolean {
  const parts = params.prompt.flatMap(({ content }): unknown[] => (Array.isArray(content) ? content : []));
  const results = parts.map((part) => fieldsOf(fieldsOf(part).output));
  const resultParts = results.flatMap(({ type, value }): unknown => (type === "content" ? value : []));
  return [params, ...(params.tools ?? []), ...params.prompt, ...parts, ...results, ...resultParts]
    .flatMap((owner) => Object.values(fieldsOf(fieldsOf(owner).providerOptions)))
    .flatMap((options) => Object.values(fieldsOf(options)))
    .some((option) => LONG_CACHE_TTLS.includes(fieldsOf(option).ttl));
}

function readPrices({ weights = {}, cost, markup }: ListedModel): ModelPrices {
  const hasMarkup = markup !== undefined && markup !== null;
  const ownCost = cost === "catalog" ? undefined : (cost ?? undefined);
  if (hasMarkup && ownCost === undefined)
    throw new TypeError('price.markup needs the prices in price.cost. Only the server can look up "catalog"');
  const exact = withDecimals("price", { weights, cost: ownCost, markup: markup ?? undefined }) as Omit<
    ModelPrices,
    "weights"
  > & { weights: Partial<ModelPrices["weights"]> };
  const { input = "1", output = "1", cacheRead = input, cacheWrite = input, webSearch } = exact.weights;
  return { ...exact, weights: { input, output, cacheRead, cacheWrite, webSearch } };
}

/** Converts every price to a decimal string, because a price list can also have numbers. */
function withDecimals(path: string, value: unknown): unknown {
  if (path.endsWith(".aboveInputTokens")) return value;
  if (Array.isArray(value)) return value.map((item, index) => withDecimals(`${path}.${index}`, item));
  if (typeof value === "object" && value !== null) {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return Object.fromEntries(fields.map(([name, field]) => [name, withDecimals(`${path}.${name}`, field)]));
  }
  const text = typeof value === "number" ? priceFromNumber(value) : value;
  if (typeof text === "string" && PRICE_PATTERN.test(text)) return text;
  throw new RangeError(`${path} ${PRICE_RULE}, got ${String(value)}`);
}
