import { decodeJwt } from "jose";
import type { PlainRequest } from "../http/messages.ts";
import type { RenewedTokens } from "./session-renewal.ts";
import { readCookies } from "./session-token.ts";
import { isHttpSite } from "../site.ts";

/** As the sign-in library writes them, which reads them for every page: parts of 3,000 characters, for 29 days. */
const PART_LENGTH = 3_000;
const MAX_AGE_SECONDS = 29 * 24 * 60 * 60;

const NAMES = ["access_token", "id_token", "refresh_token"] as const;

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The Set-Cookie lines that put renewed tokens in the place of those that came with the request; what was not renewed
 * stays. Null ends the session in this browser.
 */
export function tokenCookieLines(
  request: Pick<PlainRequest, "headers">,
  tokens: RenewedTokens | null,
  env: Environment,
): string[] {
  const sent = [...readCookies(request.headers).keys()];
  const rules = rulesOf(env);
  const age = tokens === null || isLasting(tokens.access_token) ? [`Max-Age=${MAX_AGE_SECONDS}`] : [];
  return NAMES.filter((name) => tokens === null || tokens[name] !== undefined).flatMap((name) => {
    const parts = partsOf(name, tokens?.[name] ?? "");
    const isPart = new RegExp(`^${name}\\d*$`);
    const left = sent.filter((cookie) => isPart.test(cookie) && !parts.has(cookie));
    return [
      ...[...parts].map(([part, value]) => [`${part}=${value}`, ...age, ...rules].join("; ")),
      ...left.map((part) => [`${part}=`, "Max-Age=0", ...rules].join("; ")),
    ];
  });
}

/** The same rules as Next takes them, for a cookie that is written back as it came. */
export function tokenCookieOptions(
  accessToken: string,
  { KINDE_SITE_URL, KINDE_COOKIE_DOMAIN }: Environment,
) {
  return {
    path: "/",
    httpOnly: true,
    sameSite: "lax",
    secure: !isHttpSite(KINDE_SITE_URL),
    domain: KINDE_COOKIE_DOMAIN || undefined,
    maxAge: isLasting(accessToken) ? MAX_AGE_SECONDS : undefined,
  } as const;
}

function partsOf(name: string, token: string): ReadonlyMap<string, string> {
  const count = Math.ceil(token.length / PART_LENGTH);
  return new Map(
    Array.from({ length: count }, (_, part) => [
      part === 0 ? name : `${name}${part}`,
      encodeURIComponent(token.slice(part * PART_LENGTH, (part + 1) * PART_LENGTH)),
    ]),
  );
}

/**
 * The domain is a setting of the sign-in library's own: without it there would be two cookies of a name. Safari keeps no
 * `Secure` cookie from http, not even from this machine.
 */
function rulesOf({ KINDE_SITE_URL, KINDE_COOKIE_DOMAIN: domain = "" }: Environment): string[] {
  return [
    "Path=/",
    ...(domain === "" ? [] : [`Domain=${domain}`]),
    ...(isHttpSite(KINDE_SITE_URL) ? [] : ["Secure"]),
    "HttpOnly",
    "SameSite=lax",
  ];
}

/** Whoever does not want to be remembered is signed out with the browser's end. */
function isLasting(accessToken: string): boolean {
  const { ksp } = decodeJwt<{ ksp?: { persistent?: boolean } }>(accessToken);
  return ksp?.persistent ?? true;
}
