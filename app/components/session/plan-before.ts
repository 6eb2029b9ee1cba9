/**
 * Stores the customer's plan during a visit to the provider's plan page. On return, the value moves to
 * `PREVIOUS_PLAN_PARAM`.
 */
export const PREVIOUS_PLAN_COOKIE = "holdfast-plan-before";
export const PREVIOUS_PLAN_PARAM = "plan-before";
/** The stored value for a customer without a plan. */
export const NO_PREVIOUS_PLAN = "-";
export const PLAN_PATH = "/app/plan";

/**
 * The lifetime of `PREVIOUS_PLAN_COOKIE`. An hour is long enough to choose a plan, and short enough that an unused cookie
 * soon expires.
 */
const LIFE_SECONDS = 3_600;

/**
 * The options of `PREVIOUS_PLAN_COOKIE`. The cookie is `secure` on an https site. `sameSite` is "lax" because the
 * customer returns from another site.
 */
export function previousPlanCookieOptions(siteUrl: string) {
  const secure = siteUrl.startsWith("https:");
  return { path: PLAN_PATH, maxAge: LIFE_SECONDS, httpOnly: true, sameSite: "lax", secure } as const;
}
