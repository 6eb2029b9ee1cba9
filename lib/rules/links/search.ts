import { parseCodeSegment } from "./code.ts";
import { checkTarget, TARGET_CHARS_MAX } from "./target.ts";

/** An operator's link search, parsed into a search by code or by target. */
export type LinkSearch =
  | { readonly kind: "code"; readonly code: string }
  | {
      readonly kind: "target";
      /** The prefixes to match against stored targets: with either scheme, and with or without `www.`. */
      readonly prefixes: readonly string[];
      /**
       * Like `prefixes`, but without the search text's query and fragment, which a redirect may have added to the
       * target. Empty if the text has no query or fragment.
       */
      readonly widerPrefixes: readonly string[];
      /** Set if the text is only a host. The `domainKeyOf` of each of its subdomains starts with this key. */
      readonly domainKey?: string;
    }
  | { readonly kind: "invalid"; readonly message: string };

/**
 * The longest search text. A URL in an abuse report can be longer than any target, because it may include a forwarded
 * query.
 */
export const SEARCH_CHARS_MAX = 2 * TARGET_CHARS_MAX;

/** What surrounds a URL that is copied out of a sentence. */
const SENTENCE_PUNCTUATION = /^[<("'“‘«]+|[>)"'”’».,;:!?]+$/g;

export function parseLinkSearch(typed: string, ownHosts: readonly string[]): LinkSearch {
  if (typed.length > SEARCH_CHARS_MAX) return invalid(`must have at most ${SEARCH_CHARS_MAX} characters`);
  // Abuse reports write hxxps://example[.]com, so that nobody opens the URL by accident.
  const text = typed
    .trim()
    .replace(SENTENCE_PUNCTUATION, "")
    .replace(/^hxxp(?=s?(?::|\[:\]))/i, "http")
    .replaceAll(/\[([.:])\]/g, "$1");
  const bare = text.replace(/[?#].*$/s, "");
  const code = parseCodeSegment(bare.replace(/^\//, "").replace(/\/$/, ""));
  if (code !== null) return { kind: "code", code };

  const scheme = /^[a-z]+:\/\//i.test(text) ? "" : "https://";
  const checked = checkTarget(scheme + bare, ownHosts);
  if (checked.kind === "ok") {
    const whole = checkTarget(scheme + text, ownHosts);
    const wider = prefixesOf(checked.target.location);
    if (whole.kind === "ok" && text !== bare)
      return { kind: "target", prefixes: prefixesOf(whole.target.location), widerPrefixes: wider };
    const { location } = checked.target;
    const isHost = /^https?:\/\/[^/:]+\/?$/.test(location);
    return {
      kind: "target",
      prefixes: wider,
      widerPrefixes: [],
      ...(isHost && { domainKey: domainKeyOf(location) }),
    };
  }
  if (checked.code !== "own_host") return invalid("must be a code, a short URL, or a target's host or URL");
  const segments = (scheme + bare).split("/").slice(3);
  const own = parseCodeSegment(segments.findLast((segment) => segment !== "") ?? "");
  return own === null ? invalid("is a URL of this site without a link's code") : { kind: "code", code: own };
}

/**
 * Whether a target is the URL `prefix` or lies below it, so `https://example.co` does not match `https://example.com`.
 * The target may end in punctuation that was stripped from the search text.
 */
export function matchesPrefix(location: string | null | undefined, prefix: string): boolean {
  return (
    location?.startsWith(prefix) === true && /^[)'.,;!]*(?:$|[/?#:&])/.test(location.slice(prefix.length))
  );
}

/** Returns a target's scheme and host, without the port. Null if there is no target, or its host is an IPv6 address. */
export function originOfTarget(location: string | null | undefined): string | null {
  return /^https?:\/\/[^/?#:[]+/.exec(location ?? "")?.[0] ?? null;
}

/** Returns a target's host with its labels reversed, such as `com.example.login.` for `https://login.example.com/a`. */
export function domainKeyOf(location: string): string {
  const host = originOfTarget(location)?.replace(/^https?:\/\//, "") ?? "";
  return `${host.replace(/\.$/, "").split(".").toReversed().join(".")}.`;
}

/** Decodes a URL's percent-encoded text for a search. Sequences that are not UTF-8 stay as they are. */
export function decodeForSearch(url: string): string {
  const decoded = url.replaceAll(/(?:%[\da-f]{2})+/gi, (encoded) => {
    try {
      return decodeURIComponent(encoded);
    } catch {
      return encoded;
    }
  });
  return decoded.normalize("NFC");
}

function prefixesOf(location: string): string[] {
  const rest = location.replace(/^https?:\/\/(?:www\.)?/, "").replace(/\/$/, "");
  return ["https://", "https://www.", "http://", "http://www."].map((start) => start + rest);
}

function invalid(problem: string): LinkSearch {
  return { kind: "invalid", message: `The search text ${problem}` };
}
