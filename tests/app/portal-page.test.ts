import { expect, test } from "vitest";
import {
  CHANGE_PLAN_HREF,
  PAY_HREF,
  portalRouteUrl,
  readPortalPurpose,
} from "../../app/components/session/portal-page.ts";

const SITE = "https://hold.example";

test.each([
  ["a plan change opens the plan selection", CHANGE_PLAN_HREF, "plan_selection"],
  ["paying an invoice opens the payment details", PAY_HREF, "payment_details"],
])("%s, with a return URL on this site", (_name, href, page) => {
  const { origin, pathname, searchParams } = new URL(
    portalRouteUrl(SITE, readPortalPurpose(`${SITE}${href}`)),
  );
  expect(origin + pathname).toBe(`${SITE}/api/auth/portal`);
  expect(Object.fromEntries(searchParams)).toEqual({ subNav: page, returnUrl: `${SITE}/app/plan/return` });
});
