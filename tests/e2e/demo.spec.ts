import { execFile, execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, type Page, test } from "@playwright/test";
import { createCall } from "../../lib/sdk/api.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { sizeForRun } from "../helpers/size.ts";
import { withChatExample } from "./chat-example.ts";
import { expectAccessible, scrollWidth } from "./screen-checks.ts";
import {
  expectNoDialog,
  locateLinkCards,
  locateTableRows,
  startJob,
  locateBalance,
  locateCustomerDetails,
  openTab,
} from "./stack.ts";

const OWN = {
  name: "Own",
  currency: "EUR",
  fee: { amount: "9" },
  limits: { pages: null },
  included: { pages: 100 },
  prices: { pages: "0.05" },
};
const PRICE_LIST = {
  features: { pages: { name: "Pages" } },
  plans: { own: OWN, big: { ...OWN, fee: { amount: "19" }, prices: { pages: "0.01" } } },
};

let folder: string;
let stack: TempStack;
const dataDir = () => join(folder, "data");
const serviceCall = () =>
  createCall({ baseUrl: stack.url, apiKey: readFileSync(join(dataDir(), "service-key"), "utf8") });
const press = (page: Page, name: string) => page.getByRole("button", { name }).click();
const invoicePanel = (page: Page) => page.getByRole("region", { name: "Check the invoice" });

async function enter(page: Page, path: string) {
  await page.goto(stack.siteUrl + path);
  await press(page, "Demo User");
  await expect(page.getByRole("complementary", { name: "Demo" })).toContainText("simulated");
}

/** Clicks a button and waits until it is no longer busy. */
async function run(page: Page, name: string) {
  await press(page, name);
  await expect(page.getByRole("button", { name })).toBeEnabled({ timeout: 90_000 });
}

async function openReviews() {
  const { reviews } = await createCall({ baseUrl: stack.url, apiKey: stack.operatorKey })("listReviews", {
    status: "open",
  });
  // One sample customer never pays. Its review opens at some rollup after the clock has moved.
  return reviews.map(({ kind }) => kind).filter((kind) => kind !== "long_overdue");
}

test.describe.configure({ mode: "serial", timeout: 180_000 });
test.beforeAll(async () => {
  test.setTimeout(180_000);
  folder = mkdtempSync(join(tmpdir(), "demo-"));
  stack = await startTempStack(dataDir(), { more: ["--demo"] });
});
test.afterAll(async () => {
  await stack.stop();
  rmSync(folder, { recursive: true, force: true });
});

test("the tour leads to links with a refunded click, a repaired meter and both labs", async ({ page }) => {
  await enter(page, "/ops/demo");
  const visit = async (name: string) => {
    await page.goto(`${stack.siteUrl}/ops/demo`);
    await page.getByRole("list", { name: "Tour stops" }).getByRole("link", { name }).click();
  };
  await visit("Short links");
  await expect(locateLinkCards(page)).toHaveCount(5);
  await expectAccessible(page, "links");
  await page.getByRole("link", { name: "Details of /launch" }).click();
  await expect(page.getByRole("region", { name: "Short link", exact: true })).toContainText(/Refunded1\D/);
  await expect(page.getByLabel("Time range")).toHaveValue("7 days");
  await expect(page.getByRole("list", { name: "Clicks" }).getByRole("listitem")).toHaveCount(10);
  await expect(page.getByRole("list", { name: "Clicks" }).getByText("Refunded")).toHaveCount(1);
  await expectAccessible(page, "a link");
  await page.setViewportSize({ width: 390, height: 844 });
  await expect(page.getByRole("img", { name: /^QR code/ })).toBeInViewport();

  await visit("Reconciliation");
  await expect(locateTableRows(page, "Meters").first()).toContainText(/Demo User.*Repaired/);
  await page.getByRole("link", { name: "Cause a difference" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Faults");
  for (const name of ["Concurrency Lab", "Engine Room"]) {
    await visit(name);
    await expect(page.getByRole("heading", { level: 1 })).toHaveText(name);
  }
});

test("the dashboard marks Kinde's plans, and lists meters on a phone", async ({ page }) => {
  await enter(page, "/app/plan");
  await expect(page.getByRole("heading", { level: 3 })).toHaveText(["App Free", "App Starter", "App Pro"]);
  await page.goto(`${stack.siteUrl}/ops`);
  const revenue = page.getByRole("region", { name: "Monthly recurring revenue" });
  await expect(revenue.getByRole("link", { name: "Pro", exact: true })).toHaveCount(1);
  await press(page, "Refresh");
  await expect(revenue.getByRole("link", { name: "App Free (Kinde)" })).toBeVisible();

  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(`${stack.siteUrl}/ops/reconciliation`);
  const row = locateTableRows(page, "Meters").first();
  await expect(row.getByRole("cell")).toHaveCount(3);
  expect((await row.boundingBox())?.height).toBeLessThan(60);
  await expectAccessible(page, "meters");
  await row.getByRole("link").click();
  await page.waitForURL(/reconciliation\/\w+/);
});

const isLoaded = (page: Page) => expect(page.getByText(/^Loading/)).toHaveCount(0);
const pageHeight = (page: Page) => page.evaluate(() => document.documentElement.scrollHeight);

test("every sample customer's hosted page is short, and opens on its balance", async ({ page }) => {
  const call = serviceCall();
  for (const { name, externalId } of (await call("listCustomers", { limit: 100 })).customers) {
    const options = { externalId, allowPurchases: true, allowBilling: true };
    // Only the fragment differs, so the page loads its scripts once.
    const { url } = await call("createPortalSession", options);
    const offers = await createCall({ baseUrl: stack.url, apiKey: new URL(url).hash.slice(1) })(
      "listPortalOffers",
      {},
    );
    await page.goto(url);
    await expect(page.getByRole("heading", { level: 1 }).locator("..")).toContainText(name);
    for (const tab of ["Billing", "Usage"]) {
      await openTab(page, tab);
      await isLoaded(page);
      for (const [width, heightMax] of [
        [1280, 1_300],
        [390, 1_800],
      ] as const) {
        await page.setViewportSize({ width, height: 800 });
        const what = `${tab} of ${name} at ${width}`;
        await expect.poll(() => scrollWidth(page), what).toBeLessThanOrEqual(width);
        expect.soft(await pageHeight(page), what).toBeLessThanOrEqual(heightMax);
        if (tab === "Billing") continue;
        const box = (await locateBalance(page).boundingBox())!;
        expect.soft(box.y + box.height + (await page.evaluate(() => scrollY)), what).toBeLessThanOrEqual(800);
        await expect.soft(locateBalance(page), what).toContainText(/Resets|Period ends/);
        // Kinde's customers, and those with an overdue invoice, are offered nothing. No credits are for sale.
        const button = page.getByRole("button", { name: /^(Get more|Upgrade to|Buy)/ }).first();
        if (offers.plans.length + offers.packs.length > 0 && externalId !== "yarrow-films")
          await expect.soft(button, what).toBeInViewport({ ratio: 1 });
      }
    }
  }
});

test("a subscriber sees its fee twice, and its operator sees only its balances", async ({ page }) => {
  // This customer has paid one fee of $5, and stays within its included units.
  const [call, externalId] = [serviceCall(), "pebble-notes"];
  await page.goto(
    (await call("createPortalSession", { externalId, allowPurchases: true, allowBilling: true })).url,
  );
  await expect(locateBalance(page).getByRole("button", { name: /^Get more/ })).toBeVisible();
  await expect(page.getByRole("main")).not.toContainText("$5.00");
  await openTab(page, "Billing");
  await expect(page.getByRole("main")).toContainText(/Next payment\$5\.00.*paid\$5\.00/);
  expect((await page.getByRole("main").innerText()).match(/\$5\.00/g)).toHaveLength(2);

  await page.setViewportSize({ width: 1280, height: 800 });
  await enter(page, `/ops/accounts/${(await call("getCustomer", { externalId })).customer.accountId}`);
  const main = page.getByRole("main");
  await expect(main.getByRole("figure", { name: "Usage over the cycle" })).toBeVisible();
  await expect(main.getByRole("region", { name: "Balances" }).getByRole("heading")).toHaveText([
    /images left/,
    /tokens left/,
  ]);
  expect(await main.getByRole("button").count()).toBeLessThanOrEqual(5);
  await openTab(page, "Activity");
  const entries = locateTableRows(page, "Entries");
  await expect(entries.first()).toBeVisible();
  const heights = await entries.evaluateAll((rows) => rows.map((row) => row.getBoundingClientRect().height));
  expect(Math.max(...heights)).toBeLessThanOrEqual(64);
});

test("a renamed kind keeps its pending rate, and the hosted page counts its usage", async ({ page }) => {
  const call = serviceCall();
  const row = locateTableRows(page, "Kinds").filter({ hasText: "demo_video" });
  const edit = async (fields: Record<string, string>, isWorse = false) => {
    await row.getByRole("button", { name: "Edit" }).click();
    for (const [label, text] of Object.entries(fields))
      await page.getByRole("dialog").getByLabel(label, { exact: true }).fill(text);
    await press(page, "Save");
    if (isWorse) {
      await expect(page.getByRole("dialog")).toContainText(/worse for \d+ customers from .*2099/);
      await press(page, "Confirm");
    }
    await expectNoDialog(page);
  };
  await enter(page, "/ops/product");
  await edit({ Amount: "600", "Rate starts": "2099-02-01T00:00" }, true);
  await edit({ Name: "Clips" });
  await expect(row).toContainText(/^Clips.*500 credits each.*Changes to 600 credits each on .*2099/);

  const { customer } = await call("getCustomer", { externalId: "yarrow-films" });
  await page.goto(`${stack.siteUrl}/ops/accounts/${customer.accountId}`);
  await expect(page.getByRole("region", { name: "Usage by kind" })).toContainText(/Clips × \d/);
  await page.goto((await call("createPortalSession", { externalId: "yarrow-films" })).url);
  await expect(page.getByRole("region", { name: "Credits used" })).toContainText(/Images × \d+.*Model calls/);
});

test("the warning about a higher fee counts no subscribers", async ({ page }) => {
  await serviceCall()("putCustomer", { externalId: "invoiced", plan: "demo_pro" });
  await enter(page, "/ops/product/plan?key=demo_pro");
  await page.getByLabel("Monthly fee").fill("300");
  await page.getByLabel("Apply this edit").selectOption("now");
  await press(page, "Save");
  await expect(page.getByRole("dialog")).toContainText("1 customer may owe up to");
  await serviceCall()("putCustomer", { externalId: "invoiced", plan: "demo_free" });
});

test("a visitor is refused, upgrades, moves the clock, and gets an invoice that matches", async ({
  page,
}) => {
  await enter(page, "/ops/demo");
  const refusal = page.getByText("The gateway refused the call");
  for (let sent = 0; sent < 5 && !(await refusal.isVisible()); sent += 1) await run(page, "Send");
  await expect(refusal).toBeVisible();
  await expect(page.getByRole("log")).toContainText("Holdfast");
  await expectAccessible(page, "refusal");

  await press(page, "Go to Checkout");
  await press(page, "Pay $5.00");
  await expect(page.getByText("Subscribed to Starter")).toBeVisible();
  await run(page, "Use 1,500,000 tokens");

  // A second request, such as a browser's retry, joins the running advance.
  await press(page, "Advance one month");
  await expect(page.getByRole("progressbar", { name: "Share of the month" })).toBeVisible();
  const repeated = await page.request.post(`${stack.siteUrl}/ops/demo/step`, {
    headers: { "sec-fetch-site": "same-origin" },
    data: { step: "advance" },
  });
  expect(repeated.status()).toBe(200);
  await expect(page.getByRole("button", { name: "Advance one month" })).toBeEnabled({ timeout: 90_000 });
  await expect(invoicePanel(page)).toContainText("matches");
  // Starter includes a million tokens, and the other half million costs $3.
  await expect(invoicePanel(page).getByRole("definition")).toHaveText(["$3.00", "$3.00"]);
  await expect(invoicePanel(page).getByRole("listitem")).toContainText(["paid$8.00", "paid$5.00"]);
  expect(await openReviews()).toEqual(["stripe_payment_disputed"]);
  // The sample customer's trial ended during the month that just passed, so its plan's fee is charged from the trial's
  // end.
  expect((await serviceCall()("getStatement", { customer: "thistle-design" })).fees).toMatchObject([
    { amount: "20.00" },
  ]);
  await page.setViewportSize({ width: 390, height: 844 });
  await expect.poll(() => scrollWidth(page)).toBeLessThanOrEqual(390);
  await expectAccessible(page, "invoice");
});

test("a pushed price list reaches a paid invoice, across a restart", async ({ page }) => {
  const file = join(folder, "pricing.json");
  writeFileSync(file, JSON.stringify(PRICE_LIST));
  for (const args of [["push", file], ["stripe-sync"]])
    execFileSync(process.execPath, [
      "scripts/holdfast.mjs",
      ...args,
      "--url",
      stack.url,
      "--data-dir",
      dataDir(),
    ]);
  await enter(page, "/ops/demo?customer=team_42");
  await page.getByLabel("Plan", { exact: true }).selectOption("own");
  await press(page, "Go to Checkout");
  await press(page, "Pay €9.00");
  await expect(page.getByText("Subscribed to Own")).toBeVisible();
  await serviceCall()("recordUsageEvents", {
    events: [{ key: "e", customer: "team_42", feature: "pages", units: 600 }],
  });
  await expect(page.getByText("600 pages used")).toBeVisible();
  await expect(page.getByRole("main")).not.toContainText(/tokens|messages/);
  await serviceCall()("updateSubscription", { externalId: "team_42", plan: "big" });

  await stack.stop();
  stack = await startTempStack(dataDir(), { more: ["--demo"], ports: stack.ports });
  await page.reload();
  await run(page, "Advance one month");
  await expect(invoicePanel(page).getByRole("definition")).toHaveText(["€25.00", "€25.00"]);
  await expect(invoicePanel(page).getByRole("listitem")).toContainText([
    "paid€44.00",
    "paid€10.00",
    "paid€9.00",
  ]);
  expect(await openReviews()).toEqual(["stripe_payment_disputed"]);
  await page.goto(
    (await invoicePanel(page).getByRole("link", { name: "TEST-" }).last().getAttribute("href"))!,
  );
  await expect(page.getByText("Total: €9.00")).toBeVisible();
});

test("support adds two premium seats to a subscriber, removes one, and the invoices are right", async ({
  page,
}) => {
  test.setTimeout(270_000);
  // This customer pays $20 for Pro, and stays within its included units.
  const [call, externalId] = [serviceCall(), "dune-travel"];
  const { customer } = await call("getCustomer", { externalId });
  const { cycle } = await call("getUsage", { customer: externalId });
  const invoices = async () => (await call("listInvoices", { externalId })).invoices;
  const earlier = new Set((await invoices()).map(({ id }) => id));
  const newInvoices = async () => (await invoices()).filter(({ id }) => !earlier.has(id)).toReversed();
  const [dialog, details] = [page.getByRole("dialog"), locateCustomerDetails(page)];
  const change = async (count: string, expected: RegExp) => {
    await press(page, "Edit add-ons");
    await dialog.getByLabel("Premium seat").fill(count);
    await press(page, "Preview");
    await expect(dialog).toHaveCount(1);
    await expect(dialog.getByRole("status")).toContainText(expected);
    await expectAccessible(page, "the price of add-ons");
    const text = await dialog.innerText();
    await press(page, "Confirm");
    await expectNoDialog(page);
    return text;
  };

  await enter(page, `/ops/accounts/${customer.accountId}?tab=details`);
  const quote = await change("2", /The fee is \$50\.00 a month, starting now\. It was \$20\.00/);
  await expect(details).toContainText("Premium seat × 2");
  await expect.poll(newInvoices).toMatchObject([{ status: "paid" }]);
  const { total, createdAtMs } = (await newInvoices())[0]!;
  expect(Number(total)).toBeCloseTo((30 * (cycle.endMs - createdAtMs)) / (cycle.endMs - cycle.startMs), 1);
  expect(Number(total)).toBeCloseTo(Number(/about \$([\d.]+) now/.exec(quote)?.[1]), 1);

  const removeOne = () => change("1", /charges nothing now.*\$35\.00 a month, starting on/);
  await removeOne();
  await press(page, "Cancel change");
  await press(page, "Keep current plan");
  await expect(details).toContainText("No change scheduled");
  await expect(dialog).toHaveCount(0);
  await removeOne();
  await expect(details).toContainText(/Premium seat × 2.*Changes to 1 on/);
  await page.goto((await call("createPortalSession", { externalId, allowPurchases: true })).url);
  await openTab(page, "Billing");
  await expect(page.getByRole("region", { name: "Pro plan" })).toContainText(
    /Premium seat × 2.*Changes to 1 on.*Next payment\$35\.00.*Premium seat add-on.*\$15\.00/,
  );

  await page.goto(`${stack.siteUrl}/ops/demo?customer=${externalId}`);
  await run(page, "Advance one month");
  await run(page, "Advance one month");
  await expect(invoicePanel(page)).toContainText("matches");
  const renewal = { status: "paid", total: "35.00" };
  expect((await newInvoices()).slice(1, 3)).toMatchObject([renewal, renewal]);
  expect(await openReviews()).toEqual(["stripe_payment_disputed"]);
});

test("the hosted page compares today's usage with the daily allowance", async ({ page }) => {
  const daily = {
    name: "Daily",
    limits: { tokens: null },
    includedPerDay: { tokens: 100 },
    maxOverage: { tokens: 0 },
  };
  await createCall({ baseUrl: stack.url, apiKey: stack.operatorKey })("putPlan", { key: "daily", ...daily });
  const [call, externalId] = [serviceCall(), "daily"];
  await call("putCustomer", { externalId, plan: "daily" });
  await call("recordUsageEvents", { events: [{ key: "all", customer: externalId, units: 100 }] });
  await page.goto((await call("createPortalSession", { externalId })).url);
  await expect(locateBalance(page)).toContainText(/^0 tokens left.*Included today 0 of 100 left/);
  await expect(page.getByText("today's limit is reached")).toBeVisible();
});

test("a customer turns on automatic top-up, gets a pack, and stops it", async ({ page }) => {
  const [call, externalId] = [serviceCall(), "refill"];
  const { customer } = await call("putCustomer", { externalId, limits: { tokens: 0 } });
  const { url } = await call("createPortalSession", { externalId, allowPurchases: true });
  await page.goto(url);
  await press(page, "Buy Small pack");
  await page.getByLabel("Buy this pack again automatically").check();
  await page.getByLabel("When the balance is below").fill("4m");
  await expect(page.getByText("Enter 1 to 3,000,000 tokens")).toBeVisible();
  await page.getByLabel("When the balance is below").fill("1m");
  await page.getByLabel("Maximum packs per month").fill("1");
  await expectAccessible(page, "top-up terms");
  await press(page, "Continue to payment");
  await press(page, "Pay $10.00");
  const panel = page.getByRole("region", { name: "Balances" });
  await expect(panel).toContainText("0 of 1 bought", { timeout: 30_000 });

  const use = (key: string) =>
    call("recordUsageEvents", { events: [{ key, customer: externalId, units: 2.6e6 }] });
  const rule = async () => (await call("getCustomer", { externalId })).customer.autoTopUp;
  await use("first");
  await expect.poll(rule).toMatchObject({ boughtThisMonth: 1 });
  await use("second");
  await expect.poll(rule).toMatchObject({ reason: "maximum_reached" });
  await page.reload();
  await expect(panel).toContainText("Automatic top-up is paused");
  await expectAccessible(page, "paused top-up");

  await enter(page, `/ops/accounts/${customer.accountId}?tab=details`);
  await expect(page.getByText("Paused, 1 of 1 bought this month")).toBeVisible();
  await page.goto(url);
  await press(page, "Stop automatic top-up");
  await expect(panel).toContainText("Automatic top-up is off.");
  expect(await rule()).toMatchObject({ status: "stopped" });
});

test("a customer buys a year and turns on top-up, and every invoice is right", async ({ page }) => {
  const [call, externalId, months] = [serviceCall(), "annual", sizeForRun(1, 13)];
  test.setTimeout(90_000 * (months + 1));
  const customer = async () => (await call("getCustomer", { externalId })).customer;
  await call("putCustomer", { externalId, plan: null });
  await page.goto((await call("createPortalSession", { externalId, allowPurchases: true })).url);
  await page.getByRole("button", { name: "Yearly", exact: true }).click();
  await press(page, "Upgrade to Pro yearly");
  await press(page, "Continue to payment");
  await expect(page.getByText("Usage is invoiced each month")).toBeVisible();
  await press(page, "Pay $200.00");
  await openTab(page, "Billing");
  await expect(page.getByText(/renews on .* for \$200\.00/)).toBeVisible({ timeout: 30_000 });
  await press(page, "Buy a pack");
  await press(page, "Buy Small pack");
  await page.getByLabel("Buy this pack again automatically").check();
  await page.getByLabel("When the balance is below").fill("1m");
  await page.getByLabel("Maximum packs per month").fill("2");
  await press(page, "Continue to payment");
  await press(page, "Pay $10.00");
  await expect.poll(async () => (await customer()).autoTopUp?.status, { timeout: 30_000 }).toBe("active");

  await enter(page, `/ops/demo?customer=${externalId}`);
  const totals = new Map<string, string>();
  // The expected invoice totals start with only the plan's fee, because Checkout creates no invoice for the first pack.
  const expected = ["200.00"];
  for (let month = 1; month <= months; month += 1) {
    // Of 7.5 million units, the plan includes 4 million and the pack covers 3 million, so the rest costs $2. The
    // prepaid balance is then empty, which triggers the automatic purchase of another pack.
    await call("recordUsageEvents", { events: [{ key: `m${month}`, customer: externalId, units: 7.5e6 }] });
    await expect.poll(() => call("getUsage", { customer: externalId })).toMatchObject({ prepaidUnits: 3e6 });
    await run(page, "Advance one month");
    await expect(invoicePanel(page)).toContainText("matches");
    await expect(invoicePanel(page).getByRole("definition")).toHaveText(["$2.00", "$2.00"]);
    expected.push("10.00", month === 12 ? "202.00" : "2.00");
    for (const { id, status, total } of (await call("listInvoices", { externalId })).invoices.toReversed())
      totals.set(id, `${status} ${total}`);
  }
  expect([...totals.values()]).toEqual(expected.map((total) => `paid ${total}`));
  expect(await openReviews()).toEqual(["stripe_payment_disputed"]);
});

for (const width of [1280, 390]) {
  test(`at ${width} px, three clicks lead from last month's amount to the link that caused most of it`, async ({
    page,
  }) => {
    await page.setViewportSize({ width, height: 844 });
    const expectUsable = async (name: string) => {
      await expectAccessible(page, name);
      expect(await scrollWidth(page)).toBeLessThanOrEqual(width);
    };
    const totalOf = (name: string) => page.getByRole("table", { name }).getByRole("cell").last();
    await enter(page, "/app");
    const charges = page.getByRole("region", { name: "Charges" });
    await expect(charges.getByRole("definition").first()).toHaveText(/^\$[1-9]/);
    await expectUsable("the home page");
    await charges.getByRole("link", { name: /^\$[1-9]/ }).click();
    await expect(page.getByText("Estimated total")).toBeVisible();
    const clicks = await page
      .getByRole("table", { name: "Charges" })
      .locator("td:nth-child(2)")
      .last()
      .textContent();
    await expectUsable("the statement");
    await page.getByRole("link", { name: "View by short link and day" }).click();
    await expect(totalOf("Clicks by short link")).toHaveText(clicks!);
    await expect(totalOf("Clicks by day")).toHaveText(clicks!);
    await expectUsable("the billed clicks");
    await page.getByRole("table", { name: "Clicks by short link" }).getByRole("link").first().click();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText("Launch announcement");
    await expect(page.getByRole("region", { name: "Clicks over time" })).toContainText(/6\d\d in .*\(UTC\)/);
    await expect(page.getByRole("list", { name: "Clicks" }).getByRole("listitem")).toHaveCount(10);
    await expect(page.getByRole("list", { name: "Countries" })).toContainText("Germany");
    await expectUsable("the link");

    const cycle = new URL(page.url()).searchParams.get("cycle");
    await page.goto((await serviceCall()("createPortalSession", { externalId: "demo-user" })).url);
    await page.getByLabel("Billing period").selectOption(cycle);
    await expect(totalOf("Clicks by short link")).toHaveText(clicks!);
    await expectUsable("the hosted page");
  });
}

test("jobs, links and the labs work after the clock has moved", async ({ page }) => {
  await page.emulateMedia({ reducedMotion: "reduce" });
  await enter(page, "/app/jobs");
  await startJob(page, { units: 900, stepUnits: 150, steps: 2 });
  await expect(page.getByText("Completed. 300 used")).toBeVisible();

  await page.goto(`${stack.siteUrl}/app/links`);
  await page.getByRole("button", { name: "New short link" }).first().click();
  await page.getByLabel("Target", { exact: true }).fill("https://example.com/spring");
  await press(page, "Create short link");
  const [path] = (await page.getByText(/^\/\S+ created$/).innerText()).split(" ");
  const { headers } = await fetch(stack.siteUrl + path, { redirect: "manual" });
  expect(headers.get("location")).toBe("https://example.com/spring");

  for (const [lab, button] of Object.entries({ lab: "Run comparison", "engine-room": "Run scenario" })) {
    await page.goto(`${stack.siteUrl}/ops/${lab}`);
    await press(page, button);
    await expect(page.getByRole("region", { name: "Result" })).toBeVisible({ timeout: 60_000 });
  }
});

test("the load script's URLs lead to a refund of its clicks, and to a meter at its lowest total", async ({
  page,
}) => {
  const load = ["scripts/load.mjs", "new", "--clicks", "5000", "--data-dir", dataDir()];
  const { stdout } = await promisify(execFile)(process.execPath, load);
  const [refundUrl, meterUrl] = stdout.match(/http:\S+/g)!;
  await page.goto(refundUrl);
  await press(page, "Demo User");
  await press(page, "Refund clicks");
  await press(page, "Refund 5,000 clicks");
  await expect(page.getByText("Refunded 5,000 clicks")).toBeVisible({ timeout: 90_000 });
  await page.goto(meterUrl!);
  await press(page, "Reconcile now");
  await expect(page.getByText("Reconciliation complete")).toBeVisible();
  await expect(page.getByText(/^The provider rejects a total of 0/).first()).toBeVisible();
  await expect(page.getByText("cannot go below 1")).toHaveCount(1);
  await page.goto(`${stack.siteUrl}/ops/reconciliation`);
  const cells = locateTableRows(page, "Meters").first().getByRole("cell");
  // Kinde refuses a total of 0, so its meter stays at 1.
  await expect(cells).toHaveText([/load|Test/, /clicks/, "1", "0", "0", /^\+1/, /Verified|Repaired/]);
});

test("a demo step requires a session, a same-origin request and a valid body", async ({ page }) => {
  const statusOf = async (headers: Record<string, string>, step = "read") =>
    (
      await page.request.post(`${stack.siteUrl}/ops/demo/step`, {
        headers,
        data: { step, customer: "visitor" },
        maxRedirects: 0,
      })
    ).status();
  const own = { "sec-fetch-site": "same-origin" };
  expect(await statusOf(own)).toBe(401);
  await enter(page, "/ops/demo");
  expect(await statusOf(own)).toBe(200);
  expect(await statusOf(own, "rewind")).toBe(400);
  for (const site of ["cross-site", "same-site"])
    expect(await statusOf({ "sec-fetch-site": site })).toBe(403);
  expect(await statusOf({ origin: "https://other.example" })).toBe(403);
});

test("the chat example sells an upgrade at its paywall", async ({ page }) => {
  await withChatExample(
    join(folder, "chat"),
    { HOLDFAST_URL: stack.url, DEMO_DIR: dataDir() },
    async (url) => {
      const paywall = page.getByRole("link", { name: "Upgrade to continue" });
      const send = async () => {
        await page.getByLabel("Message").fill("Hello");
        await run(page, "Send");
      };
      await page.goto(url, { waitUntil: "networkidle" });
      for (let sent = 0; sent < 8 && !(await paywall.isVisible()); sent += 1) await send();
      await expect(page.getByText(/^\d{3} of 1,000 tokens/)).toBeVisible();
      await expectAccessible(page, "paywall");

      await paywall.click();
      await press(page, "Get more tokens");
      await press(page, "Upgrade to Max");
      await press(page, "Continue to payment");
      await press(page, "Pay $40.00");
      await openTab(page, "Billing");
      await expect(page.getByRole("button", { name: "Cancel subscription" })).toBeVisible({
        timeout: 30_000,
      });

      await page.locator(`a[href="${url}"]`).click();
      await page.waitForURL(url, { waitUntil: "networkidle" });
      await send();
      await expect(page.getByRole("log").getByRole("paragraph")).toHaveCount(2);
      await expect(page.getByText("of 5,000,000 tokens")).toBeVisible();
    },
  );
});
