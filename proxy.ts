import "./lib/server/auth/sign-in-environment.ts";
import { randomBytes } from "node:crypto";
import { withAuth } from "@kinde-oss/kinde-auth-nextjs/middleware";
import { cookies } from "next/headers";
import { NextRequest, NextResponse } from "next/server";
import { signInHref } from "./app/components/sign-in-href.ts";
import { CONVEX_AUDIENCE } from "./lib/kinde/environment.ts";
import type { PlainResponse } from "./lib/server/http/messages.ts";
import { livePolicy, sitePolicy } from "./lib/server/http/content-security.ts";
import { grantsOperator } from "./lib/kinde/permissions.ts";
import { NOT_AN_OPERATOR, WRONG_AUDIENCE } from "./lib/server/http/notice-page.ts";
import { createSessionCheck } from "./lib/server/auth/session-check.ts";
import { tokenCookieOptions } from "./lib/server/auth/session-cookies.ts";
import { readTokenCookie } from "./lib/server/auth/session-token.ts";
import { browserConvexUrl, siteRedirect } from "./lib/server/site.ts";

/**
 * In front of the pages. Each gets a policy with a nonce of its own, so that no script runs but Next's. In front of the
 * screens it also sends whoever is not signed in to the sign-in, keeps tokens fresh, and answers 403 on /ops without
 * the operator permission; the pages and the Convex functions check again, so it is the first door, not the only one.
 * It never sees short links, the API or webhooks.
 */

interface Authorized extends NextRequest {
  readonly kindeAuth: { readonly token: { readonly permissions?: unknown; readonly aud?: unknown } };
}

const authorized = withAuth(
  (request: Authorized) => {
    const { aud, permissions } = request.kindeAuth.token;
    // Convex would refuse it, and the screens could only say that the session is over.
    if (![aud].flat().includes(CONVEX_AUDIENCE)) return notice(WRONG_AUDIENCE);
    const isForOperators = /^\/ops(?:\/|$)/.test(request.nextUrl.pathname);
    if (isForOperators && !grantsOperator(permissions)) return notice(NOT_AN_OPERATOR);
    return NextResponse.next({ request: { headers: request.headers } });
  },
  { isReturnToCurrentPage: true },
) as (request: NextRequest) => Promise<NextResponse>;

const notice = ({ status, headers, text }: PlainResponse) => new NextResponse(text, { status, headers });

/** Made with the first screen: a build has no provider. */
let mayBeRead: ReturnType<typeof createSessionCheck> | undefined;

async function answerScreen(request: NextRequest): Promise<NextResponse> {
  mayBeRead ??= createSessionCheck(process.env.KINDE_ISSUER_URL ?? "", Date.now);
  if (await mayBeRead(request.cookies)) {
    const response = await authorized(request);
    await keepSession(request);
    return response;
  }
  if (request.method !== "GET" && request.method !== "HEAD") return new NextResponse(null, { status: 401 });
  const { pathname, searchParams, origin } = request.nextUrl;
  const href = signInHref(pathname, searchParams.toString());
  return NextResponse.redirect(new URL(href, process.env.KINDE_SITE_URL ?? origin));
}

/**
 * The sign-in library takes the cookies of the session away when a renewal goes wrong, also when the provider was only
 * busy. A page that is open elsewhere still needs them: whether the session is over is for /api/session to find out.
 */
async function keepSession(request: NextRequest): Promise<void> {
  const accessToken = readTokenCookie(request, "access_token");
  if (accessToken === null) return;
  const jar = await cookies();
  for (const { name, value } of request.cookies.getAll()) {
    if (!/^(?:access|id|refresh)_token\d*$/.test(name) || value === "" || jar.get(name)?.value !== "")
      continue;
    jar.set(name, value, tokenCookieOptions(accessToken, process.env));
  }
}

export async function proxy(request: NextRequest): Promise<NextResponse> {
  const elsewhere = siteRedirect(request.headers, request.nextUrl, process.env.KINDE_SITE_URL);
  // Where Next takes every host for its own it would make this redirect relative, and so lead back here.
  if (elsewhere !== null && new URL(elsewhere).host !== request.nextUrl.host) {
    return NextResponse.redirect(elsewhere);
  }
  if (request.nextUrl.pathname.startsWith("/api/")) return NextResponse.next();

  const nonce = randomBytes(16).toString("base64");
  const development = { isDevelopment: process.env.NODE_ENV === "development" };
  const isScreen = /^\/(?:app|ops)(?:\/|$)/.test(request.nextUrl.pathname);
  const policy = isScreen
    ? livePolicy(nonce, browserConvexUrl(process.env) ?? request.nextUrl.origin, development)
    : sitePolicy(nonce, development);
  // Next takes the nonce for its own scripts from the policy on the request.
  const headers = new Headers(request.headers);
  headers.set("content-security-policy", policy);
  const response = isScreen
    ? await answerScreen(new NextRequest(request, { headers }))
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
