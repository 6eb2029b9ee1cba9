import { parseCookie } from "cookie";
import type { PlainRequest } from "../http/messages.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const JWT = /^[\w-]+\.[\w-]+\.[\w-]+$/;

/**
 * The access token of the signed-in session that sent this request, as it stands in its cookies; null when there is
 * none. Nothing is verified or renewed here: the backend checks the token, and the screens renew it.
 */
export function readSessionToken(request: Pick<PlainRequest, "headers">): string | null {
  const token = readTokenCookie(request, "access_token");
  return token !== null && JWT.test(token) ? token : null;
}

/** What the cookies of that name hold together; null when there are none. */
export function readTokenCookie({ headers }: Pick<PlainRequest, "headers">, name: string): string | null {
  const cookies = readCookies(headers);
  return joinTokenParts(name, (part) => cookies.get(part));
}

/** The sign-in SDK splits a token into cookies of 3,000 characters: access_token, access_token1, and so on. */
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
 * False when the browser says that another site, or another origin of this one, started the request. A person who
 * opens the address (`none`) and a client that says nothing may: neither gives an answer to anybody else.
 */
export function isOwnRequest(
  { headers }: Pick<PlainRequest, "headers">,
  env: Environment = process.env,
): boolean {
  const site = headers.get("sec-fetch-site");
  return site === null ? isOwnOrigin(headers, env) : site === "same-origin" || site === "none";
}

/** The same for what changes something: that is asked for by a page, never by an address that somebody opens. */
export function isOwnAct(
  { headers }: Pick<PlainRequest, "headers">,
  env: Environment = process.env,
): boolean {
  const site = headers.get("sec-fetch-site");
  return site === null ? isOwnOrigin(headers, env) : site === "same-origin";
}

/**
 * For browsers that do not send Sec-Fetch-Site, as Safari before 16.4. Own is the site's address, which a proxy may hide
 * behind a Host of its own, and the host that was asked: a browser whose user was led here under another name sends
 * none of this site's cookies.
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
