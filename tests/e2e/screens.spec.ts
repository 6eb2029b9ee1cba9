import type { Page } from "@playwright/test";
import { expectAccessible, SCRIPT_BYTES_MAX, scriptBytes, scrollWidth } from "./screen-checks.ts";
import {
  collectErrors,
  expect,
  locateLinkCards,
  locateLiveJobCards,
  openMenuPage,
  signUp,
  startJob,
  test,
} from "./stack.ts";

/** The menu label of every customer screen. */
const SECTIONS = [
  "Usage",
  "Jobs",
  "Short links",
  "Entries",
  "Statement",
  "Reminders",
  "Plan",
  "Billing events",
  "API keys",
  "Your data",
] as const;

async function prepare(page: Page): Promise<void> {
  await openMenuPage(page, "Jobs");
  for (const steps of [1, 2]) {
    await startJob(page, { units: 900, stepUnits: 100, steps });
    await expect(locateLiveJobCards(page).getByText(`Completed. ${steps * 100} used`)).toBeVisible();
  }
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page
    .getByLabel("Target", { exact: true })
    .fill("https://example.com/a/rather/long/address?with=a&query=too");
  await page.getByRole("button", { name: "More options" }).click();
  await page.getByLabel("Title").fill("A link with a title that is long enough to need more than one line");
  await page.getByRole("button", { name: "Create short link" }).click();
  await expect(locateLinkCards(page)).toBeVisible();
  await openMenuPage(page, "Reminders");
  await page
    .getByLabel("Message", { exact: true })
    .fill("A reminder with a text that is long enough to need more than one line");
  await page.getByRole("button", { name: "Schedule reminder" }).click();
  await expect(page.getByRole("table", { name: "Reminders" })).toBeVisible();
  await openMenuPage(page, "Billing events");
  await expect(page.getByRole("table", { name: "Billing events" })).toBeVisible();
}

test("axe finds nothing serious on any screen or dialog, in both themes", async ({ page, stack }) => {
  await signUp(page, stack);
  await prepare(page);
  for (const section of SECTIONS) {
    await openMenuPage(page, section);
    await expect(page.getByText(/^Loading/)).toHaveCount(0);
    await expectAccessible(page, section);
  }
  await page.getByRole("button", { name: "Delete my account" }).click();
  await expectAccessible(page, "delete the account");
  await page.keyboard.press("Escape");
  await openMenuPage(page, "Billing events");
  await page
    .getByRole("link", { name: /^Details of/ })
    .first()
    .click();
  await expect(page.getByRole("table", { name: "Deliveries" })).toBeVisible();
  await expectAccessible(page, "event");
  await openMenuPage(page, "API keys");
  await page.getByRole("button", { name: "New key" }).first().click();
  await expectAccessible(page, "new key");
  await page.keyboard.press("Escape");
  await openMenuPage(page, "Short links");
  await page.getByRole("link", { name: /^Details of/ }).click();
  await expect(page.getByRole("img", { name: /^QR code/ })).toBeVisible();
  await expectAccessible(page, "link");
  await page.getByRole("button", { name: "Delete" }).click();
  await expect(page.getByRole("alertdialog")).toBeVisible();
  await expectAccessible(page, "delete");
});

test("on a phone no screen scrolls sideways or logs an error", async ({ page, context, stack }) => {
  const errors = collectErrors(context);
  await page.setViewportSize({ width: 390, height: 844 });
  await signUp(page, stack);
  await prepare(page);
  for (const section of SECTIONS) {
    await openMenuPage(page, section);
    await expect(page.getByText(/^Loading/)).toHaveCount(0);
    await expect.poll(() => scrollWidth(page), section).toBeLessThanOrEqual(390);
  }
  await openMenuPage(page, "Short links");
  await page.getByRole("link", { name: /^Details of/ }).click();
  await expect(page.getByRole("img", { name: /^QR code/ })).toBeVisible();
  await expect.poll(() => scrollWidth(page), "link").toBeLessThanOrEqual(390);
  await openMenuPage(page, "Billing events");
  await page
    .getByRole("link", { name: /^Details of/ })
    .first()
    .click();
  await expect(page.getByRole("table", { name: "Deliveries" })).toBeVisible();
  await expect.poll(() => scrollWidth(page), "event").toBeLessThanOrEqual(390);
  expect(errors).toEqual([]);
});

test("the skip link, the sections and a dialog work with the keyboard alone", async ({ page, stack }) => {
  await signUp(page, stack);
  await page.goto(`${stack.siteUrl}/app/keys`);
  await expect(page.getByRole("heading", { level: 1, name: "API keys" })).toBeVisible();
  await page.keyboard.press("Tab");
  await expect(page.getByRole("link", { name: "Skip to content" })).toBeFocused();
  await page.getByRole("button", { name: "New key" }).first().focus();
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog", { name: "New key" })).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await expect(page.getByRole("button", { name: "New key" }).first()).toBeFocused();
});

test("the selected theme persists across a reload", async ({ page, stack }) => {
  await signUp(page, stack);
  const isDark = () => page.evaluate(() => getComputedStyle(document.documentElement).colorScheme);
  expect(await isDark()).toBe("light dark");
  await page
    .getByRole("button", { name: /^Theme/ })
    .filter({ visible: true })
    .click();
  await page
    .getByRole("button", { name: /^Theme: light/ })
    .filter({ visible: true })
    .click();
  expect(await isDark()).toBe("dark");
  await page.reload();
  expect(await isDark()).toBe("dark");
});

test("with reduced motion, text takes the colour of a new theme in the same frame", async ({
  page,
  stack,
}) => {
  await page.emulateMedia({ reducedMotion: "reduce" });
  await signUp(page, stack);
  const colours = await page.getByRole("heading", { level: 1 }).evaluate((heading) => {
    const inLight = getComputedStyle(heading).color;
    document.documentElement.dataset["theme"] = "dark";
    return [inLight, getComputedStyle(heading).color];
  });
  expect(colours[1]).not.toBe(colours[0]);
});

test("each screen needs less than 300 KB of compressed JavaScript", async ({ page, stack }) => {
  await signUp(page, stack);
  await prepare(page);
  const details = page.getByRole("link", { name: /^Details of/ }).first();
  const eventPath = await details.getAttribute("href");
  await openMenuPage(page, "Short links");
  const linkPath = await details.getAttribute("href");
  const paths = [
    "/app",
    "/app/jobs",
    "/app/links",
    linkPath ?? "",
    "/app/entries",
    "/app/reminders",
    "/app/plan",
    "/app/events",
    eventPath ?? "",
    "/app/keys",
    "/app/account",
  ];
  for (const path of paths) {
    const bytes = await scriptBytes(page, `${stack.siteUrl}${path}`);
    const name = path.replace(/(links|events)\/.*/, "$1/{id}");
    console.log(`${name}: ${Math.round(bytes / 1000)} KB of JavaScript, gzipped`);
    expect(bytes, path).toBeLessThan(SCRIPT_BYTES_MAX);
  }
});

test("the dashboard's menu and tabs are in view on a laptop and on a phone", async ({ page, stack }) => {
  await signUp(page, stack, { isOperator: true, target: "/ops/reconciliation" });
  const links = page.getByRole("navigation", { name: /^Section/ }).getByRole("link");
  await expect(links).toHaveCount(8 + 6);
  for (const width of [1280, 390, 320]) {
    await page.setViewportSize({ width, height: 800 });
    for (const link of [...(await links.all()), page.getByRole("link", { name: "Customer app" })])
      await expect(link).toBeInViewport({ ratio: 0.99 });
    await expect.poll(() => scrollWidth(page)).toBeLessThanOrEqual(width);
  }
});
