import { fetchAction, fetchQuery } from "convex/nextjs";
import type { FunctionReturnType } from "convex/server";
import { NextResponse } from "next/server";
import { api } from "../../../../convex/_generated/api";
import { isSameOriginRequest } from "../../../../lib/server/auth/session-token.ts";
import { readSession } from "../../../session.ts";
import { callBeforeRedirect } from "../account-action.ts";
import {
  NO_PREVIOUS_PLAN,
  PREVIOUS_PLAN_COOKIE,
  PLAN_PATH,
  previousPlanCookieOptions,
} from "../../../components/session/plan-before.ts";
import { portalRouteUrl, readPortalPurpose } from "../../../components/session/portal-page.ts";
import { currentPlanKey } from "../../../components/billing/plans.ts";

export const dynamic = "force-dynamic";

/**
 * Redirects to the provider's plan page or payment page. This route is behind proxy.ts, which renews a token that is
 * about to expire. The portal's own route does not renew tokens, and fails for a user with an old token.
 *
 * A plan change ends the customer's billing agreement (subscription) at the provider, and closes its meter. This route
 * therefore first sends any usage that is not reported yet.
 */
export async function GET(request: Request): Promise<Response> {
  const site = process.env.KINDE_SITE_URL ?? "";
  // A link on another site must have no side effects, so a cross-site request only opens the plan screen.
  if (!isSameOriginRequest(request)) return NextResponse.redirect(`${site}/app/plan`);
  const session = await readSession();
  let me = null as FunctionReturnType<typeof api.signIn.me>;
  if (session !== null) {
    const { sessionId } = session;
    await Promise.all([
      callBeforeRedirect(
        session,
        (options) => fetchAction(api.reporter.sendOwn, { sessionId }, options),
        "usage_not_sent_before_plan_page",
      ),
      callBeforeRedirect(
        session,
        async (options) => {
          me = await fetchQuery(api.signIn.me, { sessionId }, options);
        },
        "plan_not_read_before_plan_page",
      ),
    ]);
  }
  // Send a user without the billing permission to the plan screen, which explains the missing permission. Kinde
  // enforces the permission too.
  if (me?.canManageBilling === false) return NextResponse.redirect(`${site}/app/plan`);
  const purpose = readPortalPurpose(request.url);
  const response = NextResponse.redirect(portalRouteUrl(site, purpose, me?.isTeam));
  // Clear the remembered plan, so that a customer who only pays sees no plan change notice on return. The overdue
  // invoice notice already shows whether the payment worked.
  if (purpose === "payment") {
    response.cookies.delete({ name: PREVIOUS_PLAN_COOKIE, path: PLAN_PATH });
    return response;
  }
  // Remember the current plan, so that the customer can see what changed after returning. The plan goes in a cookie
  // instead of the return URL, because a provider may require an exact match of that URL.
  if (me !== null)
    response.cookies.set(
      PREVIOUS_PLAN_COOKIE,
      currentPlanKey(me) ?? NO_PREVIOUS_PLAN,
      previousPlanCookieOptions(site),
    );
  return response;
}
