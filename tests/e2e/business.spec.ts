import { readFile } from "node:fs/promises";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import {
  expectNoDialog,
  collectErrors,
  expect,
  expectUsageFigure,
  openMenuPage,
  openTab,
  locateTableRows,
  signUp,
  test,
  locateBalance,
} from "./stack.ts";

// This file needs its own stack, because the overview counts every customer. Playwright starts a separate stack for
// each distinct token lifetime, so use a lifetime that no other file uses.
test.use({ tokenLifeSeconds: 86_397 });

test("an operator prices a plan, adds a customer, finds it blocked and unblocks it", async ({
  page,
  context,
  stack,
}) => {
  test.slow();
  const errors = collectErrors(context);
  const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
  const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
  await operator("/features/images", { name: "Images" }, "PUT");
  await operator("/plans/art", { name: "Artist", limits: { images: 100 } }, "PUT");
  const dialog = page.getByRole("dialog");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const field = (label: string) => dialog.getByLabel(label, { exact: true });
  const planField = (label: string) => page.getByLabel(label, { exact: true });
  const region = (name: string) => page.getByRole("region", { name, exact: true });
  const check = async (what: string) => {
    await expectNoDialog(page);
    await expectAccessible(page, what);
    await page.setViewportSize({ width: 390, height: 844 });
    await expect.poll(() => scrollWidth(page), what).toBeLessThanOrEqual(390);
    await page.setViewportSize({ width: 1280, height: 720 });
  };

  await signUp(page, stack, { isOperator: true, target: "/ops/product" });
  await press("Add plan");
  await press("Tokens Not in this plan");
  const plan = {
    Key: "pro",
    Name: "Pro",
    "Tokens per cycle": "4M",
    "Tokens included": "1M",
    "Tokens price": "3",
  };
  for (const [label, value] of Object.entries(plan)) await planField(label).fill(value);
  await planField("Tokens priced per").selectOption("Million");
  await press("Save");
  await expect(planField("Currency")).toHaveAccessibleDescription(/currency code/);
  await planField("Currency").fill("usd");
  await expect(planField("Preview")).toContainText("1M tokens included, then $3 per million");
  await press("Add usage cap");
  await press("Add flag");
  await planField("Images priced per").selectOption("Volume tiers");
  await check("the plan editor");
  await planField("Images priced per").selectOption("Unit");
  await press("Remove Usage cap 1");
  await press("Remove flag 1");
  await press("Save");
  await expect(locateTableRows(page, "Local plans").last()).toContainText(
    /1,000,000 tokens.*\$3\.00 per million tokens/,
  );

  await openMenuPage(page, "Customers");
  await press("Add customer");
  await field("Customer ID").fill("acme");
  await field("Name").fill("=Acme Rockets");
  await field("Plan").selectOption("Pro");
  await press("Save");
  await expect(page.getByRole("heading", { level: 1, name: "Acme Rockets" })).toBeVisible();
  await service("/customers/painter", { plan: "art", limits: { images: 100 } }, "PUT");
  const events = [
    { key: "large", customer: "acme", units: 4_000_000 },
    { key: "mistake", customer: "acme", units: 1_500_000 },
    { key: "refused", customer: "acme", units: 7, enforce: true },
    { key: "paint", customer: "painter", feature: "images", units: 97 },
  ];
  await service("/usage/events", { events });

  await openMenuPage(page, "Overview");
  const totals = page.getByRole("list", { name: "Totals" });
  await expect(totals).toContainText("$13.50");
  await expect(region("Top customers")).toContainText(/Acme Rockets.*\$13\.50/);
  await expect(region("At or near a limit").getByRole("listitem")).toHaveText([
    /Acme Rockets5,500,000 of 4,000,000 tokens, 1,500,000 overOver limit/,
    /painter97 of 100 imagesNear limit/,
  ]);
  await expect(locateTableRows(page, "Recent refusals")).toContainText(/Acme Rockets.*Exceeds the limit/);
  await expect(region("Needs attention")).toContainText("1 customer blocked");
  await check("the overview");

  await region("Top customers").getByRole("link", { name: "Acme Rockets" }).click();
  await press("Grant credits");
  await field("Amount").fill("2M");
  await dialog.getByRole("button", { name: "Grant" }).dblclick();
  await expect(dialog).toHaveCount(0);
  await openTab(page, "Credits");
  await expect(locateTableRows(page, "Grants")).toHaveText([/2,000,000 tokens/]);
  await openTab(page, "Statement");
  await press("Refund");
  await expect(dialog.getByRole("radio")).toHaveCount(2);
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await openTab(page, "Activity");
  const refundMistake = locateTableRows(page, "Entries")
    .filter({ hasText: "mistake" })
    .getByRole("button", { name: "Refund" });
  await refundMistake.click();
  await expect(dialog.getByRole("radio", { name: /mistake/ })).toBeChecked();
  await dialog.getByRole("button", { name: "Refund" }).click();
  await expect(locateTableRows(page, "Entries").first()).toContainText("Refunded usage");
  await expectNoDialog(page);
  await expect(refundMistake).toHaveCount(0);
  await expect(locateTableRows(page, "Entries").getByText("Refunded", { exact: true })).toHaveCount(1);
  await openTab(page, "Statement");
  await expect(region("Statement")).toContainText("$9.00");
  await expect(dialog).toHaveCount(0);
  await openTab(page, "Usage");
  await expectUsageFigure(page, "Used", "4,000,000");
  await expect(locateBalance(page)).toContainText("$9.00 so far");
  await check("a customer");
  await openMenuPage(page, "Overview");
  await press("Refresh");
  await expect(totals).toContainText(/\$9\.00.*2,000,000 tokens/);

  await openMenuPage(page, "Customers");
  await page.getByLabel("Sort by").selectOption("Highest charges");
  await expect(locateTableRows(page, "Customers").first()).toContainText(/acme.*Pro.*Active.*\$9\.00/);
  await check("the customers");
  const [download] = await Promise.all([page.waitForEvent("download"), press("Export CSV")]);
  expect(await readFile(await download.path(), "utf8")).toContain(
    ",acme,'=Acme Rockets,,pro,active,tokens,4000000,6000000,,USD,9,",
  );
  await page.getByLabel("Search customers").fill("PAI");
  await expect(locateTableRows(page, "Customers")).toHaveCount(1);
  await page.getByRole("button", { name: "change plan" }).click();
  await press("Switch to Pro");
  await expect(dialog.getByText(/keeps its own limit of images/)).toBeVisible();
  await press("Confirm");
  await expect(dialog).toHaveCount(0);
  await page.getByRole("link", { name: "painter" }).click();
  await expect(page.getByText("Plan: Pro")).toBeVisible();
  await openTab(page, "Limits");
  await press("Reset Limit of images");
  await press("Reset override");
  await openTab(page, "Usage");
  await expect(locateBalance(page, "Images")).toContainText(/^0 images left97 used/);
  expect(errors).toEqual([]);
});
