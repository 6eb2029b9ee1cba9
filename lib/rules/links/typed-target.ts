/** A dotted host name, with an optional port, at the start of the text. */
const BARE_HOST = /^(?:\/\/)?[\p{L}\p{N}-]+(?:\.[\p{L}\p{N}-]+)+(?::\d+)?(?:[/?#]|$)/u;
/** A price or a date, which a URL parser would take for an IP address: 12.50 is 12.0.0.50. */
const NUMBER = /^\d+(?:\.\d+){1,2}$/;

/** Adds https:// to an address typed without a scheme. Other text is left for the server to validate. */
export function withScheme(typed: string): string {
  return BARE_HOST.test(typed) && !NUMBER.test(typed) ? `https://${typed.replace(/^\/\//, "")}` : typed;
}

/**
 * Detects a URL that was pasted after a typed scheme, such as "https://https://example.com". That text is a valid URL,
 * but its host is "https".
 */
export function hasRepeatedScheme(typed: string): boolean {
  return /^https?:\/\/(?:www\.)?https?:?\//i.test(typed);
}

const VISIBLE = String.raw`[^\s\p{Cc}\p{Cf}\p{Default_Ignorable_Code_Point}]`;
/** A variation selector or a flag's tags are invisible, but belong to the emoji before them. */
const EMOJI_END = String.raw`(?<=\p{Extended_Pictographic})[\uFE0F\u{E0020}-\u{E007F}]+`;
const VISIBLE_SPAN = new RegExp(`${VISIBLE}(?:.*${VISIBLE})?(?:${EMOJI_END})?`, "su");

/** Removes the spaces and invisible characters that chats and documents put around a copied address. */
export function trimInvisible(pasted: string): string {
  return VISIBLE_SPAN.exec(pasted)?.[0] ?? "";
}
