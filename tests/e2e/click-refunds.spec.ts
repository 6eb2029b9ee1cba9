import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { collectErrors, expect, locateTableRows, openMenuPage, openTab, signUp, test } from "./stack.ts";

test("an operator refunds one click, and then exactly the clicks that the dialog counted", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  const headers = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36" };
  const visit = () => fetch(`${stack.url}/scanned`, { redirect: "manual", headers });
  const press = (name: string) => page.getByRole("button", { name }).first().click();
  const person = await signUp(page, stack, { isOperator: true, target: "/app/links" });
  await press("New short link");
  await page.getByLabel("Target", { exact: true }).fill("example.com/newsletter");
  await page.getByLabel("Code", { exact: true }).fill("scanned");
  await press("Create short link");
  await expect(page.getByRole("dialog", { name: "New short link" })).toBeHidden();
  await Promise.all(Array.from({ length: 61 }, visit));

  await page.goto(`${stack.siteUrl}/ops/links`);
  await page.getByLabel("Search short links").fill("scanned");
  const billed = locateTableRows(page, "Short links").getByRole("cell");
  await expect(billed.filter({ hasText: /^\D*61$/ })).toBeVisible();
  await page.getByRole("link", { name: person.name }).click();
  await openTab(page, "Activity");
  await press("Refund click");
  await press("Refund 1 click");
  const dialog = page.getByRole("dialog", { name: /^Refund / });
  await expect(dialog.getByRole("status")).toHaveText("Refunded 1 click.");
  await press("Done");
  await expect(locateTableRows(page, "Entries").getByText("Refunded", { exact: true })).toHaveCount(1);

  await openTab(page, "Short links");
  await page.setViewportSize({ width: 360, height: 740 });
  await press("Refund clicks on /scanned");
  await dialog.getByLabel("Before").fill("2020-01-01T00:00");
  await expect(dialog.getByRole("status")).toHaveText(/^0 billed/);
  await dialog.getByLabel("Before").fill("");
  await dialog.getByLabel("From").press("5");
  await expect(dialog.getByRole("alert")).toBeVisible();
  await expect(dialog.getByRole("button", { name: "Refund" })).toBeDisabled();
  await dialog.getByLabel("From").fill("2020-01-01T00:00");
  await expect(dialog.getByRole("status")).toHaveText(/^60 billed/);
  await expectAccessible(page, "the refund's count");
  await visit();
  await press("Refund 60 clicks");
  await expect(dialog.getByRole("status")).toHaveText("Refunded 60 clicks.");
  await press("Done");
  await expect(billed.filter({ hasText: /^\D*1\s*61 refunded$/ })).toBeVisible();
  expect(await scrollWidth(page)).toBe(360);

  await page.setViewportSize({ width: 1280, height: 720 });
  await openMenuPage(page, "Audit");
  await expect(page.getByRole("table").getByText("Clicks refunded", { exact: true })).toHaveCount(2);
  expect(errors).toEqual([]);
});
