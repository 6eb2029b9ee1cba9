import {
  AGENT_CHARS_MAX,
  type ClickClass,
  REFERRER_CHARS_MAX,
  type ServedResponse,
  type ClickVerdict,
} from "./classify.ts";
import { countryOf } from "./country.ts";

/** The maximum number of clicks in one batch. A mutation of this size stays well within Convex's limits. */
export const CLICKS_PER_BATCH_MAX = 100;

/**
 * The maximum length of a click's `rule`, which explains its class. Real values are much shorter, because they quote
 * only a truncated user agent or header.
 */
const RULE_CHARS_MAX = 256;
/** The latest supported time: the end of the year 9999, the last year that has four digits. */
export const CLICK_TIME_MS_MAX = 253_402_300_799_999;

const CLASSES: ReadonlySet<string> = new Set<ClickClass>([
  "billable",
  "inactive",
  "head",
  "prefetch",
  "bot",
  "over_cap",
]);
const SERVED: ReadonlySet<string> = new Set<ServedResponse>([
  "target",
  "over_cap_target",
  "inactive_page",
  "over_cap_page",
  "expired",
]);

/** A click as a web process sends it. It may come from a spool file written by another version. */
export interface SentClick {
  readonly key: string;
  readonly atMs: number;
  readonly served: string;
  readonly class: string;
  readonly rule: string;
  readonly referrer: string | null;
  readonly agent: string | null;
  readonly country?: string | null;
}

export interface CheckedClick {
  readonly key: string;
  readonly atMs: number;
  readonly served: ServedResponse;
  readonly seen: ClickVerdict;
  readonly referrer: string | null;
  readonly agent: string | null;
  readonly country?: string | null;
}

/** Validates a click. Returns null if this version cannot record it. */
export function checkClick(sent: SentClick): CheckedClick | null {
  const { key, atMs, served, rule, referrer, agent } = sent;
  const isClick =
    /^[0-9a-f]{32}$/.test(key) &&
    Number.isSafeInteger(atMs) &&
    atMs >= 0 &&
    atMs <= CLICK_TIME_MS_MAX &&
    SERVED.has(served) &&
    CLASSES.has(sent.class) &&
    rule.length <= RULE_CHARS_MAX &&
    (referrer?.length ?? 0) <= REFERRER_CHARS_MAX &&
    (agent?.length ?? 0) <= AGENT_CHARS_MAX;
  if (!isClick) return null;
  const country = sent.country === undefined ? undefined : countryOf(sent.country);
  const seen = { class: sent.class as ClickClass, rule };
  return { key, atMs, served: served as ServedResponse, seen, referrer, agent, country };
}

/** Whether the ledger can bill a click. The link's click cap and its owner's limit can still prevent that. */
export function mayBeBilled(clickClass: string, served: ServedResponse): boolean {
  return clickClass === "billable" && served === "target";
}
