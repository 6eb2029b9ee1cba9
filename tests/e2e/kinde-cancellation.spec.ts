import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible } from "./screen-checks.ts";
import { collectErrors, expect, expectUsageFigure, openMenuPage, openTab, signUp, test } from "./stack.ts";

test("a customer that cancels has no plan and unbilled clicks, until it chooses a plan", async ({
  page,
  stack,
}) => {
  const errors = collectErrors(page.context());
  const kinde = bearerCaller(stack.kindeUrl, stack.kindeControlKey);
  const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
  const person = await signUp(page, stack, { isOperator: true });
  await expectUsageFigure(page, "Limit", "10,000");
  const isOwn = ({ email }: { email: string }) => email === person.email;
  const user = (await kinde("/control/state")).json.users.find(isOwn);
  const account = (await operator("/accounts")).json.accounts.find(isOwn);
  const { secret } = (await operator(`/accounts/${account.id}/keys`, {})).json;
  const own = bearerCaller(`${stack.url}/api/v1`, secret);
  const { link } = (await own("/links", { target: "https://example.com/" })).json;

  await kinde(`/control/users/${user.id}/agreement`, undefined, "DELETE");
  await expectUsageFigure(page, "Left", "0");
  for (const screen of ["Reminders", "Your data", "Plan", "Usage"]) {
    await openMenuPage(page, screen);
    await expect(page.getByText("No plan", { exact: true })).toBeVisible();
    await expect(page.getByRole("link", { name: "Choose a plan" })).toBeVisible();
    await expect(page.getByText("Current plan")).toHaveCount(0);
  }
  await expectAccessible(page, "no plan");

  const headers = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36" };
  expect((await fetch(`${stack.url}/${link.code}`, { redirect: "manual", headers })).status).toBe(302);
  await page.goto(`${stack.siteUrl}/ops/accounts/${account.id}`);
  await expect(page.getByText("No plan (change it in Kinde)")).toBeVisible();
  await openTab(page, "Short links");
  await expect(page.getByText("1 unbilled click")).toBeVisible();

  const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
  await service("/customers/cancelled", { kindeUserId: user.id }, "PUT");
  await page.goto((await service("/customers/cancelled/portal-sessions", {})).json.url);
  await expect(page.getByText("You have no plan or prepaid balance")).toBeVisible();
  await expectAccessible(page, "hosted page without a plan");

  await page.goto(`${stack.siteUrl}/app/plan`);
  await page.getByRole("link", { name: "Choose a plan" }).click();
  await page.getByRole("button", { name: "Choose Free" }).click();
  await expect(page.getByText("You are now on Free")).toBeVisible();
  await expectUsageFigure(page, "Limit", "10,000");
  await expect(page.getByText("You have no plan")).toHaveCount(0);
  expect(errors).toEqual([]);
});
