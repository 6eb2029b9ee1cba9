import { assert } from "../../shared/assert.ts";

/*
 * A code has 1 to 64 characters from A-Z, a-z, 0-9, _ and -, and is stored as typed. Other letters are not allowed,
 * because look-alike codes would be different links, and codes are shared by email, in print and by voice.
 */

export const CODE_CHARS_MAX = 64;

/**
 * The characters of random codes, in lower case so that they are easy to dictate. It omits the easily confused 0, o, 1,
 * i and l, and the other vowels, so that a code cannot spell a word.
 */
export const CODE_ALPHABET = "23456789bcdfghjkmnpqrstvwxyz";

/**
 * The length of a random code. It gives 28^7 = 13.5 billion codes, so with ten million links, one new code in 1,350
 * collides.
 */
export const RANDOM_CODE_CHARS = 7;

/**
 * First path segments that the app uses or is likely to use later. A test fails if a route under `app/` is missing from
 * this list.
 */
export const RESERVED_CODES: readonly string[] = [
  "_next",
  "account",
  "admin",
  "api",
  "app",
  "assets",
  "billing",
  "callback",
  "dashboard",
  "docs",
  "forbidden",
  "health",
  "help",
  "login",
  "logout",
  "not-found",
  "ops",
  "privacy",
  "public",
  "register",
  "settings",
  "sign-in",
  "sign-out",
  "sign-up",
  "signin",
  "signout",
  "signup",
  "static",
  "status",
  "support",
  "terms",
  "www",
];

const RESERVED = new Set(RESERVED_CODES);
const CODE = new RegExp(`^[A-Za-z0-9_-]{1,${CODE_CHARS_MAX}}$`);

export type CodeRefusalCode = "empty" | "too_long" | "character" | "reserved";

export type CheckedCode =
  | { readonly kind: "ok"; readonly code: string }
  | {
      readonly kind: "refused";
      readonly code: CodeRefusalCode;
      /** Worded to follow the field's name. */
      readonly message: string;
      /** The 1-based position of the invalid character. */
      readonly position?: number;
    };

/**
 * Validates a custom code, and returns it unchanged if it is valid. It does not check whether the code is already
 * taken.
 */
export function checkCustomCode(typed: string): CheckedCode {
  if (typed === "") return { kind: "refused", code: "empty", message: "must not be empty" };
  if (typed.length > CODE_CHARS_MAX) {
    const message = `must have at most ${CODE_CHARS_MAX} characters`;
    return { kind: "refused", code: "too_long", message };
  }
  const invalid = /[^A-Za-z0-9_-]/u.exec(typed);
  if (invalid !== null) {
    const position = Array.from(typed.slice(0, invalid.index)).length + 1;
    const message = `must contain only letters A to Z, digits, - and _ (character ${position})`;
    return { kind: "refused", code: "character", message, position };
  }
  // Ignore case, because a link at /API would be too easy to confuse with /api.
  if (RESERVED.has(typed.toLowerCase())) {
    return { kind: "refused", code: "reserved", message: "is a reserved word" };
  }
  return { kind: "ok", code: typed };
}

/** Whether a path segment could be a code. Checking this avoids a lookup for other paths, including reserved words. */
export function isShortLinkCode(segment: string): boolean {
  return CODE.test(segment) && !RESERVED.has(segment.toLowerCase());
}

/**
 * What sticks to a link in a sentence or an email: punctuation, invisible characters, and parameters that were appended
 * without a question mark. No code contains any of it.
 */
const CODE_IN_SENTENCE =
  /^([\w-]+)[.,;:!'"*)\]}>»”’…。，）\s\p{Default_Ignorable_Code_Point}]*(?:&[\w.;-]+=.*)?$/u;

/** The code that a visitor means by a percent-encoded path segment, or null. */
export function parseCodeSegment(segment: string): string | null {
  if (isShortLinkCode(segment)) return segment;
  try {
    const code = CODE_IN_SENTENCE.exec(decodeURIComponent(segment))?.[1];
    return code !== undefined && isShortLinkCode(code) ? code : null;
  } catch {
    // Malformed percent-encoding.
    return null;
  }
}

/** Of all upper and lower case spellings of `code`, the first that sorts after `after`. */
export function nextCaseVariant(code: string, after: string): string | null {
  if (code === "") return null;
  for (const letter of new Set([code.charAt(0).toUpperCase(), code.charAt(0).toLowerCase()])) {
    if (letter > after.charAt(0)) return letter + code.slice(1).toUpperCase();
    const rest = letter === after.charAt(0) ? nextCaseVariant(code.slice(1), after.slice(1)) : null;
    if (rest !== null) return letter + rest;
  }
  return null;
}

/**
 * The length of a code from `derivedCode`. It is longer than a random code, because it cannot be regenerated after a
 * collision.
 */
const DERIVED_CODE_CHARS = 10;

/** A code that depends only on `seed` (64-bit FNV-1a), so that a repeated import finds the link it created. */
export function derivedCode(seed: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(seed))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  const base = BigInt(CODE_ALPHABET.length);
  return Array.from(
    { length: DERIVED_CODE_CHARS },
    (_, place) => CODE_ALPHABET[Number((hash / base ** BigInt(place)) % base)],
  ).join("");
}

/**
 * How many times `randomCode` requests random bytes. The chance that one request of 16 bytes yields fewer than 7
 * characters is under 10^-13, so four are always enough in practice.
 */
const DRAWS_MAX = 4;
const DRAW_BYTES = 16;

/**
 * Generates a random code. `randomBytes` must return unpredictable bytes. Rejection sampling makes every character
 * equally likely. Throws `AssertionError` if too many bytes are rejected, which means that they are not random.
 */
export function randomCode(randomBytes: (count: number) => Uint8Array): string {
  const fairBelow = 256 - (256 % CODE_ALPHABET.length);
  let code = "";
  for (let draw = 0; draw < DRAWS_MAX; draw++) {
    for (const byte of randomBytes(DRAW_BYTES)) {
      if (byte < fairBelow) code += CODE_ALPHABET[byte % CODE_ALPHABET.length];
      if (code.length === RANDOM_CODE_CHARS) return code;
    }
  }
  assert(false, `${DRAWS_MAX * DRAW_BYTES} random bytes gave ${code.length} letters`);
}

/** The short URL of a code. `baseUrl` may have a trailing slash. */
export function shortUrl(baseUrl: string, code: string): string {
  return `${baseUrl.replace(/\/+$/, "")}/${code}`;
}
