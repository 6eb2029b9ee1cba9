import { fetchAction, fetchQuery } from "convex/nextjs";
import type { FunctionReturnType } from "convex/server";
import { NextResponse } from "next/server";
import { api } from "../../../../convex/_generated/api";
import { isOwnRequest } from "../../../../lib/server/auth/session-token.ts";
import { readSession } from "../../../session.ts";
import { tryForAccount } from "../account-action.ts";
import { PLAN_BEFORE_COOKIE, PLAN_PATH, planBeforeOptions } from "../plan-before.ts";
import { portalAddress, purposeOf } from "../portal-page.ts";

export const dynamic = "force-dynamic";

/**
 * The way to the plan page, or to the one where invoices are paid. It lies behind proxy.ts, which renews a token that is
 * about to end: the provider's own route does not, and sends people with an old one to the start page without a word.
 *
 * A change of the plan ends the agreement, and with it the meter. What was used in the last minute is sent before that.
 */
export async function GET(request: Request): Promise<Response> {
  const site = process.env.KINDE_SITE_URL ?? "";
  // A page elsewhere can send somebody here. It may send them to the plan, but it sets nothing going.
  if (!isOwnRequest(request)) return NextResponse.redirect(`${site}/app/plan`);
  const session = await readSession();
  let me = null as FunctionReturnType<typeof api.signIn.me>;
  if (session !== null) {
    await Promise.all([
      tryForAccount(
        session,
        (options) => fetchAction(api.reporter.sendOwn, {}, options),
        "usage_not_sent_before_plan_page",
      ),
      tryForAccount(
        session,
        async (options) => {
          me = await fetchQuery(api.signIn.me, {}, options);
        },
        "plan_not_read_before_plan_page",
      ),
    ]);
  }
  // Kinde enforces the permission too. The plan screen explains it.
  if (me?.canManageBilling === false) return NextResponse.redirect(`${site}/app/plan`);
  const purpose = purposeOf(request.url);
  const response = NextResponse.redirect(portalAddress(site, purpose, me?.isTeam));
  // Who pays is told nothing of the plan: the notice of the invoice says what becomes of it.
  if (purpose === "payment") {
    response.cookies.delete({ name: PLAN_BEFORE_COOKIE, path: PLAN_PATH });
    return response;
  }
  // Whoever comes back is told what has changed. In a cookie, because a provider may know the way back by its exact text.
  if (me !== null) response.cookies.set(PLAN_BEFORE_COOKIE, me.planKey, planBeforeOptions(site));
  return response;
}
