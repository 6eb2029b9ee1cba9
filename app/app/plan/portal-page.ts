import type { PortalLink } from "@kinde-oss/kinde-auth-nextjs/components";
import type { ComponentProps } from "react";
import { PLAN_PATH } from "./plan-before.ts";

/** The names that the provider's SDK lets through; with any other one it leads to the profile. */
type SubNav = `${NonNullable<ComponentProps<typeof PortalLink>["subNav"]>}`;

/** The pages of the provider that people are sent to, and what each is for. */
const PAGES = { plan: "plan_selection", payment: "payment_details" } as const satisfies Record<
  string,
  SubNav
>;

/** The way to the provider's pages, by which an own page leads there. */
export const CHANGE_PLAN_HREF = `${PLAN_PATH}/change`;
export const PAY_HREF = `${CHANGE_PLAN_HREF}?for=payment`;

/** What somebody goes there for. */
export function purposeOf(address: string): keyof typeof PAGES {
  return new URL(address).searchParams.get("for") === "payment" ? "payment" : "plan";
}

/** Where the SDK makes a link to the page and leads on to it. */
export function portalAddress(siteUrl: string, purpose: keyof typeof PAGES, isTeam: boolean = false): string {
  const subNav: SubNav = isTeam ? `organization_${PAGES[purpose]}` : PAGES[purpose];
  const query = new URLSearchParams({ subNav, returnUrl: `${siteUrl}${PLAN_PATH}/return` });
  return `${siteUrl}/api/auth/portal?${query.toString()}`;
}
