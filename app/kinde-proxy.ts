import "../lib/server/auth/sign-in-environment.ts";
import { withAuth } from "@kinde-oss/kinde-auth-nextjs/middleware";
import { cookies } from "next/headers";
import { type NextRequest, NextResponse } from "next/server";
import { CONVEX_AUDIENCE } from "../lib/providers/kinde/environment.ts";
import { grantsOperator } from "../lib/shared/operator-token.ts";
import { createSessionCheck } from "../lib/server/auth/session-check.ts";
import { tokenCookieOptions } from "../lib/server/auth/session-cookies.ts";
import { readSessionStatus } from "../lib/server/auth/session-record.ts";
import { readTokenCookie } from "../lib/server/auth/session-token.ts";
import type { PlainResponse } from "../lib/server/http/messages.ts";
import {
  DATABASE_UNAVAILABLE_PAGE,
  NOT_AN_OPERATOR_PAGE,
  WRONG_AUDIENCE_PAGE,
} from "../lib/server/http/notice-page.ts";
import { processDeps } from "../lib/server/process-deps.ts";
import { signInHref } from "./components/session/sign-in-href.ts";

interface Authorized extends NextRequest {
  readonly kindeAuth: { readonly token: { readonly permissions?: unknown; readonly aud?: unknown } };
}

const authorized = withAuth(
  (request: Authorized) => {
    const { aud, permissions } = request.kindeAuth.token;
    // Report a token with the wrong audience here. Convex would reject the token, and the screens would misreport the
    // rejection as an ended session.
    if (![aud].flat().includes(CONVEX_AUDIENCE)) return notice(WRONG_AUDIENCE_PAGE);
    const isForOperators = /^\/ops(?:\/|$)/.test(request.nextUrl.pathname);
    if (isForOperators && !grantsOperator(permissions)) return notice(NOT_AN_OPERATOR_PAGE);
    return NextResponse.next({ request: { headers: request.headers } });
  },
  { isReturnToCurrentPage: true },
) as (request: NextRequest) => Promise<NextResponse>;

const notice = ({ status, headers, text }: PlainResponse) => new NextResponse(text, { status, headers });

/** Created on the first request, because no provider is configured at build time. */
let checkSession: ReturnType<typeof createSessionCheck> | undefined;

/**
 * Guards a signed-in screen. It redirects to Kinde without an open session, renews tokens, and responds with 403 on /ops if
 * the user lacks the operator permission.
 */
export async function guardKindeScreen(request: NextRequest): Promise<NextResponse> {
  checkSession ??= createSessionCheck(process.env.KINDE_ISSUER_URL ?? "", Date.now);
  const token = readTokenCookie(request, "access_token");
  const isSigned = token !== null && (await checkSession(request.cookies));
  const status = isSigned ? await readSessionStatus(request, token, processDeps()) : null;
  if (status === "unavailable") return notice(DATABASE_UNAVAILABLE_PAGE);
  if (status === "open") {
    const response = await authorized(request);
    await keepSession(request, response);
    return response;
  }
  if (request.method !== "GET" && request.method !== "HEAD") return new NextResponse(null, { status: 401 });
  const { pathname, searchParams, origin } = request.nextUrl;
  const href = signInHref(pathname, searchParams.toString());
  return NextResponse.redirect(new URL(href, process.env.KINDE_SITE_URL ?? origin));
}

/**
 * Restores the session's cookies. The sign-in library clears them after some failed renewals, even if the provider was
 * only busy. Other open tabs still need the cookies, and /api/session decides whether the session has really ended.
 */
async function keepSession(request: NextRequest, response: NextResponse): Promise<void> {
  // The library clears them in two places: on its response, and in the cookie store of Next.js.
  if (response.cookies.get("access_token")?.value === "") response.headers.delete("set-cookie");
  const accessToken = readTokenCookie(request, "access_token");
  if (accessToken === null) return;
  const jar = await cookies();
  for (const { name, value } of request.cookies.getAll()) {
    if (!/^(?:access|id|refresh)_token\d*$/.test(name) || value === "" || jar.get(name)?.value !== "")
      continue;
    jar.set(name, value, tokenCookieOptions(accessToken, process.env));
  }
}
