import { expect, openMenuPage, signUp, test } from "./stack.ts";

const SECRET = /^hf_live_[\w-]{43}$/;

test("an API key is shown once, works over HTTP, can be rotated, and stops when it is revoked", async ({
  page,
  stack,
}) => {
  await signUp(page, stack);
  await openMenuPage(page, "API keys");
  await page.getByRole("button", { name: "New key" }).first().click();
  await page.getByLabel("Name").fill("browser test");
  await page.getByRole("button", { name: "Create key" }).click();
  const shown = page.locator("code", { hasText: SECRET });
  const first = await shown.innerText();
  // An accidental Escape or outside click must not dismiss the secret.
  await page.keyboard.press("Escape");
  await page.mouse.click(5, 5);
  await expect(shown).toHaveText(first);
  const usage = async (secret: string) => {
    const answer = await fetch(`${stack.url}/api/v1/usage`, {
      headers: { authorization: `Bearer ${secret}` },
    });
    return answer.status;
  };
  expect(await usage(first)).toBe(200);
  await page.getByRole("button", { name: "Done" }).click();
  await expect(shown).toHaveCount(0);
  await page.reload();
  await expect(page.getByRole("table", { name: "API keys" })).toContainText("browser test");
  await expect(page.getByText(first)).toHaveCount(0);

  await page.getByRole("button", { name: "Rotate browser test" }).click();
  await page.getByRole("button", { name: "Rotate key" }).click();
  const second = await shown.innerText();
  expect(second).not.toBe(first);
  await page.getByRole("button", { name: "Done" }).click();
  expect(await usage(first)).toBe(401);
  expect(await usage(second)).toBe(200);

  await page.getByRole("button", { name: "Revoke browser test" }).click();
  await page.getByRole("button", { name: "Revoke key" }).click();
  await expect(page.getByText("No matching keys")).toBeVisible();
  await page.getByLabel("Include revoked").check();
  await expect(page.getByRole("table", { name: "API keys" })).toContainText("Revoked");
  expect(await usage(second)).toBe(401);
});

test("a key can be created with the keyboard, and a second Enter does not dismiss its secret", async ({
  context,
  page,
  stack,
}) => {
  await context.grantPermissions(["clipboard-read", "clipboard-write"]);
  await signUp(page, stack);
  await openMenuPage(page, "API keys");
  await page.getByRole("button", { name: "New key" }).first().press("Enter");
  await expect(page.getByLabel("Name")).toBeFocused();
  await page.keyboard.type("my worker");
  await page.keyboard.press("Enter");
  const secret = page.getByRole("dialog", { name: "Key my worker" });
  await expect(secret.getByRole("button", { name: "Copy key" })).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(page.getByText("Copied", { exact: true })).toBeVisible();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(SECRET);
  await page.keyboard.press("Space");
  await expect(secret.locator("code", { hasText: SECRET })).toBeVisible();
});

test("a second Enter cancels a confirmation dialog", async ({ page, stack }) => {
  await signUp(page, stack);
  await openMenuPage(page, "API keys");
  await page.getByRole("button", { name: "New key" }).first().click();
  await page.getByLabel("Name").fill("to be kept");
  await page.getByRole("button", { name: "Create key" }).click();
  await page.getByRole("button", { name: "Done" }).click();
  await page.getByRole("button", { name: "Revoke to be kept" }).press("Enter");
  const question = page.getByRole("alertdialog");
  await expect(question.getByRole("button", { name: "Go back" })).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(question).toBeHidden();
  await expect(page.getByRole("table", { name: "API keys" })).toContainText("Active");
});
