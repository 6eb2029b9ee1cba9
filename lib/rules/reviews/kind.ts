import type { Value } from "convex/values";

export const DECISIONS = ["carry_over", "write_off", "accept", "remove_overrides"] as const;
/** `correct` reads Stripe first, so it has its own function. */
export type Decision = (typeof DECISIONS)[number] | "correct";

/** Who closed a review whose cause is gone, and why. */
export interface Withdrawal {
  readonly actor: "reporter" | "reconciler" | "Stripe" | "Holdfast";
  readonly note: string;
}

export interface Title {
  readonly name: string;
  /** What the problem means, and what an operator can do about it. */
  readonly about: string;
}

export interface ReviewKind<Facts> extends Title {
  /** Another name and explanation, for some of the facts. */
  variant?(facts: Facts): Title | undefined;
  /** The review's `detail`. If the facts have a `url`, it is appended. */
  describe(facts: Facts): string;
  /**
   * The facts that make this the same problem. A resolved review is not repeated while they stay the same, unless the
   * problem was repaired in between. Without it, or if it returns undefined, every later finding opens a new review.
   */
  identity?(facts: Facts): Value | undefined;
  /** By default, an operator can only accept the review. */
  readonly decisions?: readonly Decision[];
  readonly withdrawal?: Withdrawal;
  /** The dashboard page that has the evidence. */
  readonly evidence?: "meter" | "inbox" | "drift";
}

export const kind = <Facts>(declaration: ReviewKind<Facts>): ReviewKind<Facts> => declaration;

/** The identity of a problem that needs one review for each subject, whatever its facts. */
export const ONCE = (): null => null;
