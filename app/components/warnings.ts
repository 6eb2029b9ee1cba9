import type { PriceRule } from "../../lib/rules/billing/prices.ts";
import { ruleText } from "../../lib/rules/dashboard/price-sentence.ts";
import { withFormattedInstants } from "./format.ts";

/*
 * Every warning of the API reaches the user. The Convex client shows the warnings of each saved change as toasts,
 * except those that a `WarningList` was already showing from the change's dry run. A screen therefore needs no code to
 * show a warning, and cannot drop one.
 */

export interface ApiWarning {
  readonly code: string;
  readonly message: string;
  readonly feature?: string;
}

/** The lists of warnings that are on the screen now. */
const onScreen = new Set<{ readonly warnings: readonly ApiWarning[] }>();

/** Records that these warnings are on the screen, until the returned function is called. */
export function markOnScreen(warnings: readonly ApiWarning[]): () => void {
  const list = { warnings };
  onScreen.add(list);
  return () => void onScreen.delete(list);
}

/** Sends a request, and passes each warning of its result to `show` unless the user saw it when sending the request. */
export async function showingWarnings<Result>(
  args: Readonly<Record<string, unknown>>,
  send: () => Promise<Result>,
  show: (text: string) => void,
): Promise<Result> {
  const seen = [...onScreen].flatMap(({ warnings }) => warnings);
  const result = await send();
  // A dry run saves nothing. If the screen does not list its warnings, the real request returns them again.
  if (args["dryRun"] === true) return result;
  const { warnings = [] } = (result ?? {}) as { readonly warnings?: readonly ApiWarning[] };
  // Messages are not compared, because a prorated amount in one changes by the second.
  for (const { code, feature, message } of warnings)
    if (!seen.some((each) => each.code === code && (each.feature ?? "") === (feature ?? "")))
      show(withoutRequestAdvice(message));
  return result;
}

/**
 * Adapts an API message for the dashboard: it removes the sentences about request parameters, and formats the dates and field names.
 * The first sentence always stays, because it says what happened.
 */
export function withoutRequestAdvice(message: string): string {
  const [first, ...others] = message.replace(/\.$/, "").split(". ");
  const kept = others.filter(
    (each) => !/"(?:effective|correct|correctFee|at)"|, send |already saved/.test(each),
  );
  return `${withFieldNames(withFormattedInstants([first, ...kept].join(". ")))}.`;
}

const FIELD_TEXTS: Readonly<Record<string, string>> = {
  prices: "the price of",
  limits: "the limit of",
  included: "the included",
  includedPerSeat: "each seat's included",
  includedPerDay: "each day's included",
  rollover: "the rollover cycles of",
  maxOverage: "the maximum overage of",
};
const FIELD_PATH = new RegExp(String.raw`(?<=^| )(${Object.keys(FIELD_TEXTS).join("|")})\.(?=\w)`, "g");

/** The JSON of either price in a description such as `prices.tokens from "5" to {"perUnits":100,"price":"5"}`. */
const PRICE_VALUE = /(?<=(?:^| )prices\.\S+ from (?:\S+ to )?)(?:"[\d.]+"|\{\S+\})/g;

function priceInWords(json: string): string {
  const rule = JSON.parse(json) as PriceRule;
  const text = ruleText(rule, String);
  return typeof rule === "object" && "tiers" in rule ? `tiers (${text})` : text;
}

/** Rewrites the API's description of an edit, such as `prices.tokens from "5"`, as "the price of tokens from 5 each". */
export function withFieldNames(text: string): string {
  return text
    .replaceAll(PRICE_VALUE, priceInWords)
    .replaceAll(FIELD_PATH, (_match, field: string) => `${FIELD_TEXTS[field]} `)
    .replaceAll(" own the ", " own ");
}
