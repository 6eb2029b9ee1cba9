import type { WebSocketRoute } from "@playwright/test";
import { expect, openMenuPage, signUp, test } from "./stack.ts";

test("offline, a confirmed action waits for the connection, and a dialog that fails to load can be tried again", async ({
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
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/");
  await page.getByLabel("Code").fill("left-offline");
  await page.getByRole("button", { name: "Create short link" }).click();
  await page.getByRole("link", { name: "Details of /left-offline" }).click();
  await fetch(`${stack.url}/left-offline`, { redirect: "manual" });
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
  // Allow a long timeout, because the client backs off after each failed reconnect.
  await expect(page.getByText("disabled", { exact: true })).toBeVisible({ timeout: 30_000 });

  await page.route("**/_next/static/**", (route) => route.abort("internetdisconnected"));
  await page.getByRole("button", { name: "Why?" }).click();
  await expect(page.getByText("The dialog could not be opened").first()).toBeVisible();
  await page.unrouteAll();
  await page.getByRole("button", { name: "Why?" }).click();
  await expect(page.getByRole("dialog", { name: /^Why was this/ })).toBeVisible();
});

test("a live query that times out is tried again, and the page stays", async ({ page, stack }) => {
  let failuresLeft = 0;
  const ends: WebSocketRoute[] = [];
  await page.routeWebSocket(/\/api\/.*sync$/, (socket: WebSocketRoute) => {
    const server = socket.connectToServer();
    const paths = new Map<number, string>();
    ends.push(socket, server);
    socket.onMessage((message) => {
      for (const { queryId, udfPath } of JSON.parse(String(message)).modifications ?? [])
        paths.set(queryId, udfPath);
      server.send(message);
    });
    server.onMessage((message) => {
      const parsed = JSON.parse(String(message));
      for (const change of parsed.modifications ?? [])
        if (change.type === "QueryUpdated" && paths.get(change.queryId) === "signIn:me" && failuresLeft > 0) {
          failuresLeft -= 1;
          Object.assign(change, { type: "QueryFailed", errorMessage: "Server Error", value: undefined });
        }
      socket.send(JSON.stringify(parsed));
    });
  });
  // Fails the next `count` query results. Closing the sockets makes the client reconnect and run every query again.
  const fail = async (count: number) => {
    failuresLeft = count;
    for (const end of ends.splice(0)) await end.close();
  };
  await signUp(page, stack);
  await openMenuPage(page, "Short links");
  await page.getByRole("button", { name: "New short link" }).first().click();
  const target = page.getByLabel("Target", { exact: true });
  await target.fill("https://example.com/typed");

  await fail(3);
  await expect.poll(() => failuresLeft).toBe(0);
  await expect(target).toHaveValue("https://example.com/typed");
  await page.getByRole("button", { name: "Create short link" }).click();
  await expect(page.getByRole("link", { name: /^Details of/ })).toBeVisible();

  await fail(Infinity);
  await expect(page.getByText("This page failed to load")).toBeVisible({ timeout: 45_000 });
  failuresLeft = 0;
  await page.getByRole("button", { name: "Try again" }).click();
  await expect(page.getByRole("link", { name: /^Details of/ })).toBeVisible();
});
