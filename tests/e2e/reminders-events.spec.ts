import type { Page } from "@playwright/test";
import { expectAccessible } from "./screen-checks.ts";
import { collectErrors, expect, openMenuPage, locateTableRows, signIn, signUp, test } from "./stack.ts";

const expectCreditsLeft = (page: Page, left: number, all = 10) =>
  expect(page.getByText(`${left} of ${all} credits left`)).toBeVisible();

const list = (page: Page) => page.getByRole("table", { name: "Reminders" });
const row = (page: Page, text: string) => list(page).getByRole("row").filter({ hasText: text });

async function remind(page: Page, text: string): Promise<void> {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  await expect(row(page, text)).toBeVisible();
}

/** Returns the local time `seconds` from now, in the format of a datetime-local input. */
function inSeconds(page: Page, seconds: number): Promise<string> {
  return page.evaluate((ms) => {
    const at = new Date(Date.now() + ms);
    return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
  }, seconds * 1000);
}

test("a reminder costs a credit, appears on another screen and is marked as read, and cancelling one refunds its credit", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  const person = await signUp(page, stack);
  const otherTab = await context.newPage();
  await otherTab.goto(`${stack.siteUrl}/app`);
  await openMenuPage(page, "Reminders");

  await expectCreditsLeft(page, 10);

  await page.getByLabel("Tomorrow 9:00").check();
  await remind(page, "Look at tomorrow");
  await expectCreditsLeft(page, 9);
  await row(page, "Look at tomorrow")
    .getByRole("button", { name: /^Cancel/ })
    .click();
  const dialog = page.getByRole("alertdialog", { name: "Cancel this reminder?" });
  await dialog.getByRole("button", { name: "Go back" }).click();
  await expectCreditsLeft(page, 9);
  await row(page, "Look at tomorrow")
    .getByRole("button", { name: /^Cancel/ })
    .click();
  await dialog.getByRole("button", { name: "Cancel reminder" }).click();
  await expect(row(page, "Look at tomorrow").getByText("cancelled")).toBeVisible();
  await expectCreditsLeft(page, 10);

  await page.getByLabel("Custom").check();
  await page.getByLabel("Date and time").fill(await inSeconds(page, -60));
  await page.getByLabel("Message", { exact: true }).fill("Arrive soon");
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  await expect(page.getByText("Choose a time between a second and 366 days from now.")).toBeVisible();
  await page.getByLabel("Date and time").fill(await inSeconds(page, 6));
  await remind(page, "Arrive soon");
  await openMenuPage(page, "Usage");
  const arrived = page.getByRole("dialog", { name: "Reminder due" });
  await expect(arrived.getByText("Arrive soon")).toBeVisible({ timeout: 20_000 });
  // The notification stays until it is dismissed.
  await arrived.getByRole("button", { name: "Dismiss notification" }).click();
  await expect(arrived).toHaveCount(0);

  // A sign-out removes the notification, the name and the email from another tab.
  const personal = ["Arrive soon", person.name, person.email].map((text) => otherTab.getByText(text));
  for (const each of personal) await expect(each).toBeVisible();
  await page.getByRole("link", { name: "Sign out" }).click();
  await page.waitForURL(`${stack.siteUrl}/`);
  for (const each of personal) await expect(each).toHaveCount(0);
  await otherTab.close();

  // A newly opened app shows no notification, so the menu announces the reminder.
  await signIn(page, stack, person);
  await expect(page.getByRole("link", { name: /^Reminders/ })).toContainText("1 unread");
  await openMenuPage(page, "Reminders");
  await expect(page.getByRole("heading", { level: 2 }).first()).toHaveText("Due now");
  await expectAccessible(page, "a due reminder");
  await page
    .getByRole("table", { name: "Due now" })
    .getByRole("button", { name: /^Mark as read.*Arrive soon/ })
    .click();
  await expect(row(page, "Arrive soon").getByText("read", { exact: true })).toBeVisible();
  await expect(page.getByText("1 unread")).toHaveCount(0);
  await page.getByLabel("Status").selectOption("Cancelled");
  await expect(row(page, "Look at tomorrow")).toBeVisible();
  await expect(row(page, "Arrive soon")).toHaveCount(0);
  await page.getByLabel("Search reminders").fill("nothing like it");
  await expect(page.getByText("No matching reminders")).toBeVisible();
  expect(errors).toEqual([]);
});

test("the eleventh reminder is refused for lack of credits, and replaying the upgrade's billing event changes nothing", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await openMenuPage(page, "Reminders");
  for (let count = 1; count <= 10; count += 1) {
    await remind(page, `Number ${count} of ten`);
    await expectCreditsLeft(page, 10 - count);
  }
  await page.getByLabel("Message", { exact: true }).fill("One too many");
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  const form = page.getByRole("region", { name: "New reminder" });
  await expect(form.getByText("No credits left this month")).toBeVisible();
  await expect(form.getByText("0 of 10 left")).toBeVisible();
  await form.getByRole("link", { name: "View plans" }).click();
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Pro" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);

  await openMenuPage(page, "Billing events");
  const events = page.getByRole("table", { name: "Billing events" });
  const change = events.getByRole("row").filter({ hasText: "Plan changed" });
  await expect(change.getByText("applied")).toBeVisible();
  await expect(change.getByText("Plan set to Pro.")).toBeVisible();
  await page.getByLabel("Status").selectOption("Failed");
  await expect(page.getByText("No matching events")).toBeVisible();
  await page.getByLabel("Status").selectOption("Any status");
  await page.getByLabel("Type").selectOption("Plan changed");
  await change.getByRole("link", { name: "Details of Plan changed" }).click();
  await expect(page.getByRole("region", { name: "Payload" })).toContainText(
    '"type": "customer.plan_changed"',
  );
  await expect(page.getByRole("table", { name: "Deliveries" }).getByText("original")).toBeVisible();
  // Going back restores the list's filter.
  await page.goBack();
  await expect(page.getByLabel("Type")).toHaveValue("customer.plan_changed");
  await expect(locateTableRows(page, "Billing events")).toHaveCount(1);
  await change.getByRole("link", { name: "Details of Plan changed" }).click();

  await page.getByRole("button", { name: "Replay", exact: true }).click();
  await page.getByRole("button", { name: "Replay event" }).click();
  await expect(page.getByText("Replayed: nothing changed")).toBeVisible();
  // A reload clears the result message, but the replay and its outcome are stored.
  await page.reload();
  const replays = locateTableRows(page, "Replays");
  await expect(replays).toHaveCount(1);
  await expect(replays.last()).toContainText("You or your API key");
  await expect(replays.last()).toContainText("Applied (unchanged)");
  await openMenuPage(page, "Reminders");
  await expectCreditsLeft(page, 490, 500);
  expect(errors).toEqual([]);
});

test("another customer's event is not found", async ({ page, browser, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "Billing events");
  const path = await page
    .getByRole("link", { name: /^Details of/ })
    .first()
    .getAttribute("href");
  const other = await browser.newContext();
  const stranger = await other.newPage();
  await signUp(stranger, stack);
  await stranger.goto(`${stack.siteUrl}${path ?? ""}`);
  await expect(stranger.getByText("Event not found")).toBeVisible();
  await other.close();
});
