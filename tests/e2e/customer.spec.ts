import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { serveStripe } from "../helpers/stripe-server.ts";
import { bearer } from "../kinde-emulator/calls.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import { openTab, rowsOf } from "./stack.ts";

test("an operator manages a customer and its subscription from its page", async ({ page }) => {
  test.slow();
  const { stripe, env, deliver, close } = await serveStripe();
  const folder = mkdtempSync(join(tmpdir(), "customer-"));
  const stack = await startTempStack(join(folder, "data"), { env, more: ["--standalone"] });
  try {
    const operator = bearer(`${stack.url}/api/v1`, stack.operatorKey);
    const service = bearer(`${stack.url}/api/v1`, (await operator("/service-keys", {})).json.secret);
    const caps = [{ key: "daily", per: "day", units: 100 }];
    const paid = (name: string, fee: object) => ({ name, limits: { tokens: 20e6 }, currency: "USD", fee });
    const plans = {
      free: { name: "Free", isDefault: true, limits: { tokens: 1000 }, caps },
      pro: { ...paid("Pro", { amount: "20" }) },
      team: { ...paid("Team", { amount: "30", perSeat: true }) },
    };
    await operator("/price-list", { plans }, "PUT");
    for (const key of ["pro", "team"]) await operator(`/plans/${key}/stripe-sync`, {});
    const { accountId } = (await service("/customers/acme", { name: "Acme", plan: "free" }, "PUT")).json
      .customer;
    const customer = async () => (await service("/customers/acme")).json.customer;
    let count = 0;
    const use = async (units: number) =>
      (
        await service("/usage/events", {
          events: [{ key: `e${count++}`, customer: "acme", units, enforce: true }],
        })
      ).json.results[0].status;
    const dialog = page.getByRole("dialog");
    const details = page.getByRole("region", { name: "Details" });
    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    const submit = async (name: string) => {
      await dialog.getByRole("button", { name, exact: true }).click();
      await expect(dialog).toHaveCount(0);
    };

    await page.goto(`${stack.siteUrl}/ops/accounts/${accountId}`);
    await page.getByLabel("Operator key").fill(stack.operatorKey);
    await press("Sign in");
    await press("Create key");
    await dialog.getByRole("button", { name: "Create key" }).click();
    await submit("Done");
    await openTab(page, "Keys");
    await page.reload();
    await expect(page.getByRole("region", { name: "API keys" })).toContainText("models:use");

    expect([await use(100), await use(1)]).toEqual(["recorded", "refused"]);
    await press("Grant credits");
    await dialog.getByLabel("Amount").fill("50");
    await dialog.getByLabel("Override the cap").check();
    await submit("Grant");
    expect([await use(50), await use(1)]).toEqual(["recorded", "refused"]);
    await press("Edit caps");
    await dialog.getByLabel("Cap 1 units").fill("500");
    await expectAccessible(page, "the caps dialog");
    await submit("Save");
    await press("Pause");
    await submit("Pause customer");
    expect(await use(1)).toBe("refused");
    await press("Resume");
    await submit("Resume customer");
    expect(await use(1)).toBe("recorded");
    await openTab(page, "Limits");
    await expect(rowsOf(page, "Overrides")).toHaveText([/500 tokens per day.*100 tokens per day/]);

    await press("Edit seats");
    await dialog.getByLabel("Seats").fill("3");
    await submit("Save");
    await press("Schedule change");
    await submit("Schedule");
    await expect(details).toContainText("Pro, from");
    expect(await customer()).toMatchObject({ seats: 3, nextPlan: { plan: "pro" } });
    await press("Cancel change");
    await submit("Keep current plan");
    await press("Link to Stripe");
    await dialog.getByLabel("Stripe customer ID").fill("cus_typo");
    await submit("Link");
    await expect(details).toContainText("cus_typo");
    await press("Unlink from Stripe");
    await submit("Unlink");

    await press("Copy usage link");
    await expect(dialog.getByRole("link", { name: "Open page" })).toHaveAttribute("href", /#hf_portal_/);
    await submit("Done");
    stripe.complete(
      (await service("/customers/acme/checkout-sessions", { plan: "pro", successUrl: "https://shop.test" }))
        .json.id,
    );
    await deliver(stack.url);
    await expect(details).toContainText("Stripe subscription", { timeout: 20_000 });
    await expect(page.getByRole("button", { name: "Edit seats" })).toHaveCount(0);
    await press("Change plan");
    await dialog.getByLabel("Plan").selectOption("Team");
    await dialog.getByLabel("Seats").fill("2");
    await submit("Change subscription");
    await press("End subscription");
    await submit("End subscription");
    expect(await customer()).toMatchObject({ plan: "team", seats: 2, nextPlan: { plan: "free" } });
    await press("Cancel change");
    await submit("Keep current plan");
    await expect(details).toContainText("No change scheduled");
    await expectAccessible(page, "a subscriber");
    await page.setViewportSize({ width: 390, height: 844 });
    await expect.poll(() => scrollWidth(page)).toBeLessThanOrEqual(390);
  } finally {
    await stack.stop();
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
});
