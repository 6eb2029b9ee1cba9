import { CUSTOMER_REVIEW_DEFINITIONS } from "./customer-kinds.ts";
import type { ReviewDecision, ReviewKind } from "./kind.ts";
import { METER_REVIEW_DEFINITIONS } from "./meter-kinds.ts";
import { STRIPE_REVIEW_DEFINITIONS } from "./stripe-kinds.ts";
import { BACKGROUND_REVIEW_DEFINITIONS } from "./work-kinds.ts";

/*
 * Declares every kind of review. The table's schema, the dashboard's filter and each review's text are derived from
 * this list.
 */

const DECLARED = {
  ...METER_REVIEW_DEFINITIONS,
  ...STRIPE_REVIEW_DEFINITIONS,
  ...CUSTOMER_REVIEW_DEFINITIONS,
  ...BACKGROUND_REVIEW_DEFINITIONS,
};

export type ReviewKindName = keyof typeof DECLARED;
export type FactsOf<Name extends ReviewKindName> = Parameters<(typeof DECLARED)[Name]["describe"]>[0];

export const REVIEW_KINDS: { readonly [Name in ReviewKindName]: ReviewKind<FactsOf<Name>> } = DECLARED;
export const REVIEW_KIND_NAMES = Object.keys(REVIEW_KINDS) as ReviewKindName[];

export const decisionsOf = (name: ReviewKindName): readonly ReviewDecision[] =>
  REVIEW_KINDS[name].decisions ?? ["accept"];

/** The message of an error that has left a Convex function ends with its stack trace. */
const STACK_FRAMES = /(?:\n +at .*)+\n*/g;

export function detailOf<Name extends ReviewKindName>(name: Name, facts: FactsOf<Name>): string {
  const text = REVIEW_KINDS[name].describe(facts).replaceAll(STACK_FRAMES, "");
  return "url" in facts ? `${text} ${facts.url}` : text;
}
