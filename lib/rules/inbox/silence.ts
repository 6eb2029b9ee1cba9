import { DAY_MS, HOUR_MS } from "../../shared/durations.ts";

/** How long nothing may arrive while customers subscribe at the provider. */
export const SILENCE_HOURS_DEFAULT = 72;
const SILENCE_HOURS_MAX = (365 * DAY_MS) / HOUR_MS;
/** A webhook takes a moment, and the two clocks are not one. */
const SILENCE_SLACK_MS = HOUR_MS;

/**
 * Whether webhooks are missing although nothing else shows it: nothing arrived for longer than allowed, and a
 * customer has subscribed since the last arrival, of which Kinde would have told. A tenant in which nothing happens is
 * silent by right.
 */
export function isSilent(
  lastArrivalMs: number,
  newestSubscribedAtMs: number | null,
  allowedHours: number,
  nowMs: number,
): boolean {
  if (nowMs - lastArrivalMs <= allowedHours * HOUR_MS || newestSubscribedAtMs === null) return false;
  return (
    newestSubscribedAtMs > lastArrivalMs + SILENCE_SLACK_MS &&
    newestSubscribedAtMs <= nowMs - SILENCE_SLACK_MS
  );
}

/** Reads HOLDFAST_WEBHOOK_SILENCE_HOURS; null for what is no whole number of hours from 1 to a year. */
export function parseSilenceHours(text: string | undefined): number | null {
  if (text === undefined || text === "") return SILENCE_HOURS_DEFAULT;
  const hours = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  return hours >= 1 && hours <= SILENCE_HOURS_MAX ? hours : null;
}
