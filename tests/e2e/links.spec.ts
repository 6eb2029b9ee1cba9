import { endFade, slowFadeOut } from "./fade-out.ts";
import {
  collectErrors,
  expect,
  fillJobForm,
  locateLinkCards,
  locateLiveJobCards,
  openMenuPage,
  locateTableRows,
  signUp,
  test,
} from "./stack.ts";

test("a link is created and clicked, and the click appears with the reason it was counted", async ({
  page,
  context,
  stack,
}) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  const dialog = page.getByRole("dialog", { name: "New short link" });
  await dialog.getByLabel("Target", { exact: true }).fill("https://https://example.com");
  await dialog.getByRole("button", { name: "Create short link" }).click();
  await expect(dialog.getByRole("alert")).toBeVisible();
  await dialog.getByLabel("Target", { exact: true }).fill("\u200E example.com/autumn \u200B");
  await expect(dialog.getByRole("textbox")).toHaveCount(2);
  await page.getByRole("button", { name: "More options" }).click();
  await dialog.getByLabel("Title").fill("Autumn sale");
  await dialog.getByLabel("Code").fill("autumn-sale");
  const cap = dialog.getByLabel("Click cap", { exact: true });
  await cap.pressSequentially("40k");
  await expect(cap).toHaveAccessibleDescription(/40,000/);
  await cap.fill("40.000");
  await dialog.getByRole("button", { name: "Create short link" }).click();
  await expect(dialog.getByText("40 or 40000")).toBeVisible();
  await cap.fill("1");
  // Folded fields keep their values.
  await page.getByRole("button", { name: "More options" }).click();
  await expect(cap).toBeHidden();
  await dialog.getByRole("button", { name: "Create short link" }).click();
  await expect(locateLinkCards(page)).toContainText("Autumn sale");

  await page.getByRole("link", { name: "Details of /autumn-sale" }).click();
  await expect(page.getByRole("heading", { level: 1, name: "Autumn sale" })).toBeVisible();
  const picture = page.getByRole("img", { name: /^QR code/ });
  await expect(picture).toBeVisible();
  expect(await picture.evaluate((image: HTMLImageElement) => image.naturalWidth)).toBeGreaterThan(0);

  const agent = "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36";
  const click = (userAgent: string) =>
    fetch(`${stack.url}/autumn-sale`, { redirect: "manual", headers: { "user-agent": userAgent } });
  expect((await click(agent)).status).toBe(302);
  const recent = page.getByRole("list", { name: "Clicks" }).getByRole("listitem");
  await expect(recent).toHaveText([/\(direct\)ChromeBillable/]);
  await expect(page.getByText("cap reached")).toBeVisible();

  await click("Googlebot/2.1");
  await expect(recent).toHaveCount(2);
  await recent.filter({ hasText: "Bot" }).getByRole("button", { name: "Why?" }).click();
  const whyNot = page.getByRole("dialog", { name: "Why was this not counted?" });
  await expect(whyNot.getByText("Not counted", { exact: true })).toBeVisible();
  await expect(whyNot.getByText(/bot.*does not count/)).toBeVisible();
  await expect(whyNot.getByText(/adds 0 to the meter "clicks"/)).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(whyNot).toBeHidden();

  await openMenuPage(page, "Usage");
  await page.getByLabel("Feature").selectOption("Clicks");
  await expect(page.getByRole("region", { name: "This cycle" }).getByRole("definition").first()).toHaveText(
    "1",
  );
  await expect(page.getByRole("region", { name: "Usage over time" })).toBeVisible();

  await openMenuPage(page, "Entries");
  const clicks = page.getByRole("table", { name: "Entries" });
  await expect(locateTableRows(page, "Entries")).toHaveCount(1);
  await clicks.getByRole("button", { name: "Why?" }).click();
  const why = page.getByRole("dialog", { name: "Why was this counted?" });
  await expect(why.getByText("Counted: 1 click")).toBeVisible();
  await expect(why.getByText("The short link's click cap is 1 click; 1 is counted.")).toBeVisible();
  await page.keyboard.press("Escape");
  await page.getByLabel("Include uncounted").check();
  await expect(locateTableRows(page, "Entries")).toHaveCount(2);
  await page.getByLabel("Search entries").fill("other-code");
  await expect(page.getByText("No entries", { exact: true })).toBeVisible();
  await expect(page.getByText("Exports ignore the search")).toBeVisible();

  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Export CSV" }).click();
  expect((await download).suggestedFilename()).toMatch(/\.csv$/);

  // At this height the meters are below the fold, and they load after the rest of the screen. The link must still
  // scroll to them.
  await page.setViewportSize({ width: 1280, height: 400 });
  await page.getByLabel("Search entries").fill("");
  await clicks
    .getByRole("row", { name: /1 click/ })
    .getByRole("button", { name: "Why?" })
    .click();
  await why.getByRole("link", { name: "View meters" }).click();
  await expect(page.getByRole("heading", { name: "Meters", exact: true })).toBeInViewport();
  expect(errors).toEqual([]);
});

test("disabling and deleting a link need confirmation, and a deleted link leaves the list and stops redirecting", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByLabel("Code").fill("to-be-deleted");
  await page.getByRole("button", { name: "Create short link" }).click();
  await page.getByRole("link", { name: "Details of /to-be-deleted" }).click();

  await page.getByRole("button", { name: "Disable" }).click();
  await page.getByRole("alertdialog").getByRole("button", { name: "Go back" }).click();
  await expect(page.getByRole("alertdialog")).toHaveCount(0);
  await expect(page.getByText("active", { exact: true })).toBeVisible();
  await page.getByRole("button", { name: "Disable" }).click();
  await page.getByRole("alertdialog").getByRole("button", { name: "Disable" }).click();
  await expect(page.getByRole("alertdialog")).toHaveCount(0);
  await expect(page.getByText("disabled", { exact: true })).toBeVisible();
  await page.getByRole("button", { name: "Enable" }).click();
  await expect(page.getByText("active", { exact: true })).toBeVisible();

  await page.getByRole("button", { name: "Delete" }).click();
  await page.getByRole("alertdialog").getByRole("button", { name: "Delete permanently" }).click();
  await page.waitForURL(`${stack.siteUrl}/app/links`);
  await expect(page.getByText("No short links yet")).toBeVisible();

  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByLabel("Code").fill("to-be-deleted");
  await page.getByRole("button", { name: "Create short link" }).click();
  await expect(page.getByText(/The code to-be-deleted is taken/)).toBeVisible();
});

test("while fallbacks are off, the form hides them, and an edit keeps the stored one", async ({
  page,
  stack,
}) => {
  const press = (name: string) => page.getByRole("button", { name }).first().click();
  const turnFallbacks = async (state: string) => {
    await page.goto(`${stack.siteUrl}/ops/links`);
    await press(`Turn ${state}`);
    await press("Apply to all short links");
    await expect(page.getByText(`Fallback URLs are ${state}`)).toBeVisible();
    await page.goto(`${stack.siteUrl}/app/links`);
  };
  await signUp(page, stack, { isOperator: true, target: "/app/links" });
  await turnFallbacks("on");
  await press("New short link");
  await page.getByLabel("Target", { exact: true }).fill("example.com");
  await press("More options");
  await page.getByLabel("Click cap", { exact: true }).fill("1");
  await page.getByLabel("Target over the click cap").fill("example.com/sold-out");
  await press("Create short link");
  await expect(locateLinkCards(page)).toHaveCount(1);

  await turnFallbacks("off");
  await locateLinkCards(page).click();
  await expect(page.getByText("410 Gone page")).toBeVisible();
  await press("Edit");
  await page.getByLabel("Title").fill("Edited");
  await expect(page.getByLabel(/^Target (over|after)/)).toHaveCount(0);
  await press("Save");
  await expect(page.getByRole("heading", { name: "Edited" })).toBeVisible();
  await turnFallbacks("on");
  await locateLinkCards(page).click();
  await expect(page.getByText("https://example.com/sold-out")).toBeVisible();
});

test("a second Enter while the form fades out does not create a second link", async ({ page, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await expect(page.getByLabel("Target", { exact: true })).toBeFocused();
  const popup = page.locator("[role=dialog]", { hasText: "Create short link" });
  await slowFadeOut(popup);
  await page.keyboard.type("https://example.com/");
  await page.keyboard.press("Enter");
  await expect(popup).toHaveAttribute("data-ending-style");
  await page.keyboard.press("Enter");
  await endFade(popup);

  // Create another link before counting the rows. A page's mutations run in order, so if the second Enter had created a
  // duplicate, the duplicate would be listed by the time the new link is.
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByLabel("Code").fill("made-after-it");
  await page.getByRole("button", { name: "Create short link" }).click();
  await expect(page.getByRole("link", { name: "Details of /made-after-it" })).toBeVisible();
  await expect(locateLinkCards(page)).toHaveCount(2);
});

/** Replaces every text node with an element, as a browser's translator does. */
function translate(): void {
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const nodes: Node[] = [];
  while (walker.nextNode()) nodes.push(walker.currentNode);
  for (const node of nodes) {
    if (!node.textContent?.trim() || node.parentElement!.closest("script, style, option, textarea")) continue;
    const font = Object.assign(document.createElement("font"), { textContent: node.textContent });
    node.parentNode!.replaceChild(font, node);
  }
}

test("a translated page creates a link and starts a job", async ({ page, context, stack }) => {
  const errors = collectErrors(context);
  await signUp(page, stack);
  await expect(page.getByRole("region", { name: "Charges" })).toContainText(
    /No usage charges.*exclude subscription fees/,
  );
  await expect(page.getByRole("link", { name: "Start five jobs at once" })).toContainText("billed");

  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("example.com/translated");
  await page.evaluate(translate);
  await page.getByRole("button", { name: "Create short link" }).click();
  await expect(locateLinkCards(page)).toHaveCount(1);

  await openMenuPage(page, "Jobs");
  await fillJobForm(page, { units: 100, stepUnits: 100, steps: 1 });
  await page.evaluate(translate);
  await page.getByRole("button", { name: "Start job" }).click();
  await expect(locateLiveJobCards(page).first()).toContainText(/completed/i);
  expect(errors).toEqual([]);
});
