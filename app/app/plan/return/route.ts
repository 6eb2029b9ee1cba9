import { fetchAction } from "convex/nextjs";
import { type NextRequest, NextResponse } from "next/server";
import { api } from "../../../../convex/_generated/api";
import { readSession } from "../../../session.ts";
import { callBeforeRedirect } from "../account-action.ts";
import {
  PREVIOUS_PLAN_COOKIE,
  PREVIOUS_PLAN_PARAM,
  PLAN_PATH,
} from "../../../components/session/plan-before.ts";

export const dynamic = "force-dynamic";

/**
 * Handles the customer's return from the provider's plan page. Refreshes the limit, so that a new plan applies
 * immediately. If the refresh fails, the next admission refreshes the stale limit.
 */
export async function GET(request: NextRequest): Promise<Response> {
  const site = process.env.KINDE_SITE_URL ?? "";
  const session = await readSession();
  if (session === null) return NextResponse.redirect(`${site}/api/auth/login?post_login_redirect_url=/app`);
  await callBeforeRedirect(
    session,
    (options) => fetchAction(api.limits.refreshNow, { sessionId: session.sessionId }, options),
    "limit_refresh_failed",
  );
  const planBefore = request.cookies.get(PREVIOUS_PLAN_COOKIE)?.value;
  if (planBefore === undefined) return NextResponse.redirect(`${site}/app`);
  const query = new URLSearchParams({ [PREVIOUS_PLAN_PARAM]: planBefore });
  const response = NextResponse.redirect(`${site}/app?${query.toString()}`);
  response.cookies.delete({ name: PREVIOUS_PLAN_COOKIE, path: PLAN_PATH });
  return response;
}
