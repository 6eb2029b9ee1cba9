import { isIP } from "node:net";

type AskedHeaders = Pick<Headers, "get">;

const SCREENS = /^\/(?:app|ops|api\/auth)(?:\/|$)/;

/** The hosted usage page. No short link can have the code `billing`. */
export const PORTAL_PATH = "/billing/usage";
export const OPERATOR_SIGN_IN_PATH = "/ops/sign-in";

/** Where to go after the operator's sign-in: the requested screen, and never another site. */
export function operatorReturnPath(requested: unknown): string {
  return typeof requested === "string" && /^\/ops(?:\/[\w-]+)*(?:\?|$)/.test(requested) ? requested : "/ops";
}

/** Whether operators sign in with the operator key, and customers not at all. */
export function isStandalone(env: Readonly<Record<string, string | undefined>>): boolean {
  return env["HOLDFAST_STANDALONE"] === "1";
}

/** Where browsers open their sync socket: the site itself when it relays to the embedded engine, else the deployment. */
export function browserConvexUrl(env: Readonly<Record<string, string | undefined>>): string | undefined {
  return env["HOLDFAST_SYNC_RELAY"] === "1" ? env["KINDE_SITE_URL"] : env["CONVEX_URL"];
}

/** Whether people reach the site without encryption, which the settings allow on their own machine alone. */
export function isHttpSite(siteUrl: string | undefined): boolean {
  return siteUrl?.startsWith("http:") ?? false;
}

/**
 * Where a request for a screen should have gone, when it came in under another host than the site's own: sign-in keeps
 * its state in cookies of that host, so a sign-in that starts elsewhere (127.0.0.1 instead of localhost) cannot end.
 * Null when the host is right, the site's own is not known, or it is no screen at all. Null as well for who came by the
 * site's address although the Host header has another name, as proxies write it: the way there would lead back here.
 */
export function siteRedirect(
  headers: AskedHeaders,
  target: { readonly pathname: string; readonly search: string },
  siteUrl: string | undefined,
): string | null {
  if (!SCREENS.test(target.pathname) || siteUrl === undefined || !URL.canParse(siteUrl)) return null;
  const site = new URL(siteUrl);
  const names = askedNames(headers);
  if (names.length === 0 || names.some((name) => isOf(site, name)) || isInnerCall(site, names)) return null;
  return `${site.origin}${target.pathname}${target.search}`;
}

/**
 * The origin that a request came to, as the reader of an answer would type it. A client writes these headers, so a name
 * that is no host gets the site's own address instead, and so does one that only a proxy can have written.
 */
export function originOf(headers: AskedHeaders, siteUrl: string): string {
  const site = new URL(siteUrl);
  const [host = ""] = askedNames(headers);
  const isHost = /^[\w.-]+(?::\d{1,5})?$|^\[[\da-f:]+\](?::\d{1,5})?$/i.test(host);
  if (!isHost || isOf(site, host) || isInnerCall(site, [host])) return site.origin;
  const [protocol] = (headers.get("x-forwarded-proto") ?? "").split(",");
  return `${protocol === "https" ? "https" : "http"}://${host}`;
}

/**
 * The names that the server may have been asked by, what the client wrote first. A proxy that puts a name of its own into
 * Host tells the one it was asked by in X-Forwarded-Host, at the end of what stands there. Nobody has to be trusted for
 * it: whoever makes a name up changes his own way only.
 */
function askedNames(headers: AskedHeaders): string[] {
  const forwarded = (headers.get("x-forwarded-host") ?? "").split(",");
  return [...forwarded, headers.get("host") ?? ""].map((name) => name.trim()).filter((name) => name !== "");
}

/** A proxy may leave the port out or write its own, and cookies know none: it counts on one machine only. */
function isOf(site: URL, name: string): boolean {
  const asked = parseName(site, name);
  if (asked === null) return false;
  return isLive(site) ? asked.hostname === site.hostname : asked.host === site.host;
}

/**
 * Whether a live site was asked by an address or a name of one word alone: "127.0.0.1:3000" is what nginx and Apache send
 * unless they are told otherwise, "holdfast" the name of an upstream or a container.
 */
function isInnerCall(site: URL, names: readonly string[]): boolean {
  return isLive(site) && !names.some((name) => isLive(parseName(site, name)));
}

/** Whether it is a name that people reach from anywhere. */
function isLive(url: URL | null): boolean {
  return url !== null && url.hostname.includes(".") && isIP(url.hostname) === 0;
}

function parseName(site: URL, name: string): URL | null {
  const url = `${site.protocol}//${name}`;
  return URL.canParse(url) ? new URL(url) : null;
}
