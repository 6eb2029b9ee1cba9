import { expect } from "@playwright/test";
import { Holdfast } from "../../lib/sdk/index.ts";
import { expectAccessible } from "./screen-checks.ts";
import { expectNoDialog, openTab, locateTableRows } from "./stack.ts";
import { test } from "./standalone.ts";

test("an operator sees what a change costs, and undoes each mistake", async ({
  page,
  stack,
  operator,
  service,
}) => {
  test.slow();
  const paid = (name: string, amount: string) => ({
    name,
    limits: { tokens: 100 },
    currency: "USD",
    fee: { amount, perSeat: true },
  });
  await operator("/price-list", { plans: { starter: paid("Starter", "20"), big: paid("Big", "40") } }, "PUT");
  const { accountId } = (await service("/customers/acme", { plan: "starter" }, "PUT")).json.customer;
  const total = async () => (await operator(`/accounts/${accountId}/statement`)).json.total;
  const dialog = page.getByRole("dialog");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  /** Submits the dialog that shows an amount, and checks the statement's total. */
  const confirm = async (name: string, shown: string, expected: string) => {
    await expect(dialog.filter({ hasText: shown }).getByRole("button", { name })).toBeVisible();
    await press(name);
    await expectNoDialog(page);
    expect(await total()).toBe(expected);
  };
  const openEditor = async (time = "Now") => {
    await page.goto(`${stack.siteUrl}/ops/product/plan?key=starter`);
    await page.getByLabel("Apply this edit").selectOption({ label: time });
  };

  await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=statement`);
  await page.getByLabel("Operator key").fill(stack.operatorKey);
  await press("Sign in");
  await press("Adjust statement");
  await dialog.getByLabel("Amount").fill("$17.40");
  await dialog.getByLabel("Reason").fill("Outage");
  await expectAccessible(page, "the adjustment dialog");
  await confirm("Add adjustment", "$20.00", "2.60");
  await press("Reverse");
  await confirm("Reverse", "$17.40", "20.00");
  await expect(locateTableRows(page, "Charges").filter({ hasText: "Adjustment of" })).toHaveCount(2);

  await openTab(page, "Plan and details");
  await press("Change plan");
  await press("Switch to Big");
  await confirm("Confirm", "$40.00", "40.00");
  await press("Change plan");
  await press("Switch to Starter");
  await page.getByLabel("was a mistake").check();
  await confirm("Confirm", "$20.00", "20.00");
  await service("/customers/acme", { seats: 9 }, "PUT");
  await press("Undo change");
  await confirm("Confirm", "seats from 1 to 9", "20.00");
  for (const seats of ["2", "1"]) {
    await press("Edit seats");
    await dialog.getByLabel("Seats").fill(seats);
    await press("Save");
    await confirm("Confirm", "$40.00", "40.00");
  }
  await press("Correct fee");
  await confirm("Confirm", "$20.00", "20.00");

  await operator("/plans/year", { ...paid("Year", "200"), fee: { amount: "200", per: "year" } }, "PUT");
  await service("/customers/acme", { plan: "year" }, "PUT");
  await press("Change plan");
  await press("Switch to Starter");
  await expect(dialog.getByRole("status")).toHaveText(
    /runs until \d+ \w+ \d{4}\b.* without a yearly fee\. You can schedule the change for that time\.$/,
  );
  await page.getByLabel("was a mistake").check();
  await confirm("Confirm", "$20.00", "20.00");

  await openEditor("Now, unless it is worse for customers");
  await page.getByLabel("Monthly fee").fill("28");
  await press("Save");
  await expect(page.getByText("1 customer on statements gets it at its next cycle")).toBeVisible();
  expect(await total()).toBe("20.00");
  await operator("/plans/starter", { correct: true }, "PATCH");
  await openEditor();
  await page.getByLabel("Monthly fee").fill("30");
  await press("Save");
  await confirm("Confirm", "$10.00", "30.00");
  await openEditor();
  await page.getByLabel("Monthly fee").fill("25");
  await press("Save");
  await expect(dialog).toContainText("Was the fee of $30.00 per seat a month a mistake?");
  await press("Confirm");
  await expect(dialog.getByRole("alert")).toContainText("Choose");
  await dialog.getByLabel("Yes").check();
  await expect(dialog).toContainText("1 customer owes $5.00 less");
  await expectAccessible(page, "the correction dialog");
  await confirm("Correct", "Replaces", "25.00");

  // The operator saves the right fee first, and only then says that the higher one was a mistake.
  const lowerFee = async (amount: string, owed: string) => {
    await openEditor();
    await page.getByLabel("Monthly fee").fill(amount);
    await press("Save");
    await dialog.getByLabel("No, it was right").check();
    await confirm("Confirm", "still owe the higher fee", owed);
    await openEditor();
  };
  await lowerFee("22", "25.00");
  await page.getByLabel("The latest edit was a mistake").check();
  await press("Save");
  await dialog.getByLabel("Yes").check();
  await confirm("Correct", "1 customer owes $3.00 less", "22.00");
  await lowerFee("20", "22.00");
  await press("Correct that fee");
  await confirm("Correct", "1 customer owes $2.00 less", "20.00");

  // A customer that has left the plan keeps a mistyped price, unless the edit is a correction.
  await operator("/plans/starter", { prices: { tokens: "2" }, effective: "now" }, "PATCH");
  const left = (await service("/customers/left", { plan: "starter" }, "PUT")).json.customer;
  await service("/usage/events", { events: [{ customer: "left", key: "a", units: 100 }] });
  await service("/customers/left", { plan: null }, "PUT");
  await openEditor();
  const pricedPer = page.getByLabel("Tokens priced per");
  await pricedPer.selectOption("Started package");
  await press("Save");
  await expect(page.locator("[aria-invalid]").first()).toBeFocused();
  await pricedPer.selectOption("Unit");
  await page.getByLabel("Tokens price", { exact: true }).fill("0.02");
  await press("Save");
  await expect(dialog).toContainText("Was the price of $2.00 each for tokens a mistake?");
  await dialog.getByLabel("Yes").check();
  await confirm("Correct", "1 customer owes $198.00 less in usage charges", "20.00");
  expect((await operator(`/accounts/${left.accountId}/statement`)).json.total).toBe("22.00");
  // That correction was too low, so the editor offers to correct it again.
  await openEditor();
  await page.getByLabel("Tokens price", { exact: true }).fill("");
  await press("Save");
  await expect(dialog).toContainText("this edit removes the price");
  await openEditor();
  await page.getByLabel("Tokens price", { exact: true }).fill("0.2");
  await press("Save");
  await expect(dialog).toContainText("Was the price of $0.02 each for tokens a mistake?");
  await expect(dialog).toContainText("A correction charges more for past usage");
  await expect(dialog).not.toContainText("removes the price");
  await dialog.getByLabel("Yes").check();
  await confirm("Correct", "1 customer owes $18.00 more in usage charges", "20.00");
  expect((await operator(`/accounts/${left.accountId}/statement`)).json.total).toBe("40.00");
  // A correction of a later edit does not reach that customer.
  await operator("/plans/starter", { limits: { tokens: 200 } }, "PATCH");
  await openEditor();
  await page.getByLabel("Tokens price", { exact: true }).fill("0.1");
  await page.getByLabel("The latest edit was a mistake").check();
  await press("Save");
  await expect(dialog).toContainText("No customer owes more or less");
  await confirm("Correct", "keep the earlier price of tokens", "20.00");
  await openEditor();
  await pricedPer.selectOption("Million");
  await page.getByLabel("Tokens price", { exact: true }).fill("3");
  await page.getByLabel("Tokens included", { exact: true }).fill("10");
  await press("Save");
  await confirm("Confirm", "$0.10 each → $3 per million", "20.00");

  await openEditor();
  await page.getByLabel("Tokens included", { exact: true }).fill("50");
  await page.getByLabel("Monthly fee").fill("90");
  await press("Save");
  await dialog.getByLabel("from the next cycle").check();
  await confirm("Confirm", "10 → 50", "20.00");

  await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=statement`);
  await press("Adjust statement");
  await dialog.getByLabel("Amount").fill("1740");
  await dialog.getByLabel("Reason").fill("Outage");
  await press("Add adjustment");
  await expect(page.getByText(/total is .*1,720\.00/).first()).toBeVisible();
});

test("a correction counts the customers that it did not check, and can credit them too", async ({
  page,
  stack,
}) => {
  const operator = new Holdfast({ baseUrl: stack.url, apiKey: stack.operatorKey });
  const { secret } = await operator.call("createServiceKey", {});
  const client = new Holdfast({ baseUrl: stack.url, apiKey: secret });
  const terms = { name: "Pro", limits: { tokens: null }, currency: "USD", prices: { tokens: "1" } };
  for (const tokens of [50, 1])
    await operator.call("putPlan", { key: "pro", ...terms, included: { tokens } });
  for (let index = 0; index < 60; index += 1) {
    await client.customers.upsert(`c${index}`, { plan: "pro" });
    if (index === 40) await client.grants.create("c40", { key: "gift", units: 3 });
    await client.run({ customer: `c${index}`, units: 5 }, (job) => job.report(5));
  }
  // The server ends its search early only beyond 2,000 customers, which would take minutes to create.
  await page.routeWebSocket(/\/api\/.*sync$/, (socket) =>
    socket
      .connectToServer()
      .onMessage((message) =>
        socket.send(String(message).replace('"reachesAllCustomers":true', '"reachesAllCustomers":false')),
      ),
  );
  await page.goto(`${stack.siteUrl}/ops/product/plan?key=pro`);
  await page.getByLabel("Operator key").fill(stack.operatorKey);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByLabel("Tokens included", { exact: true }).fill("100");
  await page.getByLabel("The latest edit was a mistake").check();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  const dialog = page.getByRole("dialog", { name: "Correct the open cycle?" });
  await expect(dialog).toContainText("35 customers were not checked");
  await expect(dialog).not.toContainText("GET /");
  await expectAccessible(page, "unchecked customers");
  await dialog.getByLabel("Check up to 2,000 customers").check();
  await dialog.getByRole("button", { name: "Correct", exact: true }).click();
  await expect(page.getByText("Pro corrected")).toBeVisible();
  await expect(page.getByText("Check this correction")).toHaveCount(1);
  await expect(page.getByText('Return 3 tokens for "c40"')).toBeVisible();
  await expect(page.getByText("Some customers were not checked")).toBeVisible();
  await expect(page).toHaveTitle(/^Plans/);
  await expectAccessible(page, "what a credit left to do");
  const totalOf = async (customer: string) => (await client.usage.statement({ customer })).total;
  expect([await totalOf("c24"), await totalOf("c25"), await totalOf("c59")]).toEqual([
    "0.00",
    "0.00",
    "0.00",
  ]);
});
