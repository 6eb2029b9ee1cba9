import { readFileSync } from "node:fs";
import { compileFunction } from "node:vm";
import type { Page } from "@playwright/test";
import { signPortalToken } from "../../lib/server/auth/portal-token.ts";
import type { TempStack } from "../../scripts/support/temp/stack.ts";
import { expect, expectNoDialog, locateBalance, locateTableRows, openMenuPage, openTab } from "./stack.ts";
import { test } from "./standalone.ts";

async function signInWithKey(page: Page, { siteUrl }: TempStack, key: string) {
  await page.goto(`${siteUrl}/ops`);
  await page.getByLabel("Operator key").fill(key);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.waitForURL(`${siteUrl}/ops`);
}

test("a seller sets up the guide's price list by typing credits, and every screen shows credits", async ({
  page,
  stack,
  operator,
  service,
  browser,
}) => {
  const dialog = page.getByRole("dialog");
  const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  const fill = async (button: string, fields: Record<string, string>) => {
    await expectNoDialog(page);
    await click(button);
    for (const [label, value] of Object.entries(fields))
      await page.getByRole("textbox", { name: label, exact: true }).fill(value);
  };
  await signInWithKey(page, stack, stack.operatorKey);

  await test.step("the price list", async () => {
    await openMenuPage(page, "Plans");
    await fill("Add feature", { Name: "Credits" });
    await dialog.getByLabel("Decimal places").selectOption("3");
    await click("Save");
    await fill("Add plan", { Name: "Free", "Credits per cycle": "100" });
    await page.getByRole("button", { name: /^Subscription options/ }).click();
    await page.getByLabel("Customers return to this plan").check();
    await click("Save");
    await fill("Add plan", {
      Name: "Pro",
      "Monthly fee": "20",
      Currency: "USD",
      "Credits included": "2,000",
    });
    await click("Save");
    await expect(locateTableRows(page, "Local plans")).toContainText([/100 credits/, /2,000 credits/]);
    for (const [Name, Key, Amount] of [
      ["Images", "image", "40"],
      ["Videos", "video", "500"],
    ] as const) {
      await fill("Add kind", { Name, Key, Amount });
      await dialog.getByLabel("Feature").selectOption("credits");
      await click("Save");
    }
    await expectNoDialog(page);
    await openMenuPage(page, "Stripe");
    await fill("Add pack", {
      Name: "1,000 credits",
      Key: "small",
      Amount: "1,000",
      Price: "10",
      Currency: "USD",
    });
    await click("Save");
    await expectNoDialog(page);
    await openMenuPage(page, "Models");
    await fill("Add model", {
      Name: "chat",
      "Base URL": "http://127.0.0.1:11434/v1",
      "Max output tokens": "1024",
      "Input weight": "0.2",
      "Output weight": "1",
    });
    await dialog.getByLabel("Not known").check();
    await dialog.getByText("Advanced").click();
    await dialog.getByLabel("Name at the server").fill("llama3.2");
    await click("Save");
    await expectNoDialog(page);

    const file = /```js\n(.*?)```/s.exec(readFileSync("docs/credits.md", "utf8"))![1]!;
    const list = compileFunction(file.replace("export default", "return"))();
    const { changes } = (await operator("/price-list", { ...list, dryRun: true }, "PUT")).json;
    expect(changes).toEqual(Array(7).fill(expect.objectContaining({ action: "none" })));
  });

  const { accountId } = (await service("/customers/studio", { plan: "pro" }, "PUT")).json.customer;
  const customerUrl = `${stack.siteUrl}/ops/accounts/${accountId}`;

  await test.step("a grant, a limit and a hold", async () => {
    await page.goto(customerUrl);
    await fill("Grant credits", { Amount: "8000" });
    await click("Grant");
    await expect(locateBalance(page)).toContainText("10,000 credits left");
    await fetch(`${stack.url}/api/v1/jobs`, {
      method: "POST",
      headers: {
        authorization: `Bearer ${(await operator(`/accounts/${accountId}/keys`, {})).json.secret}`,
        "content-type": "application/json",
      },
      body: JSON.stringify({ key: "films", kind: "video", count: 18 }),
    });
    await expect(locateBalance(page).getByRole("heading")).toContainText(
      "10,000 credits left 1,000 available now",
    );
    await openTab(page, "Activity");
    await expect(locateTableRows(page, "Holds")).toContainText([/Videos × 18.*9,000(?!,)/]);
    await openTab(page, "Limits");
    await page.getByLabel("Limit per cycle").fill("200");
    await page.getByLabel("Limit per cycle").press("Enter");
    await expect
      .poll(async () => (await service("/customers/studio")).json.customer.limits)
      .toEqual({ credits: 200_000 });
  });

  await test.step("a higher fee that waits", async () => {
    await operator("/plans/pro", { fee: { amount: "30" } }, "PATCH");
    await openTab(page, "Plan and details");
    await expect(page.getByRole("tabpanel")).toContainText(/from \$20\.00 a month to \$30\.00 a month on \d/);
    await openMenuPage(page, "Plans");
    await expect(page.getByRole("region", { name: "Local plans" })).toContainText(
      /from \$20\.00 a month to \$30\.00 a month.*1 customer, this starts on \d/,
    );
  });

  await test.step("a higher rate", async () => {
    await fill("Edit Images", { Amount: "50" });
    await click("Save");
    await expect(dialog.getByRole("status")).toContainText(/1 customer.*from 40 credits to 50 credits/);
    await click("Confirm");
    await expectNoDialog(page);
    expect((await operator("/kinds")).json.kinds[0]).toMatchObject({ key: "image", units: 50_000 });
  });

  await test.step("a refused button", async () => {
    await operator("/ops/hosted-page", { packs: ["small"], returnUrl: "https://shop.test/account" }, "PATCH");
    await openMenuPage(page, "Stripe");
    await click("Delete 1,000 credits");
    await operator("/ops/hosted-page", { packs: [] }, "PATCH");
    await operator("/packs/small", undefined, "DELETE");
    await click("Delete pack");
    await expect(page.getByRole("alertdialog").getByRole("alert")).toContainText(/small/);
  });

  await test.step("an expired usage link", async () => {
    const secret = readFileSync(`${stack.dataDir}/server-secret`, "utf8").trim();
    await page.goto(
      `${stack.siteUrl}/billing/usage#${signPortalToken(secret, { accountId, expiresAtMs: 1 })}`,
    );
    await expect(page.getByRole("link", { name: "Return to shop.test" })).toHaveAttribute(
      "href",
      "https://shop.test/account",
    );
    expect(await (await fetch(`${stack.url}/api/portal-return`)).json()).toEqual({ returnUrl: null });
  });

  await test.step("a read-only operator", async () => {
    const viewer = await browser.newPage();
    await signInWithKey(
      viewer,
      stack,
      (await operator("/operator-keys", { name: "viewer", role: "read_only" })).json.secret,
    );
    for (const name of [
      "Plans",
      "Models",
      "Health",
      "Reconciliation",
      "Audit",
      "Concurrency Lab",
      "Engine Room",
      "Get started",
      "Service keys",
    ]) {
      await openMenuPage(viewer, name);
      await expect(viewer.getByText(/^Loading /)).toHaveCount(0);
      await expect(
        viewer.getByRole("main").getByRole("button", { name: /^(?!Copy|View|Show|Newer|Older)/ }),
        name,
      ).toHaveCount(0);
    }
    await openMenuPage(viewer, "Plans");
    await viewer.getByRole("button", { name: /^View/ }).first().click();
    await expect(viewer.getByRole("textbox", { name: "Name", exact: true })).toBeDisabled();
    await expect(viewer.locator("form :enabled")).toHaveCount(0);
    for (const screen of ["keys", "webhooks", "stripe"]) {
      await viewer.goto(new URL(`/ops/${screen}`, viewer.url()).href);
      await expect(viewer.getByText("This screen needs the admin role")).toBeVisible();
    }
    await viewer.close();
  });
});
