import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import {
  collectErrors,
  expect,
  locateBalance,
  openMenuPage,
  openTab,
  locateTableRows,
  signUp,
  test,
} from "./stack.ts";

test("an operator finds and blocks a link, its owner sees why, and only the operator can unblock it", async ({
  page: owner,
  browser,
  stack,
}) => {
  const operator = await (await browser.newContext()).newPage();
  const errors = [owner, operator].map((page) => collectErrors(page.context()));
  const headers = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36" };
  const visit = async (code: string, method = "HEAD") =>
    (await fetch(`${stack.url}/${code}`, { method, redirect: "manual", headers })).status;
  const statuses = () => expect.poll(() => Promise.all([visit("prize"), visit("recipes")]));
  async function block(button: string, reason: string) {
    await operator.getByRole("button", { name: button }).click();
    await operator.getByLabel("Reason").fill(reason);
    await expectAccessible(operator, button);
    await operator
      .getByRole("dialog", { name: /^Block / })
      .getByRole("button", { name: "Block", exact: true })
      .click();
    await expect(operator.getByRole("dialog", { name: /^Block / })).toBeHidden();
  }
  async function lift(button: string) {
    await operator.getByRole("button", { name: button }).click();
    await operator.getByRole("alertdialog").getByRole("button", { name: "Lift block" }).click();
    await expect(operator.getByRole("alertdialog")).toBeHidden();
  }

  const person = await signUp(owner, stack);
  await openMenuPage(owner, "Short links");
  for (const code of ["prize", "recipes"]) {
    await owner.getByRole("button", { name: "New short link" }).first().click();
    await owner
      .getByLabel("Target", { exact: true })
      .fill(`https://${code}.example/a/long/path?campaign=winter`);
    await owner.getByLabel("Code").fill(code);
    await owner.getByRole("button", { name: "Create short link" }).click();
    await expect(owner.getByRole("dialog", { name: "New short link" })).toBeHidden();
  }
  expect(await visit("prize", "GET")).toBe(302);

  await signUp(operator, stack, { isOperator: true, target: "/ops" });
  await openMenuPage(operator, "Short links");
  const search = operator.getByLabel("Search short links");
  await search.fill("recipes.example");
  await expect(locateTableRows(operator, "Short links")).toHaveText([/\/recipes/]);
  await search.fill(`${stack.siteUrl}/prize/?utm_source=mail`);
  await expect(locateTableRows(operator, "Short links")).toHaveText([/\/prize/]);
  await block("Block /prize", "Phishing for <b>bank</b> passwords");
  await statuses().toEqual([410, 302]);
  expect(await visit("prize", "GET")).toBe(410);

  await owner.getByRole("link", { name: "Details of /prize" }).click();
  await expect(owner.getByText("Reason: Phishing for <b>bank</b> passwords")).toBeVisible();
  for (const name of ["Edit", "Delete"]) await expect(owner.getByRole("button", { name })).toBeDisabled();
  await expectAccessible(owner, "a blocked link");

  await openMenuPage(owner, "Short links");
  await owner.getByRole("button", { name: "New short link" }).click();
  await owner.getByLabel("Target", { exact: true }).fill("https://prize.example");
  await operator.getByRole("link", { name: person.name }).click();
  await expect(locateTableRows(operator, "Short links")).toHaveCount(2);
  await block("Block all short links", "Repeated phishing");
  await statuses().toEqual([410, 410]);
  await owner.getByRole("button", { name: "Create short link" }).click();
  await expect(owner.getByRole("dialog", { name: "New short link" })).toContainText(
    "Reason: Repeated phishing",
  );
  await owner.keyboard.press("Escape");
  await expect(owner.getByRole("button", { name: "New short link" })).toHaveCount(0);
  await expectAccessible(operator, "a customer's links");

  await lift("Lift block of all short links");
  await statuses().toEqual([410, 302]);
  await lift("Lift block of /prize");
  await statuses().toEqual([302, 302]);
  await operator.setViewportSize({ width: 360, height: 740 });
  expect(await scrollWidth(operator)).toBe(360);
  await operator.setViewportSize({ width: 1280, height: 720 });

  await openTab(operator, "Usage");
  await expect(locateBalance(operator, "Clicks")).toContainText(/^1 click used/);
  await openMenuPage(operator, "Audit");
  for (const action of [
    "Short link blocked",
    "All short links blocked",
    "Block of all short links lifted",
    "Short link block lifted",
  ])
    await expect(operator.getByRole("table").getByText(action, { exact: true })).toBeVisible();
  // The Convex client logs the refusal of the new link.
  expect(errors.flat()).toEqual([expect.stringContaining("link_blocked")]);
  await operator.context().close();
});
