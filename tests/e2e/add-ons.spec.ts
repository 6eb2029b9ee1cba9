import { expect } from "@playwright/test";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { expectNoDialog, locateTableRows, openTab, locateCustomerDetails } from "./stack.ts";
import { test } from "./standalone.ts";

// demo.spec.ts covers a Stripe subscriber's add-ons.
test("an operator creates an add-on, corrects a mistyped count and schedules its end", async ({
  page,
  stack,
  operator,
  service,
}) => {
  const pro = { name: "Pro", currency: "USD", fee: { amount: "199" }, limits: { tokens: 10_000 } };
  await operator("/plans/pro", pro, "PUT");
  const [dialog, main] = [page.getByRole("dialog"), page.getByRole("main")];
  const details = locateCustomerDetails(page);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const leave = async (name: string) => {
    await press(name);
    await expectNoDialog(page);
  };
  const preview = async (count: string) => {
    await press("Edit add-ons");
    await dialog.getByLabel("Premium seat").fill(count);
    await press("Preview");
    await expect(dialog).toHaveCount(1);
    await expect(dialog.getByRole("status")).toContainText("This cycle's total");
  };

  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(`${stack.siteUrl}/ops/product`);
  await page.getByLabel("Operator key").fill(stack.operatorKey);
  await press("Sign in");
  await press("New add-on");
  await page.getByLabel("Name", { exact: true }).fill("Premium seat");
  await page.getByLabel("Currency").fill("USD");
  await page.getByLabel("Monthly fee").fill("39");
  await page.getByLabel("Tokens included").fill("3900");
  await expect(main).not.toContainText(/Per seat|Usage caps|Trial seats|Jobs per minute|priced per/);
  await expectAccessible(page, "the add-on's editor");
  await press("Save");
  await expect(locateTableRows(page, "Add-ons")).toHaveText([/Premium seat.*3,900 tokens.*\$39\.00/]);
  await expect(locateTableRows(page, "Local plans")).toHaveCount(1);

  await page.goto(`${stack.siteUrl}/ops/accounts`);
  await press("Add customer");
  await expect(dialog.getByRole("option")).toHaveText(["No plan", "Pro"]);
  const { accountId } = (await service("/customers/globex", { plan: "pro" }, "PUT")).json.customer;
  await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
  await press("Change plan");
  await expect(dialog.getByRole("listitem")).toHaveText([/^Pro/, /^No plan/]);
  await page.keyboard.press("Escape");
  await expect(dialog).toHaveCount(0);

  await preview("200");
  await expect(dialog).toContainText(/From 0 to 200.*rises by \$7,(800|799)\./);
  await leave("Confirm");
  await preview("2");
  await dialog.getByLabel("The previous change was a mistake").check();
  await expect(dialog).toContainText(/falls by .* to \$27(7\.00|6\.99)/);
  await expectAccessible(page, "the correction");
  expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
  await leave("Confirm");
  await openTab(page, "Statement");
  await expect(locateTableRows(page, "Charges")).toHaveText([/^Pro plan/, /^Premium seat add-on × 2/]);

  await openTab(page, "Plan and details");
  await press("Schedule change");
  await dialog.getByLabel("Next plan").selectOption("pro");
  await dialog.getByLabel("Premium seat").fill("0");
  await leave("Schedule");
  await expect(details).toContainText(/Pro with no add-ons, from.*Premium seat × 2.*Ends on/);
  await preview("3");
  await leave("Confirm");
  await expect(details).toContainText(/No change scheduled.*Premium seat × 3/);
});
