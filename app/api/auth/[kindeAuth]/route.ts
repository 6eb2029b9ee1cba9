import "../../../../lib/server/auth/sign-in-environment.ts";
import { NextRequest, NextResponse } from "next/server";
import { createsOrganization } from "../../../../lib/rules/accounts/owner.ts";
import { signInUnfinished } from "../../../../lib/server/http/notice-page.ts";
import { isOwnRequest } from "../../../../lib/server/auth/session-token.ts";
import { answerStandalone } from "../../../../lib/server/http/standalone-routes.ts";
import { isStandalone } from "../../../../lib/server/site.ts";

/**
 * What is used of the sign-in library's own routes; `register` is where proxy.ts sends whoever was invited. The others are
 * not there: they end the session, hand out its tokens or tell our settings, to whoever has a link followed.
 */
const OPEN = new Set(["login", "register", "kinde_callback", "portal", "logout"]);

async function answer(request: NextRequest, context: Context): Promise<Response> {
  // The sign-in library cannot load without a tenant.
  const { handleAuth } = await import("@kinde-oss/kinde-auth-nextjs/server");
  return await (handleAuth() as typeof answer)(request, context);
}

interface Context {
  readonly params: Promise<{ readonly kindeAuth: string }>;
}

export async function POST(request: NextRequest): Promise<Response> {
  return isStandalone(process.env) ? await answerStandalone(request) : new Response(null, { status: 405 });
}

/** By the name as the library reads it, so that another spelling of the path leads past nothing. */
export async function GET(request: NextRequest, context: Context): Promise<Response> {
  if (isStandalone(process.env)) return await answerStandalone(request);
  const { kindeAuth: name } = await context.params;
  if (!OPEN.has(name)) return new Response("No route matches this path.", { status: 404 });
  // Only pages of this site sign people out.
  if (name === "logout" && !isOwnRequest(request)) {
    return NextResponse.redirect(process.env.KINDE_SITE_URL ?? request.nextUrl.origin);
  }
  // Whether the provider leads back to any address that it is given is not for us to find out.
  if (name === "portal" && !isOfSite(request.nextUrl.searchParams.get("returnUrl"))) return unfinished(400);
  // Kinde's sign-in page also offers sign-up, so both links need the parameter.
  const isSignIn = name === "login" || name === "register";
  if (isSignIn && createsOrganization(process.env, request.nextUrl.searchParams)) {
    const url = new URL(request.url);
    url.searchParams.set("is_create_org", "true");
    return await answer(new NextRequest(url, { headers: request.headers }), context);
  }
  return name === "kinde_callback" ? await finishSignIn(request, context) : await answer(request, context);
}

/**
 * The library begins another sign-in when the provider ended one with an error, which can go round for ever, and answers
 * JSON when one is over already: the second of two tabs, or the way back in the browser.
 */
async function finishSignIn(request: NextRequest, context: Context): Promise<Response> {
  const error = request.nextUrl.searchParams.get("error");
  if (error !== null && error.toLowerCase() !== "login_link_expired") return unfinished(400);
  const answered = await answer(request, context);
  if (answered.status < 500) return answered;
  if (!/Authentication flow/.test(await answered.text())) return unfinished(502);
  // Tabs share one sign-in state, and the first to finish consumes it. The others continue with that session, which
  // the screen verifies. Their own code is never exchanged.
  if (!request.cookies.get("access_token")?.value) return unfinished(400);
  return NextResponse.redirect(new URL("/app", process.env.KINDE_SITE_URL ?? request.nextUrl.origin));
}

function isOfSite(address: string | null): boolean {
  const site = process.env.KINDE_SITE_URL ?? "";
  return address === null || (URL.canParse(address, site) && new URL(address, site).origin === site);
}

function unfinished(asStatus: number): Response {
  const { status, headers, text } = signInUnfinished(asStatus);
  return new Response(text, { status, headers });
}
