import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible } from "./screen-checks.ts";
import {
  expectNoDialog,
  expect,
  expectUsageFigure,
  openMenuPage,
  openTab,
  locateTableRows,
  signIn,
  signUp,
  test,
  locateBalance,
} from "./stack.ts";

// This file needs its own stack, because the features that it adds show on every customer's screens. Playwright starts
// a separate stack for each distinct token lifetime, so use a lifetime that no other file uses.
test.use({ tokenLifeSeconds: 86_399 });

test("an operator sets up a product, and a team sees its usage by model", async ({
  page,
  stack,
  browser,
}) => {
  const receiver = createServer((_request, response) => response.end())
    .listen(0, "127.0.0.1")
    .unref();
  const dialog = page.getByRole("dialog");
  const add = async (button: string, fields: Record<string, string>) => {
    await expectNoDialog(page);
    await page.getByRole("button", { name: button }).click();
    for (const [label, value] of Object.entries(fields))
      await page.getByRole("textbox", { name: label, exact: true }).fill(value);
    await page.getByRole("button", { name: "Save" }).click();
  };
  const takeSecret = async () => {
    const secret = await dialog.locator("code").innerText();
    await dialog.getByRole("button", { name: "Done" }).click();
    return secret;
  };

  await signUp(page, stack, { isOperator: true, target: "/ops/product" });
  await add("Add feature", { Key: "two words", Name: "Images" });
  await expect(dialog.getByRole("alert")).toContainText("letters");
  await dialog.getByLabel("Key").fill("images");
  await dialog.getByRole("button", { name: "Save" }).click();
  await add("Add plan", { Key: "pro", Name: "Pro", "Tokens per cycle": "40k", "Images per cycle": "100" });
  await expect(locateTableRows(page, "Local plans")).toContainText(/100 images.*40,000 tokens/);
  await expectAccessible(page, "plans");
  await openMenuPage(page, "Service keys");
  await add("Create service key", { Name: "Backend" });
  const service = bearerCaller(`${stack.url}/api/v1`, await takeSecret());
  await expect(dialog).toHaveCount(0);
  await expectAccessible(page, "service keys");
  await openMenuPage(page, "Plans");

  // Saving a plan in the form keeps the settings that were not edited.
  const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
  const settings = { flags: { sso: true }, maxRunningJobs: 3, lowBalance: { tokens: 5 } };
  await operator("/features/domains", { name: "Domains", kind: "quantity" }, "PUT");
  await operator("/plans/pro", { limits: { domains: 10 }, ...settings }, "PATCH");
  await expect(locateTableRows(page, "Local plans")).toContainText("10 domains");
  await add("Edit Pro", { "Domains at a time": "12" });
  await expect(locateTableRows(page, "Local plans")).toContainText("12 domains");
  expect((await operator("/plans/pro")).json.plan).toMatchObject(settings);

  await openMenuPage(page, "Webhooks");
  await add("Add endpoint", { URL: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/hook` });
  const firstSecret = await takeSecret();
  expect(firstSecret).toMatch(/^whsec_/);
  await expectNoDialog(page);
  await page.getByRole("button", { name: "Rotate secret" }).click();
  await dialog.getByLabel("End the old secret now").check();
  await dialog.getByRole("button", { name: "Rotate secret" }).click();
  expect(await takeSecret()).not.toBe(firstSecret);

  const kinde = bearerCaller(stack.kindeUrl, stack.kindeControlKey);
  const { code } = (await kinde("/control/organizations", { name: "Acme" })).json.organization;
  const { customer } = (
    await service("/customers/acme", { kindeOrgCode: code, limits: { images: 100 } }, "PUT")
  ).json;
  const events = Object.entries({ large: 60, small: 25 }).map(([model, units]) => ({
    key: model,
    feature: "images",
    units,
    customer: "acme",
    metadata: { model },
  }));
  await service("/usage/events", { events });
  await expect(locateTableRows(page, "Deliveries")).toContainText("Delivered");
  await page.getByRole("button", { name: "Disable" }).click();
  await expect(locateTableRows(page, "Endpoints")).toContainText("Disabled");
  await expectAccessible(page, "webhooks");
  await page.getByRole("button", { name: "Enable" }).click();
  await add("Edit", { "Usage thresholds": "50" });
  await expect(locateTableRows(page, "Endpoints")).toContainText("50%");
  await page.getByRole("button", { name: "Send test event" }).click();
  await expect(locateTableRows(page, "Deliveries").first()).toContainText(/webhook\.test.*Delivered/s);
  await page.goto(`${stack.siteUrl}/ops/accounts/${customer.accountId}`);
  await expect(locateBalance(page, "Images")).toContainText("85 used");

  const local = (await service("/customers/local", { plan: "pro" }, "PUT")).json.customer;
  await page.goto(`${stack.siteUrl}/ops/accounts/${local.accountId}?tab=limits`);
  const limit = page.getByLabel("Limit per cycle");
  await page.getByLabel("Feature to limit").selectOption("Tokens");
  await expect(limit).toHaveValue("40000");
  await page.getByLabel("Feature to limit").selectOption("Images");
  await expect(limit).toHaveValue("100");
  await limit.fill("250");
  await limit.press("Enter");
  await openTab(page, "Usage");
  await expect(locateBalance(page, "Images")).toContainText(/^250 images left.*Limit override/);
  await expect(locateBalance(page, "Tokens")).toContainText(/^40,000 tokens left/);
  // Give tokens a price, because a customer's own maximum overage applies only to usage that has a price.
  await operator("/plans/pro", { currency: "USD", prices: { tokens: "0.01" }, effective: "now" }, "PATCH");
  await service(
    "/customers/local",
    { included: { tokens: 10 }, maxOverage: { tokens: 5, images: 7 } },
    "PUT",
  );
  await page.goto(`${stack.siteUrl}/ops/accounts/${local.accountId}?tab=limits`);
  const overage = page.getByRole("textbox", { name: "Maximum overage" });
  await page.getByLabel("Feature to limit").selectOption("Tokens");
  await expect(overage).toHaveValue("5");
  await expect(limit).toHaveValue("40000");
  await overage.fill("900");
  await overage.press("Enter");
  await openTab(page, "Usage");
  await expect(locateBalance(page, "Tokens")).toContainText(
    /^10 tokens leftThen \$0\.01 each.*0 of 910 used/,
  );
  expect((await service("/customers/local")).json.customer.maxOverage).toEqual({ tokens: 900, images: 7 });

  const member = async (email: string, managesBilling: boolean) => {
    const { user } = (await kinde("/control/users", { givenName: "Test", familyName: "Member", email })).json;
    await kinde(`/control/organizations/${code}/members`, { userId: user.id, managesBilling });
    const own = await (await browser.newContext()).newPage();
    await signIn(own, stack, { name: "Test Member", email });
    return own;
  };
  const viewer = await member("member@example.org", false);
  await viewer.getByLabel("Feature").selectOption("Images");
  await expectUsageFigure(viewer, "Used", "85");
  await viewer.getByLabel("Group by").selectOption("model");
  await expect(viewer.getByRole("region", { name: "Breakdown" }).getByRole("listitem")).toHaveText([
    "large60",
    "small25",
  ]);
  await expectAccessible(viewer, "breakdown");
  await viewer.goto(`${stack.siteUrl}/app/plan/change`);
  await expect(viewer.getByText("Billing permission required")).toBeVisible();

  const admin = await member("admin@example.org", true);
  await admin.goto(`${stack.siteUrl}/app/plan/change`);
  await admin.getByRole("button", { name: "Choose Pro" }).click();
  await expect
    .poll(async () => (await service("/customers/acme")).json.customer.plan)
    .toBe("customer_pro_plan");
  receiver.close();
});
