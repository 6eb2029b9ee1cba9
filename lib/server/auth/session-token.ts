import type { PlainRequest } from "../http/messages.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The sign-in SDK keeps its tokens in cookies of at most 3,000 characters: access_token, access_token1, … Ours are well
 * under ten of them; Node's limit on headers bounds them anyway.
 */
const PARTS_MAX = 10;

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
  let token = "";
  for (let part = 0; part < PARTS_MAX; part += 1) {
    const value = cookies.get(part === 0 ? name : `${name}${part}`);
    if (value === undefined) break;
    token += value;
  }
  return token === "" ? null : decoded(token);
}

function decoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    return null;
  }
}

/** As with every reader of cookies the first of a name counts. */
export function readCookies(headers: PlainRequest["headers"]): ReadonlyMap<string, string> {
  const cookies = new Map<string, string>();
  for (const pair of (headers.get("cookie") ?? "").split(";")) {
    const at = pair.indexOf("=");
    const name = pair.slice(0, Math.max(at, 0)).trim();
    if (!cookies.has(name)) cookies.set(name, pair.slice(at + 1).trim());
  }
  return cookies;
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
