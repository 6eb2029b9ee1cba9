import type { PortalLink } from "@kinde-oss/kinde-auth-nextjs/components";
import type { ComponentProps } from "react";
import { PLAN_PATH } from "./plan-before.ts";

/** The portal page names that the provider's SDK declares. */
type SubNav = `${NonNullable<ComponentProps<typeof PortalLink>["subNav"]>}`;

/** The provider's portal page for each purpose. */
const PAGES = { plan: "plan_selection", payment: "payment_details" } as const satisfies Record<
  string,
  SubNav
>;

/** The route that redirects to the provider's plan page. */
export const CHANGE_PLAN_HREF = `${PLAN_PATH}/change`;
export const PAY_HREF = `${CHANGE_PLAN_HREF}?for=payment`;

/** Reads from the request's URL whether the customer wants to change the plan or to pay. */
export function readPortalPurpose(address: string): keyof typeof PAGES {
  return new URL(address).searchParams.get("for") === "payment" ? "payment" : "plan";
}

/** Returns the URL of the route that creates a portal link and redirects to it. */
export function portalRouteUrl(
  siteUrl: string,
  purpose: keyof typeof PAGES,
  isTeam: boolean = false,
): string {
  const subNav: SubNav = isTeam ? `organization_${PAGES[purpose]}` : PAGES[purpose];
  const query = new URLSearchParams({ subNav, returnUrl: `${siteUrl}${PLAN_PATH}/return` });
  return `${siteUrl}/api/auth/portal?${query.toString()}`;
}
