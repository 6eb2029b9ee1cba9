import { parseCookie } from "cookie";
import type { PlainRequest } from "../http/messages.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const JWT = /^[\w-]+\.[\w-]+\.[\w-]+$/;

/**
 * Returns the signed-in session's access token from the request's cookies, or null. The token is neither verified nor
 * renewed here: the backend verifies it, and the screens renew it.
 */
export function readSessionToken(request: Pick<PlainRequest, "headers">): string | null {
  const token = readTokenCookie(request, "access_token");
  return token !== null && JWT.test(token) ? token : null;
}

export const SESSION_COOKIE = "holdfast_session";

/** Returns the id that Holdfast gave the browser when it signed in with Kinde. The backend needs it beside the token. */
export function readSessionId({ headers }: Pick<PlainRequest, "headers">): string | undefined {
  return readCookies(headers).get(SESSION_COOKIE);
}

/** Returns the token stored in the cookies of that name, with its parts joined, or null. */
export function readTokenCookie({ headers }: Pick<PlainRequest, "headers">, name: string): string | null {
  const cookies = readCookies(headers);
  return joinTokenParts(name, (part) => cookies.get(part));
}

/**
 * Joins the parts of a token. The sign-in library splits it into cookies of 3,000 characters: access_token,
 * access_token1, and so on.
 */
export function joinTokenParts(name: string, read: (cookie: string) => string | undefined): string | null {
  let token = "";
  for (let part = 0; ; part += 1) {
    const value = read(part === 0 ? name : `${name}${part}`);
    if (value === undefined) return token === "" ? null : token;
    token += value;
  }
}

/**
 * Reads cookies as Next.js and the sign-in SDK do, so that pages and the API see the same session: the last value of a
 * repeated name wins, and a value that cannot be decoded is skipped. `parseCookie` keeps the first, hence the reversal.
 */
export function readCookies(headers: PlainRequest["headers"]): ReadonlyMap<string, string | undefined> {
  const lastFirst = (headers.get("cookie") ?? "").split(";").toReversed().join(";");
  return new Map(Object.entries(parseCookie(lastFirst, { decode })).toReversed());
}

function decode(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

/**
 * Returns false if the browser reports that another origin started the request. Direct navigation (`none`) and clients
 * that send no such header are allowed, because neither exposes the response to another site.
 */
export function isSameOriginRequest(
  { headers }: Pick<PlainRequest, "headers">,
  env: Environment = process.env,
): boolean {
  const site = headers.get("sec-fetch-site");
  return site === null ? isOwnOrigin(headers, env) : site === "same-origin" || site === "none";
}

/**
 * Like `isSameOriginRequest`, for requests that change data. Those must come from a page of this site, and never from direct
 * navigation.
 */
export function isSameOriginAction(
  { headers }: Pick<PlainRequest, "headers">,
  env: Environment = process.env,
): boolean {
  const site = headers.get("sec-fetch-site");
  return site === null ? isOwnOrigin(headers, env) : site === "same-origin";
}

/**
 * Checks the `Origin` header, for browsers that do not send `Sec-Fetch-Site`, such as Safari before 16.4. It accepts
 * the site's URL, which a proxy may hide behind another `Host`, and the requested host. The latter is safe, because a
 * browser that reached this server under another name sends none of this site's cookies.
 */
function isOwnOrigin(
  headers: PlainRequest["headers"],
  { KINDE_SITE_URL: siteUrl = "" }: Environment,
): boolean {
  const origin = headers.get("origin");
  if (origin === null) return true;
  if (!URL.canParse(origin)) return false;
  const isOfSite = URL.canParse(siteUrl) && origin === new URL(siteUrl).origin;
  return isOfSite || new URL(origin).host === headers.get("host")?.toLowerCase();
}
