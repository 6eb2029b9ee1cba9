import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import {
  collectErrors,
  expect,
  locateLinkCards,
  locateLiveJobCards,
  openMenuPage,
  signIn,
  signUp,
  startJob,
  test,
} from "./stack.ts";

interface Exported {
  readonly export: { readonly isComplete: boolean; readonly counts: Record<string, number> };
  readonly account: { readonly email: string };
  readonly [part: string]: unknown;
}

async function makeKey(page: Page): Promise<string> {
  await openMenuPage(page, "API keys");
  await page.getByRole("button", { name: "New key" }).first().click();
  await page.getByLabel("Name").fill("export test");
  await page.getByRole("button", { name: "Create key" }).click();
  const secret = await page.locator("code", { hasText: /^hf_live_[\w-]{43}$/ }).innerText();
  await page.getByRole("button", { name: "Done" }).click();
  return secret;
}

async function makeLink(page: Page): Promise<string> {
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/export");
  await page.getByRole("button", { name: "More options" }).click();
  await page.getByLabel("Title").fill("A link to export");
  await page.getByRole("button", { name: "Create short link" }).click();
  const code = await locateLinkCards(page).getByRole("link").first().innerText();
  return code.split("/").at(-1)!;
}

test("the export has the account's rows and no secret, deletion disables keys and links, and a later sign-in shows the deletion", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  const person = await signUp(page, stack);
  const secret = await makeKey(page);
  const code = await makeLink(page);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 900, stepUnits: 100, steps: 1 });
  await expect(locateLiveJobCards(page).getByText("Completed. 100 used")).toBeVisible();
  await openMenuPage(page, "Reminders");
  await page.getByLabel("Message", { exact: true }).fill("A reminder to export");
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  await expect(page.getByRole("table", { name: "Reminders" })).toBeVisible();

  await openMenuPage(page, "Your data");
  await expect(page.getByRole("region", { name: "Profile" })).toContainText(person.email);
  const downloading = page.waitForEvent("download");
  await page.getByRole("button", { name: "Export my data" }).click();
  const download = await downloading;
  expect(download.suggestedFilename()).toMatch(/^holdfast-export-\d{4}-\d\d-\d\d\.json$/);
  await expect(page.getByText(/All \d+ rows/)).toBeVisible();
  const text = readFileSync(await download.path(), "utf8");
  expect(text).not.toContain(secret);
  const exported = JSON.parse(text) as Exported;
  expect(exported.export.isComplete).toBe(true);
  expect(exported.account.email).toBe(person.email);
  expect(exported.export.counts).toMatchObject({ jobs: 1, entries: 1, links: 1, reminders: 1, keys: 1 });
  expect(exported).toMatchObject({
    jobs: [{ status: "completed", usedUnits: 100 }],
    entries: [{ feature: "tokens", units: 100 }],
    links: [{ code, title: "A link to export" }],
    reminders: [{ text: "A reminder to export", status: "waiting" }],
    credits: [{ reason: "reminder" }, { reason: "grant" }],
    keys: [{ name: "export test", prefix: secret.slice(0, 12) }],
  });

  const remove = page.getByRole("button", { name: "Delete my account" });
  await remove.click();
  const dialog = page.getByRole("alertdialog", { name: "Permanently delete this account?" });
  const confirm = dialog.getByRole("button", { name: "Delete permanently" });
  await expect(confirm).toBeDisabled();
  await dialog.getByLabel(/^Type/).fill("somebody@example.org");
  await expect(confirm).toBeDisabled();
  await dialog.getByLabel(/^Type/).fill(person.email);
  await confirm.click();
  await page.waitForURL(`${stack.siteUrl}/`);
  await expect(page.getByText("Your account was deleted")).toBeVisible();

  const usage = await fetch(`${stack.url}/api/v1/usage`, { headers: { authorization: `Bearer ${secret}` } });
  expect(usage.status).toBe(401);
  // The redirect caches a link for up to five seconds.
  await expect(async () => {
    const followed = await fetch(`${stack.url}/${code}`, { redirect: "manual" });
    expect(followed.status).toBe(410);
  }).toPass({ timeout: 20_000 });

  await signIn(page, stack, person);
  await expect(page.getByRole("heading", { level: 1, name: "This account was deleted" })).toBeVisible();
  await page.goto(`${stack.siteUrl}/app/keys`);
  await expect(page.getByRole("heading", { level: 1, name: "This account was deleted" })).toBeVisible();
  await page.getByRole("main").getByRole("button", { name: "Sign out" }).click();
  await page.waitForURL(`${stack.siteUrl}/`);
  expect(errors).toEqual([]);
});

test("a running job and a paid plan each block deletion, and the page says how to resolve them", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  await openMenuPage(page, "Plan");
  await page.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Starter" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);
  await openMenuPage(page, "Jobs");
  await startJob(page, { units: 900, stepUnits: 1, steps: 60 });
  await openMenuPage(page, "Your data");
  const panel = page.getByRole("region", { name: "Delete account" });
  const remove = panel.getByRole("button", { name: "Delete my account" });
  await expect(panel.getByText("Cancel your Starter plan first")).toBeVisible();
  await expect(panel.getByText("End the running job first")).toBeVisible();
  await expect(remove).toBeDisabled();

  await panel.getByRole("link", { name: "Jobs" }).click();
  await page.getByRole("button", { name: "Cancel", exact: true }).click();
  await page.getByRole("button", { name: "Cancel job" }).click();
  await expect(page.getByText("Cancelled.")).toBeVisible();
  await openMenuPage(page, "Your data");
  await expect(panel.getByText("Cancel your Starter plan first")).toBeVisible();
  await expect(panel.getByText("End the running job first")).toHaveCount(0);
  await panel.getByRole("link", { name: "Change plan" }).click();
  await page.getByRole("button", { name: "Choose Free" }).click();
  await page.waitForURL(`${stack.siteUrl}/app`);
  await openMenuPage(page, "Your data");
  await expect(remove).toBeEnabled();
  await expect(panel.getByText(/(plan|job) first$/)).toHaveCount(0);
});
