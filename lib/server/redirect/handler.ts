import { codeInSegment } from "../../rules/links/code.ts";
import { withQuery } from "../../rules/links/forward-query.ts";
import type { LogEvent } from "../deps.ts";
import type { Click, RequestFacts } from "./click.ts";
import { LinksUnavailableError } from "./link-cache.ts";
import type { ResolvedLink } from "./link.ts";
import type { PlainResponse } from "../http/messages.ts";
import { NO_STORE } from "../http/notice-page.ts";
import { PAGES, withoutBody } from "./pages.ts";

/** The part of a request that a redirect looks at; a fetch `Request` has it. */
export interface RedirectRequest {
  readonly method: string;
  /** Absolute. */
  readonly url: string;
  readonly headers: { get(name: string): string | null };
}

export interface RedirectDeps {
  /** Throws `LinksUnavailableError`. */
  readonly resolve: (code: string) => Promise<ResolvedLink | null>;
  /** Counts a click against its client's limit. False: it was tallied and must not be recorded. */
  readonly admit: (client: string, linkId: string) => boolean;
  /** The target rule, asked again at the redirect: a link stored before a rule was tightened does not pass. */
  readonly isAllowedTarget: (location: string) => boolean;
  readonly classify: (request: RedirectRequest) => RequestFacts;
  /** Resolves when the click is as safe as it can be made; false when no answer may go out for it. Never rejects. */
  readonly record: (click: Click) => Promise<boolean>;
  /** 32 hex digits that are never given twice. */
  readonly newKey: () => string;
  readonly nowMs: () => number;
  readonly log: (event: LogEvent) => void;
}

/** What a Location header may hold; a target that passed the target rule does. */
const HEADER_SAFE = /^[\x21-\x7e]+$/;

/**
 * Makes the handler of `/{code}`: 302 with the stored target, 410 for a link that leads nowhere, 404 for a code nobody
 * has, 503 when that cannot be known or the click cannot be kept. Every click on a known link is recorded once, before
 * the response is sent, unless `client` (see `clientOf`) is over its limit.
 */
export function createRedirectHandler(deps: RedirectDeps) {
  /** By link as it was read: another read is another object, so what is kept here is as old as the link itself. */
  const kept = new WeakMap<ResolvedLink, Served>();
  const servedFor = (link: ResolvedLink, atMs: number): Served => {
    if (link.isActive && atMs >= (link.expiresAtMs ?? Infinity)) return serveExpired(link, deps);
    const before = kept.get(link);
    if (before !== undefined) return before;
    const served = serve(link, deps);
    kept.set(link, served);
    return served;
  };
  return async (request: RedirectRequest, client?: string): Promise<PlainResponse> => {
    // Before anything else: whatever is tried again later is tried under this key.
    const key = deps.newKey();
    const { method } = request;
    if (method !== "GET" && method !== "HEAD") return PAGES.methodNotAllowed;
    const code = codeOf(request.url);
    const answer =
      code === null ? PAGES.notFound : await follow({ code, key, client }, request, deps, servedFor);
    return method === "HEAD" ? withoutBody(answer) : answer;
  };
}

async function follow(
  { code, key, client }: { code: string; key: string; client: string | undefined },
  request: RedirectRequest,
  deps: RedirectDeps,
  servedFor: (link: ResolvedLink, atMs: number) => Served,
): Promise<PlainResponse> {
  const atMs = deps.nowMs();
  let link: ResolvedLink | null;
  try {
    link = await deps.resolve(code);
  } catch (error) {
    if (!(error instanceof LinksUnavailableError)) throw error;
    return PAGES.unavailable;
  }
  if (link === null) return PAGES.notFound;
  const { answer: stored, served } = servedFor(link, atMs);
  const answer = link.forwardQuery === true ? forwardQuery(stored, request.url) : stored;
  const { linkId, accountId } = link;
  if (client !== undefined && !deps.admit(client, linkId)) return answer;
  const isKept = await deps.record({ key, linkId, accountId, atMs, served, ...deps.classify(request) });
  return isKept ? answer : PAGES.notRecorded;
}

interface Served {
  readonly answer: PlainResponse;
  readonly served: Click["served"];
}

/** Where a link leads, if anywhere. One whose target is refused is served as an inactive one. */
function serve(link: ResolvedLink, deps: RedirectDeps): Served {
  if (!link.isActive) return { answer: PAGES.gone, served: "inactive_page" };
  const target = link.isOverCap ? link.overCapLocation : link.location;
  if (target === null) return { answer: PAGES.gone, served: "over_cap_page" };
  if (!mayRedirect(link, target, deps)) return { answer: PAGES.gone, served: "inactive_page" };
  return { answer: redirectTo(target), served: link.isOverCap ? "over_cap_target" : "target" };
}

function serveExpired(link: ResolvedLink, deps: RedirectDeps): Served {
  const target = link.expiredLocation ?? null;
  return {
    answer: target !== null && mayRedirect(link, target, deps) ? redirectTo(target) : PAGES.gone,
    served: "expired",
  };
}

function mayRedirect({ linkId }: ResolvedLink, target: string, deps: RedirectDeps): boolean {
  if (HEADER_SAFE.test(target) && deps.isAllowedTarget(target)) return true;
  deps.log({ event: "target_refused", linkId });
  return false;
}

function forwardQuery(response: PlainResponse, url: string): PlainResponse {
  const { location } = response.headers;
  const query = /^[^?#]*\?([^#]+)/.exec(url)?.[1];
  return location === undefined || query === undefined ? response : redirectTo(withQuery(location, query));
}

function redirectTo(location: string): PlainResponse {
  // With a length the answer is one write; without one an empty body would be sent in chunks.
  return { status: 302, headers: { location, "cache-control": NO_STORE, "content-length": "0" }, text: null };
}

/** The code in `scheme://host/{code}?…`. */
function codeOf(url: string): string | null {
  const pathAt = url.indexOf("/", url.indexOf("://") + 3);
  if (pathAt === -1) return null;
  const [segment = ""] = url.slice(pathAt + 1).split(/[?#]/, 1);
  return codeInSegment(segment);
}
