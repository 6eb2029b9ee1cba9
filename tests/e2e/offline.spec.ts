import type { WebSocketRoute } from "@playwright/test";
import { expect, open, signUp, test } from "./stack.ts";

test("a confirmation can be left while offline, and what was confirmed is done when the connection is back", async ({
  page,
  stack,
}) => {
  const ends: WebSocketRoute[] = [];
  let isAway = false;
  await page.routeWebSocket(/\/api\/.*sync$/, async (socket: WebSocketRoute) => {
    if (isAway) await socket.close();
    else ends.push(socket, socket.connectToServer());
  });
  await signUp(page, stack);
  await open(page, "Links");
  await page.getByRole("button", { name: "New link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByLabel("Code").fill("left-offline");
  await page.getByRole("button", { name: "Create link" }).click();
  await page.getByRole("link", { name: "Details of /left-offline" }).click();
  await page.getByRole("button", { name: "Disable" }).click();

  isAway = true;
  for (const end of ends.splice(0)) await end.close();
  const dialog = page.getByRole("alertdialog");
  await dialog.getByRole("button", { name: "Disable" }).click();
  await expect(dialog.getByText("You are offline.")).toBeVisible();
  await dialog.getByRole("button", { name: "Close" }).click();
  await expect(dialog).toHaveCount(0);
  await expect(page.getByText("active", { exact: true })).toBeVisible();

  isAway = false;
  // The client waits longer after each try that failed.
  await expect(page.getByText("disabled", { exact: true })).toBeVisible({ timeout: 30_000 });
});
