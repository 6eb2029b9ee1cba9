import { isbotMatch } from "isbot";
import { type LinkBlock, wasBlockedAt } from "./blocks.ts";
import { countryOf } from "./country.ts";

/*
 * Decides whether a click is billable. Every click that reaches a link is stored. An automated click, or one that did
 * not lead to the target, is stored with 0 units and the rule that matched. The first matching rule decides:
 *
 *   1. inactive   the link was blocked, disabled, deleted or expired at the time of the click
 *   2. head       the method is HEAD
 *   3. prefetch   a header says that the browser prefetched the link
 *   4. bot        the user agent is missing, or `isbot` recognizes it
 *   5. over_cap   the link had reached its cap on billable clicks
 *
 * The cap comes last, because only an otherwise billable click can exceed it. Rules 2 to 4 need only the request
 * (`classifyRequest`). Rules 1 and 5 use the link's state when the click is written (`classifyClick`), which keeps
 * billing exact at the cap even though the redirect uses a cache.
 */

export type ClickClass = "billable" | "inactive" | "head" | "prefetch" | "bot" | "over_cap";

/** Statistics also count clicks beyond the per-client limit, which have no ledger entry, and refunded clicks. */
export type StatsClass = ClickClass | "throttled" | "refunded";

/** The user agent and referrer are truncated to this length before any processing, because a header can have 64 KB. */
export const AGENT_CHARS_MAX = 512;
export const REFERRER_CHARS_MAX = 512;
const PURPOSE_CHARS_MAX = 128;
/** The maximum number of characters of a bot's user agent that are quoted in a click's `rule`. */
const RULE_QUOTE_CHARS_MAX = 64;

/** Checked in this order. Older Firefox sends `X-Moz`, and older Safari sends `X-Purpose`. */
const PURPOSE_HEADERS = ["sec-purpose", "purpose", "x-purpose", "x-moz"] as const;
const PREFETCH_PURPOSES = new Set(["prefetch", "prerender", "preview"]);

export interface ClickVerdict {
  readonly class: ClickClass;
  /** The rule that matched, as shown in an entry's explanation: `isbot: Googlebot`, `sec-purpose: prefetch`. */
  readonly rule: string;
}

/**
 * The stored details of a click's request, and its class based on the request alone. The visitor's IP address is not
 * stored.
 */
export interface RequestFacts extends ClickVerdict {
  readonly agent: string | null;
  readonly referrer: string | null;
  /** Null if it is unknown, and absent if countries are not recorded. Only a link's totals keep it. */
  readonly country?: string | null;
}

interface ClickRequest {
  readonly method: string;
  readonly headers: { get(name: string): string | null };
}

/**
 * Returns the part of a user agent that identifies a bot, or null for a browser. The result depends only on the user
 * agent.
 */
export type FindBot = (agent: string) => string | null;

/**
 * Classifies a request, such as a Fetch `Request`, by the rules that need no link state: `head`, `prefetch` and `bot`.
 * Headers are truncated first, so long ones take no extra time.
 */
export function classifyRequest(
  request: ClickRequest,
  findBot: FindBot = isbotMatch,
  countryHeader?: string,
): RequestFacts {
  const agent = cut(request.headers.get("user-agent"), AGENT_CHARS_MAX);
  const referrer = cut(request.headers.get("referer"), REFERRER_CHARS_MAX);
  const facts = { agent, referrer, ...requestVerdict(request, agent, findBot) };
  if (countryHeader === undefined) return facts;
  return { ...facts, country: countryOf(request.headers.get(countryHeader)) };
}

function requestVerdict(
  { method, headers }: ClickRequest,
  agent: string | null,
  findBot: FindBot,
): ClickVerdict {
  if (method.toUpperCase() === "HEAD") return { class: "head", rule: "method: HEAD" };
  const prefetch = findPrefetchHeader(headers);
  if (prefetch !== null) return { class: "prefetch", rule: prefetch };
  if (agent === null) return { class: "bot", rule: "no agent" };
  // isbot takes any long agent without a space for a bot, and that of Facebook's apps often has none.
  const known = findBot(agent.startsWith("[FBAN/") ? agent.replace(";", "; ") : agent);
  if (known !== null) return { class: "bot", rule: `isbot: ${cut(known, RULE_QUOTE_CHARS_MAX)}` };
  return { class: "billable", rule: "no rule against it" };
}

/** Returns the header which says that nobody has opened the URL yet, such as `sec-purpose: prefetch`, or null. */
export function findPrefetchHeader(headers: ClickRequest["headers"]): string | null {
  for (const name of PURPOSE_HEADERS) {
    const value = cut(headers.get(name), PURPOSE_CHARS_MAX)?.toLowerCase() ?? "";
    const purpose = value.split(/[;,\s]+/).find((word) => PREFETCH_PURPOSES.has(word));
    if (purpose !== undefined) return `${name}: ${purpose}`;
  }
  return null;
}

/** The response that the visitor got: a redirect, or a page that says the link is unavailable. */
export type ServedResponse = "target" | "over_cap_target" | "inactive_page" | "over_cap_page" | "expired";

/** The link's state, read in the transaction that writes the click. */
export interface LinkState {
  /** When the link was disabled or deleted. Null while it is active. */
  readonly inactiveSinceMs: number | null;
  /** The blocks of both the link and its account. */
  readonly blocks?: readonly LinkBlock[];
  readonly expiresAtMs?: number | null;
  /** The link's maximum number of billable clicks. Null means unlimited. */
  readonly capUnits: number | null;
  /** The link's billable clicks before this one. */
  readonly billedUnits: number;
}

/**
 * Returns a click's final class, which decides its units. The class depends on the time of the click and not the time
 * of recording, so a link that was disabled in between still counts as active. A click that was not redirected to the
 * target is never billed, even if the link would allow the redirect by now. `ownerRoomUnits` is what remains of the
 * owner's click limit.
 */
export function classifyClick(
  click: { readonly atMs: number; readonly served: ServedResponse; readonly seen: ClickVerdict },
  link: LinkState,
  ownerRoomUnits: number = Infinity,
): ClickVerdict {
  const { inactiveSinceMs, capUnits, billedUnits } = link;
  if (wasBlockedAt(link.blocks ?? [], click.atMs)) return { class: "inactive", rule: "link blocked" };
  if (click.served === "inactive_page" || (inactiveSinceMs !== null && click.atMs >= inactiveSinceMs)) {
    return { class: "inactive", rule: "link inactive" };
  }
  if (click.served === "expired" || click.atMs >= (link.expiresAtMs ?? Infinity)) {
    return { class: "inactive", rule: "link expired" };
  }
  if (click.seen.class !== "billable") return click.seen;
  if (capUnits !== null && billedUnits >= capUnits) {
    return { class: "over_cap", rule: `cap: ${billedUnits} of ${capUnits} counted` };
  }
  if (click.served !== "target")
    return { class: "over_cap", rule: "cap: answered as over the click cap or limit" };
  if (ownerRoomUnits <= 0) return { class: "over_cap", rule: "click limit: reached for this cycle" };
  return click.seen;
}

/** The units that are recorded for a click of this class. */
export function unitsOf(clickClass: ClickClass): 0 | 1 {
  return clickClass === "billable" ? 1 : 0;
}

/**
 * Truncates and trims a header, and returns null if it is blank. It never splits a surrogate pair, because half a pair
 * cannot be stored.
 */
function cut(text: string | null, charsMax: number): string | null {
  if (text === null) return null;
  const kept = text.slice(0, charsMax).trim();
  if (kept === "") return null;
  return /[\ud800-\udbff]$/.test(kept) ? kept.slice(0, -1) : kept;
}
