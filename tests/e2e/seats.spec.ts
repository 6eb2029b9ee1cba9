import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { serveStripe } from "../../lib/emulators/stripe/server.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { bearerCaller } from "../lib/emulators/kinde/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import {
  expectNoDialog,
  locateTableRows,
  openTab,
  locateCustomerDetails,
  expectNextPayment,
} from "./stack.ts";
import { test } from "./standalone.ts";

test("a seller sells a team plan from the screens, and support previews and reverses seat changes", async ({
  page,
  browser,
}) => {
  test.slow();
  const { stripe, env, deliver, close } = await serveStripe();
  const folder = mkdtempSync(join(tmpdir(), "seats-"));
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone"] });
  try {
    const operator = bearerCaller(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearerCaller(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    const { accountId } = (await service("/customers/globex", { name: "Globex", seats: 8 }, "PUT")).json
      .customer;
    const dialog = page.getByRole("dialog");
    const details = locateCustomerDetails(page);
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    const leave = async (name: string) => {
      await press(name);
      await expectNoDialog(page);
    };
    const preview = async (seats: string) => {
      await press("Edit seats");
      await dialog.getByLabel("Seats").fill(seats);
      await press("Preview");
      await expect(dialog).toHaveCount(1);
      await expect(dialog.getByRole("status")).toContainText("The fee is");
    };
    const totals = () => stripe.invoices.map(({ total }) => total);

    await test.step("the seller replaces a metered feature with a quantity, and sells a plan per seat", async () => {
      const fill = (name: string, text: string) =>
        page.getByRole("textbox", { name, exact: true }).fill(text);
      await page.goto(`${stack.siteUrl}/ops/product`);
      await page.getByLabel("Operator key").fill(stack.operatorKey);
      await press("Sign in");
      await press("Add feature");
      await fill("Name", "Members");
      await leave("Save");
      await press("Add plan");
      await fill("Name", "Draft");
      await fill("Members per cycle", "5");
      await press("Save");
      await press("Delete Members");
      await press("Delete feature");
      await expect(page.getByRole("alertdialog")).toContainText("the plan Draft");
      await press("Go back");
      for (const name of ["Delete Draft", "Delete plan", "Delete Members", "Delete feature", "Add feature"])
        await press(name);
      await fill("Name", "Members");
      await page.getByLabel("Type").selectOption("Quantity");
      await expectAccessible(page, "a new quantity");
      await leave("Save");
      await expect(locateTableRows(page, "Features").filter({ hasText: "Members" })).toContainText(
        "Quantity",
      );
      await expect(page.getByRole("link", { name: "Packs" })).toHaveAttribute("href", /^\/ops\/stripe/);
      await press("Add plan");
      await fill("Name", "Team");
      await fill("Monthly fee", "30");
      await fill("Currency", "USD");
      await page.getByLabel("Per seat", { exact: true }).check();
      await fill("Members per seat", "1");
      for (const name of ["Save", "Sync to Stripe", "Put on sale"]) await press(name);
      await expect(page.getByText("Customers can buy it now.")).toBeVisible();
    });

    await service("/customers/birch", { name: "Birch Books", plan: "team" }, "PUT");
    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
    await expect(details).toContainText(/Collected by\s*You/);
    await press("Change plan");
    await press("Switch to Team");
    await expect(dialog.getByRole("status")).toContainText("nobody invoices it for Team");
    await expect(dialog.getByRole("button", { name: "Confirm without payment" })).toBeVisible();
    await press("Create Checkout link");
    const url = await dialog.locator("code").innerText();
    await leave("Cancel");
    const buyer = await (await browser.newContext()).newPage();
    await buyer.goto(String(stripe.sessions.at(-1)?.success_url));
    await expect(buyer.getByRole("heading", { level: 1 })).toHaveText("Thank you");
    await expect(buyer.getByText("Holdfast")).toHaveCount(0);
    await expectAccessible(buyer, "the page after Checkout");
    stripe.complete(url.split("/").at(-1)!);
    await deliver(stack.url);
    await expect(details).toContainText(/Collected by\s*Stripe/, { timeout: 20_000 });

    await preview("900");
    await expect(dialog).toContainText(/charges the customer about \$26,7\d\d\.\d\d now/);
    await expect(dialog).toContainText("$27,000.00 a month, starting now. It was $240.00 a month");
    await expectAccessible(page, "the preview");
    await leave("Cancel");
    expect(totals()).toEqual([24_000]);

    await preview("900");
    await leave("Confirm");
    await expect(details).toContainText(/Seats\s*900 seats/);
    await page.setViewportSize({ width: 390, height: 844 });
    await preview("8");
    await expect(dialog).toContainText(/charges nothing now.*\$240\.00 a month, starting on/);
    await dialog.getByLabel("The higher fee was a mistake").check();
    await expect(dialog).toContainText(/credits the customer about \$26,7\d\d\.\d\d now/);
    expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
    await leave("Confirm");
    await expect(details).toContainText(/Seats\s*8/);
    const [, charge] = totals();
    expect(totals()).toEqual([24_000, charge, -charge!]);

    await operator("/plans/team", { fee: { amount: "300", perSeat: true } }, "PATCH");
    await operator("/plans/team/stripe-sync", {});
    await press("Move to current prices");
    await expect(dialog).toContainText("$300.00 per seat a month");
    await leave("Move");
    await expectNextPayment(page, "$2,400.00");
    await expect(details).toContainText(/Next prices\s*\$2,400\.00 a month/);
    await preview("9");
    await expect(dialog).toContainText("A price move stays scheduled");
    await leave("Cancel");
    await press("Cancel price move");
    await leave("Keep prices");
    await expectNextPayment(page, "$240.00");
    await expect(details).not.toContainText("Next prices");
    expect(totals()).toHaveLength(3);

    await test.step("the team buys a seat, and cannot remove those in use", async () => {
      for (const id of "abc") await service(`/customers/globex/quantities/members/${id}`, undefined, "PUT");
      const link = await service("/customers/globex/portal-sessions", {
        allowPurchases: true,
        allowBilling: true,
      });
      await buyer.goto(link.json.url.replace("#", "?tab=billing#"));
      await buyer.getByRole("button", { name: "Change seats" }).click();
      const seats = buyer.getByRole("textbox", { name: "Seats" });
      await seats.fill("2");
      await expect(seats).toHaveAccessibleDescription(/3 members.* 2\b/);
      await expect(buyer.getByRole("button", { name: "Confirm" })).toBeDisabled();
      await seats.fill("9");
      await expect(buyer.getByRole("dialog")).toContainText("$270.00 a month for 9 seats");
      await expectAccessible(buyer, "the dialog for seats");
      await buyer.getByRole("button", { name: "Pay and add 1 seat" }).click();
      await expect(buyer.getByText("You now have 9 seats")).toBeVisible();
      await expect(details).toContainText("9 seats · 3 members");
    });

    await test.step("a new team buys its seats, also with a lost response or a declined card", async () => {
      const invite = async (id: string) =>
        (await service(`/customers/initech/quantities/members/${id}`, undefined, "PUT")).status;
      const choose = (name: string) => buyer.getByRole("button", { name, exact: true }).click();
      const seats = buyer.getByRole("textbox", { name: "Seats" });
      await operator("/plans/team", { fee: { amount: "30", perSeat: true } }, "PATCH");
      await operator("/plans/team/stripe-sync", {});
      await service("/customers/initech", {}, "PUT");
      const link = await service("/customers/initech/portal-sessions", {
        allowPurchases: true,
        allowBilling: true,
      });
      await buyer.goto(link.json.url);
      await choose("Upgrade to Team");
      await seats.fill("2");
      await expect(buyer.getByRole("dialog")).toContainText("$60.00 a month for 2 seats");
      for (const name of ["Continue to payment", "Pay $60.00"]) await choose(name);
      await deliver(stack.url);
      await expect(buyer.getByRole("main")).toContainText(/Active.*0 of 2 members/, { timeout: 20_000 });
      expect([await invite("a"), await invite("b"), await invite("c")]).toEqual([201, 201, 402]);

      await buyer.route(
        "**/portal/purchases",
        async (route) => {
          await route.fetch();
          await route.abort();
        },
        { times: 1 },
      );
      await choose("Change seats");
      await seats.fill("4");
      await choose("Pay and add 2 seats");
      await expect(buyer.getByText("You now have 4 seats")).toBeVisible();
      await choose("Done");
      expect(await invite("c")).toBe(201);

      await choose("Change seats");
      await seats.fill("3");
      await expect(buyer.getByRole("dialog")).toContainText("at most 3 members");
      await invite("d");
      await choose("Schedule the change");
      await expect(buyer.getByText(/4 members, and this allows 3/)).toHaveCount(1);
      await seats.fill("5");
      await expect(buyer.getByText(/and this allows/)).toHaveCount(0);

      const { stripeCustomerId } = (await service("/customers/initech")).json.customer;
      const subscription = stripe.subscriptions.find(({ customer }) => customer === stripeCustomerId)!;
      stripe.declining.add(subscription.customer);
      await choose("Pay and add 1 seat");
      await expect(buyer.getByRole("link", { name: "Pay the invoice" })).toBeVisible();
      stripe.recover(subscription);
      await deliver(stack.url);
      await expect(buyer.getByText("You now have 5 seats")).toBeVisible({ timeout: 20_000 });
      await choose("Done");
      await openTab(buyer, "Billing");
      await choose("Cancel subscription");
      await expect(buyer.getByRole("dialog")).toContainText(/You keep your plan until .*\d{4}/);
      await expect(buyer.getByRole("dialog")).not.toContainText("yearly");
    });

    await test.step("a trial starts paying now, for more seats", async () => {
      await service("/customers/umbrella", {}, "PUT");
      const sale = { plan: "team", seats: 2, trialDays: 14, successUrl: stack.siteUrl };
      stripe.complete((await service("/customers/umbrella/checkout-sessions", sale)).json.id);
      await deliver(stack.url);
      await expect.poll(async () => (await service("/customers/umbrella")).json.customer.plan).toBe("team");
      await buyer.goto(
        (await service("/customers/umbrella/portal-sessions", { allowPurchases: true })).json.url,
      );
      await buyer.getByRole("button", { name: "Start paying for Team" }).click();
      await buyer.getByRole("textbox", { name: "Seats" }).fill("3");
      await expect(buyer.getByRole("dialog")).toContainText("charged now: $90.00");
      await buyer.getByRole("button", { name: "Pay and end the trial" }).click();
      await expect(buyer.getByText("Your paid plan has started")).toBeVisible();
      await expect(buyer.getByText("Your trial ends")).toHaveCount(0);
      expect(totals().at(-1)).toBe(9000);
    });

    await press("End subscription");
    // The last toast can still be open, and it also has the role of a dialog.
    await expect(page.getByRole("dialog", { name: "End the subscription?" })).toContainText(
      "The customer then has no plan.",
    );
    await leave("Cancel");
    await press("Unlink from Stripe");
    await expect(dialog).toContainText("The customer then has no plan.");
    await leave("Cancel");

    await page.goto(`${stack.siteUrl}/ops`);
    await page.getByRole("link", { name: "1 uninvoiced paid plan" }).click();
    await expect(locateTableRows(page, "Customers")).toHaveText([/Birch Books/]);
    await page.getByRole("link", { name: "Birch Books" }).click();
    await openTab(page, "Plan and details");
    await expect(details).toContainText("Stripe does not invoice it for Team");
    await press("Create Checkout link");
    await expect(details.getByRole("button", { name: "Copy URL" })).toBeVisible();
    expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
    for (const [button, count] of [
      ["Mark as contract", 0],
      ["Unmark contract", 1],
    ] as const) {
      await press(button);
      await leave("Confirm");
      expect((await service("/customers?only=uninvoiced")).json.customers).toHaveLength(count);
    }
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});

test("support corrects too few seats, and credits the overage that the mistake caused", async ({
  page,
  stack,
  operator,
  service,
}) => {
  const units = {
    limits: { tokens: null },
    includedPerSeat: { tokens: 1_000 },
    prices: { tokens: "0.05" },
  };
  await operator(
    "/plans/team",
    { name: "Team", currency: "USD", fee: { amount: "30", perSeat: true }, ...units },
    "PUT",
  );
  const { accountId } = (await service("/customers/globex", { plan: "team", seats: 1 }, "PUT")).json.customer;
  const { secret } = (await operator(`/accounts/${accountId}/keys`, {})).json;
  await bearerCaller(`${stack.url}/api/v1`, secret)("/usage/events", {
    events: [{ key: "e", units: 8_000 }],
  });
  const dialog = page.getByRole("dialog");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();

  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}?tab=details`);
  await page.getByLabel("Operator key").fill(stack.operatorKey);
  await press("Sign in");
  await press("Edit seats");
  await dialog.getByLabel("Seats").fill("10");
  await press("Save");
  await dialog.getByLabel("The previous change was a mistake").check();
  await dialog.getByLabel("Credit $350.00").check();
  await expectAccessible(page, "the credit");
  expect(await scrollWidth(page)).toBeLessThanOrEqual(390);
  await press("Confirm");
  await expect(dialog).toHaveCount(0);
  await openTab(page, "Statement");
  await expect(page.getByRole("main")).toContainText(/Total so far\s*\$300\.00/);
});
