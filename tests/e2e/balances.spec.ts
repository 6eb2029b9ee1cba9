import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible } from "./screen-checks.ts";
import {
  expect,
  expectUsageFigure,
  openMenuPage,
  locateTableRows,
  signIn,
  signUp,
  test,
  locateBalance,
} from "./stack.ts";

test("balances and caps follow usage, expiry and refunds", async ({ page, stack, browser }) => {
  const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
  const { secret } = (await operator("/service-keys", {})).json;
  const service = bearerCaller(`${stack.url}/api/v1`, secret);
  const kinde = bearerCaller(stack.kindeUrl, stack.kindeControlKey);
  const { code } = (await kinde("/control/organizations", { name: "Prepaid" })).json.organization;
  const person = { name: "Test Member", email: "prepaid@example.org" };
  const { user } = (
    await kinde("/control/users", { givenName: "Test", familyName: "Member", email: person.email })
  ).json;
  await kinde(`/control/organizations/${code}/members`, { userId: user.id, managesBilling: true });
  const pricing = {
    included: { tokens: 100 },
    caps: [{ key: "session", feature: "tokens", units: 1000, per: "5h" }],
    jobsPerMinute: 30,
  };
  const fields = { kindeOrgCode: code, limits: { tokens: 100 }, ...pricing };
  const { customer } = (await service("/customers/prepaid", fields, "PUT")).json;
  const grant = (key: string, body: object) => service(`/customers/prepaid/grants/${key}`, body, "PUT");
  const use = (key: string, units: number) =>
    service("/usage/events", { events: [{ key, units, customer: "prepaid", enforce: true }] });
  await grant("top-up", { feature: "tokens", units: 500, expiresAtMs: Number.MAX_SAFE_INTEGER });
  await use("first", 150);

  await signIn(page, stack, person);
  const balances = locateBalance(page).getByRole("listitem");
  const expected = [
    /^Included 0 of 100 leftResets/,
    /^Prepaid 450 of 500 leftDoes not expire/,
    /^Usage cap per 5 hours 150 of 1,000 usedResets/,
  ];
  await expect(balances).toHaveText(expected);
  await expectUsageFigure(page, "Used", "150");
  await expectUsageFigure(page, "Left", "450");
  await expect(page.getByText("You are using prepaid units")).toBeVisible();
  await expectAccessible(page, "balances");

  // The page must update when a grant expires, although the expiry changes no database row.
  await grant("trial", { feature: "tokens", units: 900, expiresAtMs: Date.now() + 6_000 });
  await expect(locateBalance(page)).toContainText("850 tokens left under the usage cap");
  await expectUsageFigure(page, "Left", "450");
  await expect(balances).toHaveText(expected);

  await use("second", 40);
  await fetch(`${stack.url}/api/v1/usage/refunds`, {
    method: "POST",
    headers: {
      authorization: `Bearer ${secret}`,
      "content-type": "application/json",
      "holdfast-customer": "prepaid",
    },
    body: JSON.stringify({ eventKey: "second" }),
  });
  await use("too-large", 5000);
  await openMenuPage(page, "Entries");
  await expect(locateTableRows(page, "Entries")).toContainText([
    /Refund.*40 tokens/,
    /Refunded.*40 tokens/,
    /150 tokens/,
  ]);
  await openMenuPage(page, "Jobs");
  await expect(balances).toHaveText(expected);
  await expect(locateTableRows(page, "Refusals")).toContainText(/Event too-large.*5,000 tokens/);

  const ops = await (await browser.newContext()).newPage();
  await operator("/plans/capped", { name: "Capped", limits: { tokens: 100 }, ...pricing }, "PUT");
  await signUp(ops, stack, { isOperator: true, target: "/ops/product" });
  await locateTableRows(ops, "Local plans")
    .filter({ hasText: "Capped" })
    .getByRole("button", { name: "Edit" })
    .click();
  await ops.getByLabel("Name", { exact: true }).fill("Renamed");
  await ops.getByRole("button", { name: "Save" }).click();
  await expect
    .poll(async () => (await operator("/plans")).json.plans)
    .toMatchObject([{ name: "Renamed", ...pricing }]);
  await ops.goto(`${stack.siteUrl}/ops/accounts/${customer.accountId}`);
  await expectUsageFigure(ops, "Left", "450");
  await expect(locateBalance(ops).getByRole("listitem")).toHaveText(expected);
});
