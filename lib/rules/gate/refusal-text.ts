import { FEATURE_TOKENS } from "../billing/features.ts";
import { totalsText } from "../billing/totals-text.ts";
import { type Display, formatAmount, formatFigure } from "../../shared/unit-text.ts";
import { UNITS_MAX } from "../../shared/units.ts";
import { describeCap } from "./cap-text.ts";
import { describeStanding } from "./overdue.ts";
import type { CapView, LimitUnknown, Refusal, QuotaNumbers } from "./types.ts";

/** A refusal as shown to a user: what happened, the numbers, and what to do next. */
export interface RefusalText {
  readonly title: string;
  readonly detail: string;
  readonly next: string;
}

type ShownNumbers = QuotaNumbers & { readonly display?: Display };

/** The feature of a refusal's amounts. */
export function featureOfRefusal(refusal: Refusal | LimitUnknown): string {
  return ("feature" in refusal && refusal.feature) || FEATURE_TOKENS;
}

/**
 * Returns the amount that a refusal's text names. For a model call that is the least that would have been admitted, and
 * not the larger hold that Holdfast tried first.
 */
export function requestedUnitsOf(refused: { requestedUnits: number; refusal: Refusal }): number {
  return "requestedUnits" in refused.refusal ? refused.refusal.requestedUnits : refused.requestedUnits;
}

/**
 * Describes a refusal for a user. The text omits when the earliest lease ends, because that time changes with every
 * heartbeat.
 * @param formatTime formats an instant in the reader's time zone
 * @param largestUnits the limit of the largest plan, if known. The text suggests an upgrade only below that limit
 * @param display how a screen shows the feature's amounts. The API writes whole units
 */
export function refusalText(
  given: Refusal | LimitUnknown,
  formatTime: (instantMs: number) => string,
  largestUnits: number = UNITS_MAX,
  display?: Display,
): RefusalText {
  const refusal = { ...given, display };
  const count = figureIn(refusal);
  if ("cap" in refusal && refusal.cap !== undefined) return capText(refusal, refusal.cap, formatTime);
  if ("parentJobId" in refusal && refusal.parentJobId !== undefined) return runText(refusal);
  if ("setAsideUnits" in refusal && refusal.setAsideUnits !== undefined)
    return setAsideText(refusal, refusal.setAsideUnits, formatTime);
  switch (refusal.code) {
    case "limit_reached":
      if (refusal.prepaidUnits !== undefined) return prepaidText(refusal, formatTime);
      return limitReachedText(refusal, formatTime, largestUnits);
    case "held_by_running_jobs":
      return {
        title: "Your running jobs are holding the remaining quota",
        detail:
          refusal.prepaidUnits === undefined
            ? `You requested ${count(refusal.requestedUnits)}; ${count(refusal.freeUnits)} of ` +
              `${count(refusal.limitUnits)} are available and ${count(refusal.heldUnits)} are held by running jobs.`
            : prepaidText(refusal, formatTime).detail,
        next:
          refusal.freeUnits > 0
            ? `Wait for a job to end, or request at most ${count(refusal.freeUnits)}.`
            : "Wait for a job to end.",
      };
    case "limit_unknown":
      return {
        title: "The limit is temporarily unavailable",
        detail: "The limit could not be fetched from the billing provider, and no recent value is cached.",
        next: `Try again in ${seconds(refusal.retryAfterMs)}.`,
      };
    case "no_plan":
      return {
        title: "You have no plan",
        detail: "Customers without a plan cannot start jobs.",
        next: "Choose a plan.",
      };
    case "rate_limited":
      // With a rate limit of 0, waiting does not help.
      if (refusal.limitPerMinute === 0) {
        return {
          title: "New jobs are paused",
          detail: "An operator has paused new jobs for this account. Running jobs continue.",
          next: "Ask the operator to resume new jobs.",
        };
      }
      return {
        title: "Job rate limit exceeded",
        detail: `This account can start at most ${formatAmount(refusal.limitPerMinute, "jobs")} per minute.`,
        next: `Try again in ${seconds(refusal.retryAfterMs)}.`,
      };
    case "too_many_running_jobs":
      return {
        title: "Too many running jobs",
        detail: `This account can run at most ${formatAmount(refusal.maxRunningJobs, "jobs")} at a time.`,
        next: refusal.maxRunningJobs === 0 ? "Choose a plan that allows jobs." : "Wait for a job to end.",
      };
    case "cycle_ended":
      return {
        title: "The job's billing cycle has ended",
        detail: `The hold counts toward the limit for ${refusal.cycle} and can no longer be extended.`,
        next: "Continue within the hold, or end the job and start another for the rest.",
      };
    case "payment_overdue": {
      const { blockedSinceMs: blocksAtMs, isPlanWithheld = true } = refusal;
      const standing = { blocksAtMs, isBlocked: true, withholdsAtMs: null, isPlanWithheld };
      return {
        title: "An invoice is overdue",
        detail:
          `${totalsText(refusal.debt ?? {}) || "An invoice"} has been overdue since ${formatTime(refusal.overdueSinceMs)}. ` +
          `${describeStanding(standing, formatTime)} Running jobs continue.`,
        next: "Pay the invoice on the account's billing page. Everything works again as soon as the payment is confirmed.",
      };
    }
    case "out_of_range":
      return {
        title: `${refusal.field} is out of range`,
        detail: refusal.message,
        next: `Enter a whole number from ${formatFigure(refusal.minimum, undefined)} to ${formatFigure(refusal.maximum, undefined)}.`,
      };
    case "key_conflict":
      return {
        title: "This key was used for a different job",
        detail: refusal.message,
        next: "Use a new key for a new job, or retry with the original values.",
      };
  }
}

function capText(
  { code, requestedUnits, freeUnits, resetsAtMs = 0, display }: ShownNumbers & { readonly code: string },
  cap: CapView,
  formatTime: (instantMs: number) => string,
): RefusalText {
  const count = figureIn({ display });
  const detail =
    `You requested ${count(requestedUnits)}; ${count(freeUnits)} are available under the cap of ` +
    `${describeCap(cap, display)} (${count(cap.usedUnits)} used, ${count(cap.heldUnits)} held).`;
  if (code === "held_by_running_jobs")
    return {
      title: "Your running jobs are holding the remaining quota",
      detail,
      next: "Wait for a job to end.",
    };
  const reset = `the reset on ${formatTime(resetsAtMs)}`;
  const less = `Request at most ${count(freeUnits)}`;
  if (requestedUnits > cap.units) {
    const later =
      cap.units > 0 ? `Request at most ${count(cap.units)} after ${reset}` : "Ask for a higher cap";
    return { title: "The request exceeds a usage cap", detail, next: `${freeUnits > 0 ? less : later}.` };
  }
  const next = freeUnits > 0 ? `${less}, or wait for ${reset}.` : `Wait for ${reset}.`;
  return { title: "Usage cap reached", detail, next };
}

function runText(refusal: ShownNumbers & { readonly code: string }): RefusalText {
  const { requestedUnits, freeUnits, limitUnits, usedUnits, heldUnits } = refusal;
  const count = figureIn(refusal);
  const figures = `the run's budget of ${count(limitUnits)} (${count(usedUnits)} used, ${count(heldUnits)} held)`;
  const detail = `You requested ${count(requestedUnits)}; ${count(freeUnits)} are available in ${figures}.`;
  if (refusal.code === "held_by_running_jobs")
    return { title: "Other calls are holding the run's budget", detail, next: "Wait for a call to end." };
  const hasEnded = freeUnits === 0 && usedUnits + heldUnits < limitUnits;
  return hasEnded
    ? {
        title: "The run has ended",
        detail: `The run has ended, so nothing is available in ${figures}.`,
        next: "Start another run.",
      }
    : {
        title: "The run has reached its budget",
        detail,
        next: "Extend the run's hold, or start another run.",
      };
}

function prepaidText(numbers: ShownNumbers, formatTime: (instantMs: number) => string): RefusalText {
  const { requestedUnits, freeUnits, prepaidUnits = 0, limitUnits, nextCycleStartMs, resetsAtMs } = numbers;
  const count = figureIn(numbers);
  const fitsAfterReset =
    resetsAtMs !== undefined || (limitUnits > 0 && requestedUnits <= limitUnits + prepaidUnits);
  const reset = fitsAfterReset
    ? `, or wait for the reset on ${formatTime(resetsAtMs ?? nextCycleStartMs)}`
    : "";
  return {
    title: "Not enough quota remaining",
    detail: `You requested ${count(requestedUnits)}; ${count(freeUnits)} are available, including ${count(prepaidUnits)} prepaid.`,
    next: `Add prepaid units${reset}.`,
  };
}

function setAsideText(
  refusal: ShownNumbers & { readonly code: string },
  setAsideUnits: number,
  formatTime: (instantMs: number) => string,
): RefusalText {
  const { code, requestedUnits, freeUnits } = refusal;
  const count = figureIn(refusal);
  const detail = `You requested ${count(requestedUnits)}; ${count(freeUnits)} are available, and ${count(setAsideUnits)} are set aside for earlier jobs.`;
  return code === "held_by_running_jobs"
    ? { title: "Your running jobs are holding the remaining quota", detail, next: "Wait for a job to end." }
    : { ...prepaidText(refusal, formatTime), detail };
}

/**
 * Describes a request that exceeds the unused part of the limit. A smaller request may still fit, now or after running
 * jobs have ended.
 */
function limitReachedText(
  numbers: ShownNumbers,
  formatTime: (instantMs: number) => string,
  largestUnits: number,
): RefusalText {
  const { requestedUnits, limitUnits, usedUnits, heldUnits, freeUnits, feature = FEATURE_TOKENS } = numbers;
  const count = figureIn(numbers);
  const detail =
    `You requested ${count(requestedUnits)}; ${count(freeUnits)} of ${count(limitUnits)} ` +
    `are available (${count(usedUnits)} used, ${count(heldUnits)} held).`;
  const hasLarger = limitUnits < largestUnits;
  // With daily units, the limit may be too low for the request, or even 0, now, but rise enough at midnight.
  const fitsTomorrow = numbers.resetsAtMs !== undefined;
  if (limitUnits === 0 && !fitsTomorrow) {
    const next = hasLarger ? "Choose a larger plan." : `No other plan includes ${feature}.`;
    return { title: `The plan has no ${feature}`, detail, next };
  }
  const reset = formatTime(numbers.resetsAtMs ?? numbers.nextCycleStartMs);
  const leftUnits = limitUnits - usedUnits;
  // The request would fit without the hold of the job that is being extended. Waiting for other jobs or for a reset
  // does not help.
  if (requestedUnits <= leftUnits) {
    const more = freeUnits > 0 ? `Request at most ${count(freeUnits)}` : "Continue within the hold";
    const larger = hasLarger ? ", choose a larger plan" : "";
    return {
      title: "This job is holding the remaining quota",
      detail,
      next: `${more}${larger}, or end the job and start another for the rest.`,
    };
  }
  const less =
    freeUnits > 0
      ? `Request at most ${count(freeUnits)}`
      : `Request at most ${count(leftUnits)} once your running jobs have ended`;
  // The plan is unlimited, so the request has reached the largest countable amount and an upgrade does not help.
  if (limitUnits === UNITS_MAX) {
    const title = "The request exceeds the maximum usage per cycle";
    const next =
      leftUnits > 0 ? `${less}, or wait for the reset on ${reset}.` : `Wait for the reset on ${reset}.`;
    return { title, detail, next };
  }
  // The request exceeds the whole limit, so a reset does not help.
  if (requestedUnits > limitUnits && !fitsTomorrow) {
    const isUsedUp = leftUnits <= 0;
    const smaller = isUsedUp ? `Request at most ${count(limitUnits)} after the reset on ${reset}` : less;
    return {
      title: "The job exceeds the total limit",
      detail,
      next: hasLarger ? `${smaller}, or choose a larger plan.` : `${smaller}.`,
    };
  }
  if (leftUnits <= 0) {
    const next = hasLarger
      ? `Choose a larger plan, or wait for the reset on ${reset}.`
      : `Wait for the reset on ${reset}.`;
    return { title: "Usage limit reached", detail, next };
  }
  return {
    title: "Not enough quota remaining",
    detail,
    next: `${less}${hasLarger ? ", choose a larger plan," : ","} or wait for the reset on ${reset}.`,
  };
}

const figureIn =
  ({ display }: { readonly display?: Display }) =>
  (units: number): string =>
    formatFigure(units, display);

const seconds = (ms: number): string => {
  const whole = Math.max(1, Math.ceil(ms / 1000));
  return whole === 1 ? "1 second" : `${whole} seconds`;
};
