import "./lib/server/auth/sign-in-environment.ts";
import { randomBytes } from "node:crypto";
import { NextRequest, NextResponse } from "next/server";
import { hasOperatorSession } from "./lib/server/auth/operator-session.ts";
import { readSessionToken } from "./lib/server/auth/session-token.ts";
import { demoUrl } from "./lib/server/demo.ts";
import { defaultPolicy, signedInPagePolicy, publicPagePolicy } from "./lib/server/http/content-security.ts";
import { DATABASE_UNAVAILABLE_PAGE, STANDALONE_HOME_PAGE } from "./lib/server/http/notice-page.ts";
import { logLine, processDeps } from "./lib/server/process-deps.ts";
import { browserConvexUrl, isStandalone, OPERATOR_SIGN_IN_PATH, siteRedirect } from "./lib/server/site.ts";

/**
 * Runs before every page, and gives each page a content security policy with its own nonce. The screens also need a
 * session, which the pages and the Convex functions check again. Short links, the API and webhooks never come here.
 */

async function handleScreen(request: NextRequest): Promise<NextResponse> {
  if (isStandalone(process.env)) return await handleStandaloneScreen(request);
  // The sign-in library cannot load without a tenant.
  const { guardKindeScreen } = await import("./app/kinde-proxy.ts");
  return await guardKindeScreen(request);
}

async function handleStandaloneScreen(request: NextRequest): Promise<NextResponse> {
  const { pathname, searchParams, origin } = request.nextUrl;
  const redirect = (href: string): NextResponse =>
    NextResponse.redirect(new URL(href, process.env.KINDE_SITE_URL ?? origin));
  // In standalone mode customers cannot sign in, so their screens redirect to the operator's.
  if (pathname.startsWith("/app")) return redirect("/ops");
  try {
    if (
      pathname === OPERATOR_SIGN_IN_PATH ||
      (await hasOperatorSession(readSessionToken(request), processDeps()))
    )
      return NextResponse.next({ request: { headers: request.headers } });
  } catch (error) {
    logLine({ event: "session_check_failed", message: String(error) });
    return new NextResponse(DATABASE_UNAVAILABLE_PAGE.text, DATABASE_UNAVAILABLE_PAGE);
  }
  if (request.method !== "GET" && request.method !== "HEAD") return new NextResponse(null, { status: 401 });
  const query = searchParams.size === 0 ? "" : `?${searchParams}`;
  return redirect(`${OPERATOR_SIGN_IN_PATH}?${new URLSearchParams({ next: pathname + query })}`);
}

export async function proxy(request: NextRequest): Promise<NextResponse> {
  const elsewhere = siteRedirect(request.headers, request.nextUrl, process.env.KINDE_SITE_URL);
  // Skip the redirect if Next.js already considers the target its own host. It would make the redirect relative, which
  // would loop.
  if (elsewhere !== null && new URL(elsewhere).host !== request.nextUrl.host) {
    return NextResponse.redirect(elsewhere);
  }
  if (request.nextUrl.pathname.startsWith("/api/")) return NextResponse.next();
  if (request.nextUrl.pathname === "/" && isStandalone(process.env))
    return new NextResponse(STANDALONE_HOME_PAGE.text, STANDALONE_HOME_PAGE);
  // Return the 404 here. The page itself would respond with 200, because the dashboard's layout renders its children in
  // the browser.
  if (request.nextUrl.pathname === "/ops/demo" && demoUrl(process.env) === null)
    return new NextResponse("This page exists only when Holdfast is started with --demo.", {
      status: 404,
      headers: { "content-security-policy": defaultPolicy({ isDevelopment: false }) },
    });

  const nonce = randomBytes(16).toString("base64");
  const development = { isDevelopment: process.env.NODE_ENV === "development" };
  const isScreen = /^\/(?:app|ops)(?:\/|$)/.test(request.nextUrl.pathname);
  const policy = isScreen
    ? signedInPagePolicy(nonce, browserConvexUrl(process.env) ?? request.nextUrl.origin, development)
    : publicPagePolicy(nonce, development);
  // Next.js reads the nonce for its own scripts from the policy in the request's headers.
  const headers = new Headers(request.headers);
  headers.set("content-security-policy", policy);
  const response = isScreen
    ? await handleScreen(new NextRequest(request, { headers }))
    : NextResponse.next({ request: { headers } });
  if (!response.headers.has("content-security-policy")) {
    response.headers.set("content-security-policy", policy);
  }
  response.headers.set("cache-control", "private, no-store");
  return response;
}

export const config = {
  matcher: [
    "/",
    "/app",
    "/docs",
    "/ops",
    "/api/auth/:path*",
    // Every other page, found or not, has two segments or more; a short link has one.
    "/((?!_next/|api/)[^/]+/.+)",
  ],
};
