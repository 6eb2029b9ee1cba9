import type { FieldError } from "../../shared/problem.ts";
import { checkUnits } from "../../shared/units.ts";
import { checkTargetField, type ShortLinkSettings } from "./short-links.ts";
import { CLICK_TIME_MS_MAX } from "./click.ts";

export const TITLE_CHARS_MAX = 200;
export const TAGS_MAX = 20;
export const TAG_CHARS_MAX = 64;
const TAG_SEPARATOR = /[,|]/;
/** A cap of 0 is not allowed, because the link would be over its cap from the first click. */
export const CAP_UNITS_MIN = 1;

/** The fields that a customer sends for a link. Undefined means not provided, and null clears the field. */
export interface LinkFields {
  readonly target?: string | undefined;
  readonly title?: string | undefined;
  readonly capUnits?: number | null | undefined;
  readonly overCapTarget?: string | null | undefined;
  readonly forwardQuery?: boolean;
  readonly expiresAtMs?: number | null;
  readonly expiredTarget?: string | null;
  readonly tags?: string[];
}

/** `LinkFields` in the form in which they are stored. */
export interface StoredLinkFields {
  readonly location?: string;
  readonly displayHost?: string;
  readonly title?: string;
  readonly capUnits?: number | null;
  readonly overCapLocation?: string | null;
  readonly forwardQuery?: boolean;
  readonly expiresAtMs?: number | null;
  readonly expiredLocation?: string | null;
  readonly tags?: string[];
}

export type CheckedLinkFields =
  | { readonly kind: "ok"; readonly fields: StoredLinkFields }
  | { readonly kind: "refused"; readonly errors: readonly FieldError[] };

export interface LinkRules extends ShortLinkSettings {
  readonly allowLinkFallbacks: boolean;
}

/**
 * Validates a link's fields for the form, the API and edits. Returns all errors at once. While fallbacks are off,
 * only those of the `stored` link are accepted.
 */
export function checkLinkFields(
  given: LinkFields,
  rules: LinkRules,
  stored?: StoredLinkFields,
): CheckedLinkFields {
  const { target, title, capUnits, overCapTarget, forwardQuery, expiresAtMs, expiredTarget, tags } = given;
  const errors: FieldError[] = [];
  const targetOf = (path: string, typed: string, saved?: string | null) => {
    if (path !== "target" && !rules.allowLinkFallbacks && typed !== saved) {
      errors.push({
        path,
        message: `${path} must be empty, because this service has turned fallback URLs off`,
      });
      return null;
    }
    const accepted = checkTargetField(path, typed, rules);
    if (accepted.kind === "ok") return accepted.target;
    errors.push(accepted.error);
    return null;
  };
  const fields: { -readonly [Name in keyof StoredLinkFields]: StoredLinkFields[Name] } = {};
  if (target !== undefined) {
    const accepted = targetOf("target", target);
    if (accepted !== null) {
      fields.location = accepted.location;
      fields.displayHost = accepted.displayHost;
    }
  }
  if (title !== undefined) {
    const message = titleError(title);
    if (message === null) fields.title = title;
    else errors.push({ path: "title", message });
  }
  if (capUnits !== undefined) {
    const refusal = capUnits === null ? null : checkUnits("capUnits", capUnits, { minimum: CAP_UNITS_MIN });
    if (refusal === null) fields.capUnits = capUnits;
    else errors.push({ path: "capUnits", message: refusal.message });
  }
  if (overCapTarget !== undefined) {
    const accepted =
      overCapTarget === null ? null : targetOf("overCapTarget", overCapTarget, stored?.overCapLocation);
    fields.overCapLocation = accepted?.location ?? null;
  }
  if (forwardQuery !== undefined) fields.forwardQuery = forwardQuery;
  if (expiresAtMs !== undefined) {
    if (expiresAtMs === null || isValidExpiry(expiresAtMs)) fields.expiresAtMs = expiresAtMs;
    else
      errors.push({
        path: "expiresAtMs",
        message: "expiresAtMs must be a time in this millennium or later, in milliseconds",
      });
  }
  if (expiredTarget !== undefined) {
    const accepted =
      expiredTarget === null ? null : targetOf("expiredTarget", expiredTarget, stored?.expiredLocation);
    fields.expiredLocation = accepted?.location ?? null;
  }
  if (tags !== undefined) {
    const trimmed = tags.map((tag) => tag.trim());
    const message = tagsError(trimmed);
    if (message === null) fields.tags = trimmed.filter((tag, index) => !hasTag(trimmed.slice(0, index), tag));
    else errors.push({ path: "tags", message });
  }
  return errors.length === 0 ? { kind: "ok", fields } : { kind: "refused", errors };
}

function titleError(title: string): string | null {
  if (title.length > TITLE_CHARS_MAX) return `title must have at most ${TITLE_CHARS_MAX} characters`;
  return /\p{Cc}/u.test(title) ? "title must not contain control characters" : null;
}

/**
 * Whether a time is valid as a link's expiry. Times before the year 2000 are rejected. That catches a time sent in
 * seconds, which would expire the link at once.
 */
export function isValidExpiry(atMs: number): boolean {
  return Number.isInteger(atMs) && atMs >= Date.UTC(2000, 0) && atMs <= CLICK_TIME_MS_MAX;
}

function tagsError(tags: readonly string[]): string | null {
  if (tags.length > TAGS_MAX) return `tags must have at most ${TAGS_MAX} items`;
  if (tags.some((tag) => tag === "" || tag.length > TAG_CHARS_MAX))
    return `tags must have 1 to ${TAG_CHARS_MAX} characters each`;
  const hasSeparator = tags.some((tag) => TAG_SEPARATOR.test(tag) || /\p{Cc}/u.test(tag));
  return hasSeparator ? "tags must not contain commas, | or control characters" : null;
}

/** Whether the list contains the tag, ignoring case. */
export function hasTag(tags: readonly string[], wanted: string): boolean {
  return tags.some((tag) => tag.toLowerCase() === wanted.toLowerCase());
}

/** The tags in a form field or a CSV cell. */
export function splitTags(text: string): string[] {
  return text
    .split(TAG_SEPARATOR)
    .map((tag) => tag.trim())
    .filter((tag) => tag !== "");
}
